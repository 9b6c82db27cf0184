/** The snapshot of one stack. Jest keeps one snapshot file per test file, so each stack has its own test file. */
import { createHash } from "node:crypto";
import { tmpdir } from "node:os";
import type { ApiJob } from "../../constructs/nomad/api";
import { unescapeTemplates } from "../../constructs/nomad/job";
import { collectFileReferences } from "../../scripts/build/hcl/file-references";
import { renderJobHcl } from "../../scripts/build/hcl/job";
import { environment } from "../jobs/worked-example";
import { synthesizeStacks, type StackId } from "./synthesized";

const files = collectFileReferences(tmpdir());
const hash = (text: string) => `sha256 ${createHash("sha256").update(text).digest("hex")}`;

/** Reduces a job to its placement and hashes of the rest. `npm run render` shows a change in full, in deploy/nomad. */
function summarizeJob(key: string, value: unknown): unknown {
  if (key !== "jobspec") return value;
  // Terraform would evaluate these.
  expect(value).not.toMatch(/(?<!\$)\$\{|(?<!%)%\{/);
  const job = JSON.parse(unescapeTemplates(String(value))) as ApiJob;
  const programs = job.TaskGroups.flatMap((group) => group.Tasks)
    .flatMap((task) => task.Templates ?? [])
    .filter(({ EmbeddedTmpl }) => files.has(EmbeddedTmpl))
    .map(({ DestPath, EmbeddedTmpl }) => [DestPath, hash(EmbeddedTmpl)]);
  const constraints = job.TaskGroups.flatMap(({ Constraints }) => Constraints).map(({ LTarget, Operand, RTarget }) =>
    [LTarget, Operand, RTarget].filter(Boolean).join(" "),
  );
  return { constraints, hcl: hash(renderJobHcl(job, files)), programs: Object.fromEntries(programs) };
}

export function testStackSnapshot(id: StackId): void {
  const stack = synthesizeStacks(environment)[id];

  test(`${id} in production`, () => {
    expect(JSON.parse(JSON.stringify(stack), summarizeJob)).toMatchSnapshot();
  });
}
