/** The form of a stack in a snapshot. */
import { inspectStacks } from "../../testing";
import { everything } from "../jobs/support/example-environment";
import { synthesizeStacks } from "./support/synthesized";

const show = (stack: object): string => JSON.stringify(inspectStacks({ stack }).stacks.stack);
const withJob = (job: object) => ({ resource: { nomad_job: { mine: { jobspec: JSON.stringify(job) } } } });
const withTask = (task: object) =>
  withJob({ ID: "mine", TaskGroups: [{ Name: "g", Tasks: [{ Name: "t", ...task }] }] });

test("the platform's stacks show no program, script or JSON jobspec", () => {
  const { text: _, ...stacks } = synthesizeStacks(everything);
  const strings: string[] = [];
  JSON.stringify(
    inspectStacks(stacks).stacks,
    (_key, value) => (typeof value === "string" && strings.push(value), value),
  );
  const text = strings.join("\n");
  expect(text).toContain('job "gvfx-worker" {');
  expect(text.match(/.*("TaskGroups"|from "node:|uPlot=|has no digest).*/g)).toBeNull();
  expect(text.match(/^\s*(esac|done)$/gm)).toBeNull();
});

test("a changed program changes its marker", () => {
  const [before, after] = ["a", "b"].map((end) =>
    show(withTask({ Templates: [{ DestPath: "local/run.mjs", EmbeddedTmpl: "x".repeat(600) + end }] })),
  );
  expect(before).toMatch(/<program \w{12}>/);
  expect(after).not.toBe(before);
});

test.each<[string, object]>([
  ["an item of a Nomad variable", { resource: { nomad_variable: { v: { path: "mine", items: { a: "hunter2" } } } } }],
  ["a provider's token", { provider: { nomad: [{ secret_id: "hunter2" }], aws: [{ secret_key: "hunter2" }] } }],
  ["a resource's password", { resource: { some_user: { u: { password: "hunter2" } } } }],
  ["a sensitive output", { output: { o: { sensitive: true, value: { a: ["hunter2"] } } } }],
  ["a variable's default", { variable: { "db-password": { default: "hunter2" } } }],
  ["a local", { locals: { "api-token_0123ABCD": "hunter2" } }],
  ["a URL", { locals: { url: "redis://:hunter2@host" } }],
  ["a registry login in a job", withTask({ Config: { auth: [{ password: "hunter2" }] } })],
  ["an argument in a job", withTask({ Config: { args: ["--password=hunter2"] } })],
])("a secret in %s is masked", (_name, stack) => {
  expect(show(stack)).toContain("(secret)");
  expect(show(stack)).not.toContain("hunter2");
});

test("a secret's name and a Terraform reference are not masked", () => {
  const locals = { file: '{ "secret": "ALERT_URL", "token": "${random_id.a.hex}" }', password: "${var.password}" };
  expect(inspectStacks({ stack: { locals } }).stacks.stack).toEqual({ locals });
});

test("the project's folder is masked, but not a folder whose name starts with it", () => {
  const locals = { file: `${process.cwd()}/a`, call: `\${file("${process.cwd()}/b")}`, other: `${process.cwd()}-2` };
  expect(inspectStacks({ stack: { locals } }).stacks.stack).toEqual({
    locals: { ...locals, file: "<project>/a", call: '${file("<project>/b")}' },
  });
});

test("a job without a form in HCL is shown with all of its fields", () => {
  expect(show(withTask({ Unknown: "kept" }))).toContain('"Unknown":"kept"');
});

test("each group lists its own constraints and the job's, so one that may run on the witness is visible", () => {
  const Constraints = [{ LTarget: "$${node.class}", Operand: "!=", RTarget: "witness" }];
  const TaskGroups = [
    { Name: "safe", Constraints, Tasks: [] },
    { Name: "unsafe", Tasks: [] },
  ];
  const constraints = (job: object) =>
    inspectStacks({ stack: withJob({ ID: "mine", TaskGroups, ...job }) }).jobs.mine.groups.map(
      (group) => group.constraints,
    );
  expect(constraints({})).toEqual([["node.class != witness"], []]);
  expect(constraints({ Constraints })[1]).toEqual(["node.class != witness"]);
});

test("a job that cannot be read is an error, and not left out of the witness assertion", () => {
  expect(() => show({ resource: { nomad_job: { mine: { jobspec: 'job "mine" {}' } } } })).toThrow("nomad_job.mine");
});
