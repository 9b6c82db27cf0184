/**
 * HTTP doubles of the guardian's dependencies: the API, the RL service, Nomad and the alert receiver. Each
 * double records the requests that it receives.
 */
import { createServer, type IncomingMessage, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { kvPaths } from "../../../contracts/kv";

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingMessage["headers"];
  readonly body: string;
}
export interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: unknown;
}

export interface Double {
  readonly url: string;
  readonly requests: Request[];
  close(): Promise<void>;
}

export async function double(
  answer: (request: Request) => Answer | undefined | Promise<Answer | undefined>,
  listenOn: number | string = 0,
): Promise<Double> {
  const requests: Request[] = [];
  const server: Server = createServer((req, res) => {
    let body = "";
    req.on("data", (chunk) => (body += chunk));
    req.on("end", async () => {
      const url = new URL(req.url ?? "/", "http://double");
      const request = {
        method: req.method ?? "GET",
        path: url.pathname,
        query: url.searchParams,
        headers: req.headers,
        body,
      };
      requests.push(request);
      const given = await answer(request);
      // A handler that returns undefined simulates a connection that closes without a response.
      if (!given) return res.destroy();
      res
        .writeHead(given.status, { "content-type": "application/json", ...given.headers })
        .end(given.body === undefined ? "" : typeof given.body === "string" ? given.body : JSON.stringify(given.body));
    });
  });
  await (typeof listenOn === "string"
    ? new Promise<void>((resolve) => server.listen(listenOn, resolve))
    : new Promise<void>((resolve) => server.listen(listenOn, "127.0.0.1", resolve)));
  const address = server.address();
  return {
    url: typeof address === "string" ? `unix://${address}` : `http://127.0.0.1:${(address as AddressInfo).port}`,
    requests,
    close: () =>
      new Promise((resolve) => {
        server.closeAllConnections();
        server.close(() => resolve());
      }),
  };
}

export type Items = Record<string, string>;

/** Double of Nomad's variables API, with check-and-set. */
export class NomadVariables {
  readonly entries = new Map<string, Items>();
  outage = false;

  answer = (request: Request): Answer => {
    if (this.outage) return { status: 500, body: "no cluster leader" };
    const path = request.path.replace("/v1/var/", "");
    const present = this.entries.get(path);
    if (request.method === "GET")
      return present ? { status: 200, body: { Path: path, Items: present } } : { status: 404 };
    // The ledger's entries are written once. Only the open incidents are overwritten.
    const isEntry = !path.endsWith("/incidents");
    if (isEntry && request.query.get("cas") !== "0")
      return { status: 400, body: "an entry was written without check-and-set" };
    if (isEntry && present) return { status: 409, body: { Path: path } };
    this.entries.set(path, (JSON.parse(request.body) as { Items: Items }).Items);
    return { status: 200, body: {} };
  };

  of(kind: string): Items[] {
    return [...this.entries.values()].filter((items) => items.kind === kind);
  }
}

export interface Allocation {
  ID: string;
  Name: string;
  NodeID: string;
  NodeName: string;
  DesiredStatus: string;
  ClientStatus: string;
  CreateIndex: number;
  ClientDescription?: string;
  TaskStates?: Record<string, { Events: { Type: string; DisplayMessage: string }[] }>;
}

/**
 * Double of Nomad with one system job on two nodes. A failed allocation is replaced only when the job is evaluated, and
 * only on a ready, eligible node.
 */
export class NomadSystemJob {
  private index = 0;
  readonly job: { ID: string; Type: string; Stop: boolean } | undefined = {
    ID: "gvfx-gateway",
    Type: "system",
    Stop: false,
  };
  readonly nodes = new Map(
    ["server-1", "server-2"].map((name) => [
      name,
      { Status: "ready", SchedulingEligibility: "eligible", Drain: false },
    ]),
  );
  readonly allocations: Allocation[] = [];
  /** Time of each evaluation request. */
  readonly evaluations: number[] = [];
  /** Client status of newly placed allocations. */
  newAllocationStatus = "running";
  /** Error status to return for every request, by HTTP method. */
  errorStatusByMethod: Readonly<Record<string, number>> = {};

  constructor(private readonly now: () => number) {
    for (const node of this.nodes.keys()) this.place(node);
  }

