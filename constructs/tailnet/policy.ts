/**
 * Who may reach what on the tailnet: the platform's part of the policy file.
 * Pure and typed, so the stack renders it and the CLI prints it from one source.
 */
import type { AppNode, Environment } from "../../environments/schema";
import { hostOf, mayReach, namesOfDevices, portOf } from "./may-reach";
import { accessGrants, witnessIsExit } from "./access-grants";
import { accessTests } from "./access-tests";
import { isAddress, unique } from "./selectors";

/** An environment whose network is a tailnet. */
export type TailnetEnvironment = Environment & { readonly tailnet: Extract<Environment["tailnet"], { enabled: true }> };

/** Whether the environment's network is a tailnet, for which alone there is a policy. */
export function hasTailnet(environment: Environment): environment is TailnetEnvironment {
  return environment.tailnet.enabled;
}

/** One allowed path. Everything that no grant names is denied. */
export interface AccessGrant {
  /** Tags, groups or addresses that open connections. */
  readonly src: readonly string[];
  /** Tags or addresses that are reached; `autogroup:internet` together with `via` only. */
  readonly dst: readonly string[];
  /** Protocol and port or range, for example "tcp:4647". */
  readonly ip: readonly string[];
  /** Exit nodes by which the traffic must leave. */
  readonly via?: readonly string[];
  /** Why the path exists, for people; no part of the policy file. */
  readonly purpose: string;
}

/** An assertion that Tailscale evaluates each time the policy changes; one that fails refuses the change. */
export interface AccessTest {
  /** One tag, group, user or address on whose behalf the test asks. */
  readonly src: string;
  readonly proto: "tcp" | "udp";
  /** `host:port` that must be reachable. */
  readonly accept?: readonly string[];
  /** `host:port` that must not be. */
  readonly deny?: readonly string[];
}

/** Tags of an environment: what a device is decides what it may reach. */
export interface TailnetTags {
  /** Nomad servers, the witness among them. */
  readonly server: string;
  /** Nomad clients; the same as `app` unless `tailnet.tags` names it. */
  readonly client: string;
  /** Nodes that run the app's allocations. */
  readonly app: string;
  /** The node that holds the data. */
  readonly db: string;
  /** The third voter, which runs nothing; on top of `server`. */
  readonly witness: string;
  /**
   * The machine of the hand-started processes, where it is none of the nodes. The operator
   * applies it: a tag takes a device out of its user's hands, which is no side effect to have
   * on the machine that trades.
   */
  readonly legacy: string;
  /** Carried by no device. Tests ask on its behalf what any other device of the tailnet may reach: nothing. */
  readonly stranger: string;
}

/** The platform's part of the policy file, with what tells it apart from the operator's part. */
export interface TailnetPolicy {
  readonly tagOwners: Readonly<Record<string, readonly string[]>>;
  /** Groups whose members the environment lists. A group without members is taken as the tailnet has it. */
  readonly groups: Readonly<Record<string, readonly string[]>>;
  readonly grants: readonly AccessGrant[];
  readonly tests: readonly AccessTest[];
  /** Tags whose devices are exit nodes as soon as they offer it. */
  readonly exitNodes: readonly string[];
  /** Every tag of this environment, in use or not. Ownership is by this exact list: another environment's prefix may begin with this one's. */
  readonly ownedTags: readonly string[];
  /** The tags of `tailnet.tags`, which the operator may define and use too. Their owners and rules stay. */
  readonly sharedTags: readonly string[];
  /** A tag of no device. As a destination it marks an entry as the platform's where its other names cannot tell. */
  readonly marker: string;
  /** The devices and the tags that each carries; rights and exposure of a device are the union over its tags. */
  readonly devices: readonly { readonly name: string; readonly tags: readonly string[]; readonly address?: string }[];
}

/** What is written into the policy file. */
export interface RenderedPolicy extends Pick<TailnetPolicy, "tagOwners" | "groups" | "tests"> {
  readonly grants: readonly Omit<AccessGrant, "purpose">[];
}

