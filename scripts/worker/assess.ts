/**
 * Determines which side (legacy or Nomad) may run the worker, which side runs it, and why if neither does. Pure
 * functions that turn a lease observation into a verdict and its explanation.
 */
import { JOBS } from "../../contracts/services";
import type { LeaseObservation, WorkerStateQueryResult } from "./read-lease";
import { CUTOVER_SIDES, type CutoverSide } from "../systems/sides";

/** Command lines to suggest to the operator, formatted for the current environment. */
export interface LeaseCommandHints {
  readonly status: string;
  readonly why: string;
  readonly deploy: string;
  /**
   * Returns the `gvfx lease give` command line that hands the worker over to legacy or Nomad.
   * @param stated adds the flag that confirms that legacy's worker is stopped; only for "nomad"
   */
  give(side: CutoverSide, stated?: { readonly legacyWorkerStopped: true }): string;
  /** Command that lists the worker processes on the legacy host. It prints nothing if none is running. */
  readonly listLegacyWorkers: string;
  /** Command that starts the worker on the legacy host. */
  readonly startLegacy: string;
  /** Command that stops the worker on the legacy host, by default through its PID file. */
  readonly stopLegacy: string;
}

/**
 * Assessment of the worker lease:
 * - held: the side that the owner key names holds the lease.
 * - unleased: legacy is the owner, and its single worker runs without the lease, as before a cutover.
 * - two: a legacy worker runs without the lease, alongside another worker or while legacy is not the owner.
 * - starting, ending: the holder's worker has not started yet, or is stopping.
 * - handing-over: the holder acquired the lease under a previous owner.
 * - unrenewed: the lease's session belongs to no registered worker.
 * - nobody: the lease is free.
 */
type LeaseVerdict = "held" | "unleased" | "two" | "starting" | "ending" | "handing-over" | "unrenewed" | "nobody";

interface LeaseHolder {
  readonly session: string;
  /** Which side (legacy or Nomad) holds the worker lease; undefined if that cannot be determined. */
  readonly side: CutoverSide | undefined;
  /** The worker's Nomad allocation whose Consul session holds the lease, if any. */
  readonly worker:
    | {
        readonly allocation: string;
        readonly node: string;
        readonly phase: string;
        readonly since: string;
        readonly remainingMs: number | null;
      }
    | undefined;
}

export interface LeaseStatus {
  readonly owner: string | undefined;
  readonly holder: LeaseHolder | undefined;
  readonly verdict: LeaseVerdict;
  /** Whether exactly one worker runs, on the deployment (legacy or Nomad) that Consul's owner key names. */
  readonly healthy: boolean;
  readonly mayRun: string;
  readonly runs: string;
  /** Suggested next steps. Empty if the lease is healthy. */
  readonly next: readonly string[];
  readonly seen: LeaseObservation;
}

type LeaseJudgement = Pick<LeaseStatus, "verdict" | "runs" | "next">;

export function assessLease(seen: LeaseObservation, commands: LeaseCommandHints): LeaseStatus {
  const holder = identifyHolder(seen);
  const judged =
    judgeUnleasedWorkers(seen, holder, commands) ??
    (holder ? judgeHeldLease(seen, holder, commands) : judgeFreeLease(seen, commands));
  const healthy = judged.verdict === "held" || judged.verdict === "unleased";
  return { owner: seen.owner?.value, holder, ...judged, healthy, mayRun: describeAllowedWorker(seen), seen };
}

/**
 * Returns the lease status if a legacy worker is known to run without the lease (a Consul lock); otherwise undefined.
 * Such a worker ignores the owner key in Consul, so a handover does not stop it.
 */
function judgeUnleasedWorkers(
  { unleased, owner, workers }: LeaseObservation,
  holder: LeaseHolder | undefined,
  commands: LeaseCommandHints,
): LeaseJudgement | undefined {
  if (!unleased || "problem" in unleased || unleased.length === 0) return undefined;
  const legacyDescription = `the legacy worker, ${unleased.join(", and ")}, without the lease`;
  // Before the first deploy, neither the owner key nor a Nomad worker exists, so legacy counts as the owner.
  if (!holder && unleased.length === 1 && (owner?.value ?? "legacy") === "legacy")
    return { verdict: "unleased", runs: `${legacyDescription}. ${describeStandbyWorkers(workers)}`, next: [] };
  const other =
    holder && `${holder.side ? workerDisplayName(holder.side) : "an unknown worker"}, which holds the lease, and `;
  return {
    verdict: "two",
    runs: `${other ?? ""}${legacyDescription}${holder || unleased.length > 1 ? ": BOTH ARE RUNNING" : `, although it is not allowed to (the owner is ${owner?.value})`}`,
    next: [
      `stop the legacy worker: ${commands.stopLegacy}`,
      `verify that it has stopped: ${commands.listLegacyWorkers}`,
    ],
  };
}

