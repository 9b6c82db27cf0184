/** The RL service's settings, read as the app reads them (backend/rl-service/src/config.py), plus the double's own. */
import { findEnvContractViolations } from "../frontend/environment";

export interface RlServiceSettings {
  readonly environment: string;
  readonly host: string;
  readonly port: number;
  /** Whether inference requests without a model artifact are rejected. */
  readonly strictModelInference: boolean;
  readonly strictBacktest: boolean;
  /** Whether /health returns 503 until the ML libraries are loaded. */
  readonly healthRequireMl: boolean;
  /** Simulated time to import the ML libraries at startup, in milliseconds. The app takes as long. @default 1500 */
  readonly loadMs: number;
  /**
   * Simulated training time in milliseconds per 1000 requested timesteps, which lets the caller choose the duration.
   * @default 200
   */
  readonly trainingMsPer1000Timesteps: number;
}

const DOUBLE_SETTING_DEFAULTS = { DOUBLE_LOAD_MS: "1500", DOUBLE_TRAINING_MS_PER_1000_TIMESTEPS: "200" } as const;

/**
 * Reads the RL service's settings from the environment.
 * @throws Error that lists every contract violation
 */
export function readRlServiceSettings(env: Readonly<Record<string, string | undefined>>): RlServiceSettings {
  const own = Object.fromEntries(
    Object.entries(DOUBLE_SETTING_DEFAULTS).map(([key, fallback]) => [key, env[key] ?? fallback]),
  ) as Record<keyof typeof DOUBLE_SETTING_DEFAULTS, string>;
  const errors = [
    ...findEnvContractViolations("rl-service", env),
    ...Object.entries(own).flatMap(([key, value]) =>
      /^\d+$/.test(value) ? [] : [`${key} is "${value}"; use whole milliseconds, for example "1500"`],
    ),
  ];
  if (errors.length > 0)
    throw new Error(`the environment breaks the app's contract:\n${errors.map((e) => `  ${e}`).join("\n")}`);
  return {
    environment: env.RL_ENV ?? "development",
    host: env.RL_SERVICE_HOST ?? "0.0.0.0",
    port: Number(env.RL_SERVICE_PORT ?? "9101"),
    strictModelInference: (env.RL_STRICT_MODEL_INFERENCE ?? "true") === "true",
    strictBacktest: (env.RL_STRICT_BACKTEST ?? "true") === "true",
    healthRequireMl: (env.RL_HEALTH_REQUIRE_ML ?? "true") === "true",
    loadMs: Number(own.DOUBLE_LOAD_MS),
    trainingMsPer1000Timesteps: Number(own.DOUBLE_TRAINING_MS_PER_1000_TIMESTEPS),
  };
}
