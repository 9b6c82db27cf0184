/** Starts the guardian's bundle as its job does, against doubles of everything that it calls. */
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { testAlertScript } from "../../../scripts/health/alerts/command";
import { bundleFile } from "../../../constructs/jobs/runtime-bundle.cjs";
import { ConsulKvDouble } from "../../consul/support/kv-double";
import { waitUntil } from "../../support/wait";
import { Api, double, KEYS, NomadSystemJob, NomadVariables, TOKENS, type Double } from "./doubles";

export const BUNDLE = bundleFile(join(__dirname, "..", "..", ".."), "guardian");

/**
 * Builds a trigger with a two-second window. With a round every 100 ms, tests are fast and a window still has twenty
 * rounds.
 */
const trigger = (threshold: number, minimumSamples: number) => ({
  windowMs: 2_000,
  threshold,
  minimumSamples,
  missingData: "inconclusive",
});

export class GuardianHarness {
  readonly api = new Api();
  readonly nomad = new NomadVariables();
  readonly gateway = new NomadSystemJob(Date.now);
  readonly alerts: Record<string, string>[] = [];
  alertStatus = 200;
  legacyStatus = 200;
  convexStatus = 200;
  pageAfterMs = 600_000;
  output = "";
  private readonly open: Double[] = [];
  private program: ChildProcess | undefined;
  private readonly folder = mkdtempSync(join(tmpdir(), "gvfx-"));
  private metricsUrl = "";
  alertRequests: Double["requests"] = [];
  nomadRequests: Double["requests"] = [];

  constructor(readonly kv: ConsulKvDouble) {
    kv.set(KEYS.workerLease, "", "7d1f");
  }

  async start(command: string, mode: "advise" | "act"): Promise<void> {
    const serve = async (answer: Parameters<typeof double>[0]) => {
      const server = await double(answer);
      this.open.push(server);
      return server;
    };
    const api = await serve(this.api.answer);
    const rl = await serve(() => ({ status: 200, body: { status: "ok" } }));
    const legacy = await serve(() => ({ status: this.legacyStatus }));
    const convex = await serve(() => ({ status: this.convexStatus, body: { status: "success", value: { data: [] } } }));
    const consul = await serve(this.kv.answer);
    const nomad = await serve((request) =>
      request.path.startsWith("/v1/var/") ? this.nomad.answer(request) : this.gateway.answer(request),
    );
    this.nomadRequests = nomad.requests;
    const alerts = await serve((request) => {
      if (request.path === "/alerts" && this.alertStatus === 200)
        this.alerts.push(JSON.parse(request.body) as Record<string, string>);
      return { status: request.path === "/alerts" ? this.alertStatus : 200 };
    });
    this.alertRequests = alerts.requests;
    const settings = {
      environment: "test",
      namespace: "gvfx",
      mode,
      port: 0,
      keys: KEYS,
      ledger: "gvfx/cutover/guardian",
      ledgerRetentionMs: 86_400_000,
      periodicJobs: { "gvfx-backup": "critical" },
      sources: {
        api: api.url,
        rlService: rl.url,
        probeTimeoutMs: 500,
        readTimeoutMs: 500,
        runTimeoutMs: 1_800_000,
        lookBackMs: 86_400_000,
      },
      triggers: {
        duplicateIngestionRuns: trigger(1, 1),
        unresolvedConvexWriteFailures: trigger(5, 1),
        apiErrorRatio: trigger(0.4, 6),
        rlErrorRatio: trigger(0.4, 3),
      },
      alerts: {
        destination: `${alerts.url}/alerts`,
        deadManUrl: `${alerts.url}/alive`,
        deadManIntervalMs: 400,
        repeatIntervalMs: 3_600_000,
      },
      legacyHealthUrl: legacy.url,
      appWork: { convex: convex.url, frontend: "http://app", jobs: ["gvfx-api"], hasAgent: true, intervalMs: 15_000 },
      outages: {
        endpoints: [{ id: "service:convex", title: "Convex", url: convex.url }],
        workerJob: "gvfx-worker",
        sideHeader: "x-gvfx-side",
        variable: "gvfx/guardian/incidents",
        checkIntervalMs: 100,
        pageAfterMs: this.pageAfterMs,
        resolveAfterMs: 200,
      },
      backup: { variable: "gvfx/backup/status", lateAfterMs: 1_000, copies: false },
      backupStream: { job: "gvfx-backup-stream", variable: "gvfx/backup/stream", maxLagMs: 120_000 },
      storage: {
        backupVariable: "gvfx/backup/status",
        rehearsals: { local: 86_400_000 },
        disks: {
          data: { node: "server-1", reserveBytes: 6, minFreeBytes: 2 },
          backup: { node: "server-2", reserveBytes: 2, minFreeBytes: 2 },
        },
      },
      systemJobs: {
        ids: ["gvfx-gateway"],
        checkIntervalMs: 50,
        firstPauseMs: 300,
        longestPauseMs: 1_200,
        alertAfter: 2,
      },
      givenUpJobs: { ids: [], checkIntervalMs: 100, firstPauseMs: 100, longestPauseMs: 100, alertAfter: 3 },
      spread: { ids: [], checkIntervalMs: 100, settledMs: 100, longestPauseMs: 100 },
      probeIntervalMs: 100,
      readIntervalMs: 200,
      summaryIntervalMs: 500,
    };
    writeFileSync(join(this.folder, "settings.json"), JSON.stringify(settings));
    this.program = spawn(command, [BUNDLE, join(this.folder, "settings.json")], {
      env: {
        PATH: process.env.PATH,
        ...TOKENS,
        CONSUL_HTTP_ADDR: consul.url,
        NOMAD_ADDR: nomad.url,
        NOMAD_ALLOC_ID: "0123abcd-0000",
      },
    });
    for (const stream of [this.program.stdout, this.program.stderr])
      stream?.on("data", (chunk: Buffer) => (this.output += chunk.toString()));
    const port = await this.waitFor("its port", () => /metrics on port (\d+)/.exec(this.output)?.[1]);
    this.metricsUrl = `http://127.0.0.1:${port}`;
  }

