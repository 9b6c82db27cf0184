/**
 * The data node's side of the Postgres runbooks, from their text, with the job's start script in the real image.
 * Doubles: this machine is the data node, and Docker commands stand in for `gvfx exec` and Nomad.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { postgresJob, ROLE_SETUP_SCRIPT } from "../../constructs/jobs/postgres";
import { VOLUME_INIT_PERMIT_FILE } from "../../contracts/volumes";
import { checkPostgresImageCompatibility } from "../../scripts/deploy/postgres-image";
import { checkPostgresChecksumsAndCollation } from "../../scripts/health/doctor/checks/node-postgres";
import { postgresVersionFile } from "../../scripts/health/doctor/probe/plan";
import { commandsIn, GVFX } from "../e2e/support/runbook-text";
import { describeWithEngine, until } from "../lab/frontend/support/double-container";
import { environment, pinned } from "./support/example-environment";

const IMAGE = "postgres:17-bookworm";
/** Set it to a local image of another version to test a real upgrade. */
const NEW_IMAGE = process.env.GVFX_TEST_POSTGRES_IMAGE ?? IMAGE;
const SERVER = `postgres-test-${process.pid}`;
const GUIDE = "docs/guides/maintenance.md";
const ROWS = "SELECT count(*), md5(string_agg(pair, '' ORDER BY pair)) FROM trades";
/** Postgres takes the failure of any child process for a crash, and ends every session. */
const CRASH = /terminating any other active server processes/;

