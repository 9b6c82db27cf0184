/** Tests two concurrent procedures: which one is refused, with what message, and how a claim ends. */
import { install } from "@sinonjs/fake-timers";
import { Duration } from "../../contracts/units";
import { UserError } from "../../scripts/command/errors";
import { claimsIn, KEY, MemoryKv } from "./support/memory-kv";

let kv: MemoryKv;
beforeEach(() => (kv = new MemoryKv()));

const other = () => claimsIn(kv, "ben@desk");

test("an unfinished procedure's claim (lock) blocks other procedures after its process exits, and passes to the operator who resumes it", async () => {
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

test("a backfill's claim (lock) blocks other procedures while its heartbeats continue, and can be taken over once they stop", async () => {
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

test("a second process can take over a restore's claim (lock) only when no other process is running that restore", async () => {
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

test("when two data moves try to take the claim (lock) at the same time, exactly one succeeds", async () => {
  const both = await Promise.allSettled([claimsIn(kv).take("data-move", "m1"), other().take("data-move", "m2")]);
  expect(both.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
});

test("a backfill, a restart and a restore may each run while a cutover is suspended", async () => {
  const held = await claimsIn(kv).take("cutover", "cutover");
  await held.suspend();
  for (const kind of ["backfill", "restart", "restore"] as const) await (await other().take(kind)).release();
  expect(JSON.parse(kv.value!)).toMatchObject([{ kind: "cutover" }]);
});

test("a data move lock in an earlier release's format blocks an import, but allows giving the worker to legacy and resuming the move", async () => {
  kv.value = "20260101T120000Z on laptop";
  await expect(other().take("import")).rejects.toThrow(/ laptop, .*2026-01-01 12:00 UTC/);
  // Legacy must own the worker before the move can be undone.
  await (await other().take("give-legacy")).release();
  await (await claimsIn(kv).take("data-move", "20260101T120000Z")).release();
  expect(kv.value).toBeUndefined();
});

test("a running procedure receives an abort signal when its claim (lock) is deleted from Consul", async () => {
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

  test.each(["endDowntime", "suspend"] as const)(
    "declared in a procedure's claim (lock) survives another client's write to the claims, and is cleared by %s()",
    async (end) => {
      const held = await claimsIn(kv).take("cutover", "cutover");
      await held.beginDowntime("stop", Duration.minutes(5));
      await (await other().take("backfill")).release();
      expect(await stored()).toMatchObject({ downtime });
      await held[end]();
      expect(await stored()).not.toHaveProperty("downtime");
    },
  );

  test("declared on a suspended claim (lock) leaves that claim suspended", async () => {
    const held = await claimsIn(kv).take("cutover", "cutover");
    await held.suspend();
    await held.beginDowntime("stop", Duration.minutes(5));
    expect(await stored()).toMatchObject({ beat: null });
  });

  test("declared while Consul is unreachable is stored in the claim (lock) by the next heartbeat", async () => {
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
] as const)(
  "the claim (lock) of a %s is reported as running while it has heartbeats, and as %s once they stop",
  async (kind, state) => {
    await claimsIn(kv).take(kind);
    expect(await besideRunning().inspect()).toMatchObject([{ kind, state: "running" }]);
    const before = kv.value;
    expect(await other().inspect()).toMatchObject([{ kind, state }]);
    expect(kv.value).toBe(before);
  },
);

test("abandoning a claim (lock) restores the stored claims to what they were before it was taken", async () => {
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

  test("during a suspended restore may apply only the stacks that the restore allows, and none after the restore is resumed", async () => {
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
