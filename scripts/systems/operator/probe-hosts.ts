/**
 * The machines from which an operator can test network access: this one, and those that accept the operator's SSH
 * login.
 */
import { tailnetMachines } from "../../../constructs/tailnet/parties";
import { requireTailnetEnvironment } from "../../../constructs/tailnet/policy";
import type { Environment } from "../../../environments/schema";
import type { NetworkProbeHost } from "../connection";
import { LEGACY_MACHINE_NAME, findMachineSshTarget } from "../machines";
import { run } from "../run";
import { runScript } from "../ssh";

export function listOperatorProbeHosts(given: Environment): NetworkProbeHost[] {
  const env = requireTailnetEnvironment(given);
  const login = [...env.nodes.map(({ name }) => name), LEGACY_MACHINE_NAME];
  return [
    {
      name: "this machine",
      address: "",
      known: [env.tailnet.operatorGroup],
      run: async (script, signal) => (await run("sh", ["-c", script], { signal })).output.split("\n"),
    },
    ...tailnetMachines(env)
      .filter(({ name }) => login.includes(name))
      .map((party) => ({
        ...party,
        run: (script: string, signal: AbortSignal) =>
          runScript(findMachineSshTarget(env, party.name), script, { signal }),
      })),
  ];
}
