/** Runs the nodes' scripts on this machine, against a real Postgres and MinIO, with doubles of ssh and docker. */
import { hash } from "node:crypto";
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { STREAMS_FOLDER } from "../../../contracts/backup-stream";
import { connectToPlatformStorage, type PlatformStorage } from "../../../migration/convex/platform-storage";
import type { Connection } from "../../../scripts/systems/connection";
import { environment as example } from "../../jobs/support/example-environment";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { isInstalled, MINIO_KEYS, MinioServer } from "../backup/support/minio-server";
import { POSTGRES_PATH, postgresMissing, PostgresServer } from "../backup/support/postgres-server";

jest.setTimeout(120_000);

const CONVEX_DATABASE = "tv_goldviewfx";
const missing = postgresMissing() ?? (["minio", "mc"].every(isInstalled) ? undefined : "minio or mc is not on PATH");

describeUnless(missing, "managing the storage of the platform's Convex", () => {
  const minio = new MinioServer(100);
  let postgres: PostgresServer;
  let root: string;
  let storage: PlatformStorage;

  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: 0o755 });
  };
  const startContainer = (name: string, namespace: string, job: string, task: string, more = ""): void =>
    write(
      `containers/${name}`,
      `NOMAD_NAMESPACE=${namespace}\nNOMAD_JOB_NAME=${job}\nNOMAD_TASK_NAME=${task}\n${more}`,
    );
  const convexTables = (): string =>
    postgres.sql("SELECT count(*) FROM pg_tables WHERE schemaname = 'public'", CONVEX_DATABASE);

  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), "gvfx-storage-"));
    [postgres] = await Promise.all([PostgresServer.create(), minio.create()]);
    postgres.createRoles({ CONVEX_DB_PASSWORD: "c", APP_DB_PASSWORD: "a", BACKUP_DB_PASSWORD: "b" });
    postgres.sql(
      "SET ROLE convex; CREATE TABLE indexes AS SELECT md5(n::text) FROM generate_series(1, 300000) n",
      CONVEX_DATABASE,
    );
    postgres.sql("SET ROLE gvfx; CREATE TABLE orders AS SELECT 1 AS id", "gvfx");
    await minio.write("PUT", "convex-files/instance/model", { body: "weights" });
    for (const volume of ["gvfx-postgres", "gvfx-objectstore", "gvfx-backup"]) write(`${volume}/file`, "x");
    write("bin/sudo", "#!/bin/sh\nexit 1\n");
    for (const [name, source] of [
      ["ssh", "../restore/doubles/ssh.sh"],
      ["docker", "docker-double.sh"],
    ]) {
      copyFileSync(join(__dirname, source), join(root, "bin", name));
      chmodSync(join(root, "bin", name), 0o755);
    }
    const { MINIO_ROOT_USER: user, MINIO_ROOT_PASSWORD: password } = MINIO_KEYS;
    startContainer(
      "minio",
      example.nomad.namespace,
      "gvfx-objectstore",
      "minio",
      `MINIO_ROOT_USER=${user}\nMINIO_ROOT_PASSWORD=${password}\n`,
    );
    startContainer("foreign", "other", "gvfx-convex", "convex");
    storage = connectToPlatformStorage({
      env: {
        ...example,
        nodes: example.nodes.map((node) => ({ ...node, volumesRoot: root })),
        nomad: { ...example.nomad, dataDir: root },
        dataPlane: { ...example.dataPlane, convexInstance: "tv-goldviewfx" },
      },
      variables: {
        PATH: `${root}/bin:${POSTGRES_PATH}`,
        CONTAINERS: `${root}/containers`,
        PGHOST: postgres.root,
        PGPORT: String(postgres.port),
        MINIO_URL: minio.url,
        MC_CONFIG_DIR: `${root}/mc`,
      },
      machine: (name: string) => ({ name, user: "nobody", host: "node.invalid", port: 22, hostKey: "none" }),
      nomad() {
        throw new Error("no token");
      },
    } as unknown as Connection);
  });
  afterAll(async () => {
    await Promise.all([postgres?.destroy(), minio.remove()]);
    rmSync(root, { recursive: true, force: true });
  });

  test("reports the free disk space and the sizes of Postgres and the object store, and fails if a volume's folder is missing", async () => {
    const { disks, postgresBytes, convexDatabaseBytes, objectBytes } = await storage.usage();
    expect(disks.postgres.fileSystem).toBe(disks.objectstore.fileSystem);
    expect(Math.min(disks.backup.freeBytes, objectBytes, postgresBytes - convexDatabaseBytes)).toBeGreaterThan(0);
    rmSync(join(root, "gvfx-backup"), { recursive: true });
    await expect(storage.usage()).rejects.toThrow(/gvfx-backup does not exist/);
    write("gvfx-backup/file", "x");
  });

  test("reads the WAL stream's state and the newest base backup, and requests a new base backup", async () => {
    expect(await storage.backupState()).toEqual({ now: expect.any(String) });
    const [older, newer] = ["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"];
    write("gvfx-backup/manifests/a.json", `${JSON.stringify({ startedAt: newer }, null, 2)}\n`);
    write("gvfx-backup/manifests/b.json", `${JSON.stringify({ startedAt: older }, null, 2)}\n`);
    write("gvfx-backup/stream/current", "s1\n");
    write("gvfx-backup/stream/s1/mark.json", JSON.stringify({ time: older, lsn: "0/1" }));
    expect(await storage.backupState()).toMatchObject({ stream: "s1", recoveryPoint: older, newestBase: newer });
    write("gvfx-backup/stream/s1/ended", "the slot was lost");
    expect((await storage.backupState()).stream).toBeUndefined();
    expect([await storage.requestBaseBackup(), existsSync(join(root, "gvfx-backup/base-due"))]).toEqual([
      "scheduled",
      true,
    ]);
  });

  test("import mode raises Postgres's max_wal_size and resets it afterwards, but does not change a value that the operator set", async () => {
    write(`gvfx-backup/${STREAMS_FOLDER}/file`, "");
    const cycle = async () => {
      const values = [];
      for (const on of [true, true, false]) {
        await storage.setImportMode(on);
        values.push(postgres.sql("SHOW max_wal_size"));
      }
      return values;
    };
    expect(await cycle()).toEqual(["8191MB", "8191MB", "1GB"]);
    postgres.sql("ALTER SYSTEM SET max_wal_size = '2GB'");
    expect(await cycle()).toEqual(["2GB", "2GB", "2GB"]);
  });

  test("resumes a partial upload of an export archive, and deletes the uploaded file if its checksum is wrong", async () => {
    const text = "rows ".repeat(2e6);
    write("export.zip", text);
    const keep = () => storage.keepArchive({ file: join(root, "export.zip"), sha256: hash("sha256", text) }, "m1.zip");
    write("gvfx-archive/m1.zip.partial", "other");
    await expect(keep()).rejects.toThrow("damaged");
    expect(readdirSync(join(root, "gvfx-archive"))).toEqual([]);
    write("gvfx-archive/m1.zip.partial", "rows ro");
    expect(await keep()).toHaveLength(2);
    expect(readFileSync(join(root, "gvfx-archive/m1.zip"), "utf8") === text).toBe(true);
  });

  test("refuses to erase Convex's data if the platform's Convex container is not running on the node", async () => {
    await expect(storage.eraseConvex()).rejects.toThrow(/no container of gvfx-convex/);
    expect(convexTables()).toBe("1");
  });

  test("erasing Convex frees its disk space, stops only the platform's Convex, keeps the app's database, and is repeatable", async () => {
    const before = (await storage.usage()).convexDatabaseBytes;
    for (let run = 0; run < 2; run++) {
      startContainer("convex", example.nomad.namespace, "gvfx-convex", "convex");
      expect(await storage.eraseConvex()).toBeUndefined();
      expect([convexTables(), readdirSync(join(root, "containers"))]).toEqual(["0", ["foreign", "minio"]]);
      postgres.sql("SET ROLE convex; CREATE TABLE documents (id int)", CONVEX_DATABASE);
    }
    expect((await storage.usage()).convexDatabaseBytes).toBeLessThan(before - 15e6);
    expect(postgres.sql("SELECT id FROM orders", "gvfx")).toBe("1");
    await expect(minio.write("GET", "convex-files/instance/model")).rejects.toThrow(/404/);
  });
});
