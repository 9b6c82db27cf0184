import { listDeployedJobNames as listJobNames } from "../../contracts/services";
import { environment, everything } from "../jobs/support/example-environment";
import { constraintsOf, formatJob, jobsById, omitJobspecs } from "./support/snapshot";
import { synthesizeStacks } from "./support/synthesized";

const stack = synthesizeStacks(environment).app;
const jobs = jobsById(stack);

test.each(Object.keys(jobs))("%s never runs on the witness", (id) => {
  for (const group of jobs[id].TaskGroups) expect(constraintsOf(group)).toContain("node.class != witness");
});

test("the worker job has exactly one allocation, cannot be scaled, and starts no canary during an update", () => {
  expect(jobs["gvfx-worker"].TaskGroups).toMatchObject([
    { Count: 1, Scaling: { Min: 1, Max: 1 }, Update: { Canary: 0 } },
  ]);
});

test("the worker job's command is the lease wrapper, worker-lease.mjs", () => {
  expect(jobs["gvfx-worker"].TaskGroups[0].Tasks[0].Config).toHaveProperty("args.0", "/local/worker-lease.mjs");
});

test.each(["gvfx-api", "gvfx-frontend"])("%s has two replicas, updated one at a time and reverted on failure", (id) => {
  expect(jobs[id].TaskGroups).toMatchObject([{ Count: 2, Update: { MaxParallel: 1, AutoRevert: true } }]);
});

test("every job that an environment enables is in exactly one stack", () => {
  const { app, cutover, "data-plane": dataPlane } = synthesizeStacks(everything);
  const declared = [dataPlane, app, cutover].flatMap((each) => Object.keys(jobsById(each)));
  expect(declared.sort()).toEqual([...listJobNames(everything)].sort());
});

test("every app node runs a gateway", () => {
  expect(jobs["gvfx-gateway"].Type).toBe("system");
});

test.each(Object.keys(jobs))("job %s matches its snapshot", (id) => {
  expect(formatJob(jobs[id])).toMatchSnapshot();
});

test("the stack matches its snapshot", () => {
  expect(omitJobspecs(stack)).toMatchSnapshot();
});
