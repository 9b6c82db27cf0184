/** `gvfx status`: conclusions from the observations. The real connections are tested in the lab (__tests__/e2e). */
import { kvPaths } from "../../../contracts/kv";
import type { MarketDataReport } from "../../../contracts/market-data-report";
import { Duration } from "../../../contracts/units";
import { parseEnvironment } from "../../../environments/parse";
import { colocated } from "../../environments/support/colocated";
import { statusCommand, formatPlatformStatus } from "../../../scripts/health/status/command";
import { createPlatformStatusClients } from "../../../scripts/health/status/sources";
import { MissingCredential } from "../../../scripts/systems/credentials";
import { connect, createCommandHints } from "../../../scripts/systems/connect";
import { observePlatform, tryQuery } from "../../../scripts/health/status/observation";
import type { ObservedJob } from "../../../scripts/health/status/report";
import { assembleStatus } from "../../../scripts/health/status/status";
import type { PlatformStatus } from "../../../scripts/health/status/platform-status";
import { readReleaseStatus } from "../../../scripts/health/status/release";
import { readProceduresInProgress } from "../../../scripts/health/status/claims";
import { claimsIn, KEY, MemoryKv } from "../../procedure/support/memory-kv";
import { Operator } from "../../worker/support/operator";
import { parsed } from "../../command/support/parsed";
import { expectTranscript, type Said } from "../../command/support/transcript";
import { HALTED, WITHOUT_KILL_SWITCH } from "../../trading/support/observed";
import { environment } from "../../jobs/support/example-environment";
import { backup, before, certificate, help, leaseWith, NOW, platform, recovery, status } from "./support/observed";

test("a healthy platform has no problems, even for a token that cannot see Consul's servers", () => {
  expect(status()).toMatchObject({ problems: [], unchecked: [] });
});

const page = (id: string, summary: string) => ({ id, severity: "critical", summary, conditions: {} });
const STALE_FEEDS = page(
  "measured:FeedsSilent",
  "Stale feeds while the worker is running: funding of BTC-USDT. gvfx data coverage",
);
const comparison = { at: +NOW - 130_000, validUntil: +NOW + 300_000, rows: 84, differing: [] };
const withReport = (change: Partial<MarketDataReport>) => ({
  marketData: { value: { startedAt: +NOW - 3_600_000, missing: [], isPaused: false, comparison, ...change } },
});

test.each([
  [STALE_FEEDS.summary, "gvfx data coverage"],
  ["It broke. Fix: mend it. See: the manual", "mend it. See: the manual"],
  ["An alert of a later version", help.log("gvfx-guardian")],
])("status lists any open alert as a problem, with advice: %s", (summary, advice) => {
  const pages = { value: [page("unknown", summary)] };
  expect(status({}, { pages })).toMatchObject({ pages, problems: [{ help: advice }] });
});

test("an open alert is listed as a separate problem only if status does not detect the same condition itself", () => {
  const report = withReport({ missing: ["listCandles in candles.ts"] });
  const late = { value: [{ ...backup, since: before(Duration.hours(3)) }] };
  const pages = {
    value: [
      page("outage:vault", "Vault cannot serve secrets"),
      page("late:backup", "the newest backup is 180 min old"),
      page("market-data:missing", `${status({}, report).problems[0].what}. Fix: gvfx release roll-back`),
    ],
  };
  const sealed = { vault: { value: { initialized: true, sealed: true } } };
  const own = status(sealed, { ...report, backup: late }).problems;
  expect(own).toHaveLength(3);
  expect(status(sealed, { ...report, backup: late, pages }).problems).toEqual(own);
  expect(status({}, { pages }).problems).toHaveLength(3);
});

test.each<[string, Partial<MarketDataReport>, string, number, number]>([
  ["a current result", {}, "equal", 0, 0],
  ["a difference", { comparison: { ...comparison, differing: ["BTC-USDT 1h"] } }, "differs", 1, 0],
  ["an expired result", { comparison: { ...comparison, validUntil: +NOW - 1 } }, "not-checked", 0, 1],
  ["an error after a result", { comparisonError: "banned" }, "not-checked", 0, 1],
  ["paused candles", { isPaused: true }, "not-checked", 0, 1],
  ["a new worker", { comparison: undefined, startedAt: +NOW - 179_000 }, "comparing", 0, 0],
  ["no result in three minutes", { comparison: undefined, startedAt: +NOW - 180_000 }, "not-checked", 0, 1],
])("status gives the expected market data verdict for %s", (_, change, verdict, problems, unchecked) => {
  const found = status({}, withReport(change));
  expect(found.marketData).toMatchObject({ value: { verdict } });
  expect([found.problems.length, found.unchecked.length]).toEqual([problems, unchecked]);
});

