/** Recovery steps shared by the runbooks for a lost laptop, secret store or cluster. */
import { kvPaths } from "../../../contracts/kv";
import type { Environment } from "../../../environments/schema";
import type { RunbookStep } from "./runbook";
import { inlineCode } from "./shell";

export const RECOVERY_KIT_NOTE =
  "KIT is the newest [recovery kit](../guides/restore.md#the-recovery-kit). Each `kit` command prompts for its passphrase, or takes `--identity KEY_FILE`.";

/**
 * Returns the runbook instruction to export the same credentials as for a first deploy, because the stored tokens may
 * have been lost with the cluster.
 */
export function firstDeployCredentialsInstruction(gvfx: string): string {
  return (
    "Export the credentials of a [first deploy](../guides/deploy.md#prerequisites), with Consul's management token. Then set the addresses: " +
    inlineCode(`eval "$(${withNpmSilentFlag(gvfx)} open --env)"; unset NOMAD_TOKEN NOMAD_CACERT NOMAD_CAPATH`) +
    ". With HCP Terraform, export foundation's `management-token` as `NOMAD_TOKEN`."
  );
}

export const withNpmSilentFlag = (gvfx: string): string => gvfx.replace("npm run", "npm run --silent");

export const keepWorkerStoppedInstruction = (env: Environment): string =>
  `Keep the worker from starting: ${inlineCode(`consul kv put ${kvPaths(env.nomad.namespace).workerOwner} nobody`)}. That does not stop a legacy worker without the lease.`;

export function restoreFromRecoveryKitStep(gvfx: string): RunbookStep {
  return {
    title: "restore the kit into a fresh clone",
    actions: [
      "Clone the repository, and run npm ci.",
      `Write the states and configuration: ${inlineCode(`${gvfx} kit restore KIT`)}.`,
    ],
    normal: "every file is unchanged",
    checkCommands: [`${gvfx} kit restore KIT`],
    otherwise: [
      "If a committed file differs, keep the newer: `--keep-existing` keeps the clone's, `--overwrite` takes the kit's.",
      "If it names another revision, check that out, unless you have deployed a later one.",
    ],
  };
}

export function restoreFromS3Step(env: Environment, gvfx: string): RunbookStep {
  return {
    title: "restore the data from S3",
    actions: [
      `Restore the newest recovery point, losing later writes: ${inlineCode(`${gvfx} data restore --in-place --from s3 --confirm ${env.name}`)}.`,
      `Start Postgres, the object store, Convex and the backups: ${inlineCode(`${gvfx} deploy data-plane --alone`)}.`,
      "If services have volumes, [restore each](../guides/restore.md#a-services-volume).",
    ],
    normal: "the hashes match the restore's report, except for Convex's lease and system tables",
    checkCommands: [`${gvfx} data fingerprint`],
    otherwise: [
      "If a job refuses an empty volume, the restore has not run. **Never set `initializeEmptyVolumes`:** an empty database would become the newest recovery point in S3.",
      "If the key does not open the repository, it has been rotated. Use a later kit.",
    ],
  };
}

export function resumeTradingStep(gvfx: string): RunbookStep {
  return {
    title: "reconcile, then resume trading",
    actions: [
      "**Orders after the recovery point exist only at the exchange, and a kill switch set after it is off again.** " +
        "The restore has therefore [halted trading](../guides/trading.md#halt-and-resume-trading). [Reconcile with the exchange](reconcile.md).",
      `Make sure that [no legacy worker runs](../guides/legacy-lease.md). Then ${inlineCode(`${gvfx} lease give nomad --legacy-worker-stopped`)}. ` +
        "Before the cutover, give the lease to legacy instead.",
      `End the halt: ${inlineCode(`${gvfx} trading resume`)}.`,
      newRecoveryKitInstruction(gvfx),
    ],
    normal: "one worker, and no halt",
    checkCommands: [`${gvfx} lease status`, `${gvfx} trading status`],
    otherwise: [
      "If the exchange rejects the new machines, add their public addresses to the API key and `egress.addresses`.",
    ],
  };
}

export function verifyRecoveryStep(gvfx: string): RunbookStep {
  return {
    title: "check the platform",
    normal: "fresh data, a current kit, and a backup within one `interval`",
    checkCommands: [`${gvfx} status`],
    otherwise: [`List the failed deployments: ${inlineCode(`${gvfx} why`)}.`],
  };
}

export const newRecoveryKitInstruction = (gvfx: string): string =>
  `Create a new kit: ${inlineCode(`${gvfx} kit create NEW_FILE`)}.`;
