/**
 * The bundle's entry point. The bundle has three roles: the lease program, the fence that Bun preloads into the
 * worker's process, and the fence's thread.
 */
import { fileURLToPath } from "node:url";
import { isMainThread } from "node:worker_threads";
import { FENCE_ENV_VARIABLE } from "./fence";
import { armKillTimerFence } from "./fence-worker";
import { runLeaseProgram } from "./main";

export { watchDeadlines } from "./fence-worker";

// Bun also preloads the bundle into the worker's own threads, where it must do nothing.
if (isMainThread) {
  const program = fileURLToPath(import.meta.url);
  const fence = process.env[FENCE_ENV_VARIABLE];
  if (fence) await armKillTimerFence(program, fence);
  else await runLeaseProgram(program);
}
