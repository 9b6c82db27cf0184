/** The guide's example job, on the real app and real Postgres, beside the real worker. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildInheritedBackendEnv } from "../../constructs/jobs/app-environment";
import { readRuntimeProgram } from "../../constructs/jobs/program";
import { DECLARATIONS, evaluate } from "../jobs/support/guide-example";
import { describeUnless } from "../systems/terraform/support/terraform";
import { AppCopy } from "./support/app-copy";
import { ENVIRONMENT, MINUTE, MONTH_END, Simulation, simulationMissing } from "./support/simulation";

jest.setTimeout(300_000);

describeUnless(simulationMissing(), "the example job from the documentation", () => {
  let simulation: Simulation;
  let app: AppCopy;
  let folder: string;
  beforeAll(async () => {
    simulation = await Simulation.create({
      frameMs: 60_000,
      exchange: {},
      settings: { BINGX_MARKET_DATA_PAIRS: "XAUTUSDT", BINGX_MARKET_DATA_INTERVALS: "1h" },
    });
    app = new AppCopy();
    folder = mkdtempSync(join(tmpdir(), "gvfx-guide-job-"));
    writeFileSync(join(folder, "preload.mjs"), readRuntimeProgram("app-preload.mjs"));
  });
  afterAll(async () => {
    await simulation.destroy();
    app.remove();
    rmSync(folder, { recursive: true });
  });

  /** Runs a command with a job's settings, in which every address but that of Postgres is a closed port. */
  async function run([program, ...args]: readonly string[], settings: object = {}): Promise<string> {
    const env = {
      ...Object.fromEntries(
        Object.entries(buildInheritedBackendEnv(ENVIRONMENT)).filter(([key]) => !key.includes("URL")),
      ),
      ...Object.fromEntries(["CONVEX", "RL_SERVICE", "BINGX_BASE"].map((key) => [`${key}_URL`, "http://127.0.0.1:3"])),
      TIMESCALE_URL: simulation.settings.TIMESCALE_URL,
      BUN_OPTIONS: `--preload=${join(folder, "preload.mjs")}`,
      PATH: process.env.PATH,
      DO_NOT_TRACK: "1",
      ...settings,
    };
    return (await promisify(execFile)(program, args, { cwd: app.backend, env })).stdout;
  }
  const [{ command }] = Object.values<{ command: string[] }>(evaluate(DECLARATIONS).app.jobs);

  test("prints the count and net PnL of the trades stored in Postgres", async () => {
    const worker = simulation.run({ from: MONTH_END, until: MONTH_END + 10 * MINUTE, preload: true });
    const insert = `import { insertTrade } from "./src/db/repositories/trades";
      for (const pnl of [12.5, -2])
        await insertTrade({ instrument: "XAUTUSDT", side: "long", quantity: 1, status: "filled", mode: "paper", pnl });
      process.exit();`;
    const output = await run(["bun", "--eval", insert])
      .then(() => run(command))
      .finally(() => worker);
    expect(output).toMatch(/trade_count: 2,[^]*net_pnl: 10.5,/);
  });

  test("exits with 1 and a connection error when Postgres is unreachable", async () => {
    await expect(run(command, { TIMESCALE_URL: "postgres://127.0.0.1:3/gvfx" })).rejects.toMatchObject({
      code: 1,
      stderr: expect.stringContaining("ECONNREFUSED"),
    });
  });
});
