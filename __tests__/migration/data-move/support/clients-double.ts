/**
 * The legacy host, both Convexes and Consul in memory. Every call can be the one at which the operator's machine dies.
 */
import type { MissingSafeguard } from "../../../../environments/safeguards";
import type { SqliteExportPlan } from "../../../../migration/convex/sqlite-export";
import { createHash } from "node:crypto";
import { TIMESCALE_URL_VARIABLE, POSTGRES_STORAGE_ENV_FLAGS } from "../../../../scripts/systems/legacy/variables";
import { formatKillSwitchReason, isKillSwitchLatched } from "../../../../runtime/guardian/halt-record";
import { isVariableSetInEnvFile } from "../../../../migration/data-move/env-file";
import type { DataMoveSettings } from "../../../../migration/data-move/step";
import type { Clock, ConvexAdminClient, DataMoveClients, LegacyOrder } from "../../../../migration/data-move/clients";
import {
  type KillSwitchSetting,
  type LivePosition,
  TradingDatabaseUnavailable,
} from "../../../../migration/systems/legacy-api";
import type { DatabaseWriterProcess } from "../../../../scripts/systems/legacy/types";
import type { SnapshotValidationReport, TableDiff } from "../../../../migration/snapshot/types";
import { Duration, Size } from "../../../../contracts/units";
import { environment as example } from "../../../jobs/support/example-environment";
import { StorageDouble } from "../../../data/convex/support/storage-double";
import { claimsIn, MemoryKv } from "../../../procedure/support/memory-kv";
import { startState, type ConvexState, type Rows, type State } from "./fake-state";

export const OLD_URL = "http://127.0.0.1:3210";
export const NEW_URL = "http://100.64.0.11:3210";

/** Where the env file of `startState` differs from the example's settings. */
export const ACCEPTED_DIFFERENCES = ["LAST", "MARKET_GOLD_PAIRS"];

export const SETTINGS: DataMoveSettings = {
  convexUrl: NEW_URL,
  envFiles: ["backend/.env", ".env.local"],
  room: Size.parse("1GiB"),
  ordersWithin: Duration.parse("30s"),
  quietFor: Duration.parse("5s"),
  writesWithin: Duration.parse("60s"),
  criticalTables: ["trades"],
  sourceUrl: "http://100.64.0.31:3210",
  hostAddress: "100.64.0.31",
  apiStartsAlone: true,
  switchesOn: [],
  platform: { ...example, legacy: { acceptedDifferences: ACCEPTED_DIFFERENCES } },
  commands: {
    move: "gvfx data move",
    resume: "gvfx data move --resume",
    undo: "gvfx data move undo",
    resumeTrading: "gvfx trading resume",
    giveBack: "gvfx lease give legacy",
    trafficBack: "consul kv put gvfx/traffic legacy",
    import: (side, file) => `gvfx data import ${file} --to ${side}`,
    adminKey: "gvfx data admin-key",
  },
};

/** Thrown when the operator's machine dies during an operation. */
export class Killed extends Error {}

