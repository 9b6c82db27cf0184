/**
 * Merges the platform's policy into the one that the tailnet has, as Terraform
 * expressions: the live policy is known at plan only.
 *
 * Every entry that is not the platform's stays. The exact list of its tags tells, never
 * a prefix: `gvfx` and `gvfx-staging` share a tailnet. Ours are
 * - tag owners of our tags, and the groups whose members the environment lists;
 * - approval of our tags as exit nodes;
 * - grants and tests that carry our marker, and those equal to one of ours;
 * - grants whose every destination is one of our tags, unless they name none of our ports;
 * - tests that ask about our tags alone, and those that speak as one of our tags or groups
 *   about ours or our peers' (Consul, Vault).
 * The tags of `tailnet.tags` are not ours in this sense: the operator's owners and rules for them stay.
 * An unmarked grant from our tags to other tags stays when we no longer render it: it looks like
 * one of the operator's own, and only the operator can remove it.
 * Our entries keep their place when nothing in them changes, so a second environment's
 * deploy reorders nothing in the first one's next plan. A policy that needs no change is
 * passed through as its author wrote it, comments included.
 */
import {
  bind,
  expression,
  hostOf,
  listSection,
  local,
  lowerKeys,
  mapSection,
  ours,
  overlaps,
  portRanges,
  type Locals,
} from "./expressions";
import { anyPortLocals, subjectOf, type LivePolicy, type MergeInput, type MergeLocals } from "./merge-input";
import { renderedPolicy, tailnetPolicy, tailnetTags, type RenderedPolicy, type TailnetEnvironment } from "./policy";
import { platformPorts, type PortRange } from "./ports";

export { MERGE, type MergeInput, type MergeLocals } from "./merge-input";

/** The platform's entries, and what tells them from the operator's. */
export interface MergeSubject extends RenderedPolicy {
  readonly tags: readonly string[];
  readonly sharedTags: readonly string[];
  readonly marker: string;
  /** The users' group where the environment lists no members. Grants name it, so it is defined as empty if the policy lacks it. */
  readonly unlistedGroups: readonly string[];
  /** Tag of the OAuth client, if any: it must own a shared tag to apply it. */
  readonly clientTags: readonly string[];
  /** Tags whose devices may be exit nodes. */
  readonly exitNodes: readonly string[];
  /** Tags of others that the platform's own tests ask about. */
  readonly peers: readonly string[];
  readonly ports: readonly PortRange[];
  /** Sources and destinations, in one list, of the grant whose only port is a setting: it stays ours when that port changes. */
  readonly postgresPath: readonly string[];
}

export function mergeSubject(environment: TailnetEnvironment): MergeSubject {
  const { consulTag, vaultTag, oauthClientTag, controlServer, userGroup } = environment.tailnet;
  const policy = tailnetPolicy(environment);
  const { legacy, db } = tailnetTags(environment);
  return {
    ...renderedPolicy(policy),
    // Tailscale tests a tag by itself. headscale tests the devices that carry it, and before the first deploy there are none.
    ...(controlServer ? { tests: [] } : {}),
    tags: policy.ownedTags,
    sharedTags: policy.sharedTags,
    marker: policy.marker,
    unlistedGroups: userGroup.startsWith("group:") && !(userGroup in policy.groups) ? [userGroup] : [],
    clientTags: oauthClientTag ? [oauthClientTag] : [],
    exitNodes: policy.exitNodes,
    peers: [consulTag, vaultTag].flatMap((tag) => tag ?? []),
    ports: platformPorts(environment, policy),
    postgresPath: [legacy, db],
  };
}

/** Sections that are merged entry by entry. */
const MERGED_SECTIONS = `["tagowners", "groups", "grants", "tests"]`;

/** Live entries as JSON texts, each with whether it is ours. Texts, because Terraform compares and joins lists of one type only. */
const classified = (section: string, isOurs: string): string =>
  bind(
    "own",
    `[for entry in ${ours(section)} : jsonencode(entry)]`,
    `[for written in ${listSection(section)} : {
      text = jsonencode(written),
      ours = alltrue([for entry in [${lowerKeys("written")}] : ${isOurs} if !contains(own, jsonencode(written))])
    }]`,
  );

/** What the section becomes: as it is when ours is complete in it, otherwise others' entries and then ours. */
const mergedSection = (live: string, entries: string): string => {
  const own = `[for own in ${entries} : jsonencode(own)]`;
  return `sort([for entry in ${live} : entry.text if entry.ours]) == sort(${own})
    ? compact([for entry in ${live} : entry.text])
    : compact(concat([for entry in ${live} : entry.text if !entry.ours], ${own}))`;
};

