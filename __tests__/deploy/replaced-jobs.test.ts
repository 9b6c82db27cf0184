import { stopSystemJobsBeforeReplacement } from "../../scripts/deploy/replaced-jobs";

test("of the Nomad jobs that a plan replaces, only system jobs are stopped before the apply, which waits until their tasks have exited", async () => {
  const types: Record<string, string> = { gateway: "system", api: "service" };
  const statuses = ["running", "complete"];
  const nomad = {
    job: async (id: string) => (id in types ? { Type: types[id] } : undefined),
    deregister: jest.fn(),
    allocations: async () => [{ ClientStatus: "failed" }, { ClientStatus: statuses.shift() }],
  };
  await stopSystemJobsBeforeReplacement(nomad as never, nomad as never, ["api", "purged", "gateway"], {
    say: () => undefined,
  });
  expect(nomad.deregister.mock.calls).toEqual([["gateway", false]]);
  expect(statuses).toEqual([]);
});