/**
 * Returns whether the lease was acquired after the owner key last changed, and therefore by the current owner.
 * Comparing the two keys' Consul indexes suffices, because acquisition checks the owner key in the same transaction.
 */
export function wasLeaseAcquiredSinceOwnerChange({ owner, lease }: Pick<LeaseObservation, "owner" | "lease">): boolean {
  return owner !== undefined && lease.session !== undefined && lease.index > owner.index;
}

export function parseLegacyOrNomad(value: string | undefined): CutoverSide | undefined {
  return CUTOVER_SIDES.find((side) => side === value);
}

/** Returns the name of a side's worker for use in messages, such as "Nomad's worker". */
export function workerDisplayName(side: CutoverSide): string {
  return side === "nomad" ? "Nomad's worker" : "the legacy worker";
}

function describeAllowedWorker({ owner, names }: LeaseObservation): string {
  if (!owner) return `nobody: the key ${names.owner} does not exist yet`;
  const side = parseLegacyOrNomad(owner.value);
  if (side) return `${workerDisplayName(side)} (${names.owner} is ${owner.value})`;
  return owner.value === "nobody"
    ? `nobody (${names.owner} is nobody, set by a rollback or an operator)`
    : `nobody: ${names.owner} is "${owner.value}", which is not a valid owner`;
}

function identifyHolder(seen: LeaseObservation): LeaseHolder | undefined {
  const { session, who } = seen.lease;
  if (session === undefined) return undefined;
  const worker = respondingWorkers(seen.workers).find(({ state }) => state.session === session);
  const side = worker
    ? "nomad"
    : wasLeaseAcquiredSinceOwnerChange(seen)
      ? parseLegacyOrNomad(seen.owner?.value)
      : parseHolderSide(who);
  return {
    session,
    side,
    worker: worker && {
      allocation: worker.allocation,
      node: worker.node,
      phase: worker.state.phase,
      since: worker.state.since,
      remainingMs: worker.state.remainingMs,
    },
  };
}

/** Parses the side from the description that a holder stores in the lease key: "nomad on server-1 (allocation ...)". */
function parseHolderSide(who: string | undefined): CutoverSide | undefined {
  return parseLegacyOrNomad(/^(\w+) on /.exec(who ?? "")?.[1]);
}

function respondingWorkers(
  workers: LeaseObservation["workers"],
): Extract<WorkerStateQueryResult, { state: unknown }>[] {
  return "problem" in workers ? [] : workers.flatMap((worker) => ("state" in worker ? [worker] : []));
}

function judgeHeldLease(
  seen: LeaseObservation,
  { session, side, worker }: LeaseHolder,
  commands: LeaseCommandHints,
): LeaseJudgement {
  const owner = parseLegacyOrNomad(seen.owner?.value);
  const name = side ? workerDisplayName(side) : "an unknown worker";
  const on = worker ? ` on ${worker.node} (allocation ${worker.allocation.slice(0, 8)})` : "";
  const since = worker ? `, ${worker.phase} since ${worker.since}` : "";
  const again = [`check again: ${commands.status}`];
  if (side !== owner || owner === undefined) {
    const soon =
      "The holder notices the new owner within a second and stops its worker; if it cannot reach Consul, it does so before its session expires";
    return {
      verdict: "handing-over",
      runs: `${name}${on} still holds the lease (session ${session}${since}), acquired under a previous owner. ${soon}; ${describeSessionExpiry(seen)}`,
      next: again,
    };
  }
  if (worker) {
    if (worker.phase === "active")
      return { verdict: "held", runs: `${name}${on}${since}: it holds the lease (session ${session})`, next: [] };
    const reason = respondingWorkers(seen.workers).find(({ state }) => state.session === session)?.state.reason;
    return worker.phase === "acquiring"
      ? { verdict: "starting", runs: `${name}${on} holds the lease and is about to start`, next: again }
      : {
          verdict: "ending",
          runs: `${name}${on} holds the lease and is stopping (${worker.phase}${reason ? `: ${reason}` : ""})`,
          next: again,
        };
  }
  if (side === "nomad" && !("problem" in seen.workers) && seen.workers.every((it) => "state" in it)) {
    return {
      verdict: "unrenewed",
      runs:
        `no registered worker: session ${session} holds the lease, but belongs to none of them. ` +
        `Either its allocation is stopping and will release the lease, or the session was abandoned: ${describeSessionExpiry(seen)}`,
      next: [...again, `if no worker has acquired it by then: ${commands.why}`],
    };
  }
  return {
    verdict: "held",
    runs:
      `${name} holds the lease (session ${session}); the worker's state is unknown: ` +
      `${explainUnknownWorkerState(seen, side)}. If the worker is down, ${describeSessionExpiry(seen)}`,
    next: [],
  };
}