test("status shows a trading halt first, with its time and reason, and counts it as a problem only if the halt is incomplete (kill switch not set)", () => {
  const [complete, partial] = [HALTED, WITHOUT_KILL_SWITCH].map((trading) => status({}, { trading }));
  expect(formatPlatformStatus(complete).split("\n")[0]).toBe(
    "TRADING IS HALTED since 2026-11-26 03:00:00 UTC: bad fills",
  );
  expect([complete.problems, partial.problems]).toEqual([
    [],
    [{ what: expect.stringContaining("the kill switch"), help: "gvfx trading halt" }],
  ]);
});

test.each<[string, PlatformStatus, RegExp, string]>([
  [
    "the backup is late",
    status({}, { backup: { value: [{ ...backup, since: before(Duration.hours(3)) }] } }),
    /3 h .* 30 min/,
    "npm run gvfx -- why gvfx-backup",
  ],
  [
    "the backup is dated in the future",
    status({}, { backup: { value: [{ ...backup, since: new Date(+NOW + 600_000) }] } }),
    /newest backup.* future/,
    expect.stringContaining("clock"),
  ],
  [
    "there never was a backup",
    status({}, { backup: { value: [{ ...backup, since: undefined }] } }),
    /newest backup.* 30 min/,
    "npm run gvfx -- why gvfx-backup",
  ],
  [
    "a certificate ends soon",
    status({}, { ends: { value: [{ ...certificate, at: new Date(NOW.getTime() + Duration.days(9).milliseconds) }] } }),
    /server-1 .* 9 d/,
    "gvfx rotate certificates",
  ],
  [
    "a certificate has ended",
    status({}, { ends: { value: [{ ...certificate, at: before(Duration.hours(5)) }] } }),
    /server-1 .* 5 h/,
    "gvfx rotate certificates",
  ],
  [
    "Nomad has no leader",
    status({ nomad: { value: { servers: [], nodes: [], jobs: [] } } }),
    /Nomad/,
    "ssh -p 22 deploy@100.64.0.11 sudo journalctl --unit nomad --lines 100",
  ],
  [
    "Vault is sealed",
    status({ vault: { value: { initialized: true, sealed: true } } }),
    /Vault/,
    "docs/runbooks/vault-sealed.md",
  ],
])("reports a problem and its fix: %s", (_title, { problems }, what, command) => {
  expect(problems).toContainEqual(expect.objectContaining({ what: expect.stringMatching(what), help: command }));
});

test("when a task was killed for lack of memory and has restarted, status names the memory setting to raise", () => {
  const field = "resources.api.memoryMax";
  const kill = { job: "gvfx-api", task: "api", allocation: "a", node: "server-1", at: NOW.getTime(), field };
  const allocation = { id: "a", jobId: kill.job, group: "api", version: 0, node: kill.node, createdAt: 0, tasks: [] };
  const oomKills = [{ ...kill, confirmed: true, restarted: true }];
  const allocations = [{ ...allocation, desired: "run", status: "running", oomKills }];
  const jobs = [{ id: kill.job, job: undefined, allocations }];
  expect(formatPlatformStatus({ ...status(), nomad: { value: { servers: [], nodes: [], jobs } } })).toContain(field);
});

test("having no backup yet is a problem only once the first backup is due", () => {
  const problems = (firstDue: Date) =>
    status({}, { backup: { value: [{ ...backup, since: undefined, firstDue }] } }).problems;
  expect(problems(new Date(NOW.getTime() + 1))).toEqual([]);
  expect(problems(NOW)).toHaveLength(1);
});

describe("on three existing machines", () => {
  const env = parseEnvironment("production", colocated);
  const sources = createPlatformStatusClients(connect(env, { VAULT_CACERT: "/left/over/from/another/project" }));

  test("neither the text nor the JSON mentions Vault", () => {
    const { vault: _vault, ...withoutVault } = platform;
    const moments = {
      ...recovery,
      backup: { value: [backup] },
      feeds: { value: [] },
      ends: { value: [certificate] },
      claims: { value: [] },
      pages: { value: [] },
      marketData: { value: undefined },
    };
    const result = assembleStatus("production", withoutVault, createCommandHints(env), NOW, moments);
    expect([sources.vault, result.problems, result.unchecked]).toEqual([undefined, [], []]);
    expect(formatPlatformStatus(result) + JSON.stringify(result)).not.toMatch(/vault/i);
  });

  test("every node's Consul server is queried, over plain HTTP", () => {
    expect(sources.consul()).toHaveLength(3);
    expect(connect(env, {}).consul("anybody").addresses).toEqual(
      env.consul.servers.map((server) => `http://${server}:8500`),
    );
  });

  test("a Nomad client that the environment does not list is a problem, unless the platform was installed into an existing cluster", () => {
    const known = "value" in platform.nomad ? platform.nomad.value : undefined!;
    const nomad = { value: { ...known, nodes: [...known.nodes, { ...known.nodes[0], name: "laptop" }] } };
    const { otherClients } = sources.expected;
    expect(status({ nomad, expected: { ...platform.expected, otherClients } }).problems).toEqual([]);
    expect(status({ nomad }).problems).toHaveLength(1);
  });
});

