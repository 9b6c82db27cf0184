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
