/** Snapshots and job files of an operator's project, which has its own environment and main.ts. */
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import { SOURCE_ROOT } from "../../environments/source-root";
import { pinned } from "../jobs/support/example-environment";

const folder = realpathSync(mkdtempSync(join(tmpdir(), "gvfx-project-")));
afterAll(() => rmSync(folder, { recursive: true }));

const MAIN = `
import { TerraformOutput, TerraformStack } from "cdktf";
import { declareStacks, HclJob, runApp } from "tv-goldviewfx-platform";

runApp((app, environment) => {
  const stacks = declareStacks(app, environment);
  new HclJob(stacks.app, "whoami", { file: "whoami.hcl" });
  new TerraformOutput(new TerraformStack(app, "extras"), "shell", { value: process.env.FROM_SHELL ?? "unset" });
});`;
const JOB = `
job "whoami" {
  group "web" {
    network {
      port "http" { to = 80 }
    }
    service {
      name = "whoami"
      port = "http"
      check {
        type     = "tcp"
        interval = "10s"
        timeout  = "2s"
      }
    }
    task "web" {
      driver = "docker"
      config { image = "traefik/whoami@sha256:${"b".repeat(64)}" }
      resources {
        cpu    = 50
        memory = 32
      }
    }
  }
}`;
const REDIS = 'services: { redis: { image: "redis:8", port: 6379 } },';
const environmentFile = (fields: string) => `
import { production } from "tv-goldviewfx-platform/environments/example";
export default {
  ...production,
  nomad: { ...production.nomad, caFile: "ca.pem" },
  images: { ...production.images, lockFile: "images.lock.json" },
  replicas: { ...production.replicas, api: 1 },
  patches: { "gvfx-rl-service": { task: { Config: { shm_size: 1073741824, labels: { team: "ml" } } } } },
  ${fields}
};`;

function createProject(name: string, files: Readonly<Record<string, string>> = {}): string {
  const project = join(folder, name);
  mkdirSync(project);
  symlinkSync(join(SOURCE_ROOT, "node_modules"), join(project, "node_modules"));
  const all = {
    "cdktf.json": JSON.stringify({ app: `node ${SOURCE_ROOT}/scripts/synth.cjs` }),
    "main.ts": MAIN,
    "whoami.hcl": JOB,
    "gvfx.production.ts": environmentFile(REDIS),
    ...files,
  };
  for (const [file, text] of Object.entries(all)) writeFileSync(join(project, file), text);
  return project;
}

function node(cwd: string, args: readonly string[], variables: object = {}) {
  const env = { ...process.env, GVFX_ENV: undefined, ...variables };
  return spawnSync("node", args, { cwd, env, encoding: "utf8", maxBuffer: Infinity });
}

function snapshot(project: string, variables?: object) {
  const script = `
    const { stacks, jobs } = require(${JSON.stringify(join(SOURCE_ROOT, "testing.ts"))}).synthesizeEnvironment("production");
    console.log(JSON.stringify({ stacks, groups: Object.fromEntries(Object.entries(jobs).map(([id, job]) => [id, job.groups])) }));`;
  const { status, stdout, stderr } = node(project, ["--require", "tsx/cjs", "-e", script], variables);
  if (status !== 0) throw new Error(stderr);
  return JSON.parse(stdout);
}

test("a snapshot shows the operator's own project, and survives a first deploy, a release and another machine", () => {
  const fresh = createProject("fresh");
  const before = snapshot(fresh);
  expect(Object.keys(before.stacks)).toEqual(["app", "cutover", "data-plane", "extras", "foundation"]);
  expect(before.stacks.app.resource.nomad_job["gvfx-api"].jobspec).toMatch(/count += 1\n/);
  for (const id of ["whoami", "gvfx-svc-redis"])
    expect(before.groups[id][0].constraints).toContain("node.class != witness");
  expect(["cdktf.out", ".gvfx/state"].filter((path) => existsSync(join(fresh, path)))).toEqual([]);

  const deployed = createProject("deployed", {
    "images.lock.json": JSON.stringify(pinned),
    "ca.pem": `${rootCertificates[0]}\n`,
  });
  expect(snapshot(deployed, { FROM_SHELL: "hunter2" })).toEqual(before);
}, 120_000);

test.each([
  ["throws", 'throw new Error("my mistake");', "my mistake"],
  ["declares nothing", "", "does not declare the platform's stacks"],
])(
  "an app that %s fails the test",
  (name, main, message) => {
    expect(() => snapshot(createProject(name, { "main.ts": main }))).toThrow(message);
  },
  60_000,
);

test("the job files are those of the project's app, with their settings and patches, and follow a removal", () => {
  const project = createProject("render");
  const jobs = join(project, "deploy", "nomad");
  const read = (file: string) => readFileSync(join(jobs, file), "utf8");
  const render = () => {
    const { status, stderr } = node(project, [join(SOURCE_ROOT, "scripts", "gvfx.mjs"), "render", "--hcl"]);
    if (status !== 0) throw new Error(stderr);
  };
  const listed = () => readdirSync(jobs).filter((file) => /redis|whoami|mine/.test(file));
  mkdirSync(jobs, { recursive: true });
  const own = ["mine.nomad.hcl", "mine.nomad.json", "whoami.nomad.hcl"];
  for (const file of own) writeFileSync(join(jobs, file), "{}");

  render();
  expect(read("gvfx-worker.nomad.hcl")).toMatch(/^# +MARKET_GOLD_PAIRS = "Gold-USDT,/m);
  expect(read("gvfx-rl-service.nomad.hcl")).toMatch(/labels += \[\{ "team" = "ml" \}\][^]*shm_size += 1073741824/);
  expect(listed()).toEqual(["gvfx-svc-redis.nomad.hcl", "gvfx-svc-redis.nomad.json", ...own, "whoami.nomad.json"]);

  writeFileSync(join(project, "gvfx.production.ts"), environmentFile(""));
  writeFileSync(join(project, "main.ts"), MAIN.replace(/.*new HclJob.*/, ""));
  render();
  expect(listed()).toEqual(own);
  expect(own.map(read)).toEqual(["{}", "{}", "{}"]);
}, 180_000);
