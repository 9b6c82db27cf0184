/** Determines the progress of an environment's first deploy from local files. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Environment } from "../../../environments/schema";

/** Returns the path of the marker file that exists from the start of a first deploy until its health check passes. */
export function firstDeployMarkerPath({ name }: Environment): string {
  return join(".gvfx", name, "first-deploy.unfinished");
}

/** Returns the first deploy's progress. Checks only local files, so it does not see a state in HCP Terraform. */
export function readFirstDeployProgress(env: Environment): "not begun" | "unfinished" | "done" {
  if (existsSync(firstDeployMarkerPath(env))) return "unfinished";
  const { backend } = env;
  const hasState = (stack: string): boolean =>
    backend.kind === "local" && existsSync(join(backend.folder, `${stack}.tfstate`));
  if (hasState("foundation")) return hasState("cutover") ? "done" : "unfinished";
  return existsSync(env.nomad.caFile) ? "done" : "not begun";
}
