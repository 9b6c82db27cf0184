/** How a lab machine joins the tailnet. */

/**
 * The environment variables, files and volume that a machine needs to join the lab's tailnet. The volume contains each
 * machine's Tailscale auth key, in a file named after the machine.
 */
export interface TailnetJoinConfig {
  readonly env: Readonly<Record<string, string>>;
  readonly files: readonly { readonly path: string; readonly content: string }[];
  readonly keys: { readonly volumeName: string; readonly containerPath: string; readonly readOnly: boolean };
}

/** Returns a shell command that succeeds once the machine has the address. */
export function hasAddressCheck(address: string): string {
  return `grep -qwF ${address} /proc/net/fib_trie`;
}

/**
 * Returns the shell script of a Tailscale sidecar. It waits for the auth key, which headscale may still be creating.
 *
 * containerboot exits on any error, such as a registration that headscale refuses once. The script then starts it again
 * inside the container, because a restarted container gets a new network namespace, and leaves its machine without a
 * network. After five exits the container ends, so that a lasting fault shows as a crash loop.
 */
export function sidecarJoinScript(keyFile: string): string {
  return `until [ -s ${keyFile} ]; do sleep 0.2; done
trap 'kill $boot; wait $boot; exit' TERM INT
for attempt in 1 2 3 4 5; do
  containerboot &
  boot=$!
  wait $boot || true
  echo "containerboot exited (attempt $attempt of 5)"
  sleep 1
done
exit 1`;
}
