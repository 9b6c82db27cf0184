/** Detects whether a pre-existing (adopted) Nomad cluster already runs the app outside the platform's namespace. */
import { z } from "zod";
import { APP_JOB_ID, APP_JOBS_FIX, DUPLICATE_WORKER_WARNING } from "../../constructs/cluster/adopt/app-jobs";
import type { Environment } from "../../environments/schema";
import { UserError } from "../command/errors";
import { NomadApi, type NomadEndpoint } from "./nomad/api";

const jobsSchema = z.array(z.object({ ID: z.string(), Namespace: z.string(), Status: z.string() }));

/**
 * Throws if a pre-existing Nomad cluster already runs the app. Does nothing unless `nomad.adopt` is set.
 * @param nomad endpoint whose token may list the jobs of all namespaces
 * @throws UserError when one of the app's own jobs is pending or running
 */
export async function requireNoAppJobsInOtherNamespaces(env: Environment, nomad: NomadEndpoint): Promise<void> {
  if (!env.nomad.adopt) return;
  const listed = await new NomadApi({ ...nomad, namespace: "*" }).read("/v1/jobs", "Nomad's jobs");
  const found = jobsSchema
    .parse(listed)
    .filter(({ Namespace, Status }) => Namespace !== env.nomad.namespace && Status !== "dead")
    .filter(({ ID }) => new RegExp(APP_JOB_ID).test(ID))
    .map(({ Namespace, ID }) => `${Namespace}/${ID}`);
  if (found.length > 0)
    throw new UserError(
      `The app already runs as Nomad jobs: ${found.join(", ")}. ${DUPLICATE_WORKER_WARNING}.\nFix: ${APP_JOBS_FIX}.`,
      { problems: found, unchanged: true },
    );
}
