/** Runbook for the loss of Vault's storage, or of the secrets in Nomad Variables. */
import type { Environment } from "../../../environments/schema";
import {
  newRecoveryKitInstruction,
  firstDeployCredentialsInstruction,
  RECOVERY_KIT_NOTE,
  withNpmSilentFlag,
} from "./recovery";
import type { Runbook } from "./runbook";
import { inlineCode } from "./shell";

export function secretStoreLostRunbook(_env: Environment, gvfx: string): Runbook {
  return {
    name: "secret-store-lost",
    title: "The secret store is lost",
    symptom: [
      "Secrets are missing from Nomad Variables, or Vault has lost its storage. New allocations wait for their secrets, so backups stop, " +
        "and a worker that exits is not replaced. Do not drain or reboot a node.",
      "New values would open neither the databases nor the backups, so `secrets init` refuses to generate them.",
    ],
    check: [
      RECOVERY_KIT_NOTE,
      `To list or restore backups meanwhile, load their keys from the kit: ${inlineCode(`eval "$(${withNpmSilentFlag(gvfx)} kit keys KIT)"`)}. Close that shell afterwards.`,
      {
        title: "list the missing secrets",
        actions: [firstDeployCredentialsInstruction(gvfx)],
        proves: "the secrets are lost, not just unreachable",
        normal: "required secrets are missing",
        checkCommands: [`${gvfx} secrets check`],
        otherwise: [
          "If Vault is sealed or down: [vault-sealed.md](vault-sealed.md). If a path is only soft-deleted, run the printed undelete command.",
          "If Nomad has no leader: [quorum-loss.md](quorum-loss.md). If no Nomad server is left, its variables are lost too: [total-loss.md](total-loss.md).",
        ],
      },
    ],
    action: [
      {
        title: "restore the secrets",
        actions: [
          "With Vault: initialize and unseal a new one at `vault.address`, and export its `VAULT_TOKEN`. " +
            "If its CA changed, replace `vault.caFile` on the nodes, and set `dataPlane.backup.clusterSnapshots.vault.ca` and deploy data-plane after this step. " +
            `With \`vault.existingKvMount\`, create that mount. Then recreate the platform's mount, login and policies: ${inlineCode(`${gvfx} deploy foundation`)}.`,
          `Store the kit's secrets: ${inlineCode(`${gvfx} kit restore KIT --secrets`)}.`,
        ],
        normal: "no required secret is missing",
        checkCommands: [`${gvfx} secrets check`],
        otherwise: [
          "If the restore finds other values: `--keep-existing` keeps those rotated since the kit, and `--overwrite` replaces those of a mistaken `secrets init`.",
          `Store secrets added since the kit: ${inlineCode(`${gvfx} secrets put FIELD`)}.`,
        ],
      },
    ],
    verification: [
      {
        title: "check the platform",
        actions: [newRecoveryKitInstruction(gvfx)],
        normal: "no failed deployment, one worker, and readable backups",
        checkCommands: [`${gvfx} why`, `${gvfx} lease status`, `${gvfx} data backups`],
        otherwise: [
          `If a job still waits, or runs with a value from after the kit: ${inlineCode(`${gvfx} secrets restart JOB`)}.`,
          "If the backups are unreadable, `BACKUP_KEY` has been rotated. Use a later kit.",
        ],
      },
    ],
  };
}
