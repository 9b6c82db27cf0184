/** A command that applies the stack in the current folder, with the frame and the terminal handling of gvfx. */
import { Command } from "commander";
import { framed, toItsEnd } from "../../../scripts/command/frame";
import { tolerateClosedOutput } from "../../../scripts/command/interrupt";
import { askAtTerminal } from "../../../scripts/deploy/terminal";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { environment } from "../../jobs/worked-example";

const mode = process.argv[2];
const frame = framed(() => environment, {}, mode === "apply" ? {} : { interrupt: { heard: () => "interrupted" } });
const command = new Command().action(
  frame(async ({ env, write: onLine, signal }) => {
    const terraform = new Terraform(env);
    if (mode === "apply") return terraform.apply("foundation", { onLine });
    if (mode === "target") return terraform.apply("foundation", { onLine, targets: ["terraform_data.slow"] });
    await terraform.plan("foundation", "plan");
    if (mode === "prompt" && (await askAtTerminal("waiting-2? ")) === "") return 130;
    await terraform.applyPlan("foundation", "plan", { onLine, signal });
  }),
);
tolerateClosedOutput();
void toItsEnd(command.parseAsync([], { from: "user" }));
