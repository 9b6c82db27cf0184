/** Restores of damaged backups, with a real Postgres and restic. stream-fixture.ts names the doubles. */
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { StreamRecoveryPoint } from "../../../contracts/backup-stream";
import type { RestoreReport } from "../../../scripts/data/restore/actions/report";
import { formatReport } from "../../../scripts/data/restore/actions/format-restore";
import { makeBackup } from "./support/backup-fixture";
import { at, live, missing, restore, storeBase, storeStream, upload, useNodes } from "./support/stream-fixture";

jest.setTimeout(300_000);
const suite = missing ? describe.skip : describe;
const matching = expect.stringMatching;
const orders = ({ tables }: RestoreReport): number | undefined =>
  tables.find(({ name }) => name.endsWith(".orders"))?.rows;

async function restoreDamaged(kinds: string, ...args: string[]): Promise<RestoreReport> {
  const result = await restore("--accept-damage", kinds, ...args);
  expect(result).toMatchObject({ code: 0, report: { verdict: "damage accepted" } });
  const { report } = result;
  const text = formatReport(report, []);
  expect(`${text}${JSON.stringify(report)}`).not.toMatch(/proven/i);
  for (const { what } of report.damage!.affected) expect(text).toContain(what);
  return report;
}

suite(`MinIO is down while Postgres takes 500 rows, and the last upload is not mirrored${missing}`, () => {
  let mark: StreamRecoveryPoint;
  let base: string;
  let snapshot: string;
  const BOTH = "unmarked-wal,missing-objects";
  const AFFECTED = [
    { kind: "unmarked-wal", what: matching(/^502 commits/) },
    { kind: "missing-objects", what: matching(/row lost of _storage/) },
  ];
  useNodes();
  beforeAll(() => {
    const backup = makeBackup(at(), (server) => {
      server.sql("CREATE TABLE orders AS SELECT generate_series(1, 140) AS id");
      mark = { time: new Date().toISOString(), lsn: server.sql("SELECT pg_current_wal_flush_lsn()") };
      upload(server, "mirrored");
      server.sql(`INSERT INTO documents_1 VALUES ('lost', 0, '{"storageKey":"lost"}'); SELECT pg_switch_wal()`);
      server.sql("INSERT INTO orders VALUES (0);".repeat(500));
      cpSync(server.receiveWal().wal, live("wal"), { recursive: true });
    });
    base = storeBase(backup, backup.seal(), new Date(mark.time));
    snapshot = storeStream(mark);
  });
  afterEach(() => readdirSync(at("server-1")).forEach((name) => rmSync(at("server-1", name), { recursive: true })));

  test("a restore without options stops at the last recovery point, and names the --accept-damage value that also restores later commits", async () => {
    const { report } = await restore();
    expect(report).toMatchObject({ verdict: "proven", checked: ["tables", "indexes", "page checksums"] });
    expect(orders(report)).toBe(140);
    expect(report.warnings).toContainEqual(matching(/502 newer commits.*--accept-damage missing-objects,unmarked-wal/));
  });

  test("a restore fails if it finds a kind of damage that --accept-damage does not list, and the value all is refused", async () => {
    const { code, report } = await restore("--accept-damage", "unmarked-wal");
    expect({ code, report }).toMatchObject({ code: 1, report: { problems: [matching(/row lost/)] } });
    expect(report.next).toContainEqual(matching(/--accept-damage missing-objects,unmarked-wal$/));
    expect(await restore("--accept-damage", "all")).toMatchObject({ code: 2, errors: matching(/"all"/) });
  });

  test("restoring a stored WAL snapshot with --accept-damage also recovers the rows committed after the last recovery point", async () => {
    const report = await restoreDamaged(BOTH, "--snapshot", snapshot);
    expect([orders(report), report.replay!.source, report.damage!.affected]).toEqual([640, snapshot, AFFECTED]);
  });

  test("restoring the live WAL stream with --accept-damage recovers all rows, and putting that data in place needs the same option", async () => {
    const report = await restoreDamaged(BOTH);
    expect([orders(report), report.replay!.source, report.damage!.affected]).toEqual([640, "live", AFFECTED]);
    const inPlace = ["--in-place", "--snapshot", base, "--time", mark.time, "--confirm", "production"];
    expect((await restore(...inPlace, "--plan")).report).toMatchObject({
      plan: { steps: expect.arrayContaining([expect.objectContaining({ kind: "fetch" })]) },
    });
    const swapped = await restoreDamaged(BOTH, ...inPlace);
    expect(swapped.steps.map(({ step }) => step)).toEqual(["stop-backups", "prove-idle", "swap"]);
    expect(swapped.damage).toEqual(report.damage);
    expect(existsSync(at("server-1/gvfx-objectstore/convex-files/instance/mirrored"))).toBe(true);
  });
});

suite(`a base backup lacks an object that a row names${missing}`, () => {
  useNodes();
  test("a restore with --accept-damage missing-objects restores the remaining data, and reports the missing object and its row", async () => {
    const backup = makeBackup(at());
    const manifest = backup.seal();
    rmSync(join(backup.root, "alloc/data/objects/convex-files/instance/u-2"));
    storeBase(backup, manifest, new Date());
    expect(await restoreDamaged("missing-objects")).toMatchObject({
      convex: [{ rows: 2 }, { rows: 500 }],
      objects: [{ objects: 1 }],
      damage: { affected: [{ what: matching(/u-2 is missing/) }, { what: matching(/row file1 of _storage/) }] },
    });
  });
});

suite.each<[string, boolean, string, (file: Buffer) => unknown, RegExp[]]>([
  [
    "one byte of a row is changed",
    true,
    "documents_2",
    (file) => file.write("X", file.indexOf("BTC-USDT")),
    [/^pg_amcheck: .*documents_2/, /^pg_checksums: .*block 0/],
  ],
  [
    "an index page is zeroed",
    false,
    "documents_2_pkey",
    (file) => file.fill(0, 8192, 16384),
    [/^pg_amcheck: .*documents_2_pkey/],
  ],
])(`%s before the backup${missing}`, (_, checksums, relation, change, findings) => {
  useNodes();
  test("the restore of the corrupt backup is refused, and succeeds with the suggested --accept-damage corrupt-pages", async () => {
    const backup = makeBackup(at(), undefined, {
      checksums,
      beforeBackup(sql, pgdata) {
        const path = join(pgdata, sql(`CHECKPOINT; SELECT pg_relation_filepath('${relation}')`));
        const content = readFileSync(path);
        change(content);
        writeFileSync(path, content);
      },
    });
    storeBase(backup, backup.seal(), new Date());
    const found = expect.arrayContaining(findings.map((finding) => matching(finding)));
    const refused = await restore();
    expect(refused).toMatchObject({ code: 1, report: { verdict: "not proven", problems: found } });
    expect(refused.report.next).toContainEqual(matching(/--accept-damage corrupt-pages$/));
    const { damage } = await restoreDamaged("corrupt-pages", "--in-place", "--confirm", "production");
    expect(damage!.affected.map(({ what }) => what)).toEqual(found);
    expect(readdirSync(at("server-1")).sort()).toEqual(["gvfx-objectstore", "gvfx-postgres"]);
  });
});
