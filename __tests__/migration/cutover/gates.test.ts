/** Gates stop the cutover, and after any kill the same command reaches the same end state. */
import { runCutover } from "../../../migration/cutover/procedure";
import { planCutover } from "../../../migration/cutover/planner";
import { FORWARD, inputs, planOf, ROLL_BACK, run, STEPS, Clients } from "./support/small-cutover";
import { MemoryLedger } from "./support/memory-ledger";

let ledger: MemoryLedger;
let clients: Clients;
beforeEach(() => {
  ledger = new MemoryLedger();
  clients = new Clients();
});

/** Runs the cutover until `point` is reached and never continues, like a killed process. */
async function killed(point: (reached: () => Promise<never>) => void): Promise<boolean> {
  const dead = new Promise<"dead">((resolve) => point(() => new Promise<never>(() => resolve("dead"))));
  const outcome = await Promise.race([dead, run(ledger, clients)]);
  ledger.beforeAppend = ledger.afterAppend = () => Promise.resolve();
  // The lock is released when its holder dies.
  ledger.holder = undefined;
  return outcome === "dead";
}

test("a successful cutover records the start and end of every step in the ledger", async () => {
  expect(await run(ledger, clients)).toEqual({ outcome: "finished" });
  expect(ledger.lines()).toEqual([
    "plan forward: preflight smoke give-worker one-writer switch-traffic",
    ...FORWARD.flatMap(({ id }) => [`began ${id}`, `ended ${id}: pass`]),
    "finished",
  ]);
  expect(clients.changes).toEqual(["owner nomad", "traffic nomad"]);
  expect(ledger.holder).toBeUndefined();
});

test("a cutover killed before or after writing any ledger entry finishes when it is run again, and applies no change twice", async () => {
  const whole = new MemoryLedger();
  await run(whole, new Clients());
  for (let point = 0; point < whole.texts.length; point++) {
    for (const when of ["beforeAppend", "afterAppend"] as const) {
      ledger = new MemoryLedger();
      clients = new Clients();
      const dead = await killed((reached) => {
        let seen = 0;
        ledger[when] = () => (seen++ === point ? reached() : Promise.resolve());
      });
      expect([point, when, dead]).toEqual([point, when, true]);
      if (point === whole.texts.length - 1 && when === "afterAppend") continue;
      expect([point, when, await run(ledger, clients)]).toEqual([point, when, { outcome: "finished" }]);
      expect([point, when, clients.changes]).toEqual([point, when, ["owner nomad", "traffic nomad"]]);
    }
  }
});

test("running a saved plan again after the cutover was killed midway finishes the cutover without starting over", async () => {
  const plan = planOf(planCutover(inputs([])));
  const perform = () =>
    runCutover({
      plan,
      ledger,
      clients,
      steps: STEPS,
      triggers: () => Promise.resolve({ verdict: "pass", detail: "" }),
      accept: new Map(),
      say: () => undefined,
      signal: new AbortController().signal,
    });
  let seen = 0;
  const dead = new Promise<"dead">(
    (resolve) =>
      (ledger.afterAppend = () => (seen++ === 6 ? new Promise<never>(() => resolve("dead")) : Promise.resolve())),
  );
  expect(await Promise.race([dead, perform()])).toBe("dead");
  ledger.afterAppend = () => Promise.resolve();
  ledger.holder = undefined;
  expect(await perform()).toEqual({ outcome: "finished" });
  expect(ledger.lines().filter((line) => line.startsWith("plan"))).toHaveLength(1);
  expect(ledger.lines().filter((line) => line === "began preflight")).toHaveLength(1);
});