/** Describes when the lease holder's Consul session expires if it is not renewed, and when the lease becomes free. */
function describeSessionExpiry({ session }: LeaseObservation): string {
  if (session === undefined || typeof session === "string" || "problem" in session)
    return "an unrenewed session expires within twice its TTL, and the lease is free after the lock-delay";
  return `an unrenewed session expires at most ${session.ttlSeconds * 2} s after its last renewal, and the lease is free ${session.lockDelaySeconds} s later`;
}

function explainUnknownWorkerState({ workers }: LeaseObservation, side: CutoverSide | undefined): string {
  if (side !== "nomad") return "the legacy worker is not queried";
  if ("problem" in workers) return workers.problem;
  return workers.flatMap((worker) => ("problem" in worker ? [`${worker.node}: ${worker.problem}`] : [])).join("; ");
}

function judgeFreeLease(seen: LeaseObservation, commands: LeaseCommandHints): LeaseJudgement {
  const nobody = (why: string, ...next: string[]): LeaseJudgement => ({
    verdict: "nobody",
    runs: `nobody: ${why}`,
    next,
  });
  const { owner, workers, names } = seen;
  // A free lease does not prove that legacy's worker is stopped, because it may run without the lease.
  const give = (side: CutoverSide): string =>
    side === "nomad"
      ? `give it to ${workerDisplayName(side)}, once no legacy worker runs (${commands.listLegacyWorkers}): ${commands.give(side, { legacyWorkerStopped: true })}`
      : `give it to ${workerDisplayName(side)}: ${commands.give(side)}`;
  if (!owner)
    return nobody(
      `the lease ${names.lease} is free, and no worker acquires it without an owner`,
      `create the key: ${commands.deploy}`,
    );
  switch (parseLegacyOrNomad(owner.value)) {
    case undefined:
      return nobody("the lease is free, and no worker is allowed to acquire it", ...CUTOVER_SIDES.map(give));
    case "legacy":
      // Only a worker run by the worker-lease wrapper acquires the lease. One that was started manually ignores it.
      return nobody(
        `the lease is free. ${describeStandbyWorkers(workers)} ${describeUnleasedCheck(seen)}`,
        `start the legacy worker: ${commands.startLegacy}`,
        `or ${give("nomad")}`,
      );
    case "nomad": {
      if ("problem" in workers)
        return nobody(
          `the lease is free, and the workers could not be listed from Consul (${workers.problem})`,
          `check again: ${commands.status}`,
          commands.why,
        );
      if (workers.length === 0)
        return nobody(
          `the lease is free, and no allocation of ${JOBS.worker} is registered`,
          `check the job in Nomad: ${commands.why}`,
        );
      return nobody(
        `the lease is free. ${describeStandbyWorkers(workers)} After a session expires, the lease cannot be acquired until the lock-delay has passed`,
        `check again: ${commands.status}`,
        `check the job in Nomad: ${commands.why}`,
      );
    }
  }
}

function describeUnleasedCheck({ unleased }: LeaseObservation): string {
  if (!unleased) return "A legacy worker that was started without the lease would not be detected";
  return "problem" in unleased
    ? `The legacy host could not be checked for a worker without the lease (${unleased.problem})`
    : "No worker runs on the legacy host";
}

/** Describes the state of Nomad's worker allocations while the lease is free. */
function describeStandbyWorkers(workers: LeaseObservation["workers"]): string {
  if ("problem" in workers || workers.length === 0) return "No Nomad worker is registered.";
  return workers
    .map((worker) =>
      "state" in worker
        ? `Nomad's worker on ${worker.node} is in ${worker.state.phase}${worker.state.reason ? `: ${worker.state.reason}` : ""}.`
        : `Nomad's worker on ${worker.node} could not be queried (${worker.problem}).`,
    )
    .join(" ");
}
