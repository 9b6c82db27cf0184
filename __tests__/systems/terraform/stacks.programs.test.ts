/**
 * Validates the stacks with the real Terraform and providers, and the jobs with the real Nomad, if these are installed.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NomadProvider } from "@cdktf/provider-nomad/lib/provider";
import { App, TerraformStack } from "cdktf";
import { JOB_BUILDERS } from "../../../constructs/jobs/catalog";
import { NomadJob } from "../../../constructs/nomad/job";
import { renderJobJson } from "../../../constructs/nomad/render";
import { JOB_KEYS } from "../../../contracts/services";
import { STACK_IDS, synthesize } from "../../../synth";
import { environment, pinned, unpinned } from "../../jobs/support/example-environment";
import { describeUnless, hasTerraform, TerraformFolder } from "./support/terraform";

const outdir = mkdtempSync(join(tmpdir(), "gvfx-stacks-"));
afterAll(() => rmSync(outdir, { recursive: true }));
synthesize(environment, outdir);

// The Vultr provider requires a key even to validate, but does not use it.
const env = { ...process.env, VULTR_API_KEY: "validate-only", CHECKPOINT_DISABLE: "1", TF_IN_AUTOMATION: "1" };
const terraform = (folder: string, ...args: string[]) =>
  spawnSync("terraform", [`-chdir=${folder}`, ...args], { env, encoding: "utf8", timeout: 60_000 });
const init = (id: string) =>
  terraform(join(outdir, "stacks", id), "init", "-input=false", "-backend=false", "-no-color");

const skipped = !hasTerraform
  ? "terraform is not on PATH"
  : init("foundation").status !== 0
    ? "terraform finds no providers"
    : undefined;

describeUnless(skipped, "terraform validate, with the real providers, accepts the stack", () => {
  test.each(STACK_IDS)("%s", (id) => {
    expect(init(id)).toMatchObject({ status: 0 });
    const result = terraform(join(outdir, "stacks", id), "validate", "-json");
    expect(JSON.parse(result.stdout)).toMatchObject({ valid: true, diagnostics: [] });
  });
});

describeUnless(skipped, "an image without a digest", () => {
  const folder = new TerraformFolder();
  afterAll(() => folder.remove());

  function write(images: typeof pinned, requireImageDigests: boolean): void {
    const appOut = mkdtempSync(join(tmpdir(), "gvfx-precondition-"));
    const app = new App({ outdir: appOut });
    const stack = new TerraformStack(app, "precondition");
    // Nothing listens at this address: a deploy must be refused before Nomad is contacted.
    new NomadProvider(stack, "nomad", { address: "http://127.0.0.1:1" });
    new NomadJob(stack, "api", {
      job: JOB_BUILDERS.api(environment, images),
      preventDestroy: false,
      requireImageDigests,
    });
    app.synth();
    const config = JSON.parse(readFileSync(join(appOut, "stacks", "precondition", "cdk.tf.json"), "utf8")) as {
      terraform: { backend?: unknown };
    };
    delete config.terraform.backend;
    folder.write("cdk.tf.json", config);
    rmSync(appOut, { recursive: true });
  }
  const REFUSED = /gvfx-api\s[\s\S]*images\.lock\.json/;

  test("passes terraform plan, but is refused by terraform apply", async () => {
    write(unpinned, true);
    expect(await folder.run("init", "-input=false")).toMatchObject({ status: 0 });
    const plan = await folder.run("plan", "-input=false", "-detailed-exitcode");
    expect(plan).toMatchObject({ status: 2, output: expect.stringContaining("nomad_job.gvfx-api will be created") });
    const apply = await folder.run("apply", "-input=false", "-auto-approve");
    expect(apply.status).toBe(1);
    expect(apply.output).toMatch(REFUSED);
    expect(apply.output).not.toMatch(/connection refused/);
  });

  test("is accepted once it has a digest, or when the environment does not require one", async () => {
    for (const [images, required] of [
      [pinned, true],
      [unpinned, false],
    ] as const) {
      write(images, required);
      const apply = await folder.run("apply", "-input=false", "-auto-approve");
      expect(apply.output).not.toMatch(REFUSED);
      // The apply got as far as contacting Nomad.
      expect(apply.output).toMatch(/connection refused/);
    }
  });
});

const nomad = spawnSync("nomad", ["version"], { encoding: "utf8" }).status === 0;

describeUnless(nomad ? undefined : "nomad is not on PATH", "nomad job validate accepts the job", () => {
  test.each(JOB_KEYS)("%s", (key) => {
    const file = join(outdir, `${key}.nomad.json`);
    writeFileSync(file, renderJobJson(JOB_BUILDERS[key](environment, pinned), 2));
    // With an unreachable address, the Nomad CLI validates the job locally.
    const result = spawnSync("nomad", ["job", "validate", "-json", file], {
      env: { PATH: process.env.PATH, NOMAD_ADDR: "http://127.0.0.1:1" },
      encoding: "utf8",
    });
    expect(`${result.stdout}${result.stderr}`).toMatch(/Job validation successful/);
    expect(result.stdout).not.toMatch(/Warning/);
  });
});