describe("a step whose check does not pass stops the cutover", () => {
  test.each(FORWARD.flatMap(({ id }) => (["fail", "inconclusive"] as const).map((verdict) => [id, verdict] as const)))(
    "the step %s with the verdict %s stops it, and a rerun finishes once that check passes",
    async (id, verdict) => {
      clients.outcomes.set(id, { verdict, detail: "not so", fix: "fix it" });
      expect(await run(ledger, clients)).toEqual({
        outcome: "stopped",
        step: id,
        verdict,
        detail: "not so",
        fix: "fix it",
        acceptable: verdict === "inconclusive" && id === "smoke",
      });
      const index = FORWARD.findIndex((step) => step.id === id);
      expect(ledger.lines().at(-1)).toBe(`ended ${id}: ${verdict}`);
      for (const later of FORWARD.slice(index + 1)) expect(ledger.lines()).not.toContain(`began ${later.id}`);
      clients.outcomes.clear();
      expect(await run(ledger, clients)).toEqual({ outcome: "finished" });
    },
  );

  test("an operator can accept an inconclusive check with a reason if the step allows it, and the reason is recorded", async () => {
    clients.outcomes.set("smoke", { verdict: "inconclusive", detail: "no data", fix: "wait" });
    expect(await run(ledger, clients, { accept: { smoke: "the exchange is closed" } })).toEqual({
      outcome: "finished",
    });
    expect(ledger.lines()).toContain("accepted smoke: the exchange is closed");
  });

  test("--accept cannot override a failed check, or an inconclusive check that only one worker runs (one-writer)", async () => {
    clients.outcomes.set("smoke", { verdict: "fail", detail: "500", fix: "retry" });
    expect(await run(ledger, clients, { accept: { smoke: "never mind" } })).toMatchObject({
      outcome: "stopped",
      step: "smoke",
      acceptable: false,
    });
    clients.outcomes.clear();
    clients.outcomes.set("one-writer", { verdict: "inconclusive", detail: "not seen", fix: "look" });
    expect(await run(ledger, clients, { accept: { "one-writer": "never mind" } })).toMatchObject({
      outcome: "stopped",
      step: "one-writer",
      acceptable: false,
    });
    expect(clients.traffic).toBe("legacy");
  });

  test("a step whose check throws an error gets the verdict inconclusive, with the error's message", async () => {
    const steps = STEPS.map((step) =>
      step.id === "smoke" ? { ...step, perform: () => Promise.reject(new Error("ECONNRESET")) } : step,
    );
    const plan = planOf(planCutover(inputs([])));
    expect(
      await runCutover({
        plan,
        ledger,
        clients,
        steps,
        triggers: () => Promise.resolve({ verdict: "pass", detail: "" }),
        accept: new Map(),
        say: () => undefined,
        signal: new AbortController().signal,
      }),
    ).toMatchObject({
      outcome: "stopped",
      step: "smoke",
      verdict: "inconclusive",
      detail: expect.stringContaining("ECONNRESET"),
    });
  });
});

describe("roll-back triggers", () => {
  test("are checked before every step, and a failed one prevents the step", async () => {
    for (const [index, { id }] of FORWARD.entries()) {
      ledger = new MemoryLedger();
      clients = new Clients();
      let polls = 0;
      expect(
        await run(ledger, clients, {
          triggers: () =>
            Promise.resolve(
              polls++ === index
                ? { verdict: "fail", detail: "5 duplicates", fix: "roll back" }
                : { verdict: "pass", detail: "" },
            ),
        }),
      ).toEqual({ outcome: "triggered", step: id, detail: "5 duplicates", changed: expect.any(Boolean) });
      expect(ledger.lines().at(-1)).toBe(`triggered before ${id}`);
      expect(ledger.lines()).not.toContain(`began ${id}`);
    }
  });

  test("do not block a rollback", async () => {
    await run(ledger, clients);
    expect(
      await run(ledger, clients, {
        direction: "roll-back",
        triggers: () => Promise.resolve({ verdict: "fail", detail: "5 duplicates", fix: "roll back" }),
      }),
    ).toEqual({ outcome: "finished" });
    expect([clients.owner, clients.traffic]).toEqual(["legacy", "legacy"]);
  });
});

