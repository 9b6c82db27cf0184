/** Replaces lost machines by the runbook "A node is lost". */
import { containerName } from "../../../lab/constructs/names";
import { BACKUP_STATUS_VARIABLE } from "../../../contracts/backup";
import { JOBS } from "../../../contracts/services";
import { getBackupNode } from "../../../environments/schema";
import { deployStack } from "../../../scripts/deploy/deploy";
import { LabDockerClient } from "../../../lab/systems/docker";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { A_BACKUP } from "./backups";
import { eventually, namespace, nomadJson, running } from "./lab-fixture";
import type { Operator } from "./runbook";

/**
 * Stands in for the operator who prepares blank machines. The lab's state then has their new host keys.
 * @param disks pattern of the volumes that are lost; all by default
 */
export async function prepareMachines({ env }: Operator, names: readonly string[], disks = ""): Promise<void> {
  const engine = new LabDockerClient();
  for (const container of names.map(containerName)) {
    await engine.text(["rm", "--force", "--volumes", container]);
    await engine.text([
      "volume",
      "rm",
      ...(await engine.lines(["volume", "ls", "--quiet", "--filter", `name=^${container}-${disks}`])),
    ]);
  }
  await deployStack(env, "lab", { terraform: new Terraform(env), say: () => undefined });
}

/** Steps 4 and 5 of "A node is lost", for machines that are lost for good. */
export async function replaceMachines(operator: Operator, names: readonly string[]): Promise<void> {
  const { replace, verify, purgeNode, install, acceptRepository } = await operator.open("node-loss");
  const nodes = JSON.parse(await operator.run("nomad node status -json")) as { ID: string; Name: string }[];
  for (const { ID } of nodes.filter(({ Name }) => names.includes(Name)))
    await operator.follow(purgeNode, { values: { NODE_ID: ID } });
  await prepareMachines(operator, names);
  await operator.follow(install);
  await operator.follow(acceptRepository, { on: getBackupNode(operator.env).name });
  const installedAt = Date.now();
  expect((await operator.awaitChecks(replace.checkCommands, 240)).match(/eligible +ready|4648 +alive/g)).toHaveLength(
    5,
  );
  for (const instruction of verify.otherwise) await operator.follow(instruction);
  await operator.awaitChecks(verify.checkCommands, 240);
  await eventually(A_BACKUP, async () => {
    const { Items } = await nomadJson<{ Items: { lastSuccess: string } }>(
      `/v1/var/${BACKUP_STATUS_VARIABLE}?namespace=${namespace}`,
    );
    expect(Date.parse(Items.lastSuccess)).toBeGreaterThan(installedAt);
  });
  expect((await running(JOBS.metrics)).map(({ NodeName }) => NodeName)).toEqual([getBackupNode(operator.env).name]);
}
