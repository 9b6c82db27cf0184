/** Runs the legacy host's scripts in this machine's shell, on a temporary checkout. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import {
  appendFileSync,
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Duration } from "../../../contracts/units";
import { createConvexImportListerOnLegacyHost } from "../../../migration/data-move/adapters/host-convex";
import { createLegacyHostClient, type LegacyProcessSettings } from "../../../migration/systems/legacy-host";
import { buildReplaceFileScript } from "../../../migration/systems/legacy-scripts";
import { runLegacyScript as run } from "../support/macos-tools";

// Starting a shell can take a second on a busy machine.

let folder: string;
let checkout: string;
let children: ChildProcess[];

const host = (commands: Partial<LegacyProcessSettings> = {}) =>
  createLegacyHostClient(
    {
      checkout,
      pidFiles: { worker: ".pids/backend-jobs.pid", api: ".pids/backend-api.pid" },
      stop: { worker: undefined, api: undefined },
      start: {
        worker: "scripts/start.sh worker jobs/worker.ts backend-jobs",
        api: "scripts/start.sh api api/server.ts backend-api",
      },
      grace: Duration.ms(700),
      ...commands,
    },
    run,
  );

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-host-"));
  checkout = join(folder, "the checkout");
  children = [];
  mkdirSync(join(checkout, ".pids"), { recursive: true });
  mkdirSync(join(checkout, "scripts"));
  for (const [name, program] of [
    ["jobs", "worker.ts"],
    ["api", "server.ts"],
  ]) {
    mkdirSync(join(checkout, "backend/src", name), { recursive: true });
    writeFileSync(join(checkout, "backend/src", name, program), "");
  }
  // A double of bun that runs for a minute, whatever its arguments. It can be configured to ignore SIGTERM.
  writeFileSync(
    join(folder, "bun"),
    '#!/bin/bash\nif [ -n "$STUBBORN" ]; then trap "" TERM; fi\nfor n in $(seq 600); do sleep 0.1; done\n',
  );
  writeFileSync(
    join(checkout, "scripts/start.sh"),
    `#!/bin/bash\nset -a; . backend/.env; set +a\nnohup "${folder}/bun" run "$PWD/backend/src/$2" >log 2>&1 &\necho $! >.pids/$3.pid\n`,
  );
  for (const file of [join(folder, "bun"), join(checkout, "scripts/start.sh")]) chmodSync(file, 0o755);
  writeFileSync(
    join(checkout, "backend/.env"),
    "# mine\nCONVEX_URL='http://old:1'\nAPI_TOKEN=\"to ken\"$SUFFIX\nEMPTY=\n",
    { mode: 0o640 },
  );
});

afterEach(() => {
  for (const child of children) child.kill("SIGKILL");
  for (const name of ["backend-jobs", "backend-api"]) {
    const file = join(checkout, `.pids/${name}.pid`);
    if (existsSync(file)) spawnSync("kill", ["-KILL", readFileSync(file, "utf8").trim()]);
  }
  rmSync(folder, { recursive: true, force: true });
});

test("inspecting the legacy host reports a started process with its command line and environment, and no longer reports it once it is stopped", async () => {
  const legacy = host();
  appendFileSync(
    join(checkout, "backend/.env"),
    "TIMESCALE_URL='postgres://a:p w@b/c'\nTIMESCALE_RL_OPS_ENABLED=true\nTIMESCALE_MARKET_DATA_ENABLED=\n",
  );
  await legacy.start(["worker", "api"]);
  const { writers, freeBytes } = await legacy.inspect();
  expect(writers.worker).toMatchObject({
    ours: true,
    foreign: [],
    running: { args: expect.stringContaining("backend/src/jobs/worker.ts") as string },
  });
  expect(writers.api).toMatchObject({ ours: true, foreign: [] });
  expect(writers.worker.convexUrl).toBe("http://old:1");
  expect(writers.worker.variables).toEqual({
    TIMESCALE_URL: "postgres://a:p w@b/c",
    TIMESCALE_RL_OPS_ENABLED: "true",
  });
  expect(freeBytes).toBeGreaterThan(0);
  await legacy.start(["worker", "api"]);
  expect((await legacy.inspect()).writers.worker.running?.pid).toBe(writers.worker.running!.pid);
  await legacy.stop("worker");
  await legacy.stop("worker");
  const after = (await legacy.inspect()).writers;
  expect([after.worker.running, after.api.running?.pid]).toEqual([undefined, writers.api.running!.pid]);
  expect(existsSync(join(checkout, ".pids/backend-jobs.pid"))).toBe(false);
});

test("a process that ignores SIGTERM is killed after the grace period", async () => {
  const legacy = host();
  writeFileSync(join(checkout, "backend/.env"), "STUBBORN=1\n");
  await legacy.start(["worker"]);
  const began = Date.now();
  await legacy.stop("worker");
  expect(Date.now() - began).toBeGreaterThanOrEqual(600);
  expect((await legacy.inspect()).writers.worker.running).toBeUndefined();
});

test("when the worker's pid file names an unrelated process, stopping the worker fails and leaves that process running", async () => {
  const other = spawn("sleep", ["60"]);
  children.push(other);
  writeFileSync(join(checkout, ".pids/backend-jobs.pid"), `${other.pid}\n`);
  const legacy = host();
  expect((await legacy.inspect()).writers.worker).toMatchObject({
    ours: false,
    running: { pid: other.pid, args: "sleep 60" },
  });
  const message = expect.stringMatching(`${other.pid}.*\\.pids/backend-jobs\\.pid.*"sleep 60"`) as string;
  await expect(legacy.stop("worker")).rejects.toMatchObject({ status: 3, message });
  expect(other.exitCode).toBeNull();
});

test("a second worker from the same checkout is reported as a foreign process, but an editor or another checkout's worker is not", async () => {
  const legacy = host();
  await legacy.start(["worker"]);
  const second = spawn(join(folder, "bun"), ["run", "src/jobs/worker.ts"], { cwd: join(checkout, "backend") });
  const editor = spawn("bash", ["-c", 'exec -a "vi backend/src/jobs/worker.ts" sleep 60'], { cwd: checkout });
  const elsewhere = spawn(join(folder, "bun"), ["run", "/app/src/jobs/worker.ts"], { cwd: folder });
  children.push(second, editor, elsewhere);
  await new Promise((done) => setTimeout(done, 100));
  const { foreign } = (await legacy.inspect()).writers.worker;
  expect(foreign.map(({ pid }) => pid)).toEqual([second.pid]);
});

test("a child process of the legacy worker is not reported as a foreign worker", async () => {
  writeFileSync(join(folder, "bun"), `#!/bin/bash\nif [ -z "$BELOW" ]; then BELOW=1 "$0" "$@"; else sleep 60; fi\n`);
  const legacy = host();
  await legacy.start(["worker"]);
  expect((await legacy.inspect()).writers.worker).toMatchObject({ ours: true, foreign: [] });
});

test("a configured stop command is used instead of signalling the PID, and SIGKILL follows if the process keeps running", async () => {
  const legacy = host({ stop: { worker: "echo asked > asked", api: undefined } });
  await legacy.start(["worker"]);
  await legacy.stop("worker");
  expect(existsSync(join(checkout, "asked"))).toBe(true);
  expect((await legacy.inspect()).writers.worker.running).toBeUndefined();
  const broken = host({ stop: { worker: "exit 7", api: undefined } });
  await broken.start(["worker"]);
  await expect(broken.stop("worker")).rejects.toThrow(/exit 7.* 7$/);
});

test("when a legacy process's start command fails, the error includes its output and exit status", async () => {
  await expect(
    host({ start: { worker: "echo no bun here >&2; exit 5", api: "true" } }).start(["worker"]),
  ).rejects.toThrow(/no bun here.*\b5\b/);
});

describe("files on the legacy host", () => {
  test("are replaced byte for byte, keeping their mode and a backup, and only if unchanged since they were read", async () => {
    const legacy = host();
    const path = join(checkout, "backend/.env");
    const odd = Buffer.concat([readFileSync(path), Buffer.from([0xff, 0xfe, 0x0d, 0x0a, 0x27, 0x24])]);
    writeFileSync(path, odd);
    const file = (await legacy.readFile("backend/.env"))!;
    await legacy.replaceFile("backend/.env", file.text.replace("http://old:1", "http://new:2"), {
      expected: file.sha256,
      backup: "backend/.env.before",
    });
    expect(
      readFileSync(path).equals(Buffer.from(odd.toString("latin1").replace("http://old:1", "http://new:2"), "latin1")),
    ).toBe(true);
    expect(statSync(path).mode & 0o777).toBe(0o640);
    expect(readFileSync(join(checkout, "backend/.env.before")).equals(odd)).toBe(true);
    await expect(legacy.replaceFile("backend/.env", "lost", { expected: file.sha256 })).rejects.toMatchObject({
      status: 3,
    });
    const now = (await legacy.readFile("backend/.env"))!;
    await legacy.replaceFile("backend/.env", "third", { expected: now.sha256, backup: "backend/.env.before" });
    expect(readFileSync(join(checkout, "backend/.env.before")).equals(odd)).toBe(true);
    expect(await legacy.readFile("none")).toBeUndefined();
  });

  test("are unchanged if base64 writes only part of the new content, and reports success", async () => {
    const path = join(checkout, "backend/.env");
    const [before, { sha256 }] = [readFileSync(path), (await host().readFile("backend/.env"))!];
    const script = buildReplaceFileScript(path, Buffer.from("A=1\nB=2\n"), { expected: sha256 });
    // A double of a base64 that ignores a failed write.
    const { status } = spawnSync("sh", ["-c", `base64() { echo A=1; }\n${script}`]);
    expect([status, readFileSync(path)]).toEqual([1, before]);
  });

  test("that are symbolic links stay links when their content is replaced", async () => {
    writeFileSync(join(folder, "shared.env"), "A=1\n");
    symlinkSync(join(folder, "shared.env"), join(checkout, "link.env"));
    const legacy = host();
    const file = (await legacy.readFile("link.env"))!;
    await legacy.replaceFile("link.env", "A=2\n", { expected: file.sha256 });
    expect(lstatSync(join(checkout, "link.env")).isSymbolicLink()).toBe(true);
    expect(readFileSync(join(folder, "shared.env"), "utf8")).toBe("A=2\n");
  });

  test("larger than a pipe buffer are read in full", async () => {
    const legacy = host();
    const text = "x".repeat(300_000);
    const { sha256 } = (await legacy.readFile("backend/.env"))!;
    await legacy.replaceFile("backend/.env", text, { expected: sha256 });
    expect((await legacy.readFile("backend/.env"))!.text).toBe(text);
  });

  test("with environment variables are parsed as a shell would parse them, including quotes, expansions and empty values", async () => {
    expect(await host().envValues("backend/.env", ["CONVEX_URL", "API_TOKEN", "EMPTY", "NONE"])).toEqual({
      CONVEX_URL: "http://old:1",
      API_TOKEN: "to ken",
      EMPTY: "",
    });
    expect(await host().envValues("none.env", ["A"])).toEqual({});
  });
});

test("the legacy host client reports whether a URL is reachable from that host", async () => {
  const server = createServer((_, response) => response.end("ok")).listen(0, "127.0.0.1");
  await new Promise((done) => server.once("listening", done));
  const { port } = server.address() as AddressInfo;
  expect(await host().reaches(`http://127.0.0.1:${port}/version`)).toBe(true);
  await new Promise((done) => server.close(done));
  expect(await host().reaches(`http://127.0.0.1:${port}/version`)).toBe(false);
});

describe("listing a Convex's imports from the legacy host", () => {
  const answered = async (
    status: number,
    body: unknown,
  ): Promise<{
    readonly ids: readonly string[];
    readonly requested: { readonly path?: string; readonly key?: string; readonly body: string };
  }> => {
    let requested: { path?: string; key?: string; body: string } = { body: "" };
    const server = createServer((request, response) => {
      requested = { path: request.url, key: request.headers.authorization, body: "" };
      request.on("data", (chunk: Buffer) => (requested.body += chunk.toString()));
      request.on("end", () => response.writeHead(status).end(typeof body === "string" ? body : JSON.stringify(body)));
    }).listen(0, "127.0.0.1");
    await new Promise((done) => server.once("listening", done));
    try {
      const { port } = server.address() as AddressInfo;
      const ids = await createConvexImportListerOnLegacyHost({
        checkout,
        adminKey: async () => 'an "odd\\key|01ab',
        run,
      })(`http://127.0.0.1:${port}`);
      return { ids, requested };
    } finally {
      await new Promise((done) => server.close(done));
    }
  };

  test("authenticates with the admin key, and returns the IDs of only the completed imports", async () => {
    const { ids, requested } = await answered(200, {
      status: "success",
      value: [
        { _id: "b", state: { state: "completed", num_rows_written: "AQ==" } },
        { _id: "c", state: { state: "failed" } },
        { _id: "a", state: { state: "completed" } },
      ],
    });
    expect(ids).toEqual(["a", "b"]);
    expect(requested).toEqual({
      path: "/api/query",
      key: 'Convex an "odd\\key|01ab',
      body: '{"path":"_system/cli/queryImport:list","args":[{}],"format":"convex_encoded_json"}',
    });
  });

  test.each([
    [401, { code: "BadAdminKey" }],
    [200, "<html>"],
    [502, "bad gateway"],
  ])("throws on an error response or a body that is not JSON (HTTP status %d)", async (status, body) => {
    await expect(answered(status, body)).rejects.toThrow(`status ${status}`);
  });

  test("throws when the Convex is unreachable", async () => {
    await expect(
      createConvexImportListerOnLegacyHost({ checkout, adminKey: async () => "key", run })("http://127.0.0.1:9"),
    ).rejects.toThrow(/curl: \(7\)/);
  });
});

test("inspecting the legacy host fails, naming the path, when the app's checkout does not exist", async () => {
  await expect(host({ checkout: join(folder, "gone") }).inspect()).rejects.toThrow(/gone/);
});
