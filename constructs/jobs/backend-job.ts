/** Jobs that run one of the app's programs from the backend image, with the app's settings and database. */
import { imageReference, type ImageLock } from "../../contracts/images";
import { BACKEND_JOB_DB_POOL_SIZE } from "../../contracts/postgres";
import type { JobName } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import type { JobSpec, PeriodicGroup, SingletonGroup, TaskSpec } from "../nomad/spec";
import { selectEgressNetwork } from "./app";
import { buildInheritedBackendEnv } from "./app-environment";
import { escapeTaskInterpolation } from "./literal-task";
import { PRIORITY } from "./policies";
import { appDatabaseTemplate } from "./postgres";
import { buildTaskVaultSettings } from "./secret-syntax";

/** The task fields that differ between backend jobs. Every task runs Bun, and `args` and `env` are not interpolated. */
export type BackendJobTask = Pick<
  TaskSpec,
  "name" | "args" | "env" | "resources" | "ports" | "templates" | "readsConsul" | "sysctl"
>;

export interface BackendJobProps {
  readonly id: JobName;
  readonly rationale: string;
  readonly group: Omit<PeriodicGroup, "tasks" | "constraints"> | Omit<SingletonGroup, "tasks" | "constraints">;
  readonly tasks: readonly BackendJobTask[];
}

/** Gives a task the app's settings, its database and its route to the exchange. */
export function withBackendSettings(env: Environment, job: JobName, task: TaskSpec): TaskSpec {
  return {
    ...task,
    env: { ...buildInheritedBackendEnv(env), TIMESCALE_POOL_MAX: String(BACKEND_JOB_DB_POOL_SIZE), ...task.env },
    templates: [appDatabaseTemplate(env, job, "TIMESCALE_URL"), ...(task.templates ?? [])],
    ...buildTaskVaultSettings(env, job),
    ...selectEgressNetwork(env),
  };
}

export function backendJob(
  env: Environment,
  lock: ImageLock,
  { id, rationale, group, tasks }: BackendJobProps,
): JobSpec {
  const [first, ...others] = tasks.map((task) =>
    withBackendSettings(env, id, {
      ...task,
      image: imageReference(env.images.backend, lock.backend),
      command: "bun",
      killSignal: "SIGTERM",
      killTimeout: Duration.seconds(10),
      dnsServer: NODE_TAILNET_ADDRESS,
      init: true,
    }),
  );
  return {
    ...jobIdentity(env, id),
    priority: group.kind === "periodic" ? PRIORITY.backup : PRIORITY.app,
    rationale,
    group: {
      ...group,
      constraints: onAppNodes(env),
      tasks: [escapeTaskInterpolation(first), ...others.map(escapeTaskInterpolation)],
    },
  };
}
