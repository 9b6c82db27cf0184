/** An export that keeps failing is given up and canceled; a slow one, or another client's, is not. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Duration } from "../../../contracts/units";
import { silentProgress } from "../../../scripts/command/progress";
import { ExportFailureDetector, runExportWithFailureDetection } from "../../../migration/convex/export-watch";
import { type CliExportOptions, CliFailure } from "../../../scripts/systems/convex/cli";
import { problem } from "../../command/support/problem";

const repeat = (times: number, ...messages: (string | undefined)[]) =>
  Array.from({ length: times }, () => messages).flat();
const trades = (count: number) => `Backing up trades: ${count.toLocaleString("en-US")} / 9,000,000 documents`;
const ATTEMPT = ["Beginning backup", "Backing up trades", trades(5), "Backing up _storage"];
const FILES = ["Backing up _storage: 900 / 999 entries (metadata)", "Backing up _storage: 3 / 999 files (downloading)"];

test.each([
  ["fails at a lost file", true, repeat(4, ...ATTEMPT)],
  ["fails within a table", true, repeat(4, trades(900), trades(2_000))],
  ["cannot start its upload", true, repeat(1_000, "Beginning backup")],
  ["fails faster than it is polled", true, repeat(1_000, "Backing up _storage")],
  ["survives two restarts", false, [...repeat(3, ...ATTEMPT), ...FILES]],
  ["advances every ten minutes", false, Array.from({ length: 30 }, (_, i) => repeat(600, trades(i * 500))).flat()],
  ["reports only table names", false, repeat(20_000, "Backing up trades")],
  ["reports no progress", false, repeat(20_000, undefined)],
])(
  "the progress messages of an export that %s are classified as a repeatedly failing export: %s",
  (_, expected, messages) => {
    const detector = new ExportFailureDetector();
    expect(messages.some((message) => detector.observe(message) !== undefined)).toBe(expected);
  },
);

let polls: number;
let canceled: string[];
let cancelStatuses: number[];
let onPoll: () => object | void;
const server = createServer((request, response) => {
  if (request.url === "/api/export/zip/7") return void response.end("snapshot");
  if (request.url !== "/api/query") {
    canceled.push(request.url!);
    return void response.writeHead(cancelStatuses.shift() ?? 200).end();
  }
  const value = { _id: "own", state: "in_progress", progress_message: ATTEMPT[polls++ % ATTEMPT.length], ...onPoll() };
  response.end(JSON.stringify({ status: "success", value }));
});
beforeAll(() => new Promise<void>((done) => server.listen(0, "127.0.0.1", done)));
afterAll(() => new Promise((done) => server.close(done)));
beforeEach(() => void ([polls, canceled, cancelStatuses, onPoll] = [0, [], [], () => undefined]));

/** Runs an export with a CLI that waits until it is stopped. `atPoll` may interrupt it, or replace fields of a response. */
function run(atPoll: (interrupt: () => void, cli: CliExportOptions) => object | void = () => undefined): Promise<void> {
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const exportSnapshot = (_path: string, options: CliExportOptions) =>
    new Promise<void>((_done, fail) => {
      const interrupt = () => fail(new Error("interrupted"));
      options.signal!.addEventListener("abort", interrupt);
      onPoll = () => atPoll(interrupt, options);
      options.onRequest!();
    });
  return runExportWithFailureDetection(
    { side: "legacy", address, adminKey: async () => "key", instanceName: async () => "name" },
    { exportSnapshot },
    "unused.zip",
    { includeFiles: true, progress: silentProgress, pollEvery: Duration.ms(1) },
  );
}

test.each([200, 404])(
  "an export that keeps failing is canceled and reported as export-failing when the cancel request returns HTTP %d",
  async (status) => {
    cancelStatuses = [status];
    await expect(run()).rejects.toThrow(problem("export-failing"));
    expect(canceled).toEqual(["/api/export/cancel/own"]);
  },
);

test("a request to cancel a failing export is retried if Convex answers 503 because of a concurrent progress update", async () => {
  cancelStatuses = [503];
  await expect(run()).rejects.toThrow(problem("export-failing"));
  expect(canceled).toEqual(["/api/export/cancel/own", "/api/export/cancel/own"]);
});

test("an interrupt cancels the export", async () => {
  await expect(run((interrupt) => void (polls === 5 && interrupt()))).rejects.toThrow("interrupted");
  expect(canceled).toEqual(["/api/export/cancel/own"]);
});

test.each<[string, Parameters<typeof run>[0]]>([
  ["began before the CLI's request", (interrupt) => void (polls === 2 && interrupt())],
  ["followed the CLI's own", (interrupt) => (polls >= 5 ? (interrupt(), { _id: "other" }) : undefined)],
  ["runs during the download", (interrupt, cli) => void (cli.onCreated!(), setTimeout(interrupt, 50))],
])("another client's export that %s is not canceled", async (_, atPoll) => {
  await expect(run(atPoll)).rejects.toThrow("interrupted");
  expect(canceled).toEqual([]);
});

describe("after the Convex CLI's query for the export's status has timed out", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-export-"));
  afterAll(() => rmSync(folder, { recursive: true }));
  const completed = { state: "completed", start_ts: 7 };

  async function resume(file: string, signal?: AbortSignal) {
    const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const exportSnapshot = async (_path: string, { onRequest }: CliExportOptions) => {
      onRequest!();
      throw new CliFailure("CLI failed", [
        "[CONVEX Q(_system/cli/exports:getLatest)] Server Error",
        "Function execution timed out",
      ]);
    };
    await runExportWithFailureDetection(
      { side: "legacy", address, adminKey: async () => "key", instanceName: async () => "name" },
      { exportSnapshot },
      join(folder, file),
      { includeFiles: true, progress: silentProgress, signal, pollEvery: Duration.ms(1) },
    );
    return readFileSync(join(folder, file), "utf8");
  }

  test("the export is awaited and downloaded", async () => {
    onPoll = () => (polls > 5 ? completed : undefined);
    expect([await resume("a.zip"), canceled]).toEqual(["snapshot", []]);
  });

  test("the export fails if the downloaded snapshot cannot be written to disk", async () => {
    onPoll = () => completed;
    await expect(resume("missing/a.zip")).rejects.toMatchObject({
      code: "ENOENT",
      stack: expect.stringContaining("appendFileSync"),
    });
  });

  test.each([{ state: "canceled" }, { ...completed, _id: "other" }])(
    "the CLI's error is rethrown if Convex's latest export was canceled or belongs to another client: %j",
    async (latest) => {
      onPoll = () => (polls > 5 ? latest : undefined);
      await expect(resume("b.zip")).rejects.toThrow("CLI failed");
    },
  );

  test("a failing export is still canceled", async () => {
    await expect(resume("c.zip")).rejects.toThrow(problem("export-failing"));
    expect(canceled).toEqual(["/api/export/cancel/own"]);
  });

  test("an interrupt still cancels the export", async () => {
    const interrupt = new AbortController();
    onPoll = () => void (polls === 6 && interrupt.abort());
    await expect(resume("d.zip", interrupt.signal)).rejects.toThrow();
    expect(canceled).toEqual(["/api/export/cancel/own"]);
  });
});
