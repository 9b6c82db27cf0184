/** The snapshot of one stack. Jest keeps one snapshot file per test file, so each stack has its own test file. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import type { ApiJob } from "../../constructs/nomad/api";
import { unescapeTemplates } from "../../constructs/nomad/job";
import { collectFileReferences } from "../../scripts/build/hcl/file-references";
import { renderJobHcl } from "../../scripts/build/hcl/job";
import { environment } from "../jobs/worked-example";
import { jobsOf, synthesizeStacks, type StackId } from "./synthesized";

const files = collectFileReferences(tmpdir());
const jobFile = (job: ApiJob) => `deploy/nomad/${job.ID}.nomad.hcl`;
const hash = (text: string) => `sha256 ${createHash("sha256").update(text).digest("hex")}`;

/** A job's snapshot is its HCL file. The stack's adds the hashes of the programs that this file only names. */
function summarizeJob(key: string, value: unknown): unknown {
  if (key !== "jobspec") return value;
  // Terraform would evaluate these.
  expect(value).not.toMatch(/(?<!\$)\$\{|(?<!%)%\{/);
  const job = JSON.parse(unescapeTemplates(String(value))) as ApiJob;
  const programs = job.TaskGroups.flatMap((group) => group.Tasks)
    .flatMap((task) => task.Templates ?? [])
    .filter(({ EmbeddedTmpl }) => files.has(EmbeddedTmpl))
    .map(({ DestPath, EmbeddedTmpl }) => [DestPath, hash(EmbeddedTmpl)]);
  return { file: jobFile(job), programs: Object.fromEntries(programs) };
}

export function testStackSnapshot(id: StackId): void {
  const stack = synthesizeStacks(environment)[id];

  test(`${id} in production`, () => {
    expect(JSON.parse(JSON.stringify(stack), summarizeJob)).toMatchSnapshot();
  });

  for (const job of jobsOf(stack))
    test(`${jobFile(job)} is the stack's job (update with: npm run render)`, () => {
      expect(renderJobHcl(job, files)).toBe(readFileSync(jobFile(job), "utf8"));
    });
}
