/** Runbook for the loss of the machine that stores the Terraform states. */
import type { Environment } from "../../../environments/schema";
import { newRecoveryKitInstruction, RECOVERY_KIT_NOTE, restoreFromRecoveryKitStep } from "./recovery";
import type { Runbook } from "./runbook";
import { inlineCode } from "./shell";

export function laptopLostRunbook(env: Environment, gvfx: string): Runbook {
  return {
    name: "laptop-lost",
    title: "The laptop is lost",
    symptom: [
      "A fresh clone refuses to deploy. With a local backend, the laptop had the only copy of the Terraform states, " +
        "including the CA's key and Nomad's management token. **Do not delete the CA file to bypass the refusal.** " +
        "Trading, backups and alerts continue.",
    ],
    check: [
      RECOVERY_KIT_NOTE,
      "The kit does not hold your own [credentials](../guides/deploy.md#prerequisites): " +
        "Tailscale, an SSH key that the nodes accept, and the tokens of Consul, Vault and the providers.",
    ],
    action: [
      restoreFromRecoveryKitStep(gvfx),
      {
        title: "compare the states with the cluster",
        proves: "the kit's tokens work, and its states are current",
        normal: "a healthy platform, a current kit, and no change in any stack",
        checkCommands: [`${gvfx} status`, `${gvfx} diff`],
        otherwise: [
          `If only jobs differ, the kit predates their last deploy. With the newest commit checked out: ${inlineCode(`${gvfx} deploy`)}.`,
          "**If foundation would create a CA or a gossip key, or Nomad rejects the management token, do not deploy:** they were rotated after the kit was created. " +
            "Find a later kit. Without one, take a backup and [rebuild the cluster](total-loss.md) on reinstalled machines.",
        ],
      },
      {
        title: "if the laptop may be stolen, rotate its keys",
        actions: [
          "Remove its device from the tailnet and its SSH key from every machine. Revoke its tokens at Consul, Vault, Tailscale, Vultr and the registry.",
          "Rotate the keys in the states: " +
            `${inlineCode(`${gvfx} rotate ca gossip-key consul-agents deployer operator reader guardian cutover-operator management-token --confirm ${env.name}`)}.`,
          "Until legacy is retired, rotate `legacy-lease` too. The states' tokens could read every secret. " +
            "[Rotate them](../guides/secrets.md#rotate-a-secret), the exchange's keys first.",
          newRecoveryKitInstruction(gvfx),
        ],
        normal: "a healthy platform",
        checkCommands: [`${gvfx} status`],
        otherwise: [
          "Repeat the command to resume an interrupted [rotation](../guides/secrets.md#rotate-the-ca-and-tokens).",
        ],
      },
    ],
    verification: ["`gvfx status` reports a current kit, and `gvfx diff` no change."],
  };
}
