/**
 * Spreads the copies of a service over the nodes again. After a lost node they are all on the one that was left, and Nomad
 * moves nothing that runs: the next loss would take the service away.
 */
import type { Allocation } from "./allocations";
import { describe } from "./http";
import type { NomadApi } from "./ledger";
import { looks } from "./looks";
import { NomadJobs } from "./nomad-jobs";
import type { Runtime } from "./watch";

export interface SpreadSettings {
  /** jobs with more than one copy */
  ids: readonly string[];
  /** names of the app nodes, where the cluster has other clients */
  nodes?: readonly string[];
  /** no two looks are closer */
  lookIntervalMs: number;
  /** for so long they are together before one is moved: a node that has just come back may go again */
  settledMs: number;
  /** the period in which at most MAX_MOVES replicas of a job are stopped */
  longestPauseMs: number;
}

/** Nomad may place the replacement on the same node, as it does when the other is full. More attempts only cost capacity. */
const MAX_MOVES = 3;
/** Each further move in a period waits this many times longer than the one before. */
const BACKOFF = 4;

export class Spread {
  private readonly nomad: NomadJobs;
  private readonly now: () => number;
  private readonly log: Runtime["log"];
  /** Since when a replica could be moved, by job. */
  private readonly together = new Map<string, number>();
  /** Recent moves, by job. They outlast `together`, which every pending replacement resets. */
  private readonly attempts = new Map<string, { at: number; nodes: string }[]>();
  /** Copies that were moved, by job. */
  private readonly moves: Map<string, number>;
  readonly look: () => Promise<void>;

  /** @param busy whether a procedure works on the jobs: it may be about to stop the other copy */
  constructor(
    private readonly settings: SpreadSettings & { namespace: string },
    nomad: NomadApi,
    { now, log }: Runtime,
    private readonly busy: () => Promise<boolean>,
  ) {
    this.nomad = new NomadJobs(nomad, settings.namespace);
    this.now = now;
    this.log = log;
    this.moves = new Map(settings.ids.map((id) => [id, 0]));
    this.look = looks(settings.ids, settings.lookIntervalMs, now, (id) => this.lookAt(id));
  }

  private async lookAt(id: string): Promise<void> {
    try {
      const move = await this.findMove(id);
      if (!move) return void this.together.delete(id);
      const { copy, nodes } = move;
      const { settledMs, longestPauseMs } = this.settings;
      const now = this.now();
      const since = this.together.get(id) ?? now;
      this.together.set(id, since);
      // Moves before a node was lost or drained do not count: that, not their failure, brought the replicas together again.
      const attempts = (this.attempts.get(id) ?? []).filter(
        (earlier) => earlier.nodes === nodes && now - earlier.at < longestPauseMs,
      );
      if (attempts.length >= MAX_MOVES || now - since < settledMs * BACKOFF ** attempts.length || (await this.busy()))
        return;
      // Counted first: a request that times out may still have stopped the replica.
      this.attempts.set(id, [...attempts, { at: now, nodes }]);
      this.together.delete(id);
      await this.nomad.stop(copy.ID);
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
      this.log("warning", `${id}: its replicas cannot be checked or rebalanced: ${describe(error)}`);
    }
  }

  /**
   * Finds the newest of replicas that all run on one node, although another node is eligible.
   * @returns it, and a version of the nodes that changes with their status or eligibility
   */
  private async findMove(id: string): Promise<{ copy: Allocation; nodes: string } | undefined> {
    const copies = (await this.nomad.allocations(id)).filter(
      ({ DesiredStatus, ClientStatus }) =>
        DesiredStatus === "run" && (ClientStatus === "running" || ClientStatus === "pending"),
    );
    if (copies.length < 2 || new Set(copies.map(({ NodeID }) => NodeID)).size > 1) return undefined;
    if (
      copies.some(({ ClientStatus }) => ClientStatus === "pending") ||
      (await this.nomad.deployment(id))?.Status === "running"
    )
      return undefined;
    const nodes = await this.nomad.takingNodes(this.settings.nodes);
    if (nodes.every(({ ID }) => ID === copies[0].NodeID)) return undefined;
    return {
      copy: copies.reduce((newest, copy) => (copy.CreateIndex > newest.CreateIndex ? copy : newest)),
      nodes: nodes.map(({ ModifyIndex }) => ModifyIndex).join(),
    };
  }

  /** For the metrics, by job. */
  reading(): Record<string, number> {
    return Object.fromEntries(this.moves);
  }
}
