/** The JSON files between a test and the simulation inside the worker's process. Times are simulated epoch ms. */
import type { ExchangeBehavior } from "../../../lab/doubles/exchange/behavior";
import type { ConvexObject } from "../../../lab/doubles/convex/values/value";
import type { AppStatusReport } from "../../../runtime/shared/work-report";

/** Environment variable that names the file of the plan. */
export const PLAN_VARIABLE = "GVFX_SIMULATION_PLAN";

/** The addresses that the worker is given. Nothing listens there: the simulation answers in the same process. */
export const EXCHANGE_URL = "http://127.0.0.1:1";
export const STREAM_URL = "ws://127.0.0.1:1/swap-market";
export const CONVEX_URL = "http://127.0.0.1:2";
export const RL_SERVICE_URL = "http://127.0.0.1:3";

export type ExchangeSettings = Partial<ExchangeBehavior>;

export interface Plan {
  readonly from: number;
  /** When the process kills itself. */
  readonly until: number;
  /** Time between the frames of each topic of the stream. */
  readonly frameMs: number;
  /** Changes to the exchange double's settings, each with its time. */
  readonly exchange: readonly (readonly [at: number, settings: ExchangeSettings])[];
  /** Rows to add to the app's `ingestion_configs` before the worker starts. */
  readonly ingestionConfigs: readonly ConvexObject[];
  /** SQL statements to run regularly, in which `now()` is the simulated time. */
  readonly samplers: readonly { readonly everyMs: number; readonly sql: string }[];
  /**
   * Bodies of async functions, which run at `at`, and then every `everyMs`. Each can `fetch` from the app's API, which
   * is then loaded into the worker's process and has the address `apiUrl`.
   */
  readonly scripts: readonly { readonly at: number; readonly everyMs?: number; readonly code: string }[];
  readonly apiUrl: string;
  /** File from which Postgres reads the simulated time. */
  readonly clockFile: string;
  /** File that keeps the Convex double's documents from one process to the next. */
  readonly convexFile: string;
  readonly outcomeFile: string;
}

export interface ExchangeRequest {
  readonly at: number;
  /** The last part of the path, such as "klines". */
  readonly endpoint: string;
  readonly symbol: string | null;
  /** The code or HTTP status of a refusal. */
  readonly code?: number;
}

export interface IngestionRunRow {
  readonly feed: string | null;
  readonly status: string;
  readonly started_at: string;
  readonly finished_at: string | null;
}

export interface Outcome {
  readonly requests: readonly ExchangeRequest[];
  /** Addresses other than the doubles' that the worker tried to reach. */
  readonly refused: readonly string[];
  /** The rows of `ingestion_runs` that this process added for the exchange. */
  readonly runs: readonly IngestionRunRow[];
  /** The preload's report, once a minute and at the end. */
  readonly reports: readonly (AppStatusReport & { readonly at: number })[];
  /** The lines that the plan's scripts logged, and their errors. */
  readonly scriptOutput: readonly string[];
  readonly scriptErrors: readonly string[];
  /** CPU time of the worker's process, including the doubles. */
  readonly cpuSeconds: number;
}
