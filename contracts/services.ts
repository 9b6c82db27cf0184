/**
 * Names and ports shared by jobs, policies, DNS and operators. They are known at synth, so they need no cross-stack
 * references.
 */
import { REHEARSAL_JOB } from "./backup-rehearsal";
import { listDeclaredServices, type DeclaredServiceJob, type WithServices } from "./declared-services";
import { listBackedUpServices, VOLUME_BACKUP_JOB } from "./service-volumes";
import { port, type Port } from "./units";

/** Optional sections of an environment file that enable additional jobs. */
interface OptionalSections extends WithServices {
  readonly binance?: object;
  readonly metrics?: object;
  readonly marketDataRetention?: object | string;
  readonly app?: { readonly jobs?: Readonly<Record<string, { readonly onFailure?: "critical" | "warning" }>> };
}

/**
 * The single declaration of a job. Monitoring, restores, key rotation, releases and ACL policies are derived from it.
 */
interface ServiceRecord {
  /** Id and name of the Nomad job. */
  readonly job: `gvfx-${string}`;
  /** Consul services that only this job may register. */
  readonly registers: readonly string[];
  /** A system job has one allocation on each node that meets its constraints, which Nomad does not reschedule. */
  readonly runs: "replicated" | "single" | "system" | "periodic";
  /** The app image that the job runs, and that each release updates. Null if the job runs another image. */
  readonly appImage: "backend" | "frontend" | "rlService" | null;
  /** Secret store paths that the job may read. The readers of the app's own secrets are listed in env-catalog.ts. */
  readonly reads: readonly string[];
  /**
   * How the job affects the data that a restore replaces. A restore restarts the `stores` jobs, which hold the data,
   * and stops the `app-data` jobs, which write it, until the restore command is run with `--start`.
   */
  readonly writes: "stores" | "app-data" | "nothing";
  /**
   * How a failure of the job is handled. `critical`, `warning`: an alert of that severity. `recovery`: the guardian
   * (monitoring job) tries to restart the service, and alerts if that fails. `next-run`: no alert, because the next run
   * makes up for it.
   */
  readonly onFailure: "critical" | "warning" | "recovery" | "next-run";
  /** Environment section that must be present for the job to be deployed. */
  readonly onlyWith?: keyof OptionalSections;
  /**
   * Consul service and path of the job's Prometheus metrics. A service that drains connections is scraped through the
   * gateway: Prometheus keeps its connection open, which counts as an active call and would delay a deploy for the full
   * drain timeout.
   */
  readonly metrics?: readonly [service: string, path: string];
}

/**
 * The platform's jobs, in restart order: servers precede their clients, so that a client with a new password finds a
 * server that accepts it.
 */
