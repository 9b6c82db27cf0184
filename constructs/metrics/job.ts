/** The metrics job: Prometheus with a month of history, the metrics page that it serves, and a Postgres exporter. */
import { imageReference, type ImageLock } from "../../contracts/images";
import { JOBS, serviceName } from "../../contracts/services";
import { Duration, port, Size } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { browserPolicy } from "../gateway/origins";
import { guardedPort, installGuardProxyTask, LOOPBACK, withGuardProxy } from "../jobs/guard-proxy";
import {
  CHECK_INTERVAL,
  CHECK_TIMEOUT,
  RESTART_UNHEALTHY_AFTER,
  PRIORITY,
  RESCHEDULE_WITHOUT_LIMIT,
  RESTART_FOR_EVER,
  KEEP_RUNNING_ON_DISCONNECT,
  updatePolicy,
} from "../jobs/policies";
import { appDatabaseTemplate } from "../jobs/postgres";
import { buildTaskVaultSettings } from "../jobs/secret-syntax";
import { statefulHealthyDeadline } from "../jobs/stateful";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import { stableJson } from "../nomad/render";
import { Probe, type JobSpec, type TaskSpec, type TemplateSpec } from "../nomad/spec";
import { dashboardFiles } from "./dashboard-files";
import { exporterQueries } from "./queries";
import { prometheusConfig } from "./prometheus";
import { ruleFile } from "./rules";
import { defineDashboard } from "./dashboard";

const PROMETHEUS_CPU_MHZ = 100;

const PROMETHEUS_PORT = port(9090);
const EXPORTER_PORT = port(9187);
const DISK_SIZE = Size.gibibytes(3);
/** Size limit of Prometheus' storage. It is below the disk size, to leave room for samples not yet compacted. */
const RETENTION_SIZE = "2500MB";

