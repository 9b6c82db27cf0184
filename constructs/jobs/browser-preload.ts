/** Configures runtime/shared/browser-guard.ts, with which a replica's own port refuses foreign web pages. */
import { BROWSER_POLICY_ENV_VARIABLE, type BrowserPolicy } from "../../contracts/hosts";
import type { TaskSpec } from "../nomad/spec";
import { readRuntimeProgram } from "./program";

const PRELOAD_PATH = "local/browser-preload.mjs";

/** Returns the environment variable that passes a policy to a task. */
export function browserPolicyEnv(policy: BrowserPolicy): Record<string, string> {
  return { [BROWSER_POLICY_ENV_VARIABLE]: JSON.stringify(policy) };
}

/** Enforces a policy in a task that runs none of the platform's programs, whether its image uses Node.js or Bun. */
export function withBrowserPreload(task: TaskSpec, policy: BrowserPolicy): TaskSpec {
  return {
    ...task,
    env: {
      ...task.env,
      ...browserPolicyEnv(policy),
      NODE_OPTIONS: `${task.env?.NODE_OPTIONS ?? ""} --import=/${PRELOAD_PATH}`.trim(),
      BUN_OPTIONS: `--preload=/${PRELOAD_PATH}`,
    },
    templates: [
      ...(task.templates ?? []),
      { data: readRuntimeProgram("browser-preload.mjs"), destination: PRELOAD_PATH },
    ],
  };
}
