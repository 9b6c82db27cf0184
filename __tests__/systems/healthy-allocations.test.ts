/** Which running allocations count as healthy. Consul is a double. */
import { JOBS, listJobConsulServices } from "../../contracts/services";
import { selectHealthyAllocations } from "../../scripts/systems/consul/healthy-allocations";

test("an allocation is healthy once each of its services passes; one that is starting or not yet registered is not", async () => {
  const [convex, site] = listJobConsulServices(JOBS.convex);
  const [rlService] = listJobConsulServices(JOBS.rlService);
  const instances = [
    [rlService, "serving", "passing"],
    [rlService, "starting", "critical"],
    [convex, "half", "passing"],
    [site, "half", "critical"],
  ];
  const serviceInstances = async (name: string, _what: string, { passing = false } = {}) =>
    instances
      .filter(([service, , status]) => service === name && (!passing || status === "passing"))
      .map(([, id, Status]) => ({
        Node: { Node: "server-1", Address: "192.0.2.1" },
        Service: { ID: `_nomad-task-${id}-group-${name}-http`, Address: "192.0.2.1", Port: 20_000 },
        Checks: [{ Status }],
      }));
  const running = [
    ...["serving", "starting", "unregistered"].map((id) => [id, JOBS.rlService]),
    ["half", JOBS.convex],
    ["no-services", `${JOBS.backup}/periodic-1`],
  ].map(([id, job]) => ({ id, job, node: "server-1" }));
  const healthy = await selectHealthyAllocations(running, { serviceInstances });
  expect(healthy.map(({ id }) => id)).toEqual(["serving", "no-services"]);
});
