import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { buildReleaseImagePullJob } from "../../constructs/jobs/prepull";
import { deployTimeout } from "../../constructs/nomad/job";
import { renderJob } from "../../constructs/nomad/render";
import { JOB_KEYS, JOBS, type JobKey } from "../../contracts/services";
import { readBackPatch } from "../../scripts/deploy/preview/model/patched";
import { environment, everything, pinned } from "../jobs/support/example-environment";
import { environmentWith, jobOf, synthesizeWith } from "./support/extended";

const spec = (key: JobKey, patch: Record<string, unknown>) =>
  JOB_BUILDERS[key]({ ...everything, patches: { [JOBS[key]]: patch } }, pinned);
const patched = (key: JobKey, patch: Record<string, unknown>) => renderJob(spec(key, patch));
const mainTask = (key: JobKey, task: object) => patched(key, { task }).TaskGroups[0].Tasks[0];

test.each(JOB_KEYS)("a patch reaches the job %s, and changes nothing else", (key) => {
  expect(patched(key, { Priority: 7 })).toEqual({ ...renderJob(JOB_BUILDERS[key](everything, pinned)), Priority: 7 });
});

test("shm_size and a label need no waiver, and text in a patch stays text for Terraform", () => {
  const Config = { shm_size: 1_073_741_824, labels: { node: "${node.unique.name} %{x}" } };
  const { app } = synthesizeWith({
    services: { redis: { image: "redis:8", port: 6379 } },
    app: { jobs: { report: { command: ["bun", "run", "report.ts"], memory: "1GiB" } } },
    patches: {
      "gvfx-rl-service": { TaskGroups: { "rl-service": { Tasks: { "rl-service": { Config } } } } },
      "gvfx-svc-redis": { task: { Config } },
      "gvfx-job-report": { task: { Config } },
    },
  });
  for (const id of ["gvfx-rl-service", "gvfx-svc-redis", "gvfx-job-report"]) {
    expect(jobOf(app, id).TaskGroups[0].Tasks[0].Config).toMatchObject({ ...Config, labels: [Config.labels] });
    expect(app.resource!.nomad_job[id].jobspec).toContain("$${node.unique.name} %%{x}");
  }
});

test("null deletes, a duration may be text, and a Docker map is merged", () => {
  const task = mainTask("api", { LogConfig: null, KillTimeout: "1m30s", Config: { ulimit: { nproc: "64" } } });
  expect(task).not.toHaveProperty("LogConfig");
  expect(task).toMatchObject({ KillTimeout: 90e9, Config: { ulimit: [{ nofile: "16384", nproc: "64" }] } });
});

test("a list is extended with add, and a named entry is added by stating its name", () => {
  const gpu = { LTarget: "${meta.gpu}", Operand: "=", RTarget: "true" };
  const [before] = patched("api", {}).TaskGroups;
  const [after] = patched("api", {
    group: { Constraints: { add: [gpu] }, Tasks: { log: { Name: "log" } } },
  }).TaskGroups;
  expect(after.Constraints).toEqual([...before.Constraints, gpu]);
  expect(after.Tasks).toEqual([...before.Tasks, { Name: "log" }]);
});

test.each<[string, JobKey, Record<string, unknown>, RegExp]>([
  ["an unknown group", "api", { TaskGroups: { web: { Count: 1 } } }, /TaskGroups\["web"\]: does not exist.*"api"/],
  ["an unknown task", "postgres", { group: { Tasks: { pg: null } } }, /does not exist.*"postgres" or "roles"/],
  ["a misspelled field", "api", { task: { Config: { shm_sise: 1 } } }, /shm_sise: .*write shm_size/],
  ["a field's name in HCL", "api", { task: { Resources: { memory: 1 } } }, /write MemoryMB/],
  ["a field in another case", "worker", { group: { count: 2 } }, /write Count/],
  ["an ambiguous shorthand", "images", { task: { User: "root" } }, /ambiguous/],
  ["an object for the constraints", "api", { group: { Constraints: { RTarget: "x" } } }, /is a list/],
  ["a new name for a group", "api", { group: { Name: "other" } }, /Name: cannot be changed/],
  ["another ID", "worker", { ID: "other" }, /ID: cannot be patched/],
  ["another namespace", "worker", { Namespace: "other" }, /Namespace: cannot be patched/],
  ["no region", "api", { Region: null }, /Region: cannot be patched/],
  ["a database that may leave its data", "postgres", { group: { Constraints: [] } }, /without its data/],
  ["two databases on one volume", "postgres", { group: { Count: 2 } }, /one volume/],
])("a patch is refused for %s", (_what, key, patch, message) => {
  expect(() => patched(key, patch)).toThrow(message);
});

