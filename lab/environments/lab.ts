/**
 * The lab: the whole platform in containers on one machine (`npm run lab`). LabStack creates the machines. The
 * remaining stacks match the example environment, at a smaller size. lab/README.md lists the components that are
 * test doubles.
 */
import { PINNED_IMAGES, PINNED_VERSIONS } from "../../contracts/versions";
import { production } from "../../environments/example";
import type { EnvironmentInput } from "../../environments/schema";
import { LAB_PUBLIC_HOSTNAME } from "./schema";

const REGISTRY = "100.127.0.41:5000";
const EXCHANGE = "100.127.0.51";
/** Public (non-tailnet) IP address of the lab's simulated exchange. */
const EXCHANGE_PUBLIC_ADDRESS = "203.0.113.51";
/** Returns the lab's download URL for a program. The lab's machines have the host's CPU architecture. */
const archiveUrl = (program: string): string =>
  `https://${LAB_PUBLIC_HOSTNAME}/${program}_linux_${process.arch === "arm64" ? "arm64" : "amd64"}.zip`;
/** Lab nodes reserve few resources, because each node reports the host's entire memory as its own. */
const reserved = { cpuMhz: 200, memory: "256MiB", disk: "1GiB" };

/**
 * The lab on a Docker network instead of a tailnet, for hosts that cannot pull headscale's image. No access policy is
 * enforced.
 */
