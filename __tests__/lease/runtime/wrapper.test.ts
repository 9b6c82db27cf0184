/** The lease tests take their evidence from a file that the workers are still writing. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Testbed } from "./support/wrapper";

describe("parsing the heartbeat file that the test workers write", () => {
  let testbed: Testbed;
  beforeEach(() => void (testbed = new Testbed()));
  afterEach(() => testbed.end());
  const writeTicks = (text: string) => writeFileSync(join(testbed.path, "ticks"), text);

  test("finds no worker runs while the file is empty", () => {
    writeTicks("");
    expect(testbed.runs()).toEqual([]);
  });

  test.each(["a", "a ru", "a run-1 1"])("ignores the partly written last line %j", (unfinished) => {
    writeTicks(`a run-1 10.00\na run-1 11.00\n${unfinished}`);
    expect(testbed.runs()).toEqual([{ name: "a", run: "run-1", first: 10_000, last: 11_000 }]);
  });

  test("detects two workers running at once even if only the last line shows the overlap", () => {
    writeTicks("a run-1 10.00\nb run-2 11.00\na run-1 11.50\n");
    expect(() => testbed.assertSequentialRuns()).toThrow("two workers at once for 500 ms");
  });
});
