/** What is tried, and what the policy says of it. */
import { CLUSTER_PORTS } from "../../../contracts/services";
import type { Party } from "../../../constructs/tailnet/parties";
import { mayReach } from "../../../constructs/tailnet/may-reach";
import type { TailnetPolicy } from "../../../constructs/tailnet/policy";

export interface Attempt {
  readonly to: Party;
  readonly port: number;
  readonly granted: boolean;
}

/** One port that no grant names stands for all others. */
const ANY_OTHER = 9;

/** Every TCP port that any grant names, of ranges both ends, and those of SSH and of what listens nowhere. */
export function triedPorts({ grants }: Pick<TailnetPolicy, "grants">): number[] {
  const named = grants.flatMap(({ ip }) =>
    ip.flatMap((entry) => /^tcp:(\d+)(?:-(\d+))?$/.exec(entry)?.slice(1) ?? []).flatMap((port) => port ?? []),
  );
  return [...new Set([...named.map(Number), CLUSTER_PORTS.ssh, ANY_OTHER])].sort((a, b) => a - b);
}

/**
 * Only what the platform's policy decides is tried: a machine that keeps its own identity is also subject to the
 * operator's rules, so nothing counts as denied on it.
 * @param machines of the environment; what others' machines say to each other is others' business
 * @param people groups whose access a machine with its own identity may have as well
 */
export function attemptsOf(
  policy: Pick<TailnetPolicy, "grants" | "ownedTags" | "sharedTags">,
  from: Party,
  machines: readonly Party[],
  people: readonly string[] = [],
): Attempt[] {
  const tags = [...policy.ownedTags, ...policy.sharedTags];
  const isOurs = ({ known }: Party): boolean => known.some((tag) => tags.includes(tag));
  const isPeer = machines.some(({ address }) => address === from.address) && !isOurs(from);
  const reaches = (sources: readonly string[], to: Party, port: number): boolean =>
    sources.some((src) => [...to.known, to.address].some((dst) => mayReach(policy, src, dst, "tcp", port)));
  const isUndecided = ({ to, port, granted }: Attempt): boolean =>
    !granted && Boolean(to.keepsIdentity || (from.keepsIdentity && reaches(people, to, port)));
  return machines
    .filter((to) => to.address !== from.address && (isOurs(to) || !isPeer))
    .flatMap((to) =>
      triedPorts(policy).map((port) => ({ to, port, granted: reaches([...from.known, from.address], to, port) })),
    )
    .filter((attempt) => !isUndecided(attempt));
}

/** A probe host without an address is this machine, which may be one of the environment's, such as the legacy host. */
export function identified<T extends Party>(host: T, machines: readonly Party[], ownAddresses: readonly string[]): T {
  const same = host.address === "" ? machines.find(({ address }) => ownAddresses.includes(address)) : undefined;
  if (!same) return host;
  // A tagged machine has lost its user's groups.
  return { ...host, address: same.address, known: same.keepsIdentity ? [...host.known, ...same.known] : same.known };
}