export class ClientsDouble implements DataMoveClients {
  readonly calls: string[] = [];
  readonly said: string[] = [];
  /** Files of the operator's machine. */
  readonly disk = new Map<string, Rows>();
  readonly clients: DataMoveClients;
  /** Variables that systemd or a shell passed to the processes, in addition to their env files. */
  readonly processVariables: Record<string, string> = {};
  /** Ids of completed imports. */
  readonly imports: Record<"legacy" | "nomad", string[]> = { legacy: ["i0"], nomad: [] };
  /** Planted defects. */
  faults: {
    hostSeesOther?: boolean;
    changedInPlace?: boolean;
    importLoses?: string;
    importChanges?: string;
    exportDamaged?: boolean;
    foreignWrites?: boolean;
    comesBack?: DatabaseWriterProcess;
    workerWritesNothing?: boolean;
    ordersStay?: boolean;
    otherPid?: DatabaseWriterProcess;
    stranger?: DatabaseWriterProcess;
    hidesEnvironment?: boolean;
    unready?: string[];
    unwritableKeys?: string[];
    leftBehind?: string[];
    startsWithOldUrl?: boolean;
    tradingImpossible?: string;
    editedMeanwhile?: boolean;
  } = {};
  free = 2 ** 40;
  reachable = true;
  positions: LivePosition[] = [];
  /** Each of the `openOrders`. */
  order: LegacyOrder = {
    tradeId: "trade-9",
    kind: "entry",
    symbol: "XAUTUSDT",
    side: "long",
    size: 1,
    clientOrderId: "c9",
    ageMs: 1_000,
    stage: "accepted",
  };
  hasChangeLog = false;
  /** Set to put legacy's Convex on SQLite. */
  sqlite: SqliteExportPlan | undefined;
  /** The number of the call at which the operator's machine dies, and whether that call takes effect first. */
  killAt: { call: number; after: boolean } | undefined;
  /** While true, no call or write has any effect, so the code's error handling leaves no trace. */
  dead = false;
  private time = Date.parse("2026-02-01T12:00:00Z");
  readonly host: DataMoveClients["host"];
  readonly api: DataMoveClients["api"];
  readonly trades: DataMoveClients["trades"];
  readonly source: ConvexAdminClient;
  readonly target: ConvexAdminClient;
  readonly snapshots: DataMoveClients["snapshots"];
  /** The nodes' disks and backups. */
  readonly nodes = new StorageDouble(() => {
    Object.assign(this.state.target, { rows: {}, variables: {}, functions: undefined });
    this.imports.nomad = [];
  });
  readonly storage: DataMoveClients["storage"] = this.mortal("storage", this.nodes);
  readonly keys: DataMoveClients["keys"];
  readonly app: DataMoveClients["app"];
  timescale: DataMoveClients["timescale"];
  readonly clock: Clock;

  constructor(readonly state: State = startState()) {
    this.clients = this;
    this.clock = {
      now: () => new Date(this.time),
      wait: async (ms, signal) => {
        signal.throwIfAborted();
        this.tick(ms);
      },
    };
    this.host = this.mortal("host", {
      inspect: async () => ({
        writers: { worker: this.writer("worker"), api: this.writer("api") },
        freeBytes: this.free,
      }),
      checkReadiness: async () => this.faults.unready ?? [],
      reaches: async () => this.reachable,
      readFile: async (path) =>
        path in state.files ? { text: state.files[path], sha256: sha(state.files[path]) } : undefined,
      replaceFile: async (path, text, { expected, backup }) => {
        if (sha(state.files[path]) !== expected) throw new Error("changed meanwhile");
        if (backup !== undefined && !(backup in state.files)) state.files[backup] = state.files[path];
        state.files[path] = text;
      },
      envValues: async (path, keys) =>
        Object.fromEntries(
          keys.flatMap((key) =>
            isVariableSetInEnvFile(state.files[path] ?? "", key) ? [[key, this.envValue(path, key)!]] : [],
          ),
        ),
      stop: async (writer) => void (this.faults.comesBack === writer || (state.running[writer] = false)),
      start: async (writers) => {
        for (const writer of writers) state.running[writer] = true;
      },
    });
    this.api = this.mortal("api", {
      healthy: async () => {
        if (!state.running.api) throw new Error("connection refused");
      },
      agents: async () => {
        this.mustTrade();
        return ["gold-rl-agent"];
      },
      killSwitch: async () => {
        this.mustTrade();
        return this.convexOfApi().killSwitch;
      },
      setKillSwitch: async (_, to) => {
        this.mustRun();
        this.convexOfApi().killSwitch = { ...to };
      },
      reconcile: async () => {
        this.mustRun();
        const checked = state.openOrders;
        if (!this.faults.ordersStay) state.openOrders = 0;
        return { checked, errors: 0 };
      },
      livePositions: async () => this.positions,
    });
    this.trades = this.mortal("trades", {
      pendingOrders: async () => Array.from({ length: state.openOrders }, () => this.order),
      enableKillSwitch: async (halt, url) => {
        const isPlatform = url !== undefined || this.envValue("backend/.env", "CONVEX_URL") === NEW_URL;
        const database = this.switches[isPlatform ? "nomad" : "legacy"];
        if (!isKillSwitchLatched(database.killSwitch))
          database.killSwitch = { enabled: true, reason: formatKillSwitchReason(halt) };
      },
    });
    this.source = this.convex("legacy", state.source);
    this.target = this.convex("nomad", state.target);
    this.snapshots = this.mortal("snapshots", {
      validate: async (file) => this.report(file),
      diff: async (a, b) => diff(this.disk.get(a)!, this.disk.get(b)!),
      reduce: async (from, to, emptied) =>
        void this.disk.set(
          to,
          Object.fromEntries(Object.entries(this.disk.get(from)!).filter(([table]) => !emptied.includes(table))),
        ),
      freeBytes: async () => this.free,
    });
    const consul = new MemoryKv({
      get value() {
        return state.lock;
      },
      set value(text) {
        state.lock = text;
      },
    });
    this.keys = this.mortal("keys", {
      unwritable: async () => this.faults.unwritableKeys ?? [],
      owners: async () => ({ ...state.owners }),
      halt: async () => state.halt,
      setHalt: async (wanted) => (state.halt ??= wanted),
      evidence: async () => ({ ...state.evidence }),
      setEvidence: async (evidence) => void (state.evidence = { ...evidence }),
      hold: (move) => claimsIn(this.mortal("consul", consul), "anna@laptop-a").take("data-move", move),
      end: (move) => claimsIn(consul).end(move),
    });
    this.app = this.mortal("app", { name: "abc of git", check: async () => undefined, place: async () => undefined });
  }

