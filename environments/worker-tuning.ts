import { listServiceEnvEntries } from "../contracts/env";
import type { Environment } from "./schema";

/** Returns a numeric setting of the worker: its value in `tuning.worker`, or else the app's default. */
export function readNumericWorkerSetting(env: Environment, key: string): number {
  return Number(env.tuning.worker[key] ?? listServiceEnvEntries("worker").find((entry) => entry.key === key)?.default);
}
