/**
 * Names and ports that jobs, policies, DNS and operators agree on. They are
 * known at synth, so no stack asks another one for them.
 */
import { port, type Port } from "./units";

/** A service that is one container and nothing else: one copy, on any app node that has room. */
export interface Container {
  /** Repository of its image; the digest comes from images.lock.json. */
  readonly image: string;
  /** The digest is taken from this tag. */
  readonly tag: string;
  readonly command?: readonly [string, ...string[]];
  readonly env?: Readonly<Record<string, string>>;
  /** Inside the container. Others find it by its name in Consul (SRV), on a port that Nomad gives. */
  readonly port: number;
  /** Answers 2xx to GET while it is well. */
  readonly health: string;
  readonly cpuMhz: number;
  /** "64MiB" */
  readonly memory: string;
}

/** Sections of an environment that add jobs. */
interface Options {
  readonly binance?: object;
  readonly metrics?: object;
}

interface ServiceRecord {
  /** Id of the Nomad job, and its name everywhere. */
  readonly job: `gvfx-${string}`;
  /** Consul services that it registers, and no other job may. */
  readonly registers: readonly string[];
  /** One allocation on each node that its constraints admit, which Nomad does not place again by itself once it has failed. */
  readonly system?: true;
  /** Section of the environment without which it is not deployed. */
  readonly onlyWith?: keyof Options;
  /**
   * Where its metrics are, in Prometheus' format: a Consul service, and a path. A service that drains names the gateway's:
   * Prometheus keeps its connection open, which counts as a call, and would hold a deploy for the longest drain.
   */
  readonly metrics?: readonly [service: string, path: string];
  /** Its whole specification. A service without this has one in constructs/jobs. */
  readonly container?: Container;
}

/** What the platform runs: a job each. */
const SERVICES = {
  postgres: {
    job: "gvfx-postgres",
    registers: ["gvfx-postgres"],
    // An exporter in the metrics job: Postgres itself has no metrics.
    metrics: ["gvfx-metrics-postgres", "/metrics"],
  },
  objectstore: { job: "gvfx-objectstore", registers: ["gvfx-objectstore"] },
  convex: { job: "gvfx-convex", registers: ["gvfx-convex", "gvfx-convex-site"] },
  api: { job: "gvfx-api", registers: ["gvfx-api-alloc"], metrics: ["gvfx-api", "/metrics"] },
  frontend: { job: "gvfx-frontend", registers: ["gvfx-frontend-alloc"] },
  rlService: {
    job: "gvfx-rl-service",
    registers: ["gvfx-rl-service-alloc"],
    metrics: ["gvfx-rl-service", "/metrics"],
  },
  worker: { job: "gvfx-worker", registers: ["gvfx-worker"], metrics: ["gvfx-worker", "/metrics"] },
  gateway: {
    job: "gvfx-gateway",
    registers: ["gvfx-frontend", "gvfx-api", "gvfx-rl-service"],
    system: true,
    // The gateway's only port that users do not reach.
    metrics: ["gvfx-rl-service", "/.gvfx/metrics"],
  },
  guardian: { job: "gvfx-guardian", registers: ["gvfx-guardian"], metrics: ["gvfx-guardian", "/metrics"] },
  backup: { job: "gvfx-backup", registers: [] },
  backupStream: { job: "gvfx-backup-stream", registers: [], system: true },
  images: { job: "gvfx-images", registers: [] },
  binance: { job: "gvfx-binance", registers: ["gvfx-binance"], onlyWith: "binance" },
  binanceBackfill: { job: "gvfx-binance-backfill", registers: [], onlyWith: "binance" },
  metrics: {
    job: "gvfx-metrics",
    registers: ["gvfx-metrics", "gvfx-metrics-postgres"],
    onlyWith: "metrics",
    metrics: ["gvfx-metrics", "/metrics"],
  },
} as const satisfies Readonly<Record<string, ServiceRecord>>;

export type JobKey = keyof typeof SERVICES;
export const JOB_KEYS = Object.keys(SERVICES) as JobKey[];
const recordOf = (key: JobKey): ServiceRecord => SERVICES[key];

/** Names of the jobs. */
export const JOBS = Object.fromEntries(JOB_KEYS.map((key) => [key, SERVICES[key].job])) as {
  readonly [Key in JobKey]: (typeof SERVICES)[Key]["job"];
};
export type JobName = (typeof JOBS)[JobKey];

/** Jobs that an environment asks for. */
export function jobsOf(environment: Options): readonly JobName[] {
  return JOB_KEYS.filter((key) => {
    const { onlyWith } = recordOf(key);
    return onlyWith === undefined || environment[onlyWith] !== undefined;
  }).map((key) => JOBS[key]);
}

/** Jobs of kind system, whose failed allocations Nomad does not replace. The backup stream runs on one app node, the others on both. */
export const SYSTEM_JOBS: readonly JobName[] = JOB_KEYS.filter((key) => recordOf(key).system).map((key) => JOBS[key]);

/** Consul services that a job registers, and no other job may. */
export function servicesOf(job: JobName): readonly string[] {
  return recordOf(JOB_KEYS.find((key) => JOBS[key] === job)!).registers;
}
/** Every Consul service that a job of the platform registers. */
export const PLATFORM_SERVICES: readonly string[] = JOB_KEYS.flatMap((key) => recordOf(key).registers);