export const labWithoutTailnet: EnvironmentInput = {
  ...production,
  name: "lab",
  protect: false,
  requireImageDigests: true,
  // Nomad and Consul are preinstalled in the node image, so nothing is downloaded and these checksums are never
  // verified.
  versions: {
    ...production.versions,
    nomad: { version: PINNED_VERSIONS.nomad, url: archiveUrl("nomad"), sha256: "f".repeat(64) },
    consul: { version: PINNED_VERSIONS.consul, url: archiveUrl("consul"), sha256: "f".repeat(64) },
  },

  nodes: [
    {
      name: "server-1",
      tailnetName: "server-1.lab.internal",
      tailnetAddress: "100.127.0.11",
      ssh: { user: "root", host: "127.0.0.1", port: 12_201 },
      reserved,
      volumesRoot: "/srv/gvfx",
    },
    {
      name: "server-2",
      tailnetName: "server-2.lab.internal",
      tailnetAddress: "100.127.0.12",
      ssh: { user: "root", host: "127.0.0.1", port: 12_202 },
      reserved,
      volumesRoot: "/srv/gvfx",
    },
  ],
  witness: { name: "witness", tailnetAddress: "100.127.0.13", ssh: { user: "root", host: "127.0.0.1", port: 12_203 } },
  vultr: { enabled: false, reason: "the lab's witness is a container" },
  tailnet: { enabled: false, reason: "the lab's network is a container network in the same address range" },

  nomad: {
    ...production.nomad,
    address: "https://127.0.0.1:14646",
    rotationFile: ".gvfx/lab/rotation.json",
    caFile: ".gvfx/lab/nomad-ca.pem",
    // All machines share the host's disk, and `gvfx doctor` times them at the same moment.
    maxSyncLatency: "500ms",
  },
  // The lab writes this CA file as soon as it has generated its CA.
  lease: { ...production.lease, fallback: { enabled: true, ca: { file: ".gvfx/lab/ca/lab.pem" } } },
  consul: {
    ...production.consul,
    address: "https://127.0.0.1:18501",
    servers: ["100.127.0.21", "100.127.0.22", "100.127.0.23"],
    // Docker's embedded DNS resolver.
    recursors: ["127.0.0.11"],
  },
  vault: {
    ...production.vault,
    address: "https://100.127.0.31:8200",
    operatorAddress: "https://127.0.0.1:18200",
    servers: ["100.127.0.31"],
  },

  images: {
    registry: { host: REGISTRY, credentials: { delivery: "none" } },
    lockFile: ".gvfx/lab/images.lock.json",
    expectedSize: "1GiB",
    backend: `${REGISTRY}/tv-goldviewfx-backend`,
    frontend: `${REGISTRY}/tv-goldviewfx-frontend`,
    rlService: `${REGISTRY}/tv-goldviewfx-rl-service`,
    convex: `${REGISTRY}/convex-double`,
    postgres: `${REGISTRY}/postgres`,
    minio: `${REGISTRY}/minio`,
    minioClient: `${REGISTRY}/mc`,
    haproxy: `${REGISTRY}/haproxy`,
    restic: `${REGISTRY}/restic`,
    runtime: `${REGISTRY}/bun`,
    prometheus: `${REGISTRY}/metrics`,
    postgresExporter: `${REGISTRY}/postgres-exporter`,
  },
  // The health deadline is shorter than production's, because the images are already on the nodes. It must still cover
  // the first deploy, when all jobs start during the first backup and its test restore. Those take about 30 s on two
  // fast cores, and over 90 s on slow ones.
  rollout: { healthyDeadline: "3m" },
  // memoryMax leaves room to run the real app (GVFX_APP_SOURCE) in place of its test doubles.
  // Nomad divides a busy CPU by cpuMhz, so the app's services have a fifth of production's values.
  resources: {
    api: { cpuMhz: 200, memory: "192MiB", memoryMax: "1GiB" },
    frontend: { cpuMhz: 100, memory: "128MiB", memoryMax: "1GiB" },
    rlService: { cpuMhz: 240, memory: "128MiB", memoryMax: "2GiB" },
    worker: { cpuMhz: 200, memory: "256MiB", memoryMax: "1GiB" },
    gateway: { cpuMhz: 100, memory: "128MiB" },
    postgres: { cpuMhz: 200, memory: "384MiB", memoryMax: "2GiB" },
    objectstore: { cpuMhz: 100, memory: "384MiB", memoryMax: "1GiB" },
    // Use production's memoryMax, so that the real Convex backend (GVFX_LAB_CONVEX) gets production's settings.
    convex: { cpuMhz: 200, memory: "384MiB", memoryMax: "3GiB" },
  },
  tuning: {
    api: {
      ...production.tuning.api,
      BINGX_BASE_URL: `http://${EXCHANGE}:8080`,
      TRADINGVIEW_PROFILE_URL: `http://${EXCHANGE}:8080/tradingview/profile`,
    },
    worker: {
      ...production.tuning.worker,
      // Run the app's data source monitor every minute, because the guardian needs up to three of its runs to detect a
      // second worker.
      DATA_SOURCE_MONITOR_INTERVAL_MIN: "1",
      BINGX_BASE_URL: `http://${EXCHANGE}:8080`,
      BINGX_WS_URL: `ws://${EXCHANGE}:8080/ws`,
    },
    frontend: production.tuning.frontend,
    rlService: production.tuning.rlService,
  },
  coverage: {
    // With 24 hours of history, the backfill covers three funding settlements, and needs three paginated candle
    // requests to the exchange.
    history: "24h",
    // The lab's test doubles ingest only one-minute candles.
    intervals: ["1m"],
    live: "3m",
    // The worker's test double writes every pair and feed within 7 to 25 s. The allowed gaps between rows are twice
    // that, plus the 10 s for which `gvfx data move` stops writes.
    maxSilence: {
      candles: "2m",
      orderbook: "1m",
      // The app's real worker gets trades only by polling, about every 80 s, so they need a longer allowed gap.
      trades: "2m30s",
      funding: "8h30m",
      // The real worker polls open interest every two minutes, because the stream does not carry it.
      open_interest: "2m30s",
      mark_index: "1m",
      ticker: "1m",
    },
  },
  dataPlane: {
    node: "server-1",
    // Every lab begins with empty volumes.
    initializeEmptyVolumes: true,
    expectedSize: "128MiB",
    convexInstance: production.dataPlane.convexInstance,
    postgres: {
      maxConnections: 60,
      convexPool: 20,
      appPool: 2,
      backupConnections: 3,
      reserve: 5,
      sharedBuffers: "64MiB",
    },
    killTimeout: "30s",
    // No S3 copy, because the lab has no off-site storage.
    backup: {
      ...production.dataPlane.backup,
      s3: undefined,
      maxSlotWal: "1GiB",
      deadManUrl: `http://${EXCHANGE}:8081/heartbeat?of=backup`,
      clusterSnapshots: {
        consul: { permitted: true },
        vault: { permitted: true, ca: { file: ".gvfx/lab/ca/lab.pem" } },
      },
    },
  },

  backend: { kind: "local", folder: ".gvfx/state/lab" },
  alerts: {
    destination: `http://${EXCHANGE}:8081/alerts`,
    deadManUrl: `http://${EXCHANGE}:8081/heartbeat`,
    deadManInterval: "60s",
  },
  declined: {
    offSiteBackup: "a lab is disposable",
    recoveryKit: "a lab is disposable",
    exchangeAllowlist: "the exchange is a test double",
  },
  legacy: {
    ...production.legacy,
    host: { tailnetAddress: "100.127.0.61", ssh: { user: "trader", host: "127.0.0.1", port: 12_204 } },
    commands: {
      ...production.legacy.commands,
      startWorker: "scripts/start-worker.sh",
      stopWorker: undefined,
      startApi: "scripts/one-process.sh start api",
      convexAdminKey: "scripts/convex-admin-key.sh",
      startFrontend: "scripts/start-frontend.sh",
      stopFrontend: "scripts/stop-frontend.sh",
    },
    convexUrl: "http://100.127.0.61:3210",
    // Variables that may differ between the legacy host and the platform. Only the platform's API uses TradingView's
    // test double, and end-to-end tests add LAB_TICK_FOLDER to the legacy host's env file.
    acceptedDifferences: ["TRADINGVIEW_PROFILE_URL", "LAB_TICK_FOLDER"],
  },
  dataMove: {
    ...production.dataMove,
    // Convex's test double does not run the app's functions. Set GVFX_APP_SOURCE or --app-source for the real ones.
    app: { from: "folder", folder: "lab/convex-app" },
    // Use an IP address, because the legacy host's container cannot resolve Consul DNS names.
    convexUrl: "http://100.127.0.11:3210",
    envFiles: ["backend/.env"],
    timescale: { host: "127.0.0.1", port: 5433, database: "legacy", schema: "public" },
    room: "1GiB",
    ordersWithin: "30s",
    // The data move checks for 5 s that nothing writes to Convex. That detects a worker that is still running, because
    // the worker's test double writes every 100 ms, and begins an ingestion run every ten seconds.
    quietFor: "5s",
    writesWithin: "60s",
    criticalTables: ["agent_configurations", "ingestion_runs"],
  },

  cutover: {
    ...production.cutover,
    // Monitor for only a minute after the cutover, so that a practice run in the lab ends quickly.
    watch: "1m",
    trafficRequests: 80,
    // The latency limit is generous, because the legacy host, the platform and the load generator all share one
    // machine's cores.
    perfAtMostRatio: 5,
  },

  lab: {
    network: { name: "gvfx-lab", subnet: "100.127.0.0/24" },
    images: {
      node: "gvfx-lab/node:lab",
      legacy: "gvfx-lab/legacy:lab",
      exchange: "gvfx-lab/exchange:lab",
      consul: PINNED_IMAGES.consul,
      openbao: "openbao/openbao:2.7.2",
      registry: "registry:3",
    },
    sources: {
      backend: "gvfx-lab/backend:lab",
      frontend: "gvfx-lab/frontend:lab",
      rlService: "gvfx-lab/rl-service:lab",
      convex: "gvfx-lab/convex:lab",
      postgres: "postgres:17-bookworm",
      minio: "pgsty/silo:RELEASE.2026-11-12T00-00-00Z",
      minioClient: "pgsty/silo:RELEASE.2026-11-12T00-00-00Z",
      haproxy: "haproxy:lts",
      restic: "restic/restic:0.18.1",
    },
    exchange: { tailnetAddress: EXCHANGE, port: 8080, alertsPort: 8081 },
    device: { tailnetAddress: "100.127.0.71" },
    published: [
      { machine: "server-1", port: 22, on: 12_201 },
      { machine: "server-2", port: 22, on: 12_202 },
      { machine: "witness", port: 22, on: 12_203 },
      { machine: "legacy", port: 22, on: 12_204 },
      { machine: "server-1", port: 4646, on: 14_646 },
      { machine: "server-2", port: 4646, on: 14_648 },
      { machine: "witness", port: 4646, on: 14_647 },
      { machine: "server-1", port: 3000, on: 13_000 },
      { machine: "server-2", port: 3000, on: 23_000 },
      { machine: "server-1", port: 8787, on: 18_787 },
      { machine: "server-2", port: 8787, on: 28_787 },
      { machine: "server-1", port: 9101, on: 19_101 },
      { machine: "server-2", port: 9101, on: 29_101 },
      { machine: "server-1", port: 3210, on: 13_310 },
      { machine: "server-2", port: 3210, on: 23_310 },
      { machine: "server-1", port: 5432, on: 15_432 },
      { machine: "server-2", port: 5432, on: 25_432 },
      { machine: "server-1", port: 9000, on: 19_000 },
      { machine: "server-2", port: 9000, on: 29_000 },
      { machine: "server-2", port: 9090, on: 29_090 },
      { machine: "consul-1", port: 8501, on: 18_501 },
      { machine: "consul-2", port: 8501, on: 18_502 },
      { machine: "consul-3", port: 8501, on: 18_503 },
      { machine: "openbao", port: 8200, on: 18_200 },
      { machine: "registry", port: 5000, on: 15_000 },
      { machine: "exchange", port: 8080, on: 18_080 },
      { machine: "exchange", port: 8081, on: 18_081 },
      { machine: "legacy", port: 3000, on: 13_001 },
      { machine: "legacy", port: 8787, on: 18_788 },
      { machine: "legacy", port: 9101, on: 19_102 },
      { machine: "legacy", port: 3210, on: 13_311 },
    ],
  },
};

