/** Tests that logging never blocks on its reader, and never reveals a token. */
import { spawn } from "node:child_process";
import { closeSync, constants, mkdtempSync, openSync, readFileSync, readSync, rmSync, writeFileSync } from "node:fs";
import { createServer, connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { spawnSync } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { createJsonLog } from "../../../runtime/worker-lease/log";
import { NonBlockingWriter } from "../../../runtime/worker-lease/non-blocking-writer";
import { FailureLog } from "../../../runtime/worker-lease/failure-log";
import { bundleModules } from "../support/planted-defects";
import { recordingLog } from "./support/program";

const folder = mkdtempSync(join(tmpdir(), "gvfx-output-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** A 1 kB line. The tests write enough of them to exceed a pipe's capacity of 64 KiB. */
const LINE = "x".repeat(1_000);

describe("a pipe whose reader hangs", () => {
  const path = join(folder, "pipe");
  let reader: number;
  let writer: number;
  beforeEach(() => {
    rmSync(path, { force: true });
    expect(spawnSync("mkfifo", [path]).status).toBe(0);
    reader = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
    writer = openSync(path, constants.O_WRONLY);
  });
  afterEach(() => [reader, writer].forEach((fd) => closeSync(fd)));

  const readAll = () => {
    const buffer = Buffer.alloc(1 << 20);
    try {
      return buffer.toString("utf8", 0, readSync(reader, buffer));
    } catch {
      return "";
    }
  };

  test("does not block the log writer: lines that fit are buffered, the rest are dropped and counted, and complete lines arrive in order", async () => {
    const output = new NonBlockingWriter(writer);
    // Without /proc, a pipe cannot be reopened, so it is treated like a socket.
    expect(output.kind).toBe(process.platform === "linux" ? "pipe" : "socket");
    // Nothing reads yet, so a blocking write would never return.
    for (let i = 0; i < 1_000; i += 1) output.writeLine(`${i} ${LINE}`);
    expect(output.pending.length).toBeGreaterThan(100);
    expect(output.dropped).toBeGreaterThan(500);
    let text = "";
    while (output.pending.length > 0) {
      text += readAll();
      await pause(20);
    }
    text += readAll();
    const numbers = text
      .trimEnd()
      .split("\n")
      .map((line) => {
        expect(line).toMatch(/^\d+ x{1000}$/);
        return Number(line.split(" ")[0]);
      });
    expect(numbers).toEqual([...numbers].sort((a, b) => a - b));
    expect(numbers.length + output.dropped).toBe(1_000);
    expect(numbers.at(-1)).toBe(999);
  });

  test("stays in blocking mode for a child process that shares it with the non-blocking log writer", async () => {
    const output = new NonBlockingWriter(writer);
    output.writeLine("ours");
    // This child shares the open pipe, and writes more than the pipe's capacity.
    const child = spawn("sh", ["-c", "head -c 100000 /dev/zero && echo done >&2"], {
      stdio: ["ignore", writer, "pipe"],
    });
    let said = "";
    child.stderr?.on("data", (chunk: Buffer) => (said += chunk));
    await pause(200);
    let size = 0;
    for (let i = 0; i < 100 && size < 100_000; i += 1) {
      size += readAll().length;
      await pause(20);
    }
    await new Promise((resolve) => (child.exitCode === null ? child.once("exit", resolve) : resolve(0)));
    expect(said).toBe("done\n");
  });
});

test("writing a log line to a pipe whose reader has closed drops the line without throwing", async () => {
  const path = join(folder, "gone");
  spawnSync("mkfifo", [path]);
  const reader = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  const writer = openSync(path, constants.O_WRONLY);
  const output = new NonBlockingWriter(writer);
  closeSync(reader);
  output.writeLine("unread");
  while (output.pending.length > 0) await pause(10);
  expect(output).toMatchObject({ dropped: 1, pending: [] });
  closeSync(writer);
});

test("writing log lines to a socket whose reader hangs does not block the process", async () => {
  const accepted = new Promise<Socket>((resolve) => {
    const server = createServer((socket) => {
      server.close();
      resolve(socket.pause());
    });
    server.listen(join(folder, "socket"));
  });
  // The child's stdout is a socket, as it is under systemd's journal.
  const client = connect(join(folder, "socket"));
  const there = await accepted;
  await new Promise((resolve) => setImmediate(resolve));
  const bundle = join(folder, "output.mjs");
  writeFileSync(bundle, bundleModules(["non-blocking-writer"], "esm"));
  const text = `import { NonBlockingWriter } from ${JSON.stringify(bundle)};
    const output = new NonBlockingWriter(1);
    for (let i = 0; i < 2000; i += 1) output.writeLine(i + " ${LINE}");
    console.error(JSON.stringify({ kind: output.kind, waiting: output.pending.length, stuck: output.hasBlockedWrite }));
    setTimeout(() => process.kill(process.pid, "SIGKILL"), 100);`;
  writeFileSync(join(folder, "socket.mjs"), text);
  const child = spawn(process.execPath, [join(folder, "socket.mjs")], {
    stdio: ["ignore", (client as unknown as { _handle: { fd: number } })._handle.fd, "pipe"],
  });
  let said = "";
  child.stderr?.on("data", (chunk: Buffer) => (said += chunk));
  await new Promise((resolve) => child.once("close", resolve));
  const { kind, waiting, stuck } = JSON.parse(said) as {
    kind: string;
    waiting: number;
    stuck: boolean;
  };
  expect([kind, stuck]).toEqual(["socket", true]);
  expect(waiting).toBeGreaterThan(100);
  there.destroy();
  client.destroy();
});

test("log lines written to a regular file are all written synchronously", () => {
  const path = join(folder, "file");
  const fd = openSync(path, "a");
  const output = new NonBlockingWriter(fd);
  for (let i = 0; i < 500; i += 1) output.writeLine(LINE);
  closeSync(fd);
  expect(readFileSync(path, "utf8")).toBe(`${LINE}\n`.repeat(500));
});

test("a log line is one JSON object, with secret tokens redacted in every field", () => {
  const lines: string[] = [];
  const secrets = new Set<string>();
  const log = createJsonLog((line) => lines.push(line), { secrets, now: () => new Date(0) });
  secrets.add("0123-secret");
  log("error", "consul-refuses", "token 0123-secret is refused", { why: ["0123-secret"] });
  expect(lines).toEqual([
    '{"at":"1970-01-01T00:00:00.000Z","level":"error","event":"consul-refuses","message":"token [token] is refused","why":["[token]"]}',
  ]);
});

test("a persistent problem is logged when it begins, changes and ends, and every 30 s", () => {
  const { log, lines } = recordingLog();
  let at = 0;
  const failure = new FailureLog(log, () => at);
  for (; at < 65_000; at += 1_000) failure.reportFailure("consul", "warning", "consul-fails", "m", { why: "w" });
  expect(lines.map(({ fields }) => fields)).toEqual([
    { why: "w", times: 1, lastsMs: 0 },
    { why: "w", times: 31, lastsMs: 30_000 },
    { why: "w", times: 61, lastsMs: 60_000 },
  ]);
  failure.reportFailure("consul", "error", "consul-refuses", "other", {});
  failure.reportRecovery("consul");
  failure.reportRecovery("consul");
  expect(lines.slice(3)).toEqual([
    { level: "error", event: "consul-refuses", message: "other", fields: { times: 66, lastsMs: 65_000 } },
    {
      level: "info",
      event: "consul-answers",
      message: "consul has recovered",
      fields: { times: 66, lastedMs: 65_000 },
    },
  ]);
});

test("the logged duration of a recurring failure counts from its first occurrence", () => {
  const { log, lines } = recordingLog();
  const times = [7_000, 37_000, 38_000];
  const failures = new FailureLog(log, () => times.shift()!);
  for (let count = 0; count < 2; count++) failures.reportFailure("consul", "warning", "consul-fails", "m", {});
  failures.reportRecovery("consul");
  expect(lines.map(({ fields }) => fields.lastsMs ?? fields.lastedMs)).toEqual([0, 30_000, 31_000]);
});
