/** Tests the planner on every transition between no plan, a cutover and a rollback, finished or not. */
import type { LedgerEntry } from "../../../migration/cutover/ledger-entry";
import { planCutover, type PlanResult } from "../../../migration/cutover/planner";
import { inputs, planOf, run, Clients } from "./support/small-cutover";
import { MemoryLedger } from "./support/memory-ledger";

const ALL = ["preflight", "smoke", "give-worker", "one-writer", "switch-traffic"];
const BACK = ["take-worker", "traffic-back", "legacy-serves"];
const steps = (planned: PlanResult) => planOf(planned).steps;
/** Returns the planner's problems as text. Tests recognize each by the commands and names in it. */
const problems = (planned: PlanResult) => ("problems" in planned ? planned.problems.join("\n") : "");

let ledger: MemoryLedger;
let clients: Clients;
const entries = (): Promise<readonly LedgerEntry[]> => ledger.entries();
beforeEach(() => {
  ledger = new MemoryLedger();
  clients = new Clients();
});
const stopAt = (id: string) => clients.outcomes.set(id, { verdict: "fail", detail: "", fix: "" });

test("with no recorded steps, the cutover plan has every step, and a rollback is refused", async () => {
  expect(steps(planCutover(inputs(await entries())))).toEqual(ALL);
  expect(problems(planCutover(inputs(await entries(), "roll-back")))).toMatch(/gvfx cutover status$/);
});

test("when a cutover stopped before its first change, the next plan repeats every step, including the checks that had passed", async () => {
  stopAt("give-worker");
  await run(ledger, clients);
  expect(planCutover(inputs(await entries()))).toMatchObject({ plan: { steps: ALL }, done: [] });
});

test("when a cutover stopped after a step that made a change, the next plan has only the preflight and the steps after that one", async () => {
  stopAt("switch-traffic");
  await run(ledger, clients);
  expect(planCutover(inputs(await entries()))).toMatchObject({
    plan: { steps: ["preflight", "one-writer", "switch-traffic"] },
    done: ["smoke", "give-worker"],
  });
  // The same holds after a second stop, when the change was made by a plan before the last one.
  await run(ledger, clients);
  expect(planCutover(inputs(await entries()))).toMatchObject({
    plan: { steps: ["preflight", "one-writer", "switch-traffic"] },
    done: ["smoke", "give-worker"],
  });
});

test("when a cutover was killed in a step that makes a change, later plans repeat the preflight and that step, but no other earlier check", async () => {
  await run(ledger, clients);
  const all = await entries();
  const killed = all.slice(0, all.findIndex(({ body }) => body.kind === "began" && body.step === "give-worker") + 1);
  expect(planCutover(inputs(killed))).toMatchObject({
    plan: { steps: ["preflight", "give-worker", "one-writer", "switch-traffic"] },
    done: ["smoke"],
  });
  // The resumed plan was killed during its preflight.
  const again = [
    ...killed,
    ...all.slice(0, all.findIndex(({ body }) => body.kind === "began" && body.step === "preflight") + 1),
  ];
  expect(steps(planCutover(inputs(again)))).toEqual(["preflight", "give-worker", "one-writer", "switch-traffic"]);
  // A kill during a check has changed nothing.
  expect(
    steps(
      planCutover(
        inputs(all.slice(0, all.findIndex(({ body }) => body.kind === "began" && body.step === "smoke") + 1)),
      ),
    ),
  ).toEqual(ALL);
});

test("the planner reports a cutover or rollback whose last step has ended as already complete", async () => {
  const atItsEnd = async (direction: "forward" | "roll-back") => planCutover(inputs(await entries(), direction));
  await run(ledger, clients);
  expect(await atItsEnd("forward")).toMatchObject({ atItsEnd: true });
  await run(ledger, clients, { direction: "roll-back" });
  expect(await atItsEnd("roll-back")).toMatchObject({ atItsEnd: true });
  expect(planCutover(inputs([], "roll-back"))).toMatchObject({ atItsEnd: false });
});

test("after a finished cutover, another cutover is refused, and a rollback plan has every rollback step", async () => {
  await run(ledger, clients);
  expect(problems(planCutover(inputs(await entries())))).toMatch(/gvfx cutover status.*gvfx cutover roll-back$/);
  expect(steps(planCutover(inputs(await entries(), "roll-back")))).toEqual(BACK);
  expect(steps(planCutover(inputs(await entries(), "roll-back", { data: true })))).toEqual([
    "take-worker",
    "traffic-back",
    "data-back",
    "legacy-serves",
  ]);
});

test("during a rollback, a cutover is refused and the remaining rollback steps are planned", async () => {
  await run(ledger, clients);
  stopAt("traffic-back");
  await run(ledger, clients, { direction: "roll-back" });
  expect(problems(planCutover(inputs(await entries())))).toMatch(/^(?!.*gvfx cutover status).*gvfx cutover roll-back$/);
  expect(planCutover(inputs(await entries(), "roll-back"))).toMatchObject({
    plan: { steps: ["take-worker", "traffic-back", "legacy-serves"] },
    done: [],
  });
});

test("after a rollback, the whole cutover is planned again, and there is nothing to roll back", async () => {
  await run(ledger, clients);
  await run(ledger, clients, { direction: "roll-back" });
  expect(steps(planCutover(inputs(await entries())))).toEqual(ALL);
  expect(problems(planCutover(inputs(await entries(), "roll-back")))).toMatch(/gvfx cutover status.*gvfx cutover run$/);
  stopAt("smoke");
  await run(ledger, clients);
  expect(steps(planCutover(inputs(await entries(), "roll-back")))).toEqual(BACK);
});

test("the cutover planner reports all blockers at once, such as a missing data move and a retired legacy host", () => {
  const said = problems(planCutover(inputs([], "forward", { retired: true, evidence: { dataMove: "none" } })));
  expect(said).toMatch(/\(data-move\).*gvfx data move$/m);
  expect(said).toMatch(/remove legacy\.retired and deploy every stack/);
  expect(problems(planCutover(inputs([], "forward", { evidence: { dataMove: "fail" } })))).toMatch(
    /\(data-move\).*"fail"/,
  );
});

test("planning is refused, naming both environments, when the cutover's ledger belongs to another environment", async () => {
  await run(ledger, clients);
  expect(problems(planCutover(inputs(await entries(), "roll-back", { environment: "staging" })))).toMatch(
    /"production".*"staging"/,
  );
});

test("a plan's hash is the same for the same inputs and changes with the settings or time, and the plan refers to the last ledger entry", async () => {
  const hash = (changes: Partial<Parameters<typeof planCutover>[0]> = {}) =>
    planOf(planCutover(inputs([], "forward", changes))).hash;
  expect(hash()).toBe(hash());
  expect(hash({ settings: { watch: "1h" } })).not.toBe(hash());
  expect(hash({ now: "2026-01-01T12:00:01.000Z" })).not.toBe(hash());
  stopAt("smoke");
  await run(ledger, clients);
  expect(planOf(planCutover(inputs(await entries()))).parent).toBe((await entries()).at(-1)!.hash);
});
