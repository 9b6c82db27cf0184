/**
 * Merges the platform's rules into the live tailnet policy. The merge is written as Terraform expressions, because the
 * live policy is known only at plan time.
 *
 * Entries that the platform does not own are preserved. Ownership follows the exact list of its tags, never a prefix,
 * because `gvfx` and `gvfx-staging` can share a tailnet. The platform owns:
 * - the `tagOwners` of its tags, and the groups whose members the environment lists;
 * - the approval of its tags as exit nodes;
 * - grants and tests that contain its marker tag, or equal one of its entries;
 * - grants whose destinations are all its tags, unless they name none of its ports;
 * - tests that target only its tags, and tests from one of its tags or groups to its own or its peers' tags (Consul,
 * Vault).
 *
 * The tags in `tailnet.tags` are shared, so the operator's owners and rules for them are preserved. An unmarked grant
 * from the platform's tags to other tags remains after the platform stops rendering it: it is indistinguishable from
 * the operator's grants, so the operator must remove it.
 *
 * Unchanged entries keep their position, so deploying a second environment causes no diff in the first one's next plan.
 * A policy that needs no change is passed through verbatim, including comments.
 */
import {
  bindHclVariable,
  toTerraformInterpolation,
  renderTargetHost,
  renderLivePolicyList,
  mergeLocalRef,
  renderLowercaseKeys,
  renderLivePolicyMap,
  platformPolicyRef,
  renderPortRangesOverlap,
  renderPortRanges,
  type Locals,
} from "./expressions";
import { renderedPolicy, tailnetPolicy } from "./policy";
import { tailnetTags } from "./tags";
import type { TailnetEnvironment } from "./policy-types";
import { platformPorts } from "./ports";
import type { PlatformPolicyToMerge } from "./merge-subject";

/** Terraform expressions that read the tailnet's current policy file. */
export interface LivePolicy {
  /** HCL expression of the live policy as JSON text. */
  readonly json: string;
  /** HCL expression of the live policy's original HuJSON text, including comments. */
  readonly hujson: string;
}

/**
 * Returns an environment's entries for the tailnet policy merge, with the tags and ports that identify them as the
 * platform's.
 */