/** The lab on its own tailnet, with the access policy enforced. */
export const lab: EnvironmentInput = {
  ...labWithoutTailnet,
  consul: { ...labWithoutTailnet.consul, recursors: production.consul.recursors },
  tailnet: {
    enabled: true,
    name: "-",
    controlServer: "http://127.0.0.1:18443",
    tagPrefix: "gvfx",
    userGroup: "group:gvfx-users",
    userGroupMembers: ["trader@lab.internal"],
    operatorGroup: "group:gvfx-operators",
    operators: ["operator@lab.internal"],
    consulTag: "tag:consul",
    vaultTag: "tag:vault",
  },
  lab: {
    ...labWithoutTailnet.lab!,
    network: { name: "gvfx-lab", subnet: "198.18.127.0/24" },
    images: { ...labWithoutTailnet.lab!.images, node: "gvfx-lab/tailnet-node:lab" },
    exchange: { ...labWithoutTailnet.lab!.exchange, publicAddress: EXCHANGE_PUBLIC_ADDRESS },
    tailnet: {
      control: "gvfx-lab/control:lab",
      member: PINNED_IMAGES.tailscale,
      operator: "100.127.0.81",
      guest: "100.127.0.82",
      exit: "100.127.0.14",
    },
    published: [
      // The tailnet policy denies operators access to Postgres and MinIO.
      ...labWithoutTailnet.lab!.published.filter(({ port }) => port !== 5432 && port !== 9000),
      { machine: "control", port: 443, on: 18_443 },
    ],
  },
};

