/** Generates random schedules, each with its contenders, network fault rates and timed faults. */
import fc from "fast-check";
import type { ProtocolEffect } from "../../../../runtime/worker-lease/protocol";
import type { Owner } from "./consul";
import type { ContenderSettings } from "./contender";
import { MAX_LATENCY_MS, type Direction, type FaultRates } from "./network";
import { DRIFT, KILL_MS } from "./timing";

/** Simulated time by which all faults have ended. */
export const FAULTS_END_MS = 60_000;

/**
 * A fault at time `at`.
 * `who` is a contender's number; 0 selects the running contender, if there is one.
 * `endsSession` also invalidates the session that holds the lock, as when its node's agent leaves or an operator
 * destroys it.
 */
export type Fault = { readonly at: number } & (
  | ({ readonly type: "pause"; readonly who: number } & Pause)
  /** Pauses `afterMs` after the protocol next returns `effect`; with 0, before the effect is performed. */
  | ({
      readonly type: "pause-on";
      readonly who: number;
      readonly effect: ProtocolEffect["type"];
      readonly afterMs: number;
    } & Pause)
  | {
      readonly type: "cut";
      readonly who: number;
      readonly forMs: number;
      readonly direction: Direction;
      readonly endsSession: boolean;
    }
  | { readonly type: "end-session" | "delete-key" }
  | { readonly type: "election"; readonly forMs: number; readonly staleMs: number; readonly contenders: number }
  | { readonly type: "servers-away"; readonly forMs: number }
  | { readonly type: "owner"; readonly to: Owner }
  | {
      readonly type: "owner-on";
      readonly who: number;
      readonly effect: ProtocolEffect["type"];
      readonly afterMs: number;
      readonly to: Owner;
    }
  | { readonly type: "stop" | "crash"; readonly who: number }
  | { readonly type: "child-exit"; readonly who: number; readonly code: number }
);

/** Freezes a machine for `forMs`. Its network returns `offlineMs` after it resumes. */
export interface Pause {
  readonly forMs: number;
  readonly offlineMs: number;
  readonly endsSession: boolean;
  /** Whether the machine's clocks also stop, as in a virtual machine that its hypervisor pauses. */
  readonly clockStops?: boolean;
}

export interface Schedule {
  readonly seed: number;
  readonly owner: Owner;
  readonly faultRates: FaultRates;
  readonly contenders: readonly (ContenderSettings & { readonly arrivesAt: number })[];
  readonly faults: readonly Fault[];
}

const at = fc.integer({ min: 0, max: FAULTS_END_MS - 1_000 });
const who = fc.integer({ min: 0, max: 3 });
const longDuration = fc.integer({ min: 100, max: 40_000 });
const owner = fc.constantFrom<Owner>("nomad", "legacy");

const child = fc.record({
  endsAfterMs: fc.oneof(
    { arbitrary: fc.integer({ min: 10, max: 15_000 }), weight: 3 },
    { arbitrary: fc.constant(null), weight: 1 },
  ),
  killMs: fc.integer({ min: 5, max: KILL_MS }),
  detaches: fc.boolean(),
  code: fc.constantFrom(0, 143),
});

export const contender = (owners: fc.Arbitrary<Owner>) =>
  fc.record({
    owner: owners,
    rate: fc.double({ min: 1 - DRIFT, max: 1 + DRIFT, noNaN: true }),
    child,
    cannotStart: fc.oneof({ arbitrary: fc.constant(false), weight: 19 }, { arbitrary: fc.constant(true), weight: 1 }),
    arrivesAt: fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 40_000 })),
  });

const faultRates: fc.Arbitrary<FaultRates> = fc.record({
  loss: fc.constantFrom(0, 0, 0.02, 0.2),
  slow: fc.constantFrom(0, 0.02, 0.2),
  errors: fc.constantFrom(0, 0, 0.02, 0.2),
  duplicates: fc.constantFrom(0, 0.05),
});

const faultType = <T extends Fault["type"]>(type: T) => fc.constant(type);

