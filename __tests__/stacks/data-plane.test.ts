import { environment } from "../jobs/support/example-environment";
import { constraintsOf, formatJob, jobsById, omitJobspecs } from "./support/snapshot";
import { synthesizeStacks } from "./support/synthesized";

const stack = synthesizeStacks(environment)["data-plane"];
const jobs = jobsById(stack);

test.each(Object.keys(jobs))("the job %s never runs on the witness node", (id) => {
  for (const group of jobs[id].TaskGroups) expect(constraintsOf(group)).toContain("node.class != witness");
});

describe.each(["gvfx-postgres", "gvfx-objectstore", "gvfx-convex"])("%s", (id) => {
  test("has one allocation, even during an update", () => {
    expect(jobs[id].TaskGroups).toMatchObject([{ Count: 1, Update: { Canary: 0 } }]);
  });

  test("runs on the data node", () => {
    expect(constraintsOf(jobs[id].TaskGroups[0])).toContain("node.unique.name = server-1");
  });

  test("cannot be destroyed by Terraform", () => {
    expect(stack.resource!.nomad_job[id].lifecycle).toMatchObject({ prevent_destroy: true });
  });
});

test("the backup stream never runs on the data node", () => {
  expect(constraintsOf(jobs["gvfx-backup-stream"].TaskGroups[0])).toContain("node.unique.name != server-1");
});

test.each(Object.keys(jobs))("job %s matches its snapshot", (id) => {
  expect(formatJob(jobs[id])).toMatchSnapshot();
});

test("the stack matches its snapshot", () => {
  expect(omitJobspecs(stack)).toMatchSnapshot();
});
