/** Runs the app's real worker on a stepped clock, with real Postgres and the doubles of the exchange and of Convex. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { appEnvironment, serviceUrl } from "../../../constructs/jobs/app-environment";
import { readRuntimeProgram } from "../../../constructs/jobs/program";
import { production } from "../../../environments/example";
import { parseEnvironment } from "../../../environments/parse";
import { APP_STATUS_DIR_ENV_VARIABLE, WORKER_ENTRY_POINT_ENV_VARIABLE } from "../../../runtime/shared/work-report";
import { PostgresServer, postgresMissing } from "../../data/backup/support/postgres-server";
import { APP_SOURCE, AppCopy, type Edit } from "./app-copy";
import {
  CONVEX_URL,
  EXCHANGE_URL,
  PLAN_VARIABLE,
  RL_SERVICE_URL,
  STREAM_URL,
  type ExchangeSettings,
  type Outcome,
  type Plan,
} from "../in-worker/plan";

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
/** The end of a month of 31 days. The day before it is a Monday, which begins a week. */
export const MONTH_END = Date.UTC(2026, 8, 1);
/** A real latency and the captured rate limit. Trades are few, because the worker stores all that it polls. */
const EXCHANGE: ExchangeSettings = { latencyMs: 300, rateLimit: "500-per-10s", tradeIntervalMs: 2_000, maxTrades: 5 };

export const ENVIRONMENT = parseEnvironment("production", production);
const ENTRY_POINT = "src/jobs/worker.ts";

/** Returns why the simulation cannot run here, for `describeUnless`. */
export function simulationMissing(): string | undefined {
  if (!APP_SOURCE) return "GVFX_APP_SOURCE names no checkout of the app";
  return spawnSync("bun", ["--version"], { env: process.env }).status === 0 ? postgresMissing() : "bun is not on PATH";
}

export interface WorkerRun extends Pick<Plan, "from" | "until"> {
  /** Whether the worker runs with the platform's preload. On the legacy host it does not. */
  readonly preload: boolean;
  readonly exchange?: Plan["exchange"];
  readonly ingestionConfigs?: Plan["ingestionConfigs"];
  readonly samplers?: Plan["samplers"];
  readonly scripts?: Plan["scripts"];
}

export interface SimulationOptions {
  readonly frameMs: number;
  /** The exchange double's settings in every run. */
  readonly exchange: ExchangeSettings;
  /** Changes to production's settings for the worker. */
  readonly settings?: Readonly<Record<string, string>>;
  readonly edits?: readonly Edit[];
}

export class Simulation {
  private readonly folder = mkdtempSync(join(tmpdir(), "gvfx-simulation-"));

  private constructor(
    private readonly options: SimulationOptions,
    private readonly app: AppCopy,
    private readonly postgres: PostgresServer,
  ) {}

  static async create(options: SimulationOptions): Promise<Simulation> {
    const app = new AppCopy(options.edits);
    const settings = ["synchronous_commit=off", "jit=off", "search_path=public,pg_catalog"];
    const simulation = new Simulation(options, app, await PostgresServer.create(settings.flatMap((it) => ["-c", it])));
    // This function hides Postgres's own, so the app's rows get the simulated time of their write.
    writeFileSync(simulation.clockFile, String(Date.now()));
    simulation.query(`CREATE FUNCTION now() RETURNS timestamptz STABLE LANGUAGE sql
      RETURN (SELECT to_timestamp(pg_read_file('${simulation.clockFile}')::float8 / 1000))`);
    return simulation;
  }

  private get clockFile(): string {
    return join(this.postgres.root, "clock");
  }

  /** Production's settings, without its secrets and with loopback in place of every address. */
  get settings(): Record<string, string> {
    const values = Object.entries(appEnvironment(ENVIRONMENT, "worker")).flatMap(([key, source]) =>
      "value" in source && !/URL|TRADINGVIEW|TELEGRAM|NEWS/.test(key) ? [[key, source.value]] : [],
    );
    return {
      ...Object.fromEntries(values),
      ...this.options.settings,
      METRICS_PORT: "0",
      BINGX_BASE_URL: EXCHANGE_URL,
      BINGX_WS_URL: STREAM_URL,
      CONVEX_URL,
      RL_SERVICE_URL,
      OPENAI_BASE_URL: "http://127.0.0.1:4",
      TIMESCALE_URL: `postgres://postgres:superuser-secret@127.0.0.1:${this.postgres.port}/postgres`,
    };
  }

  get pairs(): string[] {
    return this.settings.BINGX_MARKET_DATA_PAIRS.split(",");
  }

  /** Runs one process of the worker, which ends with SIGKILL. Postgres and Convex keep their data for the next. */
  async run({ preload, exchange = [], ...run }: WorkerRun): Promise<Outcome> {
    const folder = mkdtempSync(join(this.folder, "run-"));
    const file = (name: string): string => join(folder, name);
    const plan: Plan = {
      ...{ ingestionConfigs: [], samplers: [], scripts: [] },
      ...run,
      frameMs: this.options.frameMs,
      exchange: [[run.from, { ...EXCHANGE, ...this.options.exchange }], ...exchange],
      apiUrl: serviceUrl(ENVIRONMENT, "api"),
      clockFile: this.clockFile,
      convexFile: join(this.folder, "convex.json"),
      outcomeFile: file("outcome.json"),
    };
    writeFileSync(file("plan.json"), JSON.stringify(plan));
    if (preload) writeFileSync(file("app-preload.mjs"), readRuntimeProgram("app-preload.mjs"));
    const preloads = [join(__dirname, "../in-worker/main.ts"), ...(preload ? [file("app-preload.mjs")] : [])];

    const log = openSync(file("log"), "w");
    const worker = spawn("bun", ["run", ENTRY_POINT], {
      cwd: this.app.backend,
      stdio: ["ignore", log, log],
      env: {
        ...this.settings,
        ...(preload && {
          [APP_STATUS_DIR_ENV_VARIABLE]: file("work"),
          [WORKER_ENTRY_POINT_ENV_VARIABLE]: ENTRY_POINT,
        }),
        BUN_OPTIONS: preloads.map((path) => `--preload=${path}`).join(" "),
        [PLAN_VARIABLE]: file("plan.json"),
        PATH: process.env.PATH,
        TZ: "UTC",
        DO_NOT_TRACK: "1",
      },
    });
    closeSync(log);
    await once(worker, "exit");
    if (!existsSync(plan.outcomeFile))
      throw new Error(`the worker ended early:\n${readFileSync(file("log"), "utf8").slice(-4_000)}`);
    const outcome: Outcome = JSON.parse(readFileSync(plan.outcomeFile, "utf8"));
    expect(outcome.refused).toEqual([]);
    return outcome;
  }

  /** Runs SQL, and returns one line per row, with columns separated by "|". The result may be large. */
  query(sql: string): string[] {
    const file = join(this.postgres.root, "rows.txt");
    this.postgres.script(`\\o ${file}\n${sql}`, "postgres");
    return readFileSync(file, "utf8").split("\n").slice(0, -1);
  }

  /** With GVFX_SIMULATION_KEEP, the worker's logs and each run's outcome are kept. */
  async destroy(): Promise<void> {
    await this.postgres.destroy();
    this.app.remove();
    if (process.env.GVFX_SIMULATION_KEEP) process.stderr.write(`The worker's logs are in ${this.folder}\n`);
    else rmSync(this.folder, { recursive: true, force: true });
  }
}
