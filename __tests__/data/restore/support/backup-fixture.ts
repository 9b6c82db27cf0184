/**
 * A real backup for tests: a real Postgres copied by pg_basebackup, objects, their manifests, and a real restic
 * repository.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { chmodSync, cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BackupManifest } from "../../../../contracts/backup";
import { createCheapRepository } from "../../backup/support/cheap-repository";
import { manifest as plainManifest } from "./facts";

/** Folder of the Postgres server binaries, or undefined if none is installed. */
export const POSTGRES_BIN = ["17", "16", "15"]
  .map((version) => `/usr/lib/postgresql/${version}/bin`)
  .find((folder) => existsSync(join(folder, "pg_basebackup")) && existsSync(join(folder, "postgres")));
export const HAS_RESTIC = (process.env.PATH ?? "").split(":").some((folder) => existsSync(join(folder, "restic")));

const asRoot = process.getuid?.() === 0;
const sha256 = (content: Buffer | string): string => createHash("sha256").update(content).digest("hex");

/** Runs a Postgres program, as the user postgres if necessary: Postgres refuses to run as root. */
function postgres(program: string, args: readonly string[], input?: string): string {
  const path = join(POSTGRES_BIN!, program);
  const [file, all] = asRoot
    ? ["setpriv", ["--reuid=postgres", "--regid=postgres", "--clear-groups", path, ...args]]
    : [path, [...args]];
  return execFileSync(file, all, { encoding: "utf8", input, stdio: ["pipe", "pipe", "pipe"], cwd: "/tmp" });
}

const DOCUMENTS = 500;
/** The schema in which the lab's Convex double stores its documents. */
const SCHEMA = `
CREATE TABLE tables (name text PRIMARY KEY, number integer NOT NULL, relation integer NOT NULL UNIQUE);
CREATE TABLE documents_1 (id text PRIMARY KEY, creation_time float8 NOT NULL, doc json NOT NULL);
CREATE TABLE documents_2 (id text PRIMARY KEY, creation_time float8 NOT NULL, doc json NOT NULL);
INSERT INTO tables VALUES ('_storage', 1, 1), ('bingx_trades', 10001, 2);
INSERT INTO documents_2 SELECT 'trade' || n, n, json_build_object('pair', 'BTC-USDT', 'price', n) FROM generate_series(1, ${DOCUMENTS}) n;
`;

export interface Backup {
  /** Root folder of the backup job's output, which is in alloc/data below it. */
  readonly root: string;
  readonly objects: Readonly<Record<string, string>>;
  /** Writes manifests for the current files. */
  seal(): BackupManifest;
  /**
   * Stores the backup in restic, as the job does. Without tags, the snapshot has the format of releases 10bdb83 and
   * 6530c7e.
   * @returns the snapshot's id
   */
  store(repository: string, key: string, tags?: readonly string[]): string;
}

/** The server that was backed up, while it still runs. */
export interface RunningServer {
  sql(text: string, database?: string): string;
  /** Runs pg_receivewal up to the server's position. @returns that position, and the folder with the segments */
  receiveWal(): { readonly lsn: string; readonly wal: string };
}

export interface BackupOptions {
  /** Whether the cluster has data checksums, unlike those of earlier releases. @default true */
  readonly checksums?: boolean;
  /** Changes the server or its data folder before the base backup, which does not verify page checksums. */
  readonly beforeBackup?: (sql: RunningServer["sql"], pgdata: string) => void;
}

/**
 * Creates a backup of a real Postgres server.
 * @param folder must be accessible to the user postgres
 * @param afterBackup changes the server after its base backup
 */
