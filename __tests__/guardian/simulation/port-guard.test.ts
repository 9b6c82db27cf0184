/** Tests the pages for a node whose port guard does not confirm its rules. */
import { HOUR, MINUTE, Simulation } from "./support/simulation";

const [LOST, UNREAD] = ["port-guard:lost", "port-guard:unread"];

let sim: Simulation;
beforeEach(async () => {
  sim = await new Simulation().start();
  await sim.advance(MINUTE);
});
const listChanges = () => sim.listChanges().filter((change) => change.includes("port-guard"));

test.each([
  ["port-guard:server-1", "server-1"],
  ["port-guard:witness", "witness"],
  ["no-port-guard:server-2", "server-2"],
])("%s pages once, and is resolved when the guard reports again", async (fault, node) => {
  await sim.fail(fault, 3 * MINUTE);
  expect(sim.received).toMatchObject([{ kind: "port-guard", severity: "critical", node }]);
  sim.faults.clear();
  await sim.advance(MINUTE);
  expect(listChanges()).toEqual([`new ${LOST}`, `resolved ${LOST}`]);
});

test("a replaced witness that needs a minute for its first report does not page", async () => {
  await sim.fail("no-port-guard:witness", MINUTE);
  await sim.fail("agent:witness", 10 * MINUTE);
  sim.faults.delete("agent:witness");
  await sim.advance(MINUTE);
  sim.faults.clear();
  await sim.advance(MINUTE);
  expect(sim.received).toEqual([]);
});

test("the last report of a dead Consul agent is not trusted", async () => {
  await sim.fail("agent:witness", 17 * MINUTE);
  expect(sim.received).toMatchObject([{ kind: "port-guard", severity: "warning", node: "witness" }]);
  sim.faults.clear();
  await sim.advance(MINUTE);
  expect(listChanges()).toEqual([`new ${UNREAD}`, `resolved ${UNREAD}`]);
});

test.each(["consul", "node:server-1"])("the outage of %s neither resolves the page nor adds one", async (fault) => {
  await sim.fail("port-guard:server-1", 3 * MINUTE);
  await sim.fail(fault, HOUR / 3);
  expect(listChanges()).toEqual([`new ${LOST}`]);
});
