/** `jest -u` rewrites a transcript's wording, never its exit status. */
import { expectTranscript } from "./support/transcript";

test("a recorded refusal that now succeeds is rejected before anything is written", () => {
  expect(() => expectTranscript("cutover run", [], { written: "", status: 0 }, [], "the data was not moved")).toThrow(
    "The exit status is no longer 1",
  );
});
