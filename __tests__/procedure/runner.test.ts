/** The runner's own rules, with a claim and a mutex that are recording doubles. */
import { Duration } from "../../contracts/units";
import { CommandInterrupted } from "../../scripts/command/errors";
import { runProcedure, type Procedure } from "../../scripts/procedure/runner";
import type { RunnableProcedureStep } from "../../scripts/procedure/step";

let events: string[];
let lost: Record<"mutex" | "claim", AbortController>;
beforeEach(() => {
  events = [];
  lost = { mutex: new AbortController(), claim: new AbortController() };
});
const record = (event: string) => async (): Promise<void> => void events.push(event);
const fail = () => Promise.reject(new Error("planted"));
const step = (title: string, options: Partial<RunnableProcedureStep> = {}): RunnableProcedureStep => ({
  title,
  run: record(title),
  ...options,
});
const run = (procedure: Partial<Procedure>, release = record("release")) =>
  runProcedure({
    steps: [],
    mutex: () => ({ lost: lost.mutex.signal, release: record("unlock") }),
    claim: async () => ({
      lost: lost.claim.signal,
      release,
      abandon: record("abandon"),
      suspend: record("suspend"),
      beginDowntime: record("downtime"),
      endDowntime: async () => undefined,
    }),
    ...procedure,
  });

test.each([
  ["done", "release"],
  ["unchanged", "abandon"],
  ["half-done", "suspend"],
  [undefined, "suspend"],
] as const)(
  "when a procedure fails with end state %s, the runner calls the failure hook, then claim.%s(), then releases the mutex",
  async (state, end) => {
    const endState = state ? () => ({ state }) : fail;
    await expect(run({ steps: [step("a", { run: fail })], onFailure: record("hook"), endState })).rejects.toThrow(
      "planted",
    );
    expect(events).toEqual(["hook", end, "unlock"]);
  },
);

test("the runner releases the mutex when a precondition fails before the claim is taken, and when releasing the claim fails", async () => {
  await expect(run({ preconditions: fail })).rejects.toThrow("planted");
  await expect(run({}, fail)).rejects.toThrow("planted");
  expect(events).toEqual(["unlock", "unlock"]);
});

test.each(["mutex", "claim"] as const)(
  "losing the %s stops the procedure before its next interruptible step",
  async (lock) => {
    const steps = [step("a", { run: async () => lost[lock].abort() }), step("b", { uninterruptible: true }), step("c")];
    await expect(run({ steps, stopOnLostClaim: true })).rejects.toThrow(CommandInterrupted);
    expect(events).toEqual(["b", "release", "unlock"]);
  },
);

test("steps that share one downtime object declare the downtime only once, so its deadline is not extended", async () => {
  const downtime = { reason: "restore", atMost: Duration.minutes(1) };
  await run({ steps: [step("a", { downtime }), step("b", { downtime }), step("c", { downtime: { ...downtime } })] });
  expect(events).toEqual(["downtime", "a", "b", "downtime", "c", "release", "unlock"]);
});