  /** Adds the database of TIMESCALE_URL, as if the environment named it. */
  withTimescale(): this {
    const { timescale } = this.state;
    this.timescale = this.mortal("timescale", {
      targetUrl: async () => "postgres://app:pw@100.64.0.11:5432/gvfx",
      check: async (replace: boolean) =>
        replace || Object.keys(timescale.target).length === 0
          ? []
          : ["the platform's database has rows already: --replace-everything"],
      leftBehind: async () => this.faults.leftBehind ?? [],
      bytes: async () => JSON.stringify(timescale.source).length,
      copy: async () => {
        for (const table of Object.keys(timescale.target)) delete timescale.target[table];
        Object.assign(timescale.target, structuredClone(timescale.source));
      },
      fingerprint: async (side: "legacy" | "nomad") =>
        new Map(
          Object.entries(side === "legacy" ? timescale.source : timescale.target).map(([table, rows]) => [
            table,
            { rows: rows.length, hash: sha(rows.join()) },
          ]),
        ),
      keep: async (name: string) => {
        this.disk.set(name, structuredClone(timescale.target));
        return `/home/trader/${name}`;
      },
      bringBack: async (name: string) => void Object.assign(timescale.target, structuredClone(this.disk.get(name))),
      clear: async () => {
        for (const table of Object.keys(timescale.target)) delete timescale.target[table];
      },
    });
    return this;
  }

  /** Returns the imports that the legacy host sees. A fault can make the name resolve to a different Convex there. */
  async importsFromHost(): Promise<readonly string[]> {
    if (this.dead) throw new Killed();
    return this.faults.hostSeesOther ? ["i9"] : [...this.imports.nomad];
  }

  /** The safeguards that the environment lacks. */
  lacking: MissingSafeguard[] = [];

  async missingSafeguards(): Promise<readonly MissingSafeguard[]> {
    return this.lacking;
  }

  async announce(message: string): Promise<string | undefined> {
    this.said.push(message);
    return undefined;
  }

  /**
   * Returns the state that an operator would inspect afterwards: everything except the functions, which stay deployed.
   */
  essence(): unknown {
    const { target, ...rest } = this.state;
    const files = Object.fromEntries(Object.entries(rest.files).filter(([path]) => !path.includes(".before-move-")));
    return structuredClone({
      ...rest,
      files,
      openOrders: 0,
      target: { rows: target.rows, variables: target.variables },
      killSwitch: {
        source: this.switches.legacy,
        target: this.state.target.rows.trades ? this.switches.nomad : undefined,
      },
    });
  }

