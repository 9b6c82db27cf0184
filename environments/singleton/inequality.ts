/** Types and shared terms of the inequalities between an environment's timings. */
import { SESSION_TTL_MULTIPLE } from "../../contracts/singleton";
import type { Duration } from "../../contracts/units";
import type { Environment } from "../schema";

/** The environment sections that hold the timings of the worker lease and of Nomad's heartbeats. */
export type LeaseAndNomadTimings = Pick<Environment, "lease" | "nomad">;

export interface TimingInequality {
  /** Identifies the inequality in messages, in runtime/worker-lease/README.md and in the drill's report. */
  readonly id: string;
  /**
   * Consequence of a violation. `safety`: two workers could run. `availability`: the worker could stop needlessly, or
   * for longer than guaranteed.
   */
  readonly kind: "safety" | "availability";
  /** The inequality as text, with the environment file's field names. Its sides correspond to `left` and `right`. */
  readonly statement: string;
  readonly why: string;
  /** Origin of the constants involved, such as a file in Consul's or Nomad's source. */
  readonly source: string;
  /**
   * Path of the environment field to change first if the inequality is violated. `example` is a value for that field
   * that is valid in the example environment.
   */
  readonly field: string;
  readonly example: string;
  readonly fix: string;
  left(env: LeaseAndNomadTimings): Duration;
  right(env: LeaseAndNomadTimings): Duration;
  /** Minimum amount by which the right side must exceed the left. */
  readonly atLeast: Duration;
}

/** An inequality without its `kind`, which is implied by the list that contains it. */
export type TimingInequalityWithoutKind = Omit<TimingInequality, "kind">;

/** Source file of the program that holds the lease, cited as the `source` of inequalities. */
export const LEASE_PROTOCOL_SOURCE_PATH = "runtime/worker-lease/protocol.ts";

/** Returns the longest time from a session's last renewal until Consul invalidates it. */
export function maxSessionExpiryDelay({ lease }: LeaseAndNomadTimings): Duration {
  return lease.ttl.times(SESSION_TTL_MULTIPLE);
}
