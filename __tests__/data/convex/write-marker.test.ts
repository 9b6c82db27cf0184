/** Write markers, against a server that responds like Convex's `/api/document_deltas`. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { createChangeLogCheckpoint, findTablesWrittenSince } from "../../../migration/convex/write-marker";
import type { StoredFile } from "../../../migration/systems/convex-transfer";

/** A timestamp that a float cannot represent. */
const FIRST = BigInt(Date.now() + 60_000) * 1_000_000n + 1n;
let log: string[];
let fileIds: string[];
let status: number;
let served: number;
let echoesCursor: boolean;

// Returns one change per page. Change n has the timestamp FIRST + n.
const server = createServer((request, response) => {
  const cursor = BigInt(new URL(request.url!, "http://convex").searchParams.get("cursor")!);
  const next = cursor < FIRST ? 0 : Number(cursor - FIRST) + 1;
  const values = log.slice(next, next + 1).map((_table) => ({ _table, cursor: 1.5 }));
  served += values.length;
  const end = echoesCursor ? cursor : FIRST + BigInt(Math.min(next, log.length - 1));
  response
    .writeHead(status)
    .end(`{"values":${JSON.stringify(values)},"cursor":${end},"hasMore":${next + 1 < log.length}}`);
});
const instance = () => ({
  access: {
    side: "legacy" as const,
    address: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    adminKey: async () => "key",
    instanceName: async () => "name",
  },
  async *files() {
    for (const id of fileIds) yield { id } as StoredFile;
  },
});

beforeAll(() => new Promise<void>((done) => server.listen(0, "127.0.0.1", done)));
afterAll(() => new Promise((done) => server.close(done)));
beforeEach(() => void ([log, fileIds, status, served, echoesCursor] = [["old", "old"], ["f1"], 200, 0, false]));

test("exactly the tables, including file storage, that were written after a checkpoint in Convex's change log are reported", async () => {
  const marker = await createChangeLogCheckpoint(instance());
  expect(await findTablesWrittenSince(instance(), marker)).toEqual([]);
  log.push("trades", "candles");
  fileIds = ["f2"];
  expect(await findTablesWrittenSince(instance(), marker)).toEqual(["_storage", "candles", "trades"]);
});

test("looking for writes since a checkpoint fails if Convex's change log cannot be read, instead of reporting no writes", async () => {
  const marker = await createChangeLogCheckpoint(instance());
  status = 404;
  await expect(findTablesWrittenSince(instance(), marker)).rejects.toThrow(/404/);
});

test("creating a checkpoint in Convex's change log downloads no log entries, even if the backend's clock is ahead", async () => {
  await createChangeLogCheckpoint(instance());
  expect(served).toBe(0);
});

test("creating a checkpoint fails if Convex does not report the end of its change log", async () => {
  echoesCursor = true;
  await expect(createChangeLogCheckpoint(instance())).rejects.toThrow(/end of its change log/);
});
