/** The preload in real Bun with Convex's real client, the drain and the guardian's reaper. The rest are doubles. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { DRAIN_SCRIPT } from "../../constructs/jobs/drain";
import { readRuntimeProgram } from "../../constructs/jobs/program";
import { IngestLockReaper } from "../../runtime/guardian/lock-reaper";
import { MANUAL_UNLOCK_RUN_ERROR_SUMMARY } from "../../runtime/shared/ingest-locks";
import { MemoryStore } from "../lab/convex/support/memory-store";
import { describeUnless } from "../systems/terraform/support/terraform";
import { createWait } from "../support/wait";

/** An ingest takes two locks, and holds them until the file `finish` exists. */
const APP_DOUBLE = `
import { serve } from "bun";
import { ConvexHttpClient } from ${JSON.stringify(require.resolve("convex/browser"))};
const convex = new ConvexHttpClient(process.env.CONVEX_URL);
async function ingest() {
  const [runs, started_at] = [[], new Date().toISOString()];
  for (const feed of ["lock", "candles"])
    runs.push((await convex.mutation("ingestion_runs:startIfIdle", { source_type: "bingx", feed, trigger: "schedule", started_at })).run);
  while (!(await Bun.file("finish").exists())) await Bun.sleep(20);
  for (const { id } of runs)
    await convex.mutation("ingestion_runs:complete", { id, status: "succeeded", new_count: 0, updated_count: 0, error_count: 0 });
  return new Response("done");
}
if (Bun.main.endsWith("script.ts")) await ingest();
else console.log(JSON.stringify([serve({ hostname: "127.0.0.1", port: 0, fetch: ingest }).port, process.pid]));`;

const until = createWait({ ms: 30_000, everyMs: 20 });
const missing =
  process.platform === "linux" && spawnSync("bun", ["--version"]).status === 0 ? undefined : "no Bun on Linux";

