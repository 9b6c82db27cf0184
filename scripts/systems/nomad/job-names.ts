/** Resolves the name that an operator gives a command to a Nomad job's ID. */
import { listDeclaredServices } from "../../../contracts/declared-services";
import { ProblemError } from "../../../contracts/problem";
import { JOB_RECORDS, type JobName, listJobRecords } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";

/** The sections of an environment that add jobs. */
export type JobSections = Pick<Environment, "app" | "services">;

/** Returns the IDs of the built-in jobs, even those that the environment omits, and of its own jobs and services. */
export function listKnownJobs(env: JobSections): JobName[] {
  return [...new Set([...JOB_RECORDS, ...listJobRecords(env)].map(({ job }) => job))];
}

/**
 * Resolves a job's ID, such as "gvfx-api", that ID without "gvfx-", or a service's name.
 * @returns undefined for an unknown name
 * @throws ProblemError if the name fits two jobs, as for a service named "postgres"
 */
export function resolveJobName(name: string, env: JobSections = {}): JobName | undefined {
  const known = listKnownJobs(env);
  const exact = known.find((job) => job === name);
  if (exact) return exact;
  const jobs = [
    ...known.filter((job) => job === `gvfx-${name}`),
    ...listDeclaredServices(env).flatMap((service) => (service.name === name ? service.job : [])),
  ];
  if (jobs.length < 2) return jobs[0];
  throw new ProblemError(
    "ambiguous-job",
    { name, jobs },
    `"${name}" could mean two jobs\nNothing was done.\nFix: name ${jobs.join(" or ")}`,
  );
}