test("jobs that are not deployed yet are reported as a single problem, and an undeployed gateway is not also reported as down", () => {
  const jobs = ["gvfx-gateway", "gvfx-api"].map((id) => ({ id, job: undefined, allocations: [] }));
  const nomad = { value: { ...("value" in platform.nomad ? platform.nomad.value : undefined!), jobs } };
  const gateways = [{ node: "server-1", problem: "connection refused" }];
  expect(status({ nomad, gateways }).problems).toMatchObject([
    { what: expect.stringContaining("gvfx-gateway, gvfx-api"), help: "npm run gvfx -- deploy" },
  ]);
});

test("status accepts the backup stream system job running on only one app node, and reports a problem if it runs on none", () => {
  const id = "gvfx-backup-stream";
  const job = {
    id,
    version: 0,
    type: "system",
    stopped: false,
    periodic: false,
    groups: [{ name: "stream", count: 1 }],
  } as const;
  const running = {
    ...{
      id: "0f0e0d0c",
      jobId: id,
      version: 0,
      group: "stream",
      node: "server-2",
      createdAt: 1,
      desired: "run",
      status: "running",
    },
    tasks: [{ name: "wal", state: "running", failed: false, restarts: 0, lastEvent: "Started" }],
  } as const;
  const hints = (allocations: ObservedJob["allocations"], second: "ready" | "down"): string[] => {
    const known = "value" in platform.nomad ? platform.nomad.value : undefined!;
    const nodes = [...known.nodes, { ...known.nodes[0], name: "server-2", status: second }];
    const expected = { ...platform.expected, nodes: ["server-1", "server-2"] };
    const { problems } = status({ nomad: { value: { ...known, nodes, jobs: [{ id, job, allocations }] } }, expected });
    return problems.filter(({ what }) => what.startsWith(id)).map((problem) => problem.help);
  };
  expect(hints([running], "ready")).toEqual([]);
  expect(hints([], "ready")).toEqual([help.evaluation(id)]);
  expect(hints([], "down")).toEqual([help.job(id)]);
});

test("a missing credential is listed as not checked, and not as a platform problem", () => {
  const error = { error: "NOMAD_TOKEN is not set", unchecked: true } as const;
  expect(status({ nomad: error }, { backup: error })).toMatchObject({
    problems: [],
    unchecked: ["NOMAD_TOKEN is not set"],
  });
});

test("without credentials, status can still query the Consul servers, and marks Nomad as not checked, naming the missing variable", async () => {
  const connection = createPlatformStatusClients(connect(environment, {}, () => ""));
  expect(() => connection.nomad()).toThrow(/^NOMAD_TOKEN /);
  expect(() => connection.lease()).toThrow(MissingCredential);
  expect(connection.consul().map(({ address }) => address)).toEqual([
    "https://100.64.0.21:8501",
    "https://100.64.0.22:8501",
    "https://100.64.0.23:8501",
  ]);
  const unchecked = await tryQuery(async () => connection.nomad());
  expect(unchecked).toMatchObject({ unchecked: true });
});

test("if Nomad, Consul or Vault refuses the connection, the status holds the error for each instead of throwing", async () => {
  const gone = (): never => {
    throw new Error("connection refused");
  };
  const connection = {
    ...createPlatformStatusClients(connect(environment, {}, () => "")),
    nomad: gone,
    consul: gone,
    vault: gone,
    lease: gone,
  };
  expect(await observePlatform({ ...connection, gateways: [] })).toMatchObject({
    nomad: { error: "connection refused" },
    consul: { error: "connection refused" },
    vault: { error: "connection refused" },
    lease: { error: "connection refused" },
  });
});

