/** Scripts for the lab's headscale server that expire a machine's key or remove its tags, and revert both. */

/** Tailnet tag for machines that are not part of the platform. */
const STRANGER = "tag:outside";

const idOf = (name: string): string =>
  `id=$(headscale nodes list --output json | jq -r '[.[] | select(.name == "${name}")] | max_by(.id | tonumber) | .id // empty')
[ -n "$id" ] || { echo "the tailnet has no machine named ${name}" >&2; exit 1; }`;

const script = (name: string, ...lines: readonly string[]): string => ["set -eu", idOf(name), ...lines].join("\n");
const saved = (name: string): string => `/run/tags-of-${name}`;

export const MEMBERSHIP = {
  "expire-key": {
    break: (name: string) => script(name, 'headscale nodes expire --identifier "$id" >/dev/null'),
    heal: (name: string) => script(name, 'headscale nodes expire --identifier "$id" --disable >/dev/null'),
  },
  untag: {
    break: (name: string) =>
      script(
        name,
        `[ -s ${saved(name)} ] || headscale nodes list --output json | jq -r --arg id "$id" '.[] | select((.id | tostring) == $id) | .tags | join(",")' >${saved(name)}`,
        `headscale nodes tag --identifier "$id" --tags ${STRANGER} >/dev/null`,
      ),
    heal: (name: string) =>
      script(
        name,
        `[ -s ${saved(name)} ] || exit 0`,
        `headscale nodes tag --identifier "$id" --tags "$(cat ${saved(name)})" >/dev/null`,
        `rm ${saved(name)}`,
      ),
  },
} as const;
export type MembershipFault = keyof typeof MEMBERSHIP;
export const isMembership = (fault: string): fault is MembershipFault => Object.hasOwn(MEMBERSHIP, fault);
