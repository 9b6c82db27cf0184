/** Validates the settings for existing Consul agents and for an adopted Nomad cluster. */
import type { Environment } from "../schema";
import type { ValidationFinding } from "./finding";

type Machines = Pick<Environment, "nodes" | "witness">;

export function validateExistingConsulAgents({
  nodes,
  witness,
  consul,
}: Machines & Pick<Environment, "consul">): ValidationFinding[] {
  // Exclude a third Nomad server (witness) that Vultr creates: it has no tailnet address, and no existing Consul agent.
  const names = [...nodes, witness].filter(({ tailnetAddress }) => tailnetAddress).map(({ name }) => name);
  return (consul.existingAgents ?? []).flatMap((name, i) =>
    names.includes(name)
      ? []
      : [
          {
            path: `consul.existingAgents[${i}]`,
            message: `"${name}" is not one of the existing machines (${names.join(", ")}), so foundation would install its own agent where you meant to keep yours`,
            example: names[0],
          },
        ],
  );
}

export function validateNomadAdoption({
  nodes,
  witness,
  nomad: { adopt },
}: Machines & Pick<Environment, "nomad">): ValidationFinding[] {
  return (adopt?.clients ?? []).flatMap((address, i) => {
    const node = [...nodes, witness].find(({ tailnetAddress }) => tailnetAddress === address);
    return node
      ? [
          {
            path: `nomad.adopt.clients[${i}]`,
            message: `${address} is ${node.name}, whose configuration foundation replaces; list only the cluster's other clients`,
          },
        ]
      : [];
  });
}
