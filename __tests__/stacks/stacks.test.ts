import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { App, TerraformStack } from "cdktf";
import { danglingReferences, PlatformStack } from "../../constructs/state/platform-stack";
import { TerraformData } from "../../constructs/state/terraform-data";
import { IMAGE_ROLES, UNPINNED_DIGEST } from "../../contracts/images";
import { unescapeTemplates } from "../../contracts/escaping";
import type { ApiJob } from "../../constructs/nomad/api";
import { Duration } from "../../contracts/units";
import { JOBS } from "../../contracts/services";
import { readKeyRotationFile } from "../../environments/files";
import { parseEnvironment } from "../../environments/parse";
import { FoundationStack } from "../../stacks/foundation";
import { declareStacks, STACK_IDS, synthesizeGuarded } from "../../synth";
import { production } from "../../environments/example";
import { environment, everything, pinned } from "../jobs/support/example-environment";
import { jobsOf, synthesizeStacks } from "./support/synthesized";

const stacks = synthesizeStacks(environment);

test("every task group of every job has the constraint node.class != witness", () => {
  const all = synthesizeStacks(everything);
  const jobs = STACK_IDS.flatMap((id) => jobsOf(all[id]));
  expect(jobs.map((job) => job.ID).sort()).toEqual(Object.values(JOBS).sort());
  for (const group of jobs.flatMap((job) => job.TaskGroups)) {
    expect(group.Constraints).toContainEqual({ LTarget: "${node.class}", Operand: "!=", RTarget: "witness" });
  }
});

