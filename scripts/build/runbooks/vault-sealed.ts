/** Vault does not answer, or is sealed. */
import type { Environment } from "../../../environments/schema";
import type { Runbook } from "./runbook";
import { code, credentials } from "./shell";

export function vaultSealed(env: Environment, gvfx: string): Runbook {
  const addresses = serverAddresses(env);
  return {
    name: "vault-sealed",
    title: "Vault is sealed",
    intro: [
      "This page applies only to an environment with a `vault` section.",
      "Running tasks keep their secrets and are not restarted. " +
        "A new allocation cannot start until Vault answers: a new version, a rescheduled allocation, the next backup. " +
        "**The worker has one allocation. If that is lost meanwhile, nothing trades until Vault is unsealed.** " +
        "Do not deploy, drain or reboot a node until then.",
      ...credentials(env, gvfx),
    ],
    steps: [
      {
        title: "find the sealed servers",
        proves: "Vault is the cause, and not the network",
        normal: "every server answers Sealed false, and one is active",
        look: addresses.map((server) => `vault status -address ${server}`),
        otherwise: [
          "If a server does not answer, start it.",
          "If its certificate is refused, check `VAULT_CACERT` and the certificate's expiry.",
        ],
      },
      {
        title: "unseal each server",
        proves: "secrets can be read again",
        normal: "Sealed false, once you have repeated the command with as many keys as the threshold",
        look: addresses.map((server) => `vault operator unseal -address ${server}`),
        otherwise: [
          "The command prompts without echo. Never pass a key as an argument: the shell's history keeps it.",
          "With auto-unseal, fix the connection to the key service and restart Vault. If it was sealed by hand, use the recovery keys.",
        ],
      },
      {
        title: "pending allocations have started",
        proves: "nothing waits for a secret",
        normal: "no failed deployment, no pending allocation, one worker, a recent backup",
        look: [`${gvfx} why`, "nomad job status", `${gvfx} lease status`, `${gvfx} data backups`],
        otherwise: [
          `If an allocation still waits, ${code("nomad alloc status ALLOC_ID")} shows why, and ${code("nomad alloc stop ALLOC_ID")} replaces it.`,
          `If a backup was missed: ${code("nomad job periodic force gvfx-backup")}.`,
        ],
      },
    ],
  };
}

function serverAddresses({ vault }: Environment): string[] {
  if (!vault) return ["https://VAULT_SERVER:8200"];
  const { servers, address, operatorAddress } = vault;
  return servers.length === 1 && operatorAddress
    ? [operatorAddress]
    : servers.map((server) => `https://${server}:${new URL(address).port || "8200"}`);
}
