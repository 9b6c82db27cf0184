/** Tests which migration steps declare downtime, and which runs leave a claim. Uses the real claims on doubles. */
import { performMove, undoMove } from "../../migration/data-move/procedure";
import { wrapClaimForNestedProcedure } from "../../migration/downtime";
import type { Claim } from "../../scripts/procedure/claims";
import { claimsIn, MemoryKv } from "../procedure/support/memory-kv";
import { ClientsDouble as CutoverDouble } from "./cutover/support/clients-double";
import { MemoryLedger } from "./cutover/support/memory-ledger";
import { perform } from "./cutover/support/procedure";
import { MemoryJournal, options } from "./data-move/support/run-move";
import { ClientsDouble as MoveDouble } from "./data-move/support/clients-double";

const claimIn = (value: string | undefined) => (JSON.parse(value ?? "[]") as Claim[]).at(0);
const unreachable = () => Promise.reject(new Error("unreachable"));

describe("cutover and rollback", () => {
  function createCutover() {
    const [kv, ledger, clients] = [new MemoryKv(), new MemoryLedger(), new CutoverDouble()];
    /** Runs the procedure, and returns the steps that called an external system during a downtime. */
    async function run(direction: "forward" | "roll-back") {
      const steps = new Set<string>();
      let step = "";
      clients.before = async () => void (claimIn(kv.value)?.downtime && steps.add(step));
      await perform(ledger, clients, direction, { claims: claimsIn(kv), beforeStep: (id) => (step = id) });
      return [...steps];
    }
    return { kv, clients, run };
  }

  test("only the steps that hand the worker over between legacy and Nomad declare planned downtime", async () => {
    const { kv, run } = createCutover();
    expect(await run("forward")).toEqual(["stop-legacy-worker", "give-worker"]);
    expect(await run("roll-back")).toEqual(["take-worker", "legacy-worker"]);
    expect(kv.value).toBeUndefined();
  });

  test("a cutover whose worker handover fails keeps its claim (lock), but no longer declares planned downtime", async () => {
    const { kv, clients, run } = createCutover();
    clients.planted.notTaken = true;
    await run("forward");
    expect([claimIn(kv.value)?.kind, claimIn(kv.value)?.downtime]).toEqual(["cutover", undefined]);
  });

  test.each<readonly [string, (clients: CutoverDouble) => unknown]>([
    ["an unknown worker", (w) => (w.planted.legacyWorker = { foreign: ["process 9"] })],
    ["a wrong pid file", (w) => (w.planted.legacyWorker = { ours: false })],
    ["an unreachable host", (w) => (w.legacy.worker = unreachable)],
  ])("no claim (lock) is left behind when %s stops the procedure before it changes anything", async (_, plant) => {
    const { kv, clients, run } = createCutover();
    plant(clients);
    await run("forward");
    expect([clients.changes, kv.value]).toEqual([[], undefined]);
    clients.smoke = unreachable;
    await run("roll-back");
    expect([clients.changes, kv.value]).toEqual([[], undefined]);
  });

  test("a cutover retry that fails without changing anything keeps the claim (lock) left by an earlier run that did make a change", async () => {
    const { kv, clients, run } = createCutover();
    clients.planted.restarts = true;
    await run("forward");
    clients.legacy.worker = unreachable;
    await run("forward");
    expect(claimIn(kv.value)?.kind).toBe("cutover");
  });
});

describe("data move and undo", () => {
  function createMove() {
    const clients = new MoveDouble();
    const journal = new MemoryJournal(clients);
    /** Steps that began during a downtime. */
    const steps: string[] = [];
    const append = journal.append.bind(journal);
    journal.append = (entry) => {
      if ((entry.event === "begin" || entry.event === "undo-begin") && claimIn(clients.state.lock)?.downtime)
        steps.push(entry.step);
      append(entry);
    };
    return { clients, steps, mover: options(clients, journal) };
  }

  test("planned downtime is declared only for the steps from stopping the legacy processes until they run again", async () => {
    const { clients, steps, mover } = createMove();
    await performMove(mover);
    expect(steps.splice(0).join(" ")).toBe(
      "stop quiet export import validate compare timescale close-runs evidence switch start writing",
    );
    await undoMove(mover, true);
    expect([steps.join(" "), clients.state.lock]).toEqual(["start switch evidence stop", undefined]);
  });

  test("the declared downtime grows with the duration of the preliminary Convex export, and a failed step clears it", async () => {
    const { clients, mover } = createMove();
    const { exportTo } = clients.source;
    clients.source.exportTo = (file) => clients.clock.wait(60_000, mover.signal).then(() => exportTo(file));
    let during: Claim | undefined;
    clients.target.importFrom = () => {
      during = claimIn(clients.state.lock);
      return unreachable();
    };
    await expect(performMove(mover)).rejects.toThrow("unreachable");
    expect(during).toMatchObject({
      since: "2026-02-01T12:00:00.000Z",
      downtime: { step: "import", until: "2026-02-01T12:20:00.000Z" },
    });
    expect([claimIn(clients.state.lock)?.kind, claimIn(clients.state.lock)?.downtime]).toEqual([
      "data-move",
      undefined,
    ]);
  });

  test("undoing a data move as part of a cutover rollback declares downtime on the rollback's claim (lock), and does not release it", async () => {
    const { clients, steps, mover } = createMove();
    await performMove(mover);
    steps.length = 0;
    const outer = await clients.keys.hold("outer");
    clients.keys.hold = async () => wrapClaimForNestedProcedure(outer);
    await undoMove(mover, true);
    expect([steps.join(" "), claimIn(clients.state.lock)?.id]).toEqual(["start switch evidence stop", "outer"]);
  });

  test.each(["source", "target"] as const)(
    "a data move whose first export of the %s Convex fails leaves no claim (lock), and resuming it repeats the preflight",
    async (side) => {
      const { clients, mover } = createMove();
      const { exportTo } = clients[side];
      clients[side].exportTo = unreachable;
      await expect(performMove(mover)).rejects.toThrow("unreachable");
      expect(clients.state.lock).toBeUndefined();
      clients[side].exportTo = exportTo;
      clients.state.owners.worker = "nomad";
      await expect(performMove(mover)).rejects.toThrow("worker-owner is nomad");
      expect([clients.state.lock, clients.state.target.functions]).toEqual([undefined, undefined]);
      clients.state.owners.worker = "legacy";
      await performMove(mover);
      expect(clients.state.evidence.verdict).toBe("pass");
    },
  );

  test("an undo that fails before stopping any process leaves a claim (lock) only if it has already halted trading", async () => {
    const { clients, mover } = createMove();
    await performMove(mover);
    clients.trades.pendingOrders = unreachable;
    const kinds = [];
    for (const apiRuns of [false, false, true, false]) {
      clients.state.running.api = apiRuns;
      await expect(undoMove(mover, true)).rejects.toThrow("Nothing was stopped yet");
      kinds.push(claimIn(clients.state.lock)?.kind);
    }
    expect(kinds).toEqual([undefined, undefined, "data-move", "data-move"]);
  });
});
