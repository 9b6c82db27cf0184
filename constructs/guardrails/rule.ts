/** The type of a guardrail rule, and functions for traversing a job that has not been validated yet. */
import type { Secret } from "../../contracts/secrets";
import type { Environment } from "../../environments/schema";
import type { ApiJob } from "../nomad/api";

/** A deeply optional version of `T`, for parsed job JSON in which any field may be missing. */
export type Unvalidated<T> = T extends readonly (infer E)[]
  ? readonly Unvalidated<E>[]
  : T extends object
    ? { readonly [K in keyof T]?: Unvalidated<T[K]> }
    : T;

/** A job parsed from JSON, in which any field may be missing. */
export interface UnvalidatedJob extends Omit<Unvalidated<ApiJob>, "Type"> {
  /** The job type. Nomad defaults to `service`. */
  readonly Type?: string;
}
/** A task group parsed from job JSON, in which any field may be missing. */
export type UnvalidatedGroup = NonNullable<UnvalidatedJob["TaskGroups"]>[number];
/** A task parsed from job JSON, in which any field may be missing. */
export type UnvalidatedTask = NonNullable<UnvalidatedGroup["Tasks"]>[number];
/** A task's template parsed from job JSON, in which any field may be missing. */
export type UnvalidatedTemplate = NonNullable<UnvalidatedTask["Templates"]>[number];

export interface Rule {
  /** Identifies the rule in docs, tests, messages and waivers. */
  readonly id: string;
  readonly rule: string;
  /** Whether an environment may waive the rule for a job. */
  readonly waivable: boolean;
  /** Names of the rule's test cases. Each makes a job invalid in one way, which the rule must detect. */
  readonly defects: readonly string[];
}

export interface JobRule extends Rule {
  /**
   * Returns one message per violation, stating what is wrong, why it matters and how to fix it.
   * @param others the app's other jobs
   */
  check(
    job: UnvalidatedJob,
    secrets?: readonly Secret[],
    environment?: Environment,
    others?: readonly UnvalidatedJob[],
  ): string[];
}

/**
 * Returns whether a job is of type batch or sysbatch. Such jobs run to completion, and have no deployment or callers.
 */
export const isBatch = (job: UnvalidatedJob): boolean => job.Type === "batch" || job.Type === "sysbatch";

/** Returns the tasks of all groups of a job. */
export function listTasks(job: UnvalidatedJob): UnvalidatedTask[] {
  return (job.TaskGroups ?? []).flatMap((group) => group.Tasks ?? []);
}

type Messages = readonly (string | false | undefined)[];

/** Runs `check` on each task group, and returns its messages prefixed with the group's name. */
export function checkEachGroup(job: UnvalidatedJob, check: (group: UnvalidatedGroup) => Messages): string[] {
  return (job.TaskGroups ?? []).flatMap((group) =>
    check(group)
      .filter((message): message is string => Boolean(message))
      .map((message) => `group ${group.Name}: ${message}`),
  );
}

/** Runs `check` on each task, and returns its messages prefixed with the group and task names. */
export function checkEachTask(job: UnvalidatedJob, check: (task: UnvalidatedTask) => Messages): string[] {
  return checkEachGroup(job, (group) =>
    (group.Tasks ?? []).flatMap((task) => check(task).map((message) => message && `task ${task.Name}: ${message}`)),
  );
}

/** Returns the value of a field that the platform's own jobs never set, so that ApiJob does not declare it. */
export function readOtherField(part: object, field: string): unknown {
  return (part as Readonly<Record<string, unknown>>)[field];
}

/** Returns all strings nested in a value, including object keys. */
export function collectNestedStrings(value: unknown): string[] {
  const found: string[] = [];
  const visit = (part: unknown): void => {
    if (typeof part === "string") found.push(part);
    else if (Array.isArray(part)) part.forEach(visit);
    else if (typeof part === "object" && part !== null) Object.entries(part).forEach(visit);
  };
  visit(value);
  return found;
}

/** Returns all words in a value that look like environment variable names, whether in keys, arguments or scripts. */
export function findEnvVariableNames(value: unknown): ReadonlySet<string> {
  return new Set(
    collectNestedStrings(value)
      .join(" ")
      .match(/[A-Z][A-Z0-9_]{2,}/g),
  );
}
