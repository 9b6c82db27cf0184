/** Pages when the exchange rejects a replica's key, address or clock. It would reject an order for the same reason. */
import type { Rejection } from "../../contracts/positions";
import { REJECTION_FIXES } from "../shared/position-comparison";
import type { ReplicaReading } from "./position-readings";
import { REJECTIONS, type PositionAlertSender, type PositionState } from "./position-state";

const SUBJECTS: Readonly<Record<Rejection, string>> = { key: "API key", address: "public address", clock: "clock" };
/** How long a node must be without a replica before its rejection is forgotten. A deploy takes less. */
const NODE_VACATED_AFTER_MS = 300_000;

const isAccepted = ({ comparison }: ReplicaReading): boolean =>
  comparison !== undefined && comparison.errors.exchange === undefined;

export class RejectionTracker {
  /** The rejection in the last reading of each allocation. */
  private previous = new Map<string, Rejection | undefined>();
  /** When each node last ran a replica. */
  private readonly occupiedAt = new Map<string, number>();
  private readonly startedAt: number;

  constructor(
    private readonly state: PositionState,
    private readonly now: () => number,
    private readonly alert: PositionAlertSender,
  ) {
    this.startedAt = now();
  }

  /** @param readings one for each running replica */
  update(readings: readonly ReplicaReading[]): void {
    for (const { node } of readings) this.occupiedAt.set(node, this.now());
    for (const rejection of REJECTIONS) this.updatePage(rejection, readings);
    this.previous = new Map(
      readings.map(({ allocation, comparison }) => [
        allocation,
        comparison ? comparison.rejected : this.previous.get(allocation),
      ]),
    );
  }

  private updatePage(rejection: Rejection, readings: readonly ReplicaReading[]): void {
    const before = this.state[rejection];
    const rejected = readings
      .filter((it) => it.comparison?.rejected === rejection && this.previous.get(it.allocation) === rejection)
      .map(({ node }) => node);
    const remaining = before?.nodes.filter((node) => !this.hasRecovered(node, readings)) ?? [];
    const nodes = [...new Set([...remaining, ...rejected])].sort();
    if (nodes.length === 0) {
      delete this.state[rejection];
      if (before) this.alert(rejection, "info", `Resolved: the exchange no longer rejects the ${SUBJECTS[rejection]}.`);
      return;
    }
    const severity = before?.severity === "critical" || this.state.isLive !== false ? "critical" : "warning";
    const effect = severity === "critical" ? "live orders fail there" : "live orders would fail there";
    const summary =
      `The exchange rejects the ${SUBJECTS[rejection]} on ${nodes.join(" and ")}, so ${effect}. ` +
      `Fix: ${REJECTION_FIXES[rejection]}`;
    this.state[rejection] = { severity, summary, nodes };
    if (severity !== before?.severity) this.alert(rejection, severity, summary);
  }

  /** Another node's success says nothing about this node's address or clock, unless this one runs no replica. */
  private hasRecovered(node: string, readings: readonly ReplicaReading[]): boolean {
    const isVacated = this.now() - (this.occupiedAt.get(node) ?? this.startedAt) >= NODE_VACATED_AFTER_MS;
    const evidence = isVacated ? readings : readings.filter((it) => it.node === node);
    return evidence.length > 0 && evidence.every(isAccepted);
  }
}
