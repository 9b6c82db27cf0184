/**
 * Runbook for the loss of everything except the S3 backup bucket and the recovery kit (the encrypted archive of secrets
 * and Terraform states).
 */
import type { Environment } from "../../../environments/schema";
import { kvPaths } from "../../../contracts/kv";
import { replaceSnapshotTokenCommand } from "../../../scripts/keys/kit/snapshot-token";
import {
  firstDeployCredentialsInstruction,
  RECOVERY_KIT_NOTE,
  restoreFromS3Step,
  restoreFromRecoveryKitStep,
  resumeTradingStep,
  keepWorkerStoppedInstruction,
  verifyRecoveryStep,
} from "./recovery";
import type { Runbook } from "./runbook";
import { inlineCode, terraformCommandForStack } from "./shell";

/**
 * Address of the foundation resource that bootstraps Nomad's ACLs. It depends on the installation of every node, and on
 * no Nomad resource.
 */
const ACL_BOOTSTRAP_ADDRESS = "terraform_data.acl_bootstrap_22DF3AA0";

export function totalLossRunbook(env: Environment, gvfx: string): Runbook {
  const { traffic } = kvPaths(env.nomad.namespace);
  return {
    name: "total-loss",
    title: "Everything is lost",
    symptom: [
      "No Nomad server is left. Consul, Vault, the registry and the laptop may be lost too. **Open positions stay at the exchange; manage them there.**",
    ],
    check: [
      "You need the repository, the S3 bucket of `dataPlane.backup.s3`, and the kit; without a kit, see [nomad-servers-lost.md](nomad-servers-lost.md). " +
        "The rebuilt platform keeps its CA and secrets, Convex's admin key included. The RPO is one `interval` plus one run.",
      RECOVERY_KIT_NOTE,
    ],
    action: [
      "**Keep the order.** Before step 5, run neither `secrets init` nor `deploy` without a stack name. If you still have the laptop, skip step 1.",
      restoreFromRecoveryKitStep(gvfx),
      {
        title: "install an empty cluster",
        actions: [
          "Keep the old machines off, and remove them from the tailnet.",
          "[Prepare three machines](node-loss.md#4-the-node-returns-or-is-replaced), and whatever else is lost: " +
            "[Consul's servers](../guides/adopt.md#consul-on-the-same-machines), an empty Vault if you use one, " +
            "and the registry with the digests of the image lock. If the registry needs a login, give it to the new machines. " +
            "[Push](../../images/README.md) an image again only if its digest is lost.",
          "In the environment file, set each new `ssh.hostKey`. Replace every tailnet name and address that " +
            "changed, also in `nomad.address`, `consul`, `vault` and `dataMove.convexUrl`. " +
            "If Consul or Vault has a new CA, put it in `lease.fallback.ca` or `dataPlane.backup.clusterSnapshots.vault.ca`. " +
            "Remove `nomad.adopt`, and unset `dataPlane.initializeEmptyVolumes`.",
          firstDeployCredentialsInstruction(gvfx),
          keepWorkerStoppedInstruction(env),
          `Synthesize foundation: ${inlineCode(`${gvfx} diff foundation`)}. Its plan fails, because Nomad is down.`,
          "Install the nodes, with the old management token: " +
            `${inlineCode(`${terraformCommandForStack(env, "foundation")} apply -target=${ACL_BOOTSTRAP_ADDRESS} -replace=${ACL_BOOTSTRAP_ADDRESS}`)}.`,
          `Recreate the namespace, tokens and identities: ${inlineCode(`${gvfx} deploy foundation`)}.`,
        ],
        normal: "no change",
        checkCommands: [`${gvfx} diff foundation`],
        otherwise: [`Check the machines with ${inlineCode(`${gvfx} doctor`)}, and repeat the failed step.`],
      },
      {
        title: "restore the secrets",
        actions: [
          `Store the secrets, and the cutover's switches and ledger: ${inlineCode(`${gvfx} kit restore KIT --secrets`)}.`,
          `If it warns that Consul rejects the backups' token, replace that: ${inlineCode(replaceSnapshotTokenCommand(gvfx))}.`,
          `If you moved the traffic after the kit was created, set the Consul key ${inlineCode(traffic)} to legacy or nomad again.`,
        ],
        proves: "the kit's keys open the off-site backup",
        normal: "a list of recovery points",
        checkCommands: [`${gvfx} data backups --from s3`],
        otherwise: [
          "If S3 rejects the keys, create new ones there, and store them with `secrets put BACKUP_S3_KEY_ID --overwrite` and likewise `BACKUP_S3_SECRET_KEY`.",
          "If the data node's disk survived, its data is newer than any backup: in step 4 only deploy data-plane.",
        ],
      },
      restoreFromS3Step(env, gvfx),
      {
        title: "start the app without its worker",
        actions: [
          `Finish the restore, which halts trading: ${inlineCode(`${gvfx} data restore --start`)}.`,
          `Deploy the rest. The worker waits for the lease: ${inlineCode(`${gvfx} deploy app cutover`)}.`,
          "Every token but Nomad's management token is new. Update pipelines, [HCP Terraform](../guides/review.md#hcp-terraform-terraform-cloud), " +
            "a [legacy worker under the lease](../guides/legacy-lease.md), and the token that you keep for [a halt without the laptop](stop-trading.md#without-the-laptop).",
        ],
        normal: "no failed deployment",
        checkCommands: [`${gvfx} why`],
        otherwise: ["Fix the cause that it names, and deploy again."],
      },
      resumeTradingStep(gvfx),
    ],
    verification: [verifyRecoveryStep(gvfx)],
  };
}
