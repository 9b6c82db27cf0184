/** Keeps the lab's commands away from real machines. */
import type { Environment } from "../../environments/schema";
import type { Lab } from "./schema";

/** @throws Error when the environment has no lab section */
export function requireLab(env: Environment): Lab {
  if (!env.lab)
    throw new Error(
      `"${env.name}" is not a lab, and lab commands never touch real machines. Fix: use GVFX_ENV=lab, which is the default for lab commands`,
    );
  return env.lab;
}
