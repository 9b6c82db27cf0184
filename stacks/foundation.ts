/** The foundation stack: turns three machines and an existing Consul into a Nomad cluster that is ready for jobs. */
import { TerraformOutput, type ITerraformDependable } from "cdktf";
import type { Construct } from "constructs";
import type { Rotation } from "../contracts/rotation";
import { secretsOf } from "../contracts/secrets";
import { listDeclaredJobs } from "../contracts/services";
import { hasExistingConsul, type Environment } from "../environments/schema";
import { NomadAccess } from "../constructs/access/nomad-access";
import { AclBootstrap } from "../constructs/cluster/acl-bootstrap";
import { ForeignAppGuard } from "../constructs/cluster/adopt/app-guard";
import { clusterNodes } from "../constructs/cluster/node";
import { OwnershipCheck } from "../constructs/cluster/ownership-check";
import { ClusterPki } from "../constructs/cluster/pki";
import { foundationProviders } from "../constructs/cluster/providers";
import { NodeRollout } from "../constructs/cluster/rollout";
import { WitnessMachine } from "../constructs/cluster/witness-machine";
import { ConsulAgentTokens } from "../constructs/consul/consul-agent-tokens";
import { ConsulWorkloads } from "../constructs/consul/consul-workloads";
import { ForeignWorkloads } from "../constructs/consul/foreign-workloads";
import { consulJwksUrl } from "../constructs/consul/jwks";
import { labLogin, type LabLogin } from "../constructs/lab/login";
import { labWitnessKey, WitnessJoin } from "../constructs/lab/witness-join";
import { nomadProvider } from "../constructs/nomad/provider";
import { VariableWorkloads } from "../constructs/secrets/variable-workloads";
import { VaultWorkloads } from "../constructs/secrets/vault-workloads";
import { configureBackend } from "../constructs/state/backend";
import { PlatformStack } from "../constructs/state/platform-stack";
import { Tailnet } from "../constructs/tailnet";
import { hasTailnet } from "../constructs/tailnet/policy";
import { WitnessName } from "../constructs/tailnet/witness-name";

export interface FoundationStackProps {
  readonly environment: Environment;
  /** Rotation state of the cluster's CA, gossip key and management token. */
  readonly rotation: Rotation;
  /** SSH credentials for a lab's machines. @default the environment's host keys and the operator's SSH agent */
  readonly lab?: LabLogin;
}

export class FoundationStack extends PlatformStack {
  /** PEM of the CA that signs the Nomad servers' certificates, or of both CAs during a rotation. Not sensitive. */
  readonly nomadCaPem: string;

