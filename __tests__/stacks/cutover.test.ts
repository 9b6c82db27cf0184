import { environment } from "../jobs/support/example-environment";
import { constraintsOf, formatJob, jobsById, omitJobspecs } from "./support/snapshot";
import { synthesizeStacks } from "./support/synthesized";

const stack = synthesizeStacks(environment).cutover;
const jobs = jobsById(stack);

test.each(Object.keys(jobs))("the job %s never runs on the witness node", (id) => {
  for (const group of jobs[id].TaskGroups) expect(constraintsOf(group)).toContain("node.class != witness");
});

test("the guardian job has exactly one allocation", () => {
  expect(jobs["gvfx-guardian"].TaskGroups).toMatchObject([{ Count: 1 }]);
});

test("Terraform neither updates nor destroys the cutover's Consul keys (worker owner, traffic, sections), so a deploy cannot undo a rollback", () => {
  expect(Object.values(stack.resource!.consul_keys)).toMatchObject([
    {
      key: [{ path: "gvfx/worker-owner" }, { path: "gvfx/traffic" }, { path: "gvfx/sections" }],
      lifecycle: { ignore_changes: ["key"], prevent_destroy: true },
    },
  ]);
});

test.each(Object.keys(jobs))("job %s matches its snapshot", (id) => {
  expect(formatJob(jobs[id])).toMatchSnapshot();
});

test("the stack matches its snapshot", () => {
  expect(omitJobspecs(stack)).toMatchSnapshot();
});