/** Services that have metrics, each by the short name of its job. */
export const MEASURED: readonly { readonly name: string; readonly service: string; readonly path: string }[] =
  JOB_KEYS.flatMap((key) => {
    const { metrics, job } = recordOf(key);
    return metrics ? [{ name: job.replace("gvfx-", ""), service: metrics[0], path: metrics[1] }] : [];
  });

/** Services that are run by their record alone. */
export type ContainerKey = {
  [Key in JobKey]: (typeof SERVICES)[Key] extends { readonly container: Container } ? Key : never;
}[JobKey];
export const CONTAINER_KEYS = JOB_KEYS.filter((key) => recordOf(key).container) as ContainerKey[];
export function containerOf(key: ContainerKey): Container {
  return recordOf(key).container!;
}
/** Jobs that nothing in their stack waits for: containers alone, and what an environment asks for. */
export const ADDED_KEYS = JOB_KEYS.filter((key) => recordOf(key).container ?? recordOf(key).onlyWith);
/** A value for each service that is run by its record alone. */
export function byContainer<T>(
  value: (container: Container, key: ContainerKey) => T,
): Readonly<Record<ContainerKey, T>> {
  return Object.fromEntries(CONTAINER_KEYS.map((key) => [key, value(containerOf(key), key)])) as Record<
    ContainerKey,
    T
  >;
}

/** The four services of the app's env contract. */
export const APP_SERVICES = ["api", "worker", "frontend", "rl-service"] as const;
export type AppService = (typeof APP_SERVICES)[number];

export const APP_SERVICE_JOB: Readonly<Record<AppService, JobName>> = {
  api: JOBS.api,
  worker: JOBS.worker,
  frontend: JOBS.frontend,
  "rl-service": JOBS.rlService,
};

/** Services behind the gateway: a fixed public name and port, allocations on dynamic ports under `<name>-alloc`. */
export const GATEWAY_SERVICES = ["frontend", "api", "rl-service"] as const;
export type GatewayService = (typeof GATEWAY_SERVICES)[number];

/** Consul service name that users and jobs resolve. */
export function serviceName(
  service:
    | GatewayService
    | "convex"
    | "convex-site"
    | "postgres"
    | "objectstore"
    | "worker"
    | "guardian"
    | "binance"
    | "metrics",
): string {
  return `gvfx-${service}`;
}

/** Consul service name under which the allocations of a gateway service register. */
export function allocationServiceName(service: GatewayService): string {
  return `gvfx-${service}-alloc`;
}

/** Ports that the app's contract fixes. An environment may move the data-plane ones, never the first three. */
export const DEFAULT_PORTS = {
  frontend: port(3000),
  api: port(8787),
  rlService: port(9101),
  convex: port(3210),
  convexSite: port(3211),
  postgres: port(5432),
  objectstore: port(9000),
} satisfies Readonly<Record<string, Port>>;

/** The guardian's port inside its container; Nomad publishes it on a dynamic one. */
export const GUARDIAN_PORT = port(9465);

/** Ports of Nomad, Consul and Vault as their projects document them. */
export const CLUSTER_PORTS = {
  nomadHttp: port(4646),
  nomadRpc: port(4647),
  nomadSerf: port(4648),
  consulRpc: port(8300),
  consulSerfLan: port(8301),
  consulSerfWan: port(8302),
  consulHttp: port(8500),
  consulHttps: port(8501),
  consulGrpc: port(8502),
  consulGrpcTls: port(8503),
  consulDns: port(8600),
  dns: port(53),
  vault: port(8200),
  ssh: port(22),
} satisfies Readonly<Record<string, Port>>;

/** Range from which Nomad gives an allocation its port (Nomad's own default), both ends included. */
export const NOMAD_DYNAMIC_PORTS = { min: port(20_000), max: port(32_000) } satisfies Readonly<Record<string, Port>>;

/** The five buckets that Convex keeps apart; any one missing makes it fall back silently to local disk. */
export const CONVEX_BUCKETS = {
  S3_STORAGE_EXPORTS_BUCKET: "convex-exports",
  S3_STORAGE_SNAPSHOT_IMPORTS_BUCKET: "convex-snapshot-imports",
  S3_STORAGE_MODULES_BUCKET: "convex-modules",
  S3_STORAGE_FILES_BUCKET: "convex-files",
  S3_STORAGE_SEARCH_BUCKET: "convex-search",
} as const;

/** Consul KV keys that decide who runs the worker and where users land. Owner and lease are siblings: one transaction covers both. */
export const CUTOVER_KEYS = {
  workerOwner: "worker-owner",
  workerLease: "worker-lease",
  traffic: "traffic",
  sections: "sections",
} as const;
export const WORKER_OWNERS = ["legacy", "nomad", "nobody"] as const;
export const TRAFFIC_TARGETS = ["legacy", "nomad"] as const;
export const SECTION_STATES = ["closed", "open"] as const;

/** Node classes: the one that runs the app and the one that never runs anything. */
export const NODE_CLASS = { app: "app", witness: "witness" } as const;
/** The Nomad host network on which everything is published; its CIDR is the tailnet's. */
export const HOST_NETWORK = "tailnet";
/** Docker network, and its bridge, of containers that reach the exchange through an exit node. */
export const EGRESS_NETWORK = "gvfx-exchange";
/** Tailscale's address range, RFC 6598 shared address space. */
export const TAILNET_CIDR = "100.64.0.0/10";
