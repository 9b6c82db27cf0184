/** The real Nomad parses each HCL job file to the job that Terraform submits. `job run -output` contacts no server. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { imagePrepullJob } from "../../constructs/jobs/prepull";
import type { ApiJob } from "../../constructs/nomad/api";
import { JOB_BLOCK, type Shape } from "../../constructs/nomad/fields";
import { renderJob } from "../../constructs/nomad/render";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { readImageLock } from "../../environments/files";
import { loadEnvironment } from "../../environments/load";
import { collectFileReferences } from "../../scripts/deploy/render/hcl/file-references";
import { renderJobHcl } from "../../scripts/deploy/render/hcl/job";
import { insertLockFileDigestLookups, withDigestPlaceholders } from "../../scripts/deploy/render/hcl/lock-references";
import { STACK_IDS } from "../../synth";
import { environment, everything, pinned } from "../jobs/support/example-environment";
import fc from "../support/properties";
import { jobsOf, synthesizeStacks } from "../stacks/support/synthesized";
import { describeUnless } from "../systems/terraform/support/terraform";

const folder = mkdtempSync(join(tmpdir(), "gvfx-hcl-"));
afterAll(() => rmSync(folder, { recursive: true }));
const files = collectFileReferences(folder);

const submitted = Object.entries({ example: environment, everything, lab: loadEnvironment("lab") }).flatMap(
  ([name, env]) => {
    const stacks = synthesizeStacks(env);
    return STACK_IDS.flatMap((id) => jobsOf(stacks[id])).map((job) => ({ name: `${name} ${job.ID}`, job }));
  },
);
const worker = submitted.find(({ name }) => name === "example gvfx-worker")!.job;
const [group] = worker.TaskGroups;
const [task] = group.Tasks;
const withTask = (fields: object): ApiJob => ({
  ...worker,
  TaskGroups: [{ ...group, Tasks: [{ ...task, ...fields }] }],
});

const NOMAD_VARIABLES = { PATH: process.env.PATH, NOMAD_ADDR: `unix://${folder}/no-server.sock` };

function nomad(args: string[], input: string): string {
  return execFileSync("nomad", [...args, "-"], { input, env: NOMAD_VARIABLES, encoding: "utf8", maxBuffer: 2 ** 26 });
}

/** Nomad's HCL parser fills in two defaults that its server adds to a JSON job. An empty list equals none. */
function applyDefaults(key: string, value: unknown): unknown {
  if (key === "Splay") return value ?? 5e9;
  if (key === "Scaling" && value) return { ...value, Type: (value as { Type: string }).Type || "horizontal" };
  return Array.isArray(value) && value.length === 0 ? null : value;
}

const parse = (text: string, ...flags: string[]): unknown =>
  JSON.parse(nomad(["job", "run", "-output", ...flags], text), applyDefaults);

function expectSameJob(job: ApiJob, hcl = renderJobHcl(job, files)): void {
  expect(parse(hcl)).toEqual(parse(JSON.stringify(job), "-json"));
  expect(nomad(["fmt"], hcl)).toBe(hcl);
}

/** A job with each text in every kind of position. */
function withTexts(texts: readonly string[]): ApiJob {
  const job = withTask({
    Config: { ...task.Config, args: texts },
    Env: Object.fromEntries(texts.map((text, i) => [`V${i}`, text])),
    Templates: texts
      .flatMap((text) => [text, `${text}\n`, `a\n${text}\n`])
      .map((EmbeddedTmpl) => ({ ...task.Templates![0], EmbeddedTmpl })),
  });
  return { ...job, Meta: { for: "a keyword", 'a.b "${c}"': "no identifier", rationale: texts.join("") } };
}

/** Values for the fields that Nomad's parser interprets, or that exclude another field. */
const FIXED_VALUES: Readonly<Record<string, unknown>> = {
  SpecType: "cron",
  Spec: undefined,
  Identity: undefined,
  DynamicPorts: undefined,
  Operand: "=",
  Config: { image: "a" },
  Volumes: { a: { Name: "a", Type: "csi", MountOptions: { FSType: "a", MountFlags: ["a"] }, PerAlloc: true } },
};

