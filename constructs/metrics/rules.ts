/**
 * Prometheus alert rules. They omit conditions that the guardian reports itself: no worker, a late backup, or a job
 * that Nomad has stopped retrying. The rules avoid raising several alerts for one root cause.
 */
import { FEED_NAMES } from "../../contracts/markets";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { RECONCILE_RUNBOOK_PATH } from "../../runtime/shared/position-comparison";
import { DISK_USED_PERCENT, ERROR_RATIO, OUTAGES_QUERY } from "./queries";

export interface AlertRule {
  readonly alert: string;
  readonly expr: string;
  readonly for: Duration;
  /**
   * How long the condition must be absent before the "resolved" notification is sent. Prometheus itself resolves the
   * alert at once, so that `gvfx status` does not report a condition that has ended.
   * @default no delay
   */
  readonly keepFiringFor?: Duration;
  /**
   * Escalation thresholds, least severe first. The operator is notified again each time the alert's value crosses one.
   * @default none
   */
  readonly worseAt?: readonly number[];
  readonly severity: "warning" | "critical";
  /** The alert's text. It may use `$labels` and `$value` in Prometheus' template syntax. */
  readonly summary: string;
  /**
   * Summary of the single notification that covers all affected market data feeds and trading pairs. Only for rules
   * with the labels `feed` and `pair`.
   */
  readonly groupSummary?: string;
  /** The command that the operator should run next. */
  readonly help: string;
}

/**
 * How long before a certificate expires the alert fires, leaving time to renew it. `gvfx status` uses the same
 * threshold.
 */
export const CERT_EXPIRY_ALERT_THRESHOLD = Duration.days(30);
/**
 * Disk usage that raises an alert. Postgres stops when its disk is full, and stays down until an operator frees space.
 */
const DISK_ALERT_PERCENT = 85;
/**
 * Fraction of Postgres' connection limit that raises an alert. It leaves spare connections for a deploy, during which
 * old and new replicas run together.
 */
const CONNECTION_ALERT_RATIO = 0.9;
/** Postgres keeps this many connections for superusers, so the app gets none of them. */
const RESERVED_CONNECTIONS = 3;
/** Minimum requests in five minutes for the error ratio alert. With fewer, a single error would distort the ratio. */
const MIN_REQUESTS_FOR_ERROR_ALERT = 50;
/** An alert that fires again within this time counts as the same incident, and does not notify the operator again. */
const SAME_INCIDENT = Duration.minutes(15);
const FAILED_ORDERS = 'gvfx_orders_count{status="failed"}';

export function alertRules(env: Environment): AlertRule[] {
  const silent = FEED_NAMES.map(
    (feed) => `gvfx_feed_age_seconds{feed="${feed}"} > ${env.coverage.maxSilence[feed].seconds}`,
  ).join(" or ");
  const errors = env.cutover.rollback.apiErrorRatio.threshold;
  return [
    {
      // The Outage alert sends no notification, because the guardian (monitoring service) sends one when it detects the
      // outage.
      alert: "Outage",
      expr: OUTAGES_QUERY,
      for: Duration.seconds(0),
      severity: "critical",
      summary: "Outage: {{ $labels.finding }}",
      help: "gvfx status",
    },
    {
      alert: "NodeAway",
      expr: `up{job="nomad"} == 0`,
      for: Duration.minutes(1),
      severity: "critical",
      summary: "{{ $labels.node }} is unreachable: Nomad loses quorum if another server fails",
      help: "gvfx status",
    },
    {
      alert: "FeedsSilent",
      // Alert on stale market data only while a worker is active. Otherwise the root cause is the missing worker.
      expr: `max by (feed, pair) (${silent}) and on () max(gvfx_worker_lease_phase{phase="active"}) == 1`,
      for: Duration.minutes(2),
      keepFiringFor: SAME_INCIDENT,
      severity: "critical",
      summary: "{{ $labels.feed }} of {{ $labels.pair }} is stale while the worker is running",
      groupSummary: "Stale feeds while the worker is running",
      help: "gvfx data coverage",
    },
    {
      alert: "OrdersFailed",
      // Aggregate across instances, because a replaced Postgres exporter gets a new port and so a new series.
      expr: `max by (status) (${FAILED_ORDERS}) - min by (status) (min_over_time(${FAILED_ORDERS}[10m])) > 0`,
      for: Duration.seconds(0),
      severity: "critical",
      worseAt: [2, 5, 10, 20, 50, 100],
      summary: 'Failed orders in the last 10 minutes: {{ $value | printf "%.0f" }}',
      // Suggest the API's logs, because the API places the orders. The API also records an order as failed if the
      // exchange's reply is lost.
      help: `gvfx logs api; a failed order may have been filled, so see ${RECONCILE_RUNBOOK_PATH}`,
    },
    {
      alert: "ErrorsForUsers",
      expr: `${ERROR_RATIO} > ${errors} and sum(increase(haproxy_frontend_http_requests_total[5m])) > ${MIN_REQUESTS_FOR_ERROR_ALERT}`,
      for: Duration.minutes(1),
      severity: "critical",
      worseAt: [0.25, 0.5, 0.9],
      summary: "{{ $value | humanizePercentage }} of user requests fail with a 5xx status",
      help: "gvfx status",
    },
    {
      alert: "DiskFull",
      expr: `max by (node, disk) (${DISK_USED_PERCENT}) > ${DISK_ALERT_PERCENT}`,
      for: Duration.minutes(10),
      severity: "critical",
      worseAt: [90, 95, 99],
      summary: '{{ $labels.disk }} on {{ $labels.node }} is {{ $value | printf "%.0f" }} % full',
      help: "gvfx doctor",
    },
    {
      alert: "ConnectionsUsedUp",
      expr: `gvfx_postgres_connections > ${Math.floor(env.dataPlane.postgres.maxConnections * CONNECTION_ALERT_RATIO)}`,
      for: Duration.minutes(2),
      keepFiringFor: SAME_INCIDENT,
      severity: "warning",
      worseAt: [env.dataPlane.postgres.maxConnections - RESERVED_CONNECTIONS],
      summary: `{{ $value }} of Postgres' ${env.dataPlane.postgres.maxConnections} connections are in use`,
      help: "gvfx status",
    },
    {
      alert: "CertificateEnds",
      expr: `min by (node) (nomad_agent_tls_cert_expiration_seconds) < ${CERT_EXPIRY_ALERT_THRESHOLD.seconds}`,
      for: Duration.minutes(10),
      severity: "warning",
      worseAt: [7, 1].map((days) => Duration.days(days).seconds),
      summary: "Nomad's certificate on {{ $labels.node }} expires in {{ $value | humanizeDuration }}",
      help: `gvfx rotate certificates --confirm ${env.name}`,
    },
  ];
}

/** Returns the alerts as a Prometheus rule file. */
export function ruleFile(env: Environment): object {
  const rules = alertRules(env).map(({ alert, expr, severity, summary, help, ...rest }) => ({
    alert,
    expr,
    for: `${rest.for}`,
    labels: { severity },
    annotations: {
      summary,
      help,
      ...(rest.groupSummary && { group_summary: rest.groupSummary }),
      ...(rest.worseAt && { value: "{{ $value }}", worse_at: rest.worseAt.join(" ") }),
    },
  }));
  return { groups: [{ name: "platform", rules }] };
}
