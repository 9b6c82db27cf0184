/**
 * `gvfx trading` with its real clients. Consul, the gateways and the APIs are doubles; the lifecycle test has a real
 * cluster.
 */
import { Command } from "commander";
import { Duration } from "../../contracts/units";
import { CIRCUIT_BREAKER_KILL_SWITCH_REASON, formatHaltRecord } from "../../runtime/guardian/halt-record";
import { createTradingHaltClients } from "../../scripts/trading/access";
import { createTradingCommand } from "../../scripts/trading/command";
import { parsed } from "../command/support/parsed";
import { expectTranscript } from "../command/support/transcript";
import { KEYS } from "../guardian/support/doubles";
import { environment } from "../jobs/support/example-environment";
import { AppDouble, PlatformDouble } from "./support/platform-double";

const SINCE = "2026-11-26T03:00:00.000Z";
const MARKED = { enabled: true, reason: `gvfx-halt ${SINCE}: bad fills` };
const OFF = { enabled: false, reason: null };
const HALT = ["halt", "--reason", "bad fills"];

let platform: PlatformDouble;
let now: string;
let onProgress: (line: string) => void;

beforeEach(async () => {
  [platform, now, onProgress] = [await PlatformDouble.start(), SINCE, () => undefined];
});
afterEach(async () => {
  process.exitCode = undefined;
  await platform.close();
});

/** @param scene names the transcript's scene, if the output is recorded */
async function trading([name, ...args]: string[], scene?: string) {
  const [written, errors]: string[][] = [[], []];
  process.exitCode = undefined;
  const command = createTradingCommand(() => environment, {
    write: (text) => written.push(text),
    logError: (text) => onProgress(text),
    now: () => new Date(now),
    access: () => createTradingHaltClients(platform.connection()),
    timeouts: { gateway: Duration.ms(300), consulHeadStart: Duration.ms(platform.silent.size > 1 ? 100 : 60_000) },
  });
  await parsed(new Command().addCommand(command), ["trading", name, ...args], (text) => errors.push(text));
  const [status, text] = [Number(process.exitCode ?? 0), written.join("\n")];
  if (scene !== undefined)
    expectTranscript(`trading ${name}`, args, { written: text, errorOutput: errors.join("\n"), status }, [], scene);
  return { status, text };
}
const exitOf = async (args: string[], scene?: string) => (await trading(args, scene)).status;
const reportOf = async (...args: string[]) => {
  const { status, text } = await trading([...args, "--json"]);
  return { status, ...JSON.parse(text) };
};

