/** The Nomad ACL policies of an environment without Vault, as Nomad's API takes them. */
import { NomadProvider } from "@cdktf/provider-nomad/lib/provider";
import { TerraformStack, Testing } from "cdktf";
import { NomadAccess } from "../../../constructs/access/nomad-access";
import { migrationSecretVariables } from "../../../constructs/access/secret-rights";
import { CutoverOperator } from "../../../constructs/cutover/operator";
import { VariableWorkloads } from "../../../constructs/secrets/variable-workloads";
import type { Environment } from "../../../environments/schema";
import { all, type Resources } from "../../access/identities";

export interface NomadPolicy {
  readonly Name: string;
  readonly Rules: string;
  readonly JobACL?: { readonly Namespace: string; readonly JobID: string };
}

export function nomadPolicies(env: Environment): NomadPolicy[] {
  const { namespace } = env.nomad;
  const stack = new TerraformStack(Testing.app(), "policies");
  new NomadProvider(stack, "nomad", { address: env.nomad.address });
  new NomadAccess(stack, "access", { namespace, protect: false, secretVariables: true });
  new VariableWorkloads(stack, "workloads", { namespace });
  new CutoverOperator(stack, "operator", {
    namespace,
    appNodes: [],
    secretVariables: migrationSecretVariables(env),
    foreignJobs: true,
  });
  const { resource } = JSON.parse(Testing.synth(stack)) as { resource: Resources };
  return all(resource, "nomad_acl_policy").map(({ name, rules_hcl, job_acl }) => {
    const job = job_acl as { namespace: string; job_id: string } | undefined;
    return {
      Name: String(name),
      Rules: String(rules_hcl),
      JobACL: job && { Namespace: job.namespace, JobID: job.job_id },
    };
  });
}
