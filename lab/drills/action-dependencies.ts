/** Dependencies of the operator actions that a drill performs. */
import type { Duration } from "../../contracts/units";
import type { LabDockerClient } from "../systems/docker";
import type { Terraform } from "../../scripts/systems/terraform/terraform";
import type { DrillWorkerJobController } from "./worker-jobs";

export interface OperatorActionDependencies {
  readonly jobs: DrillWorkerJobController;
  readonly engine: LabDockerClient;
  readonly terraform: Pick<Terraform, "apply">;
  readonly workerNode: () => string;
  /** Nomad's data directory on a node. */
  readonly dataDir: string;
  readonly wait: (time: Duration) => Promise<void>;
  /**
   * Returns the lease-holding worker's wall clock minus its monotonic clock in milliseconds, from its newest heartbeat;
   * undefined while no worker is running.
   */
  readonly wallClockOffset: () => number | undefined;
}
