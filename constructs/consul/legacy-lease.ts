/**
 * Creates the Consul token with which the legacy host's worker acquires the worker's lock (lease), so that it and the
 * Nomad worker never run at the same time. The token is destroyed when the legacy host is retired; after that, nothing
 * outside Nomad can acquire the lock.
 */
import { AclPolicy } from "@cdktf/provider-consul/lib/acl-policy";
import { AclToken } from "@cdktf/provider-consul/lib/acl-token";
import { DataConsulAclTokenSecretId } from "@cdktf/provider-consul/lib/data-consul-acl-token-secret-id";
import { Construct } from "constructs";
import { consulPolicy } from "../../contracts/identity";
import { legacyLeaseRules, consulPolicyText } from "./consul-rules";

export interface LegacyLeaseProps {
  /** The platform's Nomad namespace, which is also the prefix of its keys in Consul KV. */
  readonly namespace: string;
  /** Consul nodes on which the legacy worker may create the session for the worker's lock (lease). */
  readonly leaseNodes: readonly string[];
  /** Whether the legacy host is retired. If so, no policy or token is created. */
  readonly retired: boolean;
}

export class LegacyLease extends Construct {
  /** Secret ID of the Consul token for the legacy worker's lock (lease). Undefined once the legacy host is retired. */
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
