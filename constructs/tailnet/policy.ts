/**
 * The platform's part of the tailnet policy file. It is built by pure functions, so that the stack and the CLI share
 * one source.
 */
import type { AppNode, Environment } from "../../environments/schema";
import { hostOf, mayReach, namesOfDevices, portOf } from "./may-reach";
import { accessGrants, witnessIsExit } from "./access-grants";
import { accessTests } from "./access-tests";
import { isAddress, unique } from "./selectors";
import { derivedTags, legacyHasOwnHost, legacyIsTagged, tailnetTags } from "./tags";

export { legacyHasOwnHost, legacyIsTagged, tailnetTags };

/** An environment whose network is a tailnet. */
export type TailnetEnvironment = Environment & { readonly tailnet: Extract<Environment["tailnet"], { enabled: true }> };

/** Returns whether the environment's network is a tailnet. Only such an environment has an access policy. */
export function hasTailnet(environment: Environment): environment is TailnetEnvironment {
  return environment.tailnet.enabled;
}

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
  /** Tag of the Nomad servers, including the witness. */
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
   * Tag of the legacy host, if that is not one of the nodes. The operator applies it: tagging removes a device's user
   * identity, which must not happen as a side effect on the machine that trades.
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
   * A tag that no device has. It is added as a destination to mark an entry as the platform's when the entry's other
   * selectors do not show that.
   */
  readonly marker: string;
  /** The devices and their tags. A device's inbound and outbound access is the union over its tags. */
  readonly devices: readonly { readonly name: string; readonly tags: readonly string[]; readonly address?: string }[];
}

/** The platform's entries in the form that is written to the policy file. */
export interface RenderedPolicy extends Pick<TailnetPolicy, "tagOwners" | "groups" | "tests"> {
  readonly grants: readonly Omit<AccessGrant, "purpose">[];
}

/**
 * Returns the environment, narrowed to one that has a tailnet.
 * @throws Error if its network is not a tailnet
 */
export function onTailnet(environment: Environment): TailnetEnvironment {
  if (hasTailnet(environment)) return environment;
  const { reason } = environment.tailnet as Extract<Environment["tailnet"], { enabled: false }>;
  throw new Error(`"${environment.name}" has no tailnet, and therefore no access policy: ${reason}`);
}

/** Returns a node's device name as the control server's API reports it. headscale omits the domain. */
export function deviceName({ tailnet }: TailnetEnvironment, { tailnetName }: Pick<AppNode, "tailnetName">): string {
  return tailnet.controlServer ? tailnetName.split(".")[0] : tailnetName;
}

/** Returns an app node's tags. Every app node is also a Nomad server, and the data node also has the `db` tag. */
export function appNodeTags(environment: TailnetEnvironment, node: Pick<AppNode, "name">): string[] {
  const tags = tailnetTags(environment);
  return unique([tags.server, tags.client, tags.app, ...(node.name === environment.dataPlane.node ? [tags.db] : [])]);
}

export function witnessTags(environment: TailnetEnvironment): string[] {
  const tags = tailnetTags(environment);
  return [tags.server, tags.witness];
}

/** Returns the platform's part of the tailnet policy. */
export function tailnetPolicy(environment: TailnetEnvironment): TailnetPolicy {
  const { tailnet, nodes, witness } = environment;
  const tags = tailnetTags(environment);
  const owners = [tailnet.operatorGroup, ...(tailnet.oauthClientTag ? [tailnet.oauthClientTag] : [])];
  const inUse = Object.values(tags).filter((tag) => tag !== tags.legacy || legacyIsTagged(environment));
  const sharedTags = unique(Object.values(tailnet.tags ?? {}));
  const users =
    tailnet.userGroup.startsWith("group:") && tailnet.userGroupMembers.length > 0
      ? { [tailnet.userGroup]: tailnet.userGroupMembers }
      : {};
  return {
    tagOwners: Object.fromEntries(inUse.map((tag) => [tag, owners])),
    groups: { ...users, [tailnet.operatorGroup]: tailnet.operators },
    grants: accessGrants(environment, tags),
    tests: accessTests(environment, tags),
    exitNodes: witnessIsExit(environment) ? [tags.witness] : [],
    ownedTags: unique(Object.values(derivedTags(environment))).filter((tag) => !sharedTags.includes(tag)),
    sharedTags,
    marker: `tag:${tailnet.tagPrefix}-managed`,
    devices: [
      ...nodes.map((node) => ({ name: node.name, tags: appNodeTags(environment, node), address: node.tailnetAddress })),
      { name: witness.name, tags: witnessTags(environment), address: witness.tailnetAddress },
      ...(legacyIsTagged(environment) ? [{ name: "legacy host", tags: [tags.legacy] }] : []),
    ],
  };
}

/**
 * Placeholder port for the marker tag (`TailnetPolicy.marker`) when it is added to a deny test's targets. None of the
 * platform's grants uses this port.
 */
const MARKER_PORT = 9;

/**
 * Returns the policy entries as they are sent to Tailscale: without each grant's `purpose`, and with the marker tag
 * where it is needed.
 */
export function renderedPolicy(policy: TailnetPolicy): RenderedPolicy {
  const { tagOwners, groups, marker } = policy;
  const grants = policy.grants.map(({ purpose: _purpose, ...grant }) =>
    !grant.via && needsMarker(policy, [...grant.src, ...grant.dst]) ? { ...grant, dst: [...grant.dst, marker] } : grant,
  );
  const tests = policy.tests
    .flatMap((test) => dropOwnerDependentDenials(policy, test))
    .map((test) =>
      needsMarker(policy, [test.src, ...[...(test.accept ?? []), ...(test.deny ?? [])].map(hostOf)])
        ? { ...test, deny: [...(test.deny ?? []), `${marker}:${MARKER_PORT}`] }
        : test,
    );
  const marked = grants.some(({ dst }) => dst.includes(marker));
  return { tagOwners: { ...tagOwners, ...(marked ? { [marker]: [] } : {}) }, groups, tests, grants };
}

/**
 * Returns whether an entry with these selectors could be mistaken for one of the operator's, and so needs the marker
 * tag.
 */
export function needsMarker({ sharedTags }: Pick<TailnetPolicy, "sharedTags">, names: readonly string[]): boolean {
  return names.some((name) => isAddress(name) || sharedTags.includes(name));
}

/**
 * Removes from a user's or group's policy test each deny target that a grant opens to some source address. The machine
 * at that address may belong to the tested user, such as the operator's laptop as the legacy host. The test would then
 * fail, and Tailscale would reject the entire policy, so these targets are checked only at synth.
 */
function dropOwnerDependentDenials(policy: TailnetPolicy, test: AccessTest): AccessTest[] {
  if (test.src.startsWith("tag:") || isAddress(test.src) || !test.deny) return [test];
  const addresses = unique(policy.grants.flatMap(({ src }) => src.filter(isAddress)));
  const deny = test.deny.filter(
    (target) =>
      !addresses.some((src) =>
        namesOfDevices(policy, hostOf(target)).some(({ way }) =>
          mayReach(policy, src, way, test.proto, portOf(target)),
        ),
      ),
  );
  return deny.length > 0 ? [{ ...test, deny }] : [];
}
