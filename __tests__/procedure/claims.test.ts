/** Tests two concurrent procedures: which one is refused, with what message, and how a claim ends. */
import { install } from "@sinonjs/fake-timers";
import { Duration } from "../../contracts/units";
import { UserError } from "../../scripts/command/errors";
import { claimsIn, KEY, MemoryKv } from "./support/memory-kv";

let kv: MemoryKv;
beforeEach(() => (kv = new MemoryKv()));

const other = () => claimsIn(kv, "ben@desk");

test("a half-done procedure blocks others after its process has ended; an operator who resumes it gets the claim again", async () => {
  const held = await claimsIn(kv).take("data-move", "m1");
  await held.suspend();
  await expect(other().take("give-nomad")).rejects.toThrow(
    new RegExp(
      ` anna@laptop, .*2026-02-01 12:00 UTC.*\n.*: gvfx data move --resume\n.*: gvfx data move undo\n.*CONVEX_URL.*: consul kv delete ${KEY}$`,
    ),
  );
  await (await other().take("data-move", "m1")).release();
  expect(kv.value).toBeUndefined();
});

test("a claim that ends with its process blocks others while it has heartbeats, and counts as dead once they stop", async () => {
  await claimsIn(kv).take("backfill");
  let polls = 0;
  const beating = {
    ...kv,
    read: async () => {
      if (polls++ > 3) kv.value = kv.value!.replace(/"beat":\d+/, `"beat":${polls}`);
      return kv.read();
    },
  };
  await expect(claimsIn(beating, "ben@desk").take("cutover", "cutover")).rejects.toThrow(
    /backfill .*anna@laptop, .*2026-02-01 12:00 UTC/,
  );
  // The heartbeats have stopped, because that process was killed.
  await other().take("cutover", "cutover");
  expect(JSON.parse(kv.value!)).toMatchObject([{ kind: "cutover", by: "ben@desk" }]);
});

test("a procedure without a lock of its own can retake its claim only once no process is running it", async () => {
  const held = await claimsIn(kv).take("restore", "restore");
  let beat = 0;
  const beating = {
    ...kv,
    read: async () => ((kv.value = kv.value!.replace(/"beat":\d+/, `"beat":${++beat}`)), kv.read()),
  };
  await expect(claimsIn(beating, "ben@desk").take("restore", "restore", false)).rejects.toThrow(UserError);
  await held.suspend();
  await (await other().take("restore", "restore", false)).release();
  expect(kv.value).toBeUndefined();
});

