/**
 * Point-in-time restores with a real Postgres, pg_receivewal and restic. Docker, MinIO's client, ssh and Nomad are
 * doubles.
 */
import { Command } from "commander";
import { execFileSync } from "node:child_process";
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
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { BackupManifest } from "../../../contracts/backup";
import type { StreamMark } from "../../../contracts/backup-stream";
import { UNPINNED_IMAGES } from "../../../contracts/images";
import { port } from "../../../contracts/units";
import { silentProgress } from "../../../scripts/command/progress";
import { restoreCommands } from "../../../scripts/data/restore/command";
import { buildArchiveLiveStreamScript } from "../../../scripts/data/restore/fetch";
import type { RestoreReport } from "../../../scripts/data/restore/report";
import type { RestoreClients } from "../../../scripts/data/restore/restore-access";
import { parseReplayEnd, buildScanWalScript, type WalReplayEnd } from "../../../scripts/data/restore/wal-replay";
import { parsed } from "../../command/parsed";
import { HALTED } from "../../trading/observed";
import { environment } from "../../jobs/worked-example";
import { HAS_RESTIC, makeBackup, POSTGRES_BIN, storeSnapshot, type RunningServer } from "./backup-fixture";

const missing = !POSTGRES_BIN ? " (skipped: no Postgres server here)" : !HAS_RESTIC ? " (skipped: no restic here)" : "";
const KEY = "the-key-of-the-backups";
const STREAM = "s1";
const BASE_RUN = "run";

jest.setTimeout(300_000);

let folder: string;
let manifest: BackupManifest;
let base: string;
let mark: StreamMark;
/** Points in the server's history, declared in chronological order. */
let afterBase: Date;
let beforeDrop: Date;
/** A page boundary inside a record that no commit follows. */
let insideRecord: string;
const at = (...path: string[]): string => join(folder, ...path);
const live = (...path: string[]): string => at("server-2/gvfx-backup/stream", STREAM, ...path);
const variables = (): Record<string, string | undefined> => ({
  PATH: `${at("programs")}:${process.env.PATH}`,
  DOCKER_DOUBLE: at("engine"),
  POSTGRES_BIN,
});
const sh = (text: string): string[] =>
  execFileSync("sh", ["-s"], { input: text, env: variables(), encoding: "utf8", stdio: "pipe" }).trim().split("\n");

function put(path: string, content: string): void {
  mkdirSync(join(path, ".."), { recursive: true });
  writeFileSync(path, content);
}

/** Mirrors an object, and inserts the row that names it. */
function upload({ sql }: RunningServer, name: string): void {
  const content = `content of ${name}`;
  const sha256 = createHash("sha256").update(content).digest("hex");
  const modified = new Date();
  const file = live("objects", `${modified.getTime()}-${sha256.slice(0, 16)}`);
  const size = content.length;
  put(file, content);
  put(
    `${file}.json`,
    JSON.stringify({ bucket: "convex-files", key: `instance/${name}`, versionId: "v", modified, size, sha256 }),
  );
  sql(`INSERT INTO documents_1 VALUES ('${name}', 0, '${JSON.stringify({ storageKey: name, sha256, size })}')`);
}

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

async function restore(...args: string[]): Promise<{ code: unknown; report: RestoreReport; errors: string }> {
  const env = { ...environment, nodes: environment.nodes.map((node) => ({ ...node, volumesRoot: at(node.name) })) };
  const access: RestoreClients = {
    images: UNPINNED_IMAGES,
    references: ["restic"],
    machine: (name) => ({ name, user: "root", host: "127.0.0.1", port: port(22), hostKey: "ssh-ed25519 AAAA" }),
    repository: async () => ({ image: "restic", key: KEY, place: { kind: "local", volumesRoot: at("server-2") } }),
    objectstore: async () => ({ rootUser: "root", rootPassword: "password" }),
    jobs: () => ({ facts: async () => [], stop: async () => {}, start: async () => {}, stopBackups: async () => [] }),
    haltTrading: async () => HALTED,
    sshVariables: variables(),
  };
  const [output, errors]: string[][] = [[], []];
  const program = new Command();
  for (const command of restoreCommands(() => env, {
    variables: {},
    access: () => access,
    progress: silentProgress,
    reports: at("reports"),
    write: (text) => void output.push(text),
    logError: (text) => void errors.push(text),
  }))
    program.addCommand(command);
  await parsed(program, ["restore", "--json", ...args], (text) => void errors.push(text));
  const code = process.exitCode;
  process.exitCode = undefined;
  return { code, report: JSON.parse(output.join("") || "{}") as RestoreReport, errors: errors.join("\n") };
}

