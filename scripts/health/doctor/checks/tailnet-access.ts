/**
 * Checks for Tailscale problems that would fail a deploy of the foundation stack: missing API permissions, and
 * conflicting rules in the operator's tailnet policy.
 */
import { z } from "zod";
import { mergePlatformEntriesIntoPolicy, type LivePolicy } from "../../../../constructs/tailnet/candidate";
import type { TailnetEnvironment } from "../../../../constructs/tailnet/policy-types";
import { requiredScopes, requiredTags, type DeviceTagRequirement } from "../../../../constructs/tailnet/requirements";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import type { TailnetDevice, TailscaleClient } from "../../../systems/tailscale";

const CREATE_OAUTH_CLIENT_FIX = "In the admin console (Settings, Trust credentials), create an OAuth client";
const API_KEY_PASS_DETAIL = "an API key needs no scopes or tags";

export async function checkOAuthScopes(env: TailnetEnvironment, tailscale: TailscaleClient): Promise<CheckOutcome> {
  const granted = await tailscale.scopes();
  if (!granted) return checkApiKey(tailscale);
  const needed = requiredScopes(env);
  const missing = granted.includes("all") ? [] : needed.filter((scope) => !granted.includes(scope));
  const fix = `${CREATE_OAUTH_CLIENT_FIX} with write access to ${needed.join(", ")}`;
  if (granted.length === 0) return inconclusiveOutcome("the OAuth service did not list the client's scopes", fix);
  return missing.length === 0
    ? passedOutcome(needed.join(", "))
    : failedOutcome(`the OAuth client lacks ${missing.join(", ")}`, fix);
}

/**
 * Checks that the Tailscale OAuth client can tag the nodes. A client may assign only its own tags, and tags that list
 * one of them as an owner.
 */
export async function checkOAuthClientCanTagNodes(
  env: TailnetEnvironment,
  tailscale: TailscaleClient,
): Promise<CheckOutcome> {
  const granted = await tailscale.scopes();
  if (!granted) return checkApiKey(tailscale);
  const { oauthClientTag: tag } = env.tailnet;
  if (tag === undefined)
    return failedOutcome(
      "tailnet.oauthClientTag is not set, so the OAuth client could not tag the nodes",
      "Set tailnet.oauthClientTag in the environment file to the client's tag",
    );
  if (!(await tailscale.hasTag(tag)))
    return failedOutcome(
      `the OAuth client does not have ${tag}`,
      `${CREATE_OAUTH_CLIENT_FIX} with that tag, or correct tailnet.oauthClientTag in the environment file`,
    );
  // Tailscale's API replaces all of a device's tags at once, so the OAuth client must also own the existing tags.
  const [devices, live] = await Promise.all([tailscale.devices(), tailscale.policy()]);
  const owners = z
    .record(z.string(), z.array(z.string()).nullable())
    .parse(mergePlatformEntriesIntoPolicy(env, live).tagOwners);
  const present = taggedByFoundation(env).flatMap((tagging) => currentDeviceTags(tagging, devices));
  const unowned = [...new Set(present)].filter((other) => other !== tag && !owners[other]?.includes(tag));
  return unowned.length === 0
    ? passedOutcome(tag)
    : failedOutcome(
        `${tag} does not own ${unowned.join(", ")}, so the OAuth client cannot keep these existing tags on the nodes`,
        `In the tailnet's policy, add "${tag}" to the tagOwners of ${unowned.join(", ")}`,
      );
}

async function checkApiKey(tailscale: TailscaleClient): Promise<CheckOutcome> {
  await tailscale.policy();
  return passedOutcome(API_KEY_PASS_DETAIL);
}

/**
 * Checks that tagging will not lock the operator out: SSH rules for a user's devices stop matching a device once it has
 * a tag.
 * @param servingSsh names of the nodes that the operator reaches through Tailscale SSH
 */
export function checkTailscaleSshLockout(
  env: TailnetEnvironment,
  servingSsh: readonly string[],
  devices: readonly TailnetDevice[],
  live: LivePolicy,
): CheckOutcome {
  const targets = parsePolicyRules(live).ssh.flatMap(({ dst }) => dst);
  const locked = taggedByFoundation(env).filter(
    (tagging) =>
      servingSsh.includes(tagging.name) &&
      currentDeviceTags(tagging, devices).length === 0 &&
      ![...tagging.tags, "autogroup:tagged"].some((tag) => targets.includes(tag)),
  );
  if (locked.length === 0)
    return passedOutcome(servingSsh.length === 0 ? "no node uses Tailscale SSH" : "its rules still apply");
  return failedOutcome(
    `Tailscale SSH has no rule for the tags that ${locked.map(({ name }) => name).join(", ")} will get: the deploy would lock you out`,
    `Add an ssh rule with "dst": ["${locked[0].tags[0]}"] to the tailnet's policy; or start sshd on each node, then: sudo tailscale set --ssh=false`,
  );
}

/** Returns whether the policy has the allow-all rule that a new tailnet starts with. */
export function hasAllowAllRule(live: LivePolicy): boolean {
  const { acls, grants } = parsePolicyRules(live);
  return [...acls, ...grants].some(
    ({ src, dst, ip, proto }) =>
      src.includes("*") && !proto && (dst.includes("*:*") || (dst.includes("*") && ip.includes("*"))),
  );
}

const selectorsSchema = z.array(z.string()).catch([]);
const ruleListSchema = z
  .array(z.object({ src: selectorsSchema, dst: selectorsSchema, ip: selectorsSchema, proto: z.string().optional() }))
  .catch([]);
const rulesSchema = z.object({ acls: ruleListSchema, grants: ruleListSchema, ssh: ruleListSchema });

/** Extracts a policy's rules in lower case, because Tailscale treats keys as case-insensitive. */
function parsePolicyRules(live: LivePolicy): z.output<typeof rulesSchema> {
  return rulesSchema.parse(JSON.parse(JSON.stringify(live).toLowerCase()));
}

function taggedByFoundation(env: TailnetEnvironment): DeviceTagRequirement[] {
  return requiredTags(env).filter(({ taggedBy }) => taggedBy === "foundation");
}

function currentDeviceTags({ address }: DeviceTagRequirement, devices: readonly TailnetDevice[]): readonly string[] {
  return devices.find(({ addresses }) => addresses.includes(address))?.tags ?? [];
}
