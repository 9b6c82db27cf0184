/**
 * The lab machines from which network access is tested. Each test runs in the network namespace of a tailnet member.
 */
import { containerName } from "../constructs/names";
import { EXIT_NODE_TAG, listLabTailnetDevices } from "../constructs/members";
import { tailnetMachines } from "../../constructs/tailnet/parties";
import { requireTailnetEnvironment } from "../../constructs/tailnet/policy";
import type { Environment } from "../../environments/schema";
import type { LabDockerClient } from "./docker";
import type { NetworkProbeHost } from "../../scripts/systems/connection";
import type { Lab } from "../environments/schema";

export function listLabProbeHosts(given: Environment, lab: Lab, engine: LabDockerClient): NetworkProbeHost[] {
  const env = requireTailnetEnvironment(given);
  const { operators, operatorGroup, userGroup, userGroupMembers } = env.tailnet;
  const machines = tailnetMachines(env);
  // The Tailscale exit node always has an address, but its machine exists only if `egress` is configured.
  const members = listLabTailnetDevices(env, lab).filter(({ owner }) => owner !== EXIT_NODE_TAG || env.egress);
  return members.map(({ name, address, owner }) => ({
    ...(machines.find((machine) => machine.address === address) ?? {
      name,
      address,
      known: [
        ...owner.split(","),
        ...(operators.includes(owner) ? [operatorGroup] : []),
        ...(userGroupMembers.includes(owner) ? [userGroup] : []),
      ],
    }),
    run: (script, signal) =>
      engine.lines(
        [
          ...["run", "--rm", "--interactive", "--pull", "never", "--network", `container:${containerName(name)}`],
          ...["--entrypoint", "sh", lab.images.node, "-s"],
        ],
        { input: script, signal },
      ),
  }));
}
