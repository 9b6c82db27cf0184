/**
 * Tests each guard of a move with the defect that it must catch. The database's guards are in guards-timescale.test.ts.
 */
import { Duration, Size } from "../../../contracts/units";
import { performMove } from "../../../migration/data-move/procedure";
import { MemoryJournal, options, problems, type Plant } from "./support/run-move";
import { ClientsDouble, NEW_URL, SETTINGS } from "./support/clients-double";
import { Operator, stops } from "./support/operator";

test("the data move's preflight reports no blockers for a healthy setup", async () => {
  expect(await problems(() => undefined)).toEqual([]);
});

const BEFORE: readonly (readonly [string, Plant])[] = [
  ["a pid file that names somebody else", (clients) => (clients.faults.otherPid = "worker")],
  ["a second worker that was started by hand", (clients) => (clients.faults.stranger = "worker")],
  [
    "a process that writes elsewhere than its file says",
    (clients) => (clients.state.files["backend/.env"] = "CONVEX_URL=http://100.64.0.99:3210\n"),
  ],
  ["a host that hides the environment of its processes", (clients) => (clients.faults.hidesEnvironment = true)],
  [
    "a host that could not start them again",
    (clients) => (clients.faults.unready = ["the login shell does not find bun"]),
  ],
  [
    "a token that may not write the evidence",
    (clients) => (clients.faults.unwritableKeys = ["gvfx/evidence/data-move"]),
  ],
  ["no API", (clients) => (clients.state.running.api = false)],
  [
    "TIMESCALE_ on, and no database named",
    (clients) => (clients.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=true\n"),
  ],
  ["a target that is not empty", (clients) => (clients.state.target.rows = { old: ["o1"] })],
  ["an empty source", (clients) => (clients.state.source.rows = {})],
  ["another value of a Convex variable", (clients) => (clients.state.target.variables = { MODEL_KEY: "other" })],
  ["Nomad's worker", (clients) => (clients.state.owners.worker = "nomad")],
  ["Nomad's API", (clients) => (clients.state.owners.traffic = "nomad")],
  ["a full disk", (clients) => (clients.free = 2 ** 20)],
  ["an address that the legacy host does not reach", (clients) => (clients.reachable = false)],
  [
    "env files without CONVEX_URL",
    (clients) => (clients.state.files["backend/.env"] = "API_TOKEN=x\n#CONVEX_URL=http://127.0.0.1:3210\n"),
  ],
  ["a move that was done before", (clients) => (clients.state.files["backend/.env"] = `CONVEX_URL=${NEW_URL}\n`)],
];

test.each(BEFORE)("the move stops before it changes anything: %s", async (scene, plant) => {
  const { calls } = await stops(scene, plant);
  expect(
    calls.filter((call) =>
      /host\.(stop|start|replaceFile)|setKillSwitch|importFrom|deploy|setVariable|setEvidence/.test(call),
    ),
  ).toEqual([]);
});

test("a running service with the app's databases blocks the move", async () => {
  const found = await problems((clients) => Object.assign(clients.state.owners, { writers: ["gvfx-svc-bot"] }));
  expect(found).toEqual([expect.stringContaining("gvfx-svc-bot")]);
});

test("all blockers are reported at once, even when an earlier check cannot run", () =>
  stops("several at once", (clients) => {
    clients.state.running.api = false;
    clients.reachable = false;
    clients.state.owners.worker = "nomad";
    clients.snapshots.freeBytes = () => Promise.reject(new Error("no such folder"));
  }));

test("the preflight reads TIMESCALE_ flags as the app does, taking each from the env file with the highest precedence", async () => {
  expect(
    await problems((clients) => (clients.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=false\n")),
  ).toEqual([]);
  expect(
    await problems((clients) => (clients.state.files[".env.local"] = "TIMESCALE_MARKET_DATA_ENABLED=1\n"), {
      switchesOn: ["TIMESCALE_MARKET_DATA_ENABLED"],
    }),
  ).toEqual([expect.stringContaining("TIMESCALE_MARKET_DATA_ENABLED")]);
  // The file with the highest precedence decides.
  expect(
    await problems((clients) => {
      clients.state.files["backend/.env"] += "\nTIMESCALE_MARKET_DATA_ENABLED=off\n";
      clients.state.files[".env.local"] = "TIMESCALE_MARKET_DATA_ENABLED=1\n";
    }),
  ).toEqual([]);
});

test("a TIMESCALE_ flag that is on in the running process's environment stops the move, even if the env files set it to off", () =>
  stops("on by a unit alone", (clients) => {
    clients.state.files["backend/.env"] += "\nTIMESCALE_MARKET_DATA_ENABLED=off\n";
    clients.processVariables.TIMESCALE_MARKET_DATA_ENABLED = "1";
  }));

describe("--app-cannot-trade while TIMESCALE_RL_OPS_ENABLED is on", () => {
  const clients = (): ClientsDouble => {
    const it = new ClientsDouble().withTimescale();
    it.state.files["backend/.env"] += "\nTIMESCALE_URL=postgres://old\n";
    it.faults.tradingImpossible = "the store fails";
    return it;
  };
  const inFile: Plant = (it) => (it.state.files["backend/.env"] += "TIMESCALE_RL_OPS_ENABLED=true\n");

  test.each<[string, Plant]>([
    ["an env file", inFile],
    ["a unit", (it) => (it.processVariables.TIMESCALE_RL_OPS_ENABLED = "true")],
  ])("is refused before anything is changed, when the variable is set by %s", (_, plant) =>
    stops("an app that trades all the same", plant, clients(), "--app-cannot-trade"),
  );

  test("stops the move before the legacy processes are stopped, when the variable was turned on after the preflight", async () => {
    const plant: Plant = (it) => {
      const { announce } = it;
      it.announce = async (said) => {
        inFile(it);
        return announce.call(it, said);
      };
    };
    const { calls } = await stops("an app that trades since the first look", plant, clients(), "--app-cannot-trade");
    expect(calls).not.toContain("host.stop");
  });
});

test("a stopped worker is not a blocker, unless starting the API would start it", async () => {
  const plant: Plant = (clients) => (clients.state.running.worker = false);
  expect(await problems(plant)).toEqual([]);
  expect(await problems(plant, { apiStartsAlone: false })).toEqual([
    expect.stringContaining("legacy.commands.startApi"),
  ]);
});

test("the preflight takes the required free disk space from the environment's configuration", async () => {
  expect(await problems((clients) => (clients.free = 3 * 2 ** 30), { room: Size.parse("2GiB") })).toEqual([]);
});

const FROZEN: readonly (readonly [string, Plant])[] = [
  ["open orders that do not settle are listed", (clients) => (clients.faults.ordersStay = true)],
  ["a writer that a supervisor starts again", (clients) => (clients.faults.comesBack = "worker")],
  ["somebody else who writes", (clients) => (clients.faults.foreignWrites = true)],
  ["a damaged export", (clients) => (clients.faults.exportDamaged = true)],
  ["an import that loses a row", (clients) => (clients.faults.importLoses = "trades")],
  ["an import that turns 1 into 1.0", (clients) => (clients.faults.importChanges = "trades")],
];

test.each(FROZEN)(
  "a fault after the trading halt begins stops the move without switching CONVEX_URL or recording a verdict (case: %s)",
  async (scene, plant) => {
    const { files, evidence } = (await stops(scene, plant)).state;
    expect([files["backend/.env"].includes(NEW_URL), evidence.verdict]).toEqual([false, undefined]);
  },
);

test("the move stops if a legacy process restarts with the old CONVEX_URL", () =>
  stops("started with the old address", (clients) => {
    const { start } = clients.host;
    Object.assign(clients.host, {
      start: async (writers: never) => {
        await start(writers);
        clients.faults.startsWithOldUrl = true;
      },
    });
  }));

describe("a row that is changed in place after the export", () => {
  test("stops the move before its verdict is recorded, although row counts and ingestion runs are unchanged", async () => {
    const { state, disk } = await stops("changed in place", (it) => (it.faults.changedInPlace = true));
    expect(state.evidence.verdict).toBeUndefined();
    expect([...disk.keys()]).toContainEqual(expect.stringMatching(/\/legacy-again\.zip$/));
  });

  test("stops a move that is resumed long after its verdict was recorded, before CONVEX_URL is switched", async () => {
    const operator = new Operator();
    const { calls, clock, faults, keys, state } = operator.clients;
    const { setEvidence } = keys;
    Object.assign(keys, {
      setEvidence: async (evidence: never) => {
        await setEvidence(evidence);
        Object.assign(faults, { changedInPlace: true, hostSeesOther: true });
      },
    });
    await operator.types("move");
    // When the switch follows at once, there is no fourth export: each export lengthens the freeze.
    expect(calls.filter((call) => call === "legacy.exportTo")).toHaveLength(3);
    faults.hostSeesOther = false;
    await clock.wait(20 * 60_000, new AbortController().signal);
    await operator.reads("changed in place long after the evidence", "move", "--resume");
    expect(state.files["backend/.env"]).not.toContain(NEW_URL);
  });
});

describe("the check that the new CONVEX_URL leads from the legacy host to the platform's Convex", () => {
  test("stops the move before any change if the URL leads to a Convex with a different import history", () =>
    stops("another Convex from the beginning", (clients) => (clients.faults.hostSeesOther = true)));

  const afterImport =
    (plant: Plant): Plant =>
    (clients) => {
      const { importFrom } = clients.target;
      Object.assign(clients.target, {
        importFrom: async (file: string) => {
          await importFrom(file);
          plant(clients);
        },
      });
    };

  test("stops the move if the URL leads to a different Convex right after the import", () =>
    stops(
      "another Convex after the import",
      afterImport((clients) => (clients.faults.hostSeesOther = true)),
    ));

  test("stops the move before CONVEX_URL is switched if the URL has since begun to lead to a different Convex", async () => {
    const { state } = await stops("another Convex before the switch", (clients) => {
      const { setEvidence } = clients.keys;
      Object.assign(clients.keys, {
        setEvidence: async (evidence: never) => {
          await setEvidence(evidence);
          clients.faults.hostSeesOther = true;
        },
      });
    });
    expect(state.files["backend/.env"]).not.toContain(NEW_URL);
  });

  test("stops the move if there is no completed import by which to identify the Convex", () =>
    stops("no import to tell a Convex by", (clients) => {
      Object.assign(clients, { importsFromHost: async () => [] });
      Object.assign(clients.target, { imports: async () => [] });
    }));

  test("stops the move if the Convex at that URL rejects the admin key", () =>
    stops(
      "a Convex that refuses the key",
      afterImport((clients) =>
        Object.assign(clients, { importsFromHost: () => Promise.reject(new Error("it refuses the key (status 401)")) }),
      ),
    ));
});

test("CONVEX_URL is not changed when the move's pass verdict was not stored in Consul", async () => {
  const { state } = await stops("evidence that is not on record", ({ keys }) => {
    const { setEvidence } = keys;
    Object.assign(keys, { setEvidence: async () => setEvidence({ verdict: "fail", record: undefined }) });
  });
  expect(state.files["backend/.env"]).not.toContain(NEW_URL);
});

test("the move stops if the pass verdict stored in Consul belongs to another move", () =>
  stops("evidence of another move", ({ keys }) => {
    const { evidence } = keys;
    let requested = 0;
    Object.assign(keys, {
      evidence: async () => (++requested > 4 ? { verdict: "pass", record: '{"move":"m0"}' } : evidence()),
    });
  }));

test("the move stops if the legacy worker starts again between the export and the import", () =>
  stops("a worker that comes back", ({ snapshots, state }) => {
    const { validate } = snapshots;
    Object.assign(snapshots, {
      validate: async (file: string) => {
        if (file.endsWith("legacy.zip")) state.running.worker = true;
        return validate(file);
      },
    });
  }));

test("a kill switch that cannot be read stops the move, until the operator states that the app does not trade", async () => {
  const why = "getAgentConfig requires TIMESCALE_RL_OPS_ENABLED=true; Convex fallback is disabled.";
  const plant: Plant = (clients) => (clients.faults.tradingImpossible = why);
  await stops("a kill switch that cannot be read", plant);
  const clients = new ClientsDouble();
  plant(clients);
  await performMove(options(clients, new MemoryJournal(clients, false, true)));
  expect(clients.said.join("\n")).toContain(why);
  expect(clients.calls).not.toContain("api.setKillSwitch");
});

test("the move fails when open orders have not settled within the configured timeout", async () => {
  const clients = new ClientsDouble();
  clients.faults.ordersStay = true;
  const settings = { ...SETTINGS, ordersWithin: Duration.parse("10s") };
  await expect(performMove(options(clients, new MemoryJournal(clients), { settings }))).rejects.toThrow("10s");
  expect(clients.calls.filter((call) => call === "api.reconcile")).toHaveLength(1);
  expect(clients.said.filter((line) => line.includes("not settled yet"))).toHaveLength(2);
});