  constructor(scope: Construct, id: string, { environment, rotation, lab }: FoundationStackProps) {
    super(scope, id);
    const { nomad, consul, vault, protect } = environment;
    const namespace = nomad.namespace;
    const appNodes = environment.nodes.map((node) => node.name);

    configureBackend(this, environment.backend);
    foundationProviders(this, environment);

    const device =
      hasTailnet(environment) && environment.vultr.enabled
        ? new WitnessName(this, "witness-name", environment)
        : undefined;
    const login = lab && labLogin(this, lab);
    // A lab witness with a `tailnetName` has already joined the tailnet, so it needs no auth key.
    const labWitness = environment.witness.tailnetName ? undefined : login?.machines[environment.witness.name];
    const tailnet = hasTailnet(environment)
      ? new Tailnet(this, "tailnet", {
          environment,
          witnessKeyDescription: device?.keyDescription,
          ...(labWitness && labWitnessKey(environment, labWitness)),
        })
      : undefined;
    const machine =
      tailnet && device ? new WitnessMachine(this, "witness", { environment, tailnet, device }) : undefined;
    const nodes = clusterNodes(environment, machine, login?.hostKeys);

    const witnessJoinsLater = Boolean(machine ?? (tailnet && labWitness));
    const ownership = new OwnershipCheck(this, "ownership", {
      env: environment,
      nodes: nodes.filter(({ role }) => role === "app" || !witnessJoinsLater),
      sshPrivateKey: login?.sshPrivateKey,
      dependsOn: tailnet && [tailnet.policy],
    });
    tailnet?.changeDevicesAfter(ownership.passed);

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
    // Always export the CA certificate as a cross-stack output. Once the CA file is saved, the other stacks stop
    // referencing the output, and its removal would leave this stack with a pending change.
    for (const attribute of pki.caCertAttributes()) this.registerOutgoingCrossStackReference(attribute);

    const agentTokens = new ConsulAgentTokens(this, "consul-agents", {
      appNodes,
      witness: environment.witness.name,
      existingAgents: nodes.map(({ name }) => name).filter((name) => hasExistingConsul(environment, name)),
      adopted: nomad.adopt && { namespace },
    });
    const before: ITerraformDependable[] = [
      ...ownership.passed,
      ...(tailnet ? [tailnet.policy, ...tailnet.nodes] : []),
      ...(machine ? [machine.trustConsul(nodes)] : []),
      ...(tailnet && labWitness
        ? [new WitnessJoin(this, "witness-join", { environment, tailnet, machineId: labWitness }).joined]
        : []),
    ];
    const rollout = new NodeRollout(this, "nodes", {
      env: environment,
      nodes,
      secrets: (node) => ({
        certificate: pki.certificateOf(node),
        caCertPem: pki.caCertPem,
        gossipKeys: pki.gossipKeys,
        consul: agentTokens.tokensFor(node.name),
      }),
      sshPrivateKey: login?.sshPrivateKey,
      dependsOn: before,
    });

    const acl = new AclBootstrap(this, "acl", {
      address: nomad.address,
      caCertPem: pki.caCertPem,
      generation: rotation.managementToken,
      protect,
      dependsOn: [rollout.quorum],
    });
    nomadProvider(this, { environment, caPem: pki.establishedCaPem, token: acl.managementToken });

    const secrets = secretsOf(environment);
    const access = new NomadAccess(this, "access", {
      namespace,
      protect,
      secretVariables: !vault,
      secrets,
      dependsOn: [acl.done],
    });
    const workloads = { namespace, jwksCaPem: pki.caCertPem, protect, dependsOn: [acl.done] };
    if (vault)
      new VaultWorkloads(this, "vault-workloads", {
        ...workloads,
        secrets,
        kvMount: vault.kvMount,
        existingKvMount: vault.existingKvMount,
        authPath: vault.authPath,
        tokenPeriod: vault.tokenPeriod,
        consulDomain: consul.domain,
        raftSnapshots: environment.dataPlane.backup.clusterSnapshots.vault?.permitted ?? false,
      });
    else new VariableWorkloads(this, "variable-workloads", { namespace, secrets, dependsOn: [access.namespace] });
    const { authMethod } = new ConsulWorkloads(this, "consul-workloads", {
      ...workloads,
      domain: consul.domain,
      jwksUrl: consulJwksUrl(environment),
      appNodes,
      declaredJobs: listDeclaredJobs(environment).map(({ job }) => job),
      // Once the legacy host is retired, the guardian cannot roll back to it, and so needs no write access to the
      // cutover's Consul keys.
      guardianMode: environment.legacy.retired ? "advise" : environment.cutover.guardianMode,
    });
    if (nomad.adopt) {
      new ForeignWorkloads(this, "foreign-workloads", { authMethod: authMethod.name, namespace });
      new ForeignAppGuard(this, "foreign-app", { namespace, dependsOn: [acl.done] });
    }

    new TerraformOutput(this, "nomad-ca", {
      value: pki.caCertPem,
      description: "Nomad's CA certificate, for NOMAD_CACERT",
    }).overrideLogicalId("nomad-ca");
    // Output one token per role, for the data-plane and app stacks, pull requests and operators: `terraform output -raw
    // deployer-token`. The cutover stack writes ACL objects, so it needs the management token instead.
    for (const [role, token] of Object.entries(access.tokens))
      new TerraformOutput(this, `${role}-token`, {
        value: token.secretId,
        sensitive: true,
        description: `Nomad token of the ${role}`,
      }).overrideLogicalId(`${role}-token`);
    const management = new TerraformOutput(this, "management-token", {
      value: acl.managementToken,
      sensitive: true,
      description: "Nomad management token, for emergencies only",
    });
    management.overrideLogicalId("management-token");
    // Update the output only after Nomad has accepted the new token, so that an interrupted rotation resumes with a
    // valid one. This is an override because cdktf's dependsOn emits an expression here, which Terraform rejects.
    management.addOverride("depends_on", [acl.address]);
  }
}
