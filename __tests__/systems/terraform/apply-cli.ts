/** A command that applies the stack in the current folder, with the frame and the terminal handling of gvfx. */
import { Command } from "commander";
import { framed, toItsEnd } from "../../../scripts/command/frame";
import { tolerateClosedOutput } from "../../../scripts/command/interrupt";
import { askAtTerminal } from "../../../scripts/command/terminal";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { environment } from "../../jobs/worked-example";

/** The command whose use of Terraform is imitated, or "prompt". */
const mode = process.argv[2];
const frame = framed(() => environment, {}, mode === "lab up" ? {} : { interrupt: { heard: () => "interrupted" } });
const command = new Command().action(
  frame(async ({ env, write: onLine, signal }) => {
    const terraform = new Terraform(env);
    if (mode === "rotate") return terraform.apply("foundation", { onLine });
    await terraform.plan("foundation", "plan");
    if (mode === "prompt" && (await askAtTerminal("waiting-2? ")) === "") return 130;
    await terraform.applyPlan("foundation", "plan", { onLine, signal: mode === "lab up" ? undefined : signal });
  }),
);
tolerateClosedOutput();
void toItsEnd(command.parseAsync([], { from: "user" }));
