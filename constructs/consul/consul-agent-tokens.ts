/** Creates the Consul ACL tokens for each node's Consul and Nomad agents. */
import { AclPolicy } from "@cdktf/provider-consul/lib/acl-policy";
import { AclToken } from "@cdktf/provider-consul/lib/acl-token";
import { DataConsulAclTokenSecretId } from "@cdktf/provider-consul/lib/data-consul-acl-token-secret-id";
import { Construct } from "constructs";
import {
  adoptedNomadAgentRules,
  consulAgentRules,
  dnsRules,
  nomadAgentRules,
  consulPolicyText,
  type ConsulRules,
} from "./consul-rules";

export interface ConsulAgentTokensProps {
  /** Consul node names of the nodes that run allocations. */
  readonly appNodes: readonly string[];
  /** Consul node name of the witness, which runs a Nomad server but no client. */
  readonly witness: string;
  /** Nodes with a pre-existing Consul agent, which keeps its own tokens. @default none */
  readonly existingAgents?: readonly string[];
  /**
   * Set if the platform took over an existing Nomad cluster, which also runs jobs outside the platform's `namespace`.
   * @default not adopted
   */
  readonly adopted?: { readonly namespace: string };
}

/**
 * Secret IDs of one node's tokens, which are stored in this stack's Terraform state. A node with a pre-existing Consul
 * agent has neither `agent` nor `dns`.
 */
export interface NodeTokens {
  /** The Consul agent's `acl.tokens.agent`. Never use it as `default`, which applies to requests without a token. */
  readonly agent?: string;
  /** The Consul agent's `acl.tokens.dns`, which authorizes DNS queries. */
  readonly dns?: string;
  /** The Nomad agent's `consul.token`. */
  readonly nomad: string;
}

const TOKEN_DESCRIPTIONS = {
  agent: "Consul agent",
  dns: "DNS answers of the Consul agent",
  nomad: "Nomad agent",
} as const;

export class ConsulAgentTokens extends Construct {
  private readonly tokens: ReadonlyMap<string, NodeTokens>;
  private readonly appNodes: readonly string[];

  constructor(scope: Construct, id: string, props: ConsulAgentTokensProps) {
    super(scope, id);
    this.appNodes = props.appNodes;
    const nodes = [...props.appNodes, props.witness];
    this.tokens = new Map(
      nodes.map((node) => [
        node,
        {
          ...(!props.existingAgents?.includes(node) && {
            agent: this.createToken(node, "agent", consulAgentRules(node)),
            dns: this.createToken(node, "dns", dnsRules()),
          }),
          nomad: this.createToken(
            node,
            "nomad",
            props.adopted
              ? adoptedNomadAgentRules(node, props.adopted.namespace)
              : nomadAgentRules(node, node !== props.witness, props.appNodes),
          ),
        },
      ]),
    );
  }

  /**
   * Returns a node's tokens.
   * @throws Error if the node is unknown
   */
  tokensFor(node: string): NodeTokens {
    const tokens = this.tokens.get(node);
    if (!tokens)
      throw new Error(
        `there are no Consul tokens for node "${node}": its agents could not register; use one of ${[...this.tokens.keys()].join(", ")}`,
      );
    return tokens;
  }

  /** Adds rules to the tokens of the Nomad clients, which deregister the services of stopped allocations. */
  grantToNomadClients(rules: ConsulRules): void {
    for (const node of this.appNodes) {
      const policy = this.node.findChild(`${node}-nomad-policy`) as AclPolicy;
      policy.rules = `${policy.rulesInput}${consulPolicyText(rules)}`;
    }
  }

  private createToken(node: string, holder: keyof NodeTokens, rules: ConsulRules): string {
    const description = `${TOKEN_DESCRIPTIONS[holder]} on ${node}`;
    // Node names are unique in a Consul datacenter, so the policy names are unique too.
    const policy = new AclPolicy(this, `${node}-${holder}-policy`, {
      // Consul allows dots in node names, but not in policy names.
      name: `${node.replaceAll(".", "_")}-${holder}`,
      description,
      rules: consulPolicyText(rules),
    });
    // Keep a replaced token until the node has the new one. Otherwise its agents would have no valid token in between.
    const token = new AclToken(this, `${node}-${holder}-token`, {
      description,
      policies: [policy.name],
      lifecycle: { createBeforeDestroy: true },
    });
    return new DataConsulAclTokenSecretId(this, `${node}-${holder}-secret`, { accessorId: token.accessorId }).secretId;
  }
}