test("of two concurrent attempts to take a claim, one succeeds", async () => {
  const both = await Promise.allSettled([claimsIn(kv).take("data-move", "m1"), other().take("data-move", "m2")]);
  expect(both.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
});

test("commands that fix a gate may run while a cutover is suspended", async () => {
  const held = await claimsIn(kv).take("cutover", "cutover");
  await held.suspend();
  for (const kind of ["backfill", "restart", "restore"] as const) await (await other().take(kind)).release();
  expect(JSON.parse(kv.value!)).toMatchObject([{ kind: "cutover" }]);
});

test("an earlier release's data move is recognized by the lock that it wrote", async () => {
  kv.value = "20260101T120000Z on laptop";
  await expect(other().take("import")).rejects.toThrow(/ laptop, .*2026-01-01 12:00 UTC/);
  // Legacy must own the worker before the move can be undone.
  await (await other().take("give-legacy")).release();
  await (await claimsIn(kv).take("data-move", "20260101T120000Z")).release();
  expect(kv.value).toBeUndefined();
});

test("a cutover that wrote no claim is recognized by its ledger", async () => {
  const claim = { kind: "cutover", id: "cutover", by: "a@b", since: "2026-01-01T12:00:00.000Z", run: "l", beat: null };
  const readImplied = async () => claim as never;
  await expect(claimsIn(kv, "ben@desk", { readImplied }).take("give-nomad")).rejects.toThrow("a@b");
  await claimsIn(kv, "ben@desk", { readImplied }).take("roll-back", "cutover");
});

test("the removal of a claim ends the procedure that relies on it", async () => {
  const clock = install();
  const held = await claimsIn(kv).take("data-move", "m1");
  kv.value = undefined;
  await clock.tickAsync(5_000);
  expect(held.lost.aborted).toBe(true);
  clock.uninstall();
});

describe("downtime", () => {
  const stored = async () => (await other().all())[0];
  const downtime = { step: "stop", until: "2026-02-01T12:05:00.000Z" };

  test.each(["endDowntime", "suspend"] as const)("survives another client's write, and %s clears it", async (end) => {
    const held = await claimsIn(kv).take("cutover", "cutover");
    await held.beginDowntime("stop", Duration.minutes(5));
    await (await other().take("backfill")).release();
    expect(await stored()).toMatchObject({ downtime });
    await held[end]();
    expect(await stored()).not.toHaveProperty("downtime");
  });

  test("does not reactivate a suspended claim", async () => {
    const held = await claimsIn(kv).take("cutover", "cutover");
    await held.suspend();
    await held.beginDowntime("stop", Duration.minutes(5));
    expect(await stored()).toMatchObject({ beat: null });
  });

  test("is written by the next heartbeat if Consul was unreachable", async () => {
    const clock = install();
    const held = await claimsIn(kv).take("cutover", "cutover");
    jest.spyOn(kv, "read").mockRejectedValueOnce(new Error("no leader"));
    await held.beginDowntime("stop", Duration.minutes(5));
    await clock.tickAsync(5_000);
    clock.uninstall();
    expect(await stored()).toMatchObject({ downtime });
  });
});

/** Returns another client's view of the claims, while the first claim's process keeps sending heartbeats. */
function besideRunning() {
  let beat = 0;
  const read = async () => ((kv.value = kv.value!.replace(/"beat":\d+/, `"beat":${++beat}`)), kv.read());
  return claimsIn({ ...kv, read }, "ben@desk");
}

test.each([
  ["cutover", "half-done"],
  ["deploy", "stale"],
] as const)("a %s is running while it sends heartbeats, and %s once its process is killed", async (kind, state) => {
  await claimsIn(kv).take(kind);
  expect(await besideRunning().inspect()).toMatchObject([{ kind, state: "running" }]);
  const before = kv.value;
  expect(await other().inspect()).toMatchObject([{ kind, state }]);
  expect(kv.value).toBe(before);
});

test("a command that changed nothing leaves the claims as it found them", async () => {
  await (await other().take("restore", "restore")).abandon();
  expect(kv.value).toBeUndefined();
  await (await claimsIn(kv).take("restore", "restore")).suspend({ deployable: ["data-plane"] });
  const before = await other().all();
  await (await other().take("restore", "restore")).abandon();
  expect(await other().all()).toEqual(before);
});

describe("a deploy", () => {
  test.each(["data-move", "cutover", "roll-back", "restore"] as const)(
    "may run during a %s only while that procedure is suspended",
    async (kind) => {
      const held = await claimsIn(kv).take(kind);
      await expect(besideRunning().takeForDeploy(["foundation"])).rejects.toThrow(UserError);
      await held.suspend();
      await (await other().takeForDeploy(["foundation"])).release();
      expect(await other().all()).toMatchObject([{ kind }]);
    },
  );

  test("starts only the jobs that a restore allows, until that restore is resumed", async () => {
    await (await claimsIn(kv).take("restore", "restore")).suspend({ deployable: ["data-plane"] });
    await (await other().takeForDeploy(["data-plane"])).release();
    await expect(other().takeForDeploy(["app"])).rejects.toThrow(UserError);
    await (await claimsIn(kv).take("restore", "restore")).suspend();
    await expect(other().takeForDeploy(["data-plane"])).rejects.toThrow(UserError);
  });

  test("blocks other procedures, but not the rollback to legacy", async () => {
    await claimsIn(kv).takeForDeploy(["app"]);
    for (const kind of ["restore", "cutover", "data-move", "deploy", "restart", "give-nomad"] as const)
      await expect(besideRunning().take(kind)).rejects.toThrow(UserError);
    for (const kind of ["roll-back", "give-legacy"] as const) await (await besideRunning().take(kind)).release();
  });
});
