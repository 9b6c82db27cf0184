/** How the commands and the metrics page report the agent's runs. */
import { Command } from "commander";
import { defineDashboard } from "../../constructs/metrics/dashboard";
import { buildStatusCards } from "../../runtime/dashboard/state";
import { markIdleTradingAgentRuns, type TradingAgentPause } from "../../runtime/guardian/agent-runs";
import { findTradingAgentProblems, formatTradingAgentSection } from "../../scripts/health/status/trading";
import { addHookToListPausedTradingRuns, type TradingAgentStatus } from "../../scripts/trading/agent";
import { environment } from "../jobs/support/example-environment";

const RUN = { id: "r1", pair: "XAUTUSDT", mode: "paper", status: "running" };
const pausedBy = (by: TradingAgentPause["by"]): TradingAgentStatus => ({
  runs: [
    { ...RUN, status: "paused", pause: { by, since: "2027-01-01T00:00:00Z", cause: "why" }, resume: "press Resume" },
  ],
});

test.each<[TradingAgentStatus, number, number]>([
  [{ runs: [RUN] }, 0, 0],
  [pausedBy("operator"), 0, 0],
  [pausedBy("app"), 1, 0],
  [pausedBy("unknown"), 0, 1],
  [{ error: "down" }, 0, 1],
])(
  "for the trading agent's state %j, status reports %i problems and %i items that could not be checked",
  (agent, ...counts) => {
    const { problems, unchecked } = findTradingAgentProblems(agent);
    expect([problems.length, unchecked.length]).toEqual(counts);
  },
);

test.each<[string, TradingAgentStatus, RegExp]>([
  ["release", pausedBy("app"), /run r1 on XAUTUSDT was paused by the app .*\nTo resume it: press Resume$/],
  ["data move", pausedBy("operator"), /paused by the operator/],
  ["cutover run", { error: "down" }, /may be paused: down$/],
  ["release", { runs: [RUN] }, /^$/],
  ["release list", pausedBy("app"), /^$/],
])(
  "a paused trading agent is reported only after commands that change the platform: gvfx %s, with the agent status %j",
  async (line, agent, expected) => {
    let output = "";
    const program = new Command();
    line
      .split(" ")
      .reduce((parent, name) => parent.command(name), program)
      .action(() => undefined);
    addHookToListPausedTradingRuns(program, () => environment, {
      read: async () => agent,
      write: (text) => void (output += text),
    });
    await program.parseAsync(line.split(" "), { from: "user" });
    expect(output).toMatch(expected);
  },
);

test.each<[Record<string, string>[], string]>([
  [[], "unknown"],
  [[RUN], "healthy"],
  [[{ ...RUN, status: "paused", paused_by: "operator" }], "warning"],
  [[RUN, { ...RUN, status: "paused", paused_by: "app" }], "critical"],
])("for the trading agent runs %j, the dashboard's Agent card has the level %s", (runs, level) => {
  const cards = buildStatusCards(defineDashboard(environment).state, {
    agent: runs.map((metric) => ({ metric, value: [0, "1"] })),
  });
  expect(cards).toContainEqual(expect.objectContaining({ title: "Agent", level }));
});

test.each<[string, [action: string, run: string, hoursAgo: number][], number | undefined]>([
  [
    "an old decision",
    [
      ["rl_agent.decision", "r1", 3],
      ["rl_agent.start", "r1", 9],
    ],
    3,
  ],
  [
    "a recent decision",
    [
      ["rl_agent.decision", "r1", 1],
      ["rl_agent.start", "r1", 9],
    ],
    undefined,
  ],
  [
    "a recent resumption",
    [
      ["rl_agent.resume", "r1", 1],
      ["rl_agent.decision", "r1", 9],
    ],
    undefined,
  ],
  [
    "only another run's decisions",
    [
      ["rl_agent.decision", "r2", 0],
      ["rl_agent.decision", "r2", 5],
    ],
    5,
  ],
  ["only recent events", [["data_gap.detected", "g", 1]], undefined],
  ["no events", [], undefined],
])(
  "with %s in the audit log, status shows whether the trading agent's run is idle, and does not count idleness as a problem",
  async (_, events, idleHours) => {
    const toIso = (hoursAgo: number): string => new Date(1e12 - hoursAgo * 3_600_000).toISOString();
    const data = events.map(([action, resource_id, hours]) => ({ action, resource_id, created_at: toIso(hours) }));
    const runs = await markIdleTradingAgentRuns(async () => ({ data }), [RUN], 1e12);
    expect(runs[0].idleSince).toBe(idleHours && toIso(idleHours));
    expect(formatTradingAgentSection({ runs }).join().includes("no decision")).toBe(idleHours !== undefined);
    expect(findTradingAgentProblems({ runs })).toEqual({ problems: [], unchecked: [] });
  },
);
