/**
 * Consul binding rules for the jobs of an adopted cluster that the platform does not manage. Nomad adds workload
 * identities to a job when it is next registered, and its allocations then fail unless a binding rule matches them.
 */
import { AclBindingRule } from "@cdktf/provider-consul/lib/acl-binding-rule";
import { AclPolicy } from "@cdktf/provider-consul/lib/acl-policy";
import { AclRole } from "@cdktf/provider-consul/lib/acl-role";
import { Construct } from "constructs";
import { consulPolicy } from "../../contracts/identity";
import { consulPolicyText, foreignTaskRules } from "./consul-rules";

export interface ForeignWorkloadsProps {
  /** Name of the auth method that jobs log in with. */
  readonly authMethod: string;
  /** The platform's Nomad namespace. The binding rules apply only to jobs in other namespaces. */
  readonly namespace: string;
}

export class ForeignWorkloads extends Construct {
  constructor(scope: Construct, id: string, { authMethod, namespace }: ForeignWorkloadsProps) {
    super(scope, id);
    const description = `Nomad jobs outside namespace ${namespace}`;
    const foreign = `value.nomad_namespace != "${namespace}"`;
    new AclBindingRule(this, "services", {
      authMethod,
      description,
      selector: `${foreign} and "nomad_service" in value`,
      bindType: "service",
      bindName: "$${value.nomad_service}",
    });

    const name = consulPolicy(namespace, "foreign-tasks");
    const policy = new AclPolicy(this, "policy", {
      name,
      description,
      rules: consulPolicyText(foreignTaskRules(namespace)),
    });
    const role = new AclRole(this, "role", { name, description, policies: [policy.id] });
    new AclBindingRule(this, "tasks", {
      authMethod,
      description,
      selector: `${foreign} and "nomad_service" not in value`,
      bindType: "role",
      bindName: role.name,
    });
  }
}