/**
 * Lab variant whose simulated exchange accepts the platform's orders only from two Tailscale exit nodes: the third
 * Nomad server (witness) and a separate machine.
 */
export const labWithEgress: EnvironmentInput = {
  ...lab,
  egress: {
    exitNodes: ["witness", lab.lab!.tailnet!.exit],
    // Public addresses of the two exit nodes, and of the legacy host, which trades until the cutover.
    addresses: ["198.18.127.13", "198.18.127.14", "198.18.127.61"],
    addressServices: [`http://${EXCHANGE_PUBLIC_ADDRESS}:8080/ip`],
  },
  tailnet: { ...(lab.tailnet as Extract<EnvironmentInput["tailnet"], { enabled: true }>), exitNodeTag: "tag:exit" },
  // The legacy host reaches the exchange by its tailnet address, so its exchange URLs may differ from the platform's.
  legacy: {
    ...lab.legacy,
    acceptedDifferences: [...lab.legacy.acceptedDifferences!, "BINGX_BASE_URL", "BINGX_WS_URL"],
  },
  tuning: {
    ...lab.tuning,
    api: { ...lab.tuning.api, BINGX_BASE_URL: `http://${EXCHANGE_PUBLIC_ADDRESS}:8080` },
    worker: {
      ...lab.tuning.worker,
      BINGX_BASE_URL: `http://${EXCHANGE_PUBLIC_ADDRESS}:8080`,
      BINGX_WS_URL: `ws://${EXCHANGE_PUBLIC_ADDRESS}:8080/ws`,
    },
  },
};

