/** Tells the platform's commands how to reach a lab: through local ports, with credentials from its Terraform states. */
import type { Environment } from "../../environments/schema";
import type { EnvironmentAccess, PowerSwitch } from "../../scripts/systems/connection";
import { LabDockerClient } from "../systems/docker";
import { requireLab } from "../environments/require-lab";
import { connectToLab } from "../systems/connection";
import { formatLabEndpoints } from "../systems/endpoints";
import { createLabCommandHints } from "../systems/hints";
import { buildLabTerraformEnv } from "../systems/variables";

export const access: EnvironmentAccess = {
  connect: (env, variables, readFile) =>
    Object.assign(connectToLab(env, requireLab(env), variables, readFile, new LabDockerClient()), {
      power: createPowerSwitch(env),
    }),
  createCommandHints: (env) => createLabCommandHints(env.nomad.namespace),
  buildTerraformEnv: buildLabTerraformEnv,
  formatEndpoints: (env, options) => formatLabEndpoints(env, requireLab(env), options),
};

function createPowerSwitch(env: Environment): PowerSwitch {
  const open = async () => (await import("../commands/break/command")).createLabFaultInjector(env, requireLab(env));
  return {
    cut: async (node) => void (await (await open()).break("kill", [node])),
    restore: async (node) => void (await (await open()).heal({ names: [node] })),
  };
}
