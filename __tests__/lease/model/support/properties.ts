/** The properties that the protocol must satisfy. Each one runs a schedule, and returns the violations. */
import fc from "fast-check";
import type { Owner } from "./consul";
import { NO_FAULTS, MAX_LATENCY_MS, type FaultRates } from "./network";
import {
  FAULTS_END_MS,
  contender,
  cut,
  deleteKey,
  election,
  ownerChange,
  childExit,
  schedules,
  stop,
  type Fault,
  type Schedule,
} from "./schedule";
import type { Overlap } from "./run-recorder";
import { FEW_RENEWALS_MS, Simulation, type Defects } from "./simulation";
import { DRIFT, KILL_MS, RESUME_MS, TICK_MS, TIMING } from "./timing";

export interface Property {
  readonly schedules: fc.Arbitrary<Schedule>;
  violations(simulation: Simulation): readonly string[];
}

const formatOverlap = ({ who, from, to }: Overlap, bound: string) =>
  `${who.map(({ name }) => name).join(" and ")} ran at once from ${Math.round(from)} to ${Math.round(to)} ms: ${bound}`;
const allViolations = (simulation: Simulation) => simulation.run().violations;

const scheduleWith = (
  contenders: Schedule["contenders"],
  faults: readonly Fault[],
  seed: number,
  owner: Owner = "nomad",
  faultRates: FaultRates = NO_FAULTS,
): Schedule => ({ seed, owner, faultRates, contenders, faults });
const nomad = contender(fc.constant("nomad")).map((traits) => ({ ...traits, arrivesAt: 0, cannotStart: false }));
const legacy = contender(fc.constant("legacy")).map((traits) => ({ ...traits, arrivesAt: 0, cannotStart: false }));
const seed = fc.integer({ min: 0, max: 2 ** 31 });
/** A fault time long after the lease was first acquired, so that the fault does not coincide with the startup. */
const settledTime = fc.integer({ min: 15_000, max: 20_000 });

/**
 * Maximum time from one worker's death to the next one's start. The holder confirms the death and releases the lock;
 * the standby polls, creates a session and acquires the lock.
 */
export const HAND_OVER_MS = KILL_MS + TIMING.renewEveryMs + TICK_MS + 10 * MAX_LATENCY_MS;
/**
 * Longest outage that must not affect the worker. The last renewal before it may be one interval old, and the first
 * after it may come one interval later.
 */
export const TOLERATED_OUTAGE_MS = TIMING.terminateAfterMs - 2 * (TIMING.renewEveryMs + TICK_MS) - 8 * MAX_LATENCY_MS;
/**
 * Maximum time from Consul's recovery to a running worker, if the lock's holder is alive. Its last request must time
 * out first.
 */
export const RESTART_AFTER_OUTAGE_MS = TIMING.requestTimeoutMs + 2 * (TIMING.renewEveryMs + TICK_MS) + FEW_RENEWALS_MS;
/**
 * Maximum overlap of two workers if the only fault is a deleted lease key: until the holder notices, and kills its
 * worker.
 */
export const DELETED_KEY_OVERLAP_MS = TIMING.renewEveryMs + TICK_MS + 4 * MAX_LATENCY_MS + KILL_MS;

