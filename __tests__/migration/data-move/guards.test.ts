/**
 * Tests each guard of a move with the defect that it must catch. The database's guards are in guards-timescale.test.ts.
 */
import { Duration, Size } from "../../../contracts/units";
import { performMove } from "../../../scripts/migration/data-move/procedure";
import { MemoryJournal, options, problems, type Plant } from "./drive";
import { FakeWorld, NEW_URL, SETTINGS } from "./fake-world";
import { Operator, stops } from "./operator";

test("without a defect there are no blockers", async () => {
  expect(await problems(() => undefined)).toEqual([]);
});

const BEFORE: readonly (readonly [string, Plant])[] = [
  ["a pid file that names somebody else", (world) => (world.faults.otherPid = "worker")],
  ["a second worker that was started by hand", (world) => (world.faults.stranger = "worker")],
  [
    "a process that writes elsewhere than its file says",
    (world) => (world.state.files["backend/.env"] = "CONVEX_URL=http://100.64.0.99:3210\n"),
  ],
  ["a host that hides the environment of its processes", (world) => (world.faults.hidesEnvironment = true)],
  ["a host that could not start them again", (world) => (world.faults.unready = ["the login shell does not find bun"])],
  ["a token that may not write the evidence", (world) => (world.faults.unwritableKeys = ["gvfx/evidence/data-move"])],
  ["no API", (world) => (world.state.running.api = false)],
  [
    "TIMESCALE_ on, and no database named",
    (world) => (world.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=true\n"),
  ],
  ["a target that is not empty", (world) => (world.state.target.rows = { old: ["o1"] })],
  ["an empty source", (world) => (world.state.source.rows = {})],
  ["another value of a Convex variable", (world) => (world.state.target.variables = { MODEL_KEY: "other" })],
  ["Nomad's worker", (world) => (world.state.owners.worker = "nomad")],
  ["Nomad's API", (world) => (world.state.owners.traffic = "nomad")],
  ["a full disk", (world) => (world.free = 2 ** 20)],
  ["an address that the legacy host does not reach", (world) => (world.reachable = false)],
  [
    "env files without CONVEX_URL",
    (world) => (world.state.files["backend/.env"] = "API_TOKEN=x\n#CONVEX_URL=http://127.0.0.1:3210\n"),
  ],
  ["a move that was done before", (world) => (world.state.files["backend/.env"] = `CONVEX_URL=${NEW_URL}\n`)],
];

test.each(BEFORE)("before anything is changed: %s", async (scene, plant) => {
  const { calls } = await stops(scene, plant);
  expect(
    calls.filter((call) =>
      /host\.(stop|start|replaceFile)|setKillSwitch|importFrom|deploy|setVariable|setEvidence/.test(call),
    ),
  ).toEqual([]);
});

test("all blockers are reported at once, even when an earlier check cannot run", () =>
  stops("several at once", (world) => {
    world.state.running.api = false;
    world.reachable = false;
    world.state.owners.worker = "nomad";
    world.snapshots.freeBytes = () => Promise.reject(new Error("no such folder"));
  }));

test("a switch is off when the app reads it as off, from any of its files", async () => {
  expect(
    await problems((world) => (world.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=false\n")),
  ).toEqual([]);
  expect(
    await problems((world) => (world.state.files[".env.local"] = "TIMESCALE_MARKET_DATA_ENABLED=1\n"), {
      switchesOn: ["TIMESCALE_MARKET_DATA_ENABLED"],
    }),
  ).toEqual([expect.stringContaining("TIMESCALE_MARKET_DATA_ENABLED")]);
  // The file with the highest precedence decides.
  expect(
    await problems((world) => {
      world.state.files["backend/.env"] += "\nTIMESCALE_MARKET_DATA_ENABLED=off\n";
      world.state.files[".env.local"] = "TIMESCALE_MARKET_DATA_ENABLED=1\n";
    }),
  ).toEqual([]);
});

test("a switch that only a unit or a shell has set counts as on, even if the files say off", () =>
  stops("on by a unit alone", (world) => {
    world.state.files["backend/.env"] += "\nTIMESCALE_MARKET_DATA_ENABLED=off\n";
    world.processVariables.TIMESCALE_MARKET_DATA_ENABLED = "1";
  }));

describe("--app-cannot-trade while TIMESCALE_RL_OPS_ENABLED is on", () => {
  const world = (): FakeWorld => {
    const it = new FakeWorld().withTimescale();
    it.state.files["backend/.env"] += "\nTIMESCALE_URL=postgres://old\n";
    it.faults.tradingImpossible = "the store fails";
    return it;
  };
  const inFile: Plant = (it) => (it.state.files["backend/.env"] += "TIMESCALE_RL_OPS_ENABLED=true\n");

  test.each<[string, Plant]>([
    ["an env file", inFile],
    ["a unit", (it) => (it.processVariables.TIMESCALE_RL_OPS_ENABLED = "true")],
  ])("by %s is refused before anything is changed", (_, plant) =>
    stops("an app that trades all the same", plant, world(), "--app-cannot-trade"),
  );

  test("switched on after the preflight stops the freeze", async () => {
    const plant: Plant = (it) => {
      const { announce } = it;
      it.announce = async (said) => {
        inFile(it);
        return announce.call(it, said);
      };
    };
    const { calls } = await stops("an app that trades since the first look", plant, world(), "--app-cannot-trade");
    expect(calls).not.toContain("host.stop");
  });
});

test("a stopped worker is not a blocker, unless starting the API would start it", async () => {
  const plant: Plant = (world) => (world.state.running.worker = false);
  expect(await problems(plant)).toEqual([]);
  expect(await problems(plant, { apiStartsAlone: false })).toEqual([
    expect.stringContaining("legacy.commands.startApi"),
  ]);
});

test("the required disk space comes from the environment", async () => {
  expect(await problems((world) => (world.free = 3 * 2 ** 30), { room: Size.parse("2GiB") })).toEqual([]);
});

const FROZEN: readonly (readonly [string, Plant])[] = [
  ["open orders that do not settle are listed", (world) => (world.faults.ordersStay = true)],
  ["a writer that a supervisor starts again", (world) => (world.faults.comesBack = "worker")],
  ["somebody else who writes", (world) => (world.faults.strangerWrites = true)],
  ["a damaged export", (world) => (world.faults.exportDamaged = true)],
  ["an import that loses a row", (world) => (world.faults.importLoses = "trades")],
  ["an import that turns 1 into 1.0", (world) => (world.faults.importChanges = "trades")],
];

test.each(FROZEN)("%s", async (scene, plant) => {
  const { files, evidence } = (await stops(scene, plant)).state;
  expect([files["backend/.env"].includes(NEW_URL), evidence.verdict]).toEqual([false, undefined]);
});

test("a process that starts with the old address is detected", () =>
  stops("started with the old address", (world) => {
    const { start } = world.host;
    Object.assign(world.host, {
      start: async (writers: never) => {
        await start(writers);
        world.faults.startsWithOldUrl = true;
      },
    });
  }));

describe("a row that is changed in place after the export", () => {
  test("is detected before the evidence is recorded, although counts and runs are unchanged", async () => {
    const { state, disk } = await stops("changed in place", (it) => (it.faults.changedInPlace = true));
    expect(state.evidence.verdict).toBeUndefined();
    expect([...disk.keys()]).toContainEqual(expect.stringMatching(/\/legacy-again\.zip$/));
  });

  test("is also detected before the switch, when that comes long after the evidence", async () => {
    const operator = new Operator();
    const { calls, clock, faults, keys, state } = operator.world;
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

describe("an address that resolves to a different Convex on the legacy host", () => {
  test("is detected before anything is changed, if that Convex has other imports", () =>
    stops("another Convex from the beginning", (world) => (world.faults.hostSeesOther = true)));

  const afterImport =
    (plant: Plant): Plant =>
    (world) => {
      const { importFrom } = world.target;
      Object.assign(world.target, {
        importFrom: async (file: string) => {
          await importFrom(file);
          plant(world);
        },
      });
    };

  test("is detected right after the import", () =>
    stops(
      "another Convex after the import",
      afterImport((world) => (world.faults.hostSeesOther = true)),
    ));

  test("is detected before the switch, if the name's resolution has changed", async () => {
    const { state } = await stops("another Convex before the switch", (world) => {
      const { setEvidence } = world.keys;
      Object.assign(world.keys, {
        setEvidence: async (evidence: never) => {
          await setEvidence(evidence);
          world.faults.hostSeesOther = true;
        },
      });
    });
    expect(state.files["backend/.env"]).not.toContain(NEW_URL);
  });

  test("cannot be distinguished from the right one when neither has an import", () =>
    stops("no import to tell a Convex by", (world) => {
      Object.assign(world, { importsFromHost: async () => [] });
      Object.assign(world.target, { imports: async () => [] });
    }));

  test("is not verified when it refuses the key or does not respond", () =>
    stops(
      "a Convex that refuses the key",
      afterImport((world) =>
        Object.assign(world, { importsFromHost: () => Promise.reject(new Error("it refuses the key (status 401)")) }),
      ),
    ));
});

test("CONVEX_URL is not changed when the evidence is not on record", async () => {
  const { state } = await stops("evidence that is not on record", ({ keys }) => {
    const { setEvidence } = keys;
    Object.assign(keys, { setEvidence: async () => setEvidence({ verdict: "fail", record: undefined }) });
  });
  expect(state.files["backend/.env"]).not.toContain(NEW_URL);
});

test("evidence of another move is not this move's", () =>
  stops("evidence of another move", ({ keys }) => {
    const { evidence } = keys;
    let asked = 0;
    Object.assign(keys, {
      evidence: async () => (++asked > 4 ? { verdict: "pass", record: '{"move":"m0"}' } : evidence()),
    });
  }));

test("a worker that restarts between export and import is detected", () =>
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
  const plant: Plant = (world) => (world.faults.tradingImpossible = why);
  await stops("a kill switch that cannot be read", plant);
  const world = new FakeWorld();
  plant(world);
  await performMove(options(world, new MemoryJournal(world, false, true)));
  expect(world.said.join("\n")).toContain(why);
  expect(world.calls).not.toContain("api.setKillSwitch");
});

test("the wait for orders ends after the environment's timeout", async () => {
  const world = new FakeWorld();
  world.faults.ordersStay = true;
  const settings = { ...SETTINGS, ordersWithin: Duration.parse("10s") };
  await expect(performMove(options(world, new MemoryJournal(world), { settings }))).rejects.toThrow("10s");
  expect(world.calls.filter((call) => call === "api.reconcile")).toHaveLength(1);
  expect(world.said.filter((line) => line.includes("not settled yet"))).toHaveLength(2);
});