describe("halt", () => {
  test("records the halt in Consul and sets the kill switch, and a second halt keeps the first one's time and reason", async () => {
    expect(await exitOf(HALT, "")).toBe(0);
    now = "2026-11-26T04:00:00.000Z";
    expect(await reportOf("halt", "--reason", "again")).toMatchObject({
      status: 0,
      verdict: "halted",
      halt: { since: SINCE, reason: "bad fills" },
    });
    expect(platform.record()).toEqual({ state: "halted", since: SINCE, reason: "bad fills" });
    expect(platform.app.killSwitch).toEqual(MARKED);
  });

  test("exits 4 (partial halt) if Postgres is down, because the app's fallback configuration cannot confirm the kill switch", async () => {
    platform.app.databaseDown = true;
    expect(await exitOf(HALT, "Postgres is down")).toBe(4);
    expect(platform.record()?.state).toBe("halted");
  });

  test("with Consul down, records the halt in the kill switch's reason field, replacing any other reason", async () => {
    platform.setConsulDown(true);
    platform.app.killSwitch = { enabled: true, reason: "set in the app" };
    expect(await exitOf(HALT, "Consul is down")).toBe(4);
    expect([platform.record(), platform.app.killSwitch]).toEqual([undefined, MARKED]);
  });

  test("with Consul and Postgres both down, it fails", async () => {
    platform.setConsulDown(true);
    platform.app.databaseDown = true;
    expect(await exitOf(HALT, "both stores are down")).toBe(1);
  });

  test("succeeds with a node down, whose Consul server does not answer", async () => {
    platform.down.add("server-1");
    platform.silent.add("consul-1");
    expect(await exitOf(HALT, "a node is down")).toBe(0);
    expect(platform.app.killSwitch).toEqual(MARKED);
  });

  test("sets the kill switch without waiting for Consul servers that do not respond", async () => {
    platform.silent.add("consul-1").add("consul-2");
    let recordWhenSet: unknown = "the switch was not set";
    onProgress = (line) => {
      if (!line.includes("kill switch")) return;
      recordWhenSet = platform.record();
      // Ends the hanging requests.
      for (const name of ["consul-1", "consul-2"]) void platform.servers.get(name)!.close();
    };
    expect([await exitOf(HALT), recordWhenSet, platform.app.killSwitch]).toEqual([4, undefined, MARKED]);
  });

  test.each<[string, () => unknown, string]>([
    ["does not follow Consul", () => platform.stuck.set("server-2", "open"), "open"],
    ["answers in an unknown format", () => platform.stuck.set("server-2", "not a state"), "unknown"],
    [
      "only this machine cannot reach",
      () => [platform.down.add("server-2"), platform.passing.add("server-2")],
      "unknown",
    ],
  ])("exits 4 (partial halt) if there is a gateway that %s", async (_name, arrange, state) => {
    arrange();
    expect(await reportOf(...HALT)).toMatchObject({ status: 4, gateways: [{ state: "halted" }, { state }] });
  });

  test("before the data move, sets the kill switch through legacy's API and sends no request to the platform's API", async () => {
    platform.kv.set(`${KEYS.evidence}/data-move`, "none");
    Object.assign(platform, { traffic: "legacy", legacy: new AppDouble() });
    const { killSwitches } = await reportOf(...HALT);
    expect(killSwitches).toMatchObject([
      { database: "platform", state: "unknown" },
      { database: "legacy", state: "on" },
    ]);
    expect([platform.legacy.killSwitch, platform.app.requests]).toEqual([MARKED, 0]);
  });

  test("sets the kill switch again if it was cleared before the gateways began to block such changes", async () => {
    onProgress = (line) => void (line.includes("kill switch") && (platform.app.killSwitch = OFF));
    expect([await exitOf(HALT), platform.app.killSwitch]).toEqual([0, MARKED]);
  });

  test("replaces the circuit breaker's reason on the kill switch, so that the breaker does not clear it", async () => {
    platform.app.killSwitch = { enabled: true, reason: CIRCUIT_BREAKER_KILL_SWITCH_REASON };
    expect([await exitOf(HALT), platform.app.killSwitch]).toEqual([0, MARKED]);
  });

  test.each<[string, (count: number) => void]>([
    ["a request in a gateway", (count) => (platform.inFlight = count)],
    ["an order", (count) => (platform.app.placed = Array(count).fill({ created_at: new Date().toISOString() }))],
  ])("waits until %s is no longer in flight before it exits", async (_name, setInFlight) => {
    setInFlight(1);
    onProgress = (line) => void (line.startsWith("Waiting") && setTimeout(setInFlight, 100, 0));
    expect(await exitOf(HALT)).toBe(0);
    expect([platform.inFlight, platform.app.placed]).toEqual([0, []]);
  });

  test("exits 0 despite a request that hangs in a gateway only if the kill switch is on and no order is pending", async () => {
    const halt = [...HALT, "--wait", "100ms"];
    platform.inFlight = 1;
    expect(await exitOf(halt, "a request hangs")).toBe(0);
    platform.app.placed = [{ created_at: new Date().toISOString() }];
    expect(await exitOf(halt)).toBe(3);
    platform.app.databaseDown = true;
    expect(await exitOf(halt)).toBe(4);
  });

  test("exits 3 while a 40-second-old order is pending, but reports the order and exits 0 if a node is down", async () => {
    platform.app.placed = [{ created_at: new Date(Date.now() - 40_000).toISOString() }];
    expect(await exitOf([...HALT, "--wait", "100ms"], "an order is still in flight")).toBe(3);
    platform.down.add("server-2");
    expect(await exitOf(HALT, "a lost node left an order")).toBe(0);
  });

  test("after a halt, status counts older pending orders as interrupted, not in flight, when a node is down", async () => {
    const placed = [40_000, 0].map((age) => ({ created_at: new Date(Date.now() - age).toISOString() }));
    await exitOf(HALT);
    platform.app.placed = placed;
    expect((await reportOf("status")).killSwitches).toMatchObject([{ inFlight: 2 }]);
    platform.down.add("server-2");
    expect((await reportOf("status")).killSwitches).toMatchObject([{ inFlight: 1, interrupted: 1 }]);
    platform.app.placed = placed.slice(0, 1);
    expect((await trading(["status"])).text).toMatch(/platform kill switch +on\nThe lost node left 1 order /);
  });

  test("does not wait for a months-old pending trade that a crashed API left behind", async () => {
    platform.app.placed = [{ created_at: "2026-01-01T00:00:00Z" }];
    expect(await exitOf(HALT)).toBe(0);
  });

  test.each([
    ["", "no reason given"],
    ["two\r\nlines\u001b[2J", "two lines [2J"],
    ["金".repeat(300), "金".repeat(200)],
  ])("accepts the reason %j and stores a sanitized version of it", async (given, stored) => {
    expect([await exitOf(["halt", "--reason", given]), platform.record()?.reason]).toEqual([0, stored]);
  });
});

