/** Types that define a drill case. The cases themselves are in cases.ts. */
import type { Duration } from "../../contracts/units";
import type { TimingGuaranteeId } from "./result";

/** Faults that stay in effect until the drill reverts them. */
const LASTING_FAULTS = [
  "kill",
  "pause",
  "partition",
  "stop",
  "cut-consul",
  "cut-nomad",
  "crash-consul",
  "crash-nomad",
] as const;
export type FaultRequiringRevert = (typeof LASTING_FAULTS)[number];

/**
 * Where a fault is injected.
 * `worker-node`: the node that runs the platform's worker and the lease-less comparison worker.
 * `leader`: the machine of Nomad's leader.
 * `consul`: all Consul servers.
 * `workers`: both workers' containers, including the lease wrapper.
 */
export type FaultTarget = "worker-node" | "leader" | "consul" | "workers";

/** Faults that the drill need not revert, because the process that they stop is restarted by its supervisor. */
export type SelfRecoveringFault = "restart-consul-leader" | "kill-nomad-agent" | "kill-engine" | "kill-wrapper";

/** An operator action, which is applied to both the platform's worker job and the lease-less comparison job. */
export type OperatorAction =
  | "drain"
  | "redeploy"
  | "bad-redeploy"
  | "restart-job"
  | "stop-allocation"
  | "stop-then-run"
  | "scale-to-2"
  | "register-count-2"
  | "replace"
  | "deploy-twice"
  | "clock-jump";

/** How long a fault lasts: a fixed time, or until a replacement worker holds the lease and runs. */
type FaultDuration = Duration | "until replaced";

export type CaseStep =
  | {
      readonly fault: FaultRequiringRevert;
      readonly at: FaultTarget;
      readonly for: FaultDuration;
      /**
       * Makes the drill wait for a replacement worker before the next step, even if that worker starts only after the
       * fault is reverted.
       */
      readonly replaces?: true;
    }
  | { readonly fault: SelfRecoveringFault; readonly replaces?: true }
  | {
      readonly act: OperatorAction;
      readonly replaces?: true;
      /**
       * Time until the operator action is reverted.
       * @default 0, or, if `replaces` is set, until a replacement worker runs
       */
      readonly for?: Duration;
    }
  | { readonly wait: Duration };

/** Conditions that must hold before a case begins. */
export interface CasePreconditions {
  /** The machine that must be Nomad's leader. @default any */
  readonly leader?: "worker-node" | "other" | "witness";
  /**
   * Moves the worker off the data node before the case, so that the fault does not also take down Postgres.
   * @default false
   */
  readonly offDataNode?: true;
  /** Runs both workers with a wall clock that the drill can shift. @default false */
  readonly movableClock?: true;
}

export interface CaseExpectations {
  /** Limit on the time in which two of the platform's workers run at once. @default 0 */
  readonly overlap?: Duration;
  /** Longest time allowed without a worker. @default no limit, for a fault that keeps the worker down while it lasts */
  readonly gap?: Duration;
  /** Id of the platform's guaranteed limit on worker downtime or overlap that this drill case measures, if any. */
  readonly bound?: TimingGuaranteeId;
  /** The original worker process must keep running. */
  readonly undisturbed?: true;
  /**
   * Allows the worker either to keep running or to be replaced within the downtime limit `gap`. Because no replacement
   * is required as proof that the fault took effect, the drill checks the fault directly.
   */
  readonly mayRunOn?: true;
  /**
   * Minimum time during the fault in which no worker order reaches the exchange. Proves that a partition took effect
   * even though the worker kept running.
   */
  readonly silentFor?: Duration;
  /** Nomad must reject the operator's request. */
  readonly refused?: true;
}

export interface DrillCase {
  readonly id: string;
  readonly title: string;
  readonly group: "Nodes" | "Network" | "Processes" | "Operations" | "Consul" | "Clock";
  readonly given?: CasePreconditions;
  readonly steps: readonly CaseStep[];
  readonly expect: CaseExpectations;
  /** Marks a case that takes minutes, which --skip-long skips. */
  readonly long?: true;
  /** Includes the case in the end-to-end tests. */
  readonly smoke?: true;
}
