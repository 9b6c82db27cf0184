/**
 * Schema of the `app` section, which declares additional settings, secrets and jobs of the app:
 * docs/guides/app.md#change-the-app.
 */
import * as z from "zod";
import { APP_SERVICES } from "../../contracts/services";
import { count, dnsLabel, duration, size, withExample } from "./fields";
import { envKeySchema, envVariablesSchema } from "./platform";

const secretSchema = z.strictObject({
  /** Services that receive the secret. If omitted, only jobs that list it do. */
  services: withExample(z.array(z.enum(APP_SERVICES)), ["api"]).optional(),
  /** Refuses to deploy the secret's readers until it has a value. */
  required: z.boolean(),
});

const jobSchema = z.strictObject({
  /** Program and arguments, run in the backend's folder without a shell. */
  command: withExample(z.array(z.string()).min(1), ["bun", "run", "scripts/report.ts"]),
  /** Memory reservation and limit. */
  memory: size("1GiB"),
  /** CPU reservation, in MHz. */
  cpuMhz: count(200).prefault(200),
  /**
   * Time between runs, counted from midnight. Must divide an hour or a day evenly, or be `7d` (Sundays). If omitted,
   * `cron` applies.
   */
  every: duration("6h").optional(),
  /** Schedule as five cron fields, instead of `every`. If both are omitted, the job runs only on demand. */
  cron: withExample(z.string(), "30 4 * * mon-fri").optional(),
  /** IANA time zone of the schedule. If omitted, UTC. */
  timeZone: withExample(z.string(), "Europe/Berlin").optional(),
  /** Prevents new runs, even forced ones. A run in progress continues. If omitted, false. */
  paused: z.boolean().optional(),
  /** Time after which a run is stopped, and fails. */
  timeout: duration("24h").prefault("24h"),
  /** The job's secrets. If omitted, only `TIMESCALE_URL`. */
  secrets: withExample(z.array(z.string()), ["OPENAI_API_KEY"]).optional(),
  /** Environment variables for this job only. If omitted, none. */
  tuning: envVariablesSchema({ LOG_LEVEL: "debug" }).optional(),
  /** Severity of the alert for a failed run. */
  onFailure: withExample(z.enum(["warning", "critical"]), "warning").prefault("warning"),
});
export type DeclaredJob = z.output<typeof jobSchema>;

export const appSchema = z.strictObject({
  /** Further environment variables, each with its type. Set their values in `tuning`. If omitted, none. */
  settings: withExample(z.record(envKeySchema, z.enum(["string", "url", "int", "number", "boolean", "csv"])), {
    SIGNAL_MAX_AGE_MIN: "int",
  }).optional(),
  /** Further secrets, by name. If omitted, none. */
  secrets: withExample(z.record(envKeySchema, secretSchema), {
    WEBHOOK_SIGNING_KEY: { services: ["api"], required: true },
  }).optional(),
  /** Jobs from the backend image, by name. Each runs as `gvfx-job-NAME`. If omitted, none. */
  jobs: withExample(z.record(dnsLabel("backfill"), jobSchema), {
    report: { command: ["bun", "run", "scripts/report.ts"], memory: "512MiB" },
  }).optional(),
});
