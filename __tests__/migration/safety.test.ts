/**
 * The state that a finished, refused or failed migration command leaves, over the in-memory doubles. Transcripts hold
 * only its wording.
 */
import { Operator as CutoverOperator } from "./cutover/support/operator";
import { ClientsDouble } from "./data-move/support/clients-double";
import { moved, Operator } from "./data-move/support/operator";

const UNDO = ["move", "undo", "--give-up-new-writes"];
const copyState = ({ clients: { state } }: Operator) =>
  structuredClone([state.running, state.files, state.source, state.target, state.killSwitch, state.evidence]);

describe("cutover", () => {
  test("hands the worker and traffic to Nomad, a rollback hands them back, and two workers never run", async () => {
    const operator = new CutoverOperator();
    const { clients } = operator;
    expect((await operator.types("run")).status).toBe(0);
    expect([clients.owner, clients.traffic_, clients.running.size]).toEqual(["nomad", "nomad", 0]);
    const changes = [...clients.changes];
    await operator.types("run");
    expect(clients.changes).toEqual(changes);
    expect((await operator.types("roll-back")).status).toBe(0);
    expect([clients.owner, clients.traffic_, clients.running.size]).toEqual(["legacy", "legacy", 3]);
    expect(clients.most).toBe(1);
  });

  test("stops unfinished and exits 1 if requests fail after the legacy processes were stopped", async () => {
    const operator = new CutoverOperator();
    const { clients } = operator;
    const traffic = clients.traffic.bind(clients);
    clients.traffic = async (requests) =>
      clients.running.has("api")
        ? traffic(requests)
        : { requests, failed: 3, bySide: { nomad: requests - 3, legacy: 0 } };
    expect((await operator.types("run")).status).toBe(1);
    expect(JSON.parse((await operator.types("status", "--json")).out)).toMatchObject({
      state: "stopped",
      stop: { step: "retire-legacy" },
    });
  });
});

describe("data move", () => {
  test.each(["--resume", "undo"])("`move %s` exits 1 and changes nothing if no data move was started", async (word) => {
    const operator = new Operator();
    const before = copyState(operator);
    expect((await operator.types("move", word)).code).toBe(1);
    expect(copyState(operator)).toEqual(before);
  });

  test("fails if the import loses a row: no passing verdict is recorded, env files are unchanged and the legacy processes stay stopped", async () => {
    const operator = new Operator();
    const { faults, state } = operator.clients;
    const files = { ...state.files };
    faults.importLoses = "trades";
    expect((await operator.types("move")).code).toBe(1);
    expect(state.evidence.verdict).not.toBe("pass");
    expect([state.files, state.running]).toEqual([files, { worker: false, api: false }]);
  });

  test("undo changes nothing without --give-up-new-writes", async () => {
    const operator = await moved();
    const before = copyState(operator);
    expect((await operator.types("move", "undo")).code).toBe(1);
    expect(copyState(operator)).toEqual(before);
  });

  test("undo keeps the platform's data when it cannot export it", async () => {
    const operator = await moved();
    const { target, state } = operator.clients;
    Object.assign(target, { exportTo: () => Promise.reject(new Error("no space left")) });
    expect((await operator.types(...UNDO)).code).toBe(2);
    expect(state.target.rows.trades).toEqual(["t1", "t2"]);
  });

  test("if an env file still has the platform's database URL, undo neither starts legacy nor empties that database", async () => {
    const clients = new ClientsDouble().withTimescale();
    const { host, state } = clients;
    state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=true\n";
    state.files[".env.local"] = "TIMESCALE_URL=postgres://old\n";
    const operator = await moved(clients);
    Object.assign(host, {
      replaceFile: async (path: string, text: string) => {
        if (path !== ".env.local") state.files[path] = text;
      },
    });
    expect((await operator.types(...UNDO)).code).not.toBe(0);
    expect([state.running, state.timescale.target]).toEqual([{ worker: false, api: false }, { orders: ["o1"] }]);
  });
});