export function metricsJob(env: Environment, lock: ImageLock): JobSpec {
  return {
    ...jobIdentity(env, JOBS.metrics),
    priority: PRIORITY.backup,
    rationale:
      "avoids the data node, so that it can record that node's failure; its history is stored on its own node and is lost with it",
    group: {
      kind: "singleton",
      name: "metrics",
      constraints: onAppNodes(env),
      // Prefer not to run on the database's node. This is only an affinity, because it may be the only node left.
      avoidsNode: env.dataPlane.node,
      ports: [
        { label: "screen", to: guardedPort(PROMETHEUS_PORT), static: env.metrics?.port ?? PROMETHEUS_PORT },
        { label: "postgres", to: guardedPort(EXPORTER_PORT) },
      ],
      services: [
        {
          name: serviceName("metrics"),
          port: "screen",
          check: Probe.fromHttpGet("/-/healthy", { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
          restartAfter: RESTART_UNHEALTHY_AFTER,
        },
        {
          name: `${serviceName("metrics")}-postgres`,
          port: "postgres",
          check: Probe.fromHttpGet("/", { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
        },
      ],
      keptDisk: DISK_SIZE,
      restart: RESTART_FOR_EVER,
      reschedule: RESCHEDULE_WITHOUT_LIMIT,
      disconnect: KEEP_RUNNING_ON_DISCONNECT,
      // Allow time to migrate Prometheus' data to a new allocation, or to pull the images onto a replaced node.
      update: { ...updatePolicy(env), healthyDeadline: statefulHealthyDeadline(env) },
      // No shutdown delay is needed, but Nomad prints a warning if it is 0.
      shutdownDelay: Duration.seconds(1),
      tasks: [prometheusTask(env, lock), exporterTask(env, lock), installGuardProxyTask(env, lock, PROMETHEUS_CPU_MHZ)],
    },
  };
}

const SHARED_TASK_SETTINGS = {
  killSignal: "SIGTERM",
  killTimeout: Duration.seconds(20),
  dnsServer: NODE_TAILNET_ADDRESS,
} as const;

function prometheusTask(env: Environment, lock: ImageLock): TaskSpec {
  const files = {
    "rules.json": stableJson(ruleFile(env), 2),
    "screen/screen.json": stableJson(defineDashboard(env)),
    ...Object.fromEntries(Object.entries(dashboardFiles()).map(([name, text]) => [`screen/${name}`, text.trim()])),
  };
  const guard = { ports: [PROMETHEUS_PORT], policy: browserPolicy(env, { sameOrigin: true }) };
  return withGuardProxy(guard, {
    ...SHARED_TASK_SETTINGS,
    name: "prometheus",
    // Run Prometheus as root, because only root can read the Consul token file that Nomad writes.
    user: "root",
    image: imageReference(env.images.prometheus, lock.prometheus),
    entrypoint: ["/bin/prometheus"],
    args: [
      "--config.file=/local/prometheus.json",
      "--storage.tsdb.path=/alloc/data/prometheus",
      `--storage.tsdb.retention.time=${env.metrics?.keep ?? Duration.days(30)}`,
      `--storage.tsdb.retention.size=${RETENTION_SIZE}`,
      `--web.listen-address=${LOOPBACK}:${PROMETHEUS_PORT}`,
      "--web.user-assets=/local/screen",
    ],
    ports: ["screen"],
    env: { AGENT: NODE_TAILNET_ADDRESS },
    templates: [
      {
        data: `${stableJson(prometheusConfig(env, "{{ env `AGENT` }}"), 2)}
`,
        destination: "local/prometheus.json",
      },
      ...Object.entries(files).map(([name, text]) => literalTemplate(name, text)),
    ],
    readsConsul: true,
    // Prometheus and the exporter are limited to 256 MiB in total, about twice what they use together with their
    // guard proxies.
    resources: { cpuMhz: PROMETHEUS_CPU_MHZ, memory: Size.mebibytes(128), memoryMax: Size.mebibytes(192) },
  });
}

function exporterTask(env: Environment, lock: ImageLock): TaskSpec {
  const guard = { ports: [EXPORTER_PORT], policy: browserPolicy(env), refusesBrowsers: true } as const;
  return withGuardProxy(guard, {
    ...SHARED_TASK_SETTINGS,
    name: "postgres",
    image: imageReference(env.images.postgresExporter, lock.postgresExporter),
    entrypoint: ["/bin/postgres_exporter"],
    // Disable the metrics for Postgres settings in exporter versions before 0.20. The equivalent flag cannot be used,
    // because 0.20 renamed it and older versions reject the new name.
    env: { PG_EXPORTER_DISABLE_SETTINGS_METRICS: "true" },
    // Disable the exporter's WAL collector: it needs pg_monitor, which the app's Postgres role must not have.
    args: [
      "--disable-default-metrics",
      "--no-collector.wal",
      "--extend.query-path=/local/queries.json",
      `--web.listen-address=${LOOPBACK}:${EXPORTER_PORT}`,
    ],
    ports: ["postgres"],
    templates: [
      literalTemplate("queries.json", stableJson(exporterQueries(env), 2)),
      // Disable TLS, which the exporter requires by default. The platform's Postgres has no TLS, because the tailnet
      // encrypts the connection.
      appDatabaseTemplate(env, JOBS.metrics, "DATA_SOURCE_NAME", "?sslmode=disable&default_transaction_read_only=on"),
    ],
    ...buildTaskVaultSettings(env, JOBS.metrics),
    resources: { cpuMhz: 50, memory: Size.mebibytes(32), memoryMax: Size.mebibytes(64) },
  });
}

/**
 * Returns a template that renders `text` verbatim. It escapes `{{`, so that Nomad does not evaluate Prometheus' own
 * templates.
 */
function literalTemplate(name: string, text: string): TemplateSpec {
  return { data: `${text.replaceAll("{{", '{{ "{{" }}')}\n`, destination: `local/${name}` };
}
