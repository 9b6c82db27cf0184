/** The interface of a data move step. Both a step and its undo can be rerun after an interruption at any point. */
import type { Environment } from "../../environments/schema";
import type { TradingHalt } from "../../runtime/guardian/halt-record";
import { UserError } from "../../scripts/command/errors";
import type { ProgressReporter } from "../../scripts/command/progress";
import type { Consent } from "../../scripts/command/confirm";
import type { PlatformSettings } from "../../scripts/systems/legacy/settings/compare";
import type { DataMoveSizeAndDurations } from "./estimate";
import type { DataMoveStepResults } from "./facts";
import type { MoveOptions } from "./journal";
import type { DataMoveClients } from "./clients";
import type { KillSwitchSetting } from "../systems/legacy-api";

/** An environment's settings for a data move. */
export interface DataMoveSettings extends Pick<
  Environment["dataMove"],
  | "convexUrl"
  | "envFiles"
  | "room"
  | "ordersWithin"
  | "quietFor"
  | "writesWithin"
  | "criticalTables"
  | "archiveMarketData"
> {
  /** URL of legacy's Convex on the tailnet. */
  readonly sourceUrl: string;
  /** The legacy host's tailnet address. URLs on that host may use localhost instead. */
  readonly hostAddress: string;
  /** Whether `legacy.commands.startApi` is set, so that the legacy API can be started without the worker. */
  readonly apiStartsAlone: boolean;
  /** The `TIMESCALE_*` feature flags that are enabled for the platform's app. */
  readonly switchesOn: readonly string[];
  /** The platform's app settings, for the comparison with legacy's. */
  readonly platform: PlatformSettings;
  /** Command lines to suggest to the operator, written for the selected environment. */
  readonly commands: {
    readonly move: string;
    readonly resume: string;
    readonly undo: string;
    readonly resumeTrading: string;
    readonly giveBack: string;
    /** The command that routes traffic to legacy's API. */
    readonly trafficBack: string;
    /** Returns the command that replaces the data in a side's Convex with a snapshot file. */
    import(side: "legacy" | "nomad", file: string): string;
    /** The command that prints a Convex admin key and nothing else, for use in shell command substitution. */
    readonly adminKey: string;
  };
}

export interface DataMoveStepContext {
  readonly clients: DataMoveClients;
  readonly settings: DataMoveSettings;
  readonly environment: string;
  /** The move's id. It is also part of the names of the backup files that the move writes on the legacy host. */
  readonly move: string;
  readonly options: MoveOptions;
  /**
   * Measurements from earlier moves, newest first.
   * @default none
   */
  readonly measurements?: readonly DataMoveSizeAndDurations[];
  /**
   * Returns the results of a completed step.
   * @throws Error if the step has not completed
   */
  fact<K extends keyof DataMoveStepResults>(step: K): DataMoveStepResults[K];
  /** Returns the results of a step, or undefined if it has not completed. */
  optionalFact<K extends keyof DataMoveStepResults>(step: K): DataMoveStepResults[K] | undefined;
  /** Returns whether the undo leaves the platform's databases unchanged, because its Convex was unreachable. */
  isTargetLeftInPlace(): boolean;
  /**
   * Returns the emergency stop (kill switch) that an operator enabled after legacy restarted on the platform's Convex,
   * if the undo found one.
   */
  emergencyStop(): KillSwitchSetting | undefined;
  /**
   * Returns the trading halt that the undo has recorded, if any. An undo records one if legacy had already restarted on
   * the platform's Convex.
   */
  rewindHalt(): TradingHalt | undefined;
  /** Returns how many times a step has been started, including the current attempt. */
  attempts(step: keyof DataMoveStepResults): number;
  /** Returns when each step started and completed, for the move's final report. */
  times(): readonly StepTimestamps[];
  /** Returns the path of a file in the move's local folder. */
  file(name: string): string;
  readonly progress: ProgressReporter;
  /** Prints a progress line for the operator. */
  say(line: string): void;
  /** How the operator can accept open positions. */
  readonly consent: Consent;
  readonly signal: AbortSignal;
}

export interface StepTimestamps {
  readonly step: string;
  /** When the step's first attempt started, as an ISO 8601 timestamp. */
  readonly began: string;
  /** When the step completed, as an ISO 8601 timestamp. Undefined until then. */
  readonly done: string | undefined;
}

/**
 * A phase of the data move. Legacy keeps trading during "prepare", and is halted during "freeze". From "thaw" on, the
 * legacy processes may write to the platform's Convex, so an undo loses those writes.
 */
export type DataMovePhase = "prepare" | "freeze" | "thaw";

export interface DataMoveStep<K extends keyof DataMoveStepResults = keyof DataMoveStepResults> {
  readonly id: K;
  readonly title: string;
  readonly phase: DataMovePhase;
  /**
   * Whether the step changes neither legacy nor the platform.
   * @default false
   */
  readonly readOnly?: boolean;
  run(context: DataMoveStepContext): Promise<DataMoveStepResults[K]>;
  /**
   * Reverts the step, even if it only partly ran. Omitted if the step changes nothing that needs reverting.
   * @returns "left" if the platform's databases are unreachable, and therefore keep their contents
   */
  undo?(context: DataMoveStepContext): Promise<void | "left">;
  /**
   * Whether an undo reverts this step only after it has restarted the legacy processes. Set for steps that are slow to
   * revert, and that those processes do not depend on.
   */
  readonly undoAfterRestart?: boolean;
}

/**
 * Creates the error that stops a move with a list of problems.
 * @param problems each states what is wrong, why it matters and how to fix it
 * @param next what to do once all problems are fixed
 */
export function createDataMoveRefusalError(problems: readonly string[], next?: string): UserError {
  const list = problems.map((problem) => `  - ${problem}`);
  const lines = problems.length > 1 ? [`${problems.length} problems:`, ...list] : problems;
  return new UserError([...lines, ...(next === undefined ? [] : [`  ${next}`])].join("\n"), { problems });
}
