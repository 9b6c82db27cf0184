/** Reports the safeguards that the environment neither has nor declines. */
import { existsSync } from "node:fs";
import { describeMissingSafeguard, listUndecidedSafeguards, SAFEGUARDS } from "../../../../environments/safeguards";
import type { Environment } from "../../../../environments/schema";
import { failedOutcome } from "../../../command/outcome";
import { formatRecoveryKitCreateCommand, listFilesChangedSinceKit } from "../../../keys/kit/status";
import { passWithWarning, type DoctorCheck } from "../check";

export function createSafeguardChecks(env: Environment): DoctorCheck[] {
  // Only the cutover needs the allowlist, and a kit needs a deploy, which writes the CA file.
  const undecided = listUndecidedSafeguards(env).filter(({ id }) => id !== "exchangeAllowlist" || !env.legacy.retired);
  const lacksKit = !env.declined?.recoveryKit && existsSync(env.nomad.caFile) && !listFilesChangedSinceKit(env);
  const kit = describeMissingSafeguard(
    "recoveryKit",
    "no recovery kit was created or restored on this machine",
    formatRecoveryKitCreateCommand(env),
  );
  return [...undecided, ...(lacksKit ? [kit] : [])].map(({ id, what, fix }) => ({
    id: `environment.${id}`,
    target: "environment",
    title: SAFEGUARDS[id].name,
    needs: [],
    // The kit may be on another operator's machine, and the key may have no allowlist.
    run: async () => (id === "recoveryKit" || id === "exchangeAllowlist" ? passWithWarning : failedOutcome)(what, fix),
  }));
}
