/** Checks the tailnet's devices, policy and split DNS through the control server's API. */
import { allowsAllImplicitly, mergePlatformEntriesIntoPolicy } from "../../../../constructs/tailnet/candidate";
import { hasTailnet } from "../../../../constructs/tailnet/policy";
import type { TailnetEnvironment } from "../../../../constructs/tailnet/policy-types";
import { requiredScopes } from "../../../../constructs/tailnet/requirements";
import { CLUSTER_PORTS } from "../../../../contracts/services";
import { sh } from "../../../../contracts/shell";
import type { Environment } from "../../../../environments/schema";
import { TailscaleAccessDenied, type TailnetDevice, type TailscaleClient } from "../../../systems/tailscale";
import type { DoctorCheck, DoctorCheckSelection } from "../check";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { quoteServerText } from "../../../command/plain-text";
import type { DoctorContext } from "../context";
import { checkService } from "../../../systems/service-check";
import { listNodesToProbe } from "../probe/plan";
import {
  listExpectedTailnetDevices,
  checkDeviceAddresses,
  checkTailnetDeviceKeyExpiry,
  checkRequiredDeviceTags,
  type ExpectedDevice,
} from "./devices";
import {
  checkOAuthClientCanTagNodes,
  hasAllowAllRule,
  checkTailscaleSshLockout,
  checkOAuthScopes,
} from "./tailnet-access";

const TAILSCALE_SERVICE = {
  public: true,
  name: "Tailscale's API",
  address: "https://api.tailscale.com",
  checkCommand: "curl -I https://api.tailscale.com",
};
const TAILSCALE_CREDENTIALS_HINT = "TAILSCALE_API_KEY, or TAILSCALE_OAUTH_CLIENT_ID and TAILSCALE_OAUTH_CLIENT_SECRET";

function setCredentialsFix(env: TailnetEnvironment): string {
  return (
    "export TAILSCALE_API_KEY=ADMINISTRATOR_KEY, " +
    `or TAILSCALE_OAUTH_CLIENT_ID and TAILSCALE_OAUTH_CLIENT_SECRET of a client with the scopes ${requiredScopes(env).join(", ")}`
  );
}

export function tailnetChecks(env: Environment, { forDeploy }: DoctorCheckSelection = {}): DoctorCheck[] {
  if (!hasTailnet(env)) return [];
  const { controlServer } = env.tailnet;
  const service = controlServer
    ? { name: "headscale's API", address: controlServer, checkCommand: sh`curl -I ${controlServer}` }
    : TAILSCALE_SERVICE;
  const check = (
    id: string,
    title: string,
    run: (tailscale: TailscaleClient, context: DoctorContext) => Promise<CheckOutcome>,
  ): DoctorCheck => ({
    id: `tailnet.${id}`,
    target: "Tailnet",
    title,
    needs: [service.address, TAILSCALE_CREDENTIALS_HINT],
    run: (context) => checkService(service, () => withCredentials(context, setCredentialsFix(env), run)),
  });
  const deviceCheck = (
    id: string,
    title: string,
    judge: (devices: readonly TailnetDevice[]) => CheckOutcome,
  ): DoctorCheck => check(id, title, async (tailscale, context) => judge(await context.devices(tailscale)));
  return [
    ...listExpectedTailnetDevices(env).flatMap((expected) => {
      const { id, title, tags, personal } = expected;
      return [
        deviceCheck(`${id}.device`, `${title} joined`, (devices) => checkDeviceAddresses(expected, devices)),
        deviceCheck(`${id}.key`, `${title} key expiry`, (devices) => checkTailnetDeviceKeyExpiry(expected, devices)),
        ...(tags.length > 0 || personal
          ? [check(`${id}.tag`, `${title} tags`, (tailscale, context) => checkDeviceTags(expected, tailscale, context))]
          : []),
      ];
    }),
    ...(env.vultr.enabled
      ? [deviceCheck("witness", "name of the witness", (devices) => checkWitnessKeyExpiry(env.witness.name, devices))]
      : []),
    ...(forDeploy
      ? [
          check("scopes", "scopes of the credentials", (tailscale) => checkOAuthScopes(env, tailscale)),
          check("client-tag", "tag of the OAuth client", (tailscale) => checkOAuthClientCanTagNodes(env, tailscale)),
          check("ssh", "SSH after tagging", (tailscale, context) => checkSshAfterTagging(env, tailscale, context)),
        ]
      : []),
    check("policy", "policy with the platform's rules in it", (tailscale) => checkPolicy(env, tailscale)),
    // Skip the split DNS check for headscale, which sets split DNS in its own configuration.
    ...(controlServer
      ? []
      : [
          check("split-dns", `split DNS of ${env.consul.domain}`, async (tailscale) =>
            splitDnsOutcome(env, await tailscale.splitDns()),
          ),
        ]),
  ];
}

async function withCredentials(
  context: DoctorContext,
  fix: string,
  run: (tailscale: TailscaleClient, context: DoctorContext) => Promise<CheckOutcome>,
): Promise<CheckOutcome> {
  if (!context.tailscale) return inconclusiveOutcome("not checked: no tailnet API credentials are set", fix);
  try {
    return await run(context.tailscale, context);
  } catch (error) {
    if (!(error instanceof TailscaleAccessDenied)) throw error;
    return inconclusiveOutcome(
      `${error.message}: the credentials have expired, lack a scope, or belong to another tailnet`,
      `${fix}; tailnet.name in the environment file must be this tailnet's`,
    );
  }
}

