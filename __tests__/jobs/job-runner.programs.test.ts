/** The runner of declared jobs, with real Bun and Postgres. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { programText } from "../../constructs/jobs/program";
import { run } from "../../scripts/systems/run";
import { postgresMissing, PostgresServer } from "../data/backup/postgres-server";
import { HAS_BUN } from "../data/convex/double-process";
import { describeUnless } from "../systems/terraform/terraform";

describeUnless(HAS_BUN ? postgresMissing() : "Bun is not installed", "the job runner", () => {
  let postgres: PostgresServer;
  let cwd: string;

  async function runJob(script: string, variables = {}, onLine = (_: string): unknown => undefined) {
    const env = {
      BUN_OPTIONS: `--preload=${cwd}/app-preload.mjs`,
      GVFX_WORK_FOLDER: join(cwd, "work"),
      GVFX_JOB: "test",
      GVFX_JOB_PORT: "0",
      GVFX_JOB_TIMEOUT_MS: "100000",
      TIMESCALE_URL: `postgres://gvfx:a@127.0.0.1:${postgres.port}/gvfx`,
      ...variables,
    };
    let output = "";
    const collect = (line: string) => void ((output += `${line}\n`), onLine(line));
    const { status } = await run("bun", ["run", "./job-runner.mjs", "sh", "-c", script], {
      cwd,
      env,
      accept: [0, 1, 7, 124],
      onLine: collect,
    });
    return [status, output];
  }

  beforeAll(async () => {
    cwd = mkdtempSync(join(tmpdir(), "gvfx-job-"));
    for (const file of ["job-runner.mjs", "app-preload.mjs"]) writeFileSync(join(cwd, file), programText(file));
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

  test("two runs take turns, and each ends with its command's status", async () => {
    const results = await Promise.all(
      [0, 7].map((status) => runJob(`printf '(' >>log; sleep 3; printf ')' >>log; exit ${status}`)),
    );
    expect([results.map(([status]) => status), readFileSync(join(cwd, "log"), "utf8")]).toEqual([[0, 7], "()()"]);
  });

  test("a run is stopped when it loses its lock, and at its timeout", async () => {
    const disconnect = () => postgres.sql("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory'");
    expect(await runJob("echo started; sleep 600", {}, disconnect)).toEqual([1, expect.stringContaining("was lost")]);
    expect(await runJob("sleep 600", { GVFX_JOB_TIMEOUT_MS: "1000" })).toEqual([
      124,
      expect.stringContaining("timeout"),
    ]);
  });

  test.each(["bun run start", "bun run script.ts"])("%s cannot start the worker", async (script) => {
    expect(await runJob(script)).toEqual([1, expect.stringContaining("may not start the worker")]);
  });

  test.each([
    [0, { GVFX_JOB_OWNER: "legacy", GVFX_JOB_SCHEDULED: "true" }],
    [1, { GVFX_JOB_OWNER: "legacy" }],
    [1, { TIMESCALE_URL: "postgres://gvfx:a@127.0.0.1:1/gvfx" }],
  ])("runs nothing, and exits with %d: %j", async (status, variables) => {
    expect(await runJob("touch ran", variables)).toEqual([status, expect.stringContaining("not run")]);
    expect(existsSync(join(cwd, "ran"))).toBe(false);
  });
});
