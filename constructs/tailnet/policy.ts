/**
 * The platform's part of the tailnet policy file. It is built by pure functions, so that the stack and the CLI share
 * one source.
 */
import type { AppNode, Environment } from "../../environments/schema";
import { hostOf, mayReach, listDeviceSelectors, portOf } from "./may-reach";
import { accessGrants, isWitnessExitNode } from "./access-grants";
import { accessTests } from "./access-tests";
import { isAddress, unique } from "./selectors";
import { buildDefaultTailnetTags, isLegacyHostTagged, tailnetTags } from "./tags";
import type { AccessTest, AccessGrant, TailnetEnvironment, TailnetPolicy } from "./policy-types";

/** Returns whether the environment's network is a tailnet. Only such an environment has an access policy. */
export function hasTailnet(environment: Environment): environment is TailnetEnvironment {
  return environment.tailnet.enabled;
}

/** The platform's entries in the form that is written to the policy file. */
export interface RenderedPolicy extends Pick<TailnetPolicy, "tagOwners" | "groups" | "tests"> {
  readonly grants: readonly Omit<AccessGrant, "purpose">[];
}

/**
 * Returns the environment, narrowed to one that has a tailnet.
 * @throws Error if its network is not a tailnet
 */
export function requireTailnetEnvironment(environment: Environment): TailnetEnvironment {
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
  const inUse = Object.values(tags).filter((tag) => tag !== tags.legacy || isLegacyHostTagged(environment));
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
    exitNodes: isWitnessExitNode(environment) ? [tags.witness] : [],
    ownedTags: unique(Object.values(buildDefaultTailnetTags(environment))).filter((tag) => !sharedTags.includes(tag)),
    sharedTags,
    marker: `tag:${tailnet.tagPrefix}-managed`,
    devices: [
      ...nodes.map((node) => ({ name: node.name, tags: appNodeTags(environment, node), address: node.tailnetAddress })),
      { name: witness.name, tags: witnessTags(environment), address: witness.tailnetAddress },
      ...(isLegacyHostTagged(environment) ? [{ name: "legacy host", tags: [tags.legacy] }] : []),
    ],
  };
}

/**
 * Placeholder port for the tag that marks a policy entry as the platform's (`TailnetPolicy.marker`), used when that tag
 * is a deny test's target. None of the platform's grants uses this port.
 */
const MARKER_PORT = 9;

/**
 * Returns the policy entries as they are sent to Tailscale. Each grant's `purpose` is removed, and entries that
 * resemble the operator's get the tag that marks them as the platform's.
 */
export function renderedPolicy(policy: TailnetPolicy): RenderedPolicy {
  const { tagOwners, groups, marker } = policy;
  const grants = policy.grants.map(({ purpose: _purpose, ...grant }) =>
    !grant.via && needsPlatformMarkerTag(policy, [...grant.src, ...grant.dst])
      ? { ...grant, dst: [...grant.dst, marker] }
      : grant,
  );
  const tests = policy.tests
    .flatMap((test) => dropOwnerDependentDenials(policy, test))
    .map((test) =>
      needsPlatformMarkerTag(policy, [test.src, ...[...(test.accept ?? []), ...(test.deny ?? [])].map(hostOf)])
        ? { ...test, deny: [...(test.deny ?? []), `${marker}:${MARKER_PORT}`] }
        : test,
    );
  const marked = grants.some(({ dst }) => dst.includes(marker));
  return { tagOwners: { ...tagOwners, ...(marked ? { [marker]: [] } : {}) }, groups, tests, grants };
}

/**
 * Returns whether a tailnet policy entry names an address or a shared tag. Such an entry looks like one of the
 * operator's, so it needs the tag that marks it as the platform's (`TailnetPolicy.marker`).
 */
export function needsPlatformMarkerTag(
  { sharedTags }: Pick<TailnetPolicy, "sharedTags">,
  names: readonly string[],
): boolean {
  return names.some((name) => isAddress(name) || sharedTags.includes(name));
}

/**
 * Removes deny targets from a user's or group's policy test if a grant opens them to a source IP address. The tested
 * user may own the machine at that address, for example if the operator's laptop is the legacy host. The test would
 * then fail, and Tailscale would reject the entire policy, so these targets are checked only at synth.
 */
function dropOwnerDependentDenials(policy: TailnetPolicy, test: AccessTest): AccessTest[] {
  if (test.src.startsWith("tag:") || isAddress(test.src) || !test.deny) return [test];
  const addresses = unique(policy.grants.flatMap(({ src }) => src.filter(isAddress)));
  const deny = test.deny.filter(
    (target) =>
      !addresses.some((src) =>
        listDeviceSelectors(policy, hostOf(target)).some(({ way }) =>
          mayReach(policy, src, way, test.proto, portOf(target)),
        ),
      ),
  );
  return deny.length > 0 ? [{ ...test, deny }] : [];
}