  place(node: string): Allocation {
    const allocation = {
      ID: `${String((this.index += 1)).padStart(8, "0")}-of-${node}`,
      Name: "gvfx-gateway.gateway[0]",
      NodeID: node,
      NodeName: node,
      DesiredStatus: "run",
      ClientStatus: this.newAllocationStatus,
      CreateIndex: this.index,
    };
    this.allocations.unshift(allocation);
    return allocation;
  }

  newest(node: string): Allocation {
    return this.allocations.filter(({ NodeID }) => NodeID === node).sort((a, b) => b.CreateIndex - a.CreateIndex)[0];
  }

  /** Removes a node's allocations, as Nomad's garbage collection does an hour after they end. */
  garbageCollect(node: string): void {
    this.allocations.splice(0, Infinity, ...this.allocations.filter(({ NodeID }) => NodeID !== node));
  }

  fail(node: string): void {
    Object.assign(this.newest(node), {
      ClientStatus: "failed",
      ClientDescription: "Failed tasks",
      TaskStates: {
        haproxy: {
          Events: [
            { Type: "Received", DisplayMessage: "" },
            { Type: "Setup Failure", DisplayMessage: 'pre-run hook "identity" failed: Permission denied' },
          ],
        },
      },
    });
  }

  answer = (request: Request): Answer => {
    if (this.errorStatusByMethod[request.method])
      return { status: this.errorStatusByMethod[request.method], body: "refused" };
    if (request.query.get("namespace") !== "gvfx") return { status: 403 };
    if (request.path === "/v1/nodes")
      return { status: 200, body: [...this.nodes].map(([name, node]) => ({ ID: name, Name: name, ...node })) };
    if (!this.job || !request.path.startsWith(`/v1/job/${this.job.ID}`)) return { status: 404 };
    if (request.path.endsWith("/allocations")) return { status: 200, body: this.allocations };
    if (!request.path.endsWith("/evaluate")) return { status: 200, body: this.job };
    const { JobID, EvalOptions } = JSON.parse(request.body) as {
      JobID: string;
      EvalOptions: { ForceReschedule: boolean };
    };
    if (request.method !== "POST" || JobID !== this.job.ID || !EvalOptions.ForceReschedule) return { status: 400 };
    this.evaluations.push(this.now());
    for (const [name, { Status, SchedulingEligibility }] of this.nodes)
      if (Status === "ready" && SchedulingEligibility === "eligible" && this.newest(name)?.ClientStatus !== "running")
        this.place(name);
    return { status: 200, body: { EvalID: "e" } };
  };
}

/**
 * Double of Nomad with one service job of two replicas. A failed deployment is never retried. Reverting to an identical
 * specification creates no new version, unless the current version is tagged.
 */
export class NomadServiceJob {
  stopped = false;
  readonly versions = [{ Version: 0, Stable: true, spec: "old", tag: undefined as string | undefined }];
  deployment = { ID: "d0", Status: "successful", StatusDescription: "", JobVersion: 0 };
  allocations: Allocation[] = [];
  nodes = [
    { ID: "server-1", Name: "server-1", Status: "ready", SchedulingEligibility: "eligible", Drain: false },
    { ID: "server-2", Name: "server-2", Status: "ready", SchedulingEligibility: "eligible", Drain: false },
  ];
  /** Whether newly placed allocations become healthy. */
  healthy = true;
  readonly actions: string[] = [];
  private index = 0;

  constructor() {
    this.place(["server-1", "server-2"]);
  }

  place(on: readonly string[]): void {
    for (const node of on)
      this.allocations.push({
        ID: `${String((this.index += 1)).padStart(8, "0")}-of-${node}`,
        Name: "gvfx-api.api[0]",
        NodeID: node,
        NodeName: node,
        DesiredStatus: "run",
        ClientStatus: this.healthy ? "running" : "failed",
        ClientDescription: this.healthy ? "" : "Vault: failed to derive vault token",
        CreateIndex: this.index,
      });
  }

  /** Registers a new job version, as a deploy or a revert does. */
  register(spec: string): void {
    const Version = this.versions[0].Version + 1;
    this.allocations = this.allocations.map((it) => ({ ...it, DesiredStatus: "stop", ClientStatus: "complete" }));
    this.place(["server-1", "server-2"]);
    this.versions.unshift({ Version, Stable: this.healthy, spec, tag: undefined });
    const Status = this.healthy ? "successful" : "failed";
    this.deployment = {
      ID: `d${Version}`,
      Status,
      StatusDescription: "Failed due to unhealthy allocations",
      JobVersion: Version,
    };
  }

