/** `jest -u` rewrites a transcript's wording, never its exit status. */
import { expectTranscript } from "./support/transcript";

test("expectTranscript throws if a command exits 0 where its golden transcript records exit status 1, instead of updating the file", () => {
  expect(() => expectTranscript("cutover run", [], { written: "", status: 0 }, [], "the data was not moved")).toThrow(
    "The exit status is no longer 1",
  );
});
