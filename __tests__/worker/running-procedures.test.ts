/** A data move and a cutover hand over the worker themselves, so no other command may until they have ended. */
import { connect } from "../../scripts/systems/connect";
import { CUTOVER_CLAIM_ID } from "../../migration/cutover/half-done";
import { performInitialWorkerHandover } from "../../lab/commands/worker-owner";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../scripts/worker/lease-access";
import { connectToProcedureClaimStore } from "../../scripts/procedure/open-claims";
import { OWNER } from "./support/consul-double";
import { Operator } from "./support/operator";

const MOVE = "20260101T120000Z";
const LOCK = "gvfx/evidence/data-move.lock";
const TO_NOMAD = ["nomad", "--legacy-worker-stopped", "--timeout", "1ms"] as const;

let operator: Operator;
beforeEach(async () => (operator = await new Operator().start()));
afterEach(() => operator.stop());

const connection = () => connect(operator.env, operator.variables, () => "authority");

/** Leaves the claim of an interrupted cutover or rollback in Consul. */
async function interrupt(kind: "cutover" | "roll-back"): Promise<void> {
  await (await connectToProcedureClaimStore(connection()).take(kind, CUTOVER_CLAIM_ID)).suspend();
}

test("a running legacy worker keeps Nomad from being given the worker, even if the operator stated that it is stopped", async () => {
  operator.unleased = ["process 12 (bun run src/jobs/worker.ts)"];
  expect(await operator.reads("a legacy worker runs", ...TO_NOMAD)).toBe(1);
  expect(operator.owner).toBe("legacy");
});

describe("a data move", () => {
  test("blocks giving the worker to Nomad from any machine, even after the move's process has ended", async () => {
    operator.consul.set(LOCK, `${MOVE} on laptop`);
    expect(await operator.reads("a data move has not ended", ...TO_NOMAD)).toBe(1);
    expect(operator.owner).toBe("legacy");
  });

  test("stops blocking the worker's handover to Nomad once it has released its claim (lock)", async () => {
    const held = await connectToProcedureClaimStore(connection()).take("data-move", MOVE);
    await operator.gives(...TO_NOMAD);
    expect(operator.owner).toBe("legacy");
    await held.release();
    await operator.gives(...TO_NOMAD);
    expect([operator.owner, operator.consul.keys.has(LOCK)]).toEqual(["nomad", false]);
  });

  test("allows giving the worker to legacy, which its undo requires", async () => {
    operator.consul.set(OWNER, "nomad");
    operator.consul.set(LOCK, `${MOVE} on laptop`);
    await operator.gives("legacy", "--timeout", "1ms");
    expect(operator.owner).toBe("legacy");
  });
});

describe("a cutover", () => {
  test.each([
    ["legacy", "a cutover has not ended: to legacy", "nomad"],
    ["nomad", "a cutover has not ended: to Nomad", "legacy"],
  ])("in progress blocks any operator from manually giving the worker to %s", async (to, scene, owner) => {
    operator.consul.set(OWNER, owner);
    await interrupt("cutover");
    expect(await operator.reads(scene, to, ...(to === "nomad" ? ["--legacy-worker-stopped"] : []))).toBe(1);
    expect(operator.owner).toBe(owner);
  });

  test("blocks giving the worker to Nomad during its rollback, until the rollback has finished", async () => {
    await interrupt("roll-back");
    await operator.reads("a roll-back has not ended", ...TO_NOMAD);
    await connectToProcedureClaimStore(connection()).end(CUTOVER_CLAIM_ID);
    await operator.gives(...TO_NOMAD);
    expect(operator.owner).toBe("nomad");
  });
});

test("lab up does not hand the worker to Nomad while a data move is in progress", async () => {
  operator.consul.set(LOCK, `${MOVE} on laptop`);
  const { sources } = createWorkerLeaseClients(connection());
  const up = (choice?: "nomad") =>
    performInitialWorkerHandover(sources, {
      choice,
      commands: buildLeaseCommandHints(operator.env),
      stopLegacy: async () => undefined,
      claim: () => connectToProcedureClaimStore(connection()).take("give-nomad"),
    });
  expect(await up()).toMatch(/legacy.*laptop/);
  await expect(up("nomad")).rejects.toThrow("laptop");
  expect(operator.owner).toBe("legacy");
});
