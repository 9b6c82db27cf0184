/** The recovery drill's matrix: the faults, and the operations during which they are injected. */
import { JOBS } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { SeededRandom } from "../../dataset/random";
import type { FaultAction } from "../../commands/break/fault-injector";
import { CONSUL_SERVERS_TARGET, NOMAD_SERVERS_TARGET } from "../../commands/break/targets";
import type { Lab } from "../../environments/schema";

export interface RecoveryDrillFault {
  readonly id: string;
  readonly title: string;
  readonly action: FaultAction;
  /**
   * Targets of the fault: names of machines, machine groups or jobs, as `gvfx lab break` accepts them, or a role such
   * as "data-node" if the name depends on the environment.
   */
  readonly at: readonly (string | { readonly role: "data-node" | "other-node" | "nodes" | "everything" })[];
  /**
   * Whether the app nodes come back 30 s before ("first") or after ("last") the machines that they depend on.
   * @default all at once
   */
  readonly nodesComeBack?: "first" | "last";
  /** Restricts the fault to a lab on a tailnet. @default false */
  readonly tailnet?: true;
  /**
   * Whether Nomad cannot accept jobs during the fault. If so, the drill starts the operation to be interrupted, such as
   * a deploy, just before the fault.
   * @default false
   */
  readonly stopsNomad?: true;
  /** Whether the fault also stops the lab's alert receiver, so that no alert can arrive during it. @default false */
  readonly stopsReceiver?: true;
}

export const RECOVERY_DRILL_FAULTS: readonly RecoveryDrillFault[] = [
  { id: "vault", title: "Vault", action: "stop", at: ["openbao"] },
  { id: "consul", title: "all Consul servers", action: "stop", at: [CONSUL_SERVERS_TARGET] },
  {
    id: "quorum",
    title: "the quorum of Nomad's servers",
    action: "partition",
    at: [NOMAD_SERVERS_TARGET],
    stopsNomad: true,
  },
  { id: "postgres", title: "Postgres", action: "pause", at: [JOBS.postgres] },
  { id: "minio", title: "Object store", action: "pause", at: [JOBS.objectstore] },
  { id: "convex", title: "Convex", action: "pause", at: [JOBS.convex] },
  { id: "registry", title: "the registry", action: "stop", at: ["registry"] },
  { id: "exchange", title: "the exchange", action: "stop", at: ["exchange"], stopsReceiver: true },
  { id: "engine", title: "the data node's Docker daemon", action: "crash-engine", at: [{ role: "data-node" }] },
  { id: "node", title: "the other app node", action: "kill", at: [{ role: "other-node" }] },
  { id: "data-node", title: "the data node", action: "kill", at: [{ role: "data-node" }] },
  { id: "nodes", title: "both app nodes", action: "kill", at: [{ role: "nodes" }], stopsNomad: true },
  { id: "network", title: "the data node's network", action: "partition", at: [{ role: "data-node" }] },
  {
    id: "power",
    title: "power of all machines",
    action: "kill",
    at: [{ role: "everything" }],
    stopsNomad: true,
  },
  {
    id: "power-nodes-first",
    title: "power of all machines, Consul's and Vault's for longest,",
    action: "kill",
    at: [{ role: "everything" }],
    stopsNomad: true,
    nodesComeBack: "first",
  },
  {
    id: "power-nodes-last",
    title: "power of all machines, the app nodes' for longest,",
    action: "kill",
    at: [{ role: "everything" }],
    stopsNomad: true,
    nodesComeBack: "last",
  },
  { id: "control", title: "the tailnet's control server", action: "stop", at: ["control"], tailnet: true },
  {
    id: "direct-paths",
    title: "all but the tailnet's relay",
    action: "relay-only",
    at: [{ role: "other-node" }],
    tailnet: true,
  },
  {
    id: "large-packets",
    title: "large packets (path MTU)",
    action: "small-packets",
    at: [{ role: "other-node" }],
    tailnet: true,
  },
  {
    id: "key",
    title: "the other app node's tailnet key",
    action: "expire-key",
    at: [{ role: "other-node" }],
    tailnet: true,
  },
  { id: "tags", title: "the other app node's tags", action: "untag", at: [{ role: "other-node" }], tailnet: true },
];