/** The legacy app's ports when it runs on server-1, where the gateway and the data plane use the default ports. */
const MOVED_PORTS = { ssh: 2222, frontend: 13_000, api: 18_787, rlService: 19_101, convex: 13_210 } as const;

/** Lab variant in which the legacy app runs on server-1, as for an operator who has no separate legacy host. */
export const labLegacyOnServer1: EnvironmentInput = {
  ...labWithoutTailnet,
  name: "lab-legacy-on-server-1",
  backend: { kind: "local", folder: ".gvfx/state/lab-legacy-on-server-1" },
  nomad: {
    ...labWithoutTailnet.nomad,
    rotationFile: ".gvfx/lab-legacy-on-server-1/rotation.json",
    caFile: ".gvfx/lab-legacy-on-server-1/nomad-ca.pem",
  },
  legacy: {
    ...labWithoutTailnet.legacy,
    host: { ...labWithoutTailnet.legacy.host, node: "server-1", tailnetAddress: "100.127.0.11" },
    ports: { frontend: MOVED_PORTS.frontend, api: MOVED_PORTS.api, rlService: MOVED_PORTS.rlService },
    convexUrl: `http://100.127.0.11:${MOVED_PORTS.convex}`,
  },
  lab: {
    ...labWithoutTailnet.lab!,
    legacySshPort: MOVED_PORTS.ssh,
    published: [
      ...labWithoutTailnet.lab!.published.filter(({ machine }) => machine !== "legacy"),
      { machine: "server-1", port: MOVED_PORTS.ssh, on: 12_204 },
      { machine: "server-1", port: MOVED_PORTS.frontend, on: 13_001 },
      { machine: "server-1", port: MOVED_PORTS.api, on: 18_788 },
      { machine: "server-1", port: MOVED_PORTS.rlService, on: 19_102 },
      { machine: "server-1", port: MOVED_PORTS.convex, on: 13_311 },
    ],
  },
};

/**
 * The lab after the permanent loss of server-1, the data node, with the changes that docs/guides/restore.md prescribes.
 */
export const labWithoutServer1: EnvironmentInput = {
  ...lab,
  nomad: { ...lab.nomad, address: "https://127.0.0.1:14648" },
  dataPlane: { ...lab.dataPlane, node: "server-2", initializeEmptyVolumes: false },
  dataMove: { ...lab.dataMove, convexUrl: "http://100.127.0.12:3210" },
};
