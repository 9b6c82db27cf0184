/**
 * Groups outage findings (causes and symptoms) into one incident. Pages when the incident begins or gains a finding,
 * and sends one alert when it resolves.
 */
import type { OutageFinding } from "./findings";

/** The parts of an unresolved incident that have been reported to the operator. */
export interface OpenIncident {
  kind: string;
  since: number;
  paged: string[];
  causes: string[];
  symptoms: string[];
  stopped: boolean;
}

export type IncidentNotifier = (kind: string, severity: string, summary: string, facts: Record<string, string>) => void;

export class IncidentTracker {
  /** Recently seen findings, by ID. A finding is kept through short gaps, so that a crash loop also pages. */
  private readonly recent = new Map<string, { since: number; seenAt: number }>();
  open: OpenIncident | undefined;
  /** Whether some finding has not yet lasted long enough to page. */
  pending = false;

  /** @param describePositions Returns what a page says about the open positions, if anything. */
  constructor(
    private readonly settings: { pageAfterMs: number; resolveAfterMs: number },
    private readonly now: () => number,
    private readonly notify: IncidentNotifier,
    private readonly describePositions: () => string | undefined = () => undefined,
  ) {}

  /** Continues an incident that a previous guardian stored. */
  resume(stored: OpenIncident | undefined): void {
    if (!stored || this.open) return;
    this.open = stored;
    for (const id of stored.paged) this.recent.set(id, { since: this.now(), seenAt: this.now() });
  }

  /**
   * Records the current findings, and sends a page or a recovery alert if one is due.
   * @param state `complete` is true when every health check has a result.
   */
  update(findings: readonly OutageFinding[], { downtime, complete }: { downtime: boolean; complete: boolean }): void {
    const now = this.now();
    const active = findings.filter(({ mayBePlanned: plannable, explained }) => !explained && !(downtime && plannable));
    for (const finding of findings)
      this.recent.set(finding.id, {
        since: (active.includes(finding) ? this.recent.get(finding.id)?.since : undefined) ?? now,
        seenAt: now,
      });
    for (const [id, { seenAt }] of this.recent) {
      // Only a paged finding needs proof of recovery. Any other must expire, or it would page at once when it recurs.
      const mayExpire = complete || !this.open?.paged.includes(id);
      if (mayExpire && now - seenAt >= this.settings.resolveAfterMs) this.recent.delete(id);
    }
    // Forget recovered findings, so that they page again if they recur.
    if (this.open) this.open.paged = this.open.paged.filter((id) => this.recent.has(id));
    const isDue = ({ id, confirmed }: OutageFinding) =>
      confirmed || now - (this.recent.get(id)?.since ?? now) >= this.settings.pageAfterMs;
    if (active.some((finding) => isDue(finding) && !this.open?.paged.includes(finding.id))) this.page(active);
    else if (this.open && complete) this.reportRecovery(this.open, findings);
    this.pending = active.some(({ id }) => !this.open?.paged.includes(id));
  }

  private page(findings: readonly OutageFinding[]): void {
    const ids = findings.map(({ id }) => id);
    const causes = findings.filter(({ cause }) => cause).map(({ id }) => id);
    const symptoms = ids.filter((id) => !causes.includes(id));
    const kind = { worker: "one-worker", "kill-switch": "kill-switch" }[ids.join()] ?? "outage";
    const since = Math.min(...ids.map((id) => this.recent.get(id)?.since ?? this.now()));
    const before = this.open ?? { kind, since, paged: [], causes: [], symptoms: [], stopped: false };
    this.open = {
      kind: before.kind === kind ? kind : "outage",
      since: before.since,
      paged: [...new Set([...before.paged, ...ids])],
      causes: [...new Set([...before.causes, ...causes])],
      symptoms: [...new Set([...before.symptoms, ...symptoms])],
      stopped: before.stopped || findings.some(({ mayBePlanned: plannable }) => plannable),
    };
    const fix =
      kind === "kill-switch"
        ? "switch it off in the app when it is safe to trade"
        : "run gvfx status, which shows the next step";
    // Trading does not depend on the frontend.
    const positions = ids.join() === "frontend" ? undefined : this.describePositions();
    const summary = [formatFindings(findings), positions, `Fix: ${fix}.`].filter(Boolean).join(" ");
    this.notify(this.open.kind, "critical", summary, {
      causes: causes.join(" "),
      symptoms: symptoms.join(" "),
    });
  }

  private reportRecovery(open: OpenIncident, findings: readonly OutageFinding[]): void {
    const facts = { causes: open.causes.join(" "), symptoms: open.symptoms.join(" ") };
    if (this.recent.size === 0) {
      this.open = undefined;
      const summary =
        open.kind === "one-worker"
          ? "A worker runs again."
          : `Resolved after ${Math.round((this.now() - open.since) / 1_000)} s: ${[...open.causes, ...open.symptoms].join(", ")}.`;
      this.notify(open.kind, "info", summary, facts);
    } else if (
      open.stopped &&
      this.recent.size === findings.length &&
      findings.every(({ id, mayBePlanned: plannable }) => !plannable && open.paged.includes(id))
    ) {
      open.stopped = false;
      this.notify(
        open.kind,
        "warning",
        `The app has recovered, but the cause remains. ${formatFindings(findings)}`,
        facts,
      );
    }
  }
}

function formatFindings(findings: readonly OutageFinding[]): string {
  return findings.map(({ text }) => `${text}.`).join(" ");
}