test("a rollback after a kill or a stop at any step restores the initial state, and the cycle can be repeated", async () => {
  for (const { id } of FORWARD) {
    ledger = new MemoryLedger();
    clients = new Clients();
    await killed(
      (reached) =>
        (ledger.afterAppend = (body) => (body.kind === "began" && body.step === id ? reached() : Promise.resolve())),
    );
    expect([id, await run(ledger, clients, { direction: "roll-back" })]).toEqual([id, { outcome: "finished" }]);
    expect([clients.owner, clients.traffic]).toEqual(["legacy", "legacy"]);
    expect(await run(ledger, clients)).toEqual({ outcome: "finished" });
    expect([clients.owner, clients.traffic]).toEqual(["nomad", "nomad"]);
  }
});

test("a rollback undoes the data move only when its data option is set", async () => {
  await run(ledger, clients);
  await run(ledger, clients, { direction: "roll-back" });
  expect(ledger.lines()).not.toContain("began data-back");
  await run(ledger, clients);
  await run(ledger, clients, { direction: "roll-back", data: true });
  expect(ledger.lines()).toContain("began data-back");
  expect(ledger.lines().at(-2)).toBe(`ended ${ROLL_BACK.at(-1)!.id}: pass`);
});

test("a cutover is refused while another operator holds the lock, and the refusal gives the holder and start time", async () => {
  ledger.holder = { held: false, who: "other@desk, process 7", since: "2026-01-01T11:00:00.000Z" };
  expect(await run(ledger, clients)).toEqual({ outcome: "refused", why: "locked", holder: ledger.holder });
  expect(ledger.texts).toEqual([]);
});

test("a plan that is older than another operator's steps is refused, and those steps are named", async () => {
  const stale = planOf(planCutover(inputs([], "forward", { now: "2026-01-01T11:59:00.000Z" })));
  await run(ledger, clients);
  clients.changes.length = 0;
  const before = ledger.texts.length;
  const execution = await runCutover({
    plan: stale,
    ledger,
    clients,
    steps: STEPS,
    triggers: () => Promise.resolve({ verdict: "pass", detail: "" }),
    accept: new Map(),
    say: () => undefined,
    signal: new AbortController().signal,
  });
  expect(execution).toMatchObject({ outcome: "refused", why: "stale" });
  expect((execution as unknown as { since: unknown[] }).since).toHaveLength(before);
  expect([ledger.texts.length, clients.changes]).toEqual([before, []]);
});

test("if two cutover runs both get the lock, the one that appends to the ledger second fails with a conflict", async () => {
  const plan = planOf(planCutover(inputs([])));
  const perform = (writes: MemoryLedger) =>
    runCutover({
      plan,
      ledger: writes,
      clients,
      steps: STEPS,
      triggers: () => Promise.resolve({ verdict: "pass", detail: "" }),
      accept: new Map(),
      say: () => undefined,
      signal: new AbortController().signal,
    });
  ledger.lock = () =>
    Promise.resolve({ held: true, signal: new AbortController().signal, release: () => Promise.resolve() });
  const both = await Promise.allSettled([perform(ledger), perform(ledger)]);
  expect(both.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
  expect(both.find(({ status }) => status === "rejected")).toMatchObject({ reason: { name: "LedgerConflictError" } });
});

test("Ctrl-C stops the cutover between steps or during one, and running the same command again resumes it", async () => {
  const controller = new AbortController();
  ledger.afterAppend = (body) =>
    Promise.resolve(void (body.kind === "ended" && body.step === "give-worker" && controller.abort()));
  expect(await run(ledger, clients, { signal: controller.signal })).toEqual({
    outcome: "interrupted",
    step: "one-writer",
  });
  expect(ledger.holder).toBeUndefined();
  expect(await run(ledger, clients)).toEqual({ outcome: "finished" });
});

test("a plan that contains an unknown step is rejected, naming the step, before any step runs", async () => {
  const plan = { ...planOf(planCutover(inputs([]))), steps: ["preflight", "no-such-step"] };
  await expect(
    runCutover({
      plan,
      ledger,
      clients,
      steps: STEPS,
      triggers: () => Promise.resolve({ verdict: "pass", detail: "" }),
      accept: new Map(),
      say: () => undefined,
      signal: new AbortController().signal,
    }),
  ).rejects.toThrow('"no-such-step"');
  expect(ledger.texts).toEqual([]);
});
