/** Vault's storage, or the secrets in Nomad Variables, are lost. */
import type { Environment } from "../../../environments/schema";
import { createNewKit, firstDeployCredentials, KIT_NOTE, silent } from "./recovery";
import type { Runbook } from "./runbook";
import { code } from "./shell";

export function secretStoreLost(_env: Environment, gvfx: string): Runbook {
  return {
    name: "secret-store-lost",
    title: "The secret store is lost",
    intro: [
      "Secrets are missing from Nomad Variables, or Vault has lost its storage. New allocations wait for their secrets, so backups stop, " +
        "and a worker that ends is not replaced. Do not drain or reboot a node.",
      "**Do not run `secrets init`.** New values would open neither the databases nor the backups, and would invalidate Convex's admin key.",
      KIT_NOTE,
      `To list or restore backups while there is no store, take their keys from the kit: ${code(`eval "$(${silent(gvfx)} kit keys KIT)"`)}. Close that shell afterwards.`,
    ],
    steps: [
      {
        title: "find what is lost",
        actions: [firstDeployCredentials(gvfx)],
        proves: "the secrets are lost, and not only unreachable",
        normal: "it lists required secrets as missing",
        look: [`${gvfx} secrets check`],
        otherwise: [
          "If Vault is sealed or down: [vault-sealed.md](vault-sealed.md). If a path is only soft-deleted, run the undelete command that is printed.",
          "If Nomad has no leader: [quorum-loss.md](quorum-loss.md). If no Nomad server is left, its variables are lost too: [total-loss.md](total-loss.md).",
        ],
      },
      {
        title: "put the secrets back",
        actions: [
          "With Vault: initialize and unseal a new one at `vault.address`, and export its `VAULT_TOKEN`. If its CA is another, replace `vault.caFile` on the nodes. " +
            `With \`vault.existingKvMount\`, create that mount. Then recreate the platform's mount, login and policies: ${code(`${gvfx} deploy foundation`)}.`,
          `Store the kit's secrets: ${code(`${gvfx} kit restore KIT --secrets`)}.`,
        ],
        proves: "every job has its secrets again",
        normal: "no required secret is missing",
        look: [`${gvfx} secrets check`],
        otherwise: [
          "If it refuses because other values exist: `--keep-existing` keeps those that you rotated after the kit was created, and `--overwrite` replaces those of a mistaken `secrets init`.",
          `Store what was added after the kit was created: ${code(`${gvfx} secrets put FIELD`)}.`,
        ],
      },
      {
        title: "check the platform",
        actions: [createNewKit(gvfx)],
        proves: "jobs start with the restored secrets",
        normal: "no failed deployment, one worker, and backups that open",
        look: [`${gvfx} why`, `${gvfx} lease status`, `${gvfx} data backups`],
        otherwise: [
          `If a job still waits, or runs with a value from after the kit: ${code(`${gvfx} secrets restart JOB`)}.`,
          "If the backups do not open, `BACKUP_KEY` was rotated after the kit was created. Only a later kit has that key.",
        ],
      },
    ],
  };
}
