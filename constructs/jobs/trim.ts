/** The periodic job that applies `marketDataRetention`. See docs/guides/maintenance.md#disk-space. */
import { imageReference, type ImageLock } from "../../contracts/images";
import { FEED_DEFINITIONS } from "../../contracts/markets";
import { JOBS, serviceName } from "../../contracts/services";
import { Duration, Size } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import type { JobSpec, TaskSpec } from "../nomad/spec";
import { loadShellScript } from "../shell-script";
import { PRIORITY, PERIODIC_JOB_RESTART_POLICY } from "./policies";
import { APP_DATABASE, APP_ROLE, WAL_SLOT } from "./postgres";
import { buildTaskVaultSettings } from "./secret-syntax";
import { secretEnvTemplate } from "./templates";

const INTERVAL = Duration.days(1);
/** Market data feeds whose old rows are deleted. Candles and funding rates are kept: the worker would reload them. */
const TRIMMED_FEEDS = [
  FEED_DEFINITIONS.trades,
  FEED_DEFINITIONS.orderbook,
  FEED_DEFINITIONS.ticker,
  FEED_DEFINITIONS.mark_index,
];

export function buildMarketDataTrimJob(env: Environment, lock: ImageLock): JobSpec {
  return {
    ...jobIdentity(env, JOBS.trim),
    priority: PRIORITY.backup,
    rationale: `every ${INTERVAL}: a run reads the whole tables; kill timeout 5 s: every batch commits`,
    group: {
      kind: "periodic",
      name: "trim",
      interval: INTERVAL,
      constraints: onAppNodes(env),
      ports: [],
      services: [],
      restart: PERIODIC_JOB_RESTART_POLICY,
      tasks: [trimTask(env, lock)],
    },
  };
}

function trimTask(env: Environment, lock: ImageLock): TaskSpec {
  return {
    name: "trim",
    image: imageReference(env.images.postgres, lock.postgres),
    entrypoint: ["/bin/sh", "/local/trim.sh"],
    env: {
      PGHOST: `${serviceName("postgres")}.service.${env.consul.domain}`,
      PGPORT: String(env.ports.postgres),
      PGUSER: APP_ROLE,
      PGDATABASE: APP_DATABASE,
      PGCONNECT_TIMEOUT: "10",
      // Make Postgres cancel a running DELETE when the job is stopped.
      PGOPTIONS: "-c client_connection_check_interval=1s",
      FEEDS: TRIMMED_FEEDS.map(({ table, time }) => `${table}:${time}`).join(" "),
      WAL_SLOT,
      // KEEP_SECONDS has no default: without it, the script fails and deletes nothing.
      ...(env.marketDataRetention && { KEEP_SECONDS: String(env.marketDataRetention.seconds) }),
    },
    templates: [
      secretEnvTemplate(env, JOBS.trim, ["APP_DB_PASSWORD"]),
      { data: loadShellScript("constructs/jobs/postgres/trim.sh"), destination: "local/trim.sh", perms: "0755" },
    ],
    ...buildTaskVaultSettings(env, JOBS.trim),
    resources: { cpuMhz: 50, memory: Size.mebibytes(64) },
    killSignal: "SIGTERM",
    killTimeout: Duration.seconds(5),
    dnsServer: NODE_TAILNET_ADDRESS,
    init: true,
  };
}
