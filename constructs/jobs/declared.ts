/**
 * Builds the custom Nomad jobs declared in `app.jobs`. See
 * docs/decisions/0009-releases-and-jobs.md#each-job-is-one-record.
 *
 * A job that names one of the catalog's secrets is granted that secret's whole path, but has no token with which to
 * read the other fields.
 */
import type { ImageLock } from "../../contracts/images";
import { kvPaths } from "../../contracts/kv";
import { findJobCron } from "../../contracts/schedule";
import { declaredJobId } from "../../contracts/services";
import { TRADINGVIEW_COOKIES } from "../../contracts/tradingview";
import { Duration, port } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import type { DeclaredJob } from "../../environments/schema/app";
import type { JobSpec, TemplateSpec } from "../nomad/spec";
import { backendJob, type BackendJobTask } from "./backend-job";
import { withCookiesIfDeclared, withBunPreload } from "./backend-task";
import { PERIODIC_JOB_RESTART_POLICY } from "./policies";
import { readRuntimeProgram } from "./program";
import { secretEnvTemplate } from "./templates";

const RUNNER_PATH = "local/job-runner.mjs";
/**
 * Container port on which runtime/job-runner lists the data ingestion locks that the job holds, so that the guardian
 * (monitoring service) does not release them as abandoned.
 */
const REPORT_PORT = port(9466);

export function declaredJobs(env: Environment, lock: ImageLock): JobSpec[] {
  return Object.entries(env.app?.jobs ?? {}).map(([name, job]) =>
    backendJob(env, lock, {
      id: declaredJobId(name),
      rationale: `${job.every ? `every ${job.every}` : (job.cron ?? "on demand")}, one run at a time, for at most ${job.timeout}; no retry: the command may not be idempotent`,
      group: {
        kind: "periodic",
        name,
        interval: job.every ?? Duration.days(1),
        onDemand: !findJobCron(job),
        cron: findJobCron(job),
        timeZone: job.timeZone,
        paused: job.paused,
        ports: [{ label: "report", to: REPORT_PORT }],
        services: [],
        restart: { ...PERIODIC_JOB_RESTART_POLICY, attempts: 0 },
      },
      tasks: [withBunPreload(withCookiesIfDeclared(env, declaredJobId(name), runnerTask(env, name, job)), env)],
    }),
  );
}

function runnerTask(env: Environment, name: string, job: DeclaredJob): BackendJobTask {
  const id = declaredJobId(name);
  const secrets = [...new Set(job.secrets)].filter((field) => field !== TRADINGVIEW_COOKIES);
  const owner: TemplateSpec = {
    data: `GVFX_JOB_OWNER={{ keyOrDefault "${kvPaths(env.nomad.namespace).workerOwner}" "legacy" }}\n`,
    destination: "local/owner.env",
    asEnv: true,
  };
  return {
    name: "run",
    args: ["run", `/${RUNNER_PATH}`, ...job.command],
    env: {
      ...job.tuning,
      GVFX_JOB: id,
      GVFX_JOB_PORT: String(REPORT_PORT),
      GVFX_JOB_SCHEDULED: String(findJobCron(job) !== undefined),
      GVFX_JOB_TIMEOUT_MS: String(job.timeout.milliseconds),
    },
    templates: [
      ...(secrets.length > 0 ? [secretEnvTemplate(env, id, secrets, "secrets/job.env")] : []),
      ...(env.legacy.retired ? [] : [owner]),
      { data: readRuntimeProgram("job-runner.mjs"), destination: RUNNER_PATH },
    ],
    ...(!env.legacy.retired && { readsConsul: true }),
    ports: ["report"],
    resources: { cpuMhz: job.cpuMhz, memory: job.memory },
  };
}
