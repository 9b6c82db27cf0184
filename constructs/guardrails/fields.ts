/**
 * Guardrails that compare a job with the table of fields (constructs/nomad/fields.ts). Nomad silently drops unknown
 * fields, and supports many that would bypass the other rules, such as host networking, bind mounts and capabilities.
 */
import { findSimilarName } from "../../contracts/similar-name";
import { JOB_BLOCK, type Shape } from "../nomad/fields";
import { checkEachGroup, checkEachTask, type JobRule, type UnvalidatedJob } from "./rule";

/** Thrown when a job field has the wrong type, which prevents the other rules from checking the job. */
export class JobFieldTypeError extends Error {}

export interface UnvettedField {
  readonly path: string;
  readonly value: unknown;
  /** The values of this field that are vetted, if any. */
  readonly vetted: readonly unknown[];
}

interface Findings {
  readonly unknown: string[];
  readonly unvetted: UnvettedField[];
}

const SCALARS = {
  text: ["a string", (value: unknown) => typeof value === "string"],
  number: ["an integer", Number.isInteger],
  duration: ['a duration (nanoseconds, or in a patch or HCL text such as "30s")', Number.isInteger],
  boolean: ["a boolean", (value: unknown) => typeof value === "boolean"],
  any: ["a value", () => true],
} as const;

/**
 * Adds the unknown and the unvetted fields of a value to `found`.
 * @throws JobFieldTypeError if a value has the wrong type
 */
function inspect(shape: Shape, value: unknown, where: string, found: Findings): Findings {
  const expect = (expected: string, holds: boolean): void => {
    if (holds) return;
    const actual = JSON.stringify(value)?.slice(0, 40);
    throw new JobFieldTypeError(
      `${where} is ${actual}, not ${expected}: the guardrails cannot check it. Fix: correct the value`,
    );
  };
  if (typeof shape === "string") expect(SCALARS[shape][0], SCALARS[shape][1](value));
  else if ("listOf" in shape) {
    expect("a list", Array.isArray(value));
    (value as unknown[]).forEach((item, index) => inspect(shape.listOf, item, `${where}[${index}]`, found));
  } else {
    expect("an object", typeof value === "object" && value !== null && !Array.isArray(value));
    for (const [key, child] of Object.entries(value as object)) {
      const path = where ? `${where}.${key}` : key;
      if ("mapOf" in shape) inspect(shape.mapOf, child, path, found);
      else if (Object.hasOwn(shape.fields, key)) {
        const { shape: inner, vetted } = shape.fields[key];
        if (vetted && !vetted.includes(child)) found.unvetted.push({ path, value: child, vetted });
        inspect(inner, child, path, found);
      } else {
        const similar = findSimilarName(key, Object.keys(shape.fields));
        found.unknown.push(
          `${path} is not a field of a job: Nomad would ignore it, or take it for another. Fix: ${similar ? `write ${similar}` : "remove it"}`,
        );
      }
    }
  }
  return found;
}

const inspectJob = (job: UnvalidatedJob): Findings => inspect(JOB_BLOCK, job, "", { unknown: [], unvetted: [] });

/** Returns the fields of a job whose effect the other rules cannot check. */
export function listUnvettedFields(job: UnvalidatedJob): readonly UnvettedField[] {
  return inspectJob(job).unvetted;
}

/** Returns whether every field of a job has the right type, so that a rule can read it. */
export function isWellTyped(job: UnvalidatedJob): boolean {
  try {
    return Boolean(inspectJob(job));
  } catch (error) {
    if (error instanceof JobFieldTypeError) return false;
    throw error;
  }
}

const JOB_TYPES = ["service", "system", "batch", "sysbatch"];

/**
 * Guardrail: the other rules see the job that Nomad sees. Nomad ignores the case of field names, so a waiver would let
 * `count` override the worker's `Count`.
 */
export const validJobFieldsRule: JobRule = {
  id: "valid-fields",
  rule: "A job has only fields that Nomad knows, with values of the right type, and its tasks run in Docker",
  waivable: false,
  defects: [
    "a field of the job that Nomad does not know",
    "a field in another case, which Nomad takes",
    "a field of the group that Nomad ignores",
    "another driver",
    "a text where a number belongs",
    "no group",
  ],
  check: (job) => [
    ...inspectJob(job).unknown,
    ...(JOB_TYPES.includes(job.Type ?? "service") ? [] : [`Type is ${job.Type}. Fix: use ${JOB_TYPES.join(" or ")}`]),
    ...(job.TaskGroups?.length ? [] : ["TaskGroups is empty: there is nothing to run or check. Fix: add a group"]),
    ...checkEachGroup(job, (group) => [
      !group.Tasks?.length && "has no task: there is nothing to run or check. Fix: add one",
    ]),
    ...checkEachTask(job, ({ Driver }) => [
      Driver !== "docker" &&
        `has the driver ${Driver}: the namespace allows only Docker, because other tasks run next to the node's private keys. Fix: use docker`,
    ]),
  ],
};

/** Guardrail: a job uses no field that reaches outside its container, or hides something from the other rules. */
export const knownJobFieldsRule: JobRule = {
  id: "known-fields",
  rule:
    "A job uses no field that reaches outside its container or that the other rules cannot check, " +
    "such as a device, a bind mount or a capability (`unvetted` in constructs/nomad/fields.ts)",
  waivable: true,
  defects: [
    "a network of the host's mode",
    "a network of a task",
    "a bind mount",
    "an added capability",
    "the host's processes",
    "a device",
    "a task that is privileged",
    "a service of a task",
    "a service in the mesh",
    "a check that runs a script",
    "a template from a file",
    "a volume that is no host volume",
  ],
  check: (job) =>
    listUnvettedFields(job).map(({ path, value, vetted }) =>
      vetted.length > 0
        ? `${path} is ${JSON.stringify(value)}: the guardrails cannot check it. Fix: use ${vetted.join(" or ")}`
        : `${path} could bypass the other guardrails. Fix: ${path.endsWith(".Services") ? "move the service to the group" : "remove it"}`,
    ),
};
