/** Tests the bundled `report` task: the status that it writes, and the alerts and heartbeats that it sends. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { BackupStatus } from "../../../contracts/backup";
import { reportBackupRunWhenEnded } from "../../../runtime/backup/report";
import { BackupRunFolder, type BackupSettings } from "../../../runtime/backup/run";
import { writeDumpResult, runStep, SECRETS, testSettings } from "./support/bundled-program";
import { RunFolder } from "./support/run-folder";
import { ServicesDouble } from "./support/services-double";

// Each report runs in a new process, which starts slowly on a busy machine.
jest.setTimeout(20_000);

let services: ServicesDouble;
let folder: RunFolder;
let volume: RunFolder;
beforeEach(async () => {
  services = new ServicesDouble();
  await services.start();
  folder = new RunFolder();
  volume = new RunFolder();
});
afterEach(async () => {
  folder.remove();
  volume.remove();
  await services.stop();
});

const report = (changes: Partial<BackupSettings> = {}) =>
  runStep("report", folder, testSettings(services.url, { volume: volume.root, ...changes }));
const status = () => services.variable?.Items as (BackupStatus & Record<string, string>) | undefined;
const hasFailed = () => (status()?.lastFailure ?? "") > (status()?.lastSuccess ?? "");
const RECOVERY_POINT = "2026-01-01T12:00:00Z";

const REPOSITORY = "a1".repeat(32);

/** Returns a base backup's row in the snapshot table that the `restic` task writes. */
const baseRow = (run: string, started: string, from = "-") =>
  `ab 1 base ${run} ${from === "-" ? "-" : "s1"} ${from} - ${started} 7 -\n`;
const streamRow = (run: string, until: string) => `cd 1 stream ${run} s1 - ${until} - - -\n`;
const SUMMARY = '{"message_type":"summary","snapshot_id":"6a1f0c22","total_bytes_processed":12345}\n';

/** Writes the step files of a run that stored a base backup. */
function writeStoredRun(point = RECOVERY_POINT): void {
  const began = String(Math.floor(Date.now() / 1000));
  const steps = { node: "server-2", repository: REPOSITORY, began, point, stored: SUMMARY, "base-summary": SUMMARY };
  for (const [name, text] of Object.entries(steps)) folder.write(`steps/${name}`, `${text}\n`);
  folder.write("steps/local", baseRow("b1", point));
}
const nextRun = () => rmSync(folder.steps, { recursive: true });

test("a success writes recovery point, snapshot and size to the status, and sends a heartbeat but no alert", async () => {
  writeStoredRun();
  const { status: code, output } = await report();
  expect([code, output]).toEqual([0, expect.stringContaining(`stored as 6a1f0c22, recovery point ${RECOVERY_POINT}`)]);
  expect(status()).toEqual({
    recoveryPoint: RECOVERY_POINT,
    lastSuccess: expect.stringMatching(/Z$/),
    firstSuccess: status()!.lastSuccess,
    snapshot: "6a1f0c22",
    bytes: "12345",
    seconds: expect.stringMatching(/^\d+$/),
    repository: REPOSITORY,
    repositories: `server-2=${REPOSITORY}`,
    node: "server-2",
    dataNode: "server-1",
    base: RECOVERY_POINT,
  });
  expect([services.alerts, services.heartbeats]).toEqual([[], ["Bearer alert-secret"]]);
  for (const secret of Object.values(SECRETS)) expect(output).not.toContain(secret);
});

