/** Tests how the lab runs Terraform, with doubles of Terraform and the docker CLI. */
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadEnvironment } from "../../environments/load";
import { LAB_SYNTH_OUTPUT_FOLDER } from "../../lab/commands/terraform";
import { Terraform } from "../../scripts/systems/terraform/terraform";

const folder = mkdtempSync(join(tmpdir(), "gvfx-terraform-"));
const [home, path] = [process.cwd(), process.env.PATH];
const said = join(folder, "said");

beforeAll(() => {
  const stack = join(folder, LAB_SYNTH_OUTPUT_FOLDER, "stacks", "lab");
  mkdirSync(join(stack, ".terraform"), { recursive: true });
  writeFileSync(join(stack, "cdk.tf.json"), '{"terraform":{}}');
  const program = join(folder, "terraform");
  writeFileSync(
    program,
    `#!/bin/sh\necho "$1 $$ $(ps -o pgid= -p $$) $* $DOCKER_HOST" >> ${said}\ncase $1 in plan) exit 2;; show) echo '{}';; esac\n`,
  );
  const context = { Name: "colima", Endpoints: { docker: { Host: "unix:///colima.sock" } }, Storage: { TLSPath: "" } };
  writeFileSync(join(folder, "docker"), `#!/bin/sh\necho '${JSON.stringify([context])}'\n`, { mode: 0o755 });
  chmodSync(program, 0o755);
  process.env.PATH = `${folder}:${path}`;
  process.chdir(folder);
});
afterAll(() => {
  process.chdir(home);
  process.env.PATH = path;
  rmSync(folder, { recursive: true });
});

test("an apply and its plan run in their own process groups, so that Ctrl-C in the terminal does not reach them", async () => {
  const terraform = new Terraform(loadEnvironment("lab"));
  await terraform.apply("lab", { replace: ["nomad_job.one"] });
  const applied = readFileSync(said, "utf8")
    .trim()
    .split("\n")
    .map((line) => line.split(/\s+/))
    .filter(([what]) => what === "plan" || what === "apply");
  expect(applied.map(([, pid, group, ...args]) => [pid === group, args.includes("-replace=nomad_job.one")])).toEqual([
    [true, true],
    [true, false],
  ]);
});

test("the lab stack is applied to the engine of the current Docker context", async () => {
  await new Terraform(loadEnvironment("lab")).apply("lab");
  expect(readFileSync(said, "utf8")).toMatch(/^apply .* unix:\/\/\/colima\.sock$/m);
});
