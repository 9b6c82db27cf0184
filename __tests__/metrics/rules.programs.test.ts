/**
 * Tests with `promtool test rules` that each alert fires with the expected summary during its fault, and not otherwise.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { alertRules, ruleFile } from "../../constructs/metrics/rules";
import { defineDashboard } from "../../constructs/metrics/dashboard";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { describeUnless } from "../systems/terraform/support/terraform";

const environment = parseEnvironment("production", production);

interface AlertCase {
  /** Input series that must trigger the alert, in promtool's notation with one value per minute. */
  readonly fault: Readonly<Record<string, string>>;
  readonly healthy: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
  readonly summary: string;
  /** The annotations that tell the guardian how to forward the alert. */
  readonly annotations?: Readonly<Record<string, string>>;
}

const WORKER = { 'gvfx_worker_lease_phase{phase="active",node="server-1"}': "1x30" };
const requests = (errors: string): Record<string, string> => ({
  'haproxy_frontend_http_requests_total{proxy="api"}': "0+600x30",
  'haproxy_frontend_http_responses_total{proxy="api",code="5xx"}': errors,
});

const CASES: Readonly<Record<string, AlertCase>> = {
  Outage: {
    fault: { 'gvfx_guardian_outage{finding="consul"}': "1x30" },
    healthy: { gvfx_guardian_rounds_total: "0+6x30" },
    labels: { finding: "consul" },
    summary: "Outage: consul",
  },
  NodeAway: {
    fault: { 'up{job="nomad",node="server-2"}': "0x30" },
    healthy: { 'up{job="nomad",node="server-2"}': "1x30" },
    labels: { job: "nomad", node: "server-2" },
    summary: "server-2 is unreachable: Nomad loses quorum if another server fails",
  },
  FeedsSilent: {
    fault: { ...WORKER, 'gvfx_feed_age_seconds{feed="ticker",pair="BTC-USDT"}': "600x30" },
    // Stale feeds without an active worker must not fire this alert: the guardian reports the missing worker instead.
    healthy: { 'gvfx_feed_age_seconds{feed="ticker",pair="BTC-USDT"}': "600x30" },
    labels: { feed: "ticker", pair: "BTC-USDT" },
    summary: "ticker of BTC-USDT is stale while the worker is running",
    annotations: { group_summary: "Stale feeds while the worker is running" },
  },
  OrdersFailed: {
    fault: { 'gvfx_orders_count{status="failed"}': "0x19 1x10" },
    healthy: { 'gvfx_orders_count{status="failed"}': "7x30" },
    labels: { status: "failed" },
    summary: "Failed orders in the last 10 minutes: 1",
    annotations: { value: "1", worse_at: "2 5 10 20 50 100" },
  },
  ErrorsForUsers: {
    fault: requests("0+60x30"),
    healthy: requests("0+6x30"),
    labels: {},
    summary: "10% of user requests fail with a 5xx status",
    annotations: { value: "0.1", worse_at: "0.25 0.5 0.9" },
  },
  DiskFull: {
    fault: { 'nomad_client_host_disk_used_percent{node="server-1",disk="/dev/sda1"}': "91x30" },
    healthy: { 'nomad_client_host_disk_used_percent{node="server-1",disk="/dev/sda1"}': "60x30" },
    labels: { node: "server-1", disk: "/dev/sda1" },
    summary: "/dev/sda1 on server-1 is 91 % full",
    annotations: { value: "91", worse_at: "90 95 99" },
  },
  ConnectionsUsedUp: {
    fault: { gvfx_postgres_connections: "95x30" },
    healthy: { gvfx_postgres_connections: "60x30" },
    labels: {},
    summary: "95 of Postgres' 100 connections are in use",
    annotations: { value: "95", worse_at: "97" },
  },
  CertificateEnds: {
    fault: { 'nomad_agent_tls_cert_expiration_seconds{node="witness"}': "864000x30" },
    healthy: { 'nomad_agent_tls_cert_expiration_seconds{node="witness"}': "8640000x30" },
    labels: { node: "witness" },
    summary: "Nomad's certificate on witness expires in 10d 0h 0m 0s",
    annotations: { value: "864000", worse_at: "604800 86400" },
  },
};

const promtoolMissing = spawnSync("promtool", ["--version"]).status === 0 ? undefined : "promtool is not installed";

test("every alert rule has a test case", () => {
  expect(Object.keys(CASES).sort()).toEqual([...new Set(alertRules(environment).map(({ alert }) => alert))].sort());
});

test("the OrdersFailed alert's help text names the API's logs command and the reconciliation runbook", () => {
  const { help } = alertRules(environment).find(({ alert }) => alert === "OrdersFailed")!;
  expect(help).toMatch(/^gvfx logs api.*docs\/runbooks\/reconcile\.md$/);
});

