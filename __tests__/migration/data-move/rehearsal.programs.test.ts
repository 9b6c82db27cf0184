/**
 * Runs a whole move with the real convex CLI between two Convex doubles, with doubles of the app's API and worker as
 * hand-started local processes. Consul is in memory, and a local shell replaces SSH to the host.
 */
import { spawnSync } from "node:child_process";
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer, type Server } from "node:http";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Duration, Size } from "../../../contracts/units";
import { ExchangeDouble } from "../../../lab/doubles/exchange/app";
import { formatEnvFile, buildLegacyEnvironment } from "../../../lab/doubles/legacy/environment";
import { copySnapshotWithEmptiedTables } from "../../../migration/snapshot/reduce";
import type { ConvexAdminAccess } from "../../../scripts/systems/convex/access";
import { createConvexCli } from "../../../scripts/systems/convex/cli";
import { ConvexTransferClient } from "../../../migration/systems/convex-transfer";
import { JournalFile } from "../../../migration/data-move/journal";
import { performMove, undoMove, type MoveRunOptions } from "../../../migration/data-move/procedure";
import { replayJournal } from "../../../migration/data-move/state";
import type { DataMoveSettings } from "../../../migration/data-move/step";
import { validateImportedDataStep } from "../../../migration/data-move/steps/data";
import { runPreflight } from "../../../migration/data-move/steps/preflight";
import type { DataMoveVerdictAndReport, DataMoveClients } from "../../../migration/data-move/clients";
import { createLegacyApiClient } from "../../../migration/systems/legacy-api";
import { resolveConvexFunctionsSourceCode } from "../../../migration/data-move/adapters/app-source";
import { createCachingSnapshotValidator } from "../../../migration/data-move/adapters/snapshot-validator";
import { createConvexAdminClient } from "../../../migration/data-move/adapters/convex-side";
import { createConvexImportListerOnLegacyHost } from "../../../migration/data-move/adapters/host-convex";
import { createLegacyHostClient } from "../../../migration/systems/legacy-host";
import { silentProgress } from "../../../scripts/command/progress";
import { diffSnapshots } from "../../../migration/snapshot/diff";
import { StorageDouble } from "../../data/convex/support/storage-double";
import { environment as example } from "../../jobs/support/example-environment";
import { describeWithBun, Process, until } from "../../lab/convex/support/processes";
import { claimsIn, MemoryKv } from "../../procedure/support/memory-kv";
import { MACOS_PATH, runLegacyScript } from "../support/macos-tools";
import { runGuardedWrite, withDryRun } from "../../../scripts/command/write-guard";

jest.setTimeout(300_000);

const ROOT = resolve(__dirname, "../../..");
const said: string[] = [];

async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await new Promise((done) => server.once("listening", done));
  const { port } = server.address() as AddressInfo;
  await new Promise((done) => server.close(done));
  return port;
}

/** @param home a home directory whose profile puts bun on the PATH, as on a real host */
const runAt = (home: string) => (script: string) =>
  runGuardedWrite(() => runLegacyScript(script, { ...process.env, HOME: home, PATH: MACOS_PATH }));

/** Serves only the exchange double's REST API. Without a stream, the worker polls. */
async function serveExchange(): Promise<Server> {
  const exchange = new ExchangeDouble(() => []);
  const server = createHttpServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on("data", (chunk: Buffer) => chunks.push(chunk));
    request.on("end", async () => {
      const body = Buffer.concat(chunks);
      const answer = await exchange.handle(
        new Request(`http://exchange${request.url}`, {
          method: request.method,
          headers: request.headers as Record<string, string>,
          ...(body.length > 0 ? { body } : {}),
        }),
        "127.0.0.1",
        Date.now(),
      );
      response
        .writeHead(answer.status, Object.fromEntries(answer.headers))
        .end(Buffer.from(await answer.arrayBuffer()));
    });
  }).listen(0, "127.0.0.1");
  await new Promise((done) => server.once("listening", done));
  return server;
}