describe("the command", () => {
  afterEach(() => void (process.exitCode = undefined));
  const run = async (seenNow: PlatformStatus, ...args: string[]): Promise<Said> => {
    const lines: string[] = [];
    const check = async () => seenNow;
    const command = statusCommand(() => environment, { write: (text) => void lines.push(text), readStatus: check });
    await parsed(command, args, (text) => void lines.push(text));
    return { written: lines.join("\n"), status: process.exitCode };
  };

  test("prints the status summary, and exits with 0 when the platform is healthy and with 1 when the backup is late", async () => {
    const api = { id: "gvfx-api", version: 3 };
    const jobs: readonly ObservedJob[] = [
      {
        id: api.id,
        job: { ...api, type: "service", stopped: false, periodic: false, groups: [{ name: "api", count: 1 }] },
        allocations: [
          {
            ...{ ...api, id: "0f0e0d0c-1111", jobId: api.id, group: "api", node: "server-1", createdAt: 1 },
            ...{ desired: "run", status: "running" },
            tasks: [{ name: "api", state: "running", failed: false, restarts: 1, lastEvent: "Started" }],
          },
        ],
      },
    ];
    const nomad = { value: { ...("value" in platform.nomad ? platform.nomad.value : undefined!), jobs } };
    expect(await run(status({ nomad }))).toEqual({ status: 0, written: expect.stringMatching(/\nHealthy\.$/) });
    const late = { value: [{ ...backup, since: before(Duration.hours(3)) }] };
    expectTranscript("status", [], await run(status({ nomad }, { backup: late })));
  });

  test("exits with 1 and prints the fix when Vault is sealed, and exits with 3 when something could not be checked", async () => {
    const sealed = status({ vault: { value: { initialized: true, sealed: true } } });
    expectTranscript("status", [], await run(sealed), [], "sealed");
    const part = status({ lease: { error: "CONSUL_HTTP_TOKEN is not set", unchecked: true } });
    expectTranscript("status", [], await run(part), [], "something was not asked");
  });

  test("shows an open alert, the result of comparing market data with the exchange, and the progress of the market data repair", async () => {
    const unserved = [{ pair: "BTC-USDT", interval: "1m", from: 0, to: Date.UTC(2026, 2, 1), rows: 5200 }];
    const report = withReport({ repair: { percent: 41.7, repairedRows: 1800, unserved, holes: [] } });
    expect((await run(status({}, report))).status).toBe(0);
    expectTranscript(
      "status",
      [],
      await run(status({}, { ...report, pages: { value: [STALE_FEEDS] } })),
      [],
      "open page",
    );
  });

  test("shows silenced and undelivered alerts, and still counts a silenced alert as a problem", async () => {
    const until = "2026-11-26T16:00:00.000Z";
    const found = status(
      {},
      {
        pages: {
          value: [
            { ...STALE_FEEDS, silencedUntil: until },
            page("positions:books", "The books differ. Fix: reconcile"),
          ],
        },
        silences: [STALE_FEEDS.id, "positions:books", "outage:node:server-2"].map((id) => ({
          id,
          until,
          conditions: {},
        })),
        undeliveredAlerts: { count: 2, error: "the destination answered 404" },
      },
    );
    expect(found.problems).toHaveLength(3);
    expectTranscript("status", [], await run(found), [], "silences");
  });

  const unreachable = { problem: "connection refused" };
  const held = { session: "s1", who: undefined, index: 2 };
  const nomadOwns = { value: "nomad", index: 1, untouched: false };
  test.each<[string, number, PlatformStatus]>([
    ["no legacy worker runs", 1, status({ lease: leaseWith({ unleased: [] }) })],
    ["no Nomad worker runs", 1, status({ lease: leaseWith({ owner: nomadOwns, unleased: [] }) })],
    ["no worker was observed", 3, status({ lease: leaseWith({ unleased: unreachable }) })],
    ["a second worker is not ruled out", 3, status({ lease: leaseWith({ lease: held, unleased: unreachable }) })],
    [
      "the lease holder does not answer",
      3,
      status({ lease: leaseWith({ owner: nomadOwns, lease: held, workers: unreachable, unleased: [] }) }),
    ],
    ["the backup stream's report is refused", 1, status({}, { continuousBackup: { error: "403" } })],
    [
      "the backup stream's report was not read",
      3,
      status({}, { continuousBackup: { error: "no token", unchecked: true } }),
    ],
    [
      "the continuous backup lags",
      1,
      status({}, { continuousBackup: { value: { state: "unhealthy", problem: { what: "lag", help: "why" } } } }),
    ],
    ["a page is open", 1, status({}, { pages: { value: [STALE_FEEDS] } })],
    ["the guardian cannot be asked", 3, status({}, { pages: { error: "connection refused" } })],
    ["the worker's report cannot be read", 3, status({}, { marketData: { error: "connection refused" } })],
    ["a certificate was not read", 3, status({}, { ends: { value: [] } })],
    ["the running commit was not read", 3, status({}, { appImagesError: "500" })],
  ])("when %s, status exits with %d and does not report healthy", async (_, code, found) => {
    expect(await run(found)).toMatchObject({ status: code, written: expect.not.stringContaining("Healthy.") });
  });

  test("does not report healthy if the claim (lock) in Consul belongs to a half-done operation or cannot be read", async () => {
    const operator = await new Operator().start();
    const read = async (variables = operator.variables) =>
      status({}, await readProceduresInProgress(connect(operator.env, variables, () => "ca")));
    try {
      expect((await run(await read())).status).toBe(0);
      expect((await run(await read({}))).status).toBe(3);
      operator.consul.set(KEY, "{");
      expect((await run(await read())).status).toBe(1);
      const kv = new MemoryKv();
      await (await claimsIn(kv).take("restore", "restore")).suspend();
      operator.consul.set(KEY, kv.value!);
      const { written, status: code } = await run(await read(), "--json");
      expect(code).toBe(1);
      expect(JSON.parse(written)).toMatchObject({ claims: { value: [{ kind: "restore", state: "half-done" }] } });
      expectTranscript("status", [], await run(await read()), [], "a half-done restore");
    } finally {
      await operator.stop();
    }
  });

  test("exits with 3 and prints a fix if the release history in Consul cannot be parsed", async () => {
    const operator = await new Operator().start();
    const read = async () => {
      const { appImagesError, ...observed } = await readReleaseStatus({
        ...connect(operator.env, operator.variables, () => "ca"),
        nomad: () => {
          throw new Error("this test has no Nomad");
        },
      });
      expect(appImagesError).toBe("the running commit: this test has no Nomad");
      return run(status({}, observed));
    };
    try {
      expect((await read()).status).toBe(0);
      operator.consul.set(kvPaths(operator.env.nomad.namespace).releases, "{");
      expect(await read()).toEqual({
        status: 3,
        written: expect.stringMatching(/Not checked\n {2}unfinished releases: Consul's key .*\n {4}.*\n {4}Fix: /),
      });
    } finally {
      await operator.stop();
    }
  });

  test("a missing recovery kit is a warning with its fix", async () => {
    const kit = { state: "missing", changed: [], text: "none was created", fix: "gvfx kit create FILE" } as const;
    expect(await run(status({}, { kit }))).toEqual({
      status: 0,
      written: expect.stringMatching(/Warning: none was created\n[^]*^Healthy, but .*\nFix: gvfx kit create FILE$/m),
    });
  });

  test("shows who holds the claim (lock) of a running deploy and its planned downtime, and exits with 0", async () => {
    const downtime = { step: "deploy gvfx-worker", until: "2026-12-22T03:02:00.000Z" };
    const claim = {
      kind: "deploy",
      id: "d",
      by: "a@b",
      since: NOW.toISOString(),
      run: "r",
      beat: 3,
      downtime,
    } as const;
    expect(await run(status({}, { claims: { value: [{ ...claim, state: "running" }] } }))).toEqual({
      status: 0,
      written: expect.stringMatching(/a@b.*running.*gvfx-worker.*03:02:00/),
    });
  });

  test("with --since, shows past deploys and alerts instead of the current state", async () => {
    const lines: string[] = [];
    const at = Date.now() - 60_000;
    const deployment = { job: "gvfx-api", version: 3, status: "successful", why: "", at };
    const past = async () => ({ nodes: [], allocations: [], deployments: [deployment] });
    const alert = { at: at + 1_000, until: at + 31_000, who: "witness", what: "alert", then: "NodeAway" } as const;
    const readPartialAlerts = async () => ({ events: [alert], missing: ["guardian's ledger: no answer"] });
    const command = statusCommand(() => environment, {
      write: (text) => void lines.push(text),
      readHistory: past,
      readAlerts: readPartialAlerts,
    });
    await parsed(command, ["--since", "6h"], (text) => void lines.push(text));
    expect(process.exitCode).toBe(0);
    expect(lines.join("\n")).toMatch(
      /gvfx-api +deployed\n.* witness +alert NodeAway for 30\.0 s\nNot checked: guardian's ledger: no answer$/,
    );
    await parsed(command, ["--since", "6h", "--json"], (text) => void lines.push(text));
    expect(JSON.parse(lines.at(-1)!)).toMatchObject({
      events: [{ at, who: "gvfx-api", what: "deployed" }, alert],
    });
  });

  test("prints JSON that programs can read", async () => {
    expect(JSON.parse((await run(status(), "--json")).written)).toMatchObject({
      environment: "production",
      problems: [],
    });
  });
});
