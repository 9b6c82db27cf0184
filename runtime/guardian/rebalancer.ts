/**
 * Rebalances a service's replicas across nodes. After a node is lost, all replicas run on the remaining node, and Nomad
 * never moves a running allocation. Losing that node too would take the service down.
 */
import type { Allocation } from "../shared/nomad-types";
import { describeError } from "../shared/errors";
import { type NomadConnection, NomadClient } from "../shared/nomad";
import { createThrottledCheck } from "./throttled-check";
import type { ClockAndLogger } from "./clock-and-logger";

export interface RebalanceSettings {
  /** IDs of the jobs that have more than one replica. */
  ids: readonly string[];
  /** Names of the app nodes. Set only if the Nomad cluster has other clients, which must be ignored. */
  nodes?: readonly string[];
  /** Minimum time between checks. */
  checkIntervalMs: number;
  /**
   * How long replicas must stay on one node, with another available, before one is moved. A node that has just
   * recovered may fail again.
   */
  settledMs: number;
  /** Period within which at most `MAX_MOVES` replicas of a job are stopped. */
  longestPauseMs: number;
}

/**
 * Limit on moves per job and period. Nomad may place the replacement on the same node, for example when the other node
 * is full, and further attempts would only reduce capacity.
 */
const MAX_MOVES = 3;
/** Exponential backoff factor for the delay between attempts to move a job's replica to another node. */
const BACKOFF_FACTOR = 4;

export class ReplicaRebalancer {
  private readonly nomad: NomadClient;
  private readonly steadyNow: () => number;
  private readonly log: ClockAndLogger["log"];
  /** Time since which a job's replicas have been on one node and movable, by job ID. */
  private readonly colocatedSince = new Map<string, number>();
  /**
   * Recent replica moves, by job ID. Kept separately from `colocatedSince`, which is reset whenever a replacement
   * allocation is pending.
   */
  private readonly attempts = new Map<string, { at: number; nodes: string }[]>();
  /** Number of replicas moved, by job ID. */
  private readonly moves: Map<string, number>;
  readonly check: () => Promise<void>;

  /**
   * @param isProcedureActive Returns whether an operator's command is changing the jobs, and may therefore be about to
   * stop the replica that would remain.
   */
  constructor(
    private readonly settings: RebalanceSettings & { namespace: string },
    nomad: NomadConnection,
    { steadyNow, log }: ClockAndLogger,
    private readonly isProcedureActive: () => Promise<boolean>,
  ) {
    this.nomad = new NomadClient(nomad, settings.namespace);
    this.steadyNow = steadyNow;
    this.log = log;
    this.moves = new Map(settings.ids.map((id) => [id, 0]));
    this.check = createThrottledCheck(settings.ids, settings.checkIntervalMs, steadyNow, (id) => this.checkJob(id));
  }

  private async checkJob(id: string): Promise<void> {
    try {
      const move = await this.findMove(id);
      if (!move) return void this.colocatedSince.delete(id);
      const { copy, nodes } = move;
      const { settledMs, longestPauseMs } = this.settings;
      const now = this.steadyNow();
      const since = this.colocatedSince.get(id) ?? now;
      this.colocatedSince.set(id, since);
      // Count only the replica moves since a node last changed its status or eligibility. An earlier move is no failed
      // attempt: the loss or drain of a node is what put the replicas on one node again.
      const attempts = (this.attempts.get(id) ?? []).filter(
        (earlier) => earlier.nodes === nodes && now - earlier.at < longestPauseMs,
      );
      if (
        attempts.length >= MAX_MOVES ||
        now - since < settledMs * BACKOFF_FACTOR ** attempts.length ||
        (await this.isProcedureActive())
      )
        return;
      // Count the move before the request, because a request that times out may still have stopped the replica.
      this.attempts.set(id, [...attempts, { at: now, nodes }]);
      this.colocatedSince.delete(id);
      await this.nomad.stopAllocation(copy.ID);
      this.moves.set(id, (this.moves.get(id) ?? 0) + 1);
      this.log(
        "info",
        `${id}: all replicas ran on ${copy.NodeName}, a single point of failure; stopped allocation ${copy.ID.slice(0, 8)} so that Nomad reschedules it`,
      );
      if (attempts.length + 1 === MAX_MOVES)
        this.log(
          "warning",
          `${id}: rebalancing pauses after ${MAX_MOVES} moves, so its replicas may stay on one node. Fix: free CPU or memory on the other node`,
        );
    } catch (error) {
      this.log("warning", `${id}: its replicas cannot be checked or rebalanced: ${describeError(error)}`);
    }
  }

  /**
   * Returns the newest replica if all of a job's replicas run on one node although another node is eligible. The
   * result's `nodes` is a fingerprint that changes with any node's status or eligibility.
   */
  private async findMove(id: string): Promise<{ copy: Allocation; nodes: string } | undefined> {
    const replicas = (await this.nomad.allocations(id)).filter(
      ({ DesiredStatus, ClientStatus }) =>
        DesiredStatus === "run" && (ClientStatus === "running" || ClientStatus === "pending"),
    );
    if (replicas.length < 2 || new Set(replicas.map(({ NodeID }) => NodeID)).size > 1) return undefined;
    if (
      replicas.some(({ ClientStatus }) => ClientStatus === "pending") ||
      (await this.nomad.deployment(id))?.Status === "running"
    )
      return undefined;
    const nodes = await this.nomad.listSchedulableNodes(this.settings.nodes);
    if (nodes.every(({ ID }) => ID === replicas[0].NodeID)) return undefined;
    return {
      copy: replicas.reduce((newest, copy) => (copy.CreateIndex > newest.CreateIndex ? copy : newest)),
      nodes: nodes.map(({ ModifyIndex }) => ModifyIndex).join(),
    };
  }

  /** Returns the number of replicas moved by job ID, for the metrics. */
  moveCounts(): Record<string, number> {
    return Object.fromEntries(this.moves);
  }
}