const allHostsIn = (tags: string): string =>
  `(length(hosts) > 0 && alltrue([for host in hosts : contains(${tags}, host)]))`;

/** `&&` evaluates both sides, so the filter keeps the ports of other grants from being compared. */
const IS_OUR_GRANT = bind(
  "hosts",
  "try([for host in entry.dst : host], [])",
  `contains(hosts, ${ours("marker")}) || anytrue(flatten([for grant in [entry] : [
    try(concat(grant.src, hosts) == ${ours("postgresPath")}, false),
    [for opened in ${portRanges("try([for item in grant.ip : item], [])")} : [for port in ${ours("ports")} : ${overlaps("opened", "port")}]]
  ] if ${allHostsIn(ours("tags"))}]))`,
);

const IS_OUR_TEST = bind(
  "hosts",
  `flatten([for key in ["accept", "allow", "deny"] : try([for target in entry[key] : ${hostOf("target")}], [])])`,
  `contains(hosts, ${ours("marker")}) || ${allHostsIn(ours("tags"))} || (
    contains(concat(${ours("tags")}, keys(${ours("groups")})), try(entry.src, entry.user, ""))
    && ${allHostsIn(`concat(${ours("tags")}, ${ours("peers")})`)}
  )`,
);

/** A test on behalf of an empty group has nobody to ask for. */
const OUR_TESTS = `[for test in ${ours("tests")} : test
  if !contains(${ours("unlistedGroups")}, test.src) || try(length(${local("sections")}.groups[test.src]), 0) > 0]`;

const APPROVED = `try([for tag in ${lowerKeys(mapSection("autoapprovers"))}["exitnode"] : tag], [])`;
/** Whether the policy approves exit nodes, before or after: else it gets no section for them. */
const APPROVES = `length(concat(${APPROVED}, ${ours("exitNodes")})) > 0`;

/** The live policy and its merge with the platform's entries. `operatorRuleLocals` judges the rest of it. */
export function policyLocals(subject: MergeSubject, { json, hujson }: LivePolicy): Locals {
  return {
    ours: subject,
    live: expression(`jsondecode(${json})`),
    sections: expression(lowerKeys(local("live"))),
    liveGrants: expression(classified("grants", IS_OUR_GRANT)),
    liveTests: expression(classified("tests", IS_OUR_TEST)),
    grants: expression(mergedSection(local("liveGrants"), ours("grants"))),
    tests: expression(mergedSection(local("liveTests"), OUR_TESTS)),
    exitNodes: expression(
      `concat([for tag in ${APPROVED} : tag if !contains(${ours("tags")}, tag)], ${ours("exitNodes")})`,
    ),
    merged: expression(`merge(
      {for key, value in ${local("live")} : key => value if !contains(${MERGED_SECTIONS}, lower(key))
        && !(lower(key) == "autoapprovers" && ${APPROVES})},
      {for key, value in { autoApprovers = merge(
        {for key, value in ${mapSection("autoapprovers")} : key => value if lower(key) != "exitnode"},
        { exitNode = ${local("exitNodes")} }
      ) } : key => value if ${APPROVES}},
      {
        tagOwners = merge(
          {for tag, owners in ${mapSection("tagowners")} : tag => owners if !contains(concat(${ours("tags")}, [${ours("marker")}]), tag)},
          ${ours("tagOwners")},
          {for tag, owners in ${mapSection("tagowners")} :
            tag => distinct(concat(try([for owner in owners : owner], []), ${ours("clientTags")})) if contains(${ours("sharedTags")}, tag)}
        ),
        groups = merge({for group in ${ours("unlistedGroups")} : group => []}, ${mapSection("groups")}, ${ours("groups")}),
        grants = [for text in ${local("grants")} : jsondecode(text)],
        tests = [for text in ${local("tests")} : jsondecode(text)]
      }
    )`),
    policy: expression(
      `jsonencode(${local("merged")}) == jsonencode(${local("live")}) ? ${hujson} : jsonencode(${local("merged")})`,
    ),
  };
}

/** The merge for a caller that has a policy and no environment. Every port of its tags counts as the platform's. */
export function mergeLocals(input: MergeInput): MergeLocals {
  return { ...policyLocals(subjectOf(input), input), ...anyPortLocals(input) } as MergeLocals;
}
