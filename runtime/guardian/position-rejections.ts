/**
 * Alerts if the exchange rejects an API replica's position requests because of the API key, the source IP address or
 * clock skew. It would reject an order for the same reason.
 */
import type { ExchangeRejectionReason } from "../../contracts/positions";
import { EXCHANGE_REJECTION_FIX_HINTS } from "../shared/position-comparison";
import type { AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import type { ReplicaPositionsResult } from "./position-readings";

const SUBJECTS: Readonly<Record<ExchangeRejectionReason, string>> = {
  key: "API key",
  address: "public address",
  clock: "clock",
};
/**
 * How long a node must run no API replica before successful requests from other nodes can resolve its alert. Longer
 * than a deploy takes.
 */
const NODE_VACATED_AFTER_MS = 300_000;
/** Delay before an exchange rejection alerts. Below the check interval, so the second consecutive rejection alerts. */
const CONFIRM_AFTER_MS = 10_000;

const isAccepted = ({ comparison }: ReplicaPositionsResult): boolean =>
  comparison !== undefined && comparison.errors.exchange === undefined;

export class ExchangeRejectionMonitor {
  /** When each node last ran an API replica. */
  private readonly occupiedAt = new Map<string, number>();
  private readonly startedAt: number;

  constructor(
    private readonly pages: PageStore,
    private readonly steadyNow: () => number,
  ) {
    this.startedAt = steadyNow();
  }

  /** Updates the alerts about requests that the exchange rejects. @param readings one for each running API replica */
  update(readings: readonly ReplicaPositionsResult[], isLive: boolean): void {
    for (const { node } of readings) this.occupiedAt.set(node, this.steadyNow());
    const severity = isLive ? "critical" : "warning";
    for (const [rejection, subject] of Object.entries(SUBJECTS) as [ExchangeRejectionReason, string][]) {
      const nodes = readings.filter(({ comparison }) => comparison?.rejected === rejection).map(({ node }) => node);
      const conditions = nodes.map((key): AlertCondition => ({
        key,
        severity,
        summary: key,
        delayMs: CONFIRM_AFTER_MS,
      }));
      this.pages.report(`positions:${rejection}`, conditions, {
        kind: "positions",
        format: (open) => ({
          summary:
            `The exchange rejects the ${subject} on ${open.map(({ key }) => key).join(" and ")}, ` +
            `so live orders ${isLive ? "fail" : "would fail"} there. Fix: ${EXCHANGE_REJECTION_FIX_HINTS[rejection]}`,
          facts: { condition: rejection },
        }),
        describeRecovery: (node) =>
          this.hasRecovered(node, readings) ? `Resolved: the exchange no longer rejects the ${subject}.` : undefined,
      });
    }
  }

  /**
   * Returns whether the exchange accepts a node's requests again. Other nodes' results count only once this node runs
   * no API replica, because each has its own address and clock.
   */
  private hasRecovered(node: string, readings: readonly ReplicaPositionsResult[]): boolean {
    const isVacated =
      !node || this.steadyNow() - (this.occupiedAt.get(node) ?? this.startedAt) >= NODE_VACATED_AFTER_MS;
    const evidence = isVacated ? readings : readings.filter((it) => it.node === node);
    return evidence.length > 0 && evidence.every(isAccepted);
  }
}
