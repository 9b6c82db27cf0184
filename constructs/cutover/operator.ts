/**
 * Creates the cutover operator's Nomad and Consul tokens, limited to preflight checks, the cutover's audit log (ledger)
 * and the cutover's Consul keys.
 */
import { AclPolicy as ConsulPolicy } from "@cdktf/provider-consul/lib/acl-policy";
import { AclToken as ConsulToken } from "@cdktf/provider-consul/lib/acl-token";
import { DataConsulAclTokenSecretId } from "@cdktf/provider-consul/lib/data-consul-acl-token-secret-id";
import { AclPolicy as NomadPolicy } from "@cdktf/provider-nomad/lib/acl-policy";
import { AclRole as NomadRole } from "@cdktf/provider-nomad/lib/acl-role";
import { AclToken as NomadToken } from "@cdktf/provider-nomad/lib/acl-token";
import { Construct } from "constructs";
import { consulPolicy, formatNomadAclRoleName } from "../../contracts/identity";
import {
  cutoverOperatorRules as nomadRules,
  nomadPolicyText,
  type CutoverOperatorPermissions,
} from "../access/nomad-rules";
import { consulPolicyText, cutoverOperatorRules as consulRules } from "../consul/consul-rules";

export interface CutoverOperatorProps extends CutoverOperatorPermissions {
  readonly namespace: string;
  /** Consul node names of the nodes that run allocations. */
  readonly appNodes: readonly string[];
  /** Whether the environment has a `services` section, whose health `gvfx status` reads. @default false */
  readonly hasServices?: boolean;
}

const DESCRIPTION = "Runs a cutover: reads everything in the namespace, writes the ledger and the switches";

export class CutoverOperator extends Construct {
  readonly nomadToken: NomadToken;
  readonly consulToken: ConsulToken;
  /** Secret id of `consulToken`. Sensitive. */
  readonly consulSecretId: string;

  constructor(scope: Construct, id: string, props: CutoverOperatorProps) {
    super(scope, id);
    const name = formatNomadAclRoleName(props.namespace, "cutover-operator");
    const nomadPolicy = new NomadPolicy(this, "nomad-policy", {
      name,
      description: DESCRIPTION,
      rulesHcl: nomadPolicyText(nomadRules(props.namespace, props)),
    });
    const role = new NomadRole(this, "nomad-role", {
      name,
      description: DESCRIPTION,
      policy: [{ name: nomadPolicy.name }],
    });
    this.nomadToken = new NomadToken(this, "nomad-token", { name, type: "client", role: [{ id: role.id }] });

    const policy = new ConsulPolicy(this, "consul-policy", {
      name: consulPolicy(props.namespace, "cutover-operator"),
      description: DESCRIPTION,
      rules: consulPolicyText(consulRules(props.namespace, props.appNodes, props.hasServices)),
    });
    this.consulToken = new ConsulToken(this, "consul-token", {
      description: `${name}: ${DESCRIPTION}`,
      policies: [policy.name],
    });
    this.consulSecretId = new DataConsulAclTokenSecretId(this, "consul-secret", {
      accessorId: this.consulToken.accessorId,
    }).secretId;
  }
}