  readonly switches: Record<"legacy" | "nomad", { killSwitch: KillSwitchSetting }> = {
    legacy: { killSwitch: { enabled: false, reason: null } },
    nomad: { killSwitch: { enabled: false, reason: null } },
  };

  /** Returns the Convex that the API uses, which stores the kill switch. */
  private convexOfApi(): { killSwitch: KillSwitchSetting } {
    this.mustRun();
    return this.envValue("backend/.env", "CONVEX_URL") === NEW_URL ? this.switches.nomad : this.switches.legacy;
  }

  private mustRun(): void {
    if (!this.state.running.api) throw new Error("connection refused");
  }

  private mustTrade(): void {
    this.mustRun();
    if (this.faults.tradingImpossible) throw new TradingDatabaseUnavailable(this.faults.tradingImpossible);
  }

  private envValue(path: string, key: string): string | undefined {
    return new RegExp(`^(?:export )?${key}='?([^'\\r\\n]*)`, "m").exec(this.state.files[path] ?? "")?.[1];
  }

  private writer(
    name: DatabaseWriterProcess,
  ): DataMoveClients["host"] extends { inspect(): Promise<infer S> }
    ? S extends { writers: Readonly<Record<DatabaseWriterProcess, infer W>> }
      ? W
      : never
    : never {
    const program = `bun run /home/trader/backend/src/${name === "api" ? "api/server.ts" : "jobs/worker.ts"}`;
    const running = this.state.running[name];
    return {
      running: running
        ? { pid: name === "api" ? 11 : 12, args: this.faults.otherPid === name ? "sleep 600" : program }
        : undefined,
      ours: this.faults.otherPid !== name,
      convexUrl:
        running && !this.faults.hidesEnvironment
          ? this.faults.startsWithOldUrl
            ? OLD_URL
            : this.envValue("backend/.env", "CONVEX_URL")
          : undefined,
      variables: running ? { ...this.fromFiles(), ...this.processVariables } : {},
      foreign: this.faults.stranger === name ? [{ pid: 99, args: program }] : [],
    } as never;
  }

  /** Returns the Timescale variables that an inspection reads, as the app's scripts source them from the env files. */
  private fromFiles(): Record<string, string> {
    return Object.fromEntries(
      [...SETTINGS.envFiles].reverse().flatMap((path) =>
        [TIMESCALE_URL_VARIABLE, ...POSTGRES_STORAGE_ENV_FLAGS].flatMap((key) => {
          const value = this.envValue(path, key);
          return value ? [[key, value] as const] : [];
        }),
      ),
    );
  }

  private convex(side: "legacy" | "nomad", state: ConvexState): ConvexAdminClient {
    const rowsOf = (): Rows => state.rows;
    return this.mortal(side, {
      side,
      address: side === "legacy" ? "http://legacy" : "http://nomad",
      answers: async () => undefined,
      counts: async () =>
        new Map(
          Object.entries(rowsOf())
            .filter(([table]) => !table.startsWith("_"))
            .map(([table, rows]) => [table, rows.length]),
        ),
      size: async () => ({
        convexBytes: JSON.stringify(rowsOf()).length,
        fileBytes: 0,
        documents: 4,
        indexEntries: 12,
      }),
      sqliteExport: async () => (side === "legacy" ? this.sqlite : undefined),
      markWrites: async () => (this.hasChangeLog ? { cursor: JSON.stringify(rowsOf()), files: "" } : undefined),
      writtenSince: async ({ cursor }) =>
        this.hasChangeLog ? diff(JSON.parse(cursor) as Rows, rowsOf()).map(({ table }) => table) : undefined,
      imports: async () => [...this.imports[side]],
      newestRun: async () =>
        (rowsOf().ingestion_runs ?? [])
          .map((run) => run.split(" ")[0])
          .sort()
          .at(-1),
      environment: async () => new Map(Object.entries(state.variables)),
      setVariable: async (name, value) => void (state.variables[name] = value),
      removeVariable: async (name) => void delete state.variables[name],
      exportTo: async (file) => {
        if (this.faults.changedInPlace && file.endsWith("legacy-again.zip")) rowsOf().trades[0] += " filled";
        this.disk.set(file, structuredClone(rowsOf()));
      },
      importFrom: async (file) => {
        this.imports[side].push(`i${this.imports[side].length + 1}`);
        replace(state, this.disk.get(file)!, side === "nomad" && file.endsWith("legacy.zip") ? this.faults : {});
        if (side === "nomad" && file.endsWith("legacy.zip"))
          this.switches.nomad.killSwitch = { ...this.switches.legacy.killSwitch };
      },
      deploy: async () => void (state.functions = "v2"),
      closeRuns: async () => {
        const running = rowsOf().ingestion_runs?.filter((run) => run.endsWith("running")) ?? [];
        state.rows.ingestion_runs = (rowsOf().ingestion_runs ?? []).map((run) => run.replace(/running$/, "failed"));
        return running.length;
      },
      compare: async () => [],
    });
  }

