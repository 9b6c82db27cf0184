/** Renders a platform job with some values replaced, for the tests of the job rules. */
import { JOB_BUILDERS } from "../../../constructs/jobs/catalog";
import type { leaseSettings } from "../../../constructs/jobs/worker-lease";
import type { UnvalidatedJob } from "../../../constructs/guardrails/rule";
import { renderJob } from "../../../constructs/nomad/render";
import type { JobKey } from "../../../contracts/services";
import { environment, pinned } from "../../jobs/support/example-environment";

/** Values by path ("TaskGroups.0.Count"); undefined removes the field. */
export type Edits = Readonly<Record<string, unknown>>;

export function rendered(key: JobKey): UnvalidatedJob {
  return renderJob(JOB_BUILDERS[key](environment, pinned));
}

/** A rendered job with some values replaced. */
export function planted(key: JobKey, edits: Edits): UnvalidatedJob {
  const job = structuredClone(rendered(key)) as unknown;
  for (const [path, value] of Object.entries(edits)) {
    const parts = path.split(".");
    const last = parts.pop()!;
    const parent = parts.reduce<unknown>((at, part) => (at as Record<string, unknown>)[part], job) as Record<
      string,
      unknown
    >;
    if (value === undefined) delete parent[last];
    else parent[last] = value;
  }
  return job as UnvalidatedJob;
}

export const GROUP = "TaskGroups.0";
export const TASK = `${GROUP}.Tasks.0`;
export const TEMPLATE = `${TASK}.Templates.0.EmbeddedTmpl`;
export const SECOND_TASK = rendered("worker").TaskGroups![0].Tasks![0];

/** Edits that turn a job into a nightly batch job, without anything that deployments or callers need. */
export const BATCH: Edits = {
  Type: "batch",
  Periodic: { Enabled: true, Spec: "0 3 * * *", SpecType: "cron", ProhibitOverlap: true, TimeZone: "UTC" },
  [`${GROUP}.Services`]: undefined,
  [`${GROUP}.Update`]: undefined,
  [`${GROUP}.ReschedulePolicy`]: undefined,
  [`${GROUP}.Migrate`]: undefined,
};

export const LEASE_TEMPLATES = SECOND_TASK.Templates!.filter(({ DestPath }) => DestPath?.includes("worker-lease."));
const settings = JSON.parse(LEASE_TEMPLATES[1].EmbeddedTmpl!) as ReturnType<typeof leaseSettings>;

/** Returns edits that give the worker's lease another program or other settings. */
export function lease(to: {
  readonly program?: string;
  readonly settings?: (given: typeof settings) => unknown;
  readonly timing?: Partial<typeof settings.timing>;
}): Edits {
  const changed = to.settings?.(settings) ?? { ...settings, timing: { ...settings.timing, ...to.timing } };
  const [program, file] = LEASE_TEMPLATES;
  return {
    [`${TASK}.Templates`]: [
      ...("program" in to
        ? [{ ...program, EmbeddedTmpl: to.program }].filter(({ EmbeddedTmpl }) => EmbeddedTmpl !== undefined)
        : [program]),
      { ...file, EmbeddedTmpl: typeof changed === "string" ? changed : JSON.stringify(changed) },
    ],
  };
}

/** Returns edits that replace the first template with one of environment variables. */
export const env = (text: string): Edits => ({ [TEMPLATE]: text, [`${TASK}.Templates.0.Envvars`]: true });
export const script = (text: string): Edits => ({ [TEMPLATE]: text, [`${TASK}.Templates.0.Envvars`]: false });
export const fromVault = (text: string): string => `{{ with secret "gvfx/data/app/api-token" }}\n${text}\n{{ end }}\n`;
export const fromVariable = (text: string): string =>
  `{{ with nomadVar "secrets/app/api-token" }}\n${text}\n{{ end }}\n`;
