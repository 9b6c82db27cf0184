/** Implements the recovery drill's lab operations on the local lab. */
import pRetry from "p-retry";
import { getBackupNode, type Environment } from "../../../environments/schema";
import { JOBS } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { createLabFaultInjector } from "../../commands/break/command";
import type { FaultRecord } from "../../commands/break/active-faults";
import { sendLightTraffic } from "../../commands/load/light-traffic";
import { collectLabStatus } from "../../commands/status/collect";
import { LabDockerClient } from "../../systems/docker";
import { connect } from "../../../scripts/systems/connect";
import { parseJsonBody, request } from "../../../scripts/systems/http";
import { listLabMachines, publishedPortUrl } from "../../systems/machines";
import { NomadOperatorClient } from "../../../scripts/systems/nomad/operator";
import { readSecretValue } from "../../../scripts/systems/secrets";
import { openDrillLab } from "../local-lab";
import { withoutDrillChanges, withDrillVersionInJobMeta } from "../job-variants";
import { errorMessage } from "../../../scripts/command/format";
import { GUARANTEED_RECOVERY_TIME, type RecoveryDrillLabOperations } from "./cell";
import { receivedAlertsSchema } from "./paging";
import { measureApiDowntime } from "./api-downtime";
import type { RecoveryDrillFault } from "./matrix";
import type { Lab } from "../../environments/schema";

/** Delay between restoring two groups of machines, to simulate some starting more slowly than others. */
const STAGGERED_START_DELAY = Duration.seconds(30);
/**
 * Machines that stay up in a simulated power failure: those that provide access to the lab, and those that simulate
 * external systems.
 */
const SPARED_MACHINES = ["operator", "control", "registry", "exchange", "device", "guest", "exit", "legacy"];

export async function openRecoveryLab(
  env: Environment,
  lab: Lab,
  { signal, say }: { readonly signal: AbortSignal; readonly say: (line: string) => void },
): Promise<{ readonly scene: RecoveryDrillLabOperations; readonly close: () => Promise<void> }> {
  const engine = new LabDockerClient();
  const machines = listLabMachines(env, lab);
  const nodes = machines.filter(({ role }) => role === "node");
  const receiver = publishedPortUrl(
    machines.find(({ role }) => role === "exchange")!,
    lab.exchange.alertsPort,
  );
  const gateways = nodes.map((node) => publishedPortUrl(node, env.ports.api));
  const breaker = createLabFaultInjector(env, lab, engine);
  const token = await readSecretValue(connect(env), "API_TOKEN");
  const { scene, close, workers } = await openDrillLab(env, lab, { signal, say });
  const operator = new NomadOperatorClient(connect(env).nomad("operator"));
  const versions = new Set<string>();
  let broken: readonly FaultRecord[] = [];

  const names = ({ at }: RecoveryDrillFault): string[] =>
    at.flatMap((target) => {
      if (typeof target === "string") return [target];
      if (target.role === "everything")
        return machines.filter(({ name }) => !SPARED_MACHINES.includes(name)).map(({ name }) => name);
      return nodes
        .filter(
          ({ name }) => target.role === "nodes" || (name === env.dataPlane.node) === (target.role === "data-node"),
        )
        .map(({ name }) => name);
    });
  const other = getBackupNode(env).name;
  /** Retries a request to machines that may still be starting after a fault. */
  const whenReachable = async <T>(send: () => Promise<T>): Promise<T> => {
    const deadline = scene.now() + GUARANTEED_RECOVERY_TIME.milliseconds;
    return pRetry(send, {
      retries: Infinity,
      minTimeout: 0,
      shouldRetry: () => scene.now() <= deadline && scene.wait(Duration.seconds(1)).then(() => true),
    });
  };

  return {
    scene: {
      now: scene.now,
      wait: scene.wait,
      say,
      workers,
      wallNow: Date.now,
      deadManInterval: env.alerts.deadManInterval,
      received: async () =>
        receivedAlertsSchema.parse(
          parseJsonBody(await whenReachable(() => request(`${receiver}/lab/alerts`)), "the lab's alert receiver"),
        ),
      notServing: (ends) => measureApiDowntime(gateways, token, ends),
      checkHealth: async () => {
        const { jobs, problems } = await collectLabStatus(env, lab, { engine });
        return {
          problems: [...problems.map(({ what }) => what), ...(await findDeployingJobs(operator, jobs))],
          down: jobs.filter(({ healthy, desired }) => healthy < desired).map(({ id }) => id),
        };
      },
      begin: async (moment) => {
        if ("deploys" in moment) {
          const job = await operator.job(moment.deploys);
          if (!job) throw new Error(`${moment.deploys} is not deployed; bring the lab up with: npm run lab`);
          versions.add(moment.deploys);
          await operator.register(withDrillVersionInJobMeta(job, `${Date.now()}`));
          say(`${moment.deploys}: a new version is deployed`);
        }
        if ("restarts" in moment) await breaker.break("kill", [moment.restarts], {}, say);
        if (!("drains" in moment)) return async () => undefined;
        await operator.drain(other);
        say(`${other} is drained`);
        return () => whenReachable(() => operator.open(other));
      },
      injectFault: async (fault) => {
        broken = await breaker.break(fault.action, names(fault), {}, say);
      },
      healFault: async ({ nodesComeBack }) => {
        if (nodesComeBack) {
          const isNode = ({ name }: FaultRecord): boolean => nodes.some((node) => node.name === name);
          const first = broken.filter((entry) => isNode(entry) === (nodesComeBack === "first"));
          await breaker.heal({ entries: first }, say);
          await scene.wait(STAGGERED_START_DELAY);
        }
        await breaker.heal({ entries: broken }, say);
      },
      traffic: (ends) => sendLightTraffic(gateways, token, ends),
    },
    close: async () => {
      for (const id of versions) {
        const job = await operator.job(id);
        if (job && id !== JOBS.worker) await operator.register(withoutDrillChanges(job));
      }
      await close();
    },
  };
}

/** Describes each job whose latest deployment has not finished, or cannot be read. */
export async function findDeployingJobs(
  operator: Pick<NomadOperatorClient, "deployment">,
  jobs: readonly { readonly id: string }[],
): Promise<string[]> {
  const problems = jobs.map(({ id }) =>
    operator.deployment(id).then(
      (state = "") => (["running", "pending", "paused"].includes(state) ? [`${id}: a deployment is in progress`] : []),
      (error: unknown) => [`${id}: its deployment cannot be read: ${errorMessage(error)}`],
    ),
  );
  return (await Promise.all(problems)).flat();
}
