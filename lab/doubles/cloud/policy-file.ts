/**
 * Parses a Tailscale policy file (JSON with comments and trailing commas) and runs the ACL tests in it, as Tailscale
 * does on every update.
 */
import stripJsonComments from "strip-json-comments";

interface Grant {
  readonly src: readonly string[];
  readonly dst: readonly string[];
  readonly ip?: readonly string[];
}
interface PolicyTest {
  readonly src: string;
  readonly proto?: string;
  readonly accept?: readonly string[];
  readonly deny?: readonly string[];
}
interface TailnetPolicyFile {
  readonly grants?: readonly Grant[];
  readonly tests?: readonly PolicyTest[];
  readonly tagOwners?: Readonly<Record<string, unknown>>;
}

/**
 * Parses JSON with comments and trailing commas (HuJSON). Known keys are case-insensitive.
 * @throws SyntaxError for any other input
 */
export function parsePolicy(text: string): TailnetPolicyFile {
  return JSON.parse(stripJsonComments(text, { trailingCommas: true }), (_key, value: unknown) =>
    typeof value === "object" && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).map(([key, item]) => [normalizeKeyCase(key), item]))
      : value,
  ) as TailnetPolicyFile;
}

const POLICY_KEYS = ["grants", "tests", "tagOwners", "src", "dst", "ip", "proto", "accept", "deny"];
const normalizeKeyCase = (key: string): string =>
  POLICY_KEYS.find((known) => known.toLowerCase() === key.toLowerCase()) ?? key;

/** A failed ACL test of a Tailscale policy file, in the format of Tailscale's API response. */
interface FailedAclTest {
  readonly user: string;
  readonly errors: readonly string[];
}

/**
 * Returns the ACL tests of a Tailscale policy file that its grants do not satisfy. Groups and tags are compared by
 * name.
 */
export function findFailedAclTests({ grants = [], tests = [] }: TailnetPolicyFile): FailedAclTest[] {
  return tests.flatMap(({ src, proto = "tcp", accept = [], deny = [] }) => {
    const reaches = (target: string): boolean => {
      const [, host, port] = /^(.*):(\d+)$/.exec(target) ?? [];
      return grants.some(
        (grant) =>
          matchesName(grant.src, src) &&
          matchesName(grant.dst, host) &&
          (grant.ip ?? []).some((entry) => allowsPort(entry, proto, Number(port))),
      );
    };
    const errors = [
      ...accept.filter((target) => !reaches(target)).map((target) => `address "${target}": want: Accept, got: Drop`),
      ...deny.filter(reaches).map((target) => `address "${target}": want: Drop, got: Accept`),
    ];
    return errors.length > 0 ? [{ user: src, errors }] : [];
  });
}

const matchesName = (names: readonly string[], name: string): boolean => names.includes(name) || names.includes("*");

function allowsPort(entry: string, proto: string, port: number): boolean {
  if (entry === "*") return true;
  const [, entryProto, low, high] = /^(?:(\w+):)?(\d+)(?:-(\d+))?$/.exec(entry) ?? [];
  return (entryProto ?? proto) === proto && Number(low) <= port && port <= Number(high ?? low);
}