  get(path: string): Promise<string> {
    return fetch(`${this.metricsUrl}${path}`).then((answer) => answer.text());
  }

  /** Runs the script of `gvfx alerts test` as `docker exec` does: with the guardian's program and environment. */
  async testAlerts(): Promise<object> {
    const script = testAlertScript(Number(new URL(this.metricsUrl).port));
    const env = { PATH: process.env.PATH, ...TOKENS };
    return JSON.parse((await promisify(execFile)(this.program!.spawnfile, ["-e", script], { env })).stdout);
  }

  /** Polls `seen` for up to 15 s, and returns its first truthy result. */
  waitFor<T>(what: string, seen: () => T | Promise<T>) {
    return waitUntil(seen, () => `${what}; the program printed:\n${this.output}`, { ms: 15_000, everyMs: 25 });
  }

  verdict(name: string, verdict: string): Promise<string> {
    return this.waitFor(
      `${name} ${verdict}`,
      async () =>
        (await this.get("/metrics")).includes(`trigger_verdict{trigger="${name}",verdict="${verdict}"} 1`) && "seen",
    );
  }

  async stop(): Promise<number | null> {
    const program = this.program;
    if (!program || program.exitCode !== null) return program?.exitCode ?? null;
    const code = new Promise<number | null>((resolve) => program.once("exit", resolve));
    program.kill("SIGTERM");
    return code;
  }

  async clear(): Promise<void> {
    await this.stop();
    await Promise.all(this.open.map((server) => server.close()));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

export const createHarness = (owner: string, traffic: string) =>
  new GuardianHarness(new ConsulKvDouble({ [KEYS.workerOwner]: owner, [KEYS.traffic]: traffic }));
