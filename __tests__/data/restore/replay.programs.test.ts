/**
 * Point-in-time restores with a real Postgres, pg_receivewal and restic. Docker, MinIO's client, ssh and Nomad are
 * doubles. The backup has the format of release 4f862bd: no data checksums, image or collation version.
 */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BackupManifest } from "../../../contracts/backup";
import type { StreamRecoveryPoint } from "../../../contracts/backup-stream";
import { buildTarLiveBackupStreamScript } from "../../../scripts/data/restore/fetch/fetch";
import { createNodeRestoreHost } from "../../../scripts/data/restore/verify/containers";
import { findReplayEnd, type WalReplayEnd } from "../../../runtime/restore/wal-replay";
import { makeBackup, POSTGRES_BIN, type RunningServer } from "./support/backup-fixture";
import {
  at,
  live,
  missing,
  put,
  restore,
  sh,
  storeBase,
  storeStream,
  STREAM,
  upload,
  useNodes,
} from "./support/stream-fixture";

jest.setTimeout(300_000);

let manifest: BackupManifest;
let base: string;
let mark: StreamRecoveryPoint;
/** Points in the server's history, declared in chronological order. */
let afterBase: Date;
let beforeDrop: Date;
/** A page boundary inside a record that no commit follows. */
let insideRecord: string;

function writeHistory(server: RunningServer): void {
  const { sql } = server;
  afterBase = new Date();
  sql("CREATE TABLE orders AS SELECT generate_series(1, 40) AS id; SELECT pg_switch_wal()");
  upload(server, "u-3");
  sql("INSERT INTO orders VALUES (41); SELECT pg_sleep(0.01)");
  beforeDrop = new Date();
  // DROP DATABASE removes its files before it commits.
  sql("DROP DATABASE gvfx", "postgres");
  sql("DROP TABLE orders; SELECT pg_switch_wal()");
  upload(server, "u-4");
  insideRecord = sql(
    "SELECT lsn - (lsn - '0/0') % 8192 FROM pg_logical_emit_message(false, 'test', repeat('x', 30000)) AS lsn; CHECKPOINT",
  );
  const time = new Date().toISOString();
  const { lsn, wal } = server.receiveWal();
  mark = { time, lsn };
  cpSync(wal, live("wal"), { recursive: true });
}

/**
 * Scans a copy of the stream's WAL.
 * @param damage gets the paths of its segments since the base backup, oldest first
 */
function scan(to: Date, damage: (segments: string[]) => void = () => {}, until = mark): Promise<WalReplayEnd> {
  const [stream, pgdata] = [at("scan/stream"), at("scan/pgdata")];
  rmSync(at("scan"), { recursive: true, force: true });
  cpSync(live("wal"), join(stream, "wal"), { recursive: true });
  cpSync(at("run/alloc/data/postgres/pg_wal"), join(pgdata, "pg_wal"), { recursive: true });
  damage(
    readdirSync(join(stream, "wal"))
      .sort()
      .slice(-2)
      .map((name) => join(stream, "wal", name)),
  );
  const host = createNodeRestoreHost(async (script) => sh(script), "postgres");
  return findReplayEnd(host, { stream, volume: at("scan") }, manifest.postgres, until, to);
}

