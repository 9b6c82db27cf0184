/** Both app nodes are lost with their disks, and the witness is left. */
import { JOBS } from "../../../contracts/services";
import { nodeWithoutData, type Environment } from "../../../environments/schema";
import { firstDeployCredentials, restoreFromS3, resumeTrading, stopTrading } from "./recovery";
import type { Runbook } from "./runbook";
import { code } from "./shell";

export function appNodesLost(env: Environment, gvfx: string): Runbook {
  const { name, volumesRoot } = nodeWithoutData(env);
  return {
    name: "app-nodes-lost",
    title: "Both app nodes are lost",
    intro: [
      "Nothing runs: no worker, no API and no guardian, so only the dead man's switch alerts. **Open positions stay at the exchange; manage them there.** " +
        "The data and the local backups are lost. The copy in S3 (`dataPlane.backup.s3`) is at most one `interval` and one run old. Without it there is nothing to restore.",
      `The witness (${env.witness.name}) still has Nomad's jobs and variables, and without Vault the secrets. Do not reinstall it. If it is lost too: [total-loss.md](total-loss.md).`,
      "If the machines may return with their disks, wait: that loses nothing.",
    ],
    steps: [
      {
        title: "make the witness the only voter",
        actions: [
          "Power both app nodes off for good.",
          "[Recover the quorum](quorum-loss.md#3-one-server-is-left-make-it-the-only-voter) on the witness, and Consul's first if its servers ran on the nodes.",
          firstDeployCredentials(gvfx),
          `${stopTrading(env)} Do this before any new machine joins: Nomad places the worker at once.`,
        ],
        proves: "Nomad and Consul answer, and the secrets are there",
        normal: "no required secret is missing",
        look: [`${gvfx} secrets check`],
        otherwise: ["If secrets are missing: [secret-store-lost.md](secret-store-lost.md)."],
      },
      {
        title: "replace both machines",
        actions: [
          "Postgres and MinIO refuse the empty disks until the restore, unless data-plane was last deployed with `dataPlane.initializeEmptyVolumes`. " +
            `If it was, unset that, and stop ${JOBS.postgres} and ${JOBS.objectstore} in Nomad now.`,
          "[Remove both nodes, and prepare their replacements](node-loss.md#4-the-node-returns-or-is-replaced). Take the files that it names from the witness.",
          `Install both in one deploy: ${code(`${gvfx} deploy foundation`)}.`,
          `Accept a new local repository. On ${name} as root: ${code(`touch ${volumesRoot}/${JOBS.backup}/accept-repository`)}.`,
        ],
        proves: "the new machines reach the off-site backup",
        normal: "it lists recovery points",
        look: [`${gvfx} data backups --from s3`],
        otherwise: ["If S3 admits only known addresses, add those of the new machines."],
      },
      restoreFromS3(env, gvfx),
      {
        title: "start the app without its worker",
        actions: [
          `End the restore: ${code(`${gvfx} data restore --start`)}.`,
          `Place what was pinned to the old machines: ${code(`${gvfx} deploy app cutover`)}.`,
        ],
        proves: "the API serves the restored data, and nothing trades",
        normal: "no failed deployment",
        look: [`${gvfx} why`],
        otherwise: [
          `If metrics wait for a lost node: ${code("nomad job stop -purge gvfx-metrics")}, and deploy app again.`,
        ],
      },
      resumeTrading(gvfx),
    ],
  };
}
