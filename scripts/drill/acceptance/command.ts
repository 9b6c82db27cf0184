/** `gvfx drill failover`, `data-plane` and `inference`: measure the effect of a failure on users and data. */
import { randomBytes } from "node:crypto";
import { Command } from "commander";
import type { Environment } from "../../../environments/schema";
import { requireConfirmation } from "../../systems/confirm";
import { withClaim, createContinueWithoutClaimOption } from "../../procedure/open-claims";
import type { NonReleasableProcedureClaim } from "../../procedure/lock-lifetime";
import type { CommandContext } from "../../systems/command-context";
import type { Connection } from "../../systems/connection";
import { createAcceptanceTestActionFactory, type AcceptanceDependencies } from "../../health/acceptance/action";
import { connectDrillCluster } from "./live-cluster";
import { runDataPlaneDrill } from "./data-plane";
import { runFailoverDrill, type DrillOutcome } from "./failover";
import { runInferenceDrill, type InferenceDrillCluster } from "./inference";
import { declareModes } from "../../command/modes";
import { isDisposableEnvironment } from "../../../environments/sandbox";

/** Size of the test file that the data plane drill stores: like a small trained model, and quick to read back. */
const ARTEFACT_BYTES = 256 * 1_024;

interface AcceptanceDrillDependencies extends AcceptanceDependencies {
  /** Creates the interface through which a drill acts on the cluster. @default connectDrillCluster */
  readonly cluster?: (
    connection: Connection,
    signal: AbortSignal,
  ) => InferenceDrillCluster | Promise<InferenceDrillCluster>;
}

interface Drill {
  readonly name: string;
  readonly description: string;
  run(cluster: InferenceDrillCluster, context: CommandContext, underClaim: UnderClaim): Promise<DrillOutcome>;
}

type UnderClaim = <Result>(
  work: (signal: AbortSignal, held?: NonReleasableProcedureClaim) => Promise<Result>,
) => Promise<Result>;

const DRILLS: readonly Drill[] = [
  {
    name: "failover",
    description: "drain the app node without data, then the worker's node, and check that the app fails over",
    run: (cluster, { say }, underClaim) => underClaim((signal) => runFailoverDrill(cluster, say, signal)),
  },
  {
    name: "data-plane",
    description:
      "restart Postgres, the object store and Convex under load, and check that no acknowledged write is lost",
    run: (cluster, { say }, underClaim) =>
      underClaim((signal, held) =>
        runDataPlaneDrill(cluster, randomBytes(ARTEFACT_BYTES / 2).toString("hex"), say, signal, held),
      ),
  },
  {
    name: "inference",
    description:
      "lose an app node during inference and training (on real machines, you cut its power): inference must continue, and no lost call be retried",
    run: (cluster, { env, say, logError, signal }, underClaim) =>
      runInferenceDrill(cluster, say, signal, {
        underClaim,
        ...(!isDisposableEnvironment(env) && { instruct: logError }),
      }),
  },
];

export function acceptanceDrillCommands(
  environment: () => Environment,
  io: AcceptanceDrillDependencies = {},
): Command[] {
  const { cluster = connectDrillCluster } = io;
  const perform = createAcceptanceTestActionFactory(environment, io);
  return DRILLS.map(({ name, description, run }) =>
    declareModes(new Command(name), "writes")
      .description(description)
      .option("--confirm <environment>", "environment name; required for real machines, because users are affected")
      .addOption(createContinueWithoutClaimOption())
      .option("--json", "print the result as JSON", false)
      .addHelpText("after", HELP)
      .action(
        perform(
          `drill ${name}`,
          async (task, { confirm, yes }: { readonly confirm?: string; readonly yes: boolean }) => {
            const { env, connection, signal } = task;
            requireConfirmation(env, confirm, `disrupts parts of "${env.name}" while it serves users`, `drill ${name}`);
            const opened = await cluster(connection, signal);
            return run(opened, task, (work) => withClaim({ ...task, yes }, "drill", work));
          },
        ),
      ),
  );
}

const HELP = `
Needs a healthy environment with traffic on Nomad, and reverts its changes, also when interrupted.
For real machines it reads NOMAD_TOKEN (the management token), NOMAD_CACERT, and the credentials of \`gvfx smoke\`.
Writes a report with a timeline to .gvfx/<environment>/acceptance.
Exit status: 0 all passed, 1 any failed, 2 error or not confirmed, 130 interrupted.`;
