/**
 * Merges the platform's rules into the live tailnet policy in TypeScript, so that Tailscale can validate the result
 * before a deploy. The deploy itself merges in Terraform (merge.ts); a test checks that both produce the same entries.
 */
import { isDeepStrictEqual } from "node:util";
import { buildPlatformPolicyEntries } from "./merge";
import type { TailnetEnvironment } from "./policy-types";
import { overlaps, portRanges } from "./ports";
import { unique } from "./selectors";

/** The tailnet's current policy file, parsed from JSON. */
export type LivePolicy = Readonly<Record<string, unknown>>;

const asObject = (value: unknown): LivePolicy =>
  typeof value === "object" && value !== null ? (value as LivePolicy) : {};
const asArray = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
const asStrings = (value: unknown): string[] => asArray(value).map(String);
const omitKeys = (value: unknown, keys: readonly string[]): LivePolicy =>
  Object.fromEntries(Object.entries(asObject(value)).filter(([key]) => !keys.includes(key.toLowerCase())));
const isNonEmptySubset = (values: readonly string[], known: readonly string[]): boolean =>
  values.length > 0 && values.every((value) => known.includes(value));

/** Returns an object's property regardless of the key's case, as Tailscale reads it. */
function getFieldIgnoringCase(value: unknown, name: string): unknown {
  return Object.entries(asObject(value)).find(([key]) => key.toLowerCase() === name)?.[1];
}

/**
 * Returns whether a policy has neither `grants` nor `acls`, which lets every device reach every other. Adding the
 * platform's grants would end that access.
 */
export function allowsAllImplicitly(live: LivePolicy): boolean {
  return getFieldIgnoringCase(live, "acls") === undefined && getFieldIgnoringCase(live, "grants") === undefined;
}

/** Returns the live tailnet policy with the platform's entries merged in. */
export function mergePlatformEntriesIntoPolicy(environment: TailnetEnvironment, live: LivePolicy): LivePolicy {
  const ours = buildPlatformPolicyEntries(environment);
  const isOurGrant = (grant: unknown): boolean => {
    const dst = asStrings(getFieldIgnoringCase(grant, "dst"));
    const ranges = asStrings(getFieldIgnoringCase(grant, "ip")).flatMap(portRanges);
    const isOurPath =
      isDeepStrictEqual([...asStrings(getFieldIgnoringCase(grant, "src")), ...dst], ours.postgresPath) ||
      ranges.some((range) => ours.ports.some((port) => overlaps(range, port)));
    return dst.includes(ours.marker) || (isNonEmptySubset(dst, ours.tags) && isOurPath);
  };
  const isOurTest = (test: unknown): boolean => {
    const hosts = ["accept", "allow", "deny"]
      .flatMap((key) => asStrings(getFieldIgnoringCase(test, key)))
      .map((target) => target.replace(/:[^:]*$/, ""));
    const src = String(getFieldIgnoringCase(test, "src") ?? getFieldIgnoringCase(test, "user"));
    return (
      hosts.includes(ours.marker) ||
      isNonEmptySubset(hosts, ours.tags) ||
      ([...ours.tags, ...Object.keys(ours.groups)].includes(src) &&
        isNonEmptySubset(hosts, [...ours.tags, ...ours.peers]))
    );
  };
  const groups = asObject(getFieldIgnoringCase(live, "groups"));
  const emptyGroups = ours.unlistedGroups.filter((group) => asArray(groups[group]).length === 0);
  const own = { grants: ours.grants, tests: ours.tests.filter(({ src }) => !emptyGroups.includes(src)) };
  const merged = (section: "grants" | "tests", isOurs: (entry: unknown) => boolean): unknown[] => [
    ...asArray(getFieldIgnoringCase(live, section)).filter(
      (entry) => !isOurs(entry) && !ours[section].some((it) => isDeepStrictEqual(it, entry)),
    ),
    ...own[section],
  ];
  const owners = asObject(getFieldIgnoringCase(live, "tagowners"));
  const sharedOwners = ours.sharedTags
    .filter((tag) => tag in owners)
    .map((tag) => [tag, unique([...asStrings(owners[tag]), ...ours.clientTags])]);
  const approvers = getFieldIgnoringCase(live, "autoapprovers");
  const approved = asStrings(getFieldIgnoringCase(approvers, "exitnode"));
  const exitNode = [...approved.filter((tag) => !ours.tags.includes(tag)), ...ours.exitNodes];
  const approves = approved.length + ours.exitNodes.length > 0;
  return {
    ...omitKeys(live, ["tagowners", "groups", "grants", "tests", ...(approves ? ["autoapprovers"] : [])]),
    ...(approves ? { autoApprovers: { ...omitKeys(approvers, ["exitnode"]), exitNode } } : {}),
    tagOwners: {
      ...omitKeys(owners, [...ours.tags, ours.marker]),
      ...ours.tagOwners,
      ...Object.fromEntries(sharedOwners),
    },
    groups: { ...Object.fromEntries(emptyGroups.map((group) => [group, []])), ...groups, ...ours.groups },
    grants: merged("grants", isOurGrant),
    tests: merged("tests", isOurTest),
  };
}
