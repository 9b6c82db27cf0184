/**
 * Tests the physical backup against a real Postgres: roles, access rules, the copy, its verification, and starting a
 * server from it.
 */
import { spawnSync } from "node:child_process";
import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { POSTGRES_BASE_BACKUP_SCRIPT } from "../../../constructs/jobs/backup-scripts";
import { BACKUP_ROLE } from "../../../constructs/jobs/postgres";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { POSTGRES_PATH, postgresMissing, PostgresServer } from "./support/postgres-server";
import { RunFolder } from "./support/run-folder";

describeUnless(postgresMissing(), "the Postgres base backup", () => {
  let server: PostgresServer;
  let folder: RunFolder;

  beforeAll(async () => {
    server = await PostgresServer.create();
    server.createRoles({
      CONVEX_DB_PASSWORD: "convex secret's",
      APP_DB_PASSWORD: "app-secret",
      BACKUP_DB_PASSWORD: "backup-secret",
    });
    server.sql(
      "CREATE TABLE documents (id int, body bytea); INSERT INTO documents SELECT n, decode(md5(n::text), 'hex') FROM generate_series(1, 5000) n",
      "tv_goldviewfx",
    );
  });
  afterAll(() => server?.destroy());
  beforeEach(() => {
    folder = new RunFolder();
  });
  afterEach(() => folder.remove());

  const dump = (env: Readonly<Record<string, string>> = {}) =>
    folder.runScript("bash", POSTGRES_BASE_BACKUP_SCRIPT, {
      PATH: POSTGRES_PATH,
      POSTGRES_SERVER: `host=127.0.0.1 port=${server.port} user=${BACKUP_ROLE}`,
      BACKUP_DB_PASSWORD: "backup-secret",
      RESERVE_MIB: "1",
      ...env,
    });
  const connect = (user: string, password: string, database: string) =>
    spawnSync("psql", ["-h", "127.0.0.1", "-p", String(server.port), "-U", user, "-d", database, "-c", "select 1"], {
      env: { PATH: POSTGRES_PATH, PGPASSWORD: password },
      encoding: "utf8",
    });

  test("a Postgres server started from it has every row as of the recorded recovery point", async () => {
    const image = `postgres@sha256:${"a".repeat(64)}`;
    const result = dump({ POSTGRES_IMAGE: image });
    expect(result).toMatchObject({
      status: 0,
      stdout: expect.stringMatching(/database: \d+ KiB of Postgres \d+\.\d+, verified/),
    });
    expect(result.stdout + result.stderr).not.toContain("backup-secret");
    const facts = Object.fromEntries(
      folder
        .readStep("dumped")!
        .trim()
        .split("\n")
        .map((line) => line.split("=") as [string, string]),
    );
    expect(facts).toEqual({
      version: server.sql("show server_version").split(" ")[0],
      systemIdentifier: server.sql("select system_identifier from pg_control_system()"),
      timeline: "1",
      checkpointLsn: expect.stringMatching(/^[0-9A-F]+\/[0-9A-F]+$/),
      endLsn: expect.stringMatching(/^[0-9A-F]+\/[0-9A-F]+$/),
      startedAt: expect.stringMatching(/Z$/),
      finishedAt: expect.stringMatching(/Z$/),
      files: expect.stringMatching(/^\d{3,}$/),
      bytes: expect.stringMatching(/^\d{7,}$/),
      manifestSha256: expect.stringMatching(/^[0-9a-f]{64}$/),
      image,
      collation: expect.stringMatching(/^(glibc \d+\.\d+|musl)$/),
    });
    expect(folder.readStep("failed")).toBeUndefined();

    const copy = join(server.root, "copy");
    cpSync(join(folder.data, "postgres"), copy, { recursive: true });
    const restored = await server.startOnFolder(copy);
    try {
      const digest = "select count(*), md5(string_agg(body::text, '' order by id)) from documents";
      expect(restored.sql(digest, "tv_goldviewfx")).toBe(server.sql(digest, "tv_goldviewfx"));
      expect(
        restored.sql("select string_agg(rolname, ' ' order by rolname) from pg_roles where rolname !~ '^pg_'"),
      ).toBe("convex gvfx gvfx_backup postgres");
    } finally {
      await restored.stop();
    }
  });

  test("is skipped if the backup run's plan file asks for none, and fails if free disk space is below the plan's reserve", () => {
    folder.write("steps/plan", "backup=stream\nreserveMib=1\n");
    expect([dump({ AWAIT_PLAN: "yes" }).status, existsSync(join(folder.data, "postgres"))]).toEqual([0, false]);
    folder.write("steps/plan", "backup=base\nreserveMib=999999999\n");
    expect(dump({ AWAIT_PLAN: "yes" })).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("999999999 MiB are reserved"),
    });
  });

  test("the backup role can take a base backup but read no database; other roles cannot take one", () => {
    expect(connect(BACKUP_ROLE, "backup-secret", "tv_goldviewfx")).toMatchObject({
      status: 2,
      stderr: expect.stringContaining("pg_hba.conf rejects connection"),
    });
    expect(connect("convex", "convex secret's", "tv_goldviewfx").status).toBe(0);
    const stolen = dump({
      POSTGRES_SERVER: `host=127.0.0.1 port=${server.port} user=convex`,
      BACKUP_DB_PASSWORD: "convex secret's",
    });
    expect(stolen).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("no pg_hba.conf entry for replication connection"),
    });
    expect(
      server.sql(
        `select rolsuper, rolcreatedb, rolcreaterole, rolreplication from pg_roles where rolname = '${BACKUP_ROLE}'`,
      ),
    ).toBe("f|f|f|t");
  });

  test("the script that creates the Postgres roles can be run again, and applies a changed password of the backup role", () => {
    server.createRoles({
      CONVEX_DB_PASSWORD: "convex secret's",
      APP_DB_PASSWORD: "app-secret",
      BACKUP_DB_PASSWORD: "changed",
    });
    expect(dump()).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/does not respond to the backup's role.*password authentication failed/),
    });
    expect(folder.readStep("failed")).toMatch(/^database: Postgres does not respond/);
    expect(dump({ BACKUP_DB_PASSWORD: "changed" }).status).toBe(0);
    expect(folder.readStep("failed")).toBeUndefined();
    server.createRoles({
      CONVEX_DB_PASSWORD: "convex secret's",
      APP_DB_PASSWORD: "app-secret",
      BACKUP_DB_PASSWORD: "backup-secret",
    });
  });

  /** Replaces one program with a Bash script, and returns the environment that puts the script first in PATH. */
  function stubProgram(program: string, text: string): Readonly<Record<string, string>> {
    const bin = join(folder.root, "bin");
    mkdirSync(bin, { recursive: true });
    writeFileSync(join(bin, program), `#!/bin/bash\n${text}\n`);
    chmodSync(join(bin, program), 0o755);
    return { PATH: `${bin}:${POSTGRES_PATH}` };
  }

  test("refuses an older pg_basebackup before starting it, and gives the fix", () => {
    const { status, stderr } = dump(
      stubProgram("pg_basebackup", 'echo "pg_basebackup (PostgreSQL) 12.4 (Debian 12.4-1)"'),
    );
    expect([status, stderr]).toEqual([
      1,
      expect.stringMatching(
        /pg_basebackup 12\.4 is older than the server \(\d+\.\d+\) and cannot back it up\. Fix: give .* the same image \(images\.lock\.json, postgres\)/,
      ),
    ]);
    expect(folder.readStep("dumped")).toBeUndefined();
  });

  test("fails with the file's name, and is not recorded as done, if a Postgres file was corrupted in transit", () => {
    const { status, stderr } = dump(
      stubProgram(
        "pg_verifybackup",
        `folder=\${@: -1}; printf x | dd of="$folder/PG_VERSION" conv=notrunc status=none; PATH=${POSTGRES_PATH} exec pg_verifybackup "$@"`,
      ),
    );
    expect([status, stderr]).toEqual([
      1,
      expect.stringMatching(/the copy of Postgres is not what the server sent: .*PG_VERSION/),
    ]);
    expect([folder.readStep("dumped"), folder.readStep("failed")]).toEqual([
      undefined,
      expect.stringContaining("PG_VERSION"),
    ]);
  });

  test("fails if the copied data lacks its write-ahead log", () => {
    const { status, stderr } = dump(
      stubProgram(
        "pg_verifybackup",
        `folder=\${@: -1}; rm -f "$folder"/pg_wal/0*; PATH=${POSTGRES_PATH} exec pg_verifybackup "$@"`,
      ),
    );
    expect([status, stderr]).toEqual([1, expect.stringContaining("the copy of Postgres is not what the server sent")]);
  });

  test("a disk that fills up aborts the copy and removes it; on a full disk no copy starts", () => {
    const counter = join(folder.root, "asked");
    const full = (after: number) =>
      stubProgram(
        "df",
        `echo >>${counter}; echo head; [ $(wc -l <${counter}) -gt ${after} ] && echo /dev/sda 1 1 5 1% / || echo /dev/sda 1 1 99999999 1% /`,
      );
    const slow = stubProgram(
      "pg_basebackup",
      `[ "$1" = --version ] || sleep 5; PATH=${POSTGRES_PATH} exec pg_basebackup "$@"`,
    );
    expect(dump({ ...slow, ...full(2) })).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/pg_basebackup: only 0 MiB are free .*free disk space on this node/),
    });
    expect([existsSync(join(folder.data, "postgres")), folder.readStep("dumped")]).toEqual([false, undefined]);
    expect(dump(full(0)).stderr).toContain("not enough disk space for a copy of Postgres: only 0 MiB are free");
  });

  test("fails, naming the corrupt data page, if a byte of a row has changed, and succeeds once that page is repaired", async () => {
    const path = server.sql("SELECT pg_relation_filepath('documents')", "tv_goldviewfx");
    const file = join(server.data, path);
    await server.stop();
    spawnSync("pg_checksums", ["--enable", "--no-sync", server.data], { env: { PATH: POSTGRES_PATH } });
    const intact = readFileSync(file);
    writeFileSync(
      file,
      intact.map((byte, at) => (at === 3 * 8192 - 10 ? byte ^ 1 : byte)),
    );
    await server.start();
    expect([dump().status, folder.readStep("dumped")]).toEqual([1, undefined]);
    expect(folder.readStep("failed")).toMatch(
      new RegExp(`corrupt .* block 2 of ${path}\\).* Fix: docs/guides/maintenance`),
    );
    writeFileSync(file, intact);
    expect(dump().status).toBe(0);
  });

  test("fails with an explanation if Postgres is unreachable or pg_basebackup times out", () => {
    expect(dump({ POSTGRES_SERVER: `host=127.0.0.1 port=1 user=${BACKUP_ROLE}` }).stderr).toMatch(
      /does not respond to the backup's role.*: /,
    );
    expect(
      dump({
        ...stubProgram(
          "pg_basebackup",
          'if [ "$1" = --version ]; then echo "pg_basebackup (PostgreSQL) 99.0"; else exec sleep 30; fi',
        ),
        STEP_SECONDS: "1",
      }).stderr,
    ).toContain("pg_basebackup: timed out after 1 s");
  });
});