  answer = ({ method, path, body }: Request): Answer => {
    if (path === "/v1/nodes") return { status: 200, body: this.nodes };
    const [, stopped] = /^\/v1\/allocation\/(.+)\/stop$/.exec(path) ?? [];
    if (stopped) {
      this.actions.push(`stop ${stopped}`);
      Object.assign(
        this.allocations.find(({ ID }) => ID === stopped)!,
        { DesiredStatus: "stop", ClientStatus: "complete" },
      );
      const running = this.allocations
        .filter(({ ClientStatus }) => ClientStatus === "running")
        .map(({ NodeID }) => NodeID);
      this.place([this.nodes.find(({ ID, Status }) => Status === "ready" && !running.includes(ID))?.ID ?? running[0]]);
      return { status: 200, body: {} };
    }
    const what = path.replace("/v1/job/gvfx-api", "");
    const [present] = this.versions;
    if (what === "")
      return {
        status: 200,
        body: {
          ID: "gvfx-api",
          Type: "service",
          Stop: this.stopped,
          Version: present.Version,
          TaskGroups: [{ Name: "api", Count: 2 }],
        },
      };
    if (what === "/deployment") return { status: 200, body: this.deployment };
    if (what === "/allocations") return { status: 200, body: this.allocations };
    if (what === "/versions") return { status: 200, body: { Versions: this.versions } };
    if (what.endsWith("/tag")) {
      const name = what.split("/")[2];
      const tagged = this.versions.find(({ tag }) => tag === name);
      if (method === "DELETE") {
        if (tagged) tagged.tag = undefined;
        return { status: tagged ? 200 : 500, body: {} };
      }
      if (tagged) return { status: 500, body: "tag exists on a different version" };
      this.versions.find(({ Version }) => Version === (JSON.parse(body) as { Version: number }).Version)!.tag = name;
      return { status: 200, body: {} };
    }
    if (what !== "/revert") return { status: 404 };
    const { JobVersion, EnforcePriorVersion } = JSON.parse(body) as { JobVersion: number; EnforcePriorVersion: number };
    this.actions.push(`revert ${EnforcePriorVersion} to ${JobVersion}`);
    if (EnforcePriorVersion !== present.Version) return { status: 500, body: "enforcing version" };
    const wanted = this.versions.find(({ Version }) => Version === JobVersion)!;
    if (wanted.spec !== present.spec || wanted.tag !== present.tag) this.register(wanted.spec);
    return { status: 200, body: {} };
  };
}

/** Double of the app's API. Like the real API, it returns status 200 with empty results when its store fails. */
export class Api {
  unhealthy = false;
  storeFails = false;
  runs: object[] = [];
  retries: object[] = [];
  /** Timestamps of the data source monitor's passes. Each status request consumes one. */
  monitorPasses: number[] = [];

  answer = (request: Request): Answer => {
    if (this.unhealthy) return { status: 503, body: { error: "down" } };
    if (request.path === "/health") return { status: 200, body: { status: "ok" } };
    if (request.headers.authorization !== `Bearer ${TOKENS.API_TOKEN}`)
      return { status: 401, body: { error: "Unauthorized" } };
    if (request.path === "/data-sources/status")
      return {
        status: 200,
        body: this.storeFails
          ? []
          : [
              {
                pair: "BTC-USDT",
                source_type: "bingx_trades",
                enabled: true,
                status: "ok",
                last_seen_at: new Date().toISOString(),
                freshness_threshold_seconds: 120,
              },
              ...this.monitorPasses.splice(0, 1).map((at) => ({ source_type: "trades", updated_at: new Date(at) })),
            ],
      };
    if (request.path === "/ops/ingestion/runs")
      return {
        status: 200,
        body: { data: this.storeFails || request.query.get("page") !== "1" ? [] : this.runs, total: 0 },
      };
    if (request.path === "/agents/gold-rl-agent/runs") return { status: 200, body: [] };
    if (request.path === "/ops/retry-queue") return { status: 200, body: this.storeFails ? [] : this.retries };
    return { status: 404 };
  };
}

export const TOKENS = {
  API_TOKEN: "api-token-of-the-test",
  ALERT_TOKEN: "alert-token-of-the-test",
  NOMAD_TOKEN: "nomad-token-of-the-test",
  CONSUL_HTTP_TOKEN: "consul-token-of-the-test",
};
export const KEYS = kvPaths("gvfx");