const pauseFields = {
  forMs: longDuration,
  offlineMs: fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 10_000 })),
  endsSession: fc.boolean(),
};
const pause = fc.record({ at, type: faultType("pause"), who, ...pauseFields });
const effect = fc.oneof(
  { arbitrary: fc.constant<ProtocolEffect["type"]>("renew"), weight: 2 },
  {
    arbitrary: fc.constantFrom<ProtocolEffect["type"]>(
      "start",
      "acquire",
      "kill",
      "release",
      "create-session",
      "destroy",
    ),
    weight: 1,
  },
);
/** Delay from an effect to a fault. It falls within a renewal, which takes four one-way messages. */
const afterMs = fc.oneof(
  { arbitrary: fc.constant(0), weight: 1 },
  { arbitrary: fc.integer({ min: 1, max: 3 * MAX_LATENCY_MS }), weight: 2 },
);
const pauseOn = fc.record({ at, type: faultType("pause-on"), who, effect, afterMs, ...pauseFields });
export const cut = fc.record({
  at,
  type: faultType("cut"),
  who,
  forMs: longDuration,
  direction: fc.constantFrom<Direction>("both", "there", "back"),
  endsSession: fc.boolean(),
});
const endSession = fc.record({ at, type: faultType("end-session") });
export const deleteKey = fc.record({ at, type: faultType("delete-key") });
/**
 * An election of up to 12 s. The deposed leader responds during its Raft leader lease: 0.5 s times a multiplier of 5.
 */
export const election = fc.record({
  at,
  type: faultType("election"),
  forMs: fc.integer({ min: 0, max: 12_000 }),
  staleMs: fc.integer({ min: 0, max: 2_500 }),
  contenders: fc.integer({ min: 0, max: 15 }),
});
const serversDown = fc.record({ at, type: faultType("servers-away"), forMs: longDuration });
export const ownerChange = fc.record({ at, type: faultType("owner"), to: owner });
/** An owner change while a contender is acquiring the lease, or has just acquired it. */
const ownerChangeOn = fc.record({
  at,
  type: faultType("owner-on"),
  who,
  effect: fc.constantFrom<ProtocolEffect["type"]>("create-session", "acquire", "start"),
  afterMs,
  to: owner,
});
export const stop = fc.record({ at, type: faultType("stop"), who });
const crash = fc.record({ at, type: faultType("crash"), who });
export const childExit = fc.record({ at, type: faultType("child-exit"), who, code: fc.constantFrom(0, 1, 137) });

const faultList = (...of: fc.Arbitrary<Fault>[]) => fc.array(fc.oneof(...of), { maxLength: 8 });
/** Lists of faults of every kind except key deletion. Half of the lists consist mostly of machine pauses. */
const anyFaults = fc.oneof(
  {
    arbitrary: faultList(
      pause,
      pauseOn,
      cut,
      endSession,
      election,
      serversDown,
      ownerChange,
      ownerChangeOn,
      stop,
      crash,
      childExit,
    ),
    weight: 1,
  },
  { arbitrary: faultList(pause, pauseOn, pauseOn, pauseOn, endSession), weight: 1 },
);

/** Generates schedules with two to four contenders, the first of them Nomad's, and up to eight of the given faults. */
export const schedules = (...of: fc.Arbitrary<Fault>[]): fc.Arbitrary<Schedule> =>
  fc.record({
    seed: fc.integer({ min: 0, max: 2 ** 31 }),
    owner: fc.oneof(
      { arbitrary: fc.constant<Owner>("nomad"), weight: 3 },
      { arbitrary: fc.constant<Owner>("legacy"), weight: 1 },
    ),
    faultRates,
    contenders: fc
      .tuple(
        contender(fc.constant("nomad")),
        contender(fc.constant("nomad")),
        fc.array(contender(owner), { maxLength: 2 }),
      )
      .map(([a, b, rest]) => [{ ...a, arrivesAt: 0 }, b, ...rest]),
    faults: of.length > 0 ? faultList(...of) : anyFaults,
  });