describe("the backup report, with WAL streaming", () => {
  const at = (hour: number) => `2026-01-02T0${hour}:00:00.000Z`;
  const table = [
    baseRow("b3", at(5), at(6)) + streamRow("b3", at(8)),
    baseRow("b2", at(3), at(4)) + streamRow("b2", at(6)),
    // There is a gap between this recoverable range and the next newer one.
    baseRow("b1", at(0), at(1)) + streamRow("b1", at(2)),
  ].join("");
  beforeEach(async () => {
    writeStoredRun();
    await report();
    nextRun();
  });

  test("the backup status shows the newest recoverable time range without a gap, and a heartbeat is sent only for a new recovery point", async () => {
    writeStoredRun(at(8));
    rmSync(join(folder.steps, "base-summary"));
    folder.write("steps/stored", '{"snapshot_id":"77","total_bytes_processed":1}');
    folder.write("steps/stream", "s1\n");
    folder.write("steps/local", table);
    // S3 lacks the base backup of its newest stream snapshot.
    folder.write("steps/copied", streamRow("b3", at(8)) + baseRow("b2", at(3), at(4)) + streamRow("b2", at(6)));
    await report({ copies: true });
    const expected = { recoveryPoint: at(8), recoverableFrom: at(4), base: at(5), copied: at(6) };
    expect(status()).toMatchObject({ ...expected, stream: "s1", snapshot: "77", bytes: "12345" });
    await report({ copies: true });
    expect(services.heartbeats).toHaveLength(2);
  });

  test("a run on the data node keeps the recoverable range of the backup node, whose stream may continue", async () => {
    writeStoredRun(at(8));
    folder.write("steps/stream", "s1\n");
    folder.write("steps/local", table);
    await report();
    nextRun();
    writeStoredRun(at(9));
    folder.write("steps/node", "server-1\n");
    await report();
    expect(status()).toMatchObject({ node: "server-1", recoveryPoint: at(9), stream: "s1", recoverableFrom: at(4) });
    nextRun();
    writeStoredRun(at(9));
    await report();
    expect([status()!.node, status()!.stream, status()!.recoverableFrom]).toEqual(["server-2", undefined, undefined]);
  });

  test("a run whose base backup failed still reports the recovery point of the WAL that it stored and copied, and sends no heartbeat", async () => {
    for (const name of ["local", "copied"]) folder.write(`steps/${name}`, table);
    folder.write("steps/repository", REPOSITORY);
    folder.write("steps/failed", "database: no answer");
    await report({ copies: true });
    expect(status()).toMatchObject({ recoveryPoint: at(8), copied: at(8), failure: "database: no answer" });
    expect(services.heartbeats).toHaveLength(1);
  });
});

test("a failed backup run records its reason in the status, keeps the time of the last success, and sends no heartbeat", async () => {
  writeStoredRun();
  await report();
  const good = status()!;
  folder.remove();
  folder = new RunFolder();
  folder.write("steps/failed", "database: pg_basebackup: the server went away\n");
  for (let n = 0; n < 3; n++) await report();
  expect(status()).toMatchObject({
    lastSuccess: good.lastSuccess,
    recoveryPoint: RECOVERY_POINT,
    failure: "database: pg_basebackup: the server went away",
  });
  expect([services.alerts, readdirSync(volume.root)]).toEqual([[], expect.arrayContaining(["paged-backup"])]);
  expect(services.heartbeats).toHaveLength(1);
  writeStoredRun("2026-01-01T12:40:00Z");
  await report();
  expect([hasFailed(), readdirSync(volume.root).includes("paged-backup")]).toEqual([false, false]);
  expect(services.heartbeats).toHaveLength(2);
});

test.each<[string, (folder: RunFolder) => void, RegExp]>([
  ["nothing was dumped", () => undefined, /log of the task database/],
  ["nothing was collected", (run) => writeDumpResult(run), /log of the task collect/],
  ["nothing was stored", (run) => (writeDumpResult(run), run.write("steps/collected", "x")), /log of the task restic/],
  ["retention did not end", (run) => (writeStoredRun(), run.write("steps/maintaining", "")), /retention/],
])(
  "the backup status reports the failure of a run that was killed before it recorded a reason: %s",
  async (_what, arrange, expected) => {
    folder.write("steps/plan", "backup=base\n");
    arrange(folder);
    await report();
    expect(status()?.failure).toMatch(expected);
  },
);

