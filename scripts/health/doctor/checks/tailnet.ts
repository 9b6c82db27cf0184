/** Checks of the tailnet: its devices as the control plane knows them, its policy, its split DNS. */
import { hasTailnet, type TailnetEnvironment } from "../../../../constructs/tailnet/policy";
import type { Environment } from "../../../../environments/schema";
import { TailscaleDenied, type TailnetDevice, type TailscaleClient } from "../../../systems/tailscale";
import type { Check } from "../check";
import { fail, inconclusive, pass, type Outcome } from "../../../command/outcome";
import type { DoctorContext } from "../context";
import { checkService } from "../../../systems/service-check";
import { allowsAllImplicitly, candidatePolicy } from "../policy-candidate";
import { expectedDevices, deviceOutcome, keyOutcome, tagOutcome } from "./devices";

const SERVICE = {
  public: true,
  name: "Tailscale's API",
  address: "https://api.tailscale.com",
  checkCommand: "curl -I https://api.tailscale.com",
};
const CREDENTIALS = "TAILSCALE_API_KEY, or TAILSCALE_OAUTH_CLIENT_ID and TAILSCALE_OAUTH_CLIENT_SECRET";
const GIVE_CREDENTIALS =
  "export TAILSCALE_API_KEY=<key of an administrator>, " +
  "or TAILSCALE_OAUTH_CLIENT_ID and TAILSCALE_OAUTH_CLIENT_SECRET of a client with the scopes devices:core:read, " +
  "policy_file:read and dns:read";

export function tailnetChecks(env: Environment): Check[] {
  if (!hasTailnet(env)) return [];
  const { controlServer } = env.tailnet;
  const service = controlServer
    ? { name: "headscale's API", address: controlServer, checkCommand: `curl -I ${controlServer}` }
    : SERVICE;
  const check = (
    id: string,
    title: string,
    run: (tailscale: TailscaleClient, context: DoctorContext) => Promise<Outcome>,
  ): Check => ({
    id: `tailnet.${id}`,
    target: "Tailnet",
    title,
    needs: [service.address, CREDENTIALS],
    run: (context) => checkService(service, () => withCredentials(context, run)),
  });
  const deviceCheck = (id: string, title: string, judge: (devices: readonly TailnetDevice[]) => Outcome): Check =>
    check(id, title, async (tailscale, context) => judge(await context.devices(tailscale)));
  return [
    ...expectedDevices(env).flatMap((expected) => {
      const { id, title, tag } = expected;
      return [
        deviceCheck(`${id}.device`, `${title} joined`, (devices) => deviceOutcome(expected, devices)),
        deviceCheck(`${id}.key`, `${title} key expiry`, (devices) => keyOutcome(expected, devices)),
        ...(tag ? [deviceCheck(`${id}.tag`, `${title} ${tag}`, (devices) => tagOutcome(expected, tag, devices))] : []),
      ];
    }),
    ...(env.vultr.enabled
      ? [deviceCheck("witness", "name of the witness", (devices) => witnessOutcome(env.witness.name, devices))]
      : []),
    // headscale's API neither tries a policy nor knows of split DNS.
    ...(controlServer
      ? []
      : [
          check("policy", "policy with the platform's rules in it", (tailscale) => policy(env, tailscale)),
          check("split-dns", `split DNS of ${env.consul.domain}`, async (tailscale) =>
            splitDnsOutcome(env, await tailscale.splitDns()),
          ),
        ]),
  ];
}

async function withCredentials(
  context: DoctorContext,
  run: (tailscale: TailscaleClient, context: DoctorContext) => Promise<Outcome>,
): Promise<Outcome> {
  if (!context.tailscale) return inconclusive("not looked at: no credentials of the tailnet are set", GIVE_CREDENTIALS);
  try {
    return await run(context.tailscale, context);
  } catch (error) {
    if (!(error instanceof TailscaleDenied)) throw error;
    return inconclusive(
      `${error.message}: the credentials have expired, lack a scope, or belong to another tailnet`,
      `${GIVE_CREDENTIALS}; tailnet.name in the environment file must be this tailnet's`,
    );
  }
}

/** Each machine that foundation makes has a name of its own, and the tailnet keeps the names of removed machines. */
export function witnessOutcome(name: string, devices: readonly TailnetDevice[]): Outcome {
  const found = devices.filter(
    ({ hostname }) => hostname === name || (hostname.startsWith(`${name}-`) && /-\d{14}$/.test(hostname)),
  );
  if (found.length === 0) return pass("not made yet");
  const seen = found.map((device) => `${device.name} (${device.addresses[0] ?? "no address"})`).join(", ");
  const ending = found.find((device) => !device.keyExpiryDisabled);
  if (ending)
    return fail(
      `${ending.name} is there, and its key ends at ${ending.expires ?? "a time that is not known"}: it is not what foundation makes`,
      "In the admin console (Machines) disable its key expiry, or remove it if it is no witness",
    );
  return pass(
    found.length === 1
      ? `${seen} has joined`
      : `${seen} have joined; those that are gone may be removed in the admin console`,
  );
}

async function policy(env: TailnetEnvironment, tailscale: TailscaleClient): Promise<Outcome> {
  const live = await tailscale.policy();
  if (allowsAllImplicitly(live))
    return fail(
      'has neither "grants" nor "acls", so every device reaches every other; the platform\'s grants would end that',
      'In the admin console (Access controls) add grants for what other devices need; if they need nothing, add "grants": []',
    );
  const faults = await tailscale.validatePolicy(candidatePolicy(env, live));
  return faults.length === 0
    ? pass("Tailscale accepts it, and all its tests hold")
    : fail(
        `Tailscale refuses it: ${faults.join("; ")}`,
        "In the admin console (Access controls) narrow rules that open the platform's tags, " +
          "and define the tags and groups that the environment names (tailnet.consulTag, vaultTag, exitNodeTag, userGroup)",
      );
}

/** Foundation sets the domain's resolvers, and would overwrite another owner's. */
export function splitDnsOutcome(
  { consul, nodes }: Pick<Environment, "consul" | "nodes">,
  domains: Readonly<Record<string, readonly string[]>>,
): Outcome {
  const now = domains[consul.domain] ?? [];
  if (now.length === 0) return pass("free: foundation sets it");
  const ours = nodes.map((node): string => node.tailnetAddress);
  if (now.every((resolver) => ours.includes(resolver))) return pass(now.join(", "));
  return fail(
    `is asked of ${now.join(", ")} now, and the deploy would change it to ${ours.join(", ")}`,
    `In the admin console (DNS) remove the resolvers of ${consul.domain} if nobody needs them, or give this environment a Consul domain of its own (consul.domain)`,
  );
}
