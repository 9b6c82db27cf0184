/**
 * The pinned versions of Nomad, Consul and Tailscale, the oldest trusted ones, and the upgrades that HashiCorp supports.
 * Defaults and tests derive from this file. A Dockerfile or a workflow cannot import it, so a test compares
 * their copies with it.
 */
import type { SemVer } from "semver";
import coerce from "semver/functions/coerce.js";

/** Versions that the platform is tested with. Each is the default of its field in the environment's `versions`. */
export const PINNED_VERSIONS = {
  nomad: "2.1.1",
  consul: "2.1.1",
  tailscale: "1.102.5",
} as const;

export type PinnedProgram = keyof typeof PINNED_VERSIONS;

/** Official images of the pinned versions, from which tests take their programs. */
export const PINNED_IMAGES: Readonly<Record<PinnedProgram, string>> = {
  nomad: `hashicorp/nomad:${PINNED_VERSIONS.nomad}`,
  consul: `hashicorp/consul:${PINNED_VERSIONS.consul}`,
  tailscale: `tailscale/tailscale:v${PINNED_VERSIONS.tailscale}`,
};

/** The programs that foundation installs from HashiCorp's release archives. */
export const AGENT_PROGRAMS = ["nomad", "consul"] as const;
export type AgentProgram = (typeof AGENT_PROGRAMS)[number];

export const PROGRAM_TITLES: Readonly<Record<PinnedProgram, string>> = {
  nomad: "Nomad",
  consul: "Consul",
  tailscale: "Tailscale",
};

export const UPGRADE_RUNBOOK = "docs/runbooks/upgrade-nomad-consul.md";

/** The defaults up to release 1.3.0. A checksum that an environment file gives without a version belongs to these. */
export const FORMER_DEFAULT_VERSIONS: Readonly<Record<AgentProgram, string>> = { nomad: "2.0.5", consul: "1.21.4" };

/**
 * The faults that make a version untrusted, oldest first. Each reason completes "it …". The last `fixedIn` of a program
 * is its oldest trusted version.
 */
export const KNOWN_FAULTS: Readonly<
  Record<PinnedProgram, readonly { readonly fixedIn: string; readonly reason: string }[]>
> = {
  nomad: [
    {
      fixedIn: "2.0.7",
      reason:
        "can leave a gateway on its old version after a failed deployment, cut an image pull after five minutes, " +
        "and keep a node down after a long outage",
    },
    { fixedIn: "2.1.1", reason: "lacks the security fixes of October 2026 for task directories and namespaces" },
  ],
  consul: [
    { fixedIn: "1.21.5", reason: "allows an authentication bypass and KV path traversal" },
    { fixedIn: "2.0.4", reason: "lets a caller without a token exhaust its memory" },
  ],
  tailscale: [{ fixedIn: "1.98.9", reason: "can give an unprivileged Tailscale SSH login a root shell (TS-2026-009)" }],
};

/** Describes why a version is not trusted; undefined if it is. */
export function describeUntrustedVersion(program: PinnedProgram, version: string): string | undefined {
  const faults = KNOWN_FAULTS[program].filter(({ fixedIn }) => compareVersions(version, fixedIn) < 0);
  if (faults.length === 0) return undefined;
  const reasons = faults.map(({ reason }) => `It ${reason}`).join(". ");
  return `${PROGRAM_TITLES[program]} ${version} is older than ${faults.at(-1)!.fixedIn}, the oldest trusted version. ${reasons}`;
}

/**
 * Returns a negative number if `a` is older than `b`, a positive one if newer, and 0 if equal. Ignores pre-release
 * suffixes.
 */
export function compareVersions(a: string, b: string): number {
  return parseVersion(a).compare(parseVersion(b));
}

/** Also reads "v1.11" and Docker's "20.10.05". Text without a number counts as older than every release. */
function parseVersion(version: string): SemVer {
  return coerce(version, { loose: true }) ?? coerce("0")!;
}

/**
 * Most release lines, such as 1.22 or 2.0, that one upgrade may advance, and by which a Consul agent may trail its
 * servers. The upgrade guides of Nomad and Consul both state this limit.
 */
export const MAX_LINES_PER_UPGRADE = 2;

/** The last community release of each line that has ended. An upgrade that needs several steps stops at these. */
const FINAL_RELEASES: Readonly<Record<AgentProgram, readonly string[]>> = {
  nomad: ["1.10.5", "1.11.3", "2.0.7"],
  consul: ["1.19.2", "1.20.6", "1.21.5", "1.22.7", "2.0.4"],
};

/** Number of 1.x lines: Nomad 2.0 follows 1.11, and Consul 2.0 follows 1.22. */
const LINES_BEFORE_V2: Readonly<Record<AgentProgram, number>> = { nomad: 12, consul: 23 };
/** Distance to an unknown major version, which no upgrade is assumed to reach. */
const LINES_PER_UNKNOWN_MAJOR = 100;

function lineNumber(program: AgentProgram, version: string): number {
  const { major, minor } = parseVersion(version);
  return major === 1 ? minor : LINES_BEFORE_V2[program] + (major - 2) * LINES_PER_UNKNOWN_MAJOR + minor;
}

/** Returns by how many release lines `to` is ahead of `from`. Negative if it is behind. */
export function countLinesBetween(program: AgentProgram, from: string, to: string): number {
  return lineNumber(program, to) - lineNumber(program, from);
}

/** Returns the oldest version that upgrades to `version` in one step. */
export function oldestUpgradableVersion(program: AgentProgram, version: string): string {
  const { major, minor } = parseVersion(version);
  const line = minor - MAX_LINES_PER_UPGRADE;
  return major === 2 && line < 0 ? `1.${LINES_BEFORE_V2[program] + line}.0` : `${major}.${Math.max(line, 0)}.0`;
}

/**
 * Returns the versions to install in turn for an upgrade from `from` to `to`, which is the last. If `from` is too old
 * for every known release, the first step is still too large.
 */
export function listUpgradeSteps(program: AgentProgram, from: string, to: string): string[] {
  if (countLinesBetween(program, from, to) <= MAX_LINES_PER_UPGRADE) return [to];
  const between = FINAL_RELEASES[program].filter(
    (release) => countLinesBetween(program, from, release) > 0 && countLinesBetween(program, release, to) > 0,
  );
  const next =
    between.findLast((release) => countLinesBetween(program, from, release) <= MAX_LINES_PER_UPGRADE) ?? between[0];
  return next ? [next, ...listUpgradeSteps(program, next, to)] : [to];
}