(missing ? describe.skip : describe)(`a point-in-time restore${missing}`, () => {
  useNodes();
  beforeAll(() => {
    const backup = makeBackup(at(), writeHistory, { checksums: false });
    manifest = backup.seal();
    base = storeBase(backup, manifest, afterBase);
    storeStream(mark);
    // The database is idle from here on: only the live mark's time advances.
    mark = { ...mark, time: new Date().toISOString() };
    put(live("mark.json"), JSON.stringify(mark));
  });

  test("recovers a dropped table and database, and an in-place restore reuses verified data only if it was restored to the same time", async () => {
    const time = beforeDrop.toISOString();
    const { code, report, errors } = await restore("--time", time);
    expect({ code, errors, report }).toMatchObject({
      code: 0,
      errors: "",
      report: { verdict: "proven", recoveryPoint: time, references: 3, objects: [{ objects: 3 }] },
    });
    expect(report.tables).toContainEqual(expect.objectContaining({ name: "tv_goldviewfx.public.orders", rows: 41 }));
    expect(Date.parse(report.replay!.lastCommit!.time)).toBeLessThanOrEqual(beforeDrop.getTime());
    const [restored] = readdirSync(at("server-1"));
    expect(readFileSync(at("server-1", restored, "backup/cluster/nomad.snap"), "utf8")).toMatch(/newer/);

    const inPlace = ["--in-place", "--snapshot", base.slice(0, 8), "--confirm", "production"];
    for (const other of [[], ["--time", afterBase.toISOString()]])
      expect((await restore(...inPlace, ...other, "--plan")).report).toMatchObject({
        plan: { steps: expect.arrayContaining([expect.objectContaining({ kind: "fetch" })]) },
      });
    const swapped = await restore(...inPlace, "--time", time);
    expect(swapped).toMatchObject({ code: 0, report: { recoveryPoint: time } });
    expect(swapped.report.steps.map(({ step }) => step)).toEqual(["stop-backups", "prove-idle", "swap"]);

    const pgdata = at("server-1/gvfx-postgres/pgdata");
    expect(readdirSync(join(pgdata, "base"))).toHaveLength(5);
    expect(readdirSync(pgdata).filter((name) => /signal$|^backup_label$|\.pid$/.test(name))).toEqual([]);
    expect(readdirSync(join(pgdata, "pg_replslot"))).toEqual([]);
    expect(readFileSync(join(pgdata, "postgresql.auto.conf"), "utf8")).not.toMatch(/^[^#\n]/m);
    expect(execFileSync(join(POSTGRES_BIN!, "pg_controldata"), [pgdata], { encoding: "utf8" })).toMatch(
      /state: +shut down\n.*TimeLineID: +2\n/s,
    );
    const object = (name: string): string => at("server-1/gvfx-objectstore/convex-files/instance", name);
    expect(readFileSync(object("u-3"), "utf8")).toBe("content of u-3");
    expect(existsSync(object("u-4"))).toBe(false);
  });

  test("of an idle database reaches the live WAL stream's latest recovery point, although no commit is that recent", async () => {
    const { code, report, errors } = await restore("--rehearse");
    expect({ code, errors, report }).toMatchObject({
      code: 0,
      errors: "",
      report: { verdict: "proven", recoveryPoint: mark.time, replay: { source: "live" }, references: 4 },
    });
    expect(report).toMatchObject({
      checked: ["tables", "indexes"],
      warnings: [expect.stringContaining("PG_VERSION"), expect.stringContaining("no data checksums")],
    });
    expect(report.tables.map(({ name }) => name)).not.toContain("tv_goldviewfx.public.orders");
  });

  test("a missing or corrupt WAL segment fails the replay, instead of silently restoring an earlier point", async () => {
    const newest = new Date(mark.time);
    const corrupt = (path: string): void => writeFileSync(path, readFileSync(path).fill(0xff, 100, 110));
    await expect(scan(newest, ([complete]) => rmSync(complete))).rejects.toThrow(
      /missing or corrupt.*could not find file/,
    );
    await expect(scan(newest, ([, partial]) => corrupt(partial))).rejects.toThrow(
      /missing or corrupt.*last readable commit/,
    );
    expect(await scan(beforeDrop, ([, partial]) => corrupt(partial))).toEqual(await scan(beforeDrop));
  });

  test("the WAL scan accepts a recovery point inside a WAL record, and a time before the first commit resolves to the base backup's end", async () => {
    const newest = new Date(mark.time);
    const cut = ([, partial]: string[]): void =>
      writeFileSync(partial, readFileSync(partial).subarray(0, parseInt(insideRecord.slice(-6), 16)));
    expect(await scan(newest, cut, { ...mark, lsn: insideRecord })).toEqual(await scan(newest));
    expect((await scan(afterBase)).lsn).toBeUndefined();
  });

  test("copying the live WAL stream fails if its older WAL was deleted for a newer base backup, and the error says to repeat the command", () => {
    const to = new Date(mark.time);
    const replay = {
      stream: STREAM,
      base: "older",
      source: { kind: "live", node: "server-2" },
      until: to,
      to,
    } as const;
    expect(() => sh(buildTarLiveBackupStreamScript(at("server-2"), replay, at("copy-of-stream")))).toThrow(
      /repeat the command/,
    );
  });
});
