/** Pages once when the app pauses a run of the trading agent. Only the operator resumes a run. */
import { adviseOnResume, describeAgentRun, nameAgentRun, type AgentRun } from "./agent-runs";
import type { OpenPage } from "./open-pages";

/** The pauses that were paged for, or that the operator made, by run ID. */
export type HandledPauses = Record<string, { name: string; since: string; paged: boolean }>;

/** How long a pause must last before it pages. The app audits the operator's pause only after it has stored it. */
const PAGE_AFTER_MS = { operator: 0, app: 10_000, unknown: 60_000 };

export class AgentPauseTracker {
  private readonly firstSeen = new Map<string, number>();

  /** @param frontend Base URL of the app's frontend. */
  constructor(
    private readonly frontend: string,
    private readonly now: () => number,
    private readonly alert: (severity: string, summary: string, facts: Record<string, string>) => void,
  ) {}

  /** Sends the alerts that are due, and records them in `handled`. */
  update(runs: readonly AgentRun[], handled: HandledPauses): void {
    const find = (id: string): AgentRun | undefined => runs.find((run) => run.id === id);
    for (const id of this.firstSeen.keys()) if (!find(id)?.pause) this.firstSeen.delete(id);
    for (const [id, { name, since, paged }] of Object.entries(handled)) {
      const { pause, status = "stopped" } = find(id) ?? {};
      // A run may have been resumed and paused again between two checks.
      if (pause && !(Date.parse(pause.resumedAt ?? "") > Date.parse(since))) continue;
      delete handled[id];
      if (paged && !pause) this.alert("info", `Resolved: the agent's ${name} is ${status}.`, { run: id });
    }
    for (const run of runs) {
      const { id, pair, pause } = run;
      if (!pause || handled[id]) continue;
      const seenAt = this.firstSeen.get(id) ?? this.now();
      this.firstSeen.set(id, seenAt);
      if (this.now() - seenAt < PAGE_AFTER_MS[pause.by]) continue;
      this.firstSeen.delete(id);
      // The two times come from different clocks. Keeping the later one prevents a repeated page.
      const since = [pause.since, pause.resumedAt ?? ""].sort()[1];
      handled[id] = { name: nameAgentRun(run), since, paged: pause.by !== "operator" };
      if (handled[id].paged) this.alert("critical", this.formatPage(run), { run: id, pair });
    }
  }

  listOpenPages(runs: readonly AgentRun[], handled: HandledPauses): OpenPage[] {
    return Object.entries(handled).flatMap(([id, { name, paged }]) => {
      const run = runs.find((one) => one.id === id);
      const summary = run ? this.formatPage(run) : `The agent's ${name} was paused. See: gvfx trading status`;
      return paged ? [{ id: `agent:${id}`, severity: "critical", summary }] : [];
    });
  }

  private formatPage(run: AgentRun): string {
    const advice = adviseOnResume(run, this.frontend);
    return `The agent's ${describeAgentRun(run)}. It makes no decisions until you resume it. Fix: ${advice}`;
  }
}