/** Returns a value that sets every field of a shape. */
function fill(shape: Shape): unknown {
  if (typeof shape === "string") return { text: "a", any: "a", number: 7, boolean: true, duration: 90e9 }[shape];
  if ("listOf" in shape) return [fill(shape.listOf)];
  if ("mapOf" in shape) return { a: fill(shape.mapOf) };
  const entries = Object.entries(shape.fields).map(([key, field]) => [
    key,
    Object.hasOwn(FIXED_VALUES, key) ? FIXED_VALUES[key] : fill(field.shape),
  ]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

const HOSTILE = [
  ...["", "$", "%", "{", "}", "~", "${", "%{", "$${a}", "%%{a}", "${node.class}", '${file("a")}', "%{ if true }", "$&"],
  ...['"', "\\", "\\n", "\\u0041", "#", "/*", "EOT", "EOT_", "<<EOT", "{{ a }}"],
  ...[
    " ",
    "  a",
    "\t",
    "\n",
    "\n\n",
    "\r",
    "\r\n",
    "\0",
    "\u0085",
    "\u00a0",
    "\u2028",
    "\ufeff",
    "\u20dd",
    "é",
    "金",
    "🏽",
  ],
];

describeUnless(
  spawnSync("nomad", ["version"]).status === 0 ? undefined : "nomad is not on PATH",
  "the nomad binary parses the rendered HCL and the submitted JSON to the same job",
  () => {
    test.each(submitted)("$name", ({ job }) => expectSameJob(job));

    test.each([
      ["pins every image", pinned],
      ["pins no image", UNPINNED_IMAGES],
      ["is missing", undefined],
    ])("when the app's image digests come from a lock file that %s", (name, content) => {
      const lockFile = join(folder, `${name}.json`);
      if (content) writeFileSync(lockFile, JSON.stringify(content));
      const lock = readImageLock(lockFile);
      const hcl = renderJobHcl(renderJob(imagePrepullJob(environment, withDigestPlaceholders(lock))), files);
      expectSameJob(renderJob(imagePrepullJob(environment, lock)), insertLockFileDigestLookups(hcl, lockFile));
    });

    test("when the job has the Docker options that a patch commonly adds", () => {
      const options = {
        shm_size: 2 ** 30,
        labels: [{ "com.example.team": "ml" }],
        devices: [{ host_path: "/dev/fuse", container_path: "/dev/fuse" }],
        logging: [{ type: "json-file", config: [{ "max-size": "10m" }] }],
      };
      expectSameJob(withTask({ Config: { ...task.Config, ...options } }));
    });

    test("when the job has every field that a patch can set", () => {
      const job = fill(JOB_BLOCK) as ApiJob;
      expect(parse(renderJobHcl(job))).toMatchObject({ Job: job });
    });

    test("when the job contains strings that need escaping in HCL, alone and in pairs", () => {
      for (const first of HOSTILE) expectSameJob(withTexts(HOSTILE.map((second) => first + second)));
    });

    test("when the job contains random sequences of strings that need escaping in HCL", () => {
      const text = fc.string({ unit: fc.constantFrom(...HOSTILE) });
      fc.assert(
        fc.property(fc.array(text, { minLength: 100 }), (texts) => expectSameJob(withTexts(texts))),
        { numRuns: 5, endOnFailure: true },
      );
    });

    test("a committed job file parses in a fresh clone, and is invalid there if it lacks a program", () => {
      const clone = mkdtempSync(join(folder, "clone-"));
      const tracked = execFileSync("git", ["ls-files", "deploy", "runtime", "images.lock.json"], { encoding: "utf8" })
        .trim()
        .split("\n")
        .filter((file) => existsSync(file));
      for (const file of tracked) cpSync(file, join(clone, file));
      const run = (...args: string[]) =>
        spawnSync("nomad", ["job", ...args], { cwd: clone, env: NOMAD_VARIABLES, encoding: "utf8" });
      const jobFiles = tracked.filter((file) => file.endsWith(".nomad.hcl"));
      expect(jobFiles).toContain("deploy/nomad/gvfx-worker.nomad.hcl");
      for (const file of jobFiles) expect({ file, ...run("run", "-output", file) }).toMatchObject({ file, status: 0 });
      const { status, stderr } = run("validate", "deploy/nomad/gvfx-worker.nomad.hcl");
      expect([status, stderr.replace(/\s+/g, " ")]).toEqual([
        1,
        expect.stringContaining("runtime/worker-lease.mjs is missing"),
      ]);
    });

    test.each([
      ["a constraint", '"!="', '"="'],
      ["a duration", /(kill_timeout += ")/, "$11"],
      ["a program", "runtime/worker-lease.mjs", "runtime/backup.mjs"],
      ["a heredoc", "<<-EOT\n", "<<-EOT\n\n"],
      ["a default", "template {", 'template {\nsplay = "1s"'],
    ])("negative control: the comparison fails if %s is altered in the HCL", (_name, from, to) => {
      expect(() => expectSameJob(worker, renderJobHcl(worker, files).replace(from, to))).toThrow(/toEqual/);
    });
  },
);

test("HCL job files reference scripts and assets as files instead of inlining them, except the generated Binance health check", () => {
  const programs = submitted
    .flatMap(({ job }) => job.TaskGroups.flatMap(({ Tasks }) => Tasks).flatMap(({ Templates }) => Templates ?? []))
    .filter(({ DestPath }) => /\.(m?js|css|html)$|LICENSE/.test(DestPath));
  expect(programs).not.toEqual([]);
  expect(programs.filter(({ EmbeddedTmpl }) => !files.has(EmbeddedTmpl)).map(({ DestPath }) => DestPath)).toEqual([
    "local/health.mjs",
  ]);
});

test.each([
  [{ Leeder: true }, "gvfx-worker.TaskGroups.Tasks.Leeder cannot be converted to HCL"],
  [{ Consul: { Clutser: "a" } }, "Consul.Clutser cannot be converted to HCL"],
  [{ User: "e\u0301" }, "NFC"],
])(
  "rendering HCL throws for the task fields %j, which it cannot represent, instead of dropping or changing them",
  (fields, message) => {
    expect(() => renderJobHcl(withTask(fields))).toThrow(message);
  },
);
