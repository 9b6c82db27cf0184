/**
 * Nomad Variables as the secret store: one ACL policy for each job that reads secrets, attached to the job's
 * workload identities. Terraform manages no secret variable, so no value enters its state or a plan.
 *
 * Nomad's default path, `nomad/jobs/JOB`, would need no policy, but a shared secret would have several copies there,
 * which no single write can rotate.
 */
import { AclPolicy } from "@cdktf/provider-nomad/lib/acl-policy";
import type { ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { jobsWithSecrets, type Secret, secretPathsFor, SECRETS, getSecretVariablePath } from "../../contracts/secrets";
import type { JobName } from "../../contracts/services";
import { nomadPolicyText, type NomadRules } from "../access/nomad-rules";

export interface VariableWorkloadsProps {
  /** Nomad namespace of the jobs and of their secrets. */
  readonly namespace: string;
  /** The environment's secret catalog. @default the built-in catalog (SECRETS) */
  readonly secrets?: readonly Secret[];
  /** Resources that must exist first: the namespace. @default none */
  readonly dependsOn?: ITerraformDependable[];
}

export class VariableWorkloads extends Construct {
  constructor(scope: Construct, id: string, { namespace, secrets, dependsOn }: VariableWorkloadsProps) {
    super(scope, id);
    for (const jobId of jobsWithSecrets(secrets))
      new AclPolicy(this, `policy-${jobId}`, {
        name: `${namespace}-secrets-${jobId}`,
        description: `Secrets that ${jobId} reads`,
        rulesHcl: nomadPolicyText(secretReaderRules(namespace, jobId, secrets)),
        // Attach the ACL policy by job ID. This also covers the runs of a periodic or dispatched job, because Nomad
        // gives each child job the policies of its parent.
        jobAcl: { namespace, jobId },
        dependsOn,
      });
  }
}

/** Returns Nomad ACL rules that let a job read its own secret variables, by exact path and without globs. */
export function secretReaderRules(namespace: string, job: JobName, catalog: readonly Secret[] = SECRETS): NomadRules {
  const paths = secretPathsFor(job, catalog).map(
    (path) => [getSecretVariablePath(path), { capabilities: ["read"] }] as const,
  );
  return { namespace: { [namespace]: { variables: { path: Object.fromEntries(paths) } } } };
}
