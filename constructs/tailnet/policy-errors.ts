/**
 * Validates the platform's tailnet policy before it is deployed. Tailscale evaluates policy tests per tag. This module
 * also evaluates them per device, because access to any one of a device's tags is access to the device.
 */
import {
  coversProtocolAndPort,
  PROTOCOL_PORT_PATTERN,
  hostOf,
  mayReach,
  listDeviceSelectors,
  portOf,
  HOST_PORT_PATTERN,
} from "./may-reach";
import { needsPlatformMarkerTag } from "./policy";
import type { AccessGrant, AccessTest, TailnetPolicy } from "./policy-types";

/** Selectors that match an unbounded set of devices. */
const UNBOUNDED_SELECTORS = new Set([
  "*",
  "autogroup:internet",
  "autogroup:shared",
  "autogroup:danger-all",
  "autogroup:tagged",
]);

/** Returns all errors in a policy. An empty list means that it can be deployed. */
export function policyErrors(policy: TailnetPolicy): string[] {
  const malformed = [
    ...policy.grants.flatMap((grant) => grantErrors(grant, policy)),
    ...policy.tests.flatMap((test) => testErrors(test, policy)),
  ];
  // Reachability is checked only when all rules are well-formed.
  return malformed.length > 0
    ? malformed
    : [
        ...policy.tests.flatMap((test) => expectationErrors(test, policy)),
        ...untestedGrants(policy),
        ...sharedMemberErrors(policy),
      ];
}

function grantErrors(grant: AccessGrant, policy: TailnetPolicy): string[] {
  const { tagOwners } = policy;
  const name = `tailnet grant ${grant.src.join(", ")} -> ${grant.dst.join(", ")} ("${grant.purpose}")`;
  const usesExitNode = grant.via !== undefined && grant.via.length > 0;
  const errors = [
    ...grant.src
      .filter(isUnbounded)
      .map((src) => `${name} has source ${src}: it would admit devices outside the platform; name a group or a tag`),
    ...grant.dst
      .filter((dst) => isUnbounded(dst) && !(usesExitNode && dst === "autogroup:internet"))
      .map(
        (dst) =>
          `${name} has destination ${dst}: it would open more than the platform's nodes; name a tag (autogroup:internet only through an exit node)`,
      ),
    ...grant.ip
      .filter((entry) => !PROTOCOL_PORT_PATTERN.test(entry) && !(usesExitNode && entry === "*"))
      .map(
        (entry) =>
          `${name} admits "${entry}": more than the path needs; write protocol and port, for example "tcp:4647"`,
      ),
  ];
  const ours = grant.dst.every((dst) => dst in tagOwners) || grant.dst.every((dst) => !(dst in tagOwners));
  return ours || needsPlatformMarkerTag(policy, [...grant.src, ...grant.dst])
    ? errors
    : [
        ...errors,
        `${name} mixes the platform's tags with others: the merge could not tell whose grant it is; split it`,
      ];
}

function isUnbounded(selector: string): boolean {
  return UNBOUNDED_SELECTORS.has(selector) || selector.includes("/");
}

function testErrors({ src, proto, accept = [], deny = [] }: AccessTest, policy: TailnetPolicy): string[] {
  const { tagOwners } = policy;
  const name = `tailnet test of ${src} over ${proto}`;
  const targets = [...accept, ...deny];
  const errors = [
    ...(isUnbounded(src) || src.startsWith("autogroup:")
      ? [
          `${name} has source ${src}: Tailscale's tests accept no wildcard, range or autogroup; use a tag, a group or a user`,
        ]
      : []),
    ...(targets.length === 0 ? [`${name} asserts nothing; give it accept or deny`] : []),
    ...targets
      .filter((target) => !HOST_PORT_PATTERN.test(target) || target.startsWith("autogroup:"))
      .map(
        (target) =>
          `${name} has target "${target}": Tailscale's tests take one host and one port; write for example "tag:gvfx-app:3000"`,
      ),
  ];
  const ours = targets.filter((target) => hostOf(target) in tagOwners).length;
  return ours === 0 || ours === targets.length || needsPlatformMarkerTag(policy, [src, ...targets.map(hostOf)])
    ? errors
    : [...errors, `${name} mixes the platform's tags with others: the merge could not tell whose test it is; split it`];
}

function expectationErrors(test: AccessTest, policy: TailnetPolicy): string[] {
  const parseTarget = (target: string): { tag: string; port: number } => ({
    tag: hostOf(target),
    port: portOf(target),
  });
  const missing = (test.accept ?? []).filter((target) => {
    const { tag, port } = parseTarget(target);
    return !mayReach(policy, test.src, tag, test.proto, port);
  });
  const open = (test.deny ?? []).flatMap((target) => {
    const { tag, port } = parseTarget(target);
    const through = listDeviceSelectors(policy, tag).find(({ way }) =>
      mayReach(policy, test.src, way, test.proto, port),
    );
    return through ? [{ target, through }] : [];
  });
  return [
    ...missing.map(
      (target) =>
        `${test.src} must reach ${target} over ${test.proto}, and no grant allows it; ` +
        `add the path to constructs/tailnet/access-grants.ts, or remove the test`,
    ),
    ...open.map(
      ({ target, through }) =>
        `${test.src} must not reach ${target} over ${test.proto}, ` +
        `and a grant to ${through.way} allows it (on ${through.name}): one grant to any of its tags opens a device; ` +
        `narrow the grant, or move the port out of its range`,
    ),
  ];
}

/**
 * Returns an error for each granted connection that no test covers. Autogroups and exit nodes are skipped, because
 * Tailscale cannot test them.
 */
function untestedGrants({ grants, tests }: TailnetPolicy): string[] {
  return grants
    .filter((grant) => grant.via === undefined)
    .flatMap((grant) =>
      grant.src
        .filter((src) => !src.startsWith("autogroup:"))
        .flatMap((src) => grant.dst.flatMap((dst) => grant.ip.map((entry) => ({ src, dst, entry })))),
    )
    .filter(
      ({ src, dst, entry }) =>
        !tests.some(
          (test) =>
            test.src === src &&
            (test.accept ?? []).some(
              (target) => hostOf(target) === dst && coversProtocolAndPort(entry, test.proto, portOf(target)),
            ),
        ),
    )
    .map(
      ({ src, dst, entry }) =>
        `no tailnet test checks that ${src} reaches ${dst} on ${entry}: losing that path would go unnoticed; add it to constructs/tailnet/access-tests.ts`,
    );
}

/**
 * Returns an error for each user who is in two groups. Such a user has the access of both, so one group's deny tests
 * would fail.
 */
function sharedMemberErrors({ groups }: TailnetPolicy): string[] {
  const entries = Object.entries(groups);
  return entries.flatMap(([group, members], i) =>
    entries
      .slice(i + 1)
      .flatMap(([other, others]) =>
        members
          .filter((member) => others.includes(member))
          .map(
            (member) =>
              `${member} is in ${group} and in ${other}: tests of what users may not reach would fail; operators reach all that users do, so list a person once`,
          ),
      ),
  );
}
