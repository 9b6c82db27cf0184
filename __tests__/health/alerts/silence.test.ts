/** `gvfx alerts silence`. Nomad and the guardian are doubles; e2e/paging.e2e.test.ts has the real ones. */
import { Command } from "commander";
import { Duration } from "../../../contracts/units";
import { parseSilences } from "../../../runtime/guardian/paging/silences";
import { alertsCommand } from "../../../scripts/health/alerts/command";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { double, type Double } from "../../guardian/support/doubles";
import { environment } from "../../jobs/support/example-environment";

const CONDITIONS = { "positions:books:XAUT-USDT:long:unrecorded": { severity: "critical", level: 0.01 } } as const;
const PAGES = ["positions:books", "app:agent runs"].map((id) => ({
  id,
  severity: "critical",
  summary: "",
  conditions: CONDITIONS,
}));

let nomad: Double;
let variable: { Items: Record<string, string>; ModifyIndex: number } | undefined;
let beforeWrite: () => number | void;
let guardian: "current" | "deaf" | "down";
const stored = () => parseSilences(variable?.Items);
const store = (silences: object[]) =>
  void (variable = { Items: { silences: JSON.stringify(silences) }, ModifyIndex: 99 });

beforeEach(async () => {
  [variable, beforeWrite, guardian] = [undefined, () => undefined, "current"];
  nomad = await double(({ method, query, body }) => {
    if (method === "GET") return { status: variable ? 200 : 404, body: variable };
    const refusal = beforeWrite();
    if (refusal || Number(query.get("cas")) !== (variable?.ModifyIndex ?? 0)) return { status: refusal || 409 };
    variable = { Items: JSON.parse(body).Items, ModifyIndex: (variable?.ModifyIndex ?? 0) + 1 };
    return { status: 200 };
  });
});
afterEach(() => ((process.exitCode = undefined), nomad.close()));

async function silence(line: string, scene?: string) {
  const lines: string[] = [];
  const write = (text: string) => void lines.push(text);
  const command = alertsCommand(() => environment, {
    write,
    logError: write,
    store: { nomad: () => ({ addresses: [nomad.url], namespace: "gvfx", token: "token" }) },
    confirmWithin: Duration.ms(0),
    async readPages() {
      if (guardian === "down") throw new Error("gvfx-guardian is not running");
      return { pages: PAGES, isComplete: true, silences: guardian === "deaf" ? [] : stored() };
    },
  });
  const args = line.split(" ").filter(Boolean);
  await parsed(new Command().addCommand(command), ["alerts", "silence", ...args], write);
  const result = { written: lines.join("\n"), status: process.exitCode };
  if (scene !== undefined)
    expectTranscript("alerts silence", args, result, [[/\d{4}-[\d-]+ [\d:]+/g, "‹time›"]], scene);
  return result;
}

test("alerts silence stores a silence for an open alert's current conditions, lists it, and removes it with --end", async () => {
  expect((await silence("positions:books --for 4h", "")).status).toBe(0);
  expect(stored()).toEqual([
    { id: "positions:books", until: expect.any(String), durationMs: 14_400_000, conditions: CONDITIONS },
  ]);
  expect((Date.parse(stored()[0].until) - Date.now()) / 3_600_000).toBeCloseTo(4, 1);
  await silence("", "the list");
  expect(JSON.parse((await silence("--json")).written)).toEqual({ silences: stored() });
  expect([(await silence("positions:books --end", "the end")).status, stored()]).toEqual([0, []]);
});

test("the list omits a silence that the guardian has ended, and says so if the guardian cannot be asked", async () => {
  await silence("positions:books --for 4h");
  guardian = "deaf";
  expect((await silence("")).written).toBe("No page is silenced.");
  guardian = "down";
  expect((await silence("")).written).toMatch(/positions:books +until .*\nSome may have ended/);
});

test.each([
  ["node:server-2", "outage:node:server-2"],
  ["outage:node:server-2", "outage:node:server-2"],
  ["node:witness", "measured:NodeAway:witness"],
  ["vault", "outage:vault"],
])("the alert %s can be silenced before it fires", async (given, id) => {
  expect(JSON.parse((await silence(`${given} --for 30m --json`)).written)).toMatchObject({ id, isConfirmed: true });
  expect(stored().map(({ conditions }) => Object.keys(conditions))).toEqual([[id]]);
});

test.each([
  ["an unknown id", "node:server-3 --for 1h"],
  ["no duration", "positions:books"],
  ["a duration of more than a week", "positions:books --for 200h"],
  ["a duration without an id", "--for 1h"],
  ["the end of no silence", "positions:books --end"],
])("alerts silence refuses %s, prints a fix and stores nothing", async (scene, line) => {
  expect(await silence(line, scene)).toEqual({ status: 1, written: expect.stringContaining("\nFix: ") });
  expect(variable).toBeUndefined();
});

test("adding a silence keeps one that another command wrote concurrently, and deletes expired silences", async () => {
  const other = { id: "late:backup", until: "2100-01-01T00:00:00Z", conditions: {} };
  beforeWrite = () => (variable ? undefined : store([other, { ...other, id: "old", until: "2020-01-01T00:00:00Z" }]));
  await silence("positions:books --for 1h");
  expect(stored().map(({ id }) => id)).toEqual(["late:backup", "positions:books"]);
});

test.each(["deaf", "down"] as const)(
  "if the guardian is %s and does not confirm a silence, the silence is stored and the command exits with 3 (inconclusive)",
  async (state) => {
    guardian = state;
    expect((await silence("node:server-1 --for 1h", state === "deaf" ? "unconfirmed" : undefined)).status).toBe(3);
    expect(stored()).toHaveLength(1);
  },
);

test("a token without write permission fails with a message that names the operator's token", async () => {
  beforeWrite = () => 403;
  expect(await silence("positions:books --for 1h")).toEqual({
    status: 2,
    written: expect.stringContaining("operator's token"),
  });
});

test.each(["{", "{}", '[null, {"id": "a"}]'])(
  "a silences variable with the malformed content %s is parsed as no silences",
  (silences) => {
    expect(parseSilences({ silences })).toEqual([]);
  },
);
