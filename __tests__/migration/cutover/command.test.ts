/** Tests the output, end state and exit status of `gvfx cutover`, on doubles of the ledger and the external systems. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { claimsIn } from "../../procedure/support/memory-kv";
import type { ClientsDouble } from "./support/clients-double";
import type { MemoryLedger } from "./support/memory-ledger";
import { Operator } from "./support/operator";

let folder: string;
let operator: Operator;
let ledger: MemoryLedger;
let clients: ClientsDouble;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-cutover-"));
  ({ ledger, clients } = operator = new Operator());
});
afterEach(() => rmSync(folder, { recursive: true }));

const cutover = (...args: readonly string[]) => operator.types(...args);

test("run and roll-back print their expected output, and status reports the state before, between and after them", async () => {
  await operator.reads("never begun", "status");
  await operator.reads("", "run");
  await operator.reads("done", "status");
  await operator.reads("done already", "run");
  await operator.reads("", "roll-back");
  await operator.reads("rolled back", "status");
});

test("cutover plan lists every step and changes nothing", async () => {
  await operator.reads("", "plan");
  expect([ledger.texts, clients.changes]).toEqual([[], []]);
});

test("a cutover without a completed data move does not start, and cutover plan reports that as a blocker", async () => {
  operator.dataMove = "none";
  await operator.reads("the data was not moved", "run");
  expect(JSON.parse((await cutover("plan", "--json")).out)).toEqual({
    atItsEnd: false,
    problems: [expect.stringContaining("(data-move)")],
  });
  await operator.reads("nothing was cut over", "roll-back");
  expect(ledger.texts).toEqual([]);
});

test("a failed check stops the cutover with a fix and the next options; an inconclusive check exits with 3 and can be accepted", async () => {
  clients.planted.smoke = { verdict: "fail", detail: "a stale feed", fix: "see the worker" };
  await operator.reads("a gate that fails", "run");
  await operator.reads("", "status");
  clients.planted.smoke = { verdict: "inconclusive", detail: "no worker runs", fix: "start it" };
  expect((await operator.reads("a gate that is inconclusive", "run")).status).toBe(3);
  expect(clients.changes).toEqual([]);
  expect(await cutover("run", "--accept", "smoke=no model is trained yet")).toMatchObject({ status: 0 });
  expect((await cutover("status", "--json")).out).toContain('"reason": "no model is trained yet"');
});

test("--accept is refused for a step that cannot be overridden, for an unknown step, and without a reason", async () => {
  clients.planted.doctor = { verdict: "inconclusive", detail: "a node does not answer", fix: "log in" };
  expect((await cutover("run")).out).not.toContain("--accept");
  const accept = ["--accept", "preflight=it will be fine", "--accept", "smok=typo"];
  expect((await operator.reads("gates that nobody may go past", "run", ...accept)).status).toBe(2);
  await expect(cutover("run", "--accept", "smoke=")).rejects.toMatchObject({ code: "commander.invalidArgument" });
});

test("a failing rollback trigger stops the cutover before the next step, and the output suggests rolling back first", async () => {
  clients.planted.triggers = {
    verdict: "fail",
    detail: "apiErrorRatio: 0.2",
    fix: "",
    failedTriggers: ["apiErrorRatio"],
  };
  expect((await operator.reads("a roll-back is due", "run")).status).toBe(1);
});

test("a cutover is refused while another operator holds its lock, and the message names that operator", async () => {
  ledger.holder = { held: false, who: "trader@desk, process 9", since: "2026-01-01T11:00:00.000Z" };
  await operator.reads("somebody is at it", "run");
  expect(ledger.texts).toEqual([]);
});

test("a cutover that loses its lock stops and says so, and running the same command again resumes it", async () => {
  ledger.afterAppend = async (body) => {
    if (body.kind === "ended" && body.step === "preflight") ledger.lost.abort();
  };
  expect((await operator.reads("the lock is lost", "run")).status).toBe(130);
  expect(clients.changes).toEqual([]);
  ledger.afterAppend = async () => undefined;
  expect(await cutover("run")).toMatchObject({ status: 0 });
});

test("a rollback that fails with no worker running reports that, as does status, and blocks other operators until it finishes", async () => {
  await cutover("run");
  clients.before = async (call) => {
    if (call === "legacy.start worker") throw new Error("the connection is lost");
  };
  expect((await operator.reads("no worker runs", "roll-back")).status).toBe(3);
  expect((await operator.reads("no worker runs", "status")).status).toBe(1);
  await expect(claimsIn(operator.kv, "ben@desk").take("give-nomad")).rejects.toThrow("gvfx cutover roll-back");
  clients.before = async () => undefined;
  expect(await cutover("roll-back")).toMatchObject({ status: 0 });
  expect([clients.most, operator.kv.value]).toEqual([1, undefined]);
});

test("cutover status reports an unfinished data move from another machine, and exits with 1", async () => {
  await (await claimsIn(operator.kv).take("data-move", "m1")).suspend();
  expect((await operator.reads("a data move has not ended", "status")).status).toBe(1);
});

test("after a rollback without --data, roll-back --data still undoes the data move", async () => {
  await cutover("run");
  await cutover("roll-back");
  await operator.reads("rolled back already", "roll-back");
  await operator.reads("with its data", "roll-back", "--data");
  expect(ledger.lines()).toContain("ended data-back: pass");
});

test("a rollback that undid the data move ends by reporting that trading is halted, even if it was resumed after that step", async () => {
  await cutover("run");
  const { holder } = clients.lease;
  clients.undoDataMove = async () => {
    clients.lease.holder = () => Promise.reject(new Error("Consul is down"));
    return { verdict: "pass", detail: "undone", facts: { halted: true } };
  };
  const ending = /Trading is halted.*discarded the trades.*\n.*docs\/runbooks\/reconcile\.md.*trading resume$/;
  expect(await cutover("roll-back", "--data")).toMatchObject({ status: 3, out: expect.stringMatching(ending) });
  clients.lease.holder = holder;
  expect(await cutover("roll-back")).toMatchObject({ status: 0, out: expect.stringMatching(ending) });
});

test("a finished cutover runs again after it was reverted manually", async () => {
  await cutover("run");
  await clients.lease.assign("legacy");
  for (const name of ["worker", "api", "frontend"] as const) await clients.legacy.start(name);
  await clients.setSwitch("traffic", "legacy");
  expect((await cutover("status")).out).toMatch(/^REVERTED SINCE: .* now at legacy\..* cutover run$/m);
  expect(await cutover("run")).toMatchObject({ status: 0, out: expect.stringContaining("is done") });
  expect([await clients.switches(), clients.most]).toMatchObject([{ owner: "nomad", traffic: "nomad" }, 1]);
});

test.each([
  ["worker", () => clients.legacy.stop("worker").then(() => clients.lease.assign("nomad"))],
  ["traffic", () => clients.setSwitch("traffic", "nomad")],
])("a finished rollback runs again after the %s was given to Nomad manually", async (_what, giveToNomad) => {
  await cutover("run");
  await cutover("roll-back");
  await giveToNomad();
  expect(JSON.parse((await cutover("status", "--json")).out).now).toMatch(/now at Nomad\..* cutover roll-back$/);
  expect(await cutover("roll-back")).toMatchObject({ status: 0, out: expect.stringContaining("is back at legacy") });
  expect([await clients.switches(), clients.most]).toMatchObject([{ owner: "legacy", traffic: "legacy" }, 1]);
});

test("when Consul is unavailable, cutover status warns that it reports a finished cutover from the recorded steps alone", async () => {
  await cutover("run");
  jest.spyOn(clients, "switches").mockRejectedValue(new Error("no leader"));
  expect(await cutover("status")).toMatchObject({
    status: 0,
    out: expect.stringMatching(/ledger's record only\..*no leader/),
  });
});

describe("a saved plan", () => {
  let file: string;
  beforeEach(async () => {
    file = join(folder, "plan.json");
    expect(await cutover("plan", "--save", file)).toMatchObject({ status: 0 });
  });

  test("is executed by cutover run --plan, and a cutover plan is refused by roll-back --plan", async () => {
    expect(await cutover("run", "--plan", file)).toMatchObject({ status: 0 });
    expect((await operator.reads("a plan of the way forward", "roll-back", "--plan", file)).status).toBe(2);
  });

  test("is refused, listing the newer entries, when the cutover's ledger has changed since the plan was saved", async () => {
    // Creates a second plan from the same ledger, one second later.
    clients.now += 1_000;
    clients.planted.smoke = { verdict: "fail", detail: "a stale feed", fix: "see the worker" };
    await cutover("run");
    const before = ledger.texts.length;
    expect(JSON.parse(readFileSync(file, "utf8")).parent).toBe("none");
    clients.planted.smoke = undefined;
    await operator.reads("a plan that is stale", "run", "--plan", file);
    expect(ledger.texts).toHaveLength(before);
  });

  test.each([
    ["a plan that somebody changed", (text: string) => text.replace(/\s*"one-writer",/, "")],
    ["a file that holds no plan", () => "{}"],
  ])("is refused with exit status 2, and no step is recorded, when --plan is given %s", async (scene, change) => {
    writeFileSync(file, change(readFileSync(file, "utf8")));
    expect((await operator.reads(scene, "run", "--plan", file)).status).toBe(2);
    expect(ledger.texts).toEqual([]);
  });
});