/**
 * Scans a copy of the stream's WAL.
 * @param damage gets the paths of its segments since the base backup, oldest first
 */
function scan(to: Date, damage: (segments: string[]) => void = () => {}, until = mark): WalReplayEnd {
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
  const lines = sh(buildScanWalScript("postgres", { stream, pgdata }, manifest.postgres, until, to));
  return parseReplayEnd(lines, manifest.postgres, until, to);
}

(missing ? describe.skip : describe)(`a point-in-time restore${missing}`, () => {
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-replay-"));
    chmodSync(folder, 0o755);
    for (const each of ["server-1", "engine", "programs"]) mkdirSync(at(each));
    for (const double of ["docker.mjs", "mc.sh", "ssh.sh"])
      symlinkSync(join(__dirname, "doubles", double), at("programs", double.split(".")[0]));
    const backup = makeBackup(folder, writeHistory);
    manifest = backup.seal();
    const { systemIdentifier } = manifest.postgres;
    put(
      live("stream.json"),
      JSON.stringify({ version: 1, id: STREAM, systemIdentifier, timeline: 1, startLsn: "0/1000000" }),
    );
    put(live("mark.json"), JSON.stringify(mark));
    put(live("base"), `${BASE_RUN}\n`);
    put(live("../current"), `${STREAM}\n`);
    const repository = at("server-2/gvfx-backup/restic");
    base = backup.store(repository, KEY, [`run:${BASE_RUN}`, `stream:${STREAM}`, `from:${afterBase.toISOString()}`]);
    cpSync(live(), at("staging/backups/staged"), { recursive: true });
    put(at("staging/alloc/data/cluster/nomad.snap"), "a newer snapshot of Nomad");
    const tags = ["gvfx-stream", `base:${BASE_RUN}`, `stream:${STREAM}`, `until:${mark.time}`];
    storeSnapshot(repository, KEY, at("staging"), ["backups/staged", "alloc/data/cluster"], tags);
    // The database is idle from here on: only the live mark's time advances.
    mark = { ...mark, time: new Date().toISOString() };
    put(live("mark.json"), JSON.stringify(mark));
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  test("a dropped table and database come back, and go in place only for the time that was verified", async () => {
    const time = beforeDrop.toISOString();
    const { code, report, errors } = await restore("--to", time);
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
    for (const other of [[], ["--to", afterBase.toISOString()]])
      expect((await restore(...inPlace, ...other, "--plan")).report).toMatchObject({
        plan: { steps: expect.arrayContaining([expect.objectContaining({ kind: "fetch" })]) },
      });
    const swapped = await restore(...inPlace, "--to", time);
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

  test("the newest point of an idle database is the live mark", async () => {
    const { code, report, errors } = await restore("--rehearse");
    expect({ code, errors, report }).toMatchObject({
      code: 0,
      errors: "",
      report: { verdict: "proven", recoveryPoint: mark.time, replay: { source: "live" }, references: 4 },
    });
    expect(report.tables.map(({ name }) => name)).not.toContain("tv_goldviewfx.public.orders");
  });

  test("a missing or corrupt segment is a failure, never an earlier point", () => {
    const newest = new Date(mark.time);
    const corrupt = (path: string): void => writeFileSync(path, readFileSync(path).fill(0xff, 100, 110));
    expect(() => scan(newest, ([complete]) => rmSync(complete))).toThrow(/missing or corrupt.*could not find file/);
    expect(() => scan(newest, ([, partial]) => corrupt(partial))).toThrow(/missing or corrupt.*last readable commit/);
    expect(scan(beforeDrop, ([, partial]) => corrupt(partial))).toEqual(scan(beforeDrop));
  });

  test("a mark inside a record is reached, and a time before the first commit is the base backup's end", () => {
    const newest = new Date(mark.time);
    const cut = ([, partial]: string[]): void =>
      writeFileSync(partial, readFileSync(partial).subarray(0, parseInt(insideRecord.slice(-6), 16)));
    expect(scan(newest, cut, { ...mark, lsn: insideRecord })).toEqual(scan(newest));
    expect(scan(afterBase).lsn).toBeUndefined();
  });

  test("a live folder that was trimmed for a newer base backup is refused", () => {
    const to = new Date(mark.time);
    const replay = {
      stream: STREAM,
      base: "older",
      source: { kind: "live", node: "server-2" },
      until: to,
      to,
    } as const;
    expect(() => sh(buildArchiveLiveStreamScript(at("server-2"), replay, at("copy-of-stream")))).toThrow(
      /repeat the command/,
    );
  });
});
