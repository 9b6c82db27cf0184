import { inspectStacks } from "../../testing";
import { environment } from "../jobs/support/example-environment";
import { synthesizeStacks } from "./support/synthesized";

const stack = synthesizeStacks(environment)["data-plane"];
const { stacks, jobs } = inspectStacks({ stack });

test.each(Object.keys(jobs))("the job %s never runs on the witness node", (id) => {
  for (const group of jobs[id].groups) expect(group.constraints).toContain("node.class != witness");
});

describe.each(["gvfx-postgres", "gvfx-objectstore", "gvfx-convex"])("%s", (id) => {
  test("has one allocation, even during an update", () => {
    expect(jobs[id].json.TaskGroups).toMatchObject([{ Count: 1, Update: { Canary: 0 } }]);
  });

  test("runs on the data node", () => {
    expect(jobs[id].groups[0].constraints).toContain("node.unique.name = server-1");
  });

  test("cannot be destroyed by Terraform", () => {
    expect(stack.resource!.nomad_job[id].lifecycle).toMatchObject({ prevent_destroy: true });
  });
});

test("the backup stream never runs on the data node", () => {
  expect(jobs["gvfx-backup-stream"].groups[0].constraints).toContain("node.unique.name != server-1");
});

test("the stack matches its snapshot", () => {
  expect(stacks.stack).toMatchSnapshot();
});