test("prototype keys are ordinary keys", () => {
  const keys = JSON.parse('{ "__proto__": { "polluted": "yes" }, "constructor": { "prototype": {} } }') as object;
  expect(() => mainTask("api", keys)).toThrow(/__proto__: is not a field[^]*constructor: is not a field/);
  expect(Object.keys(mainTask("api", { Env: keys }).Env!)).toContain("__proto__");
  expect({}).not.toHaveProperty("polluted");
});

test.each<[string, object, RegExp]>([
  ["an unknown job", { "gvfx-apl": { Priority: 1 } }, /"gvfx-apl".*\nFix: use one of gvfx-api, /],
  ["a wrong type", { "gvfx-api": { task: { Config: { shm_size: "1g" } } } }, /\[valid-fields\].*shm_size/],
  ["a second worker", { "gvfx-worker": { group: { Count: 2 } } }, /\[single-worker\] gvfx-worker/],
  ["replaced constraints", { "gvfx-api": { group: { Constraints: [] } } }, /\[no-witness\] gvfx-api/],
  ["replaced templates", { "gvfx-api": { task: { Templates: [] } } }, /gvfx-api: no template reads/],
  ["a plaintext secret", { "gvfx-api": { task: { Env: { MY_TOKEN: "plain" } } } }, /\[secrets-from-vault\]/],
])("synth refuses a patch with %s", (_what, patches, message) => {
  expect(() => synthesizeWith({ patches })).toThrow(message);
});

test("the apply's timeout, the preview and the capacity settings follow a patch", () => {
  const patch = { group: { Count: 3, Update: { HealthyDeadline: "1h" } }, task: { Resources: { CPU: 77 } } };
  expect(deployTimeout(spec("api", patch)).milliseconds).toBeGreaterThan(3 * 3_600_000);
  expect(readBackPatch(spec("api", patch)).group).toMatchObject({
    count: 3,
    tasks: { 0: { resources: { cpuMhz: 77 } } },
  });
  expect(environmentWith({ patches: { "gvfx-api": patch } })).toMatchObject({
    replicas: { api: 3 },
    resources: { api: { ...environment.resources.api, cpuMhz: 77 } },
  });
  expect(() => environmentWith({ patches: { "gvfx-api": { group: { Count: 500 } } } })).toThrow(/connections/i);
});

test.each(Object.keys(environment.resources) as JobKey[])(
  "the capacity settings follow a patch of %s's task by name",
  (key) => {
    const [{ Name, Tasks }] = patched(key, {}).TaskGroups;
    const main = Tasks.find(({ Lifecycle }) => !Lifecycle)!.Name;
    const patch = { TaskGroups: { [Name]: { Tasks: { [main]: { Resources: { CPU: 77 } } } } } };
    expect(environmentWith({ patches: { [JOBS[key]]: patch } }).resources).toMatchObject({ [key]: { cpuMhz: 77 } });
  },
);

test("a release's pull job takes the patch of the groups that it has", () => {
  const group = { RestartPolicy: { Attempts: 9 } };
  const env = { ...environment, patches: { [JOBS.images]: { TaskGroups: { backend: group, postgres: group } } } };
  expect(buildReleaseImagePullJob(env, "1", [{ role: "backend", image: "x" }]).TaskGroups).toMatchObject([group]);
});
