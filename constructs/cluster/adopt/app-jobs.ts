/**
 * Recognizes the app among Nomad jobs that the platform did not register. A worker in such a job does not acquire the
 * Consul lease that keeps the worker a singleton, so the platform's worker must not run at the same time.
 */

/**
 * Matches the job IDs in the app's own job files, and the child jobs of its batch jobs. Valid in JavaScript, Go and
 * `grep -E`.
 */
export const APP_JOB_ID =
  "^gvfx-(api|frontend|rl-service|convex|postgres|objectstore|worker|worker-egress-check|binance-worker|binance-backfill|bingx-full-backfill)(/|$)";

/**
 * Recognizes a job that runs the trading app under another job ID: its specification names one of the app's images, or
 * the worker's entry point.
 */
export const APP_JOB_SPEC_PATTERN = "tv-goldviewfx-(backend|frontend|rl-service)|jobs/(binance_)?worker[.]ts";

/** Part of an error message: why the platform refuses to adopt a Nomad cluster that already runs the trading app. */
export const DUPLICATE_WORKER_WARNING = "The platform's worker would run beside theirs";

/** Part of an error message: what to do about a cluster that already runs the app. */
export const APP_JOBS_FIX =
  "Deploy to other machines, because the platform does not migrate from these jobs. " +
  "Keep their Convex, Postgres and object store running: they hold the app's data. " +
  "If a job is only a leftover of an app that now runs elsewhere, see docs/guides/adopt.md#adopt-a-nomad-cluster";
