/** A step of a move. The step and its undo may each be repeated after an interruption at any point. */
import type { Environment } from "../../../environments/schema";
import { UserError } from "../../command/errors";
import type { Progress } from "../../command/progress";
import type { PlatformSettings } from "../../systems/legacy/settings/compare";
import type { Measurement } from "./estimate";
import type { Facts } from "./facts";
import type { MoveOptions } from "./journal";
import type { World } from "./world";
import type { KillSwitch } from "../../systems/app/trading";

/** An environment's settings for a move. */
export interface MoveSettings extends Pick<
  Environment["dataMove"],
  "convexUrl" | "envFiles" | "room" | "ordersWithin" | "quietFor" | "writesWithin" | "criticalTables"
> {
  /** Where legacy's Convex is, as the tailnet knows it. */
  readonly sourceUrl: string;
  /** The legacy host's address, which its processes may call localhost. */
  readonly hostAddress: string;
  /** Whether the API can be started without the other processes of `legacy.commands.start`. */
  readonly apiStartsAlone: boolean;
  /** TIMESCALE_ switches that are on for the platform's app. */
  readonly switchesOn: readonly string[];
  /** The platform's app settings, for the comparison with legacy's. */
  readonly platform: PlatformSettings;
  /** The next commands, as they are typed in this environment. */
  readonly commands: {
    readonly move: string;
    readonly resume: string;
    readonly undo: string;
    readonly giveBack: string;
    /** Sends users to legacy's API. */
    readonly trafficBack: string;
    /** Replaces what a side's Convex has. */
    import(side: "legacy" | "nomad", file: string): string;
    /** Prints a Convex admin key for a shell: standard output has nothing but the key. */
    readonly adminKey: string;
  };
}

export interface StepContext {
  readonly world: World;
  readonly settings: MoveSettings;
  readonly environment: string;
  /** The move's id, also part of the names of what it leaves on the legacy host. */
  readonly move: string;
  readonly options: MoveOptions;
  /** What earlier moves have measured, the newest first. @default none */
  readonly measurements?: readonly Measurement[];
  /** Facts of the steps that are done. @throws Error when that one is not */
  fact<K extends keyof Facts>(step: K): Facts[K];
  /** The same, or undefined. */
  maybe<K extends keyof Facts>(step: K): Facts[K] | undefined;
  /** Whether an undo leaves the contents of the platform's databases in place. */
  left(): boolean;
  /** An operator's emergency stop after the thaw, which an undo has found. */
  stopSince(): KillSwitch | undefined;
  /** How often a step was begun, this time too. */
  attempts(step: keyof Facts): number;
  /** When each step of this move began and was done, for the record. */
  times(): readonly StepTime[];
  /** A path in the move's own folder. */
  file(name: string): string;
  readonly progress: Progress;
  /** One line for the operator. */
  say(line: string): void;
  readonly signal: AbortSignal;
}

export interface StepTime {
  readonly step: string;
  /** ISO time of its first attempt. */
  readonly began: string;
  /** ISO time; undefined while it is not done. */
  readonly done: string | undefined;
}

/** Part of a move. `thaw`: the legacy processes may write into the new Convex, so going back loses what they wrote. */
export type Phase = "prepare" | "freeze" | "thaw";

export interface Step<K extends keyof Facts = keyof Facts> {
  readonly id: K;
  readonly title: string;
  readonly phase: Phase;
  /** The step changes neither side. @default false */
  readonly readOnly?: boolean;
  run(context: StepContext): Promise<Facts[K]>;
  /**
   * Undoes the step, whole or in part; left out where the step changed nothing that counts.
   * @returns "left" when the platform's databases do not answer, and so keep their contents
   */
  undo?(context: StepContext): Promise<void | "left">;
  /** Undone after the legacy processes run again: it takes long, and nobody waits for it. */
  readonly undoneLate?: boolean;
}

/**
 * @param problems each says what is wrong, why, and how to fix it
 * @param next what to do once all of them are fixed
 */
export function refusal(problems: readonly string[], next?: string): UserError {
  const list = problems.map((problem) => `  - ${problem}`);
  const lines = problems.length > 1 ? [`${problems.length} problems:`, ...list] : problems;
  return new UserError([...lines, ...(next === undefined ? [] : [`  ${next}`])].join("\n"), { problems });
}
