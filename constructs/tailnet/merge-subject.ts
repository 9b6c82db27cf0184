/** The platform's input to the merge with the live tailnet policy. */
import type { RenderedPolicy } from "./policy";
import type { PortRange } from "./ports";

/**
 * The platform's tailnet policy entries, and the tags and ports by which the merge distinguishes them from the
 * operator's entries.
 */
export interface PlatformPolicyToMerge extends RenderedPolicy {
  readonly tags: readonly string[];
  readonly sharedTags: readonly string[];
  readonly marker: string;
  /**
   * The tailnet group of the app's users if the environment lists no members for it, otherwise an empty list. Grants
   * refer to this group, so the policy merge creates it without members if the live policy lacks it.
   */
  readonly unlistedGroups: readonly string[];
  /**
   * The Tailscale OAuth client's tag, if any. To apply a tag of `tailnet.tags` to a device, the client's tag must be
   * among that tag's owners.
   */
  readonly clientTags: readonly string[];
  /** Tags whose devices may be exit nodes. */
  readonly exitNodes: readonly string[];
  /**
   * Consul's and Vault's tags. The platform does not own them, but they appear as destinations in its tailnet policy
   * tests.
   */
  readonly peers: readonly string[];
  readonly ports: readonly PortRange[];
  /**
   * Source and destination tags of the tailnet grant from the legacy host to Postgres. The policy merge recognizes that
   * grant by these tags, because its port is configurable and may have changed.
   */
  readonly postgresPath: readonly string[];
}
