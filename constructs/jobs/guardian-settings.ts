/** Builds the settings passed to the guardian (runtime/guardian). Durations are in milliseconds. */
import { BACKUP_STATUS_VARIABLE } from "../../contracts/backup";
import { STREAM_STATUS_VARIABLE } from "../../contracts/backup-stream";
import { listDeclaredServices } from "../../contracts/declared-services";
import { listKeyHolders } from "../../contracts/key-holders";
import { kvPaths } from "../../contracts/kv";
import {
  declaredJobId,
  JOBS,
  listDeployedJobNames,
  listDeclaredJobs,
  listJobRecords,
  SYSTEM_JOBS,
  serviceName,
} from "../../contracts/services";
import { Duration, type Port } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import type { GuardianConfig } from "../../runtime/guardian/config";
import type { RollbackTriggerRule } from "../../runtime/guardian/verdict";
import { readNumericWorkerSetting } from "../../environments/worker-tuning";
import { alertRules } from "../metrics/rules";
import { outageSettings } from "./guardian-outages";
import { selectMonitoredJobs, storageSettings } from "./guardian-storage";
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import { serviceUrl } from "./app-environment";

export type GuardianSettings = GuardianConfig;

/**
 * Addresses that the guardian (monitoring service) uses: its port, the services' URLs, its Consul keys, and the path of
 * its audit log.
 */
export interface GuardianAddresses {
  readonly port: Port;
  /** Base URL of the API. Like `rlService`, it points at the gateway, so probes take the same route as users. */
  readonly api: string;
  readonly rlService: string;
  readonly keys: GuardianSettings["keys"];
  /** Nomad variable prefix of the entries that the guardian writes to the audit log (ledger). */
  readonly ledger: string;
}

/**
 * Timeout of a health probe. A healthy service responds immediately, and the gateway tries another replica after two
 * seconds.
 */
const PROBE_TIMEOUT = Duration.seconds(5);
/**
 * Timeout of the guardian's data requests to the API, which query Convex and may be slow. The app's own proxy waits
 * three times as long.
 */
const READ_TIMEOUT = Duration.seconds(15);
/**
 * Bounds of the probe interval. The maximum detects an unhealthy service within 30 s; the minimum keeps the load
 * negligible.
 */
const PROBE_INTERVAL = { longest: Duration.seconds(10), shortest: Duration.seconds(1) };
/**
 * Bounds of the interval between the guardian's data requests. They are less frequent than health probes, because each
 * fetches up to 1,000 rows.
 */
const READ_INTERVAL = { longest: Duration.seconds(15), shortest: Duration.seconds(1) };
/**
 * Bounds of the interval between the guardian's status summaries in the audit log (ledger). Each summary adds to
 * Nomad's state, so only about 50 are written during the monitoring period after a cutover (`cutover.watch`).
 */
const SUMMARY_INTERVAL = { longest: Duration.hours(1), shortest: Duration.minutes(1) };
const SUMMARIES_PER_WATCH = 50;
const DEFAULT_REPEAT_INTERVAL = Duration.hours(1);
/**
 * The guardian keeps its routine audit log entries for the monitoring period after a cutover (`cutover.watch`) plus
 * this margin.
 */
const LEDGER_MARGIN = Duration.days(7);

/**
 * Polling interval for Nomad system jobs. Each poll is two small reads and runs with the guardian's health probes, so a
 * failed gateway is re-evaluated within ten seconds.
 */
const SYSTEM_JOB_POLL_INTERVAL = Duration.seconds(5);
/**
 * Backoff between the Nomad evaluations that the guardian forces for a failed system job. A failing replacement
 * allocation pulls its image, runs its hooks and fails within 30 s. At the maximum, a broken image adds one allocation
 * every ten minutes, and Nomad keeps each for hours.
 */
const EVALUATION_BACKOFF = { first: Duration.seconds(30), longest: Duration.minutes(10) };
/**
 * Number of Nomad evaluations that the guardian forces for a failed system job before it alerts. The backoffs of 30, 60
 * and 120 s add up to three and a half minutes.
 */
const ALERT_AFTER_EVALUATIONS = 3;

/** Polling interval for jobs that Nomad has stopped retrying. Each poll is one small read per job. */
const FAILED_JOB_POLL_INTERVAL = Duration.seconds(10);
/**
 * Backoff between the guardian's reverts of a job that Nomad has stopped retrying. A job that still fails does so
 * within seconds. The one-minute cap gets all jobs running within two minutes after an outage ends.
 */
const REVERT_BACKOFF = { first: Duration.seconds(15), longest: Duration.minutes(1) };
/**
 * Number of times that the guardian reverts a failed job before it alerts, which takes about two minutes. The alert
 * says that the guardian keeps retrying.
 */
const ALERT_AFTER_REVERTS = 3;

const REBALANCE_POLL_INTERVAL = Duration.seconds(5);
/** How long the guardian waits before it moves replicas back to a recovered node, which may fail again. */
const REBALANCE_DELAY = Duration.seconds(15);
/**
 * Period over which the guardian limits its attempts to spread a job's replicas across both nodes. If the other node is
 * full, more attempts gain nothing.
 */
