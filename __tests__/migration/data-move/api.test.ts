/** Tests a move's clients for the legacy API and Consul, against servers that respond like the real ones. */
import { createServer, type IncomingMessage, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { kvPaths } from "../../../contracts/kv";
import { createTradingHaltAnnouncer } from "../../../migration/data-move/adapters/announce";
import { createLegacyApiClient, TradingDatabaseUnavailable } from "../../../migration/systems/legacy-api";
import { createDataMoveConsulClient } from "../../../migration/data-move/adapters/keys";
import { problem } from "../../command/support/problem";

interface Heard {
  readonly request: string;
  readonly headers: IncomingMessage["headers"];
  readonly body: string;
}

let servers: Server[] = [];
afterEach(async () => {
  await Promise.all(servers.map((server) => new Promise((done) => server.close(done))));
  servers = [];
});

/** @param answers responses by "METHOD path"; a number is a status, sent with an error in the app's format */
async function serve(
  answers: Readonly<Record<string, unknown>>,
): Promise<{ readonly address: string; readonly heard: Heard[] }> {
  const heard: Heard[] = [];
  const server = createServer((request, response) => {
    let body = "";
    request.on("data", (chunk: Buffer) => (body += chunk.toString()));
    request.on("end", () => {
      const key = `${request.method} ${request.url}`;
      heard.push({ request: key, headers: request.headers, body });
      const answer = answers[key] ?? 404;
      response.statusCode = typeof answer === "number" ? answer : 200;
      response.end(typeof answer === "number" ? "Internal Server Error" : JSON.stringify(answer));
    });
  }).listen(0, "127.0.0.1");
  servers.push(server);
  await new Promise((done) => server.once("listening", done));
  return { address: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, heard };
}

/** Matches the error for an unexpected response status. */
const answered = (status: number): Error => expect.objectContaining({ name: "UnexpectedResponse", status }) as Error;

const api = (address: string, token?: string) => createLegacyApiClient(address, async () => token);

test("the kill switch is read from the app's stored configuration, and reading it fails if the app returns its built-in fallback instead", async () => {
  const { address } = await serve({
    "GET /agent/config": { id: "c1", kill_switch: true, kill_switch_reason: "drawdown" },
  });
  expect(await api(address).killSwitch()).toEqual({ enabled: true, reason: "drawdown" });
  const failing = await serve({
    "GET /agent/config": { id: "local-fallback", kill_switch: false, kill_switch_reason: null },
  });
  await expect(api(failing.address).killSwitch()).rejects.toThrow(TradingDatabaseUnavailable);
  const broken = await serve({ "GET /agents": 500 });
  await expect(api(broken.address).agents()).rejects.toThrow(TradingDatabaseUnavailable);
});

test("a kill switch change that had no effect is an error, and so is an unexpected response", async () => {
  const { address, heard } = await serve({ "POST /agents/gold-rl-agent/kill-switch": { enabled: true, reason: "x" } });
  await api(address, "tok").setKillSwitch("gold-rl-agent", { enabled: true, reason: "x" });
  expect(heard[0].headers).toMatchObject({ authorization: "Bearer tok", "x-ops-role": "operator" });
  expect(JSON.parse(heard[0].body)).toEqual({ enabled: true, reason: "x" });
  await expect(api(address).setKillSwitch("gold-rl-agent", { enabled: false, reason: null })).rejects.toThrow(
    problem("kill-switch-not-set", { agent: "gold-rl-agent", enabled: false }),
  );
  const odd = await serve({ "POST /agents/a/kill-switch": { ok: true } });
  await expect(api(odd.address).setKillSwitch("a", { enabled: true, reason: null })).rejects.toThrow(answered(200));
  const refused = await serve({ "POST /agents/a/kill-switch": 401 });
  await expect(api(refused.address, "wrong").setKillSwitch("a", { enabled: true, reason: null })).rejects.toThrow(
    /API_TOKEN.*401/,
  );
});

test("an order reconciliation request throws when the legacy API answers 500, and otherwise returns the checked and error counts", async () => {
  const { address } = await serve({ "POST /ops/trading/reconcile": 500 });
  await expect(api(address).reconcile()).rejects.toThrow(answered(500));
  const fine = await serve({
    "POST /ops/trading/reconcile": { checked: 2, updated: 2, errors: 0, reconciled_at: "…" },
  });
  expect(await api(fine.address).reconcile()).toEqual({ checked: 2, errors: 0 });
});

test("the legacy API's health check throws when the API is unreachable or answers 503", async () => {
  const unhealthy = await serve({ "GET /health": 503 });
  await expect(api(unhealthy.address).healthy()).rejects.toThrow(answered(503));
  await expect(api("http://127.0.0.1:9").healthy()).rejects.toThrow(/127\.0\.0\.1:9/);
});

describe("Consul", () => {
  const value = (text: string): unknown => [{ Value: Buffer.from(text).toString("base64"), ModifyIndex: 7 }];
  const keys = (...addresses: string[]) => createDataMoveConsulClient(addresses, "tok", kvPaths("gvfx"));

  test("the client reads the keys that hold the worker's owner, the traffic target and the data move's result, and skips a server without a leader", async () => {
    const lost = await serve({
      "GET /v1/kv/gvfx/worker-owner?consistent": 500,
      "GET /v1/kv/gvfx/traffic?consistent": 500,
    });
    const healthy = await serve({
      "GET /v1/kv/gvfx/worker-owner?consistent": value("legacy\n"),
      "GET /v1/kv/gvfx/evidence/data-move?consistent": value("pass"),
    });
    expect(await keys(lost.address, healthy.address).owners()).toEqual({ worker: "legacy", traffic: undefined });
    expect(await keys(healthy.address).evidence()).toEqual({ verdict: "pass", record: undefined });
    expect(healthy.heard[0].headers["x-consul-token"]).toBe("tok");
  });

  test("reads the trading halt, and fails if access is denied or on a server error", async () => {
    const readHalt = async (answer: unknown) =>
      keys((await serve({ "GET /v1/kv/gvfx/trading-halt?consistent": answer })).address).halt();
    expect(await readHalt(value('{"state":"halted","since":"T","reason":"r"}'))).toEqual({ since: "T", reason: "r" });
    await expect(readHalt(403)).rejects.toThrow("the token may not");
    await expect(readHalt(500)).rejects.toThrow("500");
  });

  test("setting a trading halt overwrites the record of a resumed halt, keeps an active halt, and fails if access is denied", async () => {
    const wanted = { since: "U", reason: "undo" };
    const setHalt = async (stored: unknown, applied: unknown = true) => {
      const { address, heard } = await serve({
        "GET /v1/kv/gvfx/trading-halt?consistent": stored,
        "PUT /v1/kv/gvfx/trading-halt?cas=7": applied,
      });
      return [await keys(address).setHalt(wanted), ...heard.slice(1).map(({ body }) => body)];
    };
    const resumed = value('{"state":"resumed","since":"T","reason":"r","resumedAt":"T"}');
    expect(await setHalt(resumed)).toEqual([wanted, '{"state":"halted","since":"U","reason":"undo"}']);
    expect(await setHalt(value('{"state":"halted","since":"T","reason":"r"}'))).toEqual([{ since: "T", reason: "r" }]);
    await expect(setHalt(403)).rejects.toThrow("the token may not");
    await expect(setHalt(resumed, 500)).rejects.toThrow("500");
  });

  test("the two keys that hold a data move's result ('pass') and its details (JSON) are written in one transaction, and deleted in one transaction", async () => {
    const { address, heard } = await serve({ "PUT /v1/txn": {} });
    await keys(address).setEvidence({ verdict: "pass", record: '{"move":"m"}' });
    await keys(address).setEvidence({ verdict: undefined, record: undefined });
    expect(heard.map(({ body }) => (JSON.parse(body) as { KV: object }[]).map(({ KV }) => KV))).toEqual([
      [
        { Verb: "set", Key: "gvfx/evidence/data-move", Value: Buffer.from("pass").toString("base64") },
        { Verb: "set", Key: "gvfx/evidence/data-move.record", Value: Buffer.from('{"move":"m"}').toString("base64") },
      ],
      [
        { Verb: "delete", Key: "gvfx/evidence/data-move" },
        { Verb: "delete", Key: "gvfx/evidence/data-move.record" },
      ],
    ]);
  });

  test("a 403 from Consul is reported with the denied key and the command that prints the operator's token", async () => {
    const { address } = await serve({
      "PUT /v1/txn": 403,
      "GET /v1/kv/gvfx/worker-owner?consistent": 403,
      "GET /v1/kv/gvfx/traffic?consistent": 403,
    });
    await expect(keys(address).setEvidence({ verdict: "pass", record: "{}" })).rejects.toThrow(
      /gvfx\/evidence.*terraform output -raw operator-consul-token/,
    );
    await expect(keys(address).owners()).rejects.toThrow(
      /gvfx\/(worker-owner|traffic).*terraform output -raw operator-consul-token/,
    );
  });
});

test("the trading halt announcement is posted in the alert format, and a failed delivery returns a message instead of throwing", async () => {
  const { address, heard } = await serve({ "POST /alerts": {} });
  const say = (destination: string, token?: string) =>
    createTradingHaltAnnouncer({
      alerts: { destination },
      reach: (url) => url,
      environment: "lab",
      readSecret: async () => token,
      now: () => new Date(0),
    })("it begins");
  expect(await say(`${address}/alerts`, "secret")).toBeUndefined();
  expect(JSON.parse(heard[0].body)).toEqual({
    source: "gvfx-data-move",
    environment: "lab",
    at: "1970-01-01T00:00:00.000Z",
    kind: "data-move",
    severity: "info",
    summary: "it begins",
  });
  expect(await say(`${address}/alerts`)).toContain("ALERT_TOKEN");
  expect(await say(`${address}/other`, "secret")).toContain("404");
  expect(await say("http://127.0.0.1:9/", "secret")).toMatch(/127\.0\.0\.1:9/);
});

test("live positions are read from every page of the app's trades, leaving out closed positions", async () => {
  const trade = { instrument: "X", side: "long", status: "filled", mode: "live", quantity: 3 };
  const page = (status: string, number: number) =>
    `GET /trades?mode=live&status=${status}&page=${number}&page_size=100`;
  const { address } = await serve({
    [page("placed", 1)]: { data: [], total: 0 },
    [page("partial", 1)]: { data: [], total: 0 },
    [page("filled", 1)]: {
      data: [
        { ...trade, id: "a", closed_at: "2026-01-01" },
        { ...trade, id: "b", position_size: 0 },
      ],
      total: 3,
    },
    [page("filled", 2)]: { data: [{ ...trade, id: "c", position_size: null }], total: 3 },
  });
  expect(await api(address).livePositions()).toEqual([{ id: "c", instrument: "X", side: "long", size: 3 }]);
});

test("reading live positions continues after a full page even if the app reports the page's length as the total, as it does with Postgres", async () => {
  const trade = { instrument: "X", side: "long", status: "filled", mode: "live", quantity: 3 };
  const page = (status: string, number: number, length: number) => ({
    [`GET /trades?mode=live&status=${status}&page=${number}&page_size=100`]: {
      data: Array.from({ length }, (_, index) => ({ ...trade, id: `${status} ${number} ${index}` })),
      total: length,
    },
  });
  const pages = [page("placed", 1, 0), page("partial", 1, 100), page("partial", 2, 0)];
  const { address } = await serve(Object.assign({}, ...pages, page("filled", 1, 100), page("filled", 2, 1)));
  expect(await api(address).livePositions()).toHaveLength(201);
});
