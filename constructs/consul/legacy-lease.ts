/**
 * Creates the Consul token with which the legacy worker holds the worker lease, so that it and the Nomad worker never
 * run at the same time. The token is destroyed when legacy is retired; after that, nothing outside Nomad can hold the
 * lease.
 */
import { AclPolicy } from "@cdktf/provider-consul/lib/acl-policy";
import { AclToken } from "@cdktf/provider-consul/lib/acl-token";
import { DataConsulAclTokenSecretId } from "@cdktf/provider-consul/lib/data-consul-acl-token-secret-id";
import { Construct } from "constructs";
import { consulPolicy } from "../../contracts/identity";
import { legacyLeaseRules, consulPolicyText } from "./consul-rules";

export interface LegacyLeaseProps {
  /** The Nomad namespace, which is the KV prefix of the cutover's keys. */
  readonly namespace: string;
  /** Consul nodes on which the lease's session may be created. */
  readonly leaseNodes: readonly string[];
  /** Whether the legacy host is permanently retired. If so, no policy or token is created. */
  readonly retired: boolean;
}

export class LegacyLease extends Construct {
  /** Token secret ID for the legacy worker's wrapper. Undefined once legacy is retired. */
  readonly secretId: string | undefined;

  constructor(scope: Construct, id: string, props: LegacyLeaseProps) {
    super(scope, id);
    if (props.retired) return;
    const name = consulPolicy(props.namespace, "legacy-lease");
    const description = "Lease of the hand-started worker, until legacy is retired";
    const policy = new AclPolicy(this, "policy", {
      name,
      description,
      rules: consulPolicyText(legacyLeaseRules(props.namespace, props.leaseNodes)),
    });
    const token = new AclToken(this, "token", { description, policies: [policy.name] });
    this.secretId = new DataConsulAclTokenSecretId(this, "secret", { accessorId: token.accessorId }).secretId;
  }
}