/** @throws Error when its network is no tailnet */
export function onTailnet(environment: Environment): TailnetEnvironment {
  if (hasTailnet(environment)) return environment;
  const { reason } = environment.tailnet as Extract<Environment["tailnet"], { enabled: false }>;
  throw new Error(`"${environment.name}" has no tailnet, and therefore no access policy: ${reason}`);
}

/** A node's name as the control server's API has it: headscale's leaves the domain out. */
export function deviceName({ tailnet }: TailnetEnvironment, { tailnetName }: Pick<AppNode, "tailnetName">): string {
  return tailnet.controlServer ? tailnetName.split(".")[0] : tailnetName;
}

/** Tags by role: those of `tailnet.tags`, and `tag:<prefix>-<role>` for the rest. */
export function tailnetTags(environment: TailnetEnvironment): TailnetTags {
  return { ...derivedTags(environment), ...environment.tailnet.tags };
}

function derivedTags({ tailnet: { tagPrefix } }: TailnetEnvironment): TailnetTags {
  const tag = (role: string): string => `tag:${tagPrefix}-${role}`;
  return {
    server: tag("server"),
    client: tag("app"),
    app: tag("app"),
    db: tag("db"),
    witness: tag("witness"),
    legacy: tag("legacy"),
    stranger: tag("stranger"),
  };
}

/** Tags that an app node carries: each is a server too, and one of them holds the data. */
export function appNodeTags(environment: TailnetEnvironment, node: Pick<AppNode, "name">): string[] {
  const tags = tailnetTags(environment);
  return unique([tags.server, tags.client, tags.app, ...(node.name === environment.dataPlane.node ? [tags.db] : [])]);
}

/** Tags that the witness carries. */
export function witnessTags(environment: TailnetEnvironment): string[] {
  const tags = tailnetTags(environment);
  return [tags.server, tags.witness];
}

/** Whether the hand-started processes have a machine of their own. */
export function legacyHasOwnHost({ legacy }: Pick<Environment, "legacy">): boolean {
  return legacy.host.node === undefined;
}

/** Whether the legacy host is known by its tag, and not by its address or as one of the nodes. */
export function legacyIsTagged(environment: TailnetEnvironment): boolean {
  return legacyHasOwnHost(environment) && environment.tailnet.legacyIdentity !== "user";
}

/** The platform's part of the tailnet's policy. */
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

/** No grant of the platform names it. */
const MARKER_PORT = 9;

/** The policy as it is posted: without what only people read, and with the marker where it is needed. */
export function renderedPolicy(policy: TailnetPolicy): RenderedPolicy {
  const { tagOwners, groups, marker } = policy;
  const grants = policy.grants.map(({ purpose: _purpose, ...grant }) =>
    !grant.via && needsMarker(policy, [...grant.src, ...grant.dst]) ? { ...grant, dst: [...grant.dst, marker] } : grant,
  );
  const tests = policy.tests
    .flatMap((test) => whoeverOwnsTheDevices(policy, test))
    .map((test) =>
      needsMarker(policy, [test.src, ...[...(test.accept ?? []), ...(test.deny ?? [])].map(hostOf)])
        ? { ...test, deny: [...(test.deny ?? []), `${marker}:${MARKER_PORT}`] }
        : test,
    );
  const marked = grants.some(({ dst }) => dst.includes(marker));
  return { tagOwners: { ...tagOwners, ...(marked ? { [marker]: [] } : {}) }, groups, tests, grants };
}

/** Whether an entry with these names could be the operator's own. */
export function needsMarker({ sharedTags }: Pick<TailnetPolicy, "sharedTags">, names: readonly string[]): boolean {
  return names.some((name) => isAddress(name) || sharedTags.includes(name));
}

/**
 * A machine that is granted by address may be a person's device, such as the operator's laptop as the legacy host.
 * A test that denies that person the same port could then refuse the whole policy, so it is checked at synth only.
 */
function whoeverOwnsTheDevices(policy: TailnetPolicy, test: AccessTest): AccessTest[] {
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
