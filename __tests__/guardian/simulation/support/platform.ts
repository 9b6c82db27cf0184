/** A double of everything that the guardian reads and writes, with a switch for each fault. */
import { BACKUP_STATUS_VARIABLE } from "../../../../contracts/backup";
import { REHEARSAL_STATUS_VARIABLE } from "../../../../contracts/backup-rehearsal";
import { STREAM_STATUS_VARIABLE } from "../../../../contracts/backup-stream";
import { DISK_USAGE_VARIABLE } from "../../../../contracts/disk-usage";
import { POSITIONS_PATH } from "../../../../contracts/positions";
import { GatewayRolloutDouble } from "../../support/gateway-rollout";
import { ConsulKvDouble } from "../../../consul/support/kv-double";
import { KEYS, type Answer, type Items } from "../../support/doubles";
import type { ServiceDouble } from "./service";
import type { SimulatedClock, SimulatedRequest } from "./process";

/** Nomad's limit for the keys and values of one variable. */
const MAX_VARIABLE_BYTES = 65_536;
const ok = (body: unknown): Answer => ({ status: 200, body });
const iso = (at: number) => new Date(at).toISOString();

export class PlatformDouble {
  readonly faults = new Set<string>();
  readonly variables = new Map<string, Items>();
  readonly kv = new ConsulKvDouble({ [KEYS.workerOwner]: "nomad", [KEYS.traffic]: "nomad" });
  /** Sizes of XAUT-USDT: the app's long, and the exchange's long and short while their faults are on. */
  sizes = { app: 5, long: 5.01, short: 50 };
  /** The error of the backup's last run, or of the trim job. */
  cause = "the disk is full";
  /** The worker's problems, by ID. */
  problems: Record<string, string> = {};
  readonly gateway = new GatewayRolloutDouble();
  readonly services: ServiceDouble[] = [];
  stateWrites = 0;
  private dataAt: number;
  private silentSince: string | undefined;

  constructor(
    private readonly clock: SimulatedClock,
    private readonly nodes: readonly { name: string; tailnetAddress: string }[],
  ) {
    this.dataAt = clock.now;
  }

  has(...faults: string[]): boolean {
    return faults.some((fault) => this.faults.has(fault));
  }

  answer({ method, url, body }: SimulatedRequest): Answer | Error | undefined {
    const [, , host, ...rest] = url.split("/");
    const target = `/${rest.join("/")}`;
    const [path] = target.split("?");
    if (host === "consul" && this.has("revoked-token")) return { status: 403 };
    if (host === "nomad" && this.has("removed-socket"))
      return Object.assign(new Error("connect ENOENT /secrets/api.sock"), { code: "ENOENT" });
    if (host === "consul") return this.has("consul") ? undefined : this.answerConsul(method, target, body);
    if (host === "nomad") return this.has("nomad") ? { status: 500 } : this.answerNomad(method, target, body);
    if (host.endsWith(":1")) return this.has("api") ? undefined : this.answerReplica(path);
    const node = this.nodes.find(({ tailnetAddress }) => host === `${tailnetAddress}:4646`);
    if (node) return this.has(`node:${node.name}`) ? undefined : ok({});
    const service = /^gvfx-([\w-]+)\.service/.exec(host)?.[1];
    if (!service) return this.has(path.startsWith("/v1/sys") ? "vault" : "legacy") ? undefined : ok({});
    // Services are found through Consul's DNS.
    if (this.has("consul", service)) return undefined;
    if (service === "convex") return ok({ status: "success", value: { data: [] } });
    return service === "api" ? this.answerApi(path) : ok({});
  }

  private answerConsul(method: string, path: string, body: string): Answer {
    if (path.startsWith("/v1/health/service/")) return this.answerService(path);
    if (path.startsWith("/v1/health/node/")) return this.answerNodeChecks(path.slice("/v1/health/node/".length));
    const { now } = this.clock;
    this.kv.set(KEYS.workerLease, "", this.has("worker") ? undefined : "7d1f");
    const claim = { kind: "restore", by: "operator", run: "r", beat: now, downtime: { until: "2100-01-01" } };
    this.kv.set(KEYS.claims, this.has("downtime") ? JSON.stringify([claim]) : "[]");
    return this.kv.answer({ method, path, body });
  }

  private answerService(path: string): Answer {
    return this.services.map((service) => service.answer(path)).find(Boolean) ?? { status: 404 };
  }

  private answerNodeChecks(node: string): Answer {
    const check = (CheckID: string, ...faults: string[]) => ({
      CheckID,
      Status: this.has(...faults) ? "critical" : "passing",
    });
    const guard = this.has(`no-port-guard:${node}`) ? [] : [check("service:gvfx-port-guard", `port-guard:${node}`)];
    return ok([check("serfHealth", `node:${node}`, `agent:${node}`), ...guard]);
  }

