import { inspectStacks } from "../../testing";
import { environment } from "../jobs/support/example-environment";
import { synthesizeStacks } from "./support/synthesized";

const stack = synthesizeStacks(environment).cutover;
const { stacks, jobs } = inspectStacks({ stack });

test.each(Object.keys(jobs))("the job %s never runs on the witness node", (id) => {
  for (const group of jobs[id].groups) expect(group.constraints).toContain("node.class != witness");
});

test("the guardian job has exactly one allocation", () => {
  expect(jobs["gvfx-guardian"].json.TaskGroups).toMatchObject([{ Count: 1 }]);
});

test("Terraform neither updates nor destroys the cutover's Consul keys (worker owner, traffic, sections), so a deploy cannot undo a rollback", () => {
  expect(Object.values(stack.resource!.consul_keys)).toMatchObject([
    {
      key: [{ path: "gvfx/worker-owner" }, { path: "gvfx/traffic" }, { path: "gvfx/sections" }],
      lifecycle: { ignore_changes: ["key"], prevent_destroy: true },
    },
  ]);
});

test("the stack matches its snapshot", () => {
  expect(stacks.stack).toMatchSnapshot();
});