describe("resume", () => {
  beforeEach(async () => {
    await trading(HALT);
    now = "2026-11-26T05:00:00.000Z";
  });

  test("marks the halt as resumed in Consul and turns the kill switch off, and can be repeated", async () => {
    expect([await exitOf(["resume"], ""), await exitOf(["resume"])]).toEqual([0, 0]);
    expect(platform.record()).toMatchObject({ state: "resumed", since: SINCE, resumedAt: now });
    expect(platform.app.killSwitch).toEqual(OFF);
  });

  test("succeeds on a machine whose clock is earlier than the halt's time, and records the halt's time as the resume time", async () => {
    now = "2026-11-26T01:00:00.000Z";
    expect([await exitOf(["resume"]), platform.record()]).toMatchObject([0, { resumedAt: SINCE }]);
  });

  test("leaves the kill switch on if it was on before the halt", async () => {
    await trading(["resume"]);
    const own = (platform.app.killSwitch = { enabled: true, reason: "set in the app" });
    expect([await exitOf(HALT), await exitOf(["resume"], "the switch has another reason")]).toEqual([0, 4]);
    expect(platform.app.killSwitch).toEqual(own);
  });

  test("changes nothing while Consul is down", async () => {
    platform.setConsulDown(true);
    expect([await exitOf(["resume"], "Consul is down"), platform.app.killSwitch]).toEqual([1, MARKED]);
  });

  test("does not report success while Postgres is down, and finishes when repeated", async () => {
    platform.app.databaseDown = true;
    expect(await exitOf(["resume"])).toBe(3);
    platform.app.databaseDown = false;
    expect([await exitOf(["resume"]), platform.app.killSwitch]).toEqual([0, OFF]);
  });

  test.each(["data-move", "restore"])("is refused during an unfinished %s", async (kind) => {
    platform.kv.set(
      KEYS.claims,
      JSON.stringify([{ id: kind, kind, by: "me@laptop", since: SINCE, run: "r", beat: null }]),
    );
    expect([await exitOf(["resume"]), platform.record()?.state, platform.app.killSwitch]).toEqual([
      1,
      "halted",
      MARKED,
    ]);
  });
});

describe("status", () => {
  test("shows a halt with its time and reason, also while Consul is down", async () => {
    expect(await exitOf(["status"], "trading is not halted")).toBe(0);
    await trading(HALT);
    expect(await exitOf(["status"], "")).toBe(0);
    platform.setConsulDown(true);
    expect(await reportOf("status")).toMatchObject({ status: 0, halt: { since: SINCE, reason: "bad fills" } });
  });

  test("reports a halt as partial if the kill switch is off, and changes nothing", async () => {
    platform.kv.set(KEYS.tradingHalt, formatHaltRecord({ state: "halted", since: SINCE, reason: "bad fills" }));
    expect([await exitOf(["status"], "one layer is missing"), platform.app.killSwitch]).toEqual([4, OFF]);
  });

  test("treats arbitrary text written manually to the halt key in Consul as a halt, with that text as its reason", async () => {
    platform.kv.set(KEYS.tradingHalt, "stop");
    expect(await reportOf("status")).toMatchObject({ halt: { since: "", reason: "stop" } });
    expect([await exitOf(["halt"]), await exitOf(["resume"]), platform.app.killSwitch]).toEqual([0, 0, OFF]);
  });

  test("exits 3 with the verdict unknown if the kill switch cannot be read because Postgres is down", async () => {
    platform.app.databaseDown = true;
    expect(await reportOf("status")).toMatchObject({ status: 3, verdict: "unknown" });
  });
});