describeUnless(missing, "ingest locks", () => {
  let folder: string;
  let store: MemoryStore;
  let children: ChildProcess[];
  let api: { port: number; pid: number; task: ChildProcess };
  let state: { convexDown?: boolean; legacy: boolean; allocation: string };
  let reaper: IngestLockReaper;
  const convex = createServer(async (request, response) => {
    const { path, args } = (await json(request)) as { path: string; args: never };
    if (state.convexDown) return void response.destroy();
    response.end(JSON.stringify({ status: "success", value: await store.call(path, [args].flat()[0]) }));
  });
  const convexUrl = () => `http://127.0.0.1:${(convex.address() as AddressInfo).port}`;
  const statuses = () => store.rows("ingestion_runs").map(({ status }) => status);

  function start(command: string, ...args: string[]) {
    const env = {
      ...process.env,
      BUN_OPTIONS: `--preload=${folder}/preload.mjs`,
      GVFX_WORK_FOLDER: `${folder}/work`,
      CONVEX_URL: convexUrl(),
    };
    children.push(spawn(command, args, { cwd: folder, env, detached: true }));
    return children.at(-1)!;
  }
  async function startApi() {
    const task = start("sh", "drain.sh", "1", "bun", "run", "src/api/server.ts");
    const [port, pid] = JSON.parse(String(await once(task.stdout!, "data")));
    api = { port, pid, task };
  }
  async function backfill(signal?: AbortSignal) {
    const response = fetch(`http://127.0.0.1:${api.port}/bingx/market-data/backfill`, { method: "POST", signal }).catch(
      () => undefined,
    );
    await until(() => statuses().length === 2, "both locks");
    return { response };
  }
  async function kill(pid: number, child: ChildProcess) {
    process.kill(pid, "SIGKILL");
    await once(child, "exit");
  }
  async function reap() {
    await reaper.check();
    await reaper.check();
    return [...new Set(statuses())].join();
  }

  beforeAll(() => once(convex.listen(0, "127.0.0.1"), "listening"));
  afterAll(() => void convex.close());
  beforeEach(async () => {
    [folder, store, children] = [mkdtempSync(join(tmpdir(), "gvfx-locks-")), new MemoryStore(), []];
    state = { legacy: true, allocation: "running" };
    mkdirSync(join(folder, "src/api"), { recursive: true });
    const files = {
      "preload.mjs": readRuntimeProgram("app-preload.mjs"),
      "drain.sh": DRAIN_SCRIPT,
      "src/api/server.ts": APP_DOUBLE,
      "script.ts": APP_DOUBLE,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
    await startApi();
    const listAllocationsWithPorts = async () => [
      {
        ID: "a",
        ClientStatus: state.allocation,
        TaskStates: { api: { State: "running" } },
        AllocatedResources: { Shared: { Ports: [{ HostIP: "127.0.0.1", Value: api.port }] } },
      },
    ];
    reaper = new IngestLockReaper(
      { convex: convexUrl(), jobs: [] },
      { listAllocationsWithPorts },
      async () => state.legacy,
    );
  });
  afterEach(async () => {
    for (const child of children) if (child.exitCode === null && !child.signalCode) await kill(-child.pid!, child);
    rmSync(folder, { recursive: true });
  });

  test("on SIGTERM, the API finishes a running ingestion before it exits, even if the HTTP client has disconnected", async () => {
    const caller = new AbortController();
    await backfill(caller.signal);
    caller.abort();
    const exit = once(api.task, "exit");
    api.task.kill("SIGTERM");
    await pause(1_500);
    writeFileSync(join(folder, "finish"), "");
    await exit;
    expect(statuses()).toEqual(["succeeded", "succeeded"]);
  });

  test("the guardian does not release the locks of a live API process, even if Nomad reports its node as lost or the process hangs", async () => {
    state = { legacy: false, allocation: "lost" };
    await backfill();
    expect(store.rows("ingestion_runs").map(({ trigger }) => trigger)).toEqual(["manual", "manual"]);
    expect(await reap()).toBe("running");
    state.allocation = "running";
    process.kill(api.pid, "SIGSTOP");
    expect(await reap()).toBe("running");
  });

  test("after the API is killed and restarted, the old process's locks are released, and shutdown does not wait for its ingestion", async () => {
    await backfill();
    await kill(api.pid, api.task);
    await startApi();
    expect(await reap()).toBe("abandoned");
    api.task.kill("SIGTERM");
    expect(await once(api.task, "exit")).toEqual([143, null]);
  });

  test("the guardian releases the locks of a dead API process whose allocation Nomad reports as lost", async () => {
    await backfill();
    expect(await reap()).toBe("running");
    await kill(api.pid, api.task);
    state.allocation = "lost";
    expect(await reap()).toBe("abandoned");
  });

  test("the guardian releases the locks of a script that runs in the API's task only after the script has died", async () => {
    state.legacy = false;
    const script = start("bun", "run", "script.ts");
    await until(() => statuses().length === 2, "both locks");
    expect(await reap()).toBe("running");
    await kill(script.pid!, script);
    expect(await reap()).toBe("abandoned");
  });

  test("the guardian releases locks that a live API process failed to release while Convex was down", async () => {
    const { response } = await backfill();
    state.convexDown = true;
    writeFileSync(join(folder, "finish"), "");
    await response;
    state.convexDown = false;
    expect(await reap()).toBe("abandoned");
  });

  test.each(["manual", "retry", "schedule"])(
    "a lock (ingestion trigger: %s) that no process reports holding is released, unless the legacy app may hold it",
    async (trigger) => {
      await store.call("ingestion_runs:startIfIdle", { source_type: "news", trigger });
      expect(await reap()).toBe("running");
      state.legacy = false;
      expect(await reap()).toBe("abandoned");
    },
  );

  test("an ingestion run set to failed by the app's lock cleanup script becomes abandoned, and a real failure stays failed", async () => {
    for (const error_summary of [MANUAL_UNLOCK_RUN_ERROR_SUMMARY, "write failed"])
      await store.call("ingestion_runs:create", {
        source_type: "bingx",
        trigger: "schedule",
        status: "failed",
        error_summary,
      });
    expect(await reap()).toBe("abandoned,failed");
  });
});
