/** Runbook for the loss of both app nodes and their disks, when only the quorum tie-breaker node (witness) is left. */
import {
  DATA_PLANE_JOBS,
  JOBS,
  listDeployedJobNames,
  listAppDataWriterJobs,
  listJobConsulServices,
  SYSTEM_JOBS,
} from "../../../contracts/services";
import { sh } from "../../../contracts/shell";
import { getBackupNode, type Environment } from "../../../environments/schema";
import {
  firstDeployCredentialsInstruction,
  restoreFromS3Step,
  resumeTradingStep,
  keepWorkerStoppedInstruction,
  verifyRecoveryStep,
} from "./recovery";
import type { Runbook } from "./runbook";
import { inlineCode, stopAndWaitCommand } from "./shell";

/**
 * Lists the service jobs that a restore does not redeploy: all except the data-plane, app and system jobs. The listed
 * jobs keep the deployment that Nomad started on the replacement machines.
 */
function listUnrestoredJobs(env: Environment): string[] {
  const excluded = [...DATA_PLANE_JOBS, ...listAppDataWriterJobs(env), ...SYSTEM_JOBS];
  return listDeployedJobNames(env).filter(
    (job) => listJobConsulServices(job, env).length > 0 && !excluded.includes(job),
  );
}

export function appNodesLostRunbook(env: Environment, gvfx: string): Runbook {
  const { name, volumesRoot } = getBackupNode(env);
  return {
    name: "app-nodes-lost",
    title: "Both app nodes are lost",
    symptom: [
      "Worker, API and guardian are down, so only the dead man's switch alerts. **Open positions stay at the exchange; manage them there.**",
    ],
    check: [
      "If the machines can return with their disks, wait: that loses no data. " +
        "Otherwise the only backup is in S3 (`dataPlane.backup.s3`), with an RPO of one `interval` plus one run.",
      "The witness still has Nomad's jobs and variables, and without Vault the secrets. " +
        "Do not reinstall it. If it is lost too: [total-loss.md](total-loss.md).",
    ],
    action: [
      {
        title: "make the witness the only voter",
        actions: [
          "Power both app nodes off permanently.",
          "[Recover the quorum](quorum-loss.md#3-one-server-is-left-make-it-the-only-voter) on the witness, Consul's first if its servers ran on the nodes.",
          firstDeployCredentialsInstruction(gvfx),
          `${keepWorkerStoppedInstruction(env)} Do this before a new machine joins: Nomad places the worker immediately.`,
        ],
        normal: "no required secret is missing",
        checkCommands: [`${gvfx} secrets check`],
        otherwise: ["If secrets are missing: [secret-store-lost.md](secret-store-lost.md)."],
      },
      {
        title: "replace both machines",
        actions: [
          "Open a second shell with [the operator's token](node-loss.md#check) for `nomad` commands. " +
            "If data-plane was last deployed with `dataPlane.initializeEmptyVolumes`, " +
            `unset it, and stop ${JOBS.postgres} and ${JOBS.objectstore} in Nomad now, or they would initialize the empty disks.`,
          "[Remove both nodes, and prepare their replacements](node-loss.md#4-the-node-returns-or-is-replaced), copying the files from the witness.",
          `Install both in one deploy: ${inlineCode(`${gvfx} deploy foundation`)}.`,
          `Accept a new local repository, on ${name} as root: ${inlineCode(sh`touch ${volumesRoot}/${JOBS.backup}/accept-repository`)}.`,
        ],
        normal: "a list of recovery points",
        checkCommands: [`${gvfx} data backups --from s3`],
        otherwise: ["If S3 has an IP allowlist, add the new machines."],
      },
      restoreFromS3Step(env, gvfx),
      {
        title: "start the app without its worker",
        actions: [
          `Finish the restore, which halts trading: ${inlineCode(`${gvfx} data restore --start`)}.`,
          ...(env.metrics
            ? [
                `In the second shell, stop Prometheus, and wait until it has released its port: ${inlineCode(stopAndWaitCommand(JOBS.metrics))}.`,
              ]
            : []),
          "Jobs that Nomad started on the blank machines can miss their healthy deadline during the image pulls, or wait for a lost node. " +
            `A deploy fixes neither, so remove them, in the second shell: ${inlineCode(`nomad job stop -purge -detach ${listUnrestoredJobs(env).join(" ")}`)}.`,
          `Deploy them again, and reschedule the jobs pinned to the old machines: ${inlineCode(`${gvfx} deploy app cutover`)}.`,
        ],
        normal: "no failed deployment",
        checkCommands: [`${gvfx} why`],
        otherwise: ["Fix the cause that it names, then remove and deploy that job again."],
      },
      resumeTradingStep(gvfx),
    ],
    verification: [verifyRecoveryStep(gvfx)],
  };
}
