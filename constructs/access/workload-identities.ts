/** Lets each job log in to Consul and read its secrets with its Nomad workload identity. */
import type { ITerraformDependable } from "cdktf";
import type { Construct } from "constructs";
import { buildSecretCatalog } from "../../contracts/secrets";
import { listDeclaredJobs, listServiceJobs } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { ConsulWorkloads } from "../consul/consul-workloads";
import { consulJwksUrl } from "../consul/jwks";
import { VariableWorkloads } from "../secrets/variable-workloads";
import { VaultWorkloads } from "../secrets/vault-workloads";

export interface WorkloadIdentitiesProps {
  readonly environment: Environment;
  /** PEM of the CA with which Consul and Vault verify Nomad's JWKS endpoint. */
  readonly jwksCaPem: string;
  /** The Nomad namespace of the jobs. */
  readonly namespace: ITerraformDependable;
  /** Resources that complete once Nomad's ACL system is bootstrapped. */
  readonly dependsOn: ITerraformDependable[];
}

/**
 * Configures Consul and the secret store to accept the jobs' workload identities. The constructs are declared directly
 * in `scope`, because a parent construct would change their Terraform addresses.
 */
export function declareWorkloadIdentities(scope: Construct, props: WorkloadIdentitiesProps): ConsulWorkloads {
  const { environment, jwksCaPem, dependsOn } = props;
  const {
    nomad: { namespace },
    consul,
    vault,
    protect,
  } = environment;
  const secrets = buildSecretCatalog(environment);
  const workloads = { namespace, jwksCaPem, protect, dependsOn };
  if (vault)
    new VaultWorkloads(scope, "vault-workloads", {
      ...workloads,
      secrets,
      kvMount: vault.kvMount,
      existingKvMount: vault.existingKvMount,
      authPath: vault.authPath,
      tokenPeriod: vault.tokenPeriod,
      consulDomain: consul.domain,
      raftSnapshots: environment.dataPlane.backup.clusterSnapshots.vault?.permitted ?? false,
    });
  else new VariableWorkloads(scope, "variable-workloads", { namespace, secrets, dependsOn: [props.namespace] });
  return new ConsulWorkloads(scope, "consul-workloads", {
    ...workloads,
    domain: consul.domain,
    jwksUrl: consulJwksUrl(environment),
    appNodes: environment.nodes.map((node) => node.name),
    hasServices: environment.services !== undefined,
    guardedNodes: [...environment.nodes, environment.witness].map((node) => node.name),
    declaredJobs: [
      ...listDeclaredJobs(environment),
      ...listServiceJobs(environment).filter(({ registers }) => registers.length > 0),
    ].map(({ job }) => job),
    // Once the legacy host is retired, the cutover cannot be rolled back. Put the guardian (monitoring service) in
    // `advise` mode, which removes its write access to the Consul keys that trigger a rollback.
    guardianMode: environment.legacy.retired ? "advise" : environment.cutover.guardianMode,
  });
}
