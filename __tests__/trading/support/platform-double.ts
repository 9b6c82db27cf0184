/** Doubles of Consul, both gateways and the app's APIs on loopback, for the CLI's and the guardian's side of a halt. */
import { SERVED_BY_HEADER } from "../../../constructs/gateway/haproxy";
import { POSITIONS_PATH } from "../../../contracts/positions";
import { TRADING_STATE_PATH } from "../../../contracts/trading";
import type { Environment } from "../../../environments/schema";
import { parseHaltRecord } from "../../../runtime/guardian/halt-record";
import type { Connection } from "../../../scripts/systems/connection";
import { double, KEYS, type Answer, type Double, type Request } from "../../guardian/support/doubles";
import { environment } from "../../jobs/support/example-environment";
import { reading } from "./readings";
import { ConsulKvDouble } from "../../consul/support/kv-double";

export const API_TOKEN = "api-token";

/** The app's API and its database, with the app's responses when that database fails. */
export class AppDouble {
  killSwitch = { enabled: false, reason: null as string | null };
  placed: { created_at: string }[] = [];
  databaseDown = false;
  requests = 0;

  answer({ method, path, headers, body }: Request): Answer {
    this.requests++;
    if (headers.authorization !== `Bearer ${API_TOKEN}`) return { status: 401 };
    if (path.endsWith("/runs") && !this.databaseDown)
      return { status: 200, body: [{ id: "r1", pair: "XAUTUSDT", mode: "live", status: "running" }] };
    if (path === "/trades") return { status: 200, body: { data: this.databaseDown ? [] : this.placed } };
    if (path === "/agent/config") {
      const { enabled, reason } = this.databaseDown ? { enabled: false, reason: null } : this.killSwitch;
      const id = this.databaseDown ? "local-fallback" : "c1";
      return { status: 200, body: { id, kill_switch: enabled, kill_switch_reason: reason } };
    }
    if (method !== "POST" || !/^\/agents\/[^/]+\/kill-switch$/.test(path)) return { status: 404 };
    if (this.databaseDown) return { status: 500 };
    const { enabled, reason } = JSON.parse(body);
    this.killSwitch = { enabled, reason: enabled ? (reason ?? null) : null };
    return { status: 200, body: this.killSwitch };
  }
}

export class PlatformDouble {
  readonly kv = new ConsulKvDouble({ [`${KEYS.evidence}/data-move`]: "pass" });
  readonly app = new AppDouble();
  /** Legacy's app. It is the same object as `app` once the data has moved. */
  legacy = this.app;
  traffic: "nomad" | "legacy" = "nomad";
  /** Servers that drop connections: "consul-1", "consul-2", "server-1", "server-2", "legacy". */
  readonly down = new Set<string>();
  /** Servers that accept a request and never answer. */
  readonly silent = new Set<string>();
  /** Gateways whose check passes in Consul although they are in `down`. */
  readonly passing = new Set<string>();
  /** Gateways that no longer follow Consul, with the state that they kept. */
  readonly stuck = new Map<string, string>();
  inFlight = 0;
  /** The answer of Nomad's API, which the gateways reach whichever side has the traffic. */
  positions: Answer | Promise<never> = { status: 200, body: reading() };
  positionRequests = 0;
  readonly servers = new Map<string, Double>();

  static async start(): Promise<PlatformDouble> {
    const platform = new PlatformDouble();
    for (const name of ["consul-1", "consul-2", "server-1", "server-2", "legacy"])
      platform.servers.set(name, await double((request) => platform.answer(name, request)));
    return platform;
  }

  url = (name: string): string => this.servers.get(name)!.url;
  record = () => parseHaltRecord(this.kv.get(KEYS.tradingHalt));
  close = () => Promise.all([...this.servers.values()].map((server) => server.close()));

  setConsulDown(isDown: boolean): void {
    for (const name of ["consul-1", "consul-2"]) this.down[isDown ? "add" : "delete"](name);
  }

  /** Returns a connection without SSH. The route to the database has its own test, with a real Postgres. */
  connection(env: Environment = environment): Connection {
    return {
      env,
      variables: { API_TOKEN },
      consul: () => ({ addresses: ["consul-1", "consul-2"].map(this.url), token: "t", transport: {} }),
      urls: (_what: string, [{ name }]: readonly { name: string }[]) => [this.url(name)],
      machine(name: string) {
        throw new Error(`SSH to ${name} failed`);
      },
    } as unknown as Connection;
  }

  private answer(name: string, request: Request): Answer | undefined | Promise<never> {
    if (this.silent.has(name)) return new Promise(() => undefined);
    if (this.down.has(name)) return undefined;
    if (name === "legacy") return this.legacy.answer(request);
    if (name.startsWith("consul")) return request.path.startsWith("/v1/kv/") ? this.kv.answer(request) : this.health();
    if (request.path === TRADING_STATE_PATH) {
      const trading = this.stuck.get(name) ?? (this.record()?.state === "halted" ? "halted" : "open");
      return { status: 200, body: { trading, inFlight: this.inFlight } };
    }
    if (request.path === POSITIONS_PATH && request.headers[SERVED_BY_HEADER.toLowerCase()] === "nomad") {
      this.positionRequests++;
      return this.positions;
    }
    const api = this.traffic === "nomad" ? this.app : this.legacy;
    return { ...api.answer(request), headers: { [SERVED_BY_HEADER]: this.traffic } };
  }

  private health(): Answer {
    const healthy = environment.nodes.filter(({ name }) => !this.down.has(name) || this.passing.has(name));
    const body = healthy.map(({ name, tailnetAddress }) => ({
      Node: { Node: name, Address: tailnetAddress },
      Service: { ID: name, Address: tailnetAddress },
      Checks: [],
    }));
    return { status: 200, body };
  }
}
