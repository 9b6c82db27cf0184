/** A whole restore with a real Postgres and a real restic; the container engine, MinIO's client and ssh are doubles. */
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { spawnSync } from "node:child_process";
import { Command } from "commander";
import {
  chmodSync,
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
import { UNPINNED_IMAGES } from "../../../contracts/images";
import { port } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { silentProgress } from "../../../scripts/command/progress";
import type { RestoreClients } from "../../../scripts/data/restore/restore-access";
import { restoreCommands } from "../../../scripts/data/restore/command";
import type { RestoreReport } from "../../../scripts/data/restore/actions/report";
import { HAS_RESTIC, makeBackup, POSTGRES_BIN, type Backup } from "./support/backup-fixture";
import { HALTED } from "../../trading/support/observed";
import { environment } from "../../jobs/support/example-environment";

const missing = !POSTGRES_BIN ? " (skipped: no Postgres server here)" : !HAS_RESTIC ? " (skipped: no restic here)" : "";
const KEY = "the-key-of-the-backups";
const ROOT_PASSWORD = "the-password-of-minio";
const HOST_KEY = "ssh-ed25519 AAAA";
const UNDO = ["--undo", "--confirm", "production"];
const DISCARD = ["--discard-old", "--confirm", "production"];

jest.setTimeout(300_000);

let folder: string;
let backup: Backup;
let env: Environment;
let access: RestoreClients;
let running: string[];
/** Backup runs that are in progress during the restore. */
let backupRuns: string[];
/** Jobs that are stopped. */
let stopped: Set<string>;
/** Counts the commands, so that each gets a distinct timestamp. */
let commands = 0;
const root = (node: string): string => join(folder, node);

(missing ? describe.skip : describe)(`a restore${missing}`, () => {
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-restore-"));
    chmodSync(folder, 0o755);
    backup = makeBackup(folder);
    backup.seal();
    const programs = join(folder, "programs");
    mkdirSync(programs);
    for (const [name, double] of [
      ["docker", "docker.mjs"],
      ["mc", "mc.sh"],
      ["mktemp", "mktemp.sh"],
      ["ssh", "ssh.sh"],
    ])
      symlinkSync(join(__dirname, "doubles", double), join(programs, name));
    env = { ...environment, nodes: environment.nodes.map((node) => ({ ...node, volumesRoot: root(node.name) })) };
    running = [];
    access = {
      images: UNPINNED_IMAGES,
      recordHalt: async () => undefined,
      haltTrading: async () => HALTED,
      references: ["restic", "postgres", "minio", "mc"],
      machine: (name) => ({ name, user: "root", host: "127.0.0.1", port: port(22), hostKey: HOST_KEY }),
      repository: async (from) => ({
        image: "restic",
        key: KEY,
        place: { kind: "local", volumesRoot: root(from.kind === "local" ? from.node : "none") },
      }),
      objectstore: async () => ({ rootUser: "root", rootPassword: ROOT_PASSWORD }),
      jobs: () => ({
        facts: async () =>
          ["gvfx-postgres", "gvfx-objectstore", "gvfx-convex", "gvfx-api", "gvfx-worker"].map((id) => ({
            id,
            state: stopped.has(id) ? ("stopped" as const) : ("running" as const),
            node: /api|worker/.test(id) ? undefined : "server-1",
          })),
        stop: async (id) => (stopped.add(id), void running.push(`stop ${id}`)),
        start: async (id) => (stopped.delete(id), void running.push(`start ${id}`)),
        stopBackups: async () => (running.push(...backupRuns.map((id) => `stop ${id}`)), backupRuns),
      }),
      sshVariables: { PATH: `${programs}:${process.env.PATH}`, DOCKER_DOUBLE: join(folder, "engine"), POSTGRES_BIN },
    };
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  beforeEach(() => {
    for (const each of ["server-1", "server-2", "engine", "reports"]) {
      rmSync(root(each), { recursive: true, force: true });
      mkdirSync(root(each), { recursive: true });
    }
    running.length = 0;
    backupRuns = [];
    stopped = new Set();
  });
  afterEach(() => {
    process.exitCode = undefined;
    // A command line, which other users of a node can see, never contains a secret.
    const file = join(folder, "engine", "calls");
    const calls = existsSync(file) ? readFileSync(file, "utf8") : "";
    expect(calls).not.toMatch(new RegExp(`${KEY}|${ROOT_PASSWORD}`));
    expect(
      existsSync(join(folder, "engine", "containers")) ? readdirSync(join(folder, "engine", "containers")) : [],
    ).toEqual([]);
    const log = join(folder, "engine", "temporary");
    const created = (existsSync(log) && readFileSync(log, "utf8").match(/^\/dev\/shm\/.*/gm)) || [];
    if (calls.includes("restic")) expect(created).not.toEqual([]);
    expect(created.filter((path) => existsSync(path))).toEqual([]);
  });

  /** Runs the Docker double and returns its exit status. */
  const docker = (words: string, more: readonly string[] = []): number | null =>
    spawnSync("docker", [...words.split(" "), ...more], { env: { ...access.sshVariables }, stdio: "ignore" }).status;
  const store = (): string => backup.store(join(root("server-2"), "gvfx-backup", "restic"), KEY);

  async function gvfx(...args: string[]) {
    process.exitCode = undefined;
    commands++;
    const said: string[] = [];
    const errorOutput: string[] = [];
    const program = new Command();
    for (const command of restoreCommands(() => env, {
      variables: {},
      access: () => access,
      progress: silentProgress,
      reports: root("reports"),
      now: () => new Date(Date.now() + commands * 2_000),
      write: (text) => void said.push(text),
      // This test has no Consul, so the warning about unreadable claims is expected.
      logError: (text) => void (text.startsWith("the claims cannot be read") || errorOutput.push(text)),
    }))
      program.addCommand(command);
    await parsed(program, args, (text) => void errorOutput.push(text));
    return { code: process.exitCode, said: said.join("\n"), errorOutput: errorOutput.join("\n") };
  }
  /**
   * Compares the output with the transcript. The app data's hashes and counts are fixed; Postgres' own depend on its
   * version.
   */
  const transcript = (
    name: string,
    args: readonly string[],
    { code, said, errorOutput }: Awaited<ReturnType<typeof gvfx>>,
    id: string,
    scene = "",
  ): void => {
    const changing = [
      [id.slice(0, 8), "0123abcd"],
      [root("reports"), ".gvfx"],
      [root("server-1"), "/srv/gvfx"],
      [/\d{8}T\d{6}Z/g, "‹time›"],
      [/\d{4}-\d\d-\d\dT[\d:]+Z/g, "‹the date, the time›"],
      [/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "‹time›"],
      [/\b(\d+ min( \d+ s)?|\d+\.\d s)(?= old|  ‹the date)/g, "‹n›"],
      [/ age +/g, " age  "],
      [/ Postgres +objects/g, " Postgres  objects"],
      [/^lag +\d+ min( \d+ s)?/gm, "lag ‹n› s"],
      [/ +[\d.]+ s\b/g, " ‹n› s"],
      [/\b1\d\.0, [\d.]+ MiB/g, "‹version›, ‹size›"],
      [/Postgres 1\d\.0/g, "Postgres ‹version›"],
      [/\d+ files/g, "‹n› files"],
    ] as const;
    expectTranscript(`data ${name}`, args, { written: said, errorOutput, status: code }, changing, scene);
  };
  /** Runs `gvfx data restore` and compares its output with a scene of the transcript. */
  const restores = async (scene: string, args: readonly string[] = [], id = "01234567"): Promise<void> =>
    transcript("restore", args, await gvfx("restore", ...args), id, scene);
  const report = (text: string): RestoreReport => JSON.parse(text) as RestoreReport;

  test("data backups lists the stored backups with their contents, and data restore refuses an unknown snapshot id", async () => {
    mkdirSync(join(root("server-2"), "gvfx-backup"), { recursive: true });
    const id = store();
    const listed = await gvfx("backups");
    expect(listed.code).toBe(0);
    transcript("backups", [], listed, id);
    await restores("no such backup", ["--snapshot", "ffff"], id);
  });

  test("a rehearsal verifies every count and hash on the backup node, and leaves nothing behind", async () => {
    mkdirSync(join(root("server-2"), "gvfx-backup"), { recursive: true });
    const id = store();
    const { code, said, errorOutput } = await gvfx("restore", "--rehearse", "--json");
    expect({ code, errorOutput }).toEqual({ code: 0, errorOutput: "" });
    expect(report(said)).toMatchObject({
      verdict: "proven",
      mode: "rehearse",
      snapshot: id,
      from: "server-2",
      target: "server-2",
      layout: "double",
      references: 2,
      problems: [],
    });
    expect(report(said).convex).toEqual([
      { name: "_storage", rows: 2, hash: expect.stringMatching(/^[0-9a-f]{32}$/) },
      { name: "bingx_trades", rows: 500, hash: expect.stringMatching(/^[0-9a-f]{32}$/) },
    ]);
    expect(readdirSync(root("server-2"))).toEqual(["gvfx-backup"]);
    expect(
      readdirSync(root("reports") + "/production/data/restore").map((file) => file.replace(/^\d{8}T\d{6}Z-/, "")),
    ).toEqual(["rehearse.json", "rehearse.txt"]);
  });

  test("a backup is restored beside the live data and then in place, --undo brings the old data back, and --discard-old deletes the leftovers", async () => {
    mkdirSync(join(root("server-2"), "gvfx-backup"), { recursive: true });
    const id = store();
    for (const volume of ["gvfx-postgres", "gvfx-objectstore"]) {
      mkdirSync(join(root("server-1"), volume));
      writeFileSync(join(root("server-1"), volume, "old"), "old data");
    }
    expect((await gvfx("restore")).code).toBe(0);
    expect(readFileSync(join(root("server-1"), `gvfx-restore-${id.slice(0, 8)}`, "gvfx-restore"), "utf8")).toBe(
      "proven\n",
    );
    await restores("restored beside before", [], id);
    await restores("in place without --confirm", ["--in-place"], id);
    expect(running).toEqual([]);

    backupRuns = ["gvfx-backup/periodic-1"];
    const inPlace = ["--in-place", "--confirm", "production"];
    const restored = await gvfx("restore", ...inPlace);
    expect(restored.code).toBe(0);
    transcript("restore", inPlace, restored, id);
    const upAndDown = [
      "stop gvfx-backup/periodic-1",
      "stop gvfx-worker",
      "stop gvfx-api",
      "stop gvfx-convex",
      "stop gvfx-objectstore",
      "stop gvfx-postgres",
      "start gvfx-postgres",
      "start gvfx-objectstore",
      "start gvfx-convex",
    ];
    expect(running).toEqual(upAndDown);
    expect([...stopped]).toEqual(["gvfx-worker", "gvfx-api"]);
    backupRuns = [];
    running.length = 0;
    await restores("started again", ["--start", "--yes"]);
    expect(running.slice(-2)).toEqual(["start gvfx-api", "start gvfx-worker"]);
    running.length = 0;
    docker("run --detach --name live --network none --env PGDATA=/data/pgdata", [
      ...["--volume", `${join(root("server-1"), "gvfx-postgres")}:/data`],
      ...["postgres", "postgres", "-c", "listen_addresses="],
    ]);
    try {
      const answers = () => docker("exec live psql --username=postgres --command", ["select 1"]) === 0;
      for (let requested = 0; requested < 1_000 && !answers(); requested++);
      const counted = await gvfx("fingerprint");
      expect(counted.code).toBe(0);
      transcript("fingerprint", [], counted, id);
    } finally {
      docker("rm live");
    }
    expect(existsSync(join(root("server-1"), "gvfx-postgres/pgdata/PG_VERSION"))).toBe(true);
    expect(readFileSync(join(root("server-1"), "gvfx-objectstore/convex-files/instance/u-1"), "utf8")).toBe(
      backup.objects["instance/u-1"],
    );
    const kept = () =>
      readdirSync(root("server-1"))
        .sort()
        .map((name) => name.replace(/\d{8}T\d{6}Z$/, "*"));
    expect(kept()).toEqual([
      "gvfx-objectstore",
      "gvfx-objectstore.before-restore-*",
      "gvfx-postgres",
      "gvfx-postgres.before-restore-*",
    ]);

    await restores("undone", UNDO);
    expect(running).toEqual(upAndDown.slice(1));
    expect([...stopped]).toEqual(["gvfx-worker", "gvfx-api"]);
    expect(readFileSync(join(root("server-1"), "gvfx-postgres/old"), "utf8")).toBe("old data");
    expect(kept()).toEqual([
      "gvfx-objectstore",
      "gvfx-objectstore.undone-*",
      "gvfx-postgres",
      "gvfx-postgres.undone-*",
    ]);
    running.length = 0;
    await restores("nothing to undo", UNDO);
    expect(running).toEqual([]);

    await restores("discarded without --confirm", ["--discard-old"]);
    await restores("discarded", DISCARD);
    expect(kept()).toEqual(["gvfx-objectstore", "gvfx-postgres"]);
    expect(readFileSync(join(root("server-1"), "gvfx-objectstore/old"), "utf8")).toBe("old data");
  });

  describe("an in-place restore that was interrupted between swapping the two volumes", () => {
    const at = (...path: string[]): string => join(root("server-1"), ...path);
    // Simulates a kill after the first volume: Postgres has the restored data, and the object store the old data.
    beforeEach(() => {
      for (const path of [
        "gvfx-postgres/new",
        "gvfx-postgres.before-restore-T1/old",
        "gvfx-objectstore/old",
        "gvfx-restore-01234567/volumes/gvfx-objectstore/new",
      ]) {
        mkdirSync(at(path, ".."), { recursive: true });
        writeFileSync(at(path), "");
      }
      writeFileSync(at("gvfx-restore-01234567/gvfx-restore"), "proven\n");
      writeFileSync(at("gvfx-restore-01234567/stamp"), "T1\n");
    });

    test("makes --start and --discard-old refuse, so no job starts on mixed data and no old data is deleted", async () => {
      await restores("started half in place", ["--start"]);
      expect(running).toEqual([]);
      await restores("discarded half in place", DISCARD);
      expect(existsSync(at("gvfx-postgres.before-restore-T1/old"))).toBe(true);
    });

    test("is reverted by --undo, which moves the restored volume back into the verified restore folder", async () => {
      expect(await gvfx("restore", ...UNDO)).toMatchObject({ code: 0, errorOutput: "" });
      expect([
        existsSync(at("gvfx-postgres/old")),
        existsSync(at("gvfx-objectstore/old")),
        existsSync(at("gvfx-restore-01234567/volumes/gvfx-postgres/new")),
        existsSync(at("gvfx-restore-01234567/stamp")),
      ]).toEqual([true, true, true, false]);
    });

    test("blocks another restore while it is half done", async () => {
      mkdirSync(join(root("server-2"), "gvfx-backup"), { recursive: true });
      store();
      await restores("another one half in place", ["--in-place", "--confirm", "production"]);
    });

    test("if --undo then fails, it restarts the jobs that it stopped only if it certainly renamed no volume", async () => {
      rmSync(at("gvfx-restore-01234567"), { recursive: true });
      mkdirSync(at("gvfx-objectstore.before-restore-T1"));
      // The last job does not stop.
      const { jobs } = access;
      const busy = access.jobs();
      access = {
        ...access,
        jobs: () => ({
          ...busy,
          stop: async (id) =>
            id === "gvfx-postgres" ? Promise.reject(new Error("still runs")) : busy.stop(id, undefined as never),
        }),
      };
      await restores("an undo that could not begin", UNDO);
      expect(running.slice(-2)).toEqual(["start gvfx-worker", "start gvfx-api"].sort());
      running.length = 0;
      writeFileSync(at(".gvfx-restore-undo"), "U1 T1\n");
      await restores("an undo that broke off", UNDO);
      expect(running.filter((line) => line.startsWith("start"))).toEqual([]);
      access = { ...access, jobs };
    });
  });

  describe("deliberately damaged backups", () => {
    const file = (path: string): string => join(backup.root, "alloc/data", path);
    /** Changes one file of the backup, stores the backup, and reverts the file. */
    async function rehearseWith(path: string, change: (content: Buffer) => Buffer | undefined, sealed: boolean) {
      mkdirSync(join(root("server-2"), "gvfx-backup"), { recursive: true });
      const content = readFileSync(file(path));
      const changed = change(content);
      if (changed) writeFileSync(file(path), changed);
      else rmSync(file(path));
      if (sealed) backup.seal();
      try {
        store();
      } finally {
        writeFileSync(file(path), content);
        backup.seal();
      }
      return gvfx("restore", "--rehearse", "--json");
    }

    test("a restore rehearsal fails if one byte of a Postgres file differs from the backup manifest", async () => {
      const { code, said } = await rehearseWith(
        "postgres/global/pg_control",
        (content) => Buffer.concat([content.subarray(0, -1), Buffer.from([content.at(-1)! ^ 1])]),
        true,
      );
      expect(code).toBe(1);
      expect(report(said)).toMatchObject({
        verdict: "not proven",
        problems: [expect.stringMatching(/postgres\/global\/pg_control /)],
      });
    });

    test("a restore rehearsal fails if a row refers to a stored file that is missing from the backup", async () => {
      const { code, said } = await rehearseWith("objects/convex-files/instance/u-2", () => undefined, true);
      expect(code).toBe(1);
      expect(report(said)).toMatchObject({
        verdict: "not proven",
        problems: [expect.stringMatching(/file1 .*_storage.*convex-files\/u-2/)],
      });
    });

    test("a restore rehearsal fails if an object's content differs from the backup's object inventory", async () => {
      const { code, said } = await rehearseWith(
        "objects/convex-files/instance/u-1",
        () => Buffer.from("b model"),
        false,
      );
      expect(code).toBe(1);
      expect(report(said).problems).toEqual([expect.stringMatching(/objects\/convex-files\/instance\/u-1 /)]);
    });

    test("a restore rehearsal fails if the backup lacks WAL that Postgres needs to become consistent", async () => {
      const wal = readdirSync(file("postgres/pg_wal")).find((name) => /^[0-9A-F]{24}$/.test(name))!;
      const { code, said } = await rehearseWith(`postgres/pg_wal/${wal}`, () => undefined, true);
      expect(code).toBe(1);
      expect(report(said)).toMatchObject({
        verdict: "not proven",
        problems: [expect.stringMatching(/FATAL.*checkpoint record/)],
      });
    });

    test("a restore rehearsal reports that the key does not open the backup repository", async () => {
      mkdirSync(join(root("server-2"), "gvfx-backup"), { recursive: true });
      backup.store(join(root("server-2"), "gvfx-backup", "restic"), "another key");
      await restores("another key than the repository's", ["--rehearse"]);
    });
  });
});