test("a backup warning stays in the status while runs keep reporting it, and is removed by the first run without it", async () => {
  writeStoredRun();
  folder.write("steps/warnings", "Consul gave no snapshot: it answered 500\n");
  await report();
  await report();
  expect(status()?.warning).toBe("Consul gave no snapshot: it answered 500");
  folder.write("steps/warnings", "");
  await report();
  expect(status()).not.toHaveProperty("warning");
});

test("the off-site recovery point advances only after a successful copy to S3, and is removed if copying is disabled", async () => {
  writeStoredRun();
  folder.write("steps/copied", baseRow("b1", RECOVERY_POINT));
  await report({ copies: true });
  expect(status()?.copied).toBe(RECOVERY_POINT);
  folder.remove();
  folder = new RunFolder();
  writeStoredRun();
  folder.write("steps/copy-failed", "no off-site copy in S3: refused\n");
  services.variable!.Items.copied = "2025-12-31T00:00:00Z";
  await report({ copies: true });
  expect(status()).toMatchObject({ copied: "2025-12-31T00:00:00Z", warning: "no off-site copy in S3: refused" });
  await report({ copies: false });
  expect(status()).not.toHaveProperty("copied");
});

test("the status's time of the last successful repository check is not updated by a check that finds damage", async () => {
  writeStoredRun();
  folder.write("steps/checked", "");
  await report();
  const checked = status()?.checked;
  expect(checked).toMatch(/Z$/);
  folder.remove();
  folder = new RunFolder();
  writeStoredRun();
  folder.write("steps/check-failed", "the repository is damaged: pack 12 is not what it was\n");
  await report();
  expect(status()).toMatchObject({ checked, warning: expect.stringContaining("the repository is damaged") });
});

test("the status records the times of the first successful backup and the first off-site copy, and later runs do not change them", async () => {
  writeStoredRun();
  await report({ copies: true });
  const firstSuccess = status()!.lastSuccess;
  expect(status()).not.toHaveProperty("firstCopy");
  folder.write("steps/copied", baseRow("b1", RECOVERY_POINT));
  await report({ copies: true });
  const firstCopy = status()!.lastSuccess;
  await report({ copies: true });
  expect(status()).toMatchObject({ firstSuccess, firstCopy });
});

test("after the clock steps back, future timestamps in the status neither hide a failed backup nor keep the recovery point from updating", async () => {
  writeStoredRun();
  await report();
  const future = new Date(Date.now() + 600_000).toISOString();
  for (const item of ["lastSuccess", "firstSuccess", "checked", "recoveryPoint", "copied"])
    services.variable!.Items[item] = future;
  rmSync(join(folder.steps, "stored"));
  for (const name of ["local", "copied"])
    folder.write(`steps/${name}`, baseRow("b0", future) + baseRow("b1", RECOVERY_POINT));
  for (let n = 0; n < 2; n++) await report({ copies: true });
  expect(status()).toMatchObject({ recoveryPoint: RECOVERY_POINT, copied: RECOVERY_POINT });
  expect(Object.values(status()!)).not.toContain(future);
  expect(hasFailed()).toBe(true);
});

test("a backup run that fails still reports repository damage as a warning in the status", async () => {
  folder.write("steps/check-failed", "the off-site repository is damaged\n");
  await report();
  expect([status()?.warning, hasFailed()]).toEqual(["the off-site repository is damaged", true]);
});

test("a report that conflicts with a concurrent write of the backup status is retried, and both updates are kept", async () => {
  writeStoredRun();
  services.conflicts = 1;
  await report();
  expect(status()).toMatchObject({ other: "1", snapshot: "6a1f0c22" });
});