describeWithEngine("Postgres maintenance", [IMAGE], () => {
  const [task] = postgresJob(environment, pinned).group.tasks;
  let root: string, volume: string;
  let env = environment;

  const docker = (...args: string[]) => execFileSync("docker", args, { encoding: "utf8", stdio: "pipe" }).trim();
  const sh = (input: string) => execFileSync("sh", ["-s"], { input, encoding: "utf8", stdio: "pipe" }).trim();
  const onDataNode = async (script: string) => sh(script).split("\n");
  const inServer = (script: string) => docker("exec", SERVER, "bash", "-ec", script);
  const inVolume = (script: string) =>
    docker("run", "--rm", "--network=none", "-v", `${volume}:/v`, "-w", "/v", "--entrypoint=sh", IMAGE, "-ec", script);
  const sql = (text: string, database = "gvfx") =>
    docker("exec", SERVER, "psql", "-U", "postgres", "-qAtc", text, database);
  const awaitServer = () => until(() => inServer("pg_isready -h 127.0.0.1") !== "", "Postgres accepts connections");

  function launch(overrides: Record<string, string>, image = IMAGE): void {
    const variables = Object.entries({ ...task.env, POSTGRES_PASSWORD: "secret", ...overrides });
    docker(
      ...["run", "--detach", "--network=none", "--name", SERVER, "--entrypoint", task.entrypoint![0]],
      `--init=${task.init ?? false}`,
      ...["-v", `${volume}:${task.mount!.destination}`, "-v", `${root}/local:/local`],
      ...variables.map(([name, value]) => `--env=${name}=${value}`),
      ...[image, task.entrypoint![1], ...task.args!],
    );
  }
  async function start(image = IMAGE, GVFX_INITIALIZE = "no"): Promise<void> {
    launch({ GVFX_INITIALIZE }, image);
    await awaitServer();
  }
  const readLog = () => sh(`docker logs ${SERVER} 2>&1`);
  const awaitCollationFile = () => until(() => inServer('cat "$PGDATA/gvfx-collation"') !== "", "it is recorded");
  /** Waits until the start script's background work has ended, and Postgres has seen its exit status. */
  const awaitStartScript = () =>
    until(() => inServer("exec sh -c 'grep -sx bash /proc/*/comm; true'") === "", "it has ended");
  const stop = () => sh(`docker stop -t 60 ${SERVER} && docker rm ${SERVER}`);
  const createRoles = () =>
    inServer(
      `export PGUSER=postgres CONVEX_DATABASE=convex {CONVEX,APP,BACKUP}_DB_PASSWORD=secret\n${ROLE_SETUP_SCRIPT}`,
    );

  /** Returns the page's command that contains `words`, translated for the doubles. */
  const command = (page: string, words: string): string =>
    commandsIn(readFileSync(page, "utf8"))
      .find((text) => text.includes(words))!
      .replace(`${GVFX} exec gvfx-postgres --`, `docker exec ${SERVER}`)
      .replace(`${GVFX} exec DATA_NODE --`, process.getuid!() === 0 ? "" : "sudo -n")
      .replace(/^nomad job restart .*/, `docker restart -t 60 ${SERVER}`)
      .replace("VOLUMES_ROOT", root);

  function doctor() {
    const file = { state: "present", mode: 0o600, owner: "postgres", isFolder: false, size: 3 } as const;
    return checkPostgresChecksumsAndCollation(env, { files: new Map([[postgresVersionFile(env), file]]) }, onDataNode);
  }
  const review = () =>
    checkPostgresImageCompatibility(
      env,
      { from: IMAGE, to: IMAGE },
      { onDataNode, openRegistry: () => ({ imageVariables: async () => ({}) }) },
    );

  beforeAll(() => {
    root = mkdtempSync(join(tmpdir(), "gvfx-maintenance-"));
    volume = join(root, "gvfx-postgres");
    env = { ...environment, nodes: environment.nodes.map((node) => ({ ...node, volumesRoot: root })) };
    for (const folder of [volume, join(root, "local")]) mkdirSync(folder);
    for (const { destination, data } of task.templates!)
      if (destination.startsWith("local/")) writeFileSync(join(root, destination), data);
  });
  afterAll(() => {
    spawnSync("docker", ["rm", "--force", SERVER]);
    inVolume("rm -rf ./*");
    rmSync(root, { recursive: true });
  });

  test("a new database has data checksums, whether initializeEmptyVolumes or a first-boot permit file allowed its creation", async () => {
    await start(IMAGE, "yes");
    expect(sql("SHOW data_checksums", "postgres")).toBe("on");
    stop();
    inVolume(`rm -r pgdata; echo 9999999999 >${VOLUME_INIT_PERMIT_FILE}`);
    await start();
    // The start script records this in the background, up to a second after the server accepts connections.
    await awaitCollationFile();
    createRoles();
    expect(sql("SHOW data_checksums")).toBe("on");
    sql(`SET ROLE gvfx; CREATE TABLE trades (pair text PRIMARY KEY);
      INSERT INTO trades SELECT md5(n::text) FROM generate_series(1, 5000) n UNION SELECT 'CREATE ROLE postgres;'`);
  });

  test("the start script waits for a recovery of any length, and then records the collation version", async () => {
    stop();
    // Planted: a standby refuses connections as a recovery does, and each second of waiting takes no time.
    inVolume(
      "cd pgdata; rm gvfx-collation; gosu postgres touch standby.signal; echo hot_standby=off >>postgresql.conf",
    );
    launch({ "BASH_FUNC_sleep%%": "() { :; }" });
    await until(() => CRASH.test(readLog()) || readLog().split("not accepting").length > 100, "100 were refused");
    expect(readLog()).not.toMatch(CRASH);
    inServer("gosu postgres pg_ctl promote");
    await awaitCollationFile();
  });

  test("a query of the start script that fails, as during a shutdown, does not crash Postgres", async () => {
    stop();
    launch({ "BASH_FUNC_psql%%": '() { [[ $* != *datcollversion* ]] || return 2; command psql "$@"; }' });
    await awaitServer();
    await awaitStartScript();
    expect(readLog()).not.toMatch(CRASH);
  });

  test("the death of a process that an exec session has left behind does not crash Postgres", async () => {
    const orphan = inServer("sleep 60 >/dev/null 2>&1 & echo $!");
    inServer(`kill -KILL ${orphan}`);
    await until(() => inServer(`test ! -e /proc/${orphan} && echo reaped`) !== "", "the orphan is reaped");
    expect(readLog()).not.toMatch(CRASH);
  });

  test("doctor warns if data checksums are off; the runbook's commands enable them, except on a server that was not shut down cleanly", async () => {
    const page = "docs/runbooks/upgrade-postgres.md";
    const rows = sql(ROWS);
    stop();
    expect(await doctor()).toMatchObject({ verdict: "inconclusive" });
    inVolume("gosu postgres pg_checksums --disable pgdata");
    await start();
    expect(await doctor()).toMatchObject({ verdict: "pass", warning: true, fix: expect.stringContaining(page) });

    sh(`${command(page, "enable-checksums")} && docker rm --force ${SERVER}`);
    await start();
    expect(sh(command(page, "SHOW"))).toBe("off");

    for (const words of ["enable-checksums", "CHECKPOINT", "job restart"]) sh(command(page, words));
    await awaitServer();
    expect([sh(command(page, "SHOW")), sql(ROWS)]).toEqual(["on", rows]);
    expect(existsSync(join(volume, "enable-checksums"))).toBe(false);
    expect(await doctor()).toEqual({ verdict: "pass", detail: expect.any(String) });
  });

  test("doctor fails if a database's collation version differs from the server's, until its indexes are rebuilt", async () => {
    sql("CREATE DATABASE sorted TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en'");
    sql("UPDATE pg_database SET datcollversion = '1.0' WHERE datname = 'sorted'");
    expect(await doctor()).toMatchObject({ verdict: "fail", detail: expect.stringContaining("sorted") });
    sh(command(GUIDE, "REINDEX").replaceAll("NAME", "sorted"));
    expect(await doctor()).toMatchObject({ verdict: "pass" });
  });

  test("the deploy's Postgres image check passes if the major and collation versions match the data folder, and fails if the collation differs", async () => {
    expect(await review()).toContain("keeps major version 17 and collation version glibc");
    inServer('cd "$PGDATA"; grep glibc gvfx-collation; echo glibc 2.1 >gvfx-collation');
    await expect(review()).rejects.toMatchObject({ id: "postgres-collation-changed", data: { current: "glibc 2.1" } });
    inServer('rm "$PGDATA/gvfx-collation"');
    expect(await review()).toContain("collation version glibc");
  });

  test("the upgrade script refuses a running server, resumes after a failure, and keeps rows and roles", async () => {
    const line = command(GUIDE, "postgres-upgrade.sh").replace("OLD_IMAGE", IMAGE).replace("NEW_IMAGE", NEW_IMAGE);
    const rows = sql(ROWS);
    expect(() => sh(line)).toThrow(`in use by ${SERVER}`);
    const table = sql("SELECT pg_relation_filepath('trades')");
    stop();
    expect(await review()).toContain("not running");

    // Planted: the dump fails halfway.
    inVolume(`mv pgdata/${table} table`);
    expect(() => sh(line)).toThrow("the copy failed");
    expect(existsSync(join(volume, "pgdata"))).toBe(false);
    inVolume(`mv table pgdata.before-upgrade/${table}`);
    sh(line);
    expect(() => sh(line)).toThrow("already finished");

    await start(NEW_IMAGE);
    expect(inServer(`psql postgres://gvfx:secret@127.0.0.1/gvfx -Atc "${ROWS}"`)).toBe(rows);
    createRoles();
    expect(await doctor()).toEqual({ verdict: "pass", detail: expect.any(String) });
  }, 300_000);
});
