/** The prestart task that keeps a service from starting on a volume that lacks its data. */
import type { ServiceFacts } from "../../contracts/declared-services";
import { imageReference, type ImageLock } from "../../contracts/images";
import { NOT_RESTORED_FILE } from "../../contracts/service-volumes";
import { Duration, Size } from "../../contracts/units";
import { hostVolume, volumeFolder } from "../../contracts/volumes";
import type { Environment } from "../../environments/schema";
import { NODE_TAILNET_ADDRESS } from "../nomad/placement";
import type { TaskSpec } from "../nomad/spec";
import { loadShellScript } from "../shell-script";
import { scriptTemplate } from "./backup";

const MOUNT = "/volume";

/** @param label the group's name for the service's volume */
export function volumeGuardTask(env: Environment, lock: ImageLock, service: ServiceFacts, label: string): TaskSpec {
  const { node, initializeEmptyVolumes } = env.dataPlane;
  const { volumesRoot } = env.nodes.find(({ name }) => name === node)!;
  return {
    // The main task has the service's name, which cannot contain an underscore.
    name: "check_volume",
    // The service's own image may have no shell.
    image: imageReference(env.images.restic, lock.restic),
    entrypoint: ["/bin/sh", "/local/guard.sh"],
    env: {
      SERVICE: service.name,
      VOLUME: MOUNT,
      FOLDER: volumeFolder(volumesRoot, hostVolume(service.job)),
      // A volume without backups has nothing to wait for.
      GVFX_INITIALIZE: initializeEmptyVolumes || !service.volume?.backedUp ? "yes" : "no",
    },
    templates: [scriptTemplate("guard", loadShellScript("constructs/jobs/volumes/guard.sh", { NOT_RESTORED_FILE }))],
    mount: { volume: label, destination: MOUNT },
    resources: { cpuMhz: 20, memory: Size.mebibytes(32) },
    killSignal: "SIGTERM",
    killTimeout: Duration.seconds(5),
    dnsServer: NODE_TAILNET_ADDRESS,
    hook: "prestart",
  };
}