describeWithBun("a move between two doubles of Convex", () => {
  let folder: string;
  let checkout: string;
  let source: Process;
  let target: Process;
  let exchange: Server;
  let clients: DataMoveClients;
  let settings: DataMoveSettings;
  let evidence: DataMoveVerdictAndReport = { verdict: undefined, record: undefined };
  const stop = new AbortController();
  const check = createCachingSnapshotValidator({});

  const access = (side: "legacy" | "nomad", process: Process): ConvexAdminAccess => ({
    side,
    address: process.url,
    adminKey: async () => process.key(),
    instanceName: async () => "tv-goldviewfx",
  });
  const opened = (side: "legacy" | "nomad", process: Process) =>
    createConvexAdminClient(
      {
        instance: new ConvexTransferClient(access(side, process)),
        cli: createConvexCli(access(side, process), { variables: globalThis.process.env }),
      },
      {
        recordFolder: join(folder, "imports"),
        criticalTables: ["ingestion_runs"],
        check,
        progress: silentProgress,
        say: (line) => said.push(line),
        signal: stop.signal,
      },
    );

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-rehearsal-"));
    checkout = join(folder, "app");
    source = await Process.start(join(folder, "source"));
    target = await Process.start(join(folder, "target"), { DOUBLE_NEEDS_DEPLOY: "true" });
    const apiPort = await freePort();
    exchange = await serveExchange();
    const { port: exchangePort } = exchange.address() as AddressInfo;
    writeFileSync(join(folder, ".bash_profile"), `export PATH=${JSON.stringify(MACOS_PATH)}\n`);
    mkdirSync(join(checkout, "backend/src/api"), { recursive: true });
    mkdirSync(join(checkout, "backend/src/jobs"), { recursive: true });
    cpSync(join(ROOT, "lab/doubles/legacy/files/checkout/scripts"), join(checkout, "scripts"), { recursive: true });
    writeFileSync(
      join(checkout, "backend/src/api/server.ts"),
      `import ${JSON.stringify(join(ROOT, "lab/doubles/backend/api/server.ts"))};\n`,
    );
    writeFileSync(
      join(checkout, "backend/src/jobs/worker.ts"),
      `import ${JSON.stringify(join(ROOT, "lab/doubles/backend/jobs/worker.ts"))};\n`,
    );
    const { backend } = buildLegacyEnvironment(
      {
        LEGACY_ENV_CONVEX_URL: source.url,
        // This move has no Postgres: everything is in Convex.
        LEGACY_ENV_TIMESCALE_MARKET_DATA_ENABLED: "false",
        LEGACY_ENV_TIMESCALE_RL_OPS_ENABLED: "false",
        LEGACY_ENV_PORT: `${apiPort}`,
        LEGACY_ENV_API_TOKEN: "the-token",
        LEGACY_ENV_BINGX_BASE_URL: `http://127.0.0.1:${exchangePort}`,
        LEGACY_ENV_BINGX_WS_ENABLED: "false",
        LEGACY_ENV_BINGX_API_KEY: "k",
        LEGACY_ENV_BINGX_SECRET_KEY: "s",
      },
      "0".repeat(64),
    );
    writeFileSync(join(checkout, "backend/.env"), `# by hand\n${formatEnvFile(backend)}`, { mode: 0o600 });
    for (const script of ["one-process.sh", "start-worker.sh"]) chmodSync(join(checkout, "scripts", script), 0o755);

    const host = createLegacyHostClient(
      {
        checkout,
        pidFiles: { worker: ".pids/backend-jobs.pid", api: ".pids/backend-api.pid" },
        stop: { worker: undefined, api: undefined },
        start: { worker: "scripts/start-worker.sh", api: "scripts/one-process.sh start api" },
        grace: Duration.seconds(5),
      },
      runAt(folder),
    );
    const kv = new MemoryKv();
    const [from, to] = [opened("legacy", source), opened("nomad", target)];
    clients = {
      host,
      api: createLegacyApiClient(
        `http://127.0.0.1:${apiPort}`,
        async () => (await host.envValues("backend/.env", ["API_TOKEN"])).API_TOKEN,
      ),
      // This move has no Postgres.
      trades: { pendingOrders: async () => [], enableKillSwitch: async () => undefined },
      source: from,
      target: to,
      snapshots: {
        reduce: copySnapshotWithEmptiedTables,
        validate: check,
        diff: async (a, b) =>
          (await diffSnapshots(a, b)).filter(({ added, removed, changed }) => added + removed + changed > 0),
        freeBytes: async () => 2 ** 40,
      },
      // The double's data is in SQLite here, so erasing it means starting it again on an empty folder.
      storage: new StorageDouble(async () => {
        await target.stop();
        rmSync(join(folder, "target"), { recursive: true });
        mkdirSync(join(folder, "target"));
        await target.begin();
      }),
      keys: {
        unwritable: async () => [],
        halt: async () => undefined,
        setHalt: async (wanted) => wanted,
        owners: async () => ({ worker: "legacy", traffic: "legacy" }),
        evidence: async () => evidence,
        setEvidence: async (given) => void (evidence = given),
        hold: (move) => claimsIn(kv).take("data-move", move),
        end: (move) => claimsIn(kv).end(move),
      },
      app: await resolveConvexFunctionsSourceCode(
        { from: "folder", folder: "lab/convex-app" },
        { cache: join(folder, "cache"), variables: process.env },
      ),
      timescale: undefined,
      importsFromHost: createConvexImportListerOnLegacyHost({
        checkout,
        adminKey: async () => target.key(),
        run: runAt(folder),
      }),
      announce: async () => undefined,
      missingSafeguards: async () => [],
      clock: { now: () => new Date(), wait: (ms) => new Promise((done) => setTimeout(done, ms)) },
    };
    settings = {
      convexUrl: target.url,
      envFiles: ["backend/.env"],
      room: Size.parse("1MiB"),
      ordersWithin: Duration.seconds(30),
      quietFor: Duration.seconds(2),
      writesWithin: Duration.seconds(90),
      criticalTables: ["ingestion_runs"],
      sourceUrl: source.url,
      hostAddress: "127.0.0.1",
      apiStartsAlone: true,
      switchesOn: [],
      platform: example,
      commands: {
        move: "move",
        resume: "resume",
        undo: "undo",
        resumeTrading: "resume trading",
        trafficBack: "traffic",
        giveBack: "give",
        import: () => "import",
        adminKey: "key",
      },
    };
    await host.start(["worker", "api"]);
    await until(async () => (await from.counts()).get("ingestion_runs")! >= 7, "the worker writes", 90_000);
    await from.setVariable("MODEL_KEY", "of convex\nin two lines");
    const url = (await source.value("storage:generateUploadUrl", {}, "mutation")) as string;
    await fetch(url, {
      method: "POST",
      headers: { "content-type": "application/octet-stream" },
      body: Buffer.from("a model of several bytes\u0000"),
    });
  });

  afterAll(async () => {
    for (const name of ["backend-jobs", "backend-api"]) {
      const file = join(checkout, `.pids/${name}.pid`);
      if (existsSync(file)) spawnSync("kill", ["-KILL", readFileSync(file, "utf8").trim()]);
    }
    exchange?.close();
    await Promise.all([source?.stop(), target?.stop()]);
    rmSync(folder, { recursive: true, force: true });
  });

  const mover = (id: string, overrides: Partial<MoveRunOptions> = {}): MoveRunOptions => {
    const journal = new JournalFile(join(folder, id));
    if (journal.entries().length === 0)
      journal.append({
        event: "start",
        move: id,
        environment: "rehearsal",
        options: { replaceEverything: false, appCannotTrade: false, app: clients.app.name },
      });
    return {
      clients,
      settings,
      journal,
      folder: join(folder, id),
      progress: silentProgress,
      say: (line) => said.push(line),
      signal: stop.signal,
      ...overrides,
    };
  };
  const killSwitch = async () => (await clients.api.killSwitch()).enabled;

  test("the data move's preflight, as a dry run, finds no blockers on a healthy legacy host and an empty target Convex", async () => {
    expect(
      (
        await withDryRun(() =>
          runPreflight({
            clients,
            settings,
            options: { replaceEverything: false, appCannotTrade: false, app: "" },
          }),
        )
      ).problems,
    ).toEqual([]);
  });

  test("undoing a move that was interrupted after the import empties the target Convex, and legacy runs as before", async () => {
    const before = readFileSync(join(checkout, "backend/.env"), "utf8");
    const interrupted = new AbortController();
    const first = mover("m1", {
      say: (line) => void (line.includes(validateImportedDataStep.title) && interrupted.abort()),
      signal: interrupted.signal,
    });
    await expect(performMove(first)).rejects.toThrow();
    expect(replayJournal(first.journal.entries()).done.has("import")).toBe(true);
    expect((await clients.host.inspect()).writers.worker.running).toBeUndefined();
    await undoMove(mover("m1"), false);
    expect([...(await clients.target.counts())]).toEqual([]);
    expect([...(await clients.target.environment()).keys()]).toEqual([]);
    expect(readFileSync(join(checkout, "backend/.env"), "utf8")).toBe(before);
    expect(await killSwitch()).toBe(false);
    const runs = (await clients.source.counts()).get("ingestion_runs")!;
    await until(
      async () => (await clients.source.counts()).get("ingestion_runs")! > runs,
      "the worker writes into legacy's again",
      60_000,
    );
  });

  test("after a completed move, every row and file is there, and the worker writes to the new Convex", async () => {
    const second = mover("m2");
    await performMove(second);
    const { done } = replayJournal(second.journal.entries());
    expect(done.get("compare")).toMatchObject({ files: 1 });
    expect((done.get("compare") as { documents: number }).documents).toBeGreaterThan(100);
    expect(evidence.verdict).toBe("pass");
    expect(JSON.parse(evidence.record!)).toMatchObject({
      move: "m2",
      criticalTables: { ingestion_runs: expect.any(Number) as number },
      freeze: { stoppedSeconds: expect.any(Number) as number },
    });
    expect((await clients.target.environment()).get("MODEL_KEY")).toBe("of convex\nin two lines");
    const { writers } = await clients.host.inspect();
    expect([writers.api.convexUrl, writers.worker.convexUrl]).toEqual([target.url, target.url]);
    expect(await killSwitch()).toBe(false);
    const counts = await clients.source.counts();
    await new Promise((done) => setTimeout(done, 2_000));
    expect(await clients.source.counts()).toEqual(counts);
  });

  test("a second move is refused, because the data has already moved", async () => {
    const { problems } = await runPreflight({
      clients,
      settings,
      options: { replaceEverything: false, appCannotTrade: false, app: "" },
    });
    expect(problems).toContainEqual(expect.stringMatching(`legacy worker .*${settings.convexUrl}`));
  });
});
