/**
 * Typed Nomad job specifications, covering the parts of the job API that the platform uses. The five kinds of group
 * make invalid combinations unrepresentable: only a replicated group has a count and canaries, a singleton group cannot
 * request a second replica, and periodic and sysbatch groups cannot register services.
 */
import type { Duration, Port, Size } from "../../contracts/units";
import type { JobName } from "../../contracts/services";
import type { JobPatch } from "../../environments/schema/patches";

export interface JobSpec {
  readonly id: JobName;
  readonly region: string;
  readonly datacenter: string;
  readonly namespace: string;
  /** Scheduling priority, from 1 to 100. Jobs with a higher priority are placed first. */
  readonly priority: number;
  /** Text that explains the job's timeouts and update policy. Shown by `gvfx preview`, and stored in the job's meta. */
  readonly rationale: string;
  /** Hashes of the data that the job reads at run time, so that changing the data redeploys the job. */
  readonly contentHashes?: Readonly<Record<string, string>>;
  readonly group: GroupSpec;
  /** The environment's changes to the job. Only the result of `renderJob` has them applied. @default none */
  readonly patch?: JobPatch;
}

interface GroupBase {
  readonly name: string;
  readonly constraints: readonly Constraint[];
  /** Name of a node that is used only when no other is available. @default none */
  readonly avoidsNode?: string;
  readonly restart: RestartPolicy;
  /** A static host volume. `source` is the name that the node's agent declares. */
  readonly volume?: { readonly name: string; readonly source: string };
  /**
   * Size of a sticky ephemeral disk (/alloc/data), which Nomad migrates to a replacement allocation on a best-effort
   * basis.
   * @default 300 MB, discarded with the allocation
   */
  readonly keptDisk?: Size;
  readonly tasks: readonly [TaskSpec, ...TaskSpec[]];
}

/** A long-running group that serves requests. */
interface ServingGroup extends GroupBase {
  readonly ports: readonly PortSpec[];
  readonly services: readonly ServiceSpec[];
  readonly update: UpdatePolicy;
  /**
   * Delay between deregistering the services and sending the stop signal, so that callers stop using the allocation.
   */
  readonly shutdownDelay: Duration;
}

/** Identical replicas that are spread across nodes and updated with canaries. */
export interface ReplicatedGroup extends ServingGroup {
  readonly kind: "replicated";
  /** Number of replicas, at least 1. */
  readonly count: number;
  readonly reschedule: ReschedulePolicy;
  readonly canary: CanaryPolicy;
}

/** A group with exactly one allocation. Its count, scaling bounds, canaries and spread are not configurable. */
export interface SingletonGroup extends ServingGroup {
  readonly kind: "singleton";
  readonly reschedule: ReschedulePolicy;
  /** Policy for when the node loses contact with the Nomad servers. Required, so that Nomad's default never applies. */
  readonly disconnect: DisconnectPolicy;
}

/** A group with one allocation on every eligible node. */
export interface SystemGroup extends ServingGroup {
  readonly kind: "system";
  /** Number of eligible nodes. An update replaces their allocations one at a time. */
  readonly nodes: number;
  readonly disconnect: DisconnectPolicy;
}

/**
 * A batch group that runs on a schedule, without overlapping runs. A failed run is not rescheduled, because the next
 * run is due soon.
 */
export interface PeriodicGroup extends GroupBase {
  readonly kind: "periodic";
  /** Time between runs, counted from midnight UTC. It must divide an hour or a day evenly. */
  readonly interval: Duration;
  /** Suspends the schedule, so that only `nomad job periodic force` starts a run. @default scheduled */
  readonly onDemand?: boolean;
  /** A cron expression that replaces `interval`. @default none */
  readonly cron?: string;
  /** IANA time zone of the schedule. @default UTC */
  readonly timeZone?: string;
  /** Prevents all runs of the job, including forced ones. @default false */
  readonly paused?: boolean;
  /**
   * Runs the tasks independently, so that one failure does not stop the others.
   * @default the tasks share one allocation and fail together
   */
  readonly parallel?: true;
  readonly ports: readonly PortSpec[];
  readonly services: readonly [];
}

/**
 * A periodic group that runs on every eligible node. Each task is rendered as a separate Nomad group, so that one
 * failure does not stop the others.
 */
export interface SysbatchGroup extends Omit<PeriodicGroup, "kind" | "volume"> {
  readonly kind: "sysbatch";
  readonly volume?: undefined;
  readonly parallel: true;
}

export type GroupSpec = ReplicatedGroup | SingletonGroup | SystemGroup | PeriodicGroup | SysbatchGroup;

/**
 * Returns whether a group is periodic or sysbatch. Such groups run to completion, and have no deployment or callers.
 */
export function isScheduledGroup(group: GroupSpec): group is PeriodicGroup | SysbatchGroup {
  return group.kind === "periodic" || group.kind === "sysbatch";
}

export interface Constraint {
  readonly attribute: string;
  readonly operator: "=" | "!=";
  readonly value: string;
}

/** A port of a task group. It is always published on the node's tailnet address. */
export interface PortSpec {
  readonly label: string;
  /** Port inside the container. */
  readonly to: Port;
  /** Port on the node. If omitted, Nomad chooses one from 20000 to 32000. */
  readonly static?: Port;
}

