import { formatTaskEvent } from "../../scripts/systems/nomad/schemas";

test("a Nomad task event with a multi-line error message is formatted as one line", () => {
  const DisplayMessage = "2 errors occurred:\n\t* no token\n\t* no leader\n\n";
  expect(formatTaskEvent({ Type: "Setup Failure", Time: 0, DisplayMessage })).toBe(
    "Setup Failure: 2 errors occurred: * no token * no leader",
  );
});
