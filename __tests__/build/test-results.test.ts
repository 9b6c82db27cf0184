import { readFileSync } from "node:fs";
import { readResults, renderResultsPage, RESULTS_PAGE } from "../../.ci/test-results.cjs";
import sets from "../../.ci/test-sets.cjs";

test("the manual's table of test results is generated from the recorded results, which name only existing sets", () => {
  expect(readFileSync(RESULTS_PAGE, "utf8")).toBe(renderResultsPage(readResults()));
  expect(Object.keys({ ...sets.commit, ...sets.scheduled })).toEqual(
    expect.arrayContaining(Object.keys(readResults())),
  );
});
