/** The guard that the cutover installs in legacy's checkout. */
import { onLegacy } from "./lab-fixture";

/** The operator's way to remove the guard by hand. A test that starts legacy's worker itself runs it first. */
export const REMOVE_WORKER_GUARD = "{ [ ! -f .gvfx-worker-guard/remove.sh ] || sh .gvfx-worker-guard/remove.sh; }";

/** Starts the worker in both usual ways, and asserts that each is refused. Stops the API that the script has started. */
export async function expectLegacyWorkerRefused(): Promise<void> {
  // The script's status says nothing of the worker: the app's own fails later, where uv is missing.
  const script = await onLegacy("{ scripts/daemonize-backend.sh start 2>&1 || true; }");
  expect(script.output).toMatch(/Worker NOT started[^]*cutover roll-back/);
  expect((await onLegacy("scripts/one-process.sh status worker")).output).toContain("worker stopped");
  await onLegacy("scripts/one-process.sh stop api");
  const byHand = await onLegacy('{ timeout 20 bun run backend/src/jobs/worker.ts 2>&1; echo "status $?"; }');
  expect(byHand.output).toMatch(/Worker NOT started[^]*status 78/);
}

export async function expectNoWorkerGuard(): Promise<void> {
  await onLegacy("test ! -e .gvfx-worker-guard", "test ! -e bunfig.toml", "! grep -q WORKER_LEASE_GUARD backend/.env");
}
