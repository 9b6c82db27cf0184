/** Lists the connections that the access drill attempts, and whether the tailnet policy grants each. */
import { CLUSTER_PORTS } from "../../../contracts/services";
import type { TailnetMachineIdentity } from "../../../constructs/tailnet/parties";
import { mayReach } from "../../../constructs/tailnet/may-reach";
import type { TailnetPolicy } from "../../../constructs/tailnet/policy-types";

export interface ConnectionAttempt {
  readonly to: TailnetMachineIdentity;
  readonly port: number;
  readonly granted: boolean;
}

/** A port that no grant of the tailnet policy names. Testing it stands in for testing all such ports. */
const UNLISTED_PORT = 9;

/** Returns the TCP ports to test: each one that a grant names (both ends of a range), SSH, and one unlisted port. */
export function listTailnetPortsToTest({ grants }: Pick<TailnetPolicy, "grants">): number[] {
  const named = grants.flatMap(({ ip }) =>
    ip.flatMap((entry) => /^tcp:(\d+)(?:-(\d+))?$/.exec(entry)?.slice(1) ?? []).flatMap((port) => port ?? []),
  );
  return [...new Set([...named.map(Number), CLUSTER_PORTS.ssh, UNLISTED_PORT])].sort((a, b) => a - b);
}

/**
 * Lists the connections to attempt from one machine, limited to those that the platform's tailnet policy governs. No
 * port of an untagged (user-owned) machine is expected to be blocked, because the operator's own tailnet rules also
 * apply to it.
 * @param machines the environment's machines; traffic between two machines without a platform tag is not tested
 * @param people Tailscale user groups whose grants may also apply to a machine that is logged in as a user
 */
export function planConnectionAttempts(
  policy: Pick<TailnetPolicy, "grants" | "ownedTags" | "sharedTags">,
  from: TailnetMachineIdentity,
  machines: readonly TailnetMachineIdentity[],
  people: readonly string[] = [],
): ConnectionAttempt[] {
  const tags = [...policy.ownedTags, ...policy.sharedTags];
  const isOurs = ({ known }: TailnetMachineIdentity): boolean => known.some((tag) => tags.includes(tag));
  const isPeer = machines.some(({ address }) => address === from.address) && !isOurs(from);
  const reaches = (sources: readonly string[], to: TailnetMachineIdentity, port: number): boolean =>
    sources.some((src) => [...to.known, to.address].some((dst) => mayReach(policy, src, dst, "tcp", port)));
  const isUndecided = ({ to, port, granted }: ConnectionAttempt): boolean =>
    !granted && Boolean(to.keepsIdentity || (from.keepsIdentity && reaches(people, to, port)));
  return machines
    .filter((to) => to.address !== from.address && (isOurs(to) || !isPeer))
    .flatMap((to) =>
      listTailnetPortsToTest(policy).map((port) => ({
        to,
        port,
        granted: reaches([...from.known, from.address], to, port),
      })),
    )
    .filter((attempt) => !isUndecided(attempt));
}

/**
 * If `host` represents the local machine, and that machine belongs to the environment (for example as the legacy host),
 * returns `host` with that machine's tailnet address and identity. Otherwise returns it unchanged.
 */
export function identifyLocalHost<T extends TailnetMachineIdentity>(
  host: T,
  machines: readonly TailnetMachineIdentity[],
  ownAddresses: readonly string[],
): T {
  const same = host.address === "" ? machines.find(({ address }) => ownAddresses.includes(address)) : undefined;
  if (!same) return host;
  // Tailscale removes a machine's user identity when it is tagged, so the user's groups no longer apply to it.
  return { ...host, address: same.address, known: same.keepsIdentity ? [...host.known, ...same.known] : same.known };
}
