/** A procedure whose computer sleeps or goes offline, with doubles of Consul and the clock. */
import { ClaimRevokedError } from "../../scripts/command/write-guard";
import type { ClaimKind } from "../../scripts/procedure/claims";
import { InconclusiveResultError, runDetectingSuspendOrDisconnect } from "../../scripts/procedure/observe";
import { runProcedure } from "../../scripts/procedure/runner";
import { request } from "../../scripts/systems/http";
import { run } from "../../scripts/systems/run";
import { claimsIn, MemoryKv } from "./support/memory-kv";

let kv: MemoryKv;
let now: number;
let isOffline: () => boolean;
let changes: string[];
beforeEach(() => {
  [kv, now, isOffline, changes] = [new MemoryKv(), Date.now(), () => false, []];
  jest.spyOn(Date, "now").mockImplementation(() => now);
});
afterEach(() => jest.restoreAllMocks());

const sleep = () => void (now += 3_600_000);
const overtake = async (kind: ClaimKind, id?: string) => (await claimsIn(kv, "other").take(kind, id)).release();

function start(kind: ClaimKind, first: () => Promise<unknown>) {
  const read = () => (isOffline() ? Promise.reject(new Error("offline")) : kv.read());
  return runProcedure({
    claim: () => claimsIn({ read, write: kv.write, remove: kv.remove }).take(kind, "work"),
    steps: [
      { title: "first", run: first },
      { title: "second", uninterruptible: true, run: async () => changes.push("second") },
    ],
    onFailure: () => void changes.push("cleanup"),
    endState: () => ({ state: "half-done" }),
  });
}

// A release and a rotation hold a deploy's claim.
describe.each<[ClaimKind, ClaimKind, string?]>([
  ["deploy", "deploy"],
  ["deploy", "restore"],
  ["restart", "deploy"],
  ["restore", "restore", "work"],
  ["restore", "deploy"],
  ["data-move", "deploy"],
  ["cutover", "restore"],
  ["cutover", "roll-back", "work"],
])("a %s whose computer sleeps while a newer %s runs", (...[kind, newer, id]) => {
  test.each(["passes", "fails"])(
    "runs no further step or cleanup after waking, when the step during which it slept %s",
    async (result) => {
      const woken = start(kind, async () => {
        sleep();
        await overtake(newer, id);
        if (result === "fails") throw new Error("timeout");
      });
      await expect(woken).rejects.toThrow(ClaimRevokedError);
      expect(changes).toEqual([]);
    },
  );
});

test("a procedure whose claim (lock) was taken over while its computer slept cannot send a write request or start a program", async () => {
  let results: unknown;
  await start("deploy", async () => {
    sleep();
    await overtake("deploy");
    results = await Promise.allSettled([request("http://127.0.0.1:0/", { method: "PUT" }), run("true", [])]);
  }).catch(() => undefined);
  expect(results).toEqual(Array(2).fill({ status: "rejected", reason: expect.any(ClaimRevokedError) }));
});

test("after its computer wakes, a procedure whose claim (lock) was not taken over continues once the network is back", async () => {
  await start("deploy", async () => {
    sleep();
    let reads = 0;
    isOffline = () => reads++ === 0;
  });
  expect(changes).toEqual(["second"]);
});

test("a procedure stops if it cannot confirm that it still holds its claim (lock) after the computer wakes from sleep", async () => {
  const woken = start("restore", async () => {
    sleep();
    let reads = 0;
    isOffline = () => ((now += reads++ === 1 ? 61_000 : 0), true);
  });
  await expect(woken).rejects.toThrow("cannot reach Consul to confirm its claim");
  expect(changes).toEqual([]);
});

test("a failure while this computer is asleep or offline is reported as InconclusiveResultError, not as a platform failure", async () => {
  const failing = (during: () => unknown) => () =>
    runDetectingSuspendOrDisconnect(async () => (during(), Promise.reject(new Error("down"))));
  await expect(
    start(
      "deploy",
      failing(() => undefined),
    ),
  ).rejects.toThrow(/^down$/);
  await expect(start("deploy", failing(sleep))).rejects.toThrow(InconclusiveResultError);
  await expect(
    start(
      "deploy",
      failing(() => (isOffline = () => true)),
    ),
  ).rejects.toThrow(InconclusiveResultError);
});