async function checkDeviceTags(
  expected: ExpectedDevice,
  tailscale: TailscaleClient,
  context: DoctorContext,
): Promise<CheckOutcome> {
  const devices = await context.devices(tailscale);
  const outcome = checkRequiredDeviceTags(expected, devices, () => true);
  // Tolerate a missing Tailscale tag on the legacy host until the foundation stack has defined that tag in the tailnet
  // policy. Only the data migration, which comes later, needs the tag.
  if (outcome.verdict === "pass" || expected.id !== "legacy") return outcome;
  const live = JSON.stringify(await tailscale.policy());
  return checkRequiredDeviceTags(expected, devices, (tag) => live.includes(`"${tag}":`));
}

async function checkSshAfterTagging(
  env: TailnetEnvironment,
  tailscale: TailscaleClient,
  context: DoctorContext,
): Promise<CheckOutcome> {
  const nodes = listNodesToProbe(env).filter(({ port }) => port === CLUSTER_PORTS.ssh);
  const facts = await Promise.all(nodes.map((node) => context.facts(node))).catch(() => undefined);
  if (!facts)
    return inconclusiveOutcome("not checked: SSH login to a node failed", "Restore SSH access to every node first");
  const serving = nodes.filter((_, i) => facts[i].tailscale?.ssh).map(({ name }) => name);
  return checkTailscaleSshLockout(env, serving, await context.devices(tailscale), await tailscale.policy());
}

/**
 * Checks the Tailscale key expiry of the witness (the third Nomad server). Several devices may match, because each
 * recreated witness gets a unique name and the old devices stay in the tailnet.
 */
function checkWitnessKeyExpiry(name: string, devices: readonly TailnetDevice[]): CheckOutcome {
  const found = devices.filter(
    ({ hostname }) => hostname === name || (hostname.startsWith(`${name}-`) && /-\d{14}$/.test(hostname)),
  );
  if (found.length === 0) return passedOutcome("not created yet");
  const seen = found.map((device) => `${device.name} (${device.addresses[0] ?? "no address"})`).join(", ");
  const ending = found.find((device) => !device.keyExpiryDisabled);
  if (ending)
    return failedOutcome(
      `${ending.name} exists, and its key expires at ${ending.expires ?? "an unknown time"}, but the witness (the quorum-only server) needs a key that does not expire`,
      "In the admin console (Machines) disable its key expiry, or remove it if it is not the witness",
    );
  return passedOutcome(
    found.length === 1 ? `${seen} has joined` : `${seen} have joined; stale ones can be removed in the admin console`,
  );
}

async function checkPolicy(env: TailnetEnvironment, tailscale: TailscaleClient): Promise<CheckOutcome> {
  const live = await tailscale.policy();
  if (allowsAllImplicitly(live))
    return failedOutcome(
      'has neither "grants" nor "acls", so every device reaches every other; adding the platform\'s grants would block all other traffic',
      'In the admin console (Access controls) add grants for what other devices need; if they need nothing, add "grants": []',
    );
  if (hasAllowAllRule(live))
    return failedOutcome(
      "the policy has an allow-all rule, which lets every device reach the platform's databases; the foundation stack refuses such a policy",
      'Replace the rule from "*" to "*" with what your devices need, such as {"src": ["autogroup:member"], "dst": ["autogroup:member"], "ip": ["*"]} (docs/guides/network.md#the-tailnet)',
    );
  if (env.tailnet.controlServer)
    return passedOutcome("has no allow-all rule; headscale validates the rest at the deploy");
  const faults = await tailscale.validatePolicy(mergePlatformEntriesIntoPolicy(env, live));
  return faults.length === 0
    ? passedOutcome("Tailscale accepts it, and all its tests pass")
    : failedOutcome(
        `Tailscale rejects the policy with the platform's rules added: ${quoteServerText(faults.join("; "))}`,
        "In the admin console (Access controls) restrict the rules that grant access to the platform's tags, " +
          "and define the tags and groups that the environment names (tailnet.consulTag, vaultTag, exitNodeTag, userGroup)",
      );
}

/** Checks that the Consul domain has no other split DNS resolvers, which the foundation stack would overwrite. */
function splitDnsOutcome(
  { consul, nodes }: Pick<Environment, "consul" | "nodes">,
  domains: Readonly<Record<string, readonly string[]>>,
): CheckOutcome {
  const now = domains[consul.domain] ?? [];
  if (now.length === 0) return passedOutcome("free: foundation sets it");
  const ours = nodes.map((node): string => node.tailnetAddress);
  if (now.every((resolver) => ours.includes(resolver))) return passedOutcome(now.join(", "));
  return failedOutcome(
    `the Consul domain's split DNS resolvers are ${now.join(", ")}, and the deploy would change them to ${ours.join(", ")}`,
    `In the admin console (DNS) remove the resolvers of ${consul.domain} if nobody needs them, or give this environment a Consul domain of its own (consul.domain)`,
  );
}
