/** The runner of declared jobs, with real Bun and Postgres. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readRuntimeProgram } from "../../constructs/jobs/program";
import { run } from "../../scripts/systems/run";
import { postgresMissing, PostgresServer } from "../data/backup/support/postgres-server";
import { HAS_BUN } from "../data/convex/support/double-process";
import { describeUnless } from "../systems/terraform/support/terraform";
import { waitUntil } from "../support/wait";

/** A process in the background, which reports if nothing stops it. */
const LINGER = "(sleep 20; echo survived) &";

describeUnless(HAS_BUN ? postgresMissing() : "Bun is not installed", "the job runner", () => {
  let postgres: PostgresServer;
  let cwd: string;
  let runs = 0;

  const createEnv = () => ({
    BUN_OPTIONS: `--preload=${cwd}/app-preload.mjs`,
    GVFX_WORK_FOLDER: join(cwd, "work"),
    GVFX_JOB: "test",
    NOMAD_JOB_ID: `test/periodic-${runs++}`,
    GVFX_JOB_PORT: "0",
    GVFX_JOB_TIMEOUT_MS: "100000",
    TIMESCALE_URL: `postgres://gvfx:a@127.0.0.1:${postgres.port}/gvfx`,
  });

  /** @param script for a shell, or a command and its arguments */
  async function runJob(script: string | string[], variables = {}, onLine = (_: string): unknown => undefined) {
    const env = { ...createEnv(), ...variables };
    let output = "";
    const collect = (line: string) => void ((output += `${line}\n`), onLine(line));
    const command = typeof script === "string" ? ["sh", "-c", script] : script;
    const { status } = await run("bun", ["run", "./job-runner.mjs", ...command], {
      cwd,
      env,
      accept: [0, 1, 7, 120, 121, 122, 123, 124, 125, 137, 143],
      onLine: collect,
    });
    expect(output).not.toContain("survived");
    return [status, output];
  }

  beforeAll(async () => {
    cwd = mkdtempSync(join(tmpdir(), "gvfx-job-"));
    for (const file of ["job-runner.mjs", "app-preload.mjs"]) writeFileSync(join(cwd, file), readRuntimeProgram(file));
    mkdirSync(join(cwd, "src/jobs"), { recursive: true });
    writeFileSync(join(cwd, "src/jobs/worker.ts"), "export {};");
    writeFileSync(join(cwd, "script.ts"), 'import "./src/jobs/worker";');
    writeFileSync(join(cwd, "package.json"), '{"scripts":{"start":"bun run src/jobs/worker.ts"}}');
    postgres = await PostgresServer.create();
    postgres.createRoles({ CONVEX_DB_PASSWORD: "c", APP_DB_PASSWORD: "a", BACKUP_DB_PASSWORD: "b" });
  });
  afterAll(async () => {
    await postgres.destroy();
    rmSync(cwd, { recursive: true });
  });

  test("two concurrent runs of a job execute one after the other, and each exits with its command's status", async () => {
    const results = await Promise.all(
      [0, 7].map((status) => runJob(`printf '(' >>log; sleep 3; printf ')' >>log; exit ${status}`)),
    );
    expect([results.map(([status]) => status), readFileSync(join(cwd, "log"), "utf8")]).toEqual([[0, 7], "()()"]);
  });

  test("if the same run is started three times while another run holds the lock, its command executes only once", async () => {
    writeFileSync(join(cwd, "waiting"), "");
    const holder = runJob("touch first; until grep -q xxx waiting; do sleep 0.1; done");
    await waitUntil(() => existsSync(join(cwd, "first")), "the first run", { ms: 60_000, everyMs: 50 });
    // Each start prints its first line when it begins to wait.
    const countLine = () => appendFileSync(join(cwd, "waiting"), "x");
    const results = await Promise.all(
      [1, 2, 3].map(() => runJob("printf x >>once", { NOMAD_JOB_ID: "test/same" }, countLine)),
    );
    await holder;
    expect(results.map(([status]) => status).sort()).toEqual([0, 121, 121]);
    expect(readFileSync(join(cwd, "once"), "utf8")).toBe("x");
  });

  test("exits with 1 if the command exits with a status reserved for the runner, and with 143 if a command stopped by SIGTERM exits with 0", async () => {
    expect(await runJob("exit 121")).toEqual([1, expect.stringContaining("ended with 121")]);
    expect(await runJob(`trap 'exit 0' TERM; ${LINGER} kill $PPID; wait`)).toEqual([
      143,
      expect.stringContaining("ended with 0"),
    ]);
  });

  test.each<[string, string | string[], number]>([
    ["is killed by a signal", "kill -KILL $$", 137],
    ["does not exist", ["./missing"], 125],
    ["leaves a process behind", `${LINGER} exit 7`, 7],
  ])("when the command %s, the runner exits with the status for that case", async (_title, script, status) => {
    expect((await runJob(script))[0]).toBe(status);
  });

  test("a duplicate start of the run that holds the lock fails immediately, and SIGTERM stops a different run that waits for the lock", async () => {
    const sameRun = { NOMAD_JOB_ID: "test/holder" };
    const holder = runJob("touch held; until [ -e release ]; do sleep 0.1; done", sameRun);
    const release = () => writeFileSync(join(cwd, "release"), "");
    try {
      await waitUntil(() => existsSync(join(cwd, "held")), "the first run", { ms: 60_000, everyMs: 50 });
      const releaseIfWaiting = (line: string) => line.includes("waiting") && release();
      expect(await runJob("true", sameRun, releaseIfWaiting)).toEqual([121, expect.not.stringContaining("waiting")]);

      const waiter = spawn("bun", ["./job-runner.mjs", "touch", "waited"], {
        cwd,
        env: { ...process.env, ...createEnv() },
      });
      const exit = once(waiter, "exit");
      await once(waiter.stderr, "data");
      waiter.kill("SIGTERM");
      const timer = setTimeout(release, 20_000);
      expect(await exit.finally(() => clearTimeout(timer))).toEqual([143, null]);
      expect(existsSync(join(cwd, "waited"))).toBe(false);
    } finally {
      release();
      await holder;
    }
  });

  test("a run is stopped when it loses its lock, and at its timeout", async () => {
    const disconnect = () => postgres.sql("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory'");
    expect(await runJob(`${LINGER} echo started; wait`, {}, disconnect)).toEqual([
      123,
      expect.stringContaining("lost the connection"),
    ]);
    expect(await runJob(`${LINGER} wait`, { GVFX_JOB_TIMEOUT_MS: "1000" })).toEqual([
      124,
      expect.stringContaining("timeout"),
    ]);
  });

  test.each(["bun run start", "bun run script.ts"])(
    "a job whose command `%s` would start the trading worker fails with an error",
    async (script) => {
      expect(await runJob(script)).toEqual([1, expect.stringContaining("may not start the trading worker")]);
    },
  );

  test.each([
    [0, { GVFX_JOB_OWNER: "legacy", GVFX_JOB_SCHEDULED: "true" }],
    [120, { GVFX_JOB_OWNER: "legacy" }],
    [122, { TIMESCALE_URL: "postgres://gvfx:a@127.0.0.1:1/gvfx" }],
  ])("does not start the command, and exits with %d, given the variables %j", async (status, variables) => {
    expect(await runJob("touch ran", variables)).toEqual([status, expect.stringContaining("not start")]);
    expect(existsSync(join(cwd, "ran"))).toBe(false);
  });
});
