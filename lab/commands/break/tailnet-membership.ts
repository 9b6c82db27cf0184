/** Scripts for the lab's headscale server that expire a machine's key or remove its tags, and revert both. */

/** Tailnet tag for machines that are not part of the platform. */
const NON_PLATFORM_TAG = "tag:outside";

const nodeIdLookupScript = (name: string): string =>
  `id=$(headscale nodes list --output json | jq -r '[.[] | select(.name == "${name}")] | max_by(.id | tonumber) | .id // empty')
[ -n "$id" ] || { echo "the tailnet has no machine named ${name}" >&2; exit 1; }`;

const headscaleScript = (name: string, ...lines: readonly string[]): string =>
  ["set -eu", nodeIdLookupScript(name), ...lines].join("\n");
const savedTagsPath = (name: string): string => `/run/tags-of-${name}`;

export const TAILNET_MEMBERSHIP_FAULT_SCRIPTS = {
  "expire-key": {
    break: (name: string) => headscaleScript(name, 'headscale nodes expire --identifier "$id" >/dev/null'),
    heal: (name: string) => headscaleScript(name, 'headscale nodes expire --identifier "$id" --disable >/dev/null'),
  },
  untag: {
    break: (name: string) =>
      headscaleScript(
        name,
        `[ -s ${savedTagsPath(name)} ] || headscale nodes list --output json | jq -r --arg id "$id" '.[] | ` +
          `select((.id | tostring) == $id) | .tags | join(",")' >${savedTagsPath(name)}`,
        `headscale nodes tag --identifier "$id" --tags ${NON_PLATFORM_TAG} >/dev/null`,
      ),
    heal: (name: string) =>
      headscaleScript(
        name,
        `[ -s ${savedTagsPath(name)} ] || exit 0`,
        `headscale nodes tag --identifier "$id" --tags "$(cat ${savedTagsPath(name)})" >/dev/null`,
        `rm ${savedTagsPath(name)}`,
      ),
  },
} as const;
export type TailnetMembershipFault = keyof typeof TAILNET_MEMBERSHIP_FAULT_SCRIPTS;
export const isTailnetMembershipFault = (fault: string): fault is TailnetMembershipFault =>
  Object.hasOwn(TAILNET_MEMBERSHIP_FAULT_SCRIPTS, fault);
