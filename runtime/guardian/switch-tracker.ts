/** Tracks the last known values of the cutover switches (worker owner and traffic). */
import type { WorkerOwnerAndTrafficKvState } from "./auto-rollback";
import type { ClockAndLogger } from "./clock-and-logger";
import type { CutoverSwitches } from "./cutover-switches";
import { describeError } from "../shared/errors";

export class CutoverSwitchTracker {
  last: WorkerOwnerAndTrafficKvState | undefined;
  /** Whether Consul responded in the current round of the main loop. */
  isConsulReachable = false;

  constructor(
    private readonly switches: CutoverSwitches,
    private readonly runtime: ClockAndLogger,
  ) {}

  /** Reads the switches from Consul. While Consul is unreachable, keeps the last values, as the gateway does. */
  async refresh(): Promise<void> {
    try {
      this.last = await this.switches.read();
      this.isConsulReachable = true;
    } catch (error) {
      this.isConsulReachable = false;
      this.runtime.log("warning", `the switches cannot be read: ${describeError(error)}`);
    }
  }

  currentValues(): { workerOwner: string; traffic: string } {
    return {
      workerOwner: this.last?.owner.value ?? "unknown",
      traffic: this.last?.traffic.value ?? "unknown",
    };
  }
}
