/** Tests each guard of the undo with the defect that it must catch. */
import { performMove, undoMove } from "../../../migration/data-move/procedure";
import { replayJournal } from "../../../migration/data-move/state";
import { MemoryJournal, options } from "./support/run-move";
import { ClientsDouble, NEW_URL } from "./support/clients-double";
import { moved, Operator } from "./support/operator";

const GIVE_UP = ["move undo", "--give-up-new-writes"] as const;

/** Returns an operator whose move stopped during the freeze, because the import lost a row. */
async function frozen(): Promise<Operator> {
  const operator = new Operator();
  operator.clients.faults.importLoses = "trades";
  expect((await operator.types("move")).code).toBe(1);
  return operator;
}

const changes = (calls: readonly string[]): string[] =>
  calls.filter((call) =>
    /host\.(stop|start|replaceFile)|setKillSwitch|importFrom|setEvidence|removeVariable|clear/.test(call),
  );

test.each([
  ["Nomad's worker", "worker"],
  ["Nomad's API", "traffic"],
] as const)("an undo changes nothing while %s is active", async (scene, key) => {
  const operator = await moved();
  const { calls, state } = operator.clients;
  state.owners[key] = "nomad";
  calls.length = 0;
  await operator.reads(scene, ...GIVE_UP);
  expect([changes(calls), await operator.state()]).toEqual([[], "finished"]);
});

test("an undo does not empty the platform's Convex if Nomad became the worker's owner while the legacy processes were starting", async () => {
  const operator = await moved();
  const { host, state } = operator.clients;
  const { start } = host;
  Object.assign(host, {
    start: async (writers: never) => {
      await start(writers);
      state.owners.worker = "nomad";
    },
  });
  await operator.reads("the worker is given to Nomad meanwhile", ...GIVE_UP);
  expect([state.running.worker, state.target.rows.trades]).toEqual([false, ["t1", "t2"]]);
  Object.assign(host, { start });
  state.owners.worker = "legacy";
  await operator.types("move", "undo");
  expect(state.target.rows).toEqual({});
});

test("if an env file's backup is missing, an undo does not empty the platform's Convex until that file is reverted manually", async () => {
  const operator = await moved();
  const { state } = operator.clients;
  for (const path of Object.keys(state.files)) if (path.includes(".before-move-")) delete state.files[path];
  await operator.reads("a backup that is gone", ...GIVE_UP);
  expect(state.target.rows.trades).toEqual(["t1", "t2"]);
  state.files["backend/.env"] = "CONVEX_URL=http://100.64.0.31:3210\n";
  await operator.types("move", "undo");
  expect([state.running.worker, state.target.rows]).toEqual([true, {}]);
});

test("an undo does not start the legacy worker while an env file that was edited manually points to the platform's Convex", async () => {
  const operator = await frozen();
  const { state } = operator.clients;
  state.files["backend/.env"] = `CONVEX_URL=${NEW_URL}\n`;
  await operator.reads("a file with the platform's Convex", "move undo");
  expect([state.running.worker, "trades" in state.target.rows]).toEqual([false, true]);
});

test("an undo does not empty the platform's Convex while a restarted legacy process still uses it", async () => {
  const operator = await moved();
  const { host, state } = operator.clients;
  const { inspect: checkCommands } = host;
  let elsewhere = true;
  Object.assign(host, {
    inspect: async () => {
      const seen = await checkCommands();
      return elsewhere && seen.writers.worker.running
        ? { ...seen, writers: { ...seen.writers, worker: { ...seen.writers.worker, convexUrl: NEW_URL } } }
        : seen;
    },
  });
  await operator.reads("a process with the platform's Convex", ...GIVE_UP);
  expect(state.target.rows.trades).toEqual(["t1", "t2"]);
  elsewhere = false;
  await operator.types("move", "undo");
  expect(state.target.rows).toEqual({});
});

describe("a kill switch that an operator turned on", () => {
  const STOP = { enabled: true, reason: "losing money" };
  const thrownAtStart = ({ host, api }: ClientsDouble): void => {
    const { start } = host;
    Object.assign(host, {
      start: async (writers: never) => {
        await start(writers);
        await api.setKillSwitch("gold-rl-agent", STOP);
      },
    });
  };

  test("while the data move had the app stopped is still on after the move has restarted the app", async () => {
    const operator = new Operator();
    thrownAtStart(operator.clients);
    expect((await operator.types("move")).said).toContain(`(${STOP.reason})`);
    expect(await operator.clients.api.killSwitch()).toEqual(STOP);
  });

  test("during an undo of the data move is still on after the undo", async () => {
    const operator = await frozen();
    thrownAtStart(operator.clients);
    await operator.types("move", "undo");
    expect(await operator.clients.api.killSwitch()).toEqual(STOP);
  });

  test("before the data move is still on, with the same reason, after the move", async () => {
    const clients = new ClientsDouble();
    await clients.api.setKillSwitch("gold-rl-agent", STOP);
    await moved(clients);
    expect(await clients.api.killSwitch()).toEqual(STOP);
  });
});

