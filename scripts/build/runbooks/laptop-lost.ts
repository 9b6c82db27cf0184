/** The machine with the Terraform states is lost. */
import type { Environment } from "../../../environments/schema";
import { createNewKit, KIT_NOTE, restoreKitFiles } from "./recovery";
import type { Runbook } from "./runbook";
import { code } from "./shell";

export function laptopLost(env: Environment, gvfx: string): Runbook {
  return {
    name: "laptop-lost",
    title: "The laptop is lost",
    intro: [
      "The platform keeps trading, backing up and alerting. With a local backend, the laptop had the only copy of the Terraform states, " +
        "and so of the CA's key and Nomad's management token. A fresh clone refuses to deploy without them: **do not delete the CA file to get past that.**",
      KIT_NOTE,
      "The kit does not hold your own credentials. The new machine needs those of a [first deploy](../../README.md#your-own-platform): " +
        "Tailscale, an SSH key that the nodes accept, and the tokens of Consul, Vault and the providers.",
    ],
    steps: [
      restoreKitFiles(gvfx),
      {
        title: "compare the states with the cluster",
        proves: "the kit's tokens work, and no deploy came after it",
        normal: "a healthy platform, a current kit, and no change in any stack",
        look: [`${gvfx} status`, `${gvfx} diff`],
        otherwise: [
          `If only jobs differ, the kit is older than their last deploy. With the newest commit checked out: ${code(`${gvfx} deploy`)}.`,
          "**If foundation would create a CA or a gossip key, or Nomad refuses the management token, do not deploy:** they were rotated after the kit was created. " +
            "Find a later kit. Without one, take a backup and [rebuild the cluster](total-loss.md) on reinstalled machines.",
        ],
      },
      {
        title: "if somebody else may have the laptop: replace its keys",
        actions: [
          "Remove its device from the tailnet and its SSH key from every machine. Revoke its tokens at Consul, Vault, Tailscale, Vultr and the registry.",
          `Replace what the states hold: ${code(`${gvfx} rotate authority gossip-key consul-agents deployer operator reader guardian cutover-operator management-token --confirm ${env.name}`)}.`,
          "Until legacy is retired, rotate `legacy-lease` too. The states' tokens could read every secret. [Rotate them](../guides/secrets.md#rotation), the exchange's keys first.",
          createNewKit(gvfx),
        ],
        proves: "the old states open nothing",
        normal: "a healthy platform and a current kit",
        look: [`${gvfx} status`],
        otherwise: ["Repeat an interrupted [rotation](../guides/rotation.md): the same command resumes it."],
      },
    ],
  };
}
