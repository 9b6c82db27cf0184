/** Reports the runs of the trading agent that the app has paused. Only the operator resumes a run. */
import {
  formatResumeInstructions,
  describeTradingAgentRun,
  formatTradingAgentRunName,
  type TradingAgentRun,
} from "./agent-runs";
import type { PageStore } from "./paging/store";
import type { PersistedMonitorState } from "./state";

/**
 * How long a pause of the trading agent must last before an alert is sent, by who paused it. The delay lets the app
 * write the audit event that identifies an operator's pause, which it does only after storing the pause.
 */
const PAGE_AFTER_MS = { app: 10_000, unknown: 60_000 };

/** @param frontend Base URL of the app's frontend. */
export function reportTradingAgentPauses(
  pages: PageStore,
  memory: PersistedMonitorState,
  runs: readonly TradingAgentRun[],
  frontend: string,
): void {
  const byOperator: NonNullable<PersistedMonitorState["pauses"]> = {};
  for (const run of runs) {
    const { id, pair, pause } = run;
    const resumedAt = Date.parse(pause?.resumedAt ?? "") || 0;
    const known = memory.pauses?.[id];
    // Ignore the guardian's record of an earlier pause if the agent's run was resumed and paused again between two
    // checks.
    const isKnown = known && !known.paged && resumedAt <= Date.parse(known.since);
    if (!pause)
      pages.resolve(`agent:${id}`, `Resolved: the agent's ${formatTradingAgentRunName(run)} is ${run.status}.`);
    else if (isKnown || pause.by === "operator") {
      byOperator[id] = { since: isKnown ? known.since : pause.since };
      pages.resolve(`agent:${id}`, `Resolved: you have paused the agent's ${formatTradingAgentRunName(run)}.`);
    } else
      pages.raise(`agent:${id}`, "agent", {
        severity: "critical",
        level: resumedAt,
        levelKind: "time",
        summary: `The trading agent's ${describeTradingAgentRun(run)}. It makes no decisions until you resume it. Fix: ${formatResumeInstructions(run, frontend)}`,
        facts: { run: id, pair },
        delayMs: PAGE_AFTER_MS[pause.by],
      });
  }
  memory.pauses = byOperator;
  const ids = new Set(runs.map(({ id }) => id));
  for (const page of pages.listIds("agent:")) {
    const id = page.slice("agent:".length);
    if (!ids.has(id)) pages.resolve(page, `Resolved: the agent's run ${id.slice(0, 8)} is stopped.`);
  }
}
