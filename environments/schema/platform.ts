/** Schemas of the workloads: images, ports, resources, markets, tuning and the data plane. */
import * as z from "zod";
import { METRICS_IMAGES, RUNTIME_IMAGE } from "../../contracts/images";
import { toExchangePairName } from "../../contracts/markets";
import { DEFAULT_PORTS } from "../../contracts/services";
import { backupSchema } from "./backup";
import { count, duration, dnsLabel, machineName, nonEmpty, portNumber, size, withExample } from "./fields";
import { gatewaySchema } from "./gateway";

const repository = (example: string) =>
  withExample(
    z
      .string()
      .regex(
        /^[a-z0-9.-]+(:\d+)?(\/[a-z0-9._-]+)+$|^[a-z0-9._-]+(\/[a-z0-9._-]+)*$/,
        "must be an image repository in lower case, without tag or digest: the digest comes from images.lock.json",
      ),
    example,
  );

export const imagesSchema = z.strictObject({
  /** Registry of the app's images. */
  registry: z.strictObject({
    /** Registry `host[:port]` that the nodes pull from. */
    host: nonEmpty("registry.example.com"),
    credentials: z.discriminatedUnion("delivery", [
      z.strictObject({
        /** How nodes authenticate: a Docker config file, a credential helper, or not at all. */
        delivery: z.literal("node-file"),
        /** Docker config file that you place on each node. */
        path: nonEmpty("/etc/nomad.d/registry.json"),
      }),
      z.strictObject({
        delivery: z.literal("credential-helper"),
        /** Docker credential helper installed on each node. */
        helper: nonEmpty("ecr-login"),
      }),
      z.strictObject({ delivery: z.literal("none") }),
    ]),
  }),
  /**
   * File of pinned digests. A missing file pins nothing.
   * @default "images.lock.json"
   */
  lockFile: nonEmpty("images.lock.json").optional(),
  /**
   * Total size of a node's images. `gvfx doctor` requires space for two versions.
   * @default "10GiB"
   */
  expectedSize: size("10GiB").optional(),
  /** Image repository for the API and the worker. Repositories have no tag or digest: `lockFile` pins them. */
  backend: repository("registry.example.com/tv-goldviewfx-backend"),
  frontend: repository("registry.example.com/tv-goldviewfx-frontend"),
  rlService: repository("registry.example.com/tv-goldviewfx-rl-service"),
  convex: repository("ghcr.io/get-convex/convex-backend"),
  postgres: repository("postgres"),
  minio: repository("pgsty/silo"),
  /** Image repository for the object store client. */
  minioClient: repository("pgsty/silo"),
  haproxy: repository("haproxy"),
  restic: repository("restic/restic"),
  /** Image repository for the guardian and the backup. Needs `bun` and `/bin/sh`. */
  runtime: repository(RUNTIME_IMAGE.image).prefault(RUNTIME_IMAGE.image),
  prometheus: repository(METRICS_IMAGES.prometheus.image).prefault(METRICS_IMAGES.prometheus.image),
  postgresExporter: repository(METRICS_IMAGES.postgresExporter.image).prefault(METRICS_IMAGES.postgresExporter.image),
});

/** Tailnet ports. The app fixes `frontend`, `api` and `rlService`. */
export const portsSchema = z.strictObject({
  frontend: portNumber(DEFAULT_PORTS.frontend),
  api: portNumber(DEFAULT_PORTS.api),
  rlService: portNumber(DEFAULT_PORTS.rlService),
  convex: portNumber(DEFAULT_PORTS.convex),
  /** Tailnet port of Convex's HTTP actions. */
  convexSite: portNumber(DEFAULT_PORTS.convexSite),
  postgres: portNumber(DEFAULT_PORTS.postgres),
  /** Tailnet port of the object store. */
  objectstore: portNumber(DEFAULT_PORTS.objectstore),
});

const resources = (cpu: number, memory: string) =>
  z.strictObject({
    /** CPU reservation, in MHz. */
    cpuMhz: count(cpu),
    /** Memory reservation. Also the hard limit if `memoryMax` is not set. */
    memory: size(memory),
    /** Hard memory limit, at least `memory`. */
    memoryMax: size(memory).optional(),
  });

export const resourcesSchema = z.strictObject({
  api: resources(1000, "1GiB"),
  frontend: resources(500, "1GiB"),
  rlService: resources(1200, "4GiB"),
  worker: resources(1000, "1GiB"),
  gateway: resources(200, "128MiB"),
  postgres: resources(1000, "2GiB"),
  objectstore: resources(500, "1GiB"),
  convex: resources(1000, "3GiB"),
});