  private answerApi(path: string): Answer {
    const { now } = this.clock;
    if (path === "/health") return ok({});
    if (this.has("postgres")) return { status: 500 };
    if (!this.has("worker", "exchange", "convex")) this.dataAt = now;
    if (path === "/data-sources/status")
      return ok([{ source_type: "bingx_orderbook", last_seen_at: iso(this.dataAt), freshness_threshold_seconds: 60 }]);
    if (path === "/agent/config") return ok({ id: "c", kill_switch: this.has("kill-switch") });
    if (path === "/ops/audit") return ok([{ action: "rl_agent.start", resource_id: "r1", created_at: iso(0) }]);
    const status = this.has("agent") ? "paused" : "running";
    if (path.endsWith("-agent/runs"))
      return ok([{ id: "r1", pair: "XAUTUSDT", mode: "live", status, updated_at: iso(1) }]);
    return ok(path === "/ops/ingestion/runs" ? { data: [] } : []);
  }

  /** One allocation stands for both the API and the worker. */
  private answerReplica(path: string): Answer {
    const { now } = this.clock;
    const position = (side: string, size: number) => ({ symbol: "XAUT-USDT", side, size });
    if (path === POSITIONS_PATH) {
      const books = { isLive: true, positions: [position("long", this.sizes.app)], orders: [] };
      const short = this.has("short") ? [position("short", this.sizes.short)] : [];
      const positions = [position("long", this.sizes[this.has("long") ? "long" : "app"]), ...short];
      const exchange = this.has("key") ? { error: "rejected", rejected: "key" } : { positions, isOneWay: false };
      return ok({ hasKey: true, at: now, exchange, app: this.has("postgres") ? { error: "down" } : [books, books] });
    }
    const differing = ["BTC-USDT", "ETH-USDT"]
      .filter((pair) => this.has(`candles:${pair}`))
      .map((pair) => `${pair} 1h`);
    const comparison = { at: now, validUntil: now + 900_000, rows: 9, differing };
    const marketData = this.has("worker") ? undefined : { startedAt: 0, missing: [], isPaused: false, comparison };
    return ok({ held: [], dropped: [], acquiring: [], problems: this.problems, marketData });
  }

  private answerNomad(method: string, target: string, body: string): Answer {
    const [path] = target.split("?");
    if (path.startsWith("/v1/var/")) return this.answerVariable(method, path.slice("/v1/var/".length), body);
    if (path === "/v1/nodes")
      return ok(
        this.nodes.map(({ name }) => ({ ID: name, Name: name, Status: this.has(`node:${name}`) ? "down" : "ready" })),
      );
    if (path.startsWith("/v1/job/gvfx-gateway")) {
      const gateway = this.has("outdated-gateway") ? new GatewayRolloutDouble().leaveOutdated() : this.gateway;
      return gateway.answer(path);
    }
    if (path.startsWith("/v1/job/gvfx-svc-")) return this.answerService(path);
    if (path !== "/v1/allocations") return { status: 404 };
    if (!target.includes("resources=true")) {
      const failed = this.has("rehearsal-run");
      const run = { Failed: failed, Events: [{ Type: "Driver Failure", DisplayMessage: this.cause }] };
      const JobID = "gvfx-backup-rehearsal/periodic-1";
      return ok([{ JobID, NodeName: "server-2", ClientStatus: failed ? "failed" : "complete", TaskStates: { run } }]);
    }
    const AllocatedResources = { Shared: { Ports: [{ HostIP: "127.0.0.1", Value: 1 }] } };
    return ok([
      {
        ID: "a",
        NodeName: "server-1",
        ClientStatus: "running",
        TaskStates: { api: { State: "running" } },
        AllocatedResources,
      },
    ]);
  }

  private answerVariable(method: string, path: string, body: string): Answer {
    if (method === "GET") {
      const Items = this.readBackupReport(path) ?? this.variables.get(path);
      return Items ? ok({ Items }) : { status: 404 };
    }
    const { Items } = JSON.parse(body) as { Items: Items };
    if (Buffer.byteLength(Object.entries(Items).flat().join("")) > MAX_VARIABLE_BYTES) return { status: 400 };
    if (path.endsWith("/incidents")) this.stateWrites += 1;
    this.variables.set(path, Items);
    return ok({});
  }

  /** The backup shares the guardian's node, and so its wall clock. */
  private readBackupReport(path: string): Items | undefined {
    const at = this.clock.now + this.clock.skewMs;
    const [now, longAgo] = [iso(at), iso(at - 86_400_000)];
    if (path === BACKUP_STATUS_VARIABLE) {
      const recoveryPoint = this.has("late-backup") ? longAgo : now;
      const failure = this.has("backup-run") && { lastSuccess: longAgo, lastFailure: now, failure: this.cause };
      return { recoveryPoint, copied: now, lastSuccess: now, ...failure };
    }
    if (path === STREAM_STATUS_VARIABLE) {
      const lag = this.has("lag") && { until: longAgo, late: "the newest recovery point is 86400 s old" };
      // The last report of a silent stream does not change.
      this.silentSince = this.has("stream") ? (this.silentSince ?? longAgo) : undefined;
      return { reportedAt: this.silentSince ?? now, until: now, base: "b", ...lag };
    }
    if (path === REHEARSAL_STATUS_VARIABLE) return { localLastSuccess: now, s3LastSuccess: now };
    if (path !== DISK_USAGE_VARIABLE) return undefined;
    const disk = (node: string, freeBytes: number) =>
      JSON.stringify({ node, measuredAt: now, totalBytes: 2 ** 40, freeBytes, peaks: [] });
    return { data: disk("server-1", 2 ** 39), backup: disk("server-2", this.has("volume") ? 1 : 2 ** 39) };
  }
}