const SERVICES = {
  postgres: {
    job: "gvfx-postgres",
    registers: ["gvfx-postgres"],
    runs: "single",
    appImage: null,
    reads: ["data/postgres", "data/postgres-backup", "data/postgres-convex", "data/postgres-app"],
    writes: "stores",
    onFailure: "recovery",
    // Postgres has no metrics endpoint, so the metrics job runs an exporter for it.
    metrics: ["gvfx-metrics-postgres", "/metrics"],
  },
  objectstore: {
    job: "gvfx-objectstore",
    registers: ["gvfx-objectstore"],
    runs: "single",
    appImage: null,
    reads: ["data/objectstore", "data/objectstore-convex", "data/objectstore-backup"],
    writes: "stores",
    onFailure: "recovery",
  },
  convex: {
    job: "gvfx-convex",
    registers: ["gvfx-convex", "gvfx-convex-site"],
    runs: "single",
    appImage: null,
    reads: ["data/postgres-convex", "data/objectstore-convex", "data/convex"],
    writes: "stores",
    onFailure: "recovery",
  },
  api: {
    job: "gvfx-api",
    registers: ["gvfx-api-alloc"],
    runs: "replicated",
    appImage: "backend",
    reads: ["app/trading"],
    writes: "app-data",
    onFailure: "recovery",
    metrics: ["gvfx-api", "/metrics"],
  },
  frontend: {
    job: "gvfx-frontend",
    registers: ["gvfx-frontend-alloc"],
    runs: "replicated",
    appImage: "frontend",
    reads: [],
    writes: "nothing",
    onFailure: "recovery",
  },
  rlService: {
    job: "gvfx-rl-service",
    registers: ["gvfx-rl-service-alloc"],
    runs: "replicated",
    appImage: "rlService",
    reads: [],
    writes: "nothing",
    onFailure: "recovery",
    metrics: ["gvfx-rl-service", "/metrics"],
  },
  worker: {
    job: "gvfx-worker",
    registers: ["gvfx-worker"],
    runs: "single",
    appImage: "backend",
    reads: ["app/trading"],
    writes: "app-data",
    onFailure: "recovery",
    metrics: ["gvfx-worker", "/metrics"],
  },
  gateway: {
    job: "gvfx-gateway",
    registers: ["gvfx-frontend", "gvfx-api", "gvfx-rl-service"],
    runs: "system",
    appImage: null,
    reads: [],
    writes: "nothing",
    onFailure: "recovery",
    // The gateway serves its own metrics on the RL service's port, because that is the only gateway port that the app's
    // users cannot reach.
    metrics: ["gvfx-rl-service", "/.gvfx/metrics"],
  },
  guardian: {
    job: "gvfx-guardian",
    registers: ["gvfx-guardian"],
    runs: "single",
    appImage: null,
    reads: ["app/api-token", "ops/alert"],
    writes: "nothing",
    onFailure: "recovery",
    metrics: ["gvfx-guardian", "/metrics"],
  },
  backup: {
    job: "gvfx-backup",
    registers: [],
    runs: "periodic",
    appImage: null,
    reads: ["data/postgres-backup", "data/objectstore-backup", "ops/backup", "ops/backup-access", "ops/alert"],
    writes: "nothing",
    onFailure: "critical",
  },
  backupStream: {
    job: "gvfx-backup-stream",
    registers: [],
    runs: "system",
    appImage: null,
    reads: ["data/postgres-backup", "data/objectstore-backup"],
    writes: "nothing",
    onFailure: "recovery",
  },
  backupRehearsal: {
    job: REHEARSAL_JOB,
    registers: [],
    runs: "periodic",
    appImage: null,
    reads: ["ops/backup", "ops/backup-access", "ops/alert"],
    writes: "nothing",
    onFailure: "critical",
  },
  images: {
    job: "gvfx-images",
    registers: [],
    runs: "periodic",
    appImage: null,
    reads: [],
    writes: "nothing",
    onFailure: "next-run",
  },
  trim: {
    job: "gvfx-trim",
    registers: [],
    runs: "periodic",
    appImage: null,
    reads: ["data/postgres-app"],
    writes: "app-data",
    onFailure: "warning",
    onlyWith: "marketDataRetention",
  },
  binance: {
    job: "gvfx-binance",
    registers: ["gvfx-binance"],
    runs: "single",
    appImage: "backend",
    reads: ["data/postgres-app"],
    writes: "app-data",
    onFailure: "recovery",
    onlyWith: "binance",
  },
  binanceBackfill: {
    job: "gvfx-binance-backfill",
    registers: [],
    runs: "periodic",
    appImage: "backend",
    reads: ["data/postgres-app"],
    writes: "app-data",
    onFailure: "warning",
    onlyWith: "binance",
  },
  metrics: {
    job: "gvfx-metrics",
    registers: ["gvfx-metrics", "gvfx-metrics-postgres"],
    runs: "single",
    appImage: null,
    reads: ["data/postgres-app"],
    writes: "nothing",
    onFailure: "recovery",
    onlyWith: "metrics",
    metrics: ["gvfx-metrics", "/metrics"],
  },
} as const satisfies Readonly<Record<string, ServiceRecord>>;

export type JobKey = keyof typeof SERVICES;
export const JOB_KEYS = Object.keys(SERVICES) as JobKey[];
const getServiceRecord = (key: JobKey): ServiceRecord => SERVICES[key];

/** Nomad job names, by job key. */
export const JOBS = Object.fromEntries(JOB_KEYS.map((key) => [key, SERVICES[key].job])) as {
  readonly [Key in JobKey]: (typeof SERVICES)[Key]["job"];
};

/** Prefix of the job IDs of `app.jobs`. It prevents collisions with platform jobs that a later release adds. */
export const DECLARED_JOB_PREFIX = "gvfx-job-";
export type JobName =
  (typeof JOBS)[JobKey] | `${typeof DECLARED_JOB_PREFIX}${string}` | DeclaredServiceJob | typeof VOLUME_BACKUP_JOB;
export type JobRecord = ServiceRecord & { readonly job: JobName };

/** Returns the Nomad job ID for a key of the environment's `app.jobs`. */
export const declaredJobId = (name: string): JobName => `${DECLARED_JOB_PREFIX}${name}`;