const REBALANCE_LIMIT_PERIOD = Duration.hours(1);

/**
 * Number of samples that one round of the guardian's checks yields for each metric that can trigger a cutover rollback.
 * A round requests the API's health and data, rl-service's health, the ingestion runs and the queue of failed Convex
 * writes.
 */
const SAMPLES_PER_ROUND = {
  apiErrorRatio: 2,
  rlErrorRatio: 1,
  duplicateIngestionRuns: 1,
  unresolvedConvexWriteFailures: 1,
} as const;

/**
 * Builds the guardian's settings from the environment.
 * @throws Error if a rollback trigger's time window is too short for its minimum number of samples
 */
export function guardianSettings(env: Environment, places: GuardianAddresses): GuardianSettings {
  const { rollback, watch, guardianMode } = env.cutover;
  const { retired, host, ports } = env.legacy;
  const interval = (
    names: readonly (keyof typeof rollback)[],
    bounds: { readonly longest: Duration; readonly shortest: Duration },
  ) => {
    const wanted = names.map((name) => roundIntervalMs(name, rollback[name], bounds.shortest));
    return clamp(Math.min(...wanted), bounds);
  };
  const [services, keyHolders] = [listDeclaredServices(env), listKeyHolders(env)];
  return {
    environment: env.name,
    namespace: env.nomad.namespace,
    mode: retired ? "advise" : guardianMode,
    ...(retired ? {} : { legacyHealthUrl: `http://${host.tailnetAddress}:${ports.api}/health` }),
    outages: outageSettings(env),
    appWork: {
      convex: serviceUrl(env, "convex"),
      frontend: serviceUrl(env, "frontend"),
      jobs: [JOBS.api, JOBS.worker, ...listDeclaredJobs(env).map(({ job }) => job)],
      hasAgent: isStoredInPostgres(env.tuning.api, POSTGRES_STORAGE_FLAGS.trading),
      intervalMs: READ_INTERVAL.longest.milliseconds,
    },
    ...positionSettings(env),
    port: places.port,
    sources: {
      api: places.api,
      rlService: places.rlService,
      probeTimeoutMs: PROBE_TIMEOUT.milliseconds,
      readTimeoutMs: READ_TIMEOUT.milliseconds,
      runTimeoutMs: getIngestionRunTimeout(env).milliseconds,
      monitorIntervalMs: Duration.minutes(readNumericWorkerSetting(env, "DATA_SOURCE_MONITOR_INTERVAL_MIN"))
        .milliseconds,
      lookBackMs: watch.milliseconds,
    },
    triggers: {
      duplicateIngestionRuns: triggerSettings(rollback.duplicateIngestionRuns),
      unresolvedConvexWriteFailures: triggerSettings(rollback.unresolvedConvexWriteFailures),
      apiErrorRatio: triggerSettings(rollback.apiErrorRatio),
      rlErrorRatio: triggerSettings(rollback.rlErrorRatio),
    },
    keys: places.keys,
    ledger: places.ledger,
    alerts: {
      destination: env.alerts.destination,
      ...(env.alerts.format ? { format: env.alerts.format } : {}),
      ...(env.alerts.deadManUrl === undefined ? {} : { deadManUrl: env.alerts.deadManUrl }),
      deadManIntervalMs: env.alerts.deadManInterval.milliseconds,
      repeatIntervalMs: (env.alerts.repeatInterval ?? DEFAULT_REPEAT_INTERVAL).milliseconds,
    },
    ...(env.metrics && { prometheus: prometheusSettings(env, env.metrics.port) }),
    backup: {
      variable: BACKUP_STATUS_VARIABLE,
      lateAfterMs: env.dataPlane.backup.lateAfter.milliseconds,
      copies: env.dataPlane.backup.s3 !== undefined,
    },
    backupStream: {
      job: JOBS.backupStream,
      variable: STREAM_STATUS_VARIABLE,
      maxLagMs: env.dataPlane.backup.maxLag.milliseconds,
    },
    storage: storageSettings(env),
    ...(env.egress && { addressCheckingJob: JOBS.worker }),
    guardedNodes: [...env.nodes, env.witness].map(({ name }) => name),
    periodicJobs: selectMonitoredJobs(listJobRecords({ ...env, app: undefined })),
    declaredJobs: Object.fromEntries(
      Object.entries(env.app?.jobs ?? {}).map(([name, { onFailure, paused = false }]) => [
        declaredJobId(name),
        { severity: onFailure, paused },
      ]),
    ),
    ...(services.length > 0 && {
      services: services.map(({ name, job, hostPort }) => ({ name, job, hasCheck: hostPort !== undefined })),
    }),
    ...(keyHolders.length > 0 && { keyHolders }),
    ledgerRetentionMs: env.cutover.watch.plus(LEDGER_MARGIN).milliseconds,
    systemJobs: {
      ...appNodeFilter(env),
      ids: SYSTEM_JOBS,
      checkIntervalMs: SYSTEM_JOB_POLL_INTERVAL.milliseconds,
      firstPauseMs: EVALUATION_BACKOFF.first.milliseconds,
      longestPauseMs: EVALUATION_BACKOFF.longest.milliseconds,
      alertAfter: ALERT_AFTER_EVALUATIONS,
    },
    givenUpJobs: {
      ids: listDeployedJobNames(env).filter((job) => !SYSTEM_JOBS.includes(job)),
      checkIntervalMs: FAILED_JOB_POLL_INTERVAL.milliseconds,
      firstPauseMs: REVERT_BACKOFF.first.milliseconds,
      longestPauseMs: REVERT_BACKOFF.longest.milliseconds,
      alertAfter: ALERT_AFTER_REVERTS,
    },
    spread: {
      ...appNodeFilter(env),
      ids: (Object.keys(env.replicas) as (keyof Environment["replicas"])[])
        .filter((key) => env.replicas[key] > 1)
        .map((key): string => JOBS[key])
        .filter((job) => job !== JOBS.rlService || env.rlServiceNode === undefined)
        .concat(services.filter(({ replicas }) => replicas > 1).map(({ job }) => job)),
      checkIntervalMs: REBALANCE_POLL_INTERVAL.milliseconds,
      settledMs: REBALANCE_DELAY.milliseconds,
      longestPauseMs: REBALANCE_LIMIT_PERIOD.milliseconds,
    },
    probeIntervalMs: interval(["apiErrorRatio", "rlErrorRatio"], PROBE_INTERVAL),
    readIntervalMs: interval(["duplicateIngestionRuns", "unresolvedConvexWriteFailures"], READ_INTERVAL),
    summaryIntervalMs: guardianSummaryInterval(env).milliseconds,
  };
}

