import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DeliveryQueue } from "../../runtime/guardian/delivery-queue";
import { CutoverLedgerWriter } from "../../runtime/guardian/ledger";
import { nonEmpty } from "../support/non-empty";
import { double, NomadVariables, TOKENS, type Double } from "./support/doubles";

const FOLDER = "gvfx/cutover/guardian";
let now = Date.parse("2026-01-01T12:00:00Z");
const clock = () => now;
const logged: string[] = [];
let nomad: Double;
let variables: NomadVariables;

beforeEach(() => {
  variables = new NomadVariables();
  logged.length = 0;
});
afterEach(() => nomad.close());

async function ledger(answer = variables.answer as Parameters<typeof double>[0]) {
  nomad = await double(answer);
  return new CutoverLedgerWriter(
    { folder: FOLDER, namespace: "gvfx", writer: "0123abcd" },
    { address: nomad.url, token: TOKENS.NOMAD_TOKEN },
    { now: clock, steadyNow: clock, log: (_level, message) => void logged.push(message) },
  );
}

test("each ledger entry is a separate Nomad variable, created by check-and-set in the job's namespace with the job's token", async () => {
  const book = await ledger();
  book.append("verdict", { trigger: "apiErrorRatio", value: 0.06, reason: "because", previous: null });
  book.append("verdict", { trigger: "rlErrorRatio" });
  await book.backlog.flush();
  expect([...variables.entries.keys()]).toEqual([
    `${FOLDER}/20260101T120000000Z-0123abcd-0001`,
    `${FOLDER}/20260101T120000000Z-0123abcd-0002`,
  ]);
  expect(variables.of("verdict")[0]).toEqual({
    id: "20260101T120000000Z-0123abcd-0001",
    kind: "verdict",
    at: "2026-01-01T12:00:00.000Z",
    writer: "0123abcd",
    trigger: "apiErrorRatio",
    value: "0.06",
    reason: "because",
    previous: "",
  });
  for (const { query, headers } of nomad.requests)
    expect([query.get("cas"), query.get("namespace"), headers["x-nomad-token"]]).toEqual([
      "0",
      "gvfx",
      TOKENS.NOMAD_TOKEN,
    ]);
  // Nomad accepts only variable paths that match this pattern.
  for (const path of variables.entries.keys()) expect(path).toMatch(/^[a-zA-Z0-9-_~/]{1,128}$/);
});

test("retrying a ledger write whose response was lost does not create a duplicate entry", async () => {
  let lost = 1;
  const book = await ledger((request) => {
    const answer = variables.answer(request);
    return request.method === "PUT" && lost-- > 0 ? undefined : answer;
  });
  book.append("start", {});
  await book.backlog.flush();
  expect(book.backlog.waiting).toHaveLength(1);
  now += 1_000;
  await book.backlog.flush();
  expect(book.backlog.waiting).toHaveLength(0);
  expect(variables.entries.size).toBe(1);
});

test("a ledger entry whose name is already taken gets a suffix instead of overwriting the existing entry", async () => {
  const book = await ledger();
  const taken = `${FOLDER}/${new Date(now).toISOString().replace(/[-:.]/g, "")}-0123abcd-0001`;
  variables.entries.set(taken, { id: "somebody else's", kind: "other" });
  book.append("start", {});
  await book.backlog.flush();
  expect(variables.entries.get(taken)).toEqual({ id: "somebody else's", kind: "other" });
  expect([...variables.entries.keys()]).toEqual([taken, `${taken}-2`]);
});

test("ledger writes are retried with backoff during a Nomad outage, and the entries arrive in order", async () => {
  const book = await ledger();
  variables.outage = true;
  book.append("first", {});
  await book.backlog.flush();
  for (const [pause, requests] of [
    [999, 1],
    [1, 2],
    [1_999, 2],
    [1, 3],
  ]) {
    now += pause;
    await book.backlog.flush();
    expect(nomad.requests).toHaveLength(requests);
  }
  book.append("second", {});
  variables.outage = false;
  now += 4_000;
  await book.backlog.flush();
  expect([...variables.entries.values()].map((items) => items.kind)).toEqual(["first", "second"]);
  expect(nonEmpty(logged).every((line) => line.includes("the ledger cannot be written"))).toBe(true);
});

test("the ledger writer uses Nomad's Task API Unix socket if both a socket and an address are configured", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-"));
  nomad = await double(variables.answer, join(folder, "api.sock"));
  const book = new CutoverLedgerWriter(
    { folder: FOLDER, namespace: "gvfx", writer: "w" },
    { socketPath: join(folder, "api.sock"), address: "http://127.0.0.1:9", token: "t" },
    { now: clock, steadyNow: clock, log: (_level, message) => void logged.push(message) },
  );
  book.append("start", {});
  await book.backlog.flush();
  expect(logged).toEqual([]);
  expect(variables.of("start")).toHaveLength(1);
  rmSync(folder, { recursive: true });
});

test("a full delivery queue drops periodic summaries first, then its oldest items, but never the item being sent", async () => {
  nomad = await double(() => ({ status: 200 }));
  let release = () => undefined as void;
  const delivered: string[] = [];
  const backlog = new DeliveryQueue<string>(
    async (item) => {
      if (item === "a") await new Promise<void>((resolve) => (release = resolve));
      delivered.push(item);
    },
    { limit: 3, expendable: (item) => item.startsWith("summary"), onFailure: () => undefined, now: clock },
  );
  backlog.add("a");
  const flushed = backlog.flush();
  for (const item of ["b", "summary", "c", "d"]) backlog.add(item);
  release();
  await flushed;
  expect(delivered).toEqual(["a", "c", "d"]);
  expect(backlog.dropped).toBe(2);
});