export function makeBackup(
  folder: string,
  afterBackup?: (server: RunningServer) => void,
  { checksums = true, beforeBackup }: BackupOptions = {},
): Backup {
  const server = join(folder, "server");
  const run = join(folder, "run", "alloc", "data");
  mkdirSync(run, { recursive: true });
  const socket = join(folder, "socket");
  for (const each of [server, socket, join(folder, "copy"), join(folder, "wal")]) {
    mkdirSync(each);
    if (asRoot) execFileSync("chown", ["postgres:postgres", each]);
    chmodSync(each, 0o700);
  }
  const objects = { "instance/u-1": "a model", "instance/u-2": "another model, ünïcode" };
  const rows = Object.entries(objects).map(
    ([key, content], index) =>
      `('file${index}', ${index}, ` +
      `'${JSON.stringify({
        internalId: key.split("/")[1],
        storageKey: key.split("/")[1],
        sha256: createHash("sha256").update(content).digest("base64"),
        size: Buffer.byteLength(content),
        contentType: null,
      })}')`,
  );
  postgres("initdb", [
    "--pgdata",
    server,
    "--username=postgres",
    "--auth=trust",
    "--no-sync",
    ...(checksums ? ["--data-checksums"] : []),
  ]);
  postgres("pg_ctl", [
    "--pgdata",
    server,
    "--wait",
    "--silent",
    "--log",
    join(server, "log"),
    "--options",
    `-c listen_addresses= -c fsync=off -c max_connections=200 -k ${socket}`,
    "start",
  ]);
  const to = ["--host", socket, "--username=postgres"];
  const sql = (text: string, database = "tv_goldviewfx"): string =>
    postgres("psql", [...to, `--dbname=${database}`, "-qAt", "--set=ON_ERROR_STOP=1"], text).trim();
  try {
    for (const database of ["gvfx", "tv_goldviewfx"]) postgres("createdb", [...to, database]);
    sql(`${SCHEMA}INSERT INTO documents_1 VALUES ${rows.join(", ")};`);
    sql("SELECT pg_create_physical_replication_slot('stream', true)");
    beforeBackup?.(sql, server);
    postgres("pg_basebackup", [
      ...to,
      "--pgdata",
      join(folder, "copy"),
      "--wal-method=stream",
      "--checkpoint=fast",
      "--no-verify-checksums",
      "--manifest-checksums=SHA256",
      "--no-sync",
    ]);
    afterBackup?.({
      sql,
      receiveWal() {
        const [lsn, last] = sql("SELECT lsn, lsn - 1 FROM pg_current_wal_flush_lsn() AS lsn").split("|");
        const wal = join(folder, "wal");
        postgres("pg_receivewal", [...to, "--slot=stream", `--directory=${wal}`, `--endpos=${last}`, "--no-loop"]);
        return { lsn, wal };
      },
    });
  } finally {
    postgres("pg_ctl", ["--pgdata", server, "--wait", "--silent", "--mode=immediate", "stop"]);
  }
  cpSync(join(folder, "copy"), join(run, "postgres"), { recursive: true });
  const version = readFileSync(join(run, "postgres", "PG_VERSION"), "utf8").trim();
  const identifier = /Database system identifier: +(\d+)/.exec(postgres("pg_controldata", [join(folder, "copy")]))![1];
  for (const [key, content] of Object.entries(objects)) {
    mkdirSync(join(run, "objects", "convex-files", "instance"), { recursive: true });
    writeFileSync(join(run, "objects", "convex-files", key), content);
  }
  mkdirSync(join(run, "cluster"));
  writeFileSync(join(run, "cluster", "nomad.snap"), "a snapshot of Nomad");
  return {
    root: join(folder, "run"),
    objects,
    seal: () => seal(run, version, identifier),
    store(repository, key, tags = []) {
      const parts = readdirSync(run).map((part) => `alloc/data/${part}`);
      return storeSnapshot(repository, key, join(folder, "run"), parts, ["gvfx", ...tags]);
    },
  };
}

/**
 * Stores files as a restic snapshot.
 * @param paths relative to `root`; restic keeps them unchanged, so the snapshot has the job's paths
 * @returns the snapshot's id
 */
export function storeSnapshot(
  repository: string,
  key: string,
  root: string,
  paths: readonly string[],
  tags: readonly string[],
): string {
  const restic = (...args: string[]): string =>
    execFileSync("restic", ["--no-cache", ...args], {
      cwd: root,
      encoding: "utf8",
      env: { PATH: process.env.PATH, RESTIC_REPOSITORY: repository, RESTIC_PASSWORD: key },
      stdio: ["ignore", "pipe", "pipe"],
    });
  if (!existsSync(join(repository, "config"))) createCheapRepository(repository, key);
  const printed = restic(
    "backup",
    "--json",
    "--quiet",
    "--host",
    "gvfx",
    ...tags.flatMap((tag) => ["--tag", tag]),
    ...paths,
  );
  const short = (JSON.parse(printed.trim().split("\n").at(-1)!) as { snapshot_id: string }).snapshot_id;
  return readdirSync(join(repository, "snapshots")).find((id) => id.startsWith(short))!;
}

function filesBelow(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((path) =>
    statSync(join(folder, path)).isFile(),
  );
}

function seal(run: string, version: string, systemIdentifier: string): BackupManifest {
  const files = filesBelow(join(run, "postgres"));
  const keys = existsSync(join(run, "objects/convex-files"))
    ? filesBelow(join(run, "objects/convex-files")).sort()
    : [];
  const inventory = keys.map((key) => {
    const content = readFileSync(join(run, "objects/convex-files", key));
    return `${JSON.stringify({ bucket: "convex-files", key, size: content.length, sha256: sha256(content) })}\n`;
  });
  writeFileSync(join(run, "objects.jsonl"), inventory.join(""));
  const snap = readFileSync(join(run, "cluster/nomad.snap"));
  const now = new Date(Date.now() - 5_000).toISOString();
  const plain = plainManifest();
  const manifest: BackupManifest = {
    ...plain,
    startedAt: now,
    finishedAt: new Date().toISOString(),
    postgres: {
      ...plain.postgres,
      version: `${version}.0`,
      systemIdentifier,
      checkpointLsn: /CHECKPOINT LOCATION: (\S+)/.exec(readFileSync(join(run, "postgres/backup_label"), "utf8"))![1],
      endLsn: /"End-LSN": "(.+?)"/.exec(readFileSync(join(run, "postgres/backup_manifest"), "utf8"))![1],
      startedAt: now,
      finishedAt: now,
      files: files.length,
      bytes: files.reduce((sum, path) => sum + statSync(join(run, "postgres", path)).size, 0),
      manifestSha256: sha256(readFileSync(join(run, "postgres/backup_manifest"))),
    },
    objects: {
      "convex-files": {
        objects: keys.length,
        bytes: keys.reduce((sum, key) => sum + statSync(join(run, "objects/convex-files", key)).size, 0),
        deletedSinceStart: 0,
        digest: sha256(inventory.join("")),
      },
    },
    cluster: { ...plain.cluster, nomad: { taken: true, bytes: snap.length, sha256: sha256(snap) } },
  };
  writeFileSync(join(run, "manifest.json"), JSON.stringify(manifest));
  return manifest;
}
