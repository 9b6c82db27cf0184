/** Tests the guardian's warnings about rehearsals and disks, against a double of Nomad's variables. */
import { storageSettings } from "../../constructs/jobs/guardian-storage";
import { BACKUP_STATUS_VARIABLE } from "../../contracts/backup";
import { REHEARSAL_STATUS_VARIABLE } from "../../contracts/backup-rehearsal";
import { DISK_USAGE_VARIABLE } from "../../contracts/disk-usage";
import { StorageMonitor } from "../../runtime/guardian/storage-monitor";
import { environment } from "../jobs/support/example-environment";
import { DAY, GIB, HOUR, simulateDisk, START } from "./support/disk-history";
import { double, NomadVariables, type Double } from "./support/doubles";
import { BackupStatusCache } from "../../runtime/guardian/backup-variables";
import { NomadClient } from "../../runtime/shared/nomad";
import { PageRecorder } from "./support/page-recorder";

const at = (hours: number): string => new Date(START + hours * HOUR).toISOString();
let hour: number;
let isNodeDown: boolean;
let backupDiskGib: number;
let alerts: string[];
let nomad: NomadVariables;
let server: Double;
let monitor: StorageMonitor;
let variables: BackupStatusCache;
let pages: PageRecorder["pages"];

beforeEach(async () => {
  [hour, isNodeDown, backupDiskGib, alerts] = [0, false, 100, []];
  nomad = new NomadVariables();
  server = await double(nomad.answer);
  const clock = () => START + hour * HOUR;
  const client = new NomadClient({ address: server.url, token: "nomad-token" }, "gvfx");
  variables = new BackupStatusCache(
    [BACKUP_STATUS_VARIABLE, REHEARSAL_STATUS_VARIABLE, DISK_USAGE_VARIABLE],
    client,
    () => undefined,
  );
  ({ pages } = new PageRecorder(clock, ({ kind, severity, repository, disk, condition }) =>
    alerts.push([hour, kind, severity, repository, disk, condition].filter(Boolean).join(" ")),
  ));
  monitor = new StorageMonitor(
    { ...storageSettings(environment), rehearsals: { local: DAY, s3: 7 * DAY } },
    variables,
    clock,
    pages,
  );
});
afterEach(() => server.close());

/** Runs checks while the backup disk grows by 1 GiB a day. */
async function checkAt(...hours: number[]): Promise<void> {
  for (hour of hours) {
    const data = simulateDisk("server-1", hour / 24, () => 10);
    const backup = simulateDisk("server-2", hour / 24, Math.floor, backupDiskGib);
    if (!isNodeDown) nomad.entries.set(DISK_USAGE_VARIABLE, { data, backup });
    const node = { key: "node:server-2", severity: "critical", summary: "", delayMs: Infinity } as const;
    pages.report("outage", isNodeDown ? [node] : [], { kind: "outage", describeRecovery: () => "up" });
    await variables.refresh();
    monitor.report();
    pages.remind();
  }
}

test("an overdue restore rehearsal warns daily, a failed one pages, and only a successful rehearsal resolves either", async () => {
  nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastSuccess: at(0), s3LastSuccess: at(0) });
  await checkAt(30, 31, 32, 54, 55);
  nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastSuccess: at(0), localLastFailure: at(55) });
  await checkAt(55.5);
  nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastSuccess: at(56) });
  await checkAt(56, 57);
  expect(alerts).toEqual([
    "31 backup warning local",
    "55 backup warning local",
    "55.5 backup critical local",
    "56 backup info local",
  ]);
});

test("a restore rehearsal that fails again pages again only if it fails in a different task or step", async () => {
  for (const localFailure of ["fetch: restore: pack a1", "fetch: restore: pack zz", "database: recovery: bad page"]) {
    nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastFailure: at(0), localFailure });
    await checkAt(hour + 0.25);
  }
  expect(alerts).toEqual(["0.25 backup critical local", "0.75 backup critical local"]);
});

test("the first off-site rehearsal becomes overdue relative to the time of the first off-site copy", async () => {
  nomad.entries.set(BACKUP_STATUS_VARIABLE, { firstSuccess: at(0), firstCopy: at(10) });
  nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastSuccess: at(160), localLastFailure: at(184) });
  await checkAt(184, 185);
  expect(alerts.filter((alert) => alert.includes("s3"))).toEqual(["185 backup warning s3"]);
  expect(monitor.gauges()).toEqual({
    'rehearsal_last_success{repository="local",state="failed"}': Date.parse(at(160)) / 1000,
    'rehearsal_last_success{repository="s3",state="overdue"}': 0,
    'disk_free_bytes{disk="data"}': 90 * GIB,
    'disk_free_bytes{disk="backup"}': 93 * GIB,
    'disk_days_until_full{disk="backup"}': 91,
  });
});

test("an overdue restore rehearsal does not warn while a node is down, or for two hours after the node returns", async () => {
  nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastSuccess: at(0) });
  isNodeDown = true;
  await checkAt(40, 80);
  isNodeDown = false;
  await checkAt(81, 81.9, 83);
  expect(alerts).toEqual(["83 backup warning local"]);
});

test("warns when a disk has 14 days left, and does not flap around that threshold", async () => {
  hour = 240;
  for (const daysLeft of [15, 14, 15, 14, 16, 17]) {
    backupDiskGib = 10 + 2 + daysLeft;
    await checkAt(hour + 1);
  }
  expect(alerts).toEqual(["242 disk warning backup filling", "246 disk info backup filling"]);
});

test("a filling disk warns again with 7 days left, with 2 days left, and when it is full", async () => {
  hour = 240;
  for (const daysLeft of [14, 8, 7, 8, 7, 2, 0]) {
    backupDiskGib = 10 + 2 + daysLeft;
    await checkAt(hour + 1);
  }
  expect(alerts.map((alert) => Number.parseInt(alert, 10))).toEqual([241, 243, 246, 247]);
});

test("if the disk usage reports cannot be read from Nomad, no gauge is exported and each disk gets a warning", async () => {
  nomad.outage = true;
  await checkAt(1, 3);
  expect(monitor.gauges()).toEqual({});
  expect(alerts).toEqual(["3 disk warning data unmeasured", "3 disk warning backup unmeasured"]);
});
