/**
 * Schema of the `app` section, which declares additional settings, secrets and jobs of the app:
 * docs/guides/app.md#change-the-app.
 */
import * as z from "zod";
import { APP_SERVICES } from "../../contracts/services";
import { count, dnsLabel, duration, size, withExample } from "./fields";
import { envKeySchema, envVariablesSchema } from "./platform";

const secretSchema = z.strictObject({
  /** Services that receive the secret. If omitted, only the jobs that list it in their `secrets` receive it. */
  services: withExample(z.array(z.enum(APP_SERVICES)), ["api"]).optional(),
  /** Whether deploying the services and jobs that read this secret is refused until the secret has a value. */
  required: z.boolean(),
});

const jobSchema = z.strictObject({
  /** Program and arguments. They run in the backend's folder, without a shell. */
  command: withExample(z.array(z.string()).min(1), ["bun", "run", "scripts/report.ts"]),
  /** Memory reservation and limit. */
  memory: size("1GiB"),
  /** CPU reservation, in MHz. */
  cpuMhz: count(200).prefault(200),
  /**
   * Time between the job's runs, counted from midnight. Must divide an hour or a day evenly, or be `7d`, which runs on
   * Sundays. If omitted, `cron` applies.
   */
  every: duration("6h").optional(),
  /** Schedule as five cron fields, instead of `every`. If omitted, and without `every`, the job runs only on demand. */
  cron: withExample(z.string(), "30 4 * * mon-fri").optional(),
  /** IANA time zone of the schedule. If omitted, UTC. */
  timeZone: withExample(z.string(), "Europe/Berlin").optional(),
  /**
   * Prevents the job from starting new runs, even forced ones. A run in progress continues. If omitted, the job is not
   * paused.
   */
  paused: z.boolean().optional(),
  /** Time after which a run is stopped, and fails. */
  timeout: duration("24h").prefault("24h"),
  /** The app's secrets that the job receives. If omitted, it has only `TIMESCALE_URL`. */
  secrets: withExample(z.array(z.string()), ["OPENAI_API_KEY"]).optional(),
  /** Environment variables for this job only. If omitted, none. */
  tuning: envVariablesSchema({ LOG_LEVEL: "debug" }).optional(),
  /** Severity of the alert for a failed run. */
  onFailure: withExample(z.enum(["warning", "critical"]), "warning").prefault("warning"),
});
export type DeclaredJob = z.output<typeof jobSchema>;

export const appSchema = z.strictObject({
  /**
   * Additional environment variables of the app, each with its type. Set their values in `tuning`. If omitted, none.
   */
  settings: withExample(z.record(envKeySchema, z.enum(["string", "url", "int", "number", "boolean", "csv"])), {
    SIGNAL_MAX_AGE_MIN: "int",
  }).optional(),
  /** Additional secrets of the app, by name. If omitted, none. */
  secrets: withExample(z.record(envKeySchema, secretSchema), {
    WEBHOOK_SIGNING_KEY: { services: ["api"], required: true },
  }).optional(),
  /** Jobs from the backend image, by name. Each runs as `gvfx-job-NAME`. If omitted, none. */
  jobs: withExample(z.record(dnsLabel("backfill"), jobSchema), {
    report: { command: ["bun", "run", "scripts/report.ts"], memory: "512MiB" },
  }).optional(),
});
