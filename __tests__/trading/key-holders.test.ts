/** A halt names the operator's jobs that hold the exchange's key. Consul, the gateways and the APIs are doubles. */
import { Duration } from "../../contracts/units";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { formatTradingHalt } from "../../scripts/health/status/trading";
import { createTradingHaltClients } from "../../scripts/trading/access";
import { parseEnvironmentForTradingCommands } from "../../scripts/trading/emergency/environment";
import { formatHaltResult, formatTradingStatus } from "../../scripts/trading/format-halt";
import { haltTrading, readTradingState } from "../../scripts/trading/operations";
import { haltExitCode } from "../../scripts/trading/state";
import { PlatformDouble } from "./support/platform-double";

afterEach(() => void jest.restoreAllMocks());

const services = {
  bot: { image: "bot:1", secrets: ["BINGX_API_KEY", "BINGX_SECRET_KEY"] },
  renamed: { image: "bot:1", secrets: ["KEY:BINGX_API_KEY"] },
  redis: { image: "redis:8", secrets: ["REDIS_PASSWORD"] },
};
const HOLDERS = ["gvfx-svc-bot", "gvfx-svc-renamed"];
const findJobs = (text: string) => text.match(/gvfx-(svc|job)-\w+/g) ?? [];

test("a halt and both statuses name the holders, and the halt still succeeds", async () => {
  const platform = await PlatformDouble.start();
  try {
    const connection = platform.connection();
    const jobs = { hedge: { command: ["src/hedge.ts"], secrets: ["BINGX_API_KEY"], memory: "1GiB", timeout: "10m" } };
    const own = parseEnvironment("production", { ...production, services, app: { jobs } });
    const env = { ...connection.env, services: own.services, app: own.app };
    const access = createTradingHaltClients({ ...connection, env });
    expect(findJobs(formatTradingStatus(await readTradingState(access)))).toEqual([]);

    const halt = { since: "2026-11-26T03:00:00.000Z", reason: "bad fills" };
    const state = await haltTrading(access, halt, { wait: Duration.seconds(5), say: () => undefined });
    const holders = [...HOLDERS, "gvfx-job-hedge"];
    expect([haltExitCode(state), state.keyHolders]).toEqual([0, holders]);
    for (const text of [formatHaltResult(state), formatTradingStatus(state), formatTradingHalt(state).join()])
      expect(findJobs(text)).toEqual(holders);
  } finally {
    await platform.close();
  }
});

test.each([
  ["a service", { services: { ...services, broken: null, other: { secrets: 7 } } }],
  ["a section that a service may depend on", { services, app: 7 }],
  ["a patch or a waiver", { services, patches: 7, waivers: [{}] }],
])("an error in %s blocks no halt, and the holders are still named", (_, sections) => {
  const warn = jest.spyOn(process.stderr, "write").mockReturnValue(true);
  expect(parseEnvironmentForTradingCommands("production", { ...production, ...sections }).name).toBe("production");
  expect(findJobs(warn.mock.calls.join())).toEqual(HOLDERS);
});
