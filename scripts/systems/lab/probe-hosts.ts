/** Every member of the lab's tailnet, looked from by a program beside it in its own network. */
import { containerName } from "../../../constructs/lab/names";
import { EXIT, labMembers } from "../../../constructs/lab/members";
import { tailnetMachines } from "../../../constructs/tailnet/parties";
import { onTailnet } from "../../../constructs/tailnet/policy";
import type { Environment, Lab } from "../../../environments/schema";
import type { Engine } from "../docker";
import type { ProbeHost } from "../connection";

export function labProbeHosts(given: Environment, lab: Lab, engine: Engine): ProbeHost[] {
  const env = onTailnet(given);
  const { operators, operatorGroup, userGroup, userGroupMembers } = env.tailnet;
  const machines = tailnetMachines(env);
  // Its place on the tailnet is kept, and the machine is there for who leaves by it.
  const members = labMembers(env, lab).filter(({ owner }) => owner !== EXIT || env.egress);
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
