/** Tests the guards of a move that includes the database of TIMESCALE_URL, each with the defect that it must catch. */
import { RL_OPS_KEY, TIMESCALE_SWITCHES } from "../../../scripts/systems/legacy/variables";
import { problems } from "./drive";
import { FakeWorld, NEW_URL } from "./fake-world";
import { moved, Operator, stops } from "./operator";

const TARGET = "postgres://app:pw@100.64.0.11:5432/gvfx";
const GIVE_UP = ["move undo", "--give-up-new-writes"] as const;

const timescaleWorld = (): FakeWorld => {
  const world = new FakeWorld().withTimescale();
  world.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=true\nTIMESCALE_URL=postgres://old\n";
  return world;
};

describe("the database of TIMESCALE_URL", () => {
  test("is moved, compared and switched with the rest", async () => {
    const { said, state } = (await moved(timescaleWorld())).world;
    expect(state.timescale.target).toEqual({ orders: ["o1"] });
    expect(state.files["backend/.env"]).toContain(`\nTIMESCALE_URL=${TARGET}\n`);
    expect(state.evidence.record).toContain('"timescale":{"tables":1,"rows":1}');
    expect(JSON.stringify([said, state.evidence])).not.toContain("app:pw");
  });

  test("names what only Timescale can run, and keeps the list in the record", async () => {
    const world = timescaleWorld();
    world.faults.leftBehind = ["continuous aggregate public.hourly"];
    await moved(world);
    expect(world.state.evidence.record).toContain('"leftBehind":["continuous aggregate public.hourly"]');
  });

  describe("whose address another file sets than CONVEX_URL's", () => {
    const inAnotherFile = (): FakeWorld => {
      const world = new FakeWorld().withTimescale();
      world.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=true\n";
      world.state.files[".env.local"] = "# mine\nTIMESCALE_URL=postgres://old\n";
      return world;
    };

    test("is switched there, and goes back there", async () => {
      const world = inAnotherFile();
      const before = structuredClone(world.state.files);
      const operator = await moved(world);
      expect(world.state.files[".env.local"]).toBe(`# mine\nTIMESCALE_URL=${TARGET}\n`);
      expect(world.state.files["backend/.env"]).toBe(
        before["backend/.env"].replace("'http://127.0.0.1:3210'", NEW_URL),
      );
      await operator.types("move", "undo", "--give-up-new-writes");
      expect({ ...world.state.files }).toMatchObject(before);
    });

    test("is not taken for switched while a file that counts before it says otherwise", () =>
      stops(
        "a file before it has another database",
        ({ keys, state }) => {
          const { setEvidence } = keys;
          Object.assign(keys, {
            setEvidence: async (evidence: never) => {
              await setEvidence(evidence);
              state.files["backend/.env"] += "TIMESCALE_URL=postgres://s3cret\n";
            },
          });
        },
        inAnotherFile(),
      ));

    test("is not taken for switched when its own file still gives the old one", () =>
      stops(
        "its own file still has the old database",
        ({ host }) => {
          const { replaceFile } = host;
          Object.assign(host, {
            replaceFile: async (path: string, text: string, how: never) =>
              replaceFile(path, path === ".env.local" ? text.replace(/postgres:.*/, "postgres://old") : text, how),
          });
        },
        inAnotherFile(),
      ));

    /** Sets the database URL that the processes have after their next start. */
    const startsWith = ({ host, processVariables }: FakeWorld, url: string): void => {
      const { start } = host;
      Object.assign(host, {
        start: async (writers: never) => {
          await start(writers);
          processVariables.TIMESCALE_URL = url;
        },
      });
    };

    test("is seen in the processes that come up with the old one", () =>
      stops("started with the old database", (world) => startsWith(world, "postgres://old"), inAnotherFile()));

    test("is seen to be back before the platform's database is emptied", async () => {
      const operator = await moved(inAnotherFile());
      startsWith(operator.world, TARGET);
      await operator.reads("processes that still have the platform's database", ...GIVE_UP);
      expect(operator.world.state.timescale.target).toEqual({ orders: ["o1"] });
    });

    test("whose file an undo does not set back is said", async () => {
      const operator = await moved(inAnotherFile());
      const { host, state } = operator.world;
      Object.assign(host, {
        replaceFile: async (path: string, text: string) => {
          if (path !== ".env.local") state.files[path] = text;
        },
      });
      await operator.reads("a file that is not set back", ...GIVE_UP);
    });

    test("is another than a running process has, which is refused", () =>
      stops(
        "processes with another database",
        (world) => (world.processVariables.TIMESCALE_URL = "postgres://s3cret"),
        inAnotherFile(),
      ));

    test("of none of the files is refused: it could not be switched", () =>
      stops("no file with the database", (world) => (world.state.files[".env.local"] = "# none\n"), inAnotherFile()));
  });

  test("that is changed in place after the copy stops the move", () =>
    stops(
      "a database that is changed in place",
      ({ state, target }) => {
        const { closeRuns } = target;
        Object.assign(target, {
          closeRuns: async () => {
            state.timescale.source.orders = ["o1 filled"];
            return closeRuns();
          },
        });
      },
      timescaleWorld(),
    ));

  test("is kept in a file before a give-up drops it, and not dropped when it cannot be kept", async () => {
    const operator = await moved(timescaleWorld());
    const { disk, state, timescale } = operator.world;
    state.timescale.target.orders = ["o1", "o2 of today"];
    const { keep } = timescale!;
    Object.assign(timescale!, { keep: async () => Promise.reject(new Error("no space left")) });
    await operator.reads("a database that cannot be kept", ...GIVE_UP);
    expect(state.timescale.target.orders).toEqual(["o1", "o2 of today"]);
    Object.assign(timescale!, { keep });
    await operator.types("move", "undo");
    expect(disk.get("given-up-20260201T120000Z.dump")).toEqual({ orders: ["o1", "o2 of today"] });
    expect(state.timescale.target).toEqual({});
  });

  test("with other contents stops the move", () =>
    stops(
      "a database with other contents",
      ({ state, timescale }) => {
        const { copy } = timescale!;
        Object.assign(timescale!, {
          copy: async () => {
            await copy();
            state.timescale.target.orders = ["o2"];
          },
        });
      },
      timescaleWorld(),
    ));

  test("that preflight cannot use is said with all the rest", async () => {
    const missing = "pg_dump is not on the legacy host";
    const world = timescaleWorld();
    Object.assign(world.timescale!, { check: async () => [missing] });
    expect(await problems(() => undefined, { switchesOn: [RL_OPS_KEY] }, world)).toEqual([missing]);
  });
});

test("legacy's switches and the platform's are equal, or nothing is moved", async () => {
  const told = await problems(() => undefined, { switchesOn: TIMESCALE_SWITCHES });
  expect(told.map((text) => TIMESCALE_SWITCHES.filter((key) => text.includes(key)))).toEqual(
    TIMESCALE_SWITCHES.map((key) => [key]),
  );
  expect(await problems(() => undefined, { switchesOn: [RL_OPS_KEY] }, timescaleWorld())).toEqual([]);
  expect(await problems(() => undefined, {}, timescaleWorld())).toEqual([expect.stringContaining(RL_OPS_KEY)]);
});

test("rows of the platform's own database go only when that is said, and are kept", async () => {
  const world = timescaleWorld();
  world.state.timescale.target.agents = ["a default"];
  const operator = new Operator(world);
  expect((await operator.types("move")).code).toBe(1);
  expect((await operator.types("move", "--replace-everything")).code).toBe(0);
  expect([...world.disk.values()]).toContainEqual({ agents: ["a default"] });
  expect(world.state.timescale.target).toEqual(world.state.timescale.source);
  await operator.types("move", "undo", "--give-up-new-writes");
  expect(world.state.timescale.target).toEqual({ agents: ["a default"] });
});
