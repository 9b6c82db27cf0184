/** Every job gets the same secrets from Nomad Variables as from Vault. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { App, TerraformStack, Testing } from "cdktf";
import { jobViolations } from "../../constructs/guardrails/rules";
import { listNomadVariableReads } from "../../constructs/guardrails/templates";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { outageSettings } from "../../constructs/jobs/guardian-outages";
import { requireSecretsDelivered } from "../../constructs/jobs/secret-delivery";
import { secretEnvTemplate } from "../../constructs/jobs/templates";
import { renderJob } from "../../constructs/nomad/render";
import { secretReaderRules } from "../../constructs/secrets/variable-workloads";
import { VaultWorkloads } from "../../constructs/secrets/vault-workloads";
import { JOB_KEYS, JOBS, type JobKey } from "../../contracts/services";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import type { Environment } from "../../environments/schema";
import { describeTemplateChange } from "../../scripts/deploy/diff/template-changes";
import { declareStacks, synthesizeGuarded } from "../../synth";
import { colocated } from "../environments/support/colocated";
import { everything, pinned, withoutVault } from "./support/example-environment";

const tasksOf = (env: Environment, key: JobKey) =>
  renderJob(JOB_BUILDERS[key](env, pinned)).TaskGroups.flatMap(({ Tasks }) => Tasks);

/** For each template below secrets/: how it is rendered, and the paths and fields that it reads. */
function secretReads(env: Environment, key: JobKey): unknown[] {
  return tasksOf(env, key).flatMap(({ Name, Templates = [] }) =>
    Templates.filter(({ DestPath }) => DestPath.startsWith("secrets/")).map(
      ({ EmbeddedTmpl, DestPath: _, ...options }) => ({
        task: Name,
        options,
        paths: [...EmbeddedTmpl.matchAll(/with (?:secret "gvfx\/data|nomadVar "secrets)\/([^"]+)"/g)].map(
          ([, path]) => path,
        ),
        fields: EmbeddedTmpl.match(/\b[A-Z][A-Z0-9_]{2,}\b|\| \w+/g),
      }),
    ),
  );
}

describe.each(JOB_KEYS)("the job %s in an environment without Vault", (key) => {
  test("passes the guardrails, has no vault block, and gets every declared secret", () => {
    const job = JOB_BUILDERS[key](withoutVault, pinned);
    expect(jobViolations(renderJob(job))).toEqual([]);
    expect(tasksOf(withoutVault, key).filter(({ Vault }) => Vault)).toEqual([]);
    expect(JSON.stringify(renderJob(job))).not.toContain("with secret");
    expect(() => requireSecretsDelivered(withoutVault, [job])).not.toThrow();
  });

  test("reads the same secret fields from Nomad Variables, with the same quoting and template options, as it would from Vault", () => {
    expect(secretReads(withoutVault, key)).toEqual(secretReads(everything, key));
  });

  test("is granted exactly the secret variables that it reads", () => {
    const read = tasksOf(withoutVault, key)
      .flatMap(({ Templates = [] }) => Templates.flatMap(({ EmbeddedTmpl }) => listNomadVariableReads(EmbeddedTmpl)))
      .filter((path) => path?.startsWith("secrets/"));
    const granted = secretReaderRules("gvfx", JOBS[key]).namespace.gvfx.variables!.path;
    expect(new Set(Object.keys(granted))).toEqual(new Set(read));
  });
});

test("the check that a job receives its secrets fails if its templates read Vault while the environment uses Nomad Variables, or the reverse", () => {
  expect(() => requireSecretsDelivered(withoutVault, [JOB_BUILDERS.api(everything, pinned)])).toThrow(/API_TOKEN/);
  expect(() => requireSecretsDelivered(everything, [JOB_BUILDERS.api(withoutVault, pinned)])).toThrow(/API_TOKEN/);
});

test("the guardian probes Vault only where there is one", () => {
  const probed = (env: Environment): string[] => outageSettings(env).endpoints.map(({ id }) => id);
  expect(probed(everything)).toContain("vault");
  expect(probed(withoutVault)).toEqual(probed(everything).filter((id) => id !== "vault"));
});

test("in an environment without Vault, the backup job has snapshot settings only for Consul", () => {
  const collect = tasksOf(withoutVault, "backup").find(({ Name }) => Name === "collect")!;
  const settings = collect.Templates!.find(({ DestPath }) => DestPath === "local/settings.json")!.EmbeddedTmpl;
  expect(Object.keys((JSON.parse(settings) as { clusterSnapshots: object }).clusterSnapshots)).toEqual(["consul"]);
});

test("gvfx diff names the secrets that a template starts to read, optional ones included", () => {
  const reading = (...fields: string[]): string => secretEnvTemplate(withoutVault, JOBS.guardian, fields).data;
  expect(
    describeTemplateChange("secrets.env", reading("ALERT_URL"), reading("ALERT_URL", "ALERT_TOKEN", "API_TOKEN")),
  ).toEqual(["reads secret secrets/app/api-token (API_TOKEN)", "reads ALERT_TOKEN of secret secrets/ops/alert"]);
});

test("a snapshot of Vault is refused in an environment without Vault", () => {
  const backup = { clusterSnapshots: { vault: { permitted: true } } };
  expect(() => parseEnvironment("production", { ...colocated, dataPlane: { ...colocated.dataPlane, backup } })).toThrow(
    /clusterSnapshots\.vault: enables Vault snapshots/,
  );
});

test("without Vault, all four stacks pass the guardrails, and the foundation stack has the Nomad ACL policy for reading secrets", () => {
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-no-vault-"));
  try {
    const app = new App({ outdir, stackTraces: false });
    declareStacks(app, withoutVault, pinned);
    synthesizeGuarded(app);
    const read = (id: string): string => readFileSync(join(outdir, "stacks", id, "cdk.tf.json"), "utf8");
    const stacks = readdirSync(join(outdir, "stacks")).sort();
    expect(stacks).toEqual(["app", "cutover", "data-plane", "foundation"]);
    expect(stacks.filter((id) => /hashicorp\/vault|"vault_\w+":/.test(read(id)))).toEqual([]);
    expect(read("foundation").includes('"gvfx-secrets-gvfx-worker"')).toBe(true);
  } finally {
    rmSync(outdir, { recursive: true, force: true });
  }
});

test("with Vault, the readers of an optional declared secret pass the guardrails", () => {
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-optional-"));
  const declared = {
    secrets: { HOOK_KEY: { services: ["api"], required: false } },
    jobs: { report: { command: ["true"], memory: "512MiB", secrets: ["HOOK_KEY"] } },
  };
  try {
    const app = new App({ outdir, stackTraces: false });
    declareStacks(app, parseEnvironment("production", { ...production, app: declared }), pinned);
    synthesizeGuarded(app);
    const stack = readFileSync(join(outdir, "stacks", "app", "cdk.tf.json"), "utf8");
    expect(stack.match(/gvfx\/metadata\/app\/declared\//g)).toHaveLength(2);
  } finally {
    rmSync(outdir, { recursive: true, force: true });
  }
});

test("with existingKvMount, Terraform neither creates nor destroys the Vault mount, even when the protect option is off", () => {
  const stack = new TerraformStack(Testing.app(), "vault");
  const props = { namespace: "gvfx", consulDomain: "consul", raftSnapshots: false, protect: false };
  new VaultWorkloads(stack, "vault", { ...everything.vault!, ...props, existingKvMount: true });
  const { resource } = JSON.parse(Testing.synth(stack)) as { resource: { vault_mount: object } };
  expect(Object.values(resource.vault_mount)).toMatchObject([{ count: 0, lifecycle: { prevent_destroy: true } }]);
});