/** The declarations of all built-in Nomad jobs, including the optional ones. */
export const JOB_RECORDS: readonly JobRecord[] = Object.values(SERVICES);

/** Returns a JobRecord for each operator-defined job in the environment's `app.jobs`. */
export function listDeclaredJobs({ app }: OptionalSections): JobRecord[] {
  return Object.entries(app?.jobs ?? {}).map(([name, { onFailure = "warning" }]) => ({
    job: declaredJobId(name),
    registers: [],
    runs: "periodic",
    appImage: "backend",
    reads: ["data/postgres-app"],
    writes: "app-data",
    onFailure,
  }));
}

const VOLUME_BACKUP_RECORD: JobRecord = {
  job: VOLUME_BACKUP_JOB,
  registers: [],
  runs: "periodic",
  appImage: null,
  reads: ["data/objectstore", "data/objectstore-backup"],
  writes: "nothing",
  onFailure: "warning",
};

/** Returns a JobRecord for each block of the environment's `services`, and for the job that backs up their volumes. */
export function listServiceJobs(environment: WithServices): JobRecord[] {
  const records = listDeclaredServices(environment).map(
    ({ job, hostPort, replicas, appImage, secrets }): JobRecord => ({
      job,
      registers: hostPort === undefined ? [] : [job],
      runs: replicas > 1 ? "replicated" : "single",
      appImage,
      reads: appImage === "backend" ? ["data/postgres-app"] : [],
      writes: appImage === "backend" || secrets.includes("TIMESCALE_URL") ? "app-data" : "nothing",
      onFailure: "recovery",
    }),
  );
  return listBackedUpServices(environment).length > 0 ? [...records, VOLUME_BACKUP_RECORD] : records;
}

/** Returns the declarations of the Nomad jobs that an environment deploys: built-in, `app.jobs` and `services`. */
export function listJobRecords(environment: OptionalSections): JobRecord[] {
  const enabled = JOB_RECORDS.filter(({ onlyWith }) => onlyWith === undefined || environment[onlyWith] !== undefined);
  return [...enabled, ...listDeclaredJobs(environment), ...listServiceJobs(environment)];
}

/** Returns the names of the Nomad jobs that an environment deploys, optionally filtered by `matches`. */
export function listDeployedJobNames(
  environment: OptionalSections,
  matches: (record: JobRecord) => boolean = () => true,
): readonly JobName[] {
  return listJobRecords(environment)
    .filter(matches)
    .map(({ job }) => job);
}

/**
 * Nomad system jobs, whose failed allocations Nomad does not replace. The backup stream job runs on one app node, and
 * the other system jobs on both.
 */
export const SYSTEM_JOBS: readonly JobName[] = listDeployedJobNames({}, ({ runs }) => runs === "system");

/** The jobs that hold the data which a restore replaces, in start order. */
export const DATA_PLANE_JOBS: readonly string[] = listDeployedJobNames({}, ({ writes }) => writes === "stores");

/** The singleton jobs that hold or write the app's data. Every environment deploys them. */
export const SINGLETON_DATA_JOBS: readonly string[] = listDeployedJobNames(
  {},
  ({ runs, writes }) => runs === "single" && writes !== "nothing",
);

/** Returns the jobs that write the app's data. A restore stops them until the restore command is run with `--start`. */
export function listAppDataWriterJobs(environment: OptionalSections): readonly string[] {
  return listDeployedJobNames(environment, ({ writes }) => writes === "app-data");
}

/** Returns the Consul services that only this job may register. */
export function listJobConsulServices(job: string, environment: WithServices = {}): readonly string[] {
  return [...JOB_RECORDS, ...listServiceJobs(environment)].find((record) => record.job === job)?.registers ?? [];
}
/** Every Consul service that a job of the platform registers. */
export const PLATFORM_SERVICES: readonly string[] = JOB_KEYS.flatMap((key) => getServiceRecord(key).registers);

/** Prometheus scrape targets: each job's name without "gvfx-", and the Consul service and path of its metrics. */
export const METRICS_SCRAPE_TARGETS: readonly {
  readonly name: string;
  readonly service: string;
  readonly path: string;
}[] = JOB_KEYS.flatMap((key) => {
  const { metrics, job } = getServiceRecord(key);
  return metrics ? [{ name: job.replace("gvfx-", ""), service: metrics[0], path: metrics[1] }] : [];
});

/** The app's four services, whose environment variables contracts/env.ts defines. */
export const APP_SERVICES = ["api", "worker", "frontend", "rl-service"] as const;
export type AppService = (typeof APP_SERVICES)[number];

