/** The guardrail for host volumes. Nomad would accept a job whose volume no node has, and never place it. */
import { listHostVolumes } from "../../contracts/volumes";
import type { Environment } from "../../environments/schema";
import { checkEachGroup, type JobRule } from "./rule";

export const providedVolumesRule: JobRule = {
  id: "provided-volumes",
  rule: "A job mounts only host volumes that the nodes declare. A waiver lets the deployer mount any that they have",
  waivable: true,
  defects: [
    "a volume that no node declares",
    "the volume of a service that is not declared",
    "a mount without a volume",
  ],
  check(job, _secrets, environment) {
    const declared = listHostVolumes(environment ?? {});
    return checkEachGroup(job, ({ Volumes, Tasks }) => [
      ...Object.values(Volumes ?? {}).map(
        (volume) =>
          volume?.Type !== "csi" &&
          !declared.includes(volume?.Source ?? "") &&
          `no node declares the host volume ${JSON.stringify(volume?.Source)}, so the job could never be placed. ` +
            `Fix: make it a block of services with a volume, or use one of ${declared.join(", ")}`,
      ),
      ...(Tasks ?? []).flatMap(({ Name, VolumeMounts }) =>
        (VolumeMounts ?? []).map(
          ({ Volume = "" }) =>
            !Object.hasOwn(Volumes ?? {}, Volume) &&
            `task ${Name} mounts ${JSON.stringify(Volume)}, which is not among the group's volumes. Fix: add it to them`,
        ),
      ),
    ]);
  },
};

/**
 * Returns the host volumes that Nomad's policies allow. A waived job mounts one of an adopted node's own, whose name the
 * environment does not have.
 */
export function listMountableVolumes(environment: Environment): string[] {
  const isWaived = environment.waivers?.some(({ rule }) => rule === providedVolumesRule.id);
  return isWaived ? ["*"] : listHostVolumes(environment);
}