export interface ServiceSpec {
  readonly name: string;
  readonly port: string;
  readonly tags?: readonly string[];
  readonly check: Probe;
  /**
   * How long the check may fail before the task is restarted as hung. If omitted, a failing check never restarts it.
   */
  readonly restartAfter?: Duration;
}

/** A Consul health check, with its interval and timeout. */
export class Probe {
  private constructor(
    readonly type: "http" | "tcp",
    readonly path: string | undefined,
    readonly interval: Duration,
    readonly timeout: Duration,
  ) {}
  /**
   * Creates a check that passes while GET `path` returns 2xx.
   * @param options.interval the pause between two checks, so that they never overlap
   */
  static fromHttpGet(path: string, options: { readonly interval: Duration; readonly timeout: Duration }): Probe {
    return new Probe("http", path, options.interval, options.timeout);
  }
  /** Creates a check that passes while the port accepts TCP connections, for servers that do not use HTTP. */
  static fromTcpConnect(options: { readonly interval: Duration; readonly timeout: Duration }): Probe {
    return new Probe("tcp", undefined, options.interval, options.timeout);
  }
}

/** Controls how a failed task is restarted on the same node. */
export interface RestartPolicy {
  readonly attempts: number;
  readonly interval: Duration;
  readonly delay: Duration;
  /** Behavior once the attempts are used up: `delay` keeps restarting, and `fail` has the allocation rescheduled. */
  readonly mode: "delay" | "fail";
}

/** Controls how a failed allocation is moved to another node. Attempts are always unlimited. */
export interface ReschedulePolicy {
  readonly delay: Duration;
  readonly delayFunction: "constant" | "exponential";
  /** Maximum delay, if `delayFunction` is exponential. */
  readonly maxDelay?: Duration;
}

export interface UpdatePolicy {
  /** How long an allocation must pass its checks before it is marked healthy. */
  readonly minHealthyTime: Duration;
  /** How long an allocation may take to become healthy. */
  readonly healthyDeadline: Duration;
  /** How long a deployment may go without progress. If zero, the first unhealthy allocation fails the deployment. */
  readonly progressDeadline: Duration;
  readonly autoRevert: boolean;
}

export interface CanaryPolicy {
  readonly count: number;
  readonly autoPromote: boolean;
}

export interface DisconnectPolicy {
  /** Whether to start a replacement allocation while the node is disconnected. */
  readonly replace: boolean;
  /** Which allocation to keep when the node reconnects. */
  readonly reconcile: "keep_original" | "keep_replacement" | "best_score" | "longest_running";
  /**
   * How long an allocation on a disconnected node counts as running. If omitted, it is marked lost together with its
   * node, and is stopped when the node reconnects.
   */
  readonly lostAfter?: Duration;
}

export interface TaskSpec {
  readonly name: string;
  /** Image reference by digest. */
  readonly image: string;
  /** How long the image pull may take. @default 5 minutes, Nomad's default */
  readonly imagePullTimeout?: Duration;
  readonly entrypoint?: readonly string[];
  readonly command?: string;
  readonly args?: readonly string[];
  readonly ports?: readonly string[];
  /** User that runs the task in the container. @default the image's user */
  readonly user?: "root" | "1000:1000";
  /** Environment variables with literal values. They must not contain secrets. */
  readonly env?: Readonly<Record<string, string>>;
  readonly templates?: readonly TemplateSpec[];
  /** Vault role of the task's workload identity. A task without one cannot read from Vault. */
  readonly vaultRole?: string;
  /** Whether the task reads Consul's KV store or services with its workload identity. */
  readonly readsConsul?: boolean;
  /** Whether the task calls Vault's API directly, and so receives its token as VAULT_TOKEN. */
  readonly callsVault?: boolean;
  /**
   * Whether the task calls Nomad's API, through the socket in its secrets directory, with its workload identity as
   * NOMAD_TOKEN.
   */
  readonly callsNomad?: boolean;
  readonly resources: { readonly cpuMhz: number; readonly memory: Size; readonly memoryMax?: Size };
  /** Throttles the task at `resources.cpuMhz`. @default it may also use idle CPU time */
  readonly cpuHardLimit?: true;
  readonly killSignal: "SIGTERM" | "SIGINT" | "SIGUSR1";
  readonly killTimeout: Duration;
  /**
   * Lifecycle hook: runs this task before the main task starts, after the main task starts, or after the main task
   * exits with any status. A poststop task cannot read secrets or call APIs, because its workload identity is invalid
   * once the allocation has failed.
   */
  readonly hook?: "prestart" | "poststart" | "poststop";
  /** Keeps a hook task running until the group's other tasks have ended. @default it runs to completion */
  readonly sidecar?: true;
  readonly mount?: { readonly volume: string; readonly destination: string; readonly readOnly?: true };
  /** Docker network of the task. @default Docker's default bridge */
  readonly network?: string;
  /** The task's DNS server: the address of the node's Consul agent. */
  readonly dnsServer: string;
  /** Kernel settings of the container's network namespace. @default the kernel's */
  readonly sysctl?: Readonly<Record<string, string>>;
  /** Whether to run an init process as PID 1, which reaps orphaned processes. */
  readonly init?: boolean;
}

export interface TemplateSpec {
  readonly data: string;
  readonly destination: string;
  /** Whether the rendered lines become environment variables. */
  readonly asEnv?: boolean;
  /** File mode. @default "0644"; secrets use "0600" */
  readonly perms?: string;
  /** Renders changes immediately. @default Nomad waits five seconds for further changes */
  readonly atOnce?: true;
}
