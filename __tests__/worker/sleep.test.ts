import { Duration } from "../../contracts/units";
import { sleepUnlessAborted } from "../../scripts/worker/handover";

test("a hand-over's wait ends when its signal is aborted, and at once if it already is", async () => {
  const interrupt = new AbortController();
  const waiting = sleepUnlessAborted(Duration.minutes(60), interrupt.signal);
  interrupt.abort();
  await expect(waiting).resolves.toBeUndefined();
  await expect(sleepUnlessAborted(Duration.minutes(60), interrupt.signal)).resolves.toBeUndefined();
});