  private report(file: string): SnapshotValidationReport {
    const rows = this.disk.get(file)!;
    const { _storage: files, ...tables } = rows;
    return {
      path: file,
      bytes: JSON.stringify(rows).length,
      sha256: sha(JSON.stringify(rows)),
      tables: Object.entries(tables).map(([name, lines]) => ({
        name,
        documents: lines.length,
        bytes: lines.join().length,
        digest: sha(lines.join()),
      })),
      files: { count: files?.length ?? 0, bytes: 1, digest: "f" },
      problems:
        this.faults.exportDamaged && /(legacy|given-up)\.zip$/.test(file)
          ? [{ place: "trades/documents.jsonl line 2", what: "its CRC is wrong", fix: "Export again." }]
          : [],
    };
  }

  /** Advances time. A running worker starts a run each minute in its Convex, and an overlooked writer also writes. */
  private tick(ms: number): void {
    this.time += ms;
    const { state } = this;
    if (this.faults.foreignWrites) state.source.rows.trades.push(`t${this.time}`);
    if (!state.running.worker || this.faults.workerWritesNothing) return;
    const rows = this.envValue("backend/.env", "CONVEX_URL") === NEW_URL ? state.target.rows : state.source.rows;
    (rows.ingestion_runs ??= []).push(`${new Date(this.time).toISOString()} done`);
  }

  private die(): never {
    this.dead = true;
    throw new Killed();
  }

  private mortal<T extends object>(name: string, target: T): T {
    return new Proxy(target, {
      get: (object, key) => {
        const value = (object as Record<PropertyKey, unknown>)[key];
        if (typeof value !== "function") return value;
        return async (...args: unknown[]) => {
          if (this.dead) throw new Killed();
          this.calls.push(`${name}.${String(key)}`);
          const dies = this.killAt?.call === this.calls.length ? this.killAt : undefined;
          if (dies && !dies.after) this.die();
          const result: unknown = await (value as (...args: unknown[]) => unknown).apply(object, args);
          if (dies) this.die();
          return result;
        };
      },
    });
  }
}

const sha = (text: string): string => createHash("sha256").update(text).digest("hex");

function replace(state: ConvexState, rows: Rows, { importLoses, importChanges }: ClientsDouble["faults"]): void {
  state.rows = structuredClone(rows);
  if (importLoses !== undefined) state.rows[importLoses]?.pop();
  if (importChanges !== undefined) state.rows[importChanges][0] += ".0";
}

function diff(a: Rows, b: Rows): TableDiff[] {
  return [...new Set([...Object.keys(a), ...Object.keys(b)])].flatMap((table) => {
    const [one, other] = [a[table] ?? [], b[table] ?? []];
    const removed = one.filter((row) => !other.includes(row));
    const added = other.filter((row) => !one.includes(row));
    const changed = Math.min(removed.length, added.length);
    return removed.length + added.length === 0
      ? []
      : [
          {
            table,
            added: added.length - changed,
            removed: removed.length - changed,
            changed,
            samples: [{ id: one[0], kind: "changed" as const }],
          },
        ];
  });
}
