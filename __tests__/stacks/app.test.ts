import { ENV_CONTRACT } from "../../contracts/env";
import { listDeployedJobNames as listJobNames } from "../../contracts/services";
import { isSecretName } from "../../scripts/deploy/diff/secrets";
import { inspectStacks } from "../../testing";
import { environment, everything } from "../jobs/support/example-environment";
import { jobsOf, synthesizeStacks } from "./support/synthesized";

const stack = synthesizeStacks(environment).app;
const { stacks, jobs } = inspectStacks({ stack });

test.each(Object.keys(jobs))("%s never runs on the witness", (id) => {
  for (const group of jobs[id].groups) expect(group.constraints).toContain("node.class != witness");
});

test("the worker job has exactly one allocation, cannot be scaled, and starts no canary during an update", () => {
  expect(jobs["gvfx-worker"].json.TaskGroups).toMatchObject([
    { Count: 1, Scaling: { Min: 1, Max: 1 }, Update: { Canary: 0 } },
  ]);
});

test("the worker job's command is the lease wrapper, worker-lease.mjs", () => {
  expect(jobs["gvfx-worker"].json.TaskGroups[0].Tasks[0].Config).toHaveProperty("args.0", "/local/worker-lease.mjs");
});

test.each(["gvfx-api", "gvfx-frontend"])("%s has two replicas, updated one at a time and reverted on failure", (id) => {
  expect(jobs[id].json.TaskGroups).toMatchObject([{ Count: 2, Update: { MaxParallel: 1, AutoRevert: true } }]);
});

test("every job that an environment enables is in exactly one stack", () => {
  const { app, cutover, "data-plane": dataPlane } = synthesizeStacks(everything);
  const declared = [dataPlane, app, cutover].flatMap((each) => jobsOf(each).map(({ ID }) => ID));
  expect(declared.sort()).toEqual([...listJobNames(everything)].sort());
});

test("an output repeats the market catalog and the tuning, which the provider hides in a plan", () => {
  const variables = Object.values(stack.resource!.nomad_variable);
  expect(stack.output!.settings).toEqual({
    value: Object.fromEntries(variables.map(({ path, items }) => [path, items])),
  });
  expect(ENV_CONTRACT.filter(({ key, secret }) => !secret && isSecretName(key))).toEqual([]);
});

test("every app node runs a gateway", () => {
  expect(jobs["gvfx-gateway"].json.Type).toBe("system");
});

test("the stack matches its snapshot", () => {
  expect(stacks.stack).toMatchSnapshot();
});
