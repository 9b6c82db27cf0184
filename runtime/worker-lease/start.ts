/**
 * Entry point of the worker-lease bundle, which runs as one of three things: the lease program, the kill timer setup
 * (fence) that Bun preloads into the worker's process, or the thread that updates that timer.
 */
import { fileURLToPath } from "node:url";
import { isMainThread } from "node:worker_threads";
import { KILL_TIMER_FENCE_FD_ENV_VARIABLE } from "./fence";
import { armKillTimerFence } from "./fence-worker";
import { runLeaseProgram } from "./main";

export { watchDeadlines } from "./fence-worker";

// Bun also preloads the bundle into the worker's own threads, where it must do nothing.
if (isMainThread) {
  const program = fileURLToPath(import.meta.url);
  const fence = process.env[KILL_TIMER_FENCE_FD_ENV_VARIABLE];
  if (fence) await armKillTimerFence(program, fence);
  else await runLeaseProgram(program);
}
