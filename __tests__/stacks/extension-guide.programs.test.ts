/** Synthesizes each example of the guide to extending the platform, in a project of its own. The lab test deploys them. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeJobChanges } from "../../scripts/deploy/diff/job-changes";
import { synthesizeEnvironment } from "../../testing";
import { codeBlocksIn } from "../e2e/support/runbook-text";
import { EXTENSION_GUIDE, FIELDS, HCL_JOB, MAINS } from "../jobs/support/extension-guide";

const CHECKOUT = process.cwd();
const PACKAGE = '"tv-goldviewfx-platform"';
const PLAIN_MAIN = readFileSync("main.ts", "utf8");

function synthesizeProject({ fields = "", main = PLAIN_MAIN }) {
  const project = mkdtempSync(join(tmpdir(), "gvfx-guide-"));
  process.chdir(project);
  try {
    symlinkSync(join(CHECKOUT, "node_modules"), "node_modules");
    mkdirSync("jobs");
    writeFileSync("jobs/whoami.nomad.hcl", HCL_JOB.replace("DIGEST", "a".repeat(64)));
    writeFileSync("main.ts", main.replace('"./index"', PACKAGE));
    writeFileSync("own.ts", `import { production } from ${PACKAGE};\nexport default { ...production, ${fields} };`);
    return synthesizeEnvironment("./own.ts");
  } finally {
    process.chdir(CHECKOUT);
    rmSync(project, { recursive: true });
  }
}

const mainTaskOf = (fields: string, job: string) => synthesizeProject({ fields }).jobs[job].json.TaskGroups[0].Tasks[0];

test("these tests cover every example", () => {
  const shown = codeBlocksIn(readFileSync(EXTENSION_GUIDE, "utf8"), "ts");
  expect(shown).toEqual([...Object.values(FIELDS), ...Object.values(MAINS)]);
});

test("a service is a job with a volume, off the witness, and its volume has a backup job", () => {
  const { jobs } = synthesizeProject({ fields: FIELDS.service });
  const { groups, json } = jobs["gvfx-svc-redis"];
  expect(groups[0].constraints).toContain("node.class != witness");
  expect(json.TaskGroups[0].Tasks[0].VolumeMounts).toMatchObject([{ Destination: "/data" }]);
  expect(jobs).toHaveProperty("gvfx-volume-backup");
});

test("a process from the app's image runs the API's image", () => {
  const { jobs } = synthesizeProject({ fields: FIELDS.appImage });
  const imageOf = (job: string) => jobs[job].json.TaskGroups[0].Tasks[0].Config.image;
  expect(imageOf("gvfx-svc-signals")).toBe(imageOf("gvfx-api"));
  expect(jobs["gvfx-svc-signals"].groups[0].count).toBe(2);
});

test("a patch needs no waiver, and makes the changes that the guide's diff shows", () => {
  const [before, after] = ["", FIELDS.patch].map((fields) => synthesizeProject({ fields }).jobs["gvfx-frontend"].json);
  expect(after.Priority).toBeGreaterThan(before.Priority);
  expect(after.TaskGroups[0].Tasks[0].Config).toMatchObject({ shm_size: 2 ** 28 });
  const changes = describeJobChanges({ ...before }, { ...after }).map(({ text }) => `      ${text}\n`);
  expect(readFileSync(EXTENSION_GUIDE, "utf8")).toContain(`  ~ job gvfx-frontend\n${changes.join("")}      →`);
});

test("a device needs its waiver", () => {
  expect(mainTaskOf(FIELDS.waiver, "gvfx-rl-service").Config).toMatchObject({ devices: [{ host_path: "/dev/dri" }] });
  expect(() => synthesizeProject({ fields: FIELDS.waiver.replace(/waivers:.*/, "") })).toThrow("known-fields");
});

test("a resource is in the app stack", () => {
  expect(synthesizeProject({ main: MAINS.resource }).stacks.app).toHaveProperty("resource.nomad_variable.flags");
});

test("a stack is the fifth", () => {
  const { stacks } = synthesizeProject({ main: MAINS.stack });
  expect(Object.keys(stacks)).toHaveLength(5);
  expect(stacks.reports).toHaveProperty("resource.nomad_variable.schedule");
});

test("a job in HCL stays off the witness", () => {
  expect(synthesizeProject({ main: MAINS.hcl }).jobs.whoami.groups[0].constraints).toContain("node.class != witness");
});
