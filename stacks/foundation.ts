/** The foundation stack: turns three machines and an existing Consul into a Nomad cluster that is ready for jobs. */
import type { Construct } from "constructs";
import type { Rotation } from "../contracts/rotation";
import { buildSecretCatalog } from "../contracts/secrets";
import { listMountableVolumes } from "../constructs/guardrails/volumes";
import { hasExistingConsul } from "../environments/schema";
import { NomadAccess } from "../constructs/access/nomad-access";
import { declareWorkloadIdentities } from "../constructs/access/workload-identities";
import { AclBootstrap } from "../constructs/cluster/acl-bootstrap";
import { ForeignAppGuard } from "../constructs/cluster/adopt/app-guard";
import { prepareMachines, type MachinesProps } from "../constructs/cluster/machines";
import { OwnershipCheck } from "../constructs/cluster/ownership-check";
import { ClusterPki } from "../constructs/cluster/pki";
import { foundationProviders } from "../constructs/cluster/providers";
import { NodeRollout } from "../constructs/cluster/rollout";
import { VersionCheck } from "../constructs/cluster/version-check";
import { ConsulAgentTokens } from "../constructs/consul/consul-agent-tokens";
import { ForeignWorkloads } from "../constructs/consul/foreign-workloads";
import { nomadProvider } from "../constructs/nomad/provider";
import { configureBackend } from "../constructs/state/backend";
import { PlatformStack } from "../constructs/state/platform-stack";

export interface FoundationStackProps extends MachinesProps {
  /** Rotation state of the cluster's CA, gossip key and management token. */
  readonly rotation: Rotation;
  /** Whether the environment has been deployed, as its CA file shows. @default false */
  readonly deployed?: boolean;
}

export class FoundationStack extends PlatformStack {
  /** PEM of the CA that signs the Nomad servers' certificates, or of both CAs during a rotation. Not sensitive. */
  readonly nomadCaPem: string;

  constructor(scope: Construct, id: string, props: FoundationStackProps) {
    super(scope, id);
    const { environment, rotation } = props;
    const { nomad, consul, vault, protect } = environment;
    const namespace = nomad.namespace;

    configureBackend(this, environment.backend);
    foundationProviders(this, environment);

    const { nodes, existing, policy, sshPrivateKey, ready } = prepareMachines(this, props);

    const pki = new ClusterPki(this, "pki", {
      nodes,
      region: nomad.region,
      consulDomain: consul.domain,
      caValidity: nomad.caValidity,
      certificateValidity: nomad.certificateValidity,
      certificateRenewal: nomad.certificateRenewal,
      rotation,
      protect,
    });
    this.nomadCaPem = pki.caCertPem;
    // Always export the CA certificate as a cross-stack output. Otherwise cdktf would drop the output once the other
    // stacks read the CA from its saved file, and this stack's next plan would show a change.
    for (const attribute of pki.caCertAttributes()) this.registerOutgoingCrossStackReference(attribute);

    const agentTokens = new ConsulAgentTokens(this, "consul-agents", {
      appNodes: environment.nodes.map((node) => node.name),
      witness: environment.witness.name,
      existingAgents: nodes.map(({ name }) => name).filter((name) => hasExistingConsul(environment, name)),
      adopted: nomad.adopt && { namespace },
    });
    const versions = new VersionCheck(this, "versions", { env: environment, nodes, sshPrivateKey, dependsOn: ready });
    const rollout = new NodeRollout(this, "nodes", {
      env: environment,
      nodes,
      secrets: (node) => ({
        certificate: pki.certificateOf(node),
        caCertPem: pki.caCertPem,
        gossipKeys: pki.gossipKeys,
        consul: agentTokens.tokensFor(node.name),
      }),
      sshPrivateKey,
      dependsOn: [...ready, ...versions.passed],
    });

    const acl = new AclBootstrap(this, "acl", {
      address: nomad.address,
      caCertPem: pki.caCertPem,
      generation: rotation.managementToken,
      protect,
      dependsOn: [rollout.quorum],
    });
    nomadProvider(this, { environment, caPem: pki.establishedCaPem, token: acl.managementToken });

    const access = new NomadAccess(this, "access", {
      namespace,
      protect,
      secretVariables: !vault,
      secrets: buildSecretCatalog(environment),
      hostVolumes: listMountableVolumes(environment),
      dependsOn: [acl.done],
    });
    const { authMethod } = declareWorkloadIdentities(this, {
      environment,
      jwksCaPem: pki.caCertPem,
      namespace: access.namespace,
      dependsOn: [acl.done],
    });
    if (nomad.adopt) {
      new ForeignWorkloads(this, "foreign-workloads", { authMethod: authMethod.name, namespace });
      new ForeignAppGuard(this, "foreign-app", { namespace, dependsOn: [acl.done] });
    }

    // Keep this after the last resource: nothing is changed until every machine is known to be this environment's.
    new OwnershipCheck(this, "ownership", {
      env: environment,
      nodes: existing,
      sshPrivateKey,
      caCertPem: pki.establishedCaPem,
      policy,
      deployed: props.deployed,
    });

    this.addOutput("nomad-ca", { value: pki.caCertPem, description: "Nomad's CA certificate, for NOMAD_CACERT" });
    // Output one Nomad token per role, for deploying the data-plane and app stacks, for planning pull requests, and for
    // operators. Read one with `terraform output -raw deployer-token`. The cutover stack writes ACL objects, so it
    // needs the management token instead.
    for (const [role, token] of Object.entries(access.tokens))
      this.addTokenOutput(`${role}-token`, token.secretId, `Nomad token of the ${role}`);
    const management = this.addTokenOutput(
      "management-token",
      acl.managementToken,
      "Nomad management token, for emergencies only",
    );
    // Update the management-token output only after Nomad has accepted the new token, so that an interrupted rotation
    // resumes with a valid one. Use addOverride, because cdktf's dependsOn emits an expression that Terraform rejects.
    management.addOverride("depends_on", [acl.address]);
  }
}
