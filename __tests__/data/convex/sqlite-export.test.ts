import { estimateDataSize } from "../../../migration/convex/size";
import { planSqliteExport, requireSafeSqliteTableScan } from "../../../migration/convex/sqlite-export";
import { estimateTradingHalt, refineDataSizeEstimate } from "../../../migration/data-move/estimate";
import { Duration } from "../../../contracts/units";
import type { ConvexTransferAccess } from "../../../migration/systems/convex-transfer";
import type { LegacyConvexBackend } from "../../../migration/systems/legacy-convex-backend";
import { problems } from "../../migration/data-move/support/run-move";

const sqlite = (changes = {}): LegacyConvexBackend => ({
  store: "sqlite",
  exportPageSize: 1_000,
  availableBytes: 64e9,
  ...changes,
});

/** A double of a Convex that records which tables are read. */
function convex(backend: LegacyConvexBackend | Error, rows: Record<string, number>) {
  const read: string[] = [];
  const inspectBackend = () => (backend instanceof Error ? Promise.reject(backend) : Promise.resolve(backend));
  return {
    read,
    access: { inspectBackend } as ConvexTransferAccess,
    counts: async () => new Map(Object.entries(rows)),
    system: async () => ({}),
    async *files() {},
    async *documents(table: string) {
      read.push(table);
      yield { a: "b" };
    },
  };
}

test.each<[LegacyConvexBackend, string[]]>([
  [sqlite(), ["runs"]],
  [{ store: "unknown" }, ["runs"]],
  [{ store: "server" }, ["candles", "runs"]],
])(
  "the data size estimate avoids reading large tables that may be in SQLite: with the backend %j it reads only %j",
  async (backend, tables) => {
    const instance = convex(backend, { candles: 3_000_000, runs: 10_000 });
    const size = await estimateDataSize(instance, await instance.counts());
    expect(instance.read).toEqual(tables);
    expect(size.documents).toBe(3_010_000);
    expect(size.convexBytes).toBeGreaterThan(3e7);
  },
);

test.each([0, 999, 1_000, 1_001, 12_345])(
  "the estimate for exporting a SQLite table of %i rows counts all remaining rows as read again for each page after the first",
  async (rows) => {
    let reloaded = 0;
    for (let left = rows - 1_000; left > 0; left -= 1_000) reloaded += left;
    expect((await planSqliteExport(convex(sqlite(), { a: rows, b: rows })))!.reloadedRows).toBe(2 * reloaded);
  },
);

test("an export that would take quadratic time is refused, and is accepted with the page size that the error suggests", async () => {
  const rows = { runs: 5, candles: 1_000_000 };
  const error = await requireSafeSqliteTableScan(convex(sqlite(), rows), { acceptLowMemory: true }).catch((it) => it);
  const exportPageSize = Number(/Fix: restart it with EXPORT_WORKER_PAGE_SIZE=(\d+)/.exec(error.message)![1]);
  await expect(requireSafeSqliteTableScan(convex(sqlite({ exportPageSize }), rows), {})).resolves.toBeUndefined();
});

test.each([1e9, undefined])(
  "an export of a large SQLite table is refused without --accept-low-memory if available memory is too low or unknown (%s bytes)",
  async (availableBytes) => {
    const instance = convex(sqlite({ availableBytes, exportPageSize: 1e7 }), { runs: 5, candles: 3_000_000 });
    await expect(requireSafeSqliteTableScan(instance, {})).rejects.toThrow(
      /3000000 rows of candles .*--accept-low-memory/,
    );
    await expect(requireSafeSqliteTableScan(instance, { acceptLowMemory: true })).resolves.toBeUndefined();
    expect(instance.read).toEqual([]);
  },
);

describe("exporting 1 GB on a 16 GB Mac", () => {
  const check = (backend: object) => requireSafeSqliteTableScan(convex(sqlite(backend), { candles: 2_100_000 }), {});

  test("is accepted once Convex is restarted with a larger export page size, if 14 GB of memory are available", async () => {
    await expect(check({ mac: "process", availableBytes: 14e9 })).rejects.toThrow(/SIZE=4200000 [^;]* GiB in total\. /);
    await expect(check({ mac: "process", availableBytes: 14e9, exportPageSize: 4_200_000 })).resolves.toBeUndefined();
  });

  test.each([
    ["process", /restart.*; also .*startup disk/],
    ["container", /restart.*; also give Docker's virtual machine/],
  ])(
    "is refused if only 5 GB are available to Convex's %s, and the error suggests both a restart and more memory",
    async (mac, fix) => {
      await expect(check({ mac, availableBytes: 5e9 })).rejects.toThrow(fix);
    },
  );

  describe("in Docker's virtual machine of 8 GB", () => {
    const started = { mac: "container", exportPageSize: 4_200_000, heldBytes: 5.3e9, availableBytes: 2e9 };

    test("the export is refused for low memory, and the error suggests MALLOC_ARENA_MAX=1 instead of more memory", async () => {
      await expect(check(started)).rejects.toThrow(/MALLOC_ARENA_MAX=1 [^;]*$/);
    });

    test("with MALLOC_ARENA_MAX=1, memory that Convex already holds counts as available for the export", async () => {
      await expect(check({ ...started, singleArena: true })).resolves.toBeUndefined();
      await expect(check({ ...started, singleArena: true, availableBytes: 0 })).rejects.toThrow(/Fix: give Docker/);
    });
  });
});

test.each([
  [{}, 15.9e9],
  [{ singleArena: true }, 5.9e9],
])(
  "the memory estimate for three 1 GB exports with %j is 0 to 30 %% above the measured use",
  async (backend, measured) => {
    const instance = convex(sqlite({ exportPageSize: 1e7, ...backend }), { candles: 2_099_177 });
    const { neededBytes } = (await planSqliteExport(instance, 3))!;
    expect(neededBytes).toBeGreaterThan(measured);
    expect(neededBytes).toBeLessThan(1.3 * measured);
  },
);

test("the SQLite export check passes a Convex that uses a database server, and only warns if the backend cannot be inspected", async () => {
  const say = jest.fn();
  await requireSafeSqliteTableScan(convex({ store: "server" }, { candles: 1e9 }), { say });
  expect(say).not.toHaveBeenCalled();
  await requireSafeSqliteTableScan(convex(new Error("no route"), { candles: 1e9 }), { say });
  expect(say).toHaveBeenCalledWith(expect.stringMatching(/^Warning: .*no route/));
});

test("the data move's preflight check reports both low memory and an export page size that is too small", async () => {
  const plan = await planSqliteExport(convex(sqlite({ availableBytes: 1e9 }), { candles: 3_000_000 }));
  expect(await problems((fixture) => void (fixture.sqlite = plan))).toEqual([
    expect.stringContaining("--accept-low-memory"),
    expect.stringContaining("EXPORT_WORKER_PAGE_SIZE=6000000"),
  ]);
});

test("in the estimate of the trading halt's duration, SQLite's repeated row reads lengthen only the legacy export steps", () => {
  const steps = (reloadedRows?: number) =>
    estimateTradingHalt(refineDataSizeEstimate({ convexBytes: 1e8, reloadedRows }), Duration.seconds(1), []).steps;
  const longer = steps(1e7).filter(({ seconds }, index) => seconds > steps()[index].seconds);
  expect(longer.map(({ step }) => step)).toEqual(["export", "evidence"]);
});
