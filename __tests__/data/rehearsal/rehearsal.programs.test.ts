/** Rehearses real backups with real restic and Postgres. Nomad and the alert receiver are doubles, and S3 is a folder. */
import { createHash } from "node:crypto";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { RehearsalStatus } from "../../../contracts/backup-rehearsal";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { ServicesDouble } from "../backup/support/services-double";
import {
  HAS_RESTIC,
  makeBackup,
  POSTGRES_BIN,
  storeSnapshot,
  type Backup,
  type RunningServer,
} from "../restore/support/backup-fixture";
import { KEY } from "../restore/support/stream-fixture";
import { runRehearsalJob, type RehearsalOptions } from "./support/rehearsal-job";

let folder: string;
let backup: Backup;
let services: ServicesDouble;
let markTime: string;
/** Files of a table and of its index, which no WAL after the base backup touches. */
let table: string;
let index: string;
const at = (...path: string[]) => join(folder, ...path);
const inBase = (path: string) => at("run/alloc/data", path);
const inStream = (path: string) => at("run/backups/staged", path);
const sha256 = (content: string | Buffer) => createHash("sha256").update(content).digest("hex");
const status = () => services.variable?.Items as RehearsalStatus | undefined;
const rehearse = async (options?: RehearsalOptions) =>
  (await runRehearsalJob(at("volume"), services.url, options)).repository;
const withS3 = () => ({ env: { S3_REPOSITORY: at("volume/s3"), BACKUP_S3_KEY_ID: "id" } });

function put(file: string, content: string | Buffer) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
}

function writeStream({ sql, receiveWal }: RunningServer) {
  [table, index] = sql("SELECT pg_relation_filepath('documents_2'), pg_relation_filepath('documents_2_pkey')").split(
    "|",
  );
  const insertFile = (key: string) => sql(`INSERT INTO documents_1 VALUES ('${key}', 0, '{"storageKey":"${key}"}')`);
  put(inStream("objects/1-a"), "new");
  const version = { versionId: "v", modified: new Date(1), size: 3, sha256: sha256("new") };
  put(inStream("objects/1-a.json"), JSON.stringify({ bucket: "convex-files", key: "i/u-3", ...version }));
  const systemIdentifier = sql("SELECT system_identifier FROM pg_control_system()");
  put(
    inStream("stream.json"),
    JSON.stringify({ version: 1, id: "s1", systemIdentifier, timeline: 1, startLsn: "0/0" }),
  );
  insertFile("u-3");
  sql("SELECT pg_sleep(0.01)");
  markTime = new Date().toISOString();
  // This row is in the WAL, but its object has not been mirrored yet.
  insertFile("u-4");
  const { lsn, wal } = receiveWal();
  cpSync(wal, inStream("wal"), { recursive: true });
  put(inStream("mark.json"), JSON.stringify({ time: markTime, lsn }));
}

function store(run = "a", repository = at("volume/restic")) {
  backup.seal();
  const { time, step } = JSON.parse(readFileSync(inStream("mark.json"), "utf8"));
  backup.store(repository, KEY, [`run:${run}`, "stream:s1", `from:${markTime}`]);
  const tags = ["gvfx-stream", `base:${run}`, "stream:s1", `until:${time}`, ...(step ? [`step:${step}`] : [])];
  storeSnapshot(repository, KEY, backup.root, ["backups/staged"], tags);
}

const originals = new Map<string, Buffer>();
/** Changes or deletes a file of the backup until the end of the test. */
function damage(file: string, change?: (content: Buffer) => string | Buffer) {
  originals.set(file, readFileSync(file));
  if (change) put(file, change(readFileSync(file)));
  else rmSync(file);
}

/** Damages a relation as if that had happened before the backup, so that backup_manifest matches. */
function damageRelation(path: string, change: (content: Buffer) => Buffer) {
  const file = inBase(`postgres/${path}`);
  damage(file, change);
  damage(inBase("postgres/backup_manifest"), (content) => {
    const [files] = String(content)
      .replace(sha256(originals.get(file)!), sha256(readFileSync(file)))
      .split('"Manifest-Checksum"');
    return `${files}"Manifest-Checksum": "${sha256(files)}"}\n`;
  });
}

