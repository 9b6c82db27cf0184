/** Defines the metrics dashboard. Its panels are generated from the market data feeds and services in contracts/. */
import { FEED_NAMES } from "../../contracts/markets";
import type { Environment } from "../../environments/schema";
import type { Dashboard } from "../../contracts/dashboard";
import { DISK_USED_PERCENT, ERROR_RATIO, OUTAGES_QUERY, listExporterSqlQueries, ACTIVE_WORKER_QUERY } from "./queries";
import { CERT_EXPIRY_ALERT_THRESHOLD } from "./rules";

export type * from "../../contracts/dashboard";

/**
 * Restricts a PromQL selector to samples from the last three scrapes. Otherwise, after a restart, Prometheus would
 * return a series' stale last sample for five minutes.
 */
const recentSamples = (selector: string): string => `${selector} and time() - timestamp(${selector}) < 45`;

/** Returns the metrics page's definition for an environment. */
export function defineDashboard(env: Environment): Dashboard {
  const queryNames = listExporterSqlQueries(env).map(({ name }) => name);
  const { lateAfter, maxLag } = env.dataPlane.backup;
  return {
    environment: env.name,
    state: {
      nodes: [...env.nodes, env.witness].map(({ name }) => name),
      maxLagSeconds: maxLag.seconds,
      queries: {
        halt: `max by (since, reason) (${recentSamples("gvfx_guardian_trading_halted")})`,
        killSwitch: `max(${recentSamples('gvfx_guardian_outage{finding="kill-switch"}')})`,
        agent: `max by (pair, mode, status, paused_by) (${recentSamples("gvfx_guardian_agent_run")})`,
        positionsEnabled: `max(${recentSamples("gvfx_guardian_positions_enabled")})`,
        positionSizes: `max by (symbol, side, source) (${recentSamples("gvfx_guardian_position_size")})`,
        differences: `max(${recentSamples("gvfx_guardian_position_differences")})`,
        unsettled: `max(${recentSamples("gvfx_guardian_unsettled_orders")})`,
        positionsAge: `min(${recentSamples("gvfx_guardian_positions_age_seconds")})`,
        owner: `max by (worker_owner) (${recentSamples("gvfx_guardian_switches")})`,
        worker: `max by (node) (${recentSamples('gvfx_worker_lease_phase{phase="active"}')})`,
        nodes: `min by (node) (${recentSamples('up{job="nomad"}')})`,
        backupLag: `max(${recentSamples("gvfx_backup_lag_seconds")})`,
        rehearsals: `max by (repository, state) (${recentSamples("gvfx_backup_rehearsal_last_success")})`,
      },
    },
    pages: `max by (id, severity, summary, silenced_until) (${recentSamples("gvfx_guardian_page")})`,
    marks: [
      {
        // Count samples to find gaps in the metrics: a plain query would repeat the last sample for five minutes.
        what: "No metrics: gvfx-metrics or its node was down",
        expr: `max(count_over_time(up{job="nomad"}[20s]))`,
        by: "",
        when: "missing",
      },
      { what: "Outage:", expr: OUTAGES_QUERY, by: "finding", when: "lasts" },
      {
        what: "Trading halted:",
        expr: "max by (reason) (gvfx_guardian_trading_halted == 1)",
        by: "reason",
        when: "lasts",
      },
      {
        what: "Agent paused:",
        expr: 'max by (pair) (gvfx_guardian_agent_run{status="paused"})',
        by: "pair",
        when: "lasts",
      },
      { what: "Positions differ", expr: "max(gvfx_guardian_position_differences) > 0", by: "", when: "lasts" },
      { what: "Unsettled order", expr: "max(gvfx_guardian_unsettled_orders) > 0", by: "", when: "lasts" },
      { what: "Node unreachable:", expr: `up{job="nomad"} == 0`, by: "node", when: "lasts" },
      {
        what: "No active worker",
        expr: `sum(gvfx_worker_lease_phase{phase="active"} or gvfx_guardian_switches * 0) == 0 and on () gvfx_guardian_switches{worker_owner="nomad"}`,
        by: "",
        when: "lasts",
      },
      {
        what: "Alert:",
        expr: `max by (alertname) (ALERTS{alertstate="firing",alertname!="Outage"})`,
        by: "alertname",
        when: "lasts",
      },
      {
        what: "Deployed",
        expr: "max by (exported_job) (gvfx_guardian_job_version)",
        by: "exported_job",
        when: "changes",
      },
      { what: "Worker active on", expr: `${ACTIVE_WORKER_QUERY} == 1`, by: "node", when: "appears" },
      { what: "Procedure:", expr: "max by (kind) (gvfx_guardian_procedure)", by: "kind", when: "lasts" },
    ],
    sections: [
      {
        title: "Worker and orders",
        panels: [
          { title: "Active on", expr: ACTIVE_WORKER_QUERY, by: "node", unit: "yes" },
          {
            title: "Time since lease renewal",
            expr: "max by (node) (gvfx_worker_lease_since_renewal_seconds)",
            by: "node",
            unit: "seconds",
            limit: env.lease.ttl.seconds,
          },
          ...(queryNames.includes("gvfx_orders")
            ? [
                {
                  title: "Orders per 10 minutes",
                  expr: "max by (status) (delta(gvfx_orders_count[10m]))",
                  by: "status",
                  unit: "count",
                } as const,
              ]
            : []),
        ],
      },
      ...(queryNames.includes("gvfx_feed")
        ? [
            {
              title: "Feeds: age of the newest row",
              panels: FEED_NAMES.map((feed) => ({
                title: feed.replaceAll("_", " "),
                expr: `max by (pair) (gvfx_feed_age_seconds{feed="${feed}"})`,
                by: "pair",
                unit: "seconds" as const,
                limit: env.coverage.maxSilence[feed].seconds,
              })),
            },
          ]
        : []),
      {
        title: "Gateway",
        panels: [
          {
            title: "Requests",
            expr: "sum by (proxy) (rate(haproxy_frontend_http_requests_total[1m]))",
            by: "proxy",
            unit: "perSecond",
          },
          {
            title: "Error rate",
            expr: `100 * ${ERROR_RATIO}`,
            unit: "percent",
            limit: 100 * env.cutover.rollback.apiErrorRatio.threshold,
          },
          {
            title: "Response time",
            expr: `max by (proxy) (haproxy_backend_response_time_average_seconds{proxy!~".*_unchecked"})`,
            by: "proxy",
            unit: "seconds",
          },
        ],
      },
      {
        title: "Data",
        panels: [
          {
            title: "Backup lag",
            expr: "max(gvfx_backup_lag_seconds)",
            unit: "seconds",
            limit: maxLag.seconds,
          },
          {
            title: "Backup age",
            expr: "max(gvfx_backup_age_seconds)",
            unit: "seconds",
            limit: lateAfter.seconds,
          },
          {
            title: "Disk usage",
            expr: `max by (node) (${DISK_USED_PERCENT})`,
            by: "node",
            unit: "percent",
          },
          {
            title: "Free space for volumes",
            expr: "min by (disk) (gvfx_backup_disk_free_bytes)",
            by: "disk",
            unit: "bytes",
          },
          { title: "Database size", expr: "max(gvfx_postgres_bytes)", unit: "bytes" },
          {
            title: "Postgres connections",
            expr: "max(gvfx_postgres_connections)",
            unit: "count",
            limit: env.dataPlane.postgres.maxConnections,
          },
        ],
      },
      {
        title: "Cluster",
        panels: [
          { title: "Nodes up", expr: `max by (node) (up{job="nomad"})`, by: "node", unit: "yes" },
          { title: "Nomad failure tolerance", expr: "max(nomad_nomad_autopilot_failure_tolerance)", unit: "count" },
          {
            title: "Memory usage",
            expr: "100 * max by (node) (nomad_client_host_memory_used / nomad_client_host_memory_total)",
            by: "node",
            unit: "percent",
          },
          {
            title: "CPU usage",
            expr: "100 - avg by (node) (nomad_client_host_cpu_idle)",
            by: "node",
            unit: "percent",
          },
          {
            title: "Certificates expire in",
            expr: "min by (node) (nomad_agent_tls_cert_expiration_seconds) / 86400",
            by: "node",
            unit: "days",
            limit: CERT_EXPIRY_ALERT_THRESHOLD.hours / 24,
          },
        ],
      },
    ],
  };
}
