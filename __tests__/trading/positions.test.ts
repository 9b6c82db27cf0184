/** The positions in `gvfx trading`, with its real clients. Consul, the gateways and the APIs are doubles. */
import { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { createTradingHaltClients } from "../../scripts/trading/access";
import { createTradingCommand } from "../../scripts/trading/command";
import { parsed } from "../command/support/parsed";
import { expectTranscript } from "../command/support/transcript";
import { KEYS } from "../guardian/support/doubles";
import { environment } from "../jobs/support/example-environment";
import { PlatformDouble } from "./support/platform-double";
import { books, long, order, READ_AT, reading, short } from "./support/readings";

const DIFFERING = reading(books([long(0.5, "XAUTUSDT"), short(2)], [order(short(2), 600_000)]), [
  short(2),
  long(1.25, "ETH-USDT"),
  long(0.5, "XAUT-USDT"),
]);
const UNREACHABLE = reading(books(), [], { exchange: { error: "the exchange is unreachable" } });
const REJECTED = reading(books([long(1)]), [], {
  exchange: { error: "the exchange answered 100413", rejected: "key" },
});

let platform: PlatformDouble;
beforeEach(async () => void (platform = await PlatformDouble.start()));
afterEach(async () => {
  process.exitCode = undefined;
  await platform.close();
});

interface Setup {
  ask?: (question: string) => Promise<string>;
  positions?: Environment["positions"];
  blockers?: string[];
}

async function trading(args: string[], { ask, positions, blockers = [] }: Setup = {}) {
  const [written, errors]: string[][] = [[], []];
  const env = { ...environment, positions };
  process.exitCode = undefined;
  const command = createTradingCommand(() => env, {
    write: (text) => written.push(text),
    logError: (text) => errors.push(text),
    now: () => new Date(READ_AT + 500),
    access: () => ({ ...createTradingHaltClients(platform.connection(env)), listBlockers: async () => blockers }),
    ask,
  });
  await parsed(new Command().addCommand(command), ["trading", ...args], (text) => errors.push(text));
  return { written: written.join("\n"), errorOutput: errors.join("\n"), status: Number(process.exitCode ?? 0) };
}
const answerWith = (body: object) => void (platform.positions = { status: 200, body });
const readPositions = async (setup?: Setup) =>
  JSON.parse((await trading(["status", "--json"], setup)).written).positions;
const isHalted = () => [platform.record()?.state === "halted", platform.app.killSwitch.enabled];

test.each([
  ["a difference and an unsettled order", DIFFERING],
  ["an unreachable exchange", UNREACHABLE],
  ["a rejected key", REJECTED],
  ["Postgres is down", reading(books(), [long(1)], { app: { error: "Connection closed" } })],
])("`trading status` reports this problem with the position comparison and still exits 0: %s", async (scene, body) => {
  answerWith(body);
  const result = await trading(["status"]);
  expect(result.status).toBe(0);
  expect(result.written).not.toMatch(/flat|equal/);
  expectTranscript("trading status", [], result, [], scene);
});

test.each([
  ["an error status", { status: 404 }, /404/],
  ["another answer", { status: 200, body: { hasKey: true } }, /unknown format/],
])(
  "`trading status` reports a positions error if the positions request gets an unusable response: %s",
  async (_, answer, error) => {
    platform.positions = answer;
    expect(await readPositions()).toEqual({ error: expect.stringMatching(error) });
  },
);

test("positions.exclude omits a symbol from the position comparison, and positions.compare: false skips the comparison", async () => {
  answerWith(reading(books(), [long(1)]));
  expect(await readPositions({ positions: { exclude: ["BTC-USDT"] } })).toMatchObject({ positions: [], errors: {} });
  platform.positionRequests = 0;
  expect(await readPositions({ positions: { compare: false } })).toHaveProperty("skipped");
  expect(platform.positionRequests).toBe(0);
});

test.each([
  ["before the data move", () => platform.kv.set(`${KEYS.evidence}/data-move`, "undone"), /SSH to legacy/],
  ["while Consul is down", () => platform.setConsulDown(true), /Consul/],
])(
  "%s, the app's positions are reported as unreadable instead of being read from the platform's database",
  async (_, arrange, error) => {
    answerWith(reading(books([long(1)]), [long(1)]));
    arrange();
    expect(await readPositions()).toMatchObject({
      positions: [{ app: null, exchange: 1, verdict: "unread" }],
      errors: { app: expect.stringMatching(error) },
    });
  },
);

test("a halt never requests the exchange's positions", async () => {
  platform.positions = new Promise(() => undefined);
  expect((await trading(["halt"])).status).toBe(0);
  expect(platform.positionRequests).toBe(0);
});

describe("resume", () => {
  const ACCEPT = "--accept-unmatched-positions";
  beforeEach(async () => void (await trading(["halt"])));

  test("does not prompt if the positions match the exchange's, or an order is in flight", async () => {
    answerWith(reading(books([long(1)], [order(long(1), 500)])));
    const ask = () => Promise.reject(new Error("asked"));
    expect((await trading(["resume"], { ask })).status).toBe(0);
    expect(isHalted()).toEqual([false, false]);
  });

  test.each([
    ["a difference", DIFFERING],
    ["an unreachable exchange", UNREACHABLE],
    ["a rejected key", REJECTED],
  ])(
    "in a terminal, if the position comparison finds %s, trading stays halted unless the operator confirms",
    async (_, body) => {
      answerWith(body);
      expect((await trading(["resume"], { ask: async () => "" })).status).toBe(1);
      expect(isHalted()).toEqual([true, true]);
      expect((await trading(["resume"], { ask: async () => "y" })).status).toBe(0);
      expect(isHalted()).toEqual([false, false]);
    },
  );

  test.each([
    ["a difference", DIFFERING],
    ["an unreachable exchange", UNREACHABLE],
    ["a rejected key", REJECTED],
  ])("without a terminal or with --json, %s keeps the halt unless a flag accepts it", async (_, body) => {
    answerWith(body);
    expect((await trading(["resume"])).status).toBe(1);
    expect((await trading(["resume", "--json"], { ask: async () => "y" })).status).toBe(1);
    expect(isHalted()).toEqual([true, true]);
    expect([(await trading(["resume", ACCEPT])).status, isHalted()]).toEqual([0, [false, false]]);
  });

  test("without a terminal, the refusal shows the difference and names the flag", async () => {
    answerWith(DIFFERING);
    expectTranscript("trading resume", [], await trading(["resume"]), [], "a difference, in a script");
  });

  test("with --json, an accepted difference is a warning on standard error, and part of the JSON", async () => {
    answerWith(DIFFERING);
    const { written, errorOutput } = await trading(["resume", "--json", ACCEPT]);
    expect(JSON.parse(written)).toMatchObject({ verdict: "open", positions: { unsettled: [{ tradeId: "t1" }] } });
    expect(errorOutput).toContain("Warning");
  });

  test("keeps the halt if a restore starts while the prompt is open", async () => {
    answerWith(DIFFERING);
    const blockers: string[] = [];
    const ask = async () => (blockers.push("finish the restore"), "y");
    expect((await trading(["resume"], { ask, blockers })).status).toBe(1);
    expect(isHalted()).toEqual([true, true]);
  });
});
