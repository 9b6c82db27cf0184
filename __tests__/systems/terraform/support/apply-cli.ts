/** A command that applies the stack in the current folder, with the frame and the terminal handling of gvfx. */
import { Command } from "commander";
import { createCommandActionFactory } from "../../../../scripts/systems/command-context";
import { runToCompletion } from "../../../../scripts/command/exit";
import { interruptOnClosedOutput } from "../../../../scripts/command/interrupt";
import { promptLine } from "../../../../scripts/command/terminal";
import { Terraform } from "../../../../scripts/systems/terraform/terraform";
import { environment } from "../../../jobs/support/example-environment";

/** The command whose use of Terraform is imitated, or "prompt". */
const mode = process.argv[2];
const frame = createCommandActionFactory(
  () => environment,
  {},
  mode === "lab up" ? {} : { interrupt: { notice: () => "interrupted" } },
);
const command = new Command().action(
  frame(async ({ env, write: onLine, signal }) => {
    const terraform = new Terraform(env);
    const replace = ["first", "slow", "last"].map((name) => `terraform_data.${name}`);
    if (mode === "rotate") return terraform.apply("foundation", { onLine, replace });
    await terraform.plan("foundation", "plan");
    if (mode === "prompt" && (await promptLine("waiting-2? ")) === "") return 130;
    await terraform.applyPlan("foundation", "plan", { onLine, signal: mode === "lab up" ? undefined : signal });
  }),
);
interruptOnClosedOutput();
void runToCompletion(command.parseAsync([], { from: "user" }));
