/**
 * Shell functions that tell which environment a node belongs to. Used by the foundation stack and `gvfx doctor`.
 *
 * The CA identifies the cluster, because nodes of 1.3.0 have no random cluster ID, and the recovery kit holds the CA.
 */
import type { Environment } from "../../../environments/schema";
import { loadShellScript } from "../../shell-script";
import { nomadPaths, ROLLOUT_STATE_DIR } from "../paths";

/** Defines `refuse_other_owner` and `record_owner`. Requires {@link buildOwnerSettings} and `fail`. */
export const OWNER_FUNCTIONS = loadShellScript("constructs/cluster/apply/owner.sh");

/**
 * Returns the shell variables of {@link OWNER_FUNCTIONS}.
 * @param root prefix of every path, for tests
 */
export function buildOwnerSettings(env: Environment, root: string = ""): Readonly<Record<string, string>> {
  return { environment: env.name, root, state: root + ROLLOUT_STATE_DIR, nomad_unit: root + nomadPaths(env).unit };
}