describe("undoing a data move after the app was restarted on the platform's Convex:", () => {
  test("trading is halted and open orders are reconciled before any process stops, and trading stays halted on legacy's own Convex", async () => {
    const operator = await moved();
    const { api, host, state } = operator.clients;
    state.openOrders = 2;
    const seen: unknown[] = [];
    const { stop } = host;
    Object.assign(host, {
      stop: async (writer: never) => {
        seen.push(state.running.api && (await api.killSwitch()), state.openOrders);
        return stop(writer);
      },
    });
    await operator.types("move", "undo", "--give-up-new-writes");
    expect(seen.slice(0, 2)).toEqual([{ enabled: true, reason: "data move 20260201T120000Z" }, 0]);
    expect(await api.killSwitch()).toEqual({ enabled: true, reason: expect.stringMatching(/^gvfx-halt /) });
  });

  test("orders that do not settle block the undo, and are listed", async () => {
    const operator = await moved();
    const { calls, faults, state } = operator.clients;
    state.openOrders = 1;
    faults.ordersStay = true;
    calls.length = 0;
    await operator.reads("orders that do not settle", ...GIVE_UP);
    expect([calls.filter((call) => call.startsWith("host.")), await operator.state()]).toEqual([[], "undoing"]);
    faults.ordersStay = false;
    await operator.types("move", "undo");
    expect(await operator.state()).toBe("undone");
  });

  test("an unreachable API blocks the undo, until the operator states that trading was halted manually", async () => {
    const operator = await moved();
    const { calls, state } = operator.clients;
    state.running.api = false;
    calls.length = 0;
    await operator.reads("an API that does not answer", ...GIVE_UP);
    expect(changes(calls)).toEqual([]);
    await operator.reads("halted by hand", "move undo", "--trading-halted-by-hand");
    expect(state.running).toEqual({ worker: true, api: true });
  });

  test("no kill switch is set if the move was run with --app-cannot-trade", async () => {
    const operator = new Operator();
    const { calls, faults } = operator.clients;
    faults.tradingImpossible = "the store is not configured";
    await operator.types("move", "--app-cannot-trade");
    await operator.types("move", "undo", "--give-up-new-writes");
    expect([await operator.state(), calls.includes("api.setKillSwitch")]).toEqual(["undone", false]);
  });

  test("a kill switch that an operator turned on after the move is also on in legacy's own Convex afterwards", async () => {
    const operator = await moved();
    const { api, state } = operator.clients;
    await api.setKillSwitch("gold-rl-agent", { enabled: true, reason: "losing money" });
    await operator.reads("an emergency stop since the thaw", ...GIVE_UP);
    expect(state.files["backend/.env"]).not.toContain(NEW_URL);
    expect(await api.killSwitch()).toEqual({ enabled: true, reason: "losing money" });
  });

  test("an undo that failed after it stopped the API can be resumed without halting trading through that API again", async () => {
    const clients = new ClientsDouble();
    const journal = new MemoryJournal(clients);
    await performMove(options(clients, journal));
    const { exportTo } = clients.target;
    Object.assign(clients.target, { exportTo: async () => Promise.reject(new Error("no space left")) });
    await expect(undoMove(options(clients, journal), true)).rejects.toThrow("no space left");
    expect(clients.state.running).toEqual({ worker: false, api: false });
    Object.assign(clients.target, { exportTo });
    await undoMove(options(clients, journal), false);
    expect(replayJournal(journal.entries()).state).toBe("undone");
  });
});

test("an undo ends the ingestion run that the stopped legacy worker left marked as running", async () => {
  const operator = await frozen();
  const { state } = operator.clients;
  expect(state.source.rows.ingestion_runs.join()).toContain("running");
  await operator.types("move", "undo");
  expect(state.source.rows.ingestion_runs.join()).not.toContain("running");
});

test("an undo that is refused before it starts takes no lock, and succeeds once the reported problem is fixed", async () => {
  const operator = await moved();
  const { state } = operator.clients;
  const kept = state.source.rows.trades.splice(0, 1);
  await operator.reads("legacy's own Convex has lost a row", ...GIVE_UP);
  expect([state.lock, await operator.state()]).toEqual([undefined, "finished"]);
  state.source.rows.trades.unshift(...kept);
  await operator.types(...GIVE_UP[0].split(" "), ...GIVE_UP.slice(1));
  expect(await operator.state()).toBe("undone");
});

test("an undo refuses --trading-halted-by-hand if the data move has not yet restarted the app on the platform's Convex", async () => {
  const operator = await frozen();
  await operator.reads("halted by hand before the thaw", "move undo", "--trading-halted-by-hand");
  expect(await operator.state()).toBe("open");
});

test("if the platform's Convex is unreachable, an undo still restarts legacy on its own Convex and leaves the platform's data unchanged", async () => {
  const operator = await moved();
  const { state, target } = operator.clients;
  const rows = structuredClone(state.target.rows.trades);
  const down = () => Promise.reject(new Error("connection refused"));
  for (const call of ["answers", "exportTo", "importFrom", "removeVariable"] as const)
    Object.assign(target, { [call]: down });
  await operator.reads("a platform's Convex that does not answer", ...GIVE_UP);
  expect([state.running, state.target.rows.trades]).toEqual([{ worker: true, api: true }, rows]);
  expect(state.files["backend/.env"]).not.toContain(NEW_URL);
});

test("an undo does not empty the platform's Convex while the backup export of that data is damaged", async () => {
  const operator = await moved();
  const { faults, state } = operator.clients;
  faults.exportDamaged = true;
  await operator.reads("a damaged export of what is given up", ...GIVE_UP);
  expect(state.target.rows.trades).toEqual(["t1", "t2"]);
  faults.exportDamaged = false;
  await operator.types("move", "undo");
  expect(state.target.rows).toEqual({});
});
