/** Runbook for a sealed or unreachable Vault. */
import type { Environment } from "../../../environments/schema";
import type { Runbook } from "./runbook";
import { inlineCode, credentialSetupParagraphs } from "./shell";

export function vaultSealedRunbook(env: Environment, gvfx: string): Runbook {
  const addresses = serverAddresses(env);
  const status = addresses.map((server) => `vault status -address ${server}`);
  return {
    name: "vault-sealed",
    title: "Vault is sealed",
    symptom: [
      "In an environment with a `vault` section, the guardian pages with `vault`. Running tasks keep their secrets, " +
        "but no new allocation starts: no deploy, rescheduling or backup. " +
        "**If the worker is lost meanwhile, nothing is ingested until Vault is unsealed, and the API can still trade on old data.** " +
        "Do not deploy, drain or reboot a node until then.",
    ],
    check: [
      ...credentialSetupParagraphs(env, gvfx),
      {
        title: "find the sealed servers",
        proves: "Vault is the cause, not the network",
        normal: "`Sealed true`",
        checkCommands: status,
        otherwise: [
          "If a server does not respond, start it.",
          "If its certificate is rejected, check `VAULT_CACERT` and the certificate's expiry.",
        ],
      },
    ],
    action: [
      {
        title: "unseal each server",
        actions: [
          `Repeat with as many keys as the threshold: ${addresses.map((server) => inlineCode(`vault operator unseal -address ${server}`)).join(", ")}. ` +
            "Never pass a key as an argument: the shell history would keep it.",
        ],
        normal: "`Sealed false` on every server, and one is active",
        checkCommands: status,
        otherwise: [
          "With auto-unseal, fix the connection to the key service and restart Vault. If it was sealed manually, use the recovery keys.",
        ],
      },
    ],
    verification: [
      {
        title: "check the platform",
        normal: "no failed deployment, no pending allocation, one worker, a recent backup",
        checkCommands: [`${gvfx} why`, "nomad job status", `${gvfx} lease status`, `${gvfx} data backups`],
        otherwise: [
          `If an allocation still waits, ${inlineCode("nomad alloc status ALLOC_ID")} shows why, and ${inlineCode("nomad alloc stop ALLOC_ID")} replaces it.`,
          `If a backup was missed: ${inlineCode("nomad job periodic force gvfx-backup")}.`,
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
