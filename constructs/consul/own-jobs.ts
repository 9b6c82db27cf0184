/** Gives a job of the operator's own the Consul ACLs without which its allocations could not start. */
import type { Construct } from "constructs";
import { DECLARED_SERVICE_PREFIX } from "../../contracts/declared-services";
import { consulRole, NOMAD_CLIENT_SERVICE, NOMAD_SERVER_SERVICE } from "../../contracts/identity";
import { PLATFORM_SERVICES } from "../../contracts/services";
import { PORT_GUARD_SERVICE } from "../../contracts/port-guard";
import type { JobName } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { listTasks, type UnvalidatedGroup, type UnvalidatedJob } from "../guardrails/rule";
import { ConsulAgentTokens } from "./consul-agent-tokens";
import { dnsRules } from "./consul-rules";
import { ConsulWorkloads } from "./consul-workloads";
import { WorkloadRole } from "./workload-role";

/** A job under one of these names would receive the platform's traffic. */
const RESERVED_NAMES: readonly string[] = [
  ...PLATFORM_SERVICES,
  NOMAD_CLIENT_SERVICE,
  NOMAD_SERVER_SERVICE,
  PORT_GUARD_SERVICE,
  "consul",
  "vault",
];

/** Lets a job register its Consul services and read the catalog. The ACLs are resources of the foundation stack. */
export function admitToConsul(
  scope: Construct,
  { nomad: { namespace } }: Environment,
  job: UnvalidatedJob,
  report: (message: string) => void,
): void {
  const parts = [...(job.TaskGroups ?? []), ...listTasks(job)] as readonly UnvalidatedGroup[];
  const names = parts
    .flatMap(({ Services = [] }) => Services)
    .filter(({ Provider }) => Provider !== "nomad")
    .map(({ Name = "" }) => String(Name));
  if (names.length === 0 && !parts.some((part) => "Consul" in part)) return;
  for (const name of names)
    if (!/^[a-z\d][a-z\d-]*$/.test(name) || RESERVED_NAMES.includes(name) || name.startsWith(DECLARED_SERVICE_PREFIX))
      report(
        `Consul's ACLs cannot grant the service name "${name}". ` +
          'Fix: write a name of lowercase letters, digits and "-" that the platform does not use, or provider = "nomad"',
      );
  const service = Object.fromEntries(names.map((name) => [name, { policy: "write" } as const]));
  const id = job.ID as JobName;
  for (const construct of scope.node.root.node.findAll()) {
    if (construct instanceof ConsulAgentTokens) construct.grantToNomadClients({ service });
    // The guardrails report a job whose ID is taken.
    if (construct instanceof ConsulWorkloads && !construct.node.tryFindChild(id))
      new WorkloadRole(construct, id, {
        authMethod: construct.authMethod.name,
        namespace,
        job: id,
        name: consulRole(namespace, id),
        rules: { ...dnsRules(), service },
      });
  }
}
