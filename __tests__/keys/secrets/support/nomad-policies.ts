/** The Nomad ACL policies that an environment's stacks declare, as Nomad's API takes them. */
import type { Environment } from "../../../../environments/schema";
import { synthesizeStacks } from "../../../stacks/support/synthesized";

export interface NomadPolicy {
  readonly Name: string;
  readonly Rules: string;
  readonly JobACL?: { readonly Namespace: string; readonly JobID: string };
}

export function nomadPolicies(env: Environment): NomadPolicy[] {
  const { foundation, cutover } = synthesizeStacks(env);
  return [foundation, cutover]
    .flatMap(({ resource }) => Object.values(resource?.nomad_acl_policy ?? {}))
    .map(({ name, rules_hcl, job_acl }) => {
      const job = job_acl as { namespace: string; job_id: string } | undefined;
      return {
        Name: String(name),
        Rules: String(rules_hcl),
        JobACL: job && { Namespace: job.namespace, JobID: job.job_id },
      };
    });
}
