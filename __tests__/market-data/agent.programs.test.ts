/**
 * The manual's workaround for the unmodified app, from its text, on the real worker and API. The job's script runs in
 * their process, and the RL service is a double that always trades.
 */
import { markIdleTradingAgentRuns, readTradingAgentRuns } from "../../runtime/guardian/agent-runs";
import { describeUnless } from "../systems/terraform/support/terraform";
import { CALL_API, scriptAgentStart, storeModel } from "./support/agent-setup";
import { readWorkaround } from "./support/fault-guide";
import type { Outcome } from "./in-worker/plan";
import { DAY, HOUR, MINUTE, MONTH_END, Simulation, simulationMissing } from "./support/simulation";

jest.setTimeout(20 * MINUTE);

const START = MONTH_END - 12 * HOUR;
const { environment, pair: CHEAP_PAIR, maxOpenPositions } = readWorkaround();
const { command, every } = environment.app!.jobs!.decide;
const TWO_PAIRS = `XAUTUSDT,${CHEAP_PAIR}`;
const JOB = { at: START + 10 * MINUTE, everyMs: every!.milliseconds, code: command.at(-1)! };

const listWarnings = ({ scriptOutput }: Outcome): string[] =>
  scriptOutput.flatMap((line) => JSON.parse(line).warnings).filter((it) => !it.startsWith("source_disabled:"));

describeUnless(simulationMissing(), "the unmodified app's trading agent", () => {
  let simulation: Simulation;
  afterEach(() => simulation.destroy());

  async function runAgent(pair: string, ms: number, settings: object, scripts = [JOB]): Promise<Outcome> {
    simulation = await Simulation.create({
      frameMs: 20_000,
      exchange: { candlesFrom: START - DAY },
      settings: { API_TOKEN: "token-of-the-test", DATA_GAP_LOOKBACK_DAYS: "1", ...settings },
    });
    const createTables = { at: START, code: `${CALL_API} await call("GET", "/agents");` };
    await simulation.run({ from: START - MINUTE, until: START + 1, preload: true, scripts: [createTables] });
    storeModel(simulation, pair);
    const start = { at: START + 9 * MINUTE, code: scriptAgentStart(pair, "paper", maxOpenPositions) };
    const until = JOB.at + ms - MINUTE;
    const outcome = await simulation.run({ from: START + 1, until, preload: true, scripts: [start, ...scripts] });
    expect(outcome.scriptErrors).toEqual([]);
    return outcome;
  }
  const readState = (): string[] =>
    simulation.query(
      "SELECT status FROM agent_runs UNION ALL SELECT count(*) || ' ' || status FROM trades GROUP BY status",
    );

  test("keeps running and fills every paper trade for a day with the documented workaround's settings and scheduled decision job", async () => {
    await runAgent(CHEAP_PAIR, DAY, environment.tuning.worker);
    expect(readState()).toEqual(["running", `${DAY / JOB.everyMs} filled`]);
  });

  test.each([
    ["in gold", "XAUTUSDT", { BINGX_MARKET_DATA_INTERVALS: "1m" }, "risk_limits_breached"],
    ["with the default intervals", CHEAP_PAIR, {}, "data_integrity:cross_source_divergence"],
  ])(
    "is paused by the app's risk or data integrity checks at its first decision when it trades %s",
    async (_, pair, settings, warning) => {
      const outcome = await runAgent(pair, 10 * MINUTE, { BINGX_MARKET_DATA_PAIRS: TWO_PAIRS, ...settings });
      expect([listWarnings(outcome), readState()]).toEqual([[warning], ["paused"]]);
    },
  );

  test("makes no decisions without the scheduled decision job, and is reported as idle based on the app's audit log", async () => {
    const paths = ["/agents/gold-rl-agent/runs", "/ops/audit?limit=500"];
    const code = `${CALL_API} for (const path of ${JSON.stringify(paths)}) console.log(JSON.stringify(await call("GET", path)));`;
    const at = START + 2.5 * HOUR;
    const settings = { BINGX_MARKET_DATA_PAIRS: TWO_PAIRS, ...environment.tuning.worker };
    const { scriptOutput } = await runAgent(CHEAP_PAIR, 2.5 * HOUR, settings, [{ at, everyMs: DAY, code }]);
    const read = async (path: string) => JSON.parse(scriptOutput[paths.indexOf(path)]);
    expect(await markIdleTradingAgentRuns(read, await readTradingAgentRuns(read), at)).toMatchObject([
      { status: "running", idleSince: new Date(START + 9 * MINUTE).toISOString() },
    ]);
  });
});
