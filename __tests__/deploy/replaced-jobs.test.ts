import { stopSystemJobsBeforeReplacement, waitForPurgedJobs } from "../../scripts/deploy/replaced-jobs";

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

test("before it creates jobs, a deploy waits for the tasks of a purged job, but not for a new job or one that Nomad still has", async () => {
  const statuses: Record<string, string[]> = {
    purged: ["running", "running", "complete"],
    registered: ["running"],
    new: [],
  };
  const nomad = {
    job: async (id: string) => (id === "registered" ? {} : undefined),
    allocations: jest.fn(async (id: string) => statuses[id].splice(0, 1).map((ClientStatus) => ({ ClientStatus }))),
  };
  const say = jest.fn();
  await waitForPurgedJobs(nomad as never, nomad as never, Object.keys(statuses), { say });
  expect(nomad.allocations.mock.calls.flat()).toEqual(["purged", "registered", "new", "purged", "purged"]);
  expect(say.mock.calls).toEqual([[expect.stringMatching(/^purged /)]]);
});
