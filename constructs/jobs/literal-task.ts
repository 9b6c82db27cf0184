/** Keeps Nomad from interpolating a task's arguments and environment variables. */
import { escapeTemplates, quoteEnvFileValue } from "../../contracts/escaping";
import type { TaskSpec } from "../nomad/spec";

/**
 * Returns a task whose process receives `args` and `env` as written. Nomad has no escape for `${` in `env`, but does
 * not interpolate an env file, so values that contain it are passed in an env file.
 */
export function escapeTaskInterpolation(task: TaskSpec): TaskSpec {
  const entries = Object.entries(task.env ?? {});
  const moved = entries.filter(([, value]) => value.includes("${"));
  const data = moved.map(([key, value]) => `${key}=${quoteEnvFileValue(value)}\n`).join("");
  return {
    ...task,
    ...(task.args && { args: task.args.map(escapeTemplates) }),
    ...(moved.length > 0 && {
      env: Object.fromEntries(entries.filter((entry) => !moved.includes(entry))),
      templates: [{ data, destination: "local/literal.env", asEnv: true }, ...(task.templates ?? [])],
    }),
  };
}