export function buildPlatformPolicyEntries(environment: TailnetEnvironment): PlatformPolicyToMerge {
  const { consulTag, vaultTag, oauthClientTag, controlServer, userGroup } = environment.tailnet;
  const policy = tailnetPolicy(environment);
  const { legacy, db } = tailnetTags(environment);
  return {
    ...renderedPolicy(policy),
    // Omit the policy tests on headscale, which runs them against tagged devices, and no device is tagged before the
    // first deploy. Tailscale can test a tag that no device has.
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

/** Sections of the tailnet policy that are merged entry by entry. */
const MERGED_SECTIONS = `["tagowners", "groups", "grants", "tests"]`;

/**
 * Returns HCL that lists a section's live entries as JSON strings, each flagged with whether the platform owns it. They
 * are strings because Terraform compares and concatenates only lists of one type.
 */
const classifyEntries = (section: string, isOurs: string): string =>
  bindHclVariable(
    "own",
    `[for entry in ${platformPolicyRef(section)} : jsonencode(entry)]`,
    `[for written in ${renderLivePolicyList(section)} : {
      text = jsonencode(written),
      ours = alltrue([for entry in [${renderLowercaseKeys("written")}] : ${isOurs} if !contains(own, jsonencode(written))])
    }]`,
  );

/**
 * Returns HCL for the tailnet policy's merged `grants` or `tests`: the live list if the platform's entries in it are up
 * to date, otherwise the operator's entries followed by the platform's.
 */
const mergedSection = (live: string, entries: string): string => {
  const own = `[for own in ${entries} : jsonencode(own)]`;
  return `sort([for entry in ${live} : entry.text if entry.ours]) == sort(${own})
    ? compact([for entry in ${live} : entry.text])
    : compact(concat([for entry in ${live} : entry.text if !entry.ours], ${own}))`;
};

const allHostsIn = (tags: string): string =>
  `(length(hosts) > 0 && alltrue([for host in hosts : contains(${tags}, host)]))`;

/**
 * HCL condition: the platform owns the tailnet grant `entry`. A `for` filter restricts the port comparison to grants
 * whose destinations are all the platform's tags, because HCL's `&&` does not short-circuit.
 */
const IS_OUR_GRANT = bindHclVariable(
  "hosts",
  "try([for host in entry.dst : host], [])",
  `contains(hosts, ${platformPolicyRef("marker")}) || anytrue(flatten([for grant in [entry] : [
    try(concat(grant.src, hosts) == ${platformPolicyRef("postgresPath")}, false),
    [for opened in ${renderPortRanges("try([for item in grant.ip : item], [])")} : [for port in ${platformPolicyRef("ports")} : ${renderPortRangesOverlap("opened", "port")}]]
  ] if ${allHostsIn(platformPolicyRef("tags"))}]))`,
);

const IS_OUR_TEST = bindHclVariable(
  "hosts",
  `flatten([for key in ["accept", "allow", "deny"] : try([for target in entry[key] : ${renderTargetHost("target")}], [])])`,
  `contains(hosts, ${platformPolicyRef("marker")}) || ${allHostsIn(platformPolicyRef("tags"))} || (
    contains(concat(${platformPolicyRef("tags")}, keys(${platformPolicyRef("groups")})), try(entry.src, entry.user, ""))
    && ${allHostsIn(`concat(${platformPolicyRef("tags")}, ${platformPolicyRef("peers")})`)}
  )`,
);

/**
 * HCL for the platform's tailnet policy tests, except those whose source is an empty group, which has no member to
 * test.
 */
const OUR_TESTS = `[for test in ${platformPolicyRef("tests")} : test
  if !contains(${platformPolicyRef("unlistedGroups")}, test.src) || try(length(${mergeLocalRef("sections")}.groups[test.src]), 0) > 0]`;

const APPROVED_EXIT_NODES = `try([for tag in ${renderLowercaseKeys(renderLivePolicyMap("autoapprovers"))}["exitnode"] : tag], [])`;
/**
 * HCL condition: the live or the merged policy approves an exit node. Otherwise no `autoApprovers` section is added.
 */
const HAS_EXIT_NODE_APPROVERS = `length(concat(${APPROVED_EXIT_NODES}, ${platformPolicyRef("exitNodes")})) > 0`;

/**
 * Returns the locals that read the live policy and merge the platform's entries into it. `operatorRuleLocals` checks
 * the operator's rules.
 */
export function policyLocals(subject: PlatformPolicyToMerge, { json, hujson }: LivePolicy): Locals {
  return {
    ours: subject,
    live: toTerraformInterpolation(`jsondecode(${json})`),
    sections: toTerraformInterpolation(renderLowercaseKeys(mergeLocalRef("live"))),
    liveGrants: toTerraformInterpolation(classifyEntries("grants", IS_OUR_GRANT)),
    liveTests: toTerraformInterpolation(classifyEntries("tests", IS_OUR_TEST)),
    grants: toTerraformInterpolation(mergedSection(mergeLocalRef("liveGrants"), platformPolicyRef("grants"))),
    tests: toTerraformInterpolation(mergedSection(mergeLocalRef("liveTests"), OUR_TESTS)),
    exitNodes: toTerraformInterpolation(
      `concat([for tag in ${APPROVED_EXIT_NODES} : tag if !contains(${platformPolicyRef("tags")}, tag)], ${platformPolicyRef("exitNodes")})`,
    ),
    merged: toTerraformInterpolation(`merge(
      {for key, value in ${mergeLocalRef("live")} : key => value if !contains(${MERGED_SECTIONS}, lower(key))
        && !(lower(key) == "autoapprovers" && ${HAS_EXIT_NODE_APPROVERS})},
      {for key, value in { autoApprovers = merge(
        {for key, value in ${renderLivePolicyMap("autoapprovers")} : key => value if lower(key) != "exitnode"},
        { exitNode = ${mergeLocalRef("exitNodes")} }
      ) } : key => value if ${HAS_EXIT_NODE_APPROVERS}},
      {
        tagOwners = merge(
          {for tag, owners in ${renderLivePolicyMap("tagowners")} : tag => owners if !contains(concat(${platformPolicyRef("tags")}, [${platformPolicyRef("marker")}]), tag)},
          ${platformPolicyRef("tagOwners")},
          {for tag, owners in ${renderLivePolicyMap("tagowners")} :
            tag => distinct(concat(try([for owner in owners : owner], []), ${platformPolicyRef("clientTags")})) if contains(${platformPolicyRef("sharedTags")}, tag)}
        ),
        groups = merge({for group in ${platformPolicyRef("unlistedGroups")} : group => []}, ${renderLivePolicyMap("groups")}, ${platformPolicyRef("groups")}),
        grants = [for text in ${mergeLocalRef("grants")} : jsondecode(text)],
        tests = [for text in ${mergeLocalRef("tests")} : jsondecode(text)]
      }
    )`),
    policy: toTerraformInterpolation(
      `jsonencode(${mergeLocalRef("merged")}) == jsonencode(${mergeLocalRef("live")}) ? ${hujson} : jsonencode(${mergeLocalRef("merged")})`,
    ),
  };
}