test("no jobspec contains an expression that Terraform would evaluate", () => {
  for (const { jobspec } of STACK_IDS.flatMap((id) => Object.values(stacks[id].resource?.nomad_job ?? {})))
    expect(jobspec).not.toMatch(/(?<!\$)\$\{|(?<!%)%\{/);
});

test("the stacks depend on each other in the order foundation, data-plane, app, cutover", () => {
  const app = new App({ stackTraces: false });
  declareStacks(app, environment);
  const [foundation, dataPlane, application, cutover] = STACK_IDS.map((id) => app.node.findChild(id) as TerraformStack);
  expect(dataPlane.dependencies).toContain(foundation);
  expect(application.dependencies).toContain(dataPlane);
  expect(cutover.dependencies).toContain(application);
});

test("the only value passed between stacks is the foundation stack's CA certificate, so no secret is passed", () => {
  expect(Object.keys(stacks.foundation.output ?? {}).filter((name) => name.startsWith("cross-stack"))).toEqual([
    expect.stringMatching(/^cross-stack-output-tls_self_signed_cert.*cert_pem$/),
  ]);
  for (const id of ["data-plane", "app", "cutover"] as const) {
    expect(Object.keys(stacks[id].data?.terraform_remote_state ?? {})).toHaveLength(1);
    expect(Object.keys(stacks[id].output ?? {}).filter((name) => name.startsWith("cross-stack"))).toEqual([]);
  }
});

test("synth fails if a resource refers to a resource of another stack, instead of emitting a dangling reference", () => {
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-dangling-"));
  class Planted extends PlatformStack {}
  const app = new App({ outdir, stackTraces: false });
  const origin = new Planted(app, "origin");
  const made = new TerraformData(origin, "made", { input: { a: "b" } });
  const user = new Planted(app, "user");
  new TerraformData(user, "planted", { input: { id: made.id } });
  expect(() => synthesizeGuarded(app)).toThrow(/\[cross-stack\] user: .*terraform_data\.made .*origin/);
  rmSync(outdir, { recursive: true, force: true });
  expect(danglingReferences(STACK_IDS.map((id) => [id, JSON.stringify(stacks[id])]))).toEqual([]);
});

test("the synthesized output has no secret, machine path or mutable image tag", () => {
  expect(stacks.text).not.toMatch(/-----BEGIN [A-Z ]*PRIVATE KEY|tskey-|hvs\.|AKIA[0-9A-Z]{16}/);
  expect(stacks.text).not.toContain(process.cwd());
  expect(stacks.text).not.toMatch(/"\/(home|Users|work|tmp)\/(?!trader\/)/);
  for (const job of STACK_IDS.flatMap((id) => jobsOf(stacks[id]))) {
    for (const task of job.TaskGroups.flatMap((group) => group.Tasks))
      expect(task.Config.image).toMatch(/@sha256:[0-9a-f]{64}$/);
  }
});

test("two syntheses produce the same text", () => {
  expect(synthesizeStacks(environment).text).toBe(stacks.text);
});

test("Terraform waits for each Nomad job's deployment, with a timeout longer than the deployment's own deadlines", () => {
  for (const job of STACK_IDS.flatMap((id) => Object.values(stacks[id].resource?.nomad_job ?? {}))) {
    expect(job).toMatchObject({ detach: false, json: true });
    const spec = JSON.parse(unescapeTemplates(job.jobspec as string)) as ApiJob;
    const [group] = spec.TaskGroups;
    // The longer of the job's own deadline and the minimum for any deployment: one replica's drain plus its successor's
    // start.
    const longest = Math.max(
      group.Update?.ProgressDeadline ?? 0,
      (group.Update?.HealthyDeadline ?? 0) + Math.max(...group.Tasks.map((task) => task.KillTimeout)),
    );
    for (const timeout of Object.values(job.timeouts as Record<string, string>))
      expect(Duration.parse(timeout).nanoseconds).toBeGreaterThan(longest);
  }
});

test("stateful and singleton jobs cannot be destroyed in production, and can in an environment without protect", () => {
  const guarded = (all: typeof stacks) =>
    STACK_IDS.flatMap((id) => Object.entries(all[id].resource?.nomad_job ?? {}))
      .filter(([, job]) => (job.lifecycle as { prevent_destroy?: boolean } | undefined)?.prevent_destroy)
      .map(([name]) => name)
      .sort();
  expect(guarded(stacks)).toEqual([JOBS.convex, JOBS.objectstore, JOBS.postgres, JOBS.worker].sort());
  expect(guarded(synthesizeStacks(parseEnvironment("open", { ...production, protect: false })))).toEqual([]);
});

test("unpinned images get a placeholder digest, and are refused at deploy", () => {
  const jobs = (of: typeof stacks) =>
    (["data-plane", "app"] as const).flatMap((id) => Object.values(of[id].resource?.nomad_job ?? {}));
  for (const job of jobs(stacks)) {
    expect(job.jobspec).toContain(UNPINNED_DIGEST);
    expect(JSON.stringify(job.lifecycle)).toMatch(/"precondition".*images\.lock\.json/);
  }
  const all = synthesizeStacks(environment, pinned);
  expect(all.text).not.toContain(UNPINNED_DIGEST);
  expect(JSON.stringify(jobs(all).map(({ lifecycle }) => lifecycle))).not.toContain("precondition");
  expect(IMAGE_ROLES.every((role) => all.text.includes(pinned[role].digest!))).toBe(true);
});

test("every Terraform provider's address is a literal string, without interpolation", () => {
  for (const id of STACK_IDS) {
    for (const provider of Object.values(stacks[id].provider ?? {}).flat())
      expect(String(provider.address ?? "")).not.toContain("${");
  }
});

test("the HCP backend has one named workspace per stack", () => {
  const hcp = synthesizeStacks(
    parseEnvironment("hcp", {
      ...production,
      backend: {
        kind: "hcp",
        hostname: "app.terraform.io",
        organization: "example-org",
        project: "gvfx",
        workspacePrefix: "gvfx-production",
      },
    }),
  );
  for (const id of STACK_IDS) {
    expect(hcp[id].terraform).toMatchObject({
      cloud: {
        hostname: "app.terraform.io",
        organization: "example-org",
        workspaces: { name: `gvfx-production-${id}`, project: "gvfx" },
      },
    });
  }
});

test("no node's rollout starts until every node has passed the version check", () => {
  const steps = Object.entries(stacks.foundation.resource?.terraform_data ?? {});
  const checks = steps.flatMap(([name]) => (name.startsWith("versions_") ? `terraform_data.${name}` : []));
  const starts = steps.filter(([name]) => name.startsWith("nodes_start-"));
  expect([checks.length, starts.length]).toEqual([3, 3]);
  for (const [, start] of starts) expect(start).toMatchObject({ depends_on: expect.arrayContaining(checks) });
});

test("foundation changes nothing outside its state until all existing nodes pass the ownership check", () => {
  const resources = Object.entries(stacks.foundation.resource ?? {}).flatMap(([type, ofType]) =>
    Object.entries(ofType).map(([name, { depends_on }]) => ({ address: `${type}.${name}`, depends_on })),
  );
  const named = (pattern: RegExp) => resources.filter(({ address }) => pattern.test(address));
  const addresses = (pattern: RegExp) => named(pattern).map(({ address }) => address);
  const [first, checks] = [addresses(/\.ownership_before-policy/), addresses(/\.ownership_server/)];
  const policy = named(/^tailscale_acl\.|policy-as-found/);
  expect([first.length, checks.length, policy.length]).toEqual([2, 2, 2]);
  for (const check of named(/\.ownership_before-policy/)) expect(check.depends_on).toBeUndefined();
  for (const change of policy) expect(change).toMatchObject({ depends_on: expect.arrayContaining(first) });
  const changes = named(/^(?!tls_|random_|terraform_data\.ownership_)/).filter((it) => !policy.includes(it));
  expect(changes.map(({ address }) => address.split(".")[0])).toEqual(
    expect.arrayContaining(["consul_acl_policy", "tailscale_device_tags", "vultr_instance", "vultr_reserved_ip"]),
  );
  for (const change of changes) expect(change).toMatchObject({ depends_on: expect.arrayContaining(checks) });
});

test.each([false, true])(
  "the tailnet policy needs SSH to the nodes only in a first deploy (deployed: %s)",
  (deployed) => {
    const stack = new FoundationStack(new App(), "foundation", {
      environment,
      rotation: readKeyRotationFile(environment),
      deployed,
    });
    const checks = Object.entries<{ provisioner?: unknown }>(stack.toTerraform().resource.terraform_data);
    const first = checks.filter(([name]) => name.startsWith("ownership_before-policy"));
    expect(first.map(([, { provisioner }]) => provisioner === undefined)).toEqual([deployed, deployed]);
  },
);