describeUnless(promtoolMissing, "alerts", () => {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-rules-"));
    writeFileSync(join(folder, "rules.json"), JSON.stringify(ruleFile(environment)));
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  test.each(Object.entries(CASES))(
    "the Prometheus alert %s fires on faulty series, and not on healthy ones",
    (alertname, { fault, healthy, labels, summary: says, annotations }) => {
      const { severity, help } = alertRules(environment).find(({ alert }) => alert === alertname)!;
      const expectedAlert = {
        exp_labels: { severity, ...labels },
        exp_annotations: { summary: says, help, ...annotations },
      };
      const run = (series: Readonly<Record<string, string>>, exp_alerts: readonly object[]) => ({
        interval: "1m",
        input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
        alert_rule_test: [{ eval_time: "20m", alertname, exp_alerts }],
      });
      expectPromtoolPasses([run(fault, [expectedAlert]), run(healthy, [])]);
    },
  );

  test("full read-only mounts such as snaps and DVDs raise no DiskFull alert and are not graphed, unlike full writable disks", () => {
    const disks = [
      ["snap", "/dev/loop3", 2e9, 2e9, false],
      ["dvd", "/dev/sr0", 4e9, 4e9, false],
      ["config-drive", "/dev/vdb", 4e5, 4e5, false],
      ["ext4-in-a-file", "/dev/loop4", 2e10, 1.9e10, true],
      ["boot", "/dev/sda2", 5e8, 4.7e8, true],
      ["zfs", "tank/gvfx", 1e11, 1e11, true],
    ] as const;
    const input_series = disks.flatMap(([node, disk, size, used]) =>
      Object.entries({ size, used, used_percent: 100 }).map(([name, value]) => ({
        series: `nomad_client_host_disk_${name}{node="${node}",disk="${disk}"}`,
        values: `${value}x30`,
      })),
    );
    const graph = JSON.stringify(defineDashboard(environment)).match(
      /"max by \(node\) \(nomad_client_host_disk(?:[^"\\]|\\.)*"/,
    )!;
    const full = (value: number) => disks.filter((d) => d[4]).map(([node]) => ({ labels: `{node="${node}"}`, value }));
    const promql_expr_test = [
      { expr: 'count by (node) (ALERTS{alertname="DiskFull"})', eval_time: "20m", exp_samples: full(1) },
      { expr: JSON.parse(graph[0]) as string, eval_time: "20m", exp_samples: full(100) },
    ];
    expectPromtoolPasses([{ interval: "1m", input_series, promql_expr_test }]);
  });

  test("each stale feed is an alert of its own, which ends as soon as the feed recovers", () => {
    const series = {
      ...WORKER,
      'gvfx_feed_age_seconds{feed="ticker",pair="BTC-USDT"}': "600x9 1x20",
      'gvfx_feed_age_seconds{feed="ticker",pair="ETH-USDT"}': "1x4 600x4 1x20",
    };
    const expr = 'count(ALERTS{alertname="FeedsSilent",alertstate="firing"})';
    expectPromtoolPasses([
      {
        interval: "1m",
        input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
        promql_expr_test: [
          [2, 1],
          [7, 2],
          [10, 0],
        ].map(([minute, value]) => ({
          expr,
          eval_time: `${minute}m`,
          exp_samples: value > 0 ? [{ labels: "{}", value }] : [],
        })),
      },
    ]);
  });

  test("the dashboard's current state ignores a series that is no longer scraped", () => {
    const { queries } = defineDashboard(environment).state;
    const series = [
      ['gvfx_guardian_switches{worker_owner="nomad"}', queries.owner, '{worker_owner="nomad"}'],
      ['gvfx_worker_lease_phase{phase="active",node="server-1"}', queries.worker, '{node="server-1"}'],
      ['up{job="nomad",node="witness"}', queries.nodes, '{node="witness"}'],
      ["gvfx_guardian_positions_enabled", queries.positionsEnabled, "{}"],
      ["gvfx_guardian_position_differences", queries.differences, "{}"],
      ["gvfx_guardian_unsettled_orders", queries.unsettled, "{}"],
      ["gvfx_guardian_positions_age_seconds", queries.positionsAge, "{}"],
      [
        'gvfx_guardian_position_size{symbol="XAUT-USDT",side="long",source="app"}',
        queries.positionSizes,
        '{symbol="XAUT-USDT",side="long",source="app"}',
      ],
      ["gvfx_backup_lag_seconds", queries.backupLag, "{}"],
      [
        'gvfx_backup_rehearsal_last_success{repository="s3",state="failed"}',
        queries.rehearsals,
        '{repository="s3",state="failed"}',
      ],
    ];
    expectPromtoolPasses(
      series.map(([name, expr, labels]) => ({
        interval: "15s",
        input_series: [{ series: name, values: "1x4" }],
        promql_expr_test: [
          { expr, eval_time: "90s", exp_samples: [{ labels, value: 1 }] },
          { expr, eval_time: "2m", exp_samples: [] },
        ],
      })),
    );
  });

  function expectPromtoolPasses(tests: readonly object[]): void {
    const file = join(folder, "test.json");
    writeFileSync(file, JSON.stringify({ rule_files: ["rules.json"], evaluation_interval: "1m", tests }));
    const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", file], { encoding: "utf8" });
    expect([status, status === 0 ? "" : stdout + stderr]).toEqual([0, ""]);
  }
});
