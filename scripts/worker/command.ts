/** `gvfx lease`: shows which side owns and runs the worker, and hands the worker over between legacy and Nomad. */
import { Argument, Command, Option } from "commander";
import type { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { createCommandActionFactory, type CommandContext } from "../systems/command-context";
import type { CommandIo } from "../command/io";
import { UserError } from "../command/errors";
import { parseDuration } from "../command/options";
import { EXIT_CODE } from "../command/exit-codes";
import { declareModes, refuseFlags } from "../command/modes";
import { connectToProcedureClaimStore } from "../procedure/open-claims";
import { requireNoAppJobsInOtherNamespaces } from "../systems/existing-app-jobs";
import { connectToWorkerGuard, findWorkersWithoutLease } from "../systems/legacy/connect";
import type { WorkerGuard } from "../systems/legacy/worker-guard";
import type { Connection } from "../systems/connection";
import { assessLease } from "./assess";
import { explainLeaseQueryError } from "./query-errors";
import { HANDOVER_TIMEOUT, handOverWorker, type HandoverResult } from "./handover";
import { createWorkerLeaseClients, buildLeaseCommandHints, type WorkerLeaseClients } from "./lease-access";
import { LEGACY_STOPPED_FLAG } from "./legacy-stop-guard";
import { readLease } from "./read-lease";
import { CUTOVER_SIDES, type CutoverSide } from "../systems/sides";
import { formatWorkerCountWarning, formatHandoverResult, formatLeaseStatus } from "./format-lease";

interface LeaseDependencies extends CommandIo {
  /** Creates the clients for the lease. @default the environment's real clients */
  readonly access?: (connection: Connection) => WorkerLeaseClients;
  /** Lists the workers that run without the lease. @default inspects the legacy host's processes */
  readonly unleased?: (connection: Connection) => Promise<readonly string[]>;
  /** @default the guard in the legacy host's checkout */
  readonly guard?: (connection: Connection, signal: AbortSignal) => WorkerGuard;
}

export function createLeaseCommand(environment: () => Environment, io: LeaseDependencies = {}): Command {
  const { access = createWorkerLeaseClients, unleased = findWorkersWithoutLease, guard = connectToWorkerGuard } = io;
  const explain = async (error: unknown, { connection }: CommandContext): Promise<string> =>
    error instanceof UserError ? error.message : explainLeaseQueryError(error, () => access(connection));
  const run = createCommandActionFactory(environment, io, { explain });
  const command = new Command("lease")
    .description("inspect the worker lease, or hand the worker over between legacy and Nomad")
    .addHelpText("after", CREDENTIALS_HELP);

  declareModes(command.command("status"), "reads")
    .description("show which side owns the worker and which runs it; if none does, the cause and the fix")
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      "\nAlso checks the legacy host if it is reachable: a worker without the lease is visible only there.\n" +
        "Exit status: 0 when exactly one worker runs, under the right owner, 1 when not, 2 when Consul could not be queried.",
    )
    .action(
      run(async ({ env, connection, printResult }) => {
        const { sources, address } = access(connection);
        const status = assessLease(await readLease(sources, () => unleased(connection)), buildLeaseCommandHints(env));
        printResult(
          { environment: env.name, ...status },
          [
            formatWorkerCountWarning(status),
            `Worker lease in "${env.name}" (Consul at ${address})`,
            formatLeaseStatus(status),
          ]
            .filter(Boolean)
            .join("\n"),
        );
        return status.healthy ? EXIT_CODE.ok : EXIT_CODE.failed;
      }),
    );

  declareModes(command.command("give"), "writes")
    .description(
      "hand the worker over: change the owner by check-and-set, and wait until the new owner holds the lease",
    )
    .addArgument(new Argument("<side>", "the new owner").choices(CUTOVER_SIDES))
    .addOption(
      new Option("--timeout <duration>", "how long to wait for the new owner, for example 90s")
        .argParser(parseDuration)
        .default(HANDOVER_TIMEOUT, HANDOVER_TIMEOUT.toString()),
    )
    .option(
      LEGACY_STOPPED_FLAG,
      "confirm that no legacy worker runs without the lease; required for nomad unless legacy holds the lease",
      false,
    )
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      "\nNeither side is started or stopped: both stand by, or run, under the lease. " +
        "Safe to interrupt and to repeat.\n" +
        "Refused while a data move or a cutover is unfinished on any machine: those commands hand the worker over themselves. " +
        "To detect a cutover, this command needs NOMAD_TOKEN and NOMAD_CACERT.\n" +
        "For nomad, installs the guard that keeps legacy's start script from starting a worker; for legacy, removes it: docs/guides/legacy.md.\n" +
        "Stop and start a legacy worker manually if it does not run under the lease: docs/guides/legacy.md.\n" +
        "Exit status: 0 when the new owner holds the lease, 1 when not or when the handover was refused, " +
        "2 when Consul could not be queried, 130 when interrupted.",
    )
    .action(
      run(
        async (
          { env, connection, printResult, json, write, logError, signal },
          to: CutoverSide,
          { timeout, legacyWorkerStopped }: { readonly timeout: Duration; readonly legacyWorkerStopped: boolean },
          give: Command,
        ) => {
          if (to === "legacy") refuseFlags(give, [LEGACY_STOPPED_FLAG], '"lease give legacy"');
          const { sources, address } = access(connection);
          const commands = buildLeaseCommandHints(env);
          const say = json ? () => undefined : write;
          say(`Handing the worker of "${env.name}" over to ${to} (Consul at ${address})`);
          if (to === "nomad" && env.nomad.adopt)
            await requireNoAppJobsInOtherNamespaces(env, connection.nomad("cutover-operator"));
          const result = await handOverWorker(sources, to, {
            commands,
            legacyWorkerStopped,
            claim: () => connectToProcedureClaimStore(connection, say).take(`give-${to}`),
            seeUnleased: () => unleased(connection),
            guard: env.legacy.retired ? undefined : guard(connection, signal),
            warn: logError,
            timeout,
            signal,
            say,
          });
          const lastError = result.outcome === "not-taken" ? { lastError: result.lastError?.message } : {};
          printResult({ environment: env.name, to, ...result, ...lastError }, () =>
            formatHandoverResult(result, to, commands),
          );
          return handoverExitCode(result);
        },
        { explain, interrupt: {} },
      ),
    );
  return command;
}

function handoverExitCode({ outcome }: HandoverResult): number {
  if (outcome === "interrupted") return EXIT_CODE.interrupted;
  return outcome === "given" || outcome === "already" ? EXIT_CODE.ok : EXIT_CODE.failed;
}

const CREDENTIALS_HELP = `
Reads CONSUL_HTTP_TOKEN (the cutover operator's), CONSUL_CACERT (PEM file), and CONSUL_HTTP_ADDR to override the
environment's Consul address.`;
