/** Types for the grants, tests and tags of the platform's tailnet policy. */
import type { Environment } from "../../environments/schema";

/** An environment whose network is a tailnet. */
export type TailnetEnvironment = Environment & { readonly tailnet: Extract<Environment["tailnet"], { enabled: true }> };

/** A tailnet grant. Any connection that no grant allows is denied. */
export interface AccessGrant {
  /** Tags, groups or addresses that open connections. */
  readonly src: readonly string[];
  /** Destination tags or addresses. `autogroup:internet` is allowed only together with `via`. */
  readonly dst: readonly string[];
  /** Protocol and port or range, for example "tcp:4647". */
  readonly ip: readonly string[];
  /** Exit nodes through which the traffic must be routed. */
  readonly via?: readonly string[];
  /** Human-readable reason for the grant. It is not written to the policy file. */
  readonly purpose: string;
}

/** An assertion that Tailscale evaluates on every policy change. If it fails, Tailscale rejects the change. */
export interface AccessTest {
  /** Source of the tested connections: one tag, group, user or address. */
  readonly src: string;
  readonly proto: "tcp" | "udp";
  /** `host:port` targets that must be reachable. */
  readonly accept?: readonly string[];
  /** `host:port` targets that must not be reachable. */
  readonly deny?: readonly string[];
}

/** An environment's tailnet tags, by role. A device's tags determine its access. */
export interface TailnetTags {
  /** Tag of all three Nomad servers. */
  readonly server: string;
  /** Tag of the Nomad clients. It equals `app` unless `tailnet.tags` sets it. */
  readonly client: string;
  /** Tag of the nodes that run the app's allocations. */
  readonly app: string;
  /** Tag of the data node. */
  readonly db: string;
  /** Tag of the witness, the third voter, which runs no jobs. It also has the `server` tag. */
  readonly witness: string;
  /**
   * Tag of the legacy host, unless that host is one of the nodes. The operator applies it manually: tagging removes a
   * device's user identity, and a deploy must not do that to the machine that runs live trading.
   */
  readonly legacy: string;
  /**
   * A tag that no device has. Tailnet policy tests use it as their source, to check that unrelated devices can reach
   * nothing.
   */
  readonly stranger: string;
}

/** The platform's part of the tailnet policy file, and the tags that distinguish it from the operator's part. */
export interface TailnetPolicy {
  readonly tagOwners: Readonly<Record<string, readonly string[]>>;
  /**
   * Groups whose members the environment lists. A group without listed members keeps its definition in the live policy.
   */
  readonly groups: Readonly<Record<string, readonly string[]>>;
  readonly grants: readonly AccessGrant[];
  readonly tests: readonly AccessTest[];
  /** Tags whose devices are approved automatically when they advertise themselves as exit nodes. */
  readonly exitNodes: readonly string[];
  /**
   * All tags of this environment, whether used or not. The merge identifies the environment's policy entries by this
   * exact list, because another environment's tag prefix may start with this one's.
   */
  readonly ownedTags: readonly string[];
  /**
   * The tags in `tailnet.tags`, which the operator may also define and use. Their owners and the operator's rules for
   * them are preserved.
   */
  readonly sharedTags: readonly string[];
  /**
   * A tag that no device has. The platform adds it to the destinations of its own grants and tests that name an address
   * or a shared tag, so that the policy merge can tell them from the operator's.
   */
  readonly marker: string;
  /** The devices and their tags. A device's inbound and outbound access is the union over its tags. */
  readonly devices: readonly { readonly name: string; readonly tags: readonly string[]; readonly address?: string }[];
}
