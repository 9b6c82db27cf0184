/** Tests how a list of checks becomes a gate's outcome. */
import { combineCheckResults } from "../../../migration/cutover/combine-checks";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../scripts/command/outcome";

const result = (title: string, outcome: CheckOutcome) => ({ id: title, title: `server-1: ${title}`, outcome });

test("a combined result passes when all its checks pass, and otherwise names each failed check with its fix", () => {
  const [ahead, silent] = [failedOutcome("3 s ahead", "start chrony"), inconclusiveOutcome("no answer", "log in")];
  expect(
    combineCheckResults([result("clock", passedOutcome("0 ms")), result("disk", passedOutcome("fast"))], "gvfx doctor"),
  ).toEqual(passedOutcome(expect.stringMatching(/^2 /) as string));
  expect(
    combineCheckResults(
      [result("clock", ahead), result("disk", silent), result("ports", passedOutcome("free"))],
      "gvfx doctor",
    ),
  ).toEqual(
    failedOutcome(
      expect.stringMatching(/^1 of 3 .*: server-1: clock: 3 s ahead$/) as string,
      expect.stringMatching(/^start chrony.*gvfx doctor$/) as string,
    ),
  );
  expect(combineCheckResults([result("disk", silent)], "gvfx doctor")).toEqual(
    inconclusiveOutcome(
      expect.stringMatching(/^1 of 1 .*: server-1: disk: no answer$/) as string,
      expect.stringMatching(/^log in.*gvfx doctor$/) as string,
    ),
  );
});

test("combining no checks is inconclusive, and only the first six failed checks are listed while the rest are counted", () => {
  expect(combineCheckResults([], "gvfx doctor").verdict).toBe("inconclusive");
  const many = Array.from({ length: 9 }, (_, index) => result(`check ${index}`, failedOutcome("bad", "fix it")));
  expect(combineCheckResults(many, "gvfx doctor")).toMatchObject({
    detail: expect.stringMatching(/^9 of 9 .*check 5: bad; .*\b3\b/),
    fix: expect.stringMatching(/^fix it.*gvfx doctor$/),
  });
});
