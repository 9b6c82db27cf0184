/** How the commands and the metrics page report the agent's runs. */
import { Command } from "commander";
import { screen } from "../../constructs/metrics/screen";
import { buildStatusCards } from "../../runtime/dashboard/state";
import type { AgentPause } from "../../runtime/guardian/agent-runs";
import { assessAgent } from "../../scripts/health/status/trading";
import { reportPausedRunsAfterProcedures, type AgentStatus } from "../../scripts/trading/agent";
import { environment } from "../jobs/worked-example";

const RUN = { id: "r1", pair: "XAUTUSDT", mode: "paper", status: "running" };
const pausedBy = (by: AgentPause["by"]): AgentStatus => ({
  runs: [
    { ...RUN, status: "paused", pause: { by, since: "2027-01-01T00:00:00Z", cause: "why" }, resume: "press Resume" },
  ],
});

test.each<[AgentStatus, number, number]>([
  [{ runs: [RUN] }, 0, 0],
  [pausedBy("operator"), 0, 0],
  [pausedBy("app"), 1, 0],
  [pausedBy("unknown"), 0, 1],
  [{ error: "down" }, 0, 1],
])("status of %j: %i problems, %i not checked", (agent, ...counts) => {
  const { problems, unchecked } = assessAgent(agent);
  expect([problems.length, unchecked.length]).toEqual(counts);
});

test.each<[string, AgentStatus, RegExp]>([
  ["release", pausedBy("app"), /run r1 on XAUTUSDT was paused by the app .*\nTo resume it: press Resume$/],
  ["data move", pausedBy("operator"), /paused by the operator/],
  ["cutover run", { error: "down" }, /may be paused: down$/],
  ["release", { runs: [RUN] }, /^$/],
  ["release list", pausedBy("app"), /^$/],
])("the end of %s, with %j", async (line, agent, expected) => {
  let output = "";
  const program = new Command();
  line
    .split(" ")
    .reduce((parent, name) => parent.command(name), program)
    .action(() => undefined);
  reportPausedRunsAfterProcedures(program, () => environment, {
    read: async () => agent,
    write: (text) => void (output += text),
  });
  await program.parseAsync(line.split(" "), { from: "user" });
  expect(output).toMatch(expected);
});

test.each<[Record<string, string>[], string]>([
  [[], "unknown"],
  [[RUN], "healthy"],
  [[{ ...RUN, status: "paused", paused_by: "operator" }], "warning"],
  [[RUN, { ...RUN, status: "paused", paused_by: "app" }], "critical"],
])("the card of %j is %s", (runs, level) => {
  const cards = buildStatusCards(screen(environment).state, {
    agent: runs.map((metric) => ({ metric, value: [0, "1"] })),
  });
  expect(cards).toContainEqual(expect.objectContaining({ title: "Agent", level }));
});
