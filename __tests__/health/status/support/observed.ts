/** The observations of a healthy platform. */
import { Duration } from "../../../../contracts/units";
import { createCommandHints } from "../../../../scripts/systems/connect";
import type { DataFreshness, ExpiringItem, ObservedPlatform } from "../../../../scripts/health/status/report";
import { assembleStatus } from "../../../../scripts/health/status/status";
import type { PlatformStatus } from "../../../../scripts/health/status/platform-status";
import { buildLeaseCommandHints } from "../../../../scripts/worker/lease-access";
import { assessLease } from "../../../../scripts/worker/assess";
import type { LeaseObservation } from "../../../../scripts/worker/read-lease";
import { environment } from "../../../jobs/support/example-environment";

export const NOW = new Date("2026-12-22T03:00:00Z");
export const help = createCommandHints(environment);
export const before = (duration: Duration): Date => new Date(NOW.getTime() - duration.milliseconds);

export const leaseWith = (change: Partial<LeaseObservation>): ObservedPlatform["lease"] => ({
  value: assessLease(
    {
      names: { owner: "gvfx/worker-owner", lease: "gvfx/worker-lease" },
      owner: { value: "legacy", index: 1, untouched: true },
      lease: { session: undefined, who: undefined, index: 1 },
      session: undefined,
      workers: [],
      ...change,
    },
    buildLeaseCommandHints(environment),
  ),
});

export const platform: ObservedPlatform = {
  nomad: {
    value: {
      servers: [{ name: "server-1", address: "100.64.0.11", alive: true, leader: true }],
      nodes: [{ name: "server-1", status: "ready", eligible: true, draining: false }],
      jobs: [],
    },
  },
  consul: { value: { leader: "100.64.0.21:8300", servers: undefined, failingAllocations: new Set() } },
  vault: { value: { initialized: true, sealed: false } },
  gateways: [{ node: "server-1", problem: undefined }],
  lease: leaseWith({ unleased: ["process 12"] }),
  expected: { namespace: "gvfx", nomadServers: 1, nodes: ["server-1"], consulServers: 3, jobs: [] },
};
export const backup: DataFreshness = {
  what: "newest backup",
  since: before(Duration.minutes(12)),
  atMost: Duration.minutes(30),
  help: help.job("gvfx-backup"),
  pages: ["late:backup"],
};
export const certificate: ExpiringItem = {
  what: "Nomad's certificate on server-1",
  at: new Date(NOW.getTime() + Duration.days(200).milliseconds),
  renewWithin: Duration.days(30),
  help: "gvfx rotate certificates",
  node: "server-1",
  pages: ["measured:CertificateEnds:server-1"],
};
export const recovery = {
  continuousBackup: {
    value: {
      state: "streaming",
      range: { from: before(Duration.days(7)), until: before(Duration.seconds(8)) },
      lagSeconds: 2.4,
    },
  },
  storage: {
    value: {
      rehearsals: [{ repository: "local", state: "passed", overdue: false, lastSuccess: "2026-12-21T22:00:00Z" }],
      disks: [{ disk: "backup", node: "server-2", state: "growing", daysUntilFull: 90, text: "full in 90 d" }],
    },
  },
  kit: { state: "current", changed: [], text: "current, created 2026-12-20 09:00 UTC" },
} as const;
export const status = (
  change: Partial<ObservedPlatform> = {},
  moments: Partial<Parameters<typeof assembleStatus>[4]> = {},
): PlatformStatus =>
  assembleStatus("production", { ...platform, ...change }, help, NOW, {
    ...recovery,
    backup: { value: [backup] },
    feeds: { value: [] },
    ends: { value: [certificate] },
    claims: { value: [] },
    pages: { value: [] },
    marketData: { value: undefined },
    ...moments,
  });
