import { checkStacksForChanges } from "../../../migration/cutover/adapters/plans";
import { RunFailed } from "../../../scripts/systems/run";

const signal = new AbortController().signal;

test("every stack is planned, even after one fails, and Terraform's message is passed on", async () => {
  const said =
    "Initializing...\n╷\n│ Error: Unable to find remote state\n│ \n│   with data.terraform_remote_state.x\n╵\n";
  const plans = await checkStacksForChanges({
    stacks: ["foundation", "data-plane", "app", "cutover"],
    signal,
    hasChanges: (stack) =>
      stack === "foundation"
        ? Promise.resolve(false)
        : stack === "data-plane"
          ? Promise.reject(new RunFailed("terraform plan", 1, said))
          : stack === "app"
            ? Promise.resolve(true)
            : Promise.reject(new Error("terraform is not installed")),
  });
  expect([...plans]).toEqual([
    ["foundation", "empty"],
    ["data-plane", { problem: "Unable to find remote state" }],
    ["app", "changes"],
    ["cutover", { problem: "terraform is not installed" }],
  ]);
});

test("no Terraform plan is run for any stack once the operator has interrupted the command", async () => {
  const planned: string[] = [];
  await expect(
    checkStacksForChanges({
      stacks: ["a", "b"],
      signal: AbortSignal.abort(),
      hasChanges: (stack) => Promise.resolve(planned.push(stack) > 0),
    }),
  ).rejects.toThrow();
  expect(planned).toEqual([]);
});