/** Settings for deploying a new version of a job. */
export const rolloutSchema = z.strictObject({
  /**
   * Time for an allocation to pull its image and become healthy, before its deployment reverts. Must exceed 30s.
   * Postgres, the object store, Convex, the backup stream, Prometheus and the RL service get at least 5m.
   */
  healthyDeadline: duration("5m"),
  /** How long `gvfx release` watches the gateways' error rate after the deploy. At least 30s. */
  watch: duration("2m")
    .refine(({ milliseconds }) => milliseconds >= 30_000, "must be at least 30s: a shorter watch sees too few requests")
    .prefault("2m"),
  /** Share of a service's requests, above 0 and below 1, that may fail before a release is rolled back. */
  maxErrorRate: withExample(z.number().gt(0).lt(1), 0.05).prefault(0.05),
});

export const replicasSchema = z.strictObject({ api: count(2), frontend: count(2), rlService: count(2) });

const pairListSchema = (example: string[]) =>
  withExample(
    z
      .array(
        withExample(
          z
            .string()
            .regex(/^[A-Za-z0-9]+(-[A-Za-z0-9]+)?$/, "must be a trading pair")
            .transform(toExchangePairName),
          example[0],
        ),
      )
      .min(1),
    example,
  );

export const marketsSchema = z.strictObject({
  /** Trading pairs of the gold section. */
  gold: pairListSchema(["Gold-USDT", "XAUTUSDT", "PAXGUSDT"]),
  /** Trading pairs of the crypto section. A pair belongs to one section only. */
  crypto: pairListSchema(["BTC-USDT", "ETH-USDT"]),
  /** Pairs to ingest from BingX. If omitted, those of both sections except Gold-USDT, an alias of XAUTUSDT. */
  bingxOverride: pairListSchema(["BTC-USDT"]).optional(),
});

export const binanceSchema = z.strictObject({
  /**
   * Time between runs of the backfill, which covers Binance's whole history. Must divide an hour or a day evenly. Runs
   * never overlap.
   */
  backfillEvery: duration("5m"),
});

export const metricsSchema = z.strictObject({
  /** Port of the dashboard on the backup node, for operators only. */
  port: portNumber(9090),
  /** Metrics retention. */
  keep: duration("30d"),
});

export const envKeySchema = z.string().regex(/^[A-Z][A-Z0-9_]*$/, "must be an environment key");

export const envVariablesSchema = (example: Record<string, string>) =>
  withExample(z.record(envKeySchema, z.string()), example);

/** Environment keys beyond what the platform sets itself, by service; each is checked against the app's contract. */
export const tuningSchema = z.strictObject({
  api: envVariablesSchema({ OPS_READ_TIMEOUT_MS: "4000" }),
  worker: envVariablesSchema({ BINGX_WS_FLUSH_INTERVAL_MS: "1000" }),
  frontend: envVariablesSchema({ BACKEND_PROXY_TIMEOUT_MS: "45000" }),
  rlService: envVariablesSchema({ RL_SERVICE_LOG_LEVEL: "info" }),
});

export const dataPlaneSchema = z.strictObject({
  /** The app node that holds Postgres and the object store. */
  node: machineName("server-1"),
  /**
   * Lets jobs start on empty volumes, which they otherwise refuse as a sign of lost data. Set it for one deploy only: a
   * first deploy with plain cdktf, or a deliberate start without data.
   */
  initializeEmptyVolumes: z.boolean(),
  /**
   * Size of the moved data, for `doctor`'s check of disk space.
   * @default "5GiB"
   */
  expectedSize: size("5GiB").optional(),
  /** Convex instance name. It also names Convex's Postgres database. */
  convexInstance: dnsLabel("tv-goldviewfx"),
  /**
   * Web origins that may read and change all of Convex's data, such as its dashboard. List any DNS alias of Convex too.
   * A change restarts Convex. If omitted, Convex refuses every browser.
   */
  convexAllowedOrigins: gatewaySchema.shape.allowedOrigins.optional(),
  postgres: z.strictObject({
    /** Postgres's `max_connections`. Must cover all pools, with the API's counted twice for canaries. */
    maxConnections: count(100),
    /** Convex's connection pool. Its own default, 128, exceeds `max_connections`. */
    convexPool: count(48),
    /** `TIMESCALE_POOL_MAX` of each API allocation and the worker. */
    appPool: count(4),
    /** Connections budgeted for backups. */
    backupConnections: count(3),
    /** Connections budgeted for the operator and Postgres itself. */
    reserve: count(10),
    /** Postgres's `shared_buffers`. */
    sharedBuffers: size("512MiB"),
  }),
  /** Time for Postgres and the object store to shut down cleanly. */
  killTimeout: duration("60s"),
  backup: backupSchema,
});
