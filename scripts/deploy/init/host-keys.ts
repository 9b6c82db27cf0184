/** Reads the machines' SSH host keys without logging in, and has the operator confirm them. */
import { UserError } from "../../command/errors";
import { parseList } from "../../command/options";
import { run } from "../../systems/run";
import { hostKeyFingerprint, type SshTarget } from "../../systems/ssh";
import type { InitQuestionnaire } from "./questions";

/**
 * Host key types and their files, in the order in which Terraform's SSH client negotiates them. It verifies only the
 * first type that a machine offers.
 */
const KEY_FILES = {
  "ecdsa-sha2-nistp256": "ssh_host_ecdsa_key.pub",
  "ssh-rsa": "ssh_host_rsa_key.pub",
  "ssh-ed25519": "ssh_host_ed25519_key.pub",
} as const;

export type SshAddress = Omit<SshTarget, "hostKey">;

/** Fetches a machine's SSH host keys, as lines in known_hosts format. */
export type HostKeyScanner = (address: SshAddress) => Promise<string>;

export const sshKeyscan: HostKeyScanner = async ({ host, port }) => {
  const args = ["-T", "10", "-t", "ecdsa,rsa,ed25519", "-p", `${port}`, "--", host];
  return (await run("ssh-keyscan", args, { accept: [0, 1] })).output;
};

/**
 * Fetches the SSH host key that Terraform will verify, and returns it with the address as an SSH target.
 * @throws UserError if the machine offers no supported key
 */
export async function readHostKey(scan: HostKeyScanner, address: SshAddress): Promise<SshTarget> {
  const keys = (await scan(address))
    .split("\n")
    .filter((line) => !line.startsWith("#"))
    .map((line) => line.trim().split(" ").slice(1, 3));
  const [key] = Object.keys(KEY_FILES).flatMap((wanted) => keys.filter(([type]) => type === wanted));
  if (key) return { ...address, hostKey: key.join(" ") };
  throw new UserError(
    `${address.name} showed no SSH host key at ${address.host}:${address.port}, so it cannot be identified.\n` +
      "Fix: start its SSH server (macOS: System Settings, General, Sharing, Remote Login), and allow the port in the tailnet policy",
  );
}

export function formatHostKeys(targets: readonly SshTarget[]): string {
  const width = Math.max(...targets.map(({ name }) => name.length));
  return [
    "Host keys. Terraform compares one key per machine: ECDSA, else RSA, else Ed25519.",
    "Verify each on its machine with ssh-keygen -lf FILE:",
    ...targets.map(({ name, hostKey }) => {
      const file = KEY_FILES[hostKey.split(" ")[0] as keyof typeof KEY_FILES];
      return `  ${name.padEnd(width)}  ${hostKeyFingerprint(hostKey)}  /etc/ssh/${file}`;
    }),
  ].join("\n");
}

/** Has the operator confirm the machines' SSH host keys. @throws UserError unless every key is confirmed */
export async function confirmHostKeys(targets: readonly SshTarget[], interview: InitQuestionnaire): Promise<void> {
  const given = interview.flags.hostKeys;
  if (given !== undefined) {
    const others = targets.filter(({ hostKey }) => !parseList(given).includes(hostKeyFingerprint(hostKey)));
    if (others.length === 0) return;
    throw new UserError(
      `--host-keys lacks the key of ${others.map(({ name }) => name).join(", ")}. Another machine may be answering, so no login was attempted.\n` +
        "Fix: verify the fingerprints above on the machines themselves",
    );
  }
  const hostKeys = [...new Set(targets.map(({ hostKey }) => hostKeyFingerprint(hostKey)))].join(",");
  if (await interview.confirm("Are these the machines' keys?", { hostKeys })) return;
  throw new UserError(
    `The host keys are not confirmed, so no login was attempted.\nFix: verify them, then add --host-keys ${hostKeys}`,
  );
}
