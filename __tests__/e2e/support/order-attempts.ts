/** Tries to open positions without pause, by every route, and reads what the exchange's double received. */
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { SERVED_BY_HEADER } from "../../../constructs/gateway/haproxy";
import { allocationServiceName } from "../../../contracts/services";
import type { Order } from "../../../lab/doubles/exchange/orders";
import { FRONTEND_PROXY_PREFIX } from "../../../contracts/http";
import { request, type RequestOptions } from "../../../scripts/systems/http";
import { apiToken, requestApp, requestConsul, CONVEX, eventually, inMachine, OPERATOR, query } from "./lab-fixture";

/** The gateway's API on server-2, which stays up when the data node is lost. */
export const API = "http://127.0.0.1:28787";
const GATEWAY_ROUTES = [
  "http://127.0.0.1:18787/agent/enable",
  `${API}/agent/%65nable`,
  `http://127.0.0.1:13000${FRONTEND_PROXY_PREFIX}/agent/enable`,
  `http://127.0.0.1:23000${FRONTEND_PROXY_PREFIX}/agent/enable`,
];
const PAUSE_MS = 1_000;

export async function requestApi(path: string, method: RequestOptions["method"] = "GET", body?: object, api = API) {
  const { status, text, headers } = await request(`${api}${path}`, {
    method,
    headers: { authorization: `Bearer ${await apiToken()}`, "content-type": "application/json" },
    body: body && JSON.stringify(body),
  });
  return { status, body: JSON.parse(text), side: headers[SERVED_BY_HEADER] };
}

export async function readOrders(): Promise<Order[]> {
  return JSON.parse((await request("http://127.0.0.1:18080/lab/orders")).text).orders;
}

/** The worker's double places orders for drills. The app's worker places none. */
export async function stopWorkerOrders(): Promise<void> {
  expect((await request("http://127.0.0.1:18080/lab/worker-orders", { method: "DELETE" })).text).toBe("false");
}

/** Gives the app what it needs for `POST /agent/enable` to send a live order: the mode, a small size, and a signal. */
export async function armAgent(): Promise<void> {
  const config = { mode: "live", max_position_size: 0.01 };
  await eventually(60, async () =>
    expect(await requestApi("/agent/config", "PUT", config)).toMatchObject({ status: 200, side: "nomad" }),
  );
  if ((await query<{ data: unknown[] }>("data:query", { table: "signals", filters: [] })).data.length > 0) return;
  const payload = {
    id: randomUUID(),
    source_type: "news",
    confidence_score: 1,
    generated_at: new Date().toISOString(),
  };
  const { text } = await request(`${CONVEX}/api/mutation`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ path: "data:write", args: { table: "signals", action: "insert", payload }, format: "json" }),
  });
  expect(JSON.parse(text).status).toBe("success");
}

/**
 * Lifts the app's risk limits. Its first order creates a risk policy that would soon stop the attempts and hide a
 * failed halt.
 */
export async function liftRiskLimits(): Promise<void> {
  await requestApp(`DO $$ BEGIN IF to_regclass('account_risk_policies') IS NOT NULL THEN
    UPDATE account_risk_policies SET max_total_exposure = 1e12, max_instrument_exposure = 1e12, max_open_positions = 1e9;
  END IF; END $$`);
}

export class OrderAttempts {
  /** Also calls each API replica directly, which only the kill switch stops. */
  bypassGateway = true;
  /** Attempts that got a response. */
  answered = 0;
  private readonly stopped = new AbortController();
  private readonly loops: Promise<void>[];
  private replicas: string[] = [];

  static async start(): Promise<OrderAttempts> {
    return new OrderAttempts(`Bearer ${await apiToken()}`);
  }

  private constructor(private readonly authorization: string) {
    const { signal } = this.stopped;
    const viaGateway = (url: string) => () => request(url, { method: "POST", headers: { authorization }, signal });
    this.loops = [...GATEWAY_ROUTES.map(viaGateway), () => this.callReplicas()].map(async (attempt) => {
      while (!signal.aborted) {
        await attempt().then(
          (response) => response && this.answered++,
          () => undefined,
        );
        await pause(PAUSE_MS);
      }
    });
  }

  async stop(): Promise<void> {
    this.stopped.abort();
    await Promise.all(this.loops);
  }

  private async callReplicas(): Promise<unknown> {
    if (!this.bypassGateway) return undefined;
    // Without Consul, the last known addresses are used.
    void requestConsul(`/v1/catalog/service/${allocationServiceName("api")}`)
      .then(({ text }) => {
        const services: { ServiceAddress: string; ServicePort: number }[] = JSON.parse(text);
        this.replicas = services.map(({ ServiceAddress, ServicePort }) => `http://${ServiceAddress}:${ServicePort}`);
      })
      .catch(() => undefined);
    const urls = this.replicas.map((replica) => `${replica}/agent/enable`);
    return inMachine(
      OPERATOR,
      "curl",
      "-sS",
      "-m",
      "5",
      "-X",
      "POST",
      "-H",
      `authorization: ${this.authorization}`,
      ...urls,
    );
  }
}
