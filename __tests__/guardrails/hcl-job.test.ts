import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { App, Fn, TerraformStack, Token } from "cdktf";
import { HclJob, type HclJobProps } from "../../constructs/nomad/hcl-job";
import { environment } from "../jobs/support/example-environment";
import { jobOf, synthesizeWith, whoami } from "./support/extended";

const synthesize = (props: HclJobProps, sections = {}) =>
  synthesizeWith(sections, (stacks) => new HclJob(stacks.app, "mine", props));

test("a small job is placed in the environment, waits for health, and may register its Consul service", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-hcl-job-"));
  const task = 'env {\nA = "${NOMAD_PORT_http} ${var.a}"\nB = file("b.txt")\n}';
  writeFileSync(join(folder, "b.txt"), "${b}");
  writeFileSync(join(folder, "job.hcl"), `variable "a" {}\n${whoami({ task })}`);
  const { app, foundation } = synthesize({ file: join(folder, "job.hcl"), variables: { a: 1 } });
  expect(app.resource!.nomad_job.whoami).toMatchObject({ detach: false, jobspec: expect.stringContaining("$${NOMAD") });
  expect(jobOf(app, "whoami")).toMatchObject({
    Namespace: environment.nomad.namespace,
    Datacenters: [environment.nomad.datacenter],
    TaskGroups: [
      {
        Constraints: [{ LTarget: "${node.class}", Operand: "!=", RTarget: "witness" }],
        Networks: [{ DynamicPorts: [{ Label: "http", To: 80, HostNetwork: "tailnet" }] }],
        Tasks: [{ Env: { A: "${NOMAD_PORT_http} 1", B: "${b}" } }],
      },
    ],
  });
  const writers = Object.values(foundation.resource!.consul_acl_policy).filter(({ rules }) =>
    /service "whoami" \{\s+policy = "write"/.test(String(rules)),
  );
  expect(writers.map(({ name }) => name).sort()).toEqual(["nomad-gvfx-whoami", "server-1-nomad", "server-2-nomad"]);
});

test("a job's waiver is recorded in the job's own stack", () => {
  const waivers = [{ rule: "pinned-images", job: "whoami", reason: "a trial" }];
  const hcl = whoami({ image: "traefik/whoami:v1.11" });
  const { app, cutover } = synthesizeWith({ waivers }, (stacks) => new HclJob(stacks.cutover, "mine", { hcl }));
  expect(cutover.resource!.terraform_data["waiver_pinned-images_whoami"]).toMatchObject({ input: waivers[0] });
  expect(JSON.stringify(app)).not.toContain("waiver_");
});

test("the guardrails check the job", () => {
  const hcl = whoami({
    job: 'constraint {\nattribute = "${node.class}"\nvalue = "witness"\n}',
    task: 'env {\nDB_PASSWORD = "plain"\nRUN = "src/jobs/${local.name}.ts"\nBINGX_WS_ENABLED = true\n}',
    image: "traefik/whoami:v1.11",
  });
  expect(() => synthesize({ hcl: `locals { name = "worker" }\n${hcl}` })).toThrow(
    /\[no-witness\][^]*\[single-worker\][^]*\[worker-only-env\][^]*\[secrets-from-vault\][^]*\[pinned-images\]/,
  );
});

test("every mistake in the file is reported at once", () => {
  const hcl = whoami({
    job: 'namespace = "default"\ndatacenters = ["elsewhere"]',
    group: 'cuont = 2\ncount = var.n\nservice { name = "gvfx-api" }',
    task: 'user = lower("ROOT")',
  }).replace('job "whoami"', 'job "gvfx-worker"');
  expect(() => synthesize({ hcl })).toThrow(
    /var\.n has no value[^]*lower\("ROOT"\) needs[^]*write count[^]*cannot be its ID[^]*namespace default[^]*elsewhere[^]*"gvfx-api"/,
  );
});

test.each<[string, HclJobProps, RegExp]>([
  ["a syntax error", { hcl: 'job "a" {\n  b = = 1\n}' }, /hcl:2,/],
  ["a missing file", { file: "missing.nomad.hcl" }, /missing\.nomad\.hcl cannot be read/],
  ["no job", { hcl: "" }, /0 jobs/],
  ["a Terraform value", { hcl: "", variables: { a: Token.asString(Fn.timestamp()) } }, /Terraform value/],
  ["no source", {}, /either file or hcl/],
])("%s is an error", (_what, props, message) => {
  expect(() => synthesize(props)).toThrow(message);
});

test("a job needs the platform's stacks", () => {
  expect(() => new HclJob(new TerraformStack(new App(), "mine"), "job", { hcl: whoami() })).toThrow(/declareStacks/);
});
