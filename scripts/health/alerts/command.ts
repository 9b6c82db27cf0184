/**
 * `gvfx alerts`. The subcommand `test` makes the running guardian (the alerting job) send a test alert, which exercises
 * that job's real secrets, queue and network path.
 */
import { Command } from "commander";
import { z } from "zod";
import { GUARDIAN_PORT, JOBS } from "../../../contracts/services";
import { quoteShellWord } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory } from "../../systems/command-context";
import { UserError } from "../../command/errors";
import { gvfxInvocation } from "../../command/invocation";
import { parseJson } from "../../command/json";
import { EXIT_CODE } from "../../command/exit-codes";
import { declareModes } from "../../command/modes";
import { quoteServerText } from "../../command/plain-text";
import type { Connection } from "../../systems/connection";
import { NomadClient } from "../../systems/nomad/client";
import { runScript } from "../../systems/ssh";
import { runningTasks } from "../logs-and-exec/tasks";
import { silenceCommand, type SilenceDependencies } from "./silence";

interface AlertsDependencies extends SilenceDependencies {
  /** Creates the Nomad client. @default a client with the environment's reader token */
  readonly nomad?: (connection: Connection) => Pick<NomadClient, "allocations">;
  /** Runs a shell script on a node. @default over SSH */
  readonly script?: typeof runScript;
}

const resultSchema = z.object({
  alertError: z.string().nullable(),
  heartbeatError: z.string().nullable(),
  hasHeartbeat: z.boolean(),
});

/**
 * JavaScript that requests a test alert. It runs in the guardian's container, whose environment has the token that the
 * /alerts/test route requires.
 */
export const testAlertScript = (port: number): string =>
  `const headers = { authorization: "Bearer " + process.env.API_TOKEN };
fetch("http://127.0.0.1:${port}/alerts/test", { method: "POST", headers }).then((it) => it.text()).then(console.log)`;

export function alertsCommand(environment: () => Environment, io: AlertsDependencies = {}): Command {
  const { nomad = (connection) => new NomadClient(connection.nomad("reader")), script = runScript } = io;
  const alerts = new Command("alerts").description("check that alerts reach you, or silence a page");
  const run = createCommandActionFactory(environment, io);
  declareModes(alerts.command("test"), "writes")
    .description("have the guardian send a critical test alert and a heartbeat")
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      `
Needs NOMAD_TOKEN (the reader token is enough) to locate the guardian, and its node's key in the SSH agent.
Exit status: 0 when everything sent was accepted, 1 when not, 2 when the test could not run.`,
    )
    .action(
      run(async ({ env, connection, printResult }) => {
        const gvfx = gvfxInvocation(env.name);
        const [task] = runningTasks(await nomad(connection).allocations(), env.nodes, JOBS.guardian);
        if (!task)
          throw new UserError(
            `${JOBS.guardian} is not running, so an outage would raise no alert.\nFix: ${gvfx} deploy cutover`,
          );
        const command = ["docker", "exec", task.container, "bun", "-e", testAlertScript(GUARDIAN_PORT)]
          .map(quoteShellWord)
          .join(" ");
        const output = await script(connection.machine(task.node.name), `${command}\n`);
        const result = resultSchema.safeParse(parseJson(output.join(""))).data;
        if (!result)
          throw new Error(
            `The guardian returned no result, so the test alert may not have been sent.\nFix: find the cause: ${gvfx} logs guardian`,
          );
        const passed = result.alertError === null && result.heartbeatError === null;
        printResult({ passed, ...result }, formatResult(result, gvfx));
        return passed ? EXIT_CODE.ok : EXIT_CODE.failed;
      }),
    );
  return alerts.addCommand(silenceCommand(environment, io));
}

function formatResult(
  { alertError, heartbeatError, hasHeartbeat }: z.infer<typeof resultSchema>,
  gvfx: string,
): string {
  if (alertError !== null)
    return `The test alert was not delivered: ${quoteServerText(alertError)}.\nOutages do not reach you.\nFix: correct alerts.destination or its secrets (docs/guides/alerts.md)`;
  const accepted = "The destination accepted the test alert. Check that your phone shows it.";
  if (heartbeatError !== null)
    return `${accepted}\nThe heartbeat to the dead man's switch was ${quoteServerText(heartbeatError)}.\nFix: check alerts.deadManUrl, and run: ${gvfx} status`;
  return `${accepted}\n${hasHeartbeat ? "The heartbeat was accepted." : "alerts.deadManUrl is not set: the loss of both app nodes would go unreported."}`;
}
