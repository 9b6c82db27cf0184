/** Lists what doctor cannot check from the operator's machine before a deploy, for the report. */
import { nomadApiName } from "../../../contracts/identity";
import { CLUSTER_PORTS } from "../../../contracts/services";
import { hasExistingConsul, type Environment } from "../../../environments/schema";
import { gvfxInvocation } from "../../command/invocation";
import type { SkippedCheck } from "./check";

export function listSkippedChecks(env: Environment): SkippedCheck[] {
  const { name: environment, consul, vault, vultr, tailnet, nodes, witness, legacy } = env;
  const name = nomadApiName(consul.domain);
  const machines = [...nodes, witness];
  const servers = [...new Set([...consul.servers, ...(vault?.servers ?? [])])].filter(
    (address) => !machines.some(({ tailnetAddress }) => tailnetAddress === address),
  );
  return [
    ...(servers.length === 0
      ? []
      : [
          {
            title: `names below .${consul.domain} on the servers of Consul${vault ? " and Vault" : ""}`,
            why: "they fetch Nomad's signing keys by such a name, and this machine does not log in to them",
            how:
              `after the first deploy, on ${servers.join(", ")}: getent hosts ${name}; without an answer, ` +
              `add a forward zone for ${consul.domain} to ${nodes.map((node) => node.tailnetAddress).join(", ")} ` +
              "to their resolver, or accept the tailnet's DNS (tailscale set --accept-dns)",
          },
        ]),
    ...(machines.every((machine) => hasExistingConsul(env, machine.name))
      ? []
      : [
          {
            title: `UDP ${CLUSTER_PORTS.consulSerfLan} between the nodes and Consul's servers`,
            why: "only an agent with the gossip key gets a response",
            how: `after the first deploy, on a node: consul members shows each node as alive, and consul rtt gives times`,
          },
        ]),
    ...(legacy.retired
      ? []
      : [
          {
            title: "the legacy host: its disk space for the data move, its processes, its Convex",
            why: "the data move checks them once the platform is deployed",
            how: `after the deploy, days before the move: ${gvfxInvocation(environment)} data move --dry-run`,
          },
        ]),
    ...(vultr.enabled
      ? [
          {
            title: "the witness",
            why: "Vultr creates it in the first deploy",
            how: "gvfx doctor sees it in the tailnet afterwards",
          },
        ]
      : [{ title: "Vultr", why: `the environment does not use it (${vultr.reason})`, how: "nothing to check" }]),
    ...(tailnet.enabled
      ? []
      : [
          {
            title: "devices, key expiry and policy of a tailnet",
            why: `the environment has none (${tailnet.reason})`,
            how: "nothing to check",
          },
        ]),
  ];
}