describeUnless(POSTGRES_BIN && HAS_RESTIC ? undefined : "Postgres or restic not found", "a restore rehearsal", () => {
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-rehearsal-"));
    chmodSync(folder, 0o755);
    backup = makeBackup(folder, writeStream);
  });
  beforeEach(async () => {
    services = new ServicesDouble();
    await services.start();
    mkdirSync(at("volume"));
  });
  afterEach(async () => {
    await services.stop();
    rmSync(at("volume"), { recursive: true });
    for (const [file, content] of originals) put(file, content);
    originals.clear();
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  test("passes for the local repository, and fails for the off-site repository until its damaged pack file is repaired", async () => {
    store();
    cpSync(at("volume/restic"), at("volume/s3"), { recursive: true });
    const [pack] = readdirSync(at("volume/s3/data"), { recursive: true, encoding: "utf8" })
      .map((name) => at("volume/s3/data", name))
      .sort((a, b) => statSync(b).size - statSync(a).size);
    const intact = readFileSync(pack);
    chmodSync(pack, 0o600);
    put(pack, Buffer.from(intact).fill(0, 1000, 2000));

    expect([await rehearse(withS3()), await rehearse(withS3()), await rehearse(withS3())]).toEqual([
      "local",
      "s3",
      undefined,
    ]);
    expect(status()).toMatchObject({ localRecoveryPoint: markTime, s3Failure: expect.stringMatching(/^fetch/) });
    expect(readFileSync(at("volume/verified-local"), "utf8")).toBe("a\n");
    expect([existsSync(at("volume/verified-s3")), status()!.s3LastSuccess]).toEqual([false, undefined]);

    put(pack, intact);
    expect(await rehearse({ env: { ...withS3().env, RETRY_SECONDS: "0" } })).toBe("s3");
    expect([status()!.s3RecoveryPoint, status()!.s3Failure]).toEqual([markTime, undefined]);
    expect(services.alerts).toEqual([]);
  }, 300_000);

  test.each<[string, () => void, RegExp]>([
    [
      "a base backup that lacks a row's object",
      () => damage(inBase("objects/convex-files/instance/u-1")),
      /names convex-files\/u-1/,
    ],
    ["a replayed row without its object", () => damage(inStream("objects/1-a.json")), /names convex-files\/u-3/],
    [
      "a corrupt object",
      () => damage(inStream("objects/1-a"), () => "old"),
      /copy of convex-files\/i\/u-3 has 3 bytes and SHA-256/,
    ],
    [
      "the stream of another cluster",
      () => damage(inStream("stream.json"), (text) => String(text).replace(/"\d+"/, '"1"')),
      /of cluster 1,/,
    ],
    [
      "a missing WAL segment",
      () => damage(inStream(`wal/${readdirSync(inStream("wal")).sort().at(-1)}`)),
      /WAL is missing/,
    ],
    [
      "a changed byte of a row",
      () => damageRelation(table, (page) => page.fill("X", page.indexOf("BTC"), page.indexOf("BTC") + 1)),
      /^pg_(amcheck|checksums): .*(checksum|invalid page)/,
    ],
    ["a zeroed index page", () => damageRelation(index, (pages) => pages.fill(0, 8192, 16384)), /documents_2_pkey/],
  ])("fails for %s", async (_, plant, reason) => {
    plant();
    store("b");
    put(at("volume/verified-local"), "a\n");
    await rehearse();
    expect(status()).toEqual({ localLastFailure: expect.any(String), localFailure: expect.stringMatching(reason) });
    expect(readFileSync(at("volume/verified-local"), "utf8")).toBe("a\n");
  });

  test("replays commits made before the clock stepped back, although their timestamps are later than the recovery point", async () => {
    const time = "2020-01-01T00:00:00.000Z";
    damage(inStream("mark.json"), (content) => {
      const { lsn } = JSON.parse(String(content));
      return JSON.stringify({ time, lsn, step: `${lsn}@${time}` });
    });
    store();
    await rehearse();
    // Only the very last commit names this object.
    expect(status()!.localFailure).toMatch(/names convex-files\/u-4/);
  });

  test("succeeds for a base backup made by an earlier release, which has no tags and no WAL stream", async () => {
    const { startedAt } = backup.seal();
    backup.store(at("volume/restic"), KEY);
    await rehearse();
    expect(status()).toMatchObject({ localRecoveryPoint: startedAt });
  });

  test("neither passes nor fails for a backup from before Convex's first start", async () => {
    const empty = makeBackup(at("empty"), undefined, {
      beforeBackup: (sql) => sql("DROP TABLE tables, documents_1, documents_2"),
    });
    rmSync(join(empty.root, "alloc/data/objects"), { recursive: true });
    empty.seal();
    empty.store(at("volume/restic"), KEY, ["run:a"]);
    await rehearse();
    expect(readFileSync(at("volume/rehearsed-local"), "utf8")).toMatch(/ a empty\n$/);
    expect([status(), existsSync(at("volume/verified-local"))]).toEqual([undefined, false]);
  });

  test("is due after a new base backup, a day, a system clock jump or a request, and fails without enough disk space", async () => {
    store();
    const now = Math.floor(Date.now() / 1000);
    const isDueAfter = async (record: string) => {
      put(at("volume/rehearsed-local"), `${record}\n`);
      return (await rehearse({ freeMib: 100 })) !== undefined;
    };
    expect(await isDueAfter(`${now} a passed`)).toBe(false);
    for (const record of [`${now} old passed`, `${now - 26 * 3600} a passed`, `${now + 9999} a passed`, "garbage"])
      expect([record, await isDueAfter(record)]).toEqual([record, true]);
    put(at("volume/rehearsal-due"), "");
    expect(await isDueAfter(`${now} a passed`)).toBe(true);
    expect(status()!.localFailure).toMatch(/a rehearsal needs \d+ MiB/);
  });

  test.each(["fetch", "database"])(
    "records a failure if its %s task is killed, and is attempted again in the next run",
    async (killed) => {
      store();
      await rehearse({ killed });
      expect(status()!.localFailure).toContain(`${killed}: it was killed`);
      expect(await rehearse({ killed: "database" })).toBe("local");
    },
  );

  test("is skipped while no backup exists yet, but fails if a previously verified repository has disappeared", async () => {
    expect(await rehearse()).toBeUndefined();
    put(at("volume/verified-local"), "a\n");
    await rehearse();
    expect(status()!.localFailure).toMatch(/cannot be read: Fatal/);
  });
});
