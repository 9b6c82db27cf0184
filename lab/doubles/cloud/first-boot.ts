/**
 * Simulates cloud-init on the witness's first boot: extracts from the user data the auth key and host name for joining
 * the tailnet.
 */

/** File to which cloud-init writes the Tailscale auth key. */
const AUTH_KEY_FILE = "/run/gvfx-tailscale.key";
/** File to which cloud-init writes the machine's tailnet host name. */
const HOSTNAME_FILE = "/run/gvfx-tailscale.name";

interface TailnetJoinSettings {
  readonly hostname: string;
  readonly authKey: string;
}

/**
 * Extracts the host name and auth key from cloud-init user data, where they are JSON strings.
 * @throws Error if the data is not a cloud-config or lacks either value, since such a machine would never join
 */
export function parseTailnetJoinSettings(userData: string): TailnetJoinSettings {
  if (!userData.startsWith("#cloud-config\n"))
    throw new Error("the user data does not start with #cloud-config, so cloud-init would not apply it");
  const content = (file: string, mode: string): string | undefined =>
    new RegExp(`^  - path: ${file}\\n    permissions: "${mode}"\\n    content: (".*")$`, "m").exec(userData)?.[1];
  const [hostname, authKey] = [content(HOSTNAME_FILE, "0644"), content(AUTH_KEY_FILE, "0600")];
  if (!hostname || !authKey)
    throw new Error(
      `the user data has no file ${hostname ? AUTH_KEY_FILE : HOSTNAME_FILE}: the machine would never join the tailnet`,
    );
  return { hostname: JSON.parse(hostname) as string, authKey: JSON.parse(authKey) as string };
}