function prometheusSettings(env: Environment, port: number): GuardianSettings["prometheus"] {
  return {
    url: `http://${serviceName("metrics")}.service.${env.consul.domain}:${port}`,
    rules: Object.fromEntries(
      alertRules(env).map(({ alert, keepFiringFor }) => [alert, { resolveAfterMs: keepFiringFor?.milliseconds ?? 0 }]),
    ),
  };
}

function positionSettings({ positions, tuning, legacy, nomad }: Environment): Pick<GuardianSettings, "positions"> {
  if (positions?.compare === false || !isStoredInPostgres(tuning.api, POSTGRES_STORAGE_FLAGS.trading)) return {};
  const dataMoveKey = kvPaths(nomad.namespace).dataMove;
  return { positions: { job: JOBS.api, exclude: positions?.exclude ?? [], ...(!legacy.retired && { dataMoveKey }) } };
}

function appNodeFilter({ nomad, nodes }: Environment): { readonly nodes?: readonly string[] } {
  return nomad.adopt ? { nodes: nodes.map(({ name }) => name) } : {};
}

/**
 * Returns how often the guardian records the state of all rollback conditions in the cutover's audit log (ledger), even
 * if nothing has changed.
 */
export function guardianSummaryInterval({ cutover }: Environment): Duration {
  return Duration.ms(clamp(cutover.watch.milliseconds / SUMMARIES_PER_WATCH, SUMMARY_INTERVAL));
}

type RollbackTrigger = Environment["cutover"]["rollback"]["apiErrorRatio"];

function triggerSettings({ window, threshold, minimumSamples, missingData }: RollbackTrigger): RollbackTriggerRule {
  return { windowMs: window.milliseconds, threshold, minimumSamples, missingData };
}

/**
 * Returns the interval between the guardian's checks, in milliseconds. It is chosen so that a rollback condition's time
 * window holds twice the required samples, and one late check does not leave too few to evaluate the condition.
 */
function roundIntervalMs(
  name: keyof typeof SAMPLES_PER_ROUND,
  { window, minimumSamples }: RollbackTrigger,
  shortest: Duration,
): number {
  const rounds = Math.ceil(minimumSamples / SAMPLES_PER_ROUND[name]);
  if (window.milliseconds < rounds * shortest.milliseconds) {
    throw new Error(
      `cutover.rollback.${name} needs ${minimumSamples} samples in ${window}, ` +
        `but the guardian (the monitoring job) takes at most ${SAMPLES_PER_ROUND[name]} every ${shortest}: ` +
        `its verdict would always be inconclusive; lower minimumSamples or lengthen the window in the environment file`,
    );
  }
  return Math.floor(window.milliseconds / (2 * rounds));
}

function clamp(
  milliseconds: number,
  { longest, shortest }: { readonly longest: Duration; readonly shortest: Duration },
): number {
  return Math.round(Math.min(longest.milliseconds, Math.max(shortest.milliseconds, milliseconds)));
}

/**
 * Returns the time after which the app abandons an unfinished ingestion run. If the app's timeout is disabled (0),
 * returns the monitoring period after a cutover (`cutover.watch`), so that no run counts as abandoned.
 */
export function getIngestionRunTimeout(env: Environment): Duration {
  const minutes = readNumericWorkerSetting(env, "INGESTION_RUN_TIMEOUT_MIN");
  return minutes > 0 ? Duration.minutes(minutes) : env.cutover.watch;
}
