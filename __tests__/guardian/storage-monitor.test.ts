/** Tests the guardian's warnings about rehearsals and disks, against a double of Nomad's variables. */
import { storageSettings } from "../../constructs/jobs/guardian-storage";
import { BACKUP_STATUS_VARIABLE } from "../../contracts/backup";
import { REHEARSAL_STATUS_VARIABLE } from "../../contracts/backup-rehearsal";
import { DISK_USAGE_VARIABLE } from "../../contracts/disk-usage";
import { StorageMonitor } from "../../runtime/guardian/storage-monitor";
import { environment } from "../jobs/worked-example";
import { DAY, GIB, HOUR, simulateDisk, START } from "./disk-history";
import { double, NomadVariables, type Double } from "./doubles";

const at = (hours: number): string => new Date(START + hours * HOUR).toISOString();
let hour: number;
let isNodeDown: boolean;
let backupDiskGib: number;
let alerts: string[];
let nomad: NomadVariables;
let server: Double;
let monitor: StorageMonitor;

beforeEach(async () => {
  [hour, isNodeDown, backupDiskGib, alerts] = [0, false, 100, []];
  nomad = new NomadVariables();
  server = await double(nomad.answer);
  monitor = new StorageMonitor(
    { ...storageSettings(environment), rehearsals: { local: DAY, s3: 7 * DAY }, namespace: "gvfx" },
    { address: server.url, token: "nomad-token" },
    { now: () => START + hour * HOUR, log: () => undefined },
    (kind, severity, _, facts) => void alerts.push([hour, kind, severity, ...Object.values(facts)].join(" ")),
    () => isNodeDown,
  );
});
afterEach(() => server.close());

/** Runs checks while the backup disk grows by 1 GiB a day. */
async function checkAt(...hours: number[]): Promise<void> {
  for (hour of hours) {
    const data = simulateDisk("server-1", hour / 24, () => 10);
    const backup = simulateDisk("server-2", hour / 24, Math.floor, backupDiskGib);
    if (!isNodeDown) nomad.entries.set(DISK_USAGE_VARIABLE, { data, backup });
    await monitor.check();
  }
}

test("an overdue rehearsal warns daily, and only a success resolves it", async () => {
  nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastSuccess: at(0), s3LastSuccess: at(0) });
  await checkAt(30, 31, 32);
  nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastSuccess: at(0), localLastFailure: at(33) });
  await checkAt(34, 55);
  nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastSuccess: at(56) });
  await checkAt(56, 57);
  expect(alerts).toEqual(["31 backup warning local", "55 backup warning local", "56 backup info local"]);
});

test("the first off-site rehearsal counts from the first copy, and a new failure is left to the job's alert", async () => {
  nomad.entries.set(BACKUP_STATUS_VARIABLE, { firstSuccess: at(0), firstCopy: at(10) });
  nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastSuccess: at(160), localLastFailure: at(184) });
  await checkAt(184, 185);
  expect(alerts).toEqual(["185 backup warning s3"]);
  expect(monitor.gauges()).toEqual({
    'rehearsal_last_success{repository="local",state="failed"}': Date.parse(at(160)) / 1000,
    'rehearsal_last_success{repository="s3",state="overdue"}': 0,
    'disk_free_bytes{disk="data"}': 90 * GIB,
    'disk_free_bytes{disk="backup"}': 93 * GIB,
    'disk_days_until_full{disk="backup"}': 91,
  });
});

test("is silent while a node is down, and gives the rehearsal two hours after its return", async () => {
  nomad.entries.set(REHEARSAL_STATUS_VARIABLE, { localLastSuccess: at(0) });
  isNodeDown = true;
  await checkAt(40, 80);
  isNodeDown = false;
  await checkAt(81, 82, 83);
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

test("reports that cannot be read give no gauge, and warn", async () => {
  nomad.outage = true;
  await checkAt(1, 3);
  expect(monitor.gauges()).toEqual({});
  expect(alerts).toEqual(["3 disk warning data unmeasured", "3 disk warning backup unmeasured"]);
});
