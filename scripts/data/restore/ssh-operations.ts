/**
 * Implements a restore's operations on real nodes, with scripts sent over SSH and programs run in the platform's
 * images.
 */
import { runScript } from "../../systems/ssh";
import type { RestoreOperations } from "./operations";
import { buildRestoreRunCleanupScript } from "./node/owner";
import type { SshDependencies } from "./node/ssh-target";
import { createFetchOperations } from "./fetch/fetch-operations";
import { createVerifyOperations } from "./verify/verify-operations";
import { createVolumeSwapOperations } from "./swap/swap-operations";

export function createSshRestoreOperations(dependencies: SshDependencies): RestoreOperations {
  const { plan, run, machine, variables } = dependencies;
  const target = machine(plan.request.target);
  return {
    ...createFetchOperations(dependencies),
    ...createVerifyOperations(dependencies),
    ...createVolumeSwapOperations(dependencies),
    async cleanUp() {
      // Contact the node that holds the backups only if this run fetched from it. If an earlier run fetched and
      // verified the data, that node may be down by now.
      const source = plan.steps.find((step) => step.kind === "fetch" && step.way === "stream");
      const nodes =
        source?.kind === "fetch" && source.from.kind === "local" ? [target, machine(source.from.node)] : [target];
      const runs = run.takenOver === undefined ? [run.id] : [run.id, run.takenOver];
      await Promise.all(
        nodes.map((node) => runScript(node, buildRestoreRunCleanupScript(runs), { variables }).catch(() => undefined)),
      );
    },
  };
}
