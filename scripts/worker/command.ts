/** `gvfx lease`: who may run the worker, who runs it, and the hand-over from one side to the other. */
import { Argument, Command, Option } from "commander";
import type { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { createActionFactory, type CommandContext } from "../systems/command-context";
import type { CommandIo } from "../command/io";
import { UserError } from "../command/errors";
import { parseDuration } from "../command/options";
import { EXIT } from "../command/exit-codes";
import { openClaims } from "../procedure/open-claims";
import { refuseForeignApp } from "../systems/foreign-app";
import { unleasedWorkers } from "../systems/legacy/connect";
import type { Connection } from "../systems/connection";
import { assessLease } from "./assess";
import { unasked } from "./explain";
import { GIVE_TIMEOUT, giveWorker, type GiveResult } from "./give";
import { leaseAccess, leaseCommands, type LeaseAccess } from "./lease-access";
import { LEGACY_STOPPED } from "./legacy-proof";
import { readLease } from "./read-lease";
import { SIDES, type Side } from "../systems/sides";
import { alarmOf, textGiven, textLease } from "./text";

export interface LeaseDependencies extends CommandIo {
  /** @default the environment's */
  readonly access?: (connection: Connection) => LeaseAccess;
  /** Workers without the lease. @default a look at the legacy host's processes */
  readonly unleased?: (connection: Connection) => Promise<readonly string[]>;
}

export function leaseCommand(environment: () => Environment, io: LeaseDependencies = {}): Command {
  const { access = leaseAccess, unleased = unleasedWorkers } = io;
  const explain = async (error: unknown, { connection }: CommandContext): Promise<string> =>
    error instanceof UserError ? error.message : unasked(error, () => access(connection));
  const run = createActionFactory(environment, io, { explain });
  const command = new Command("lease")
    .description("the worker's lease: who may run the worker, who runs it, and its hand-over")
    .addHelpText("after", CREDENTIALS);

  command
    .command("status")
    .description("who may run the worker, who runs it, and if nobody, why and what helps")
    .option("--json", "print it as JSON", false)
    .addHelpText(
      "after",
      "\nLooks at the legacy host too, where it can: a worker without the lease is seen there alone.\n" +
        "Exit status: 0 when exactly one worker runs, under the right owner, 1 when not, 2 when it could not be asked.",
    )
    .action(
      run(async ({ env, connection, printResult }) => {
        const { sources, address } = access(connection);
        const status = assessLease(await readLease(sources, () => unleased(connection)), leaseCommands(env));
        printResult(
          { environment: env.name, ...status },
          [alarmOf(status), `The worker's lease in "${env.name}", by Consul at ${address}`, textLease(status)]
            .filter(Boolean)
            .join("\n"),
        );
        return status.well ? EXIT.ok : EXIT.failed;
      }),
    );

  command
    .command("give")
    .description(
      "give the worker to the other side: changes the owner by check-and-set, and waits until the new side has the lease",
    )
    .addArgument(new Argument("<side>", "who is to run it").choices(SIDES))
    .addOption(
      new Option("--timeout <duration>", "how long to wait for the new side, for example 90s")
        .argParser(parseDuration)
        .default(GIVE_TIMEOUT, GIVE_TIMEOUT.toString()),
    )
    .option(
      LEGACY_STOPPED,
      "for nomad: you state that no legacy worker runs outside the lease; needed while legacy does not hold the lease, which cannot show such a worker",
      false,
    )
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      "\nNeither side is started or stopped: both stand by, or run, under the lease. " +
        "Safe to interrupt and to repeat.\n" +
        "Refused while a data move or a cutover has not ended on any machine: those commands give the worker themselves. " +
        "To see a cutover, this command needs NOMAD_TOKEN and NOMAD_CACERT.\n" +
        "A legacy worker that does not wait under the lease is stopped and started by hand: docs/guides/legacy-lease.md.\n" +
        "Exit status: 0 when the new side has the lease, 1 when not or when it was refused, " +
        "2 when it could not be asked, 130 when interrupted.",
    )
    .action(
      run(
        async (
          { env, connection, printResult, json, write, signal },
          to: Side,
          { timeout, legacyWorkerStopped }: { readonly timeout: Duration; readonly legacyWorkerStopped: boolean },
        ) => {
          const { sources, address } = access(connection);
          const commands = leaseCommands(env);
          const say = json ? () => undefined : write;
          say(`The worker of "${env.name}" is to be given to ${to}, by Consul at ${address}`);
          if (to === "nomad" && env.nomad.adopt) await refuseForeignApp(env, connection.nomad("cutover-operator"));
          const result = await giveWorker(sources, to, {
            commands,
            legacyWorkerStopped,
            claim: () => openClaims(connection, say).take(`give-${to}`),
            seeUnleased: () => unleased(connection),
            timeout,
            signal,
            say,
          });
          const lastError = result.outcome === "not-taken" ? { lastError: result.lastError?.message } : {};
          printResult({ environment: env.name, to, ...result, ...lastError }, () => textGiven(result, to, commands));
          return statusOf(result);
        },
        { explain, interrupt: {} },
      ),
    );
  return command;
}

function statusOf({ outcome }: GiveResult): number {
  if (outcome === "interrupted") return EXIT.interrupted;
  return outcome === "given" || outcome === "already" ? EXIT.ok : EXIT.failed;
}

const CREDENTIALS = `
Reads CONSUL_HTTP_TOKEN (the cutover operator's), CONSUL_CACERT (PEM file), and CONSUL_HTTP_ADDR when Consul is not
to be reached at the environment's address. The lab (GVFX_ENV=lab) needs none: its credentials are in its states.`;