/** Returns why a fault does not apply to this lab, or undefined if it applies. */
export function findFaultSkipReason(
  fault: RecoveryDrillFault,
  env: Environment,
  lab: Pick<Lab, "tailnet">,
): string | undefined {
  if (fault.tailnet && !lab.tailnet) return "the lab has no tailnet";
  if (fault.id === "vault" && !env.vault) return "the environment has no Vault";
  if (
    fault.id === "consul" &&
    [...env.nodes, env.witness].some(({ tailnetAddress }) => env.consul.servers.includes(tailnetAddress ?? ""))
  )
    return "Consul's servers run on the nodes, and are lost with them in the faults node, nodes and power";
  return undefined;
}

/** The operations that can be in progress when a fault begins. */
export const OPERATIONS_TO_INTERRUPT_WITH_FAULT = [
  { id: "steady", title: "nothing" },
  { id: "deploy-worker", title: "a deploy of the worker", deploys: JOBS.worker },
  { id: "deploy-api", title: "a deploy of the API", deploys: JOBS.api },
  { id: "deploy-convex", title: "a deploy of Convex", deploys: JOBS.convex },
  { id: "deploy-guardian", title: "a deploy of the guardian", deploys: JOBS.guardian },
  { id: "restart", title: "a restart of the API's processes", restarts: JOBS.api },
  { id: "drain", title: "a drain of the other app node", drains: true },
] as const;
type InterruptedOperation = (typeof OPERATIONS_TO_INTERRUPT_WITH_FAULT)[number];

export interface FaultRecoveryScenario {
  readonly fault: RecoveryDrillFault;
  readonly moment: InterruptedOperation;
  readonly lasts: Duration;
  /**
   * Maximum duration of the fault. If no critical alert has arrived after the normal duration (`lasts`), the fault
   * continues until one arrives or this limit is reached.
   * @default lasts
   */
  readonly atMost?: Duration;
}

const SHORT_FAULT_DURATION = Duration.seconds(20);
/** Fault duration long enough for both a Nomad deployment and its auto-revert to miss their deadlines. */
const PAST_DEPLOYMENT_DEADLINE = Duration.seconds(90);

/** The combinations that `--quick` runs: each fault during the operation in which it is known to do the most harm. */
const QUICK_CELLS: readonly (readonly [fault: string, moment: InterruptedOperation["id"], lasts: Duration])[] = [
  ["vault", "deploy-worker", PAST_DEPLOYMENT_DEADLINE],
  ["vault", "deploy-api", SHORT_FAULT_DURATION],
  ["consul", "restart", SHORT_FAULT_DURATION],
  ["quorum", "deploy-worker", SHORT_FAULT_DURATION],
  ["postgres", "deploy-convex", SHORT_FAULT_DURATION],
  ["minio", "steady", SHORT_FAULT_DURATION],
  ["convex", "deploy-api", SHORT_FAULT_DURATION],
  ["registry", "deploy-api", SHORT_FAULT_DURATION],
  ["exchange", "deploy-worker", SHORT_FAULT_DURATION],
  ["engine", "steady", SHORT_FAULT_DURATION],
  ["node", "steady", SHORT_FAULT_DURATION],
  ["power", "steady", SHORT_FAULT_DURATION],
];

/** Fault duration just over one minute, the time within which an outage must trigger a critical alert. */
const PAST_THE_PAGE_LIMIT = Duration.seconds(65);

/**
 * Returns a seeded random sample that pairs each fault with one operation to interrupt. Operations are drawn without
 * replacement, so that each occurs even in a lab that skips the tailnet faults.
 */
export function sampleFaultRecoveryScenarios(seed: number): FaultRecoveryScenario[] {
  const random = new SeededRandom(seed);
  const undrawn: InterruptedOperation[] = [];
  return RECOVERY_DRILL_FAULTS.map((fault) => {
    if (undrawn.length === 0) undrawn.push(...OPERATIONS_TO_INTERRUPT_WITH_FAULT);
    const [moment] = undrawn.splice(random.below(undrawn.length), 1);
    return {
      fault,
      moment,
      lasts: SHORT_FAULT_DURATION,
      atMost: fault.stopsReceiver ? undefined : PAST_THE_PAGE_LIMIT,
    };
  });
}

export const listQuickRecoveryScenarios = (): FaultRecoveryScenario[] =>
  QUICK_CELLS.map(([fault, moment, lasts]) => ({
    fault: RECOVERY_DRILL_FAULTS.find(({ id }) => id === fault)!,
    moment: OPERATIONS_TO_INTERRUPT_WITH_FAULT.find(({ id }) => id === moment)!,
    lasts,
  }));