describe("a backup repository whose id differs from that of earlier runs", () => {
  const other = () => folder.write("steps/repository", "b2".repeat(32));
  const again = async (changes: Partial<BackupSettings> = {}, arrange: () => unknown = () => undefined) => {
    folder.remove();
    folder = new RunFolder();
    writeStoredRun();
    other();
    arrange();
    await report(changes);
  };
  beforeEach(async () => {
    writeStoredRun();
    await report();
  });

  test("fails every backup run, as when the disk is not mounted, until the original repository is back", async () => {
    for (let n = 0; n < 2; n++) await again();
    expect(status()).toMatchObject({
      repository: REPOSITORY,
      failure: expect.stringMatching(
        /is not the one that earlier runs used \(it is b2b2b2b2, it was a1a1a1a1\): the disk is not mounted.*touch accept-repository/,
      ),
    });
    expect(hasFailed()).toBe(true);
    expect(services.heartbeats).toHaveLength(1);
    await again({}, () => folder.write("steps/repository", REPOSITORY));
    expect(hasFailed()).toBe(false);
  });

  test("is no longer a failure once an operator accepts it, and becomes the expected repository", async () => {
    await again();
    await again({}, () => folder.write("steps/accepted", ""));
    await again();
    expect(status()).toMatchObject({ repository: "b2".repeat(32) });
    expect(hasFailed()).toBe(false);
  });

  test.each([true, false])(
    "does not fail a run that moved to another node, because ids are tracked per node (current status format: %s)",
    async (current) => {
      if (!current) for (const item of ["repositories", "node"]) delete services.variable!.Items[item];
      await again({}, () => folder.write("steps/node", "server-1"));
      expect(status()).toMatchObject({
        node: "server-1",
        warning: expect.stringContaining("there is no continuous backup"),
      });
      await again({}, () => folder.write("steps/repository", REPOSITORY));
      expect([status()?.failure, status()?.warning, status()?.node]).toEqual([undefined, undefined, "server-2"]);
      await again();
      expect(status()?.failure).toContain("is not the one that earlier runs used");
    },
  );

  test("does not fail the run after the data node and the backup node have swapped roles", async () => {
    await again({ dataNode: "server-2", backupNode: "server-1" }, () => folder.write("steps/node", "server-1"));
    expect([status()?.repository, hasFailed()]).toEqual(["b2".repeat(32), false]);
  });

  test("fails the run if the repository was newly created, even if the stored status is from a release that recorded no repository id", async () => {
    delete services.variable!.Items.repository;
    delete services.variable!.Items.repositories;
    delete services.variable!.Items.dataNode;
    await again({}, () => folder.write("steps/new-repository", ""));
    await again();
    expect(status()).toMatchObject({
      repository: "unknown",
      failure: expect.stringContaining("is not the one that earlier runs used"),
    });
  });
});

describe("a failed run, when Nomad or the alert destination also fails", () => {
  const reportWithoutPauses = () =>
    reportBackupRunWhenEnded(
      new BackupRunFolder(folder.data),
      testSettings(services.url, { volume: volume.root }),
      { nomad: { address: services.url, token: SECRETS.NOMAD_TOKEN }, alertSecrets: SECRETS },
      { now: Date.now, log: () => undefined, pauseMs: 0, ended: Promise.resolve() },
    );
  beforeEach(() => void folder.write("steps/failed", "database: it is corrupt\n"));

  test("sends a critical alert itself, with retries, if Nomad does not store the backup status", async () => {
    [services.isAllocationTerminal, services.refusedAlerts] = [true, 1];
    await expect(reportWithoutPauses()).rejects.toThrow("500");
    expect(services.alerts).toMatchObject([
      {
        source: "gvfx-backup",
        kind: "backup",
        severity: "critical",
        summary: "the backup failed: database: it is corrupt",
      },
    ]);
  });

  test("is recorded while the alert destination is down", async () => {
    services.refusedAlerts = 5;
    await reportWithoutPauses();
    expect(status()?.failure).toBe("database: it is corrupt");
  });
});
