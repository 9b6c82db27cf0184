/** Tests the evidence that a drill collects from the worker double: its ticks and its orders. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PeriodicOrderPlacer } from "../../../lab/doubles/backend/jobs/periodic-orders";
import { heartbeatLogFileName, heartbeatLogFolder, HeartbeatTickLog } from "../../../lab/doubles/backend/jobs/tick-log";
import { readBackendSettings, findBackendEnvVariableErrors } from "../../../lab/doubles/backend/settings";
import { parseHeartbeatTicks } from "../../../lab/drills/analysis-ticks";
import { MINIMAL_ENV } from "./support/api-double";

describe("the worker double's heartbeat log", () => {
  const folder = mkdtempSync(join(tmpdir(), "ticks-"));
  afterAll(() => rmSync(folder, { recursive: true }));

  test("each heartbeat is written to disk immediately in the format that drills parse, and an existing log file is appended to", () => {
    let now = 1_000.5;
    const log = () =>
      new HeartbeatTickLog(
        folder,
        "gvfx-worker",
        "host/7/ab12",
        () => now,
        () => 1_700_000_000_000,
      );
    const first = log();
    first.tick();
    expect(parseHeartbeatTicks(readFileSync(first.file, "utf8"))).toEqual({
      ticks: [{ seq: 0, at: 1_000.5, wall: 1_700_000_000_000, instance: "host/7/ab12" }],
      unreadable: [],
    });
    first.close();
    now = 1_100.25;
    const second = log();
    second.tick();
    second.close();
    expect(
      parseHeartbeatTicks(
        readFileSync(join(folder, heartbeatLogFileName("gvfx-worker", "host/7/ab12")), "utf8"),
      ).ticks.map(({ at }) => at),
    ).toEqual([1_000.5, 1_100.25]);
  });

  test("is kept in LAB_TICK_FOLDER if that is set, else in the Nomad allocation's data folder, and is disabled if neither is set", () => {
    expect(heartbeatLogFolder({ LAB_TICK_FOLDER: "/t", NOMAD_ALLOC_DIR: "/alloc" })).toBe("/t");
    expect(heartbeatLogFolder({ NOMAD_ALLOC_DIR: "/alloc" })).toBe("/alloc/data");
    expect(heartbeatLogFolder({})).toBeUndefined();
  });

  test("throws ENOENT when it is created in a folder that does not exist", () =>
    expect(
      () =>
        new HeartbeatTickLog(
          join(folder, "none"),
          "",
          "i",
          () => 0,
          () => 0,
        ),
    ).toThrow(/ENOENT/));
});

describe("the worker double's periodic test orders", () => {
  class Market {
    readonly placed: string[] = [];
    broken = false;
    readonly quote = async <T>() => {
      if (this.broken) throw new Error("no answer");
      return {} as T;
    };
    readonly testOrder = async ({ clientOrderId }: { clientOrderId: string }) => void this.placed.push(clientOrderId);
  }
  const clock = { ms: 5_900 };
  const orders = (market: Market, job = "gvfx-worker") => new PeriodicOrderPlacer(market, job, () => clock.ms);

  test("are placed once per second, starting with the second after the one in which the worker started", async () => {
    clock.ms = 5_900;
    const market = new Market();
    const worker = orders(market);
    for (; clock.ms < 8_100; clock.ms += 100) await worker.step();
    expect(market.placed).toEqual(["worker-gvfx-worker-6", "worker-gvfx-worker-7", "worker-gvfx-worker-8"]);
  });

  test("two workers of one job use the same client order id in the same second, and a failed order is not retried", async () => {
    clock.ms = 5_900;
    const market = new Market();
    const [a, b] = [orders(market), orders(market)];
    clock.ms = 6_000;
    await a.step();
    await b.step();
    expect(market.placed).toEqual(["worker-gvfx-worker-6", "worker-gvfx-worker-6"]);
    market.broken = true;
    clock.ms = 7_000;
    await a.step();
    market.broken = false;
    await a.step();
    expect([market.placed.length, a.failures]).toEqual([2, 1]);
  });
});

test("LAB_SINK=none turns off the worker double's database writes, and any other LAB_SINK value is refused", () => {
  expect(readBackendSettings("worker", { ...MINIMAL_ENV, LAB_SINK: "none" }).sink).toBe("none");
  expect(readBackendSettings("worker", MINIMAL_ENV).sink).toBe("convex");
  expect(findBackendEnvVariableErrors("worker", { ...MINIMAL_ENV, LAB_SINK: "file" })).toEqual([
    expect.stringMatching(/^LAB_SINK /),
  ]);
});
