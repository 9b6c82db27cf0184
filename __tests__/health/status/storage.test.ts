/** `gvfx status`: rehearsals and disk space, from a double of Nomad's variables. */
import { BACKUP_STATUS_VARIABLE } from "../../../contracts/backup";
import { REHEARSAL_STATUS_VARIABLE } from "../../../contracts/backup-rehearsal";
import { DISK_USAGE_VARIABLE } from "../../../contracts/disk-usage";
import { JOBS } from "../../../contracts/services";
import { findDeployProblems } from "../../../scripts/health/post-deploy-check";
import { formatPlatformStatus } from "../../../scripts/health/status/command";
import type { ObservedPlatform } from "../../../scripts/health/status/report";
import { assembleStatus } from "../../../scripts/health/status/status";
import type { PlatformStatus } from "../../../scripts/health/status/platform-status";
import { readStorageStatus } from "../../../scripts/health/status/storage";
import { createCommandHints } from "../../../scripts/systems/connect";
import { DAY, HOUR, simulateDisk, START } from "../../guardian/support/disk-history";
import { environment } from "../../jobs/support/example-environment";

const NOW = new Date(START + 10 * DAY);
const ago = (hours: number): string => new Date(+NOW - hours * HOUR).toISOString();
const help = createCommandHints(environment);
const STEADY = { data: simulateDisk("server-1", 10, () => 10), backup: simulateDisk("server-2", 10, () => 10) };
const FAILED = { localLastSuccess: ago(25), localLastFailure: ago(1), localFailure: "a page is damaged" };

async function collect({ results = {}, runs = {}, disks = {}, node = "ready", s3 = true }): Promise<PlatformStatus> {
  const variables: Record<string, Record<string, string>> = {
    [REHEARSAL_STATUS_VARIABLE]: results,
    [BACKUP_STATUS_VARIABLE]: runs,
    [DISK_USAGE_VARIABLE]: { ...STEADY, ...disks },
  };
  const backup = {
    ...environment.dataPlane.backup,
    s3: s3 ? { repository: "s3:s3.example/bucket", region: "us-east-1" } : undefined,
  };
  const env = { ...environment, dataPlane: { ...environment.dataPlane, backup } };
  const id = JOBS.backupRehearsal;
  const job = { id, version: 0, type: "batch", stopped: false, periodic: true, groups: [] } as const;
  const platform: ObservedPlatform = {
    nomad: {
      value: {
        servers: [{ name: "server-1", address: "", alive: true, leader: true }],
        nodes: [{ name: "server-2", status: node, eligible: true, draining: false }],
        jobs: [{ id, job, allocations: [] }],
      },
    },
    consul: { value: { leader: "server-1", servers: undefined, failingAllocations: new Set() } },
    gateways: [],
    lease: { error: "the lease", unchecked: true },
    expected: { namespace: "gvfx", nomadServers: 1, nodes: [], otherClients: true, consulServers: 1, jobs: [id] },
  };
  const none = { value: [] };
  return assembleStatus("production", platform, help, NOW, {
    storage: {
      value: await readStorageStatus(env, { variable: async (path) => variables[path], lastRuns: async () => [] }, NOW),
    },
    continuousBackup: { value: { state: "streaming" } },
    kit: { state: "current", changed: [], text: "current" },
    backup: none,
    pages: none,
    marketData: { value: undefined },
    feeds: none,
    ends: none,
    claims: none,
  });
}

test.each<[string, Parameters<typeof collect>[0], RegExp, number]>([
  ["no backup", {}, /local restore rehearsal +not yet/, 0],
  ["a recent first backup", { runs: { firstSuccess: ago(30) } }, /local restore rehearsal +not yet/, 0],
  ["an old first backup", { runs: { firstSuccess: ago(31) } }, /local.* overdue; none has passed/, 1],
  ["a recent success", { results: { s3LastSuccess: ago(174) } }, /off-site restore rehearsal +passed 7 d 6 h ago/, 0],
  ["an old success", { results: { s3LastSuccess: ago(175) } }, /off-site.* overdue; last passed 7 d 7 h ago/, 1],
  ["a success in the future", { results: { localLastSuccess: ago(-1) } }, /local.* not in the past/, 1],
  [
    "a failure",
    { results: FAILED },
    /failed; last passed 1 d 1 h ago[^]*a page is damaged\n +Fix: .*#restore-rehearsals/,
    1,
  ],
  ["S3 no longer configured", { results: { s3LastFailure: ago(1) }, s3: false }, /not yet\n +Postgres/, 0],
  ["the backup node down", { results: { localLastSuccess: ago(40) }, node: "down" }, /Fix: .*server-2 is up/, 1],
])(
  "status shows the state of the backup restore rehearsals, and any problem, given %s",
  async (_, given, text, problems) => {
    const status = await collect(given);
    expect(formatPlatformStatus(status)).toMatch(text);
    expect(status.problems).toHaveLength(problems);
  },
);

test.each([
  ["the copy failed", ["the backup is incomplete: the copy failed"]],
  ["the run was on the data node, because server-2 is unavailable", []],
  ["the run was on the data node, because server-2 is unavailable; no copy", ["the backup is incomplete: no copy"]],
])(
  "the backup warning '%s' is a status problem, except for any note that the backup ran on the data node",
  async (warning, expected) => {
    const node = warning.startsWith("the run was on the data node") ? "server-1" : "server-2";
    const { problems } = await collect({ runs: { warning, node, dataNode: "server-1" } });
    expect(problems.map(({ what }) => what)).toEqual(expected);
  },
);

test("status reports a disk that will soon be full and a failed restore rehearsal as problems, but the deploy's health check ignores them", async () => {
  const status = await collect({ results: FAILED, disks: { data: simulateDisk("server-1", 10, (day) => 70 + day) } });
  expect(status.storage).toMatchObject({ value: { disks: [{ daysUntilFull: 14 }, { state: "steady" }] } });
  expect(status.problems[1]).toEqual({
    what: expect.stringMatching(/Postgres.*server-1: full in 14 d/),
    help: expect.stringMatching(/marketDataRetention.*#disk-space/),
    pages: ["storage:data:filling"],
  });
  expect(findDeployProblems(status, help).map(({ what }) => what)).toEqual(["not checked: the lease"]);
});

test("a disk without a current measurement is listed as not checked", async () => {
  const { problems, unchecked } = await collect({ disks: { backup: simulateDisk("server-2", 9, () => 10) } });
  expect([problems, unchecked]).toEqual([[], ["the lease", expect.stringContaining("backup volume on server-2")]]);
});
