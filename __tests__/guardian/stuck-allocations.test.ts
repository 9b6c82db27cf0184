/**
 * Tests the replacement of stuck allocations, with the task events that Nomad 2.0.5 reports after a node's first and
 * second crash. Nomad's API is a double.
 */
import { StuckAllocationReplacer } from "../../runtime/guardian/stuck-allocations";
import { double, NomadServiceJob } from "./support/doubles";

const AFTER_FIRST_CRASH = ["Received", "Task Setup", "Started", "Failed Restoring Task", "Reconnected", "Started"];
const AFTER_SECOND_CRASH = [...AFTER_FIRST_CRASH, "Received"];

test.each([
  ["received again while running", "running", AFTER_SECOND_CRASH, "running", false, [0, 0, 1]],
  ["the same, then reconnected", "running", [...AFTER_SECOND_CRASH, "Reconnected"], "running", false, [0, 0, 1]],
  ["the same, during a planned downtime", "running", AFTER_SECOND_CRASH, "running", true, [0, 0, 0]],
  ["the same, on an unreachable node", "running", AFTER_SECOND_CRASH, "unknown", false, [0, 0, 0]],
  ["restarted after a crash", "running", AFTER_FIRST_CRASH, "running", false, [0, 0, 0]],
  ["waiting for another task", "pending", ["Received"], "running", false, [0, 0, 0]],
])("stops an allocation only if its task is stuck: %s", async (_title, State, events, ClientStatus, busy, stops) => {
  const nomad = new NomadServiceJob();
  const TaskStates = { main: { State, Events: events.map((Type) => ({ Type })) } };
  Object.assign(nomad.allocations[0], { ClientStatus, DesiredStatus: "run", TaskStates });
  const server = await double(nomad.answer);
  let now = 0;
  const stuck = new StuckAllocationReplacer(
    { ids: ["gvfx-api"], checkIntervalMs: 10_000, namespace: "gvfx" },
    { address: server.url, token: "t" },
    { now: () => now, steadyNow: () => now, log: () => undefined },
    async () => busy,
  );
  const seen = [];
  try {
    for (; now <= 20_000; now += 10_000) {
      await stuck.checkJobs();
      seen.push(nomad.actions.length);
    }
  } finally {
    await server.close();
  }
  expect(seen).toEqual(stops);
});