export const PROPERTIES = {
  /**
   * Under every fault except a deleted lease key: workers never overlap, run only for the current owner, restart soon
   * after the last fault, and yield the right exit codes.
   */
  always: { schedules: schedules(), violations: allViolations },

  /** Session expiry alone prevents overlaps: no lock-delay is needed if sessions end only by their TTL. */
  expiryAlone: {
    schedules: schedules(
      cut.map((fault) => ({ ...fault, endsSession: false })),
      election,
      ownerChange,
      stop,
    ),
    violations: allViolations,
  },

  /** If the lease key is deleted at any time, two workers overlap at most until the previous holder's deadline. */
  deletions: {
    schedules: schedules(deleteKey, deleteKey, cut, election, stop),
    violations: (simulation) => {
      simulation.run();
      const beyond = simulation.recorder.overlaps.filter(
        ({ from, to, excused }) =>
          !excused && !simulation.deletedAt.some((at) => from >= at && to <= at + TIMING.deadAfterMs * (1 + 2 * DRIFT)),
      );
      return [
        ...simulation.violations.filter((violation) => !violation.includes("ran at once")),
        ...beyond.map((overlap) => formatOverlap(overlap, `the key was deleted at ${simulation.deletedAt.join(", ")}`)),
      ];
    },
  },

  deletionAlone: {
    schedules: fc
      .tuple(fc.tuple(nomad, nomad), settledTime, seed)
      .map(([contenders, at, randomSeed]) => scheduleWith(contenders, [{ at, type: "delete-key" }], randomSeed)),
    violations: (simulation) => {
      simulation.run();
      return simulation.recorder.overlaps
        .filter(({ from, to }) => to - from > DELETED_KEY_OVERLAP_MS)
        .map((overlap) => formatOverlap(overlap, `more than ${DELETED_KEY_OVERLAP_MS} ms`));
    },
  },

  /**
   * A hypervisor pauses a machine and its clocks until another worker runs. The overlap ends with Consul's first
   * response or, without a response, at the deadline.
   */
  unseenPause: {
    schedules: fc
      .tuple(
        fc.tuple(nomad, nomad),
        settledTime,
        fc.integer({ min: 33_000, max: 38_000 }),
        fc.constantFrom(0, TIMING.deadAfterMs),
        seed,
      )
      .map(([contenders, at, forMs, offlineMs, randomSeed]) =>
        scheduleWith(
          contenders,
          [{ at, type: "pause", who: 0, forMs, offlineMs, endsSession: false, clockStops: true }],
          randomSeed,
        ),
      ),
    violations: (simulation) => {
      simulation.run();
      const [fault] = simulation.schedule.faults;
      const most =
        "offlineMs" in fault && fault.offlineMs > 0
          ? TIMING.deadAfterMs * (1 + 2 * DRIFT)
          : RESUME_MS + DELETED_KEY_OVERLAP_MS;
      return simulation.recorder.overlaps
        .filter(({ from, to }) => to - from > most)
        .map((overlap) => formatOverlap(overlap, `more than ${most} ms`));
    },
  },

  /** When the holder is stopped or the owner changes, a standby takes over without waiting for a lock-delay. */
  handOver: {
    schedules: fc
      .tuple(nomad, nomad, legacy, settledTime, fc.boolean(), seed)
      .map(([first, second, other, at, stops, randomSeed]) =>
        scheduleWith(
          stops ? [first, second] : [first, other],
          [stops ? { at, type: "stop", who: 0 } : { at, type: "owner", to: "legacy" }],
          randomSeed,
        ),
      ),
    violations: (simulation) => {
      const {
        violations,
        recorder: { runs },
      } = simulation.run();
      const [left, took] = [runs[0], runs[1]];
      return took.from - left.to <= HAND_OVER_MS
        ? violations
        : [
            ...violations,
            `the hand-over took ${Math.round(took.from - left.to)} ms from the end of the child, more than ${HAND_OVER_MS}`,
          ];
    },
  },

  /** A short outage of any kind does not affect the worker. */
  unnoticed: {
    schedules: fc
      .tuple(
        fc.tuple(nomad, nomad),
        settledTime,
        fc.integer({ min: 0, max: TOLERATED_OUTAGE_MS }),
        fc.constantFrom("both" as const, "there" as const, "back" as const, "away" as const, "election" as const),
        seed,
      )
      .map(([contenders, at, forMs, kind, randomSeed]) => {
        if (kind === "away") return scheduleWith(contenders, [{ at, type: "servers-away", forMs }], randomSeed);
        if (kind === "election")
          return scheduleWith(
            contenders,
            [{ at, type: "election", forMs, staleMs: Math.min(forMs, 2_500), contenders: 3 }],
            randomSeed,
          );
        return scheduleWith(
          contenders,
          [{ at, type: "cut", who: 0, forMs, direction: kind, endsSession: false }],
          randomSeed,
        );
      }),
    violations: (simulation) => {
      const {
        violations,
        recorder: { runs },
      } = simulation.run();
      return runs.length === 1 ? violations : [...violations, `the child ended at ${Math.round(runs[0].to)}`];
    },
  },

  /**
   * When Consul recovers from an outage longer than the deadline, the holder releases the lock at once, so no contender
   * waits for session expiry.
   */
  returns: {
    schedules: fc
      .tuple(
        fc.tuple(nomad, nomad),
        settledTime,
        fc.integer({ min: TIMING.deadAfterMs + TIMING.renewEveryMs, max: 38_000 }),
        fc.boolean(),
        seed,
      )
      .map(([contenders, at, forMs, silent, randomSeed]) =>
        scheduleWith(
          contenders,
          [silent ? { at, type: "servers-away", forMs } : { at, type: "election", forMs, staleMs: 0, contenders: 0 }],
          randomSeed,
        ),
      ),
    violations: (simulation) => {
      const {
        violations,
        recorder: { runs },
      } = simulation.run();
      const back = simulation.returnedAt[0];
      const again = runs.find(({ from }) => from > back)?.from ?? Infinity;
      return again - back <= RESTART_AFTER_OUTAGE_MS
        ? violations
        : [
            ...violations,
            `a child runs again ${Math.round(again - back)} ms after Consul's return, more than ${RESTART_AFTER_OUTAGE_MS}`,
          ];
    },
  },

  /**
   * If a kill takes far too long, as for a process that is blocked on disk I/O, the lock is held until the kill
   * completes, provided that Consul is reachable.
   */
  slowKills: {
    schedules: fc
      .tuple(
        fc.array(
          fc
            .tuple(nomad, fc.integer({ min: 0, max: 90_000 }))
            .map(([traits, killMs]) => ({ ...traits, child: { ...traits.child, killMs } })),
          { minLength: 2, maxLength: 3 },
        ),
        fc.array(fc.oneof(ownerChange, stop, childExit), { minLength: 1, maxLength: 6 }),
        seed,
        fc.constantFrom(0, 0.02),
      )
      .map(([contenders, faults, randomSeed, loss]) =>
        scheduleWith(contenders, faults, randomSeed, "nomad", { ...NO_FAULTS, loss }),
      ),
    violations: (simulation) => {
      simulation.timeline.run(FAULTS_END_MS + 100_000);
      return simulation.recorder.overlaps.map((overlap) => formatOverlap(overlap, "while it was being killed"));
    },
  },
} satisfies Record<string, Property>;

export type PropertyName = keyof typeof PROPERTIES;

/** Runs a schedule, and throws if it violates the property with a message that matches `kind`. */
export function assertProperty(name: PropertyName, schedule: Schedule, defects: Defects, kind = /./): void {
  const violations = PROPERTIES[name]
    .violations(new Simulation(schedule, defects))
    .filter((violation) => kind.test(violation));
  if (violations.length > 0) throw new Error(violations.join("\n"));
}