export const JOB_NAME_BY_APP_SERVICE: Readonly<Record<AppService, JobName>> = {
  api: JOBS.api,
  worker: JOBS.worker,
  frontend: JOBS.frontend,
  "rl-service": JOBS.rlService,
};

/**
 * Services behind the gateway. Each has a fixed Consul name and port on the gateway, and its allocations register as
 * `<name>-alloc` on dynamic ports.
 */
export const GATEWAY_SERVICES = ["frontend", "api", "rl-service"] as const;
export type GatewayService = (typeof GATEWAY_SERVICES)[number];

/** Returns the Consul service name that users and jobs resolve. */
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

/** Returns the Consul service name under which the allocations behind the gateway register. */
export function allocationServiceName(service: GatewayService): string {
  return `gvfx-${service}-alloc`;
}

/**
 * Default ports of the services. An environment may change those of Convex, Postgres and MinIO. The app fixes those of
 * the frontend, the API and the RL service.
 */
export const DEFAULT_PORTS = {
  frontend: port(3000),
  api: port(8787),
  rlService: port(9101),
  convex: port(3210),
  convexSite: port(3211),
  postgres: port(5432),
  objectstore: port(9000),
} satisfies Readonly<Record<string, Port>>;

/** Port of the guardian (monitoring job) inside its container. Nomad publishes it on a dynamic port. */
export const GUARDIAN_PORT = port(9465);

/** Standard ports of Nomad, Consul, Vault, DNS and SSH. */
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

/** Inclusive range of the dynamic ports that Nomad assigns to allocations. This is Nomad's default. */
export const NOMAD_DYNAMIC_PORTS = { min: port(20_000), max: port(32_000) } satisfies Readonly<Record<string, Port>>;

/** Convex's five S3 buckets, by environment variable. If any is missing, Convex silently falls back to local disk. */
export const CONVEX_BUCKETS = {
  S3_STORAGE_EXPORTS_BUCKET: "convex-exports",
  S3_STORAGE_SNAPSHOT_IMPORTS_BUCKET: "convex-snapshot-imports",
  S3_STORAGE_MODULES_BUCKET: "convex-modules",
  S3_STORAGE_FILES_BUCKET: "convex-files",
  S3_STORAGE_SEARCH_BUCKET: "convex-search",
} as const;

/** The buckets of exports and import uploads. Their objects expire, and are not backed up. */
export const EXPIRING_BUCKETS: readonly string[] = [
  CONVEX_BUCKETS.S3_STORAGE_EXPORTS_BUCKET,
  CONVEX_BUCKETS.S3_STORAGE_SNAPSHOT_IMPORTS_BUCKET,
];

/**
 * The object store buckets that a backup contains, in alphabetical order. Backups of earlier releases contain all five
 * of Convex's buckets.
 */
export const BACKED_UP_BUCKETS: readonly string[] = Object.values(CONVEX_BUCKETS)
  .filter((bucket) => !EXPIRING_BUCKETS.includes(bucket))
  .sort();

/**
 * Consul KV keys that control who runs the worker and where traffic is routed. `worker-owner` and `worker-lease` are in
 * the same folder, so that one Consul transaction covers both.
 */
export const CUTOVER_CONSUL_KEYS = {
  workerOwner: "worker-owner",
  workerLease: "worker-lease",
  traffic: "traffic",
  sections: "sections",
} as const;
/** Values of the `worker-owner` key in Consul, which selects who may run the worker. */
export const WORKER_OWNER_VALUES = ["legacy", "nomad", "nobody"] as const;
export const TRAFFIC_TARGETS = ["legacy", "nomad"] as const;
/** Values of the `sections` key in Consul, which opens or closes the app's gold and crypto sections at the gateway. */
export const APP_SECTION_ACCESS_STATES = ["closed", "open"] as const;

/** Nomad node classes: `app` nodes run the jobs, and the `witness` runs none. */
export const NODE_CLASS = { app: "app", witness: "witness" } as const;
/** Name of the Nomad host network on which all job ports are published. Its CIDR is the tailnet's. */
export const HOST_NETWORK = "tailnet";
/**
 * Name of the Docker network, and of its bridge interface, for containers that reach the exchange through a Tailscale
 * exit node.
 */
export const EGRESS_NETWORK = "gvfx-exchange";
/** Tailscale's address range, RFC 6598 shared address space. */
export const TAILNET_CIDR = "100.64.0.0/10";
