/** Readable forms of a stack and its jobs, for snapshots and assertions. */
import { createHash } from "node:crypto";
import { tmpdir } from "node:os";
import type { ApiJob } from "../../../constructs/nomad/api";
import { collectFileReferences } from "../../../scripts/build/hcl/file-references";
import { renderJobHcl } from "../../../scripts/build/hcl/job";
import { jobsOf, type TerraformJson } from "./synthesized";

const programHashes = new Map(
  [...collectFileReferences(tmpdir()).keys()].map((text) => [
    text,
    `"<program with SHA-256 ${createHash("sha256").update(text).digest("hex")}>"`,
  ]),
);

/** Returns a job as HCL, with a hash in place of each bundled program. */
export const formatJob = (job: ApiJob) => renderJobHcl(job, programHashes).replace(/^# Generated.*\n/, "");

/** Returns a stack without cdktf's metadata, and without the jobs' specifications, which have their own snapshots. */
export function omitJobspecs(stack: TerraformJson): unknown {
  return JSON.parse(JSON.stringify(stack), (key, value) => (["//", "jobspec"].includes(key) ? undefined : value));
}

export const jobsById = (stack: TerraformJson) => Object.fromEntries(jobsOf(stack).map((job) => [job.ID, job]));

/** Returns a group's constraints as text, such as "node.class != witness". */
export function constraintsOf({ Constraints }: ApiJob["TaskGroups"][number]): string[] {
  return Constraints.map(({ LTarget, Operand, RTarget }) =>
    [LTarget?.replace(/^\$\{(.*)\}$/, "$1"), Operand, RTarget].filter(Boolean).join(" "),
  );
}
