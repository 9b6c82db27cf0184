/** Tests the guards of a move that includes the database of TIMESCALE_URL, each with the defect that it must catch. */
import {
  STORE_TRADING_IN_POSTGRES_ENV_FLAG,
  POSTGRES_STORAGE_ENV_FLAGS,
} from "../../../scripts/systems/legacy/variables";
import { problems } from "./support/run-move";
import { ClientsDouble, NEW_URL } from "./support/clients-double";
import { moved, Operator, stops } from "./support/operator";

const TARGET = "postgres://app:pw@100.64.0.11:5432/gvfx";
const GIVE_UP = ["move undo", "--give-up-new-writes"] as const;

const timescaleClients = (): ClientsDouble => {
  const clients = new ClientsDouble().withTimescale();
  clients.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=true\nTIMESCALE_URL=postgres://old\n";
  return clients;
};

describe("the database of TIMESCALE_URL", () => {
  test("is copied to the platform and verified by the data move, which switches TIMESCALE_URL without revealing its password", async () => {
    const { said, state } = (await moved(timescaleClients())).clients;
    expect(state.timescale.target).toEqual({ orders: ["o1"] });
    expect(state.files["backend/.env"]).toContain(`\nTIMESCALE_URL=${TARGET}\n`);
    expect(state.evidence.record).toContain('"timescale":{"tables":1,"rows":1}');
    expect(JSON.stringify([said, state.evidence])).not.toContain("app:pw");
  });

  test("has its TimescaleDB-only objects, which are not copied, listed in the data move's record", async () => {
    const clients = timescaleClients();
    clients.faults.leftBehind = ["continuous aggregate public.hourly"];
    await moved(clients);
    expect(clients.state.evidence.record).toContain('"leftBehind":["continuous aggregate public.hourly"]');
  });

  describe("when TIMESCALE_URL is set in a different env file from CONVEX_URL", () => {
    const inAnotherFile = (): ClientsDouble => {
      const clients = new ClientsDouble().withTimescale();
      clients.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=true\n";
      clients.state.files[".env.local"] = "# mine\nTIMESCALE_URL=postgres://old\n";
      return clients;
    };

    test("the move changes TIMESCALE_URL in that file, and the undo restores it there", async () => {
      const clients = inAnotherFile();
      const before = structuredClone(clients.state.files);
      const operator = await moved(clients);
      expect(clients.state.files[".env.local"]).toBe(`# mine\nTIMESCALE_URL=${TARGET}\n`);
      expect(clients.state.files["backend/.env"]).toBe(
        before["backend/.env"].replace("'http://127.0.0.1:3210'", NEW_URL),
      );
      await operator.types("move", "undo", "--give-up-new-writes");
      expect({ ...clients.state.files }).toMatchObject(before);
    });

    test("the move stops if an env file with higher precedence overrides the new TIMESCALE_URL", () =>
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

    test("the move stops if that file still has the old TIMESCALE_URL after it was rewritten", () =>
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
    const startsWith = ({ host, processVariables }: ClientsDouble, url: string): void => {
      const { start } = host;
      Object.assign(host, {
        start: async (writers: never) => {
          await start(writers);
          processVariables.TIMESCALE_URL = url;
        },
      });
    };

    test("the move stops if the legacy processes restart with the old TIMESCALE_URL", () =>
      stops("started with the old database", (clients) => startsWith(clients, "postgres://old"), inAnotherFile()));

    test("an undo stops without emptying the platform's database if the restarted legacy processes still use it", async () => {
      const operator = await moved(inAnotherFile());
      startsWith(operator.clients, TARGET);
      await operator.reads("processes that still have the platform's database", ...GIVE_UP);
      expect(operator.clients.state.timescale.target).toEqual({ orders: ["o1"] });
    });

    test("an undo reports an error if that file still has the new TIMESCALE_URL after it was restored", async () => {
      const operator = await moved(inAnotherFile());
      const { host, state } = operator.clients;
      Object.assign(host, {
        replaceFile: async (path: string, text: string) => {
          if (path !== ".env.local") state.files[path] = text;
        },
      });
      await operator.reads("a file that is not set back", ...GIVE_UP);
    });

    test("the move is refused if a running legacy process uses a different database from the one in that file", () =>
      stops(
        "processes with another database",
        (clients) => (clients.processVariables.TIMESCALE_URL = "postgres://s3cret"),
        inAnotherFile(),
      ));

    test("the move is refused if no env file sets TIMESCALE_URL, because it could not be switched", () =>
      stops(
        "no file with the database",
        (clients) => (clients.state.files[".env.local"] = "# none\n"),
        inAnotherFile(),
      ));
  });

  test("stops the move if one of its legacy rows is updated in place after the copy", () =>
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
      timescaleClients(),
    ));

  test("is dumped to a file before --give-up-new-writes drops it, and is not dropped if the dump fails", async () => {
    const operator = await moved(timescaleClients());
    const { disk, state, timescale } = operator.clients;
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

  test("stops the move if its copy on the platform differs from the legacy original", () =>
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
      timescaleClients(),
    ));

  test("has its failed prerequisites, such as a missing pg_dump, reported among the preflight's blockers", async () => {
    const missing = "pg_dump is not on the legacy host";
    const clients = timescaleClients();
    Object.assign(clients.timescale!, { check: async () => [missing] });
    expect(await problems(() => undefined, { switchesOn: [STORE_TRADING_IN_POSTGRES_ENV_FLAG] }, clients)).toEqual([
      missing,
    ]);
  });
});

test("the move is refused unless legacy and the platform have the same Timescale flags", async () => {
  const messages = await problems(() => undefined, { switchesOn: POSTGRES_STORAGE_ENV_FLAGS });
  expect(messages.map((text) => POSTGRES_STORAGE_ENV_FLAGS.filter((key) => text.includes(key)))).toEqual(
    POSTGRES_STORAGE_ENV_FLAGS.map((key) => [key]),
  );
  expect(
    await problems(() => undefined, { switchesOn: [STORE_TRADING_IN_POSTGRES_ENV_FLAG] }, timescaleClients()),
  ).toEqual([]);
  expect(await problems(() => undefined, {}, timescaleClients())).toEqual([
    expect.stringContaining(STORE_TRADING_IN_POSTGRES_ENV_FLAG),
  ]);
});

test("rows in the platform's own database are replaced only on request, and are saved first", async () => {
  const clients = timescaleClients();
  clients.state.timescale.target.agents = ["a default"];
  const operator = new Operator(clients);
  expect((await operator.types("move")).code).toBe(1);
  expect((await operator.types("move", "--replace-everything")).code).toBe(0);
  expect([...clients.disk.values()]).toContainEqual({ agents: ["a default"] });
  expect(clients.state.timescale.target).toEqual(clients.state.timescale.source);
  await operator.types("move", "undo", "--give-up-new-writes");
  expect(clients.state.timescale.target).toEqual({ agents: ["a default"] });
});
