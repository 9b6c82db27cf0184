/** The preload's lock on the Telegram session, in real Bun and Postgres. The app's processes and Convex are doubles. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readRuntimeProgram } from "../../constructs/jobs/program";
import { postgresMissing, PostgresServer } from "../data/backup/support/postgres-server";
import { createWait } from "../support/wait";
import { describeUnless } from "../systems/terraform/support/terraform";

/** Sends each input line as a mutation. Convex's double refuses the source "busy", and fails for "broken". */
const APP_DOUBLE = `const convex = Bun.serve({ hostname: "127.0.0.1", port: 0, async fetch(request) {
  const [args] = (await request.json()).args;
  if (args.source_id === "broken") return new Response("down", { status: 502 });
  const run = { ...args, id: args.source_id };
  return Response.json({ status: "success", value: args.id ? args : { created: args.source_id !== "busy", run } });
} });
for await (const body of console)
  if (body) console.log(await fetch(convex.url, { method: "POST", body }).then(({ status }) => String(status), String));
await convex.stop(true);`;
const REFUSED = expect.stringContaining("another process is ingesting from Telegram");

const until = createWait({ ms: 30_000, everyMs: 50 });
const hasBun = process.platform === "linux" && spawnSync("bun", ["--version"]).status === 0;

describeUnless(
  postgresMissing() ?? (hasBun ? undefined : "no Bun on Linux"),
  "the lock on the Telegram session",
  () => {
    let server: PostgresServer;
    let folder: string;
    let api: ChildProcess;
    let worker: ChildProcess;

    function startProcess(): ChildProcess {
      return spawn("bun", [`--preload=${folder}/preload.mjs`, join(folder, "app.ts")], {
        env: {
          PATH: process.env.PATH,
          GVFX_WORK_FOLDER: `${folder}/work`,
          TELEGRAM_SESSION: "session-of-the-test",
          TIMESCALE_URL: `postgres://app:secret@127.0.0.1:${server.port}/postgres`,
        },
      });
    }
    async function mutate(app: ChildProcess, name: string, args: object): Promise<string> {
      app.stdin!.write(`${JSON.stringify({ path: `ingestion_runs:${name}`, args: [args] })}\n`);
      return String(await once(app.stdout!, "data")).trim();
    }
    const start = (app: ChildProcess, source: string, type = "telegram"): Promise<string> =>
      mutate(app, "startIfIdle", { source_id: source, source_type: type });
    const complete = (app: ChildProcess, id: string): Promise<string> => mutate(app, "complete", { id });
    const untilNoConnections = (): Promise<unknown> =>
      until(
        () => server.sql("SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'").trim() === "0",
        "the connections have ended",
      );

    beforeAll(async () => {
      server = await PostgresServer.create();
      server.sql("CREATE ROLE app LOGIN PASSWORD 'secret'");
      folder = mkdtempSync(join(tmpdir(), "gvfx-telegram-"));
      writeFileSync(join(folder, "app.ts"), APP_DOUBLE);
      writeFileSync(join(folder, "preload.mjs"), readRuntimeProgram("app-preload.mjs"));
    }, 120_000);
    beforeEach(() => void ([api, worker] = [startProcess(), startProcess()]));
    afterEach(async () => {
      for (const app of [api, worker]) app.kill("SIGKILL");
      await untilNoConnections();
    });
    afterAll(async () => {
      await server.destroy();
      rmSync(folder, { recursive: true });
    });

    test("refuses another process's Telegram ingest until all of the holder's have completed", async () => {
      expect([await start(worker, "a"), await start(worker, "b")]).toEqual(["200", "200"]);
      expect([await start(api, "c"), await start(api, "d", "tradingview")]).toEqual([REFUSED, "200"]);
      await complete(worker, "a");
      await complete(worker, "a");
      expect(await start(api, "c")).toEqual(REFUSED);
      await complete(worker, "b");
      expect([await start(api, "c"), await start(worker, "a")]).toEqual(["200", REFUSED]);
    });

    test("is not kept by an ingest that did not start", async () => {
      expect([await start(api, "busy"), await start(api, "broken")]).toEqual(["200", "502"]);
      expect(await start(worker, "a")).toBe("200");
    });

    test("does not keep a finished script running", async () => {
      await start(api, "a");
      await complete(api, "a");
      api.stdin!.end();
      expect(await once(api, "exit")).toEqual([0, null]);
    });

    test("ends with its connection, and the former holder can take it again", async () => {
      await start(api, "a");
      server.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'");
      await untilNoConnections();
      expect([await start(worker, "b"), await complete(api, "a")]).toEqual(["200", "200"]);
      expect(await start(api, "a")).toEqual(REFUSED);
      await complete(worker, "b");
      expect(await start(api, "a")).toBe("200");
    });
  },
);
