/** Finds the operator's Nomad agent settings that change when the platform takes over (adopts) the cluster. */
import { REDACTED_SETTING_VALUE, SETTING_OVERRIDES } from "../../../constructs/cluster/adopt/settings";
import type { ClusterNode } from "../../../constructs/cluster/node";
import { nomadAgentConfig, nomadAgentSecrets } from "../../../constructs/cluster/nomad-agent";
import type { Environment } from "../../../environments/schema";

/** A Nomad setting's dotted path and value, as the shell function `list_config` prints them. */
type NomadAgentSetting = readonly [path: string, value: string];

export interface ReplacedNomadAgentSetting {
  readonly path: string;
  readonly from: string;
  /** The value after the adoption. Empty if Nomad's default applies. */
  readonly to: string;
  readonly reason?: string;
}

/** Values that Nomad treats as unset when it merges configuration files. */
const UNSET_VALUES: readonly string[] = ["", '""', "0", "[]", "null"];
/**
 * Matches settings inside a host_network or host_volume block, which a later block of the same name replaces entirely.
 */
const NAMED_BLOCK = /^client\.host_(network|volume)\.[^.]+\./;
const RESERVED_FIELDS: Readonly<Record<string, string>> = {
  "client.reserved.cpu": "cpuMhz",
  "client.reserved.memory": "memory",
  "client.reserved.disk": "disk",
};

export function findReplacedSettings(
  env: Environment,
  name: string,
  settings: readonly NomadAgentSetting[],
): ReplacedNomadAgentSetting[] {
  const platform = readPlatformSettings(env, name);
  return settings.flatMap(([path, from]): ReplacedNomadAgentSetting[] => {
    // Skip unset values, and `client.enabled = true`: the platform never disables an existing Nomad client.
    if (UNSET_VALUES.includes(from) || (path === "client.enabled" && from === "true")) return [];
    const reset = SETTING_OVERRIDES.find(({ match }) => match.test(`${path}=${from}`));
    const block = NAMED_BLOCK.exec(path)?.[0];
    const isDropped = block !== undefined && [...platform.keys()].some((own) => own.startsWith(block));
    const to = platform.get(path) ?? reset?.value.replace("remove", "") ?? (isDropped ? "" : from);
    const isSame = from === to || (path.startsWith("advertise.") && from.startsWith(`${to}:`));
    if (isSame && path !== "consul.token") return [];
    const isLowered = Object.hasOwn(RESERVED_FIELDS, path) && Number(to) < Number(from);
    const reason = isLowered
      ? `less is reserved for the host; to keep the reservation, raise this node's reserved.${RESERVED_FIELDS[path]}`
      : reset?.reason;
    return [{ path, from, to: UNSET_VALUES.includes(to) ? "" : to, reason }];
  });
}

export function formatReplacedSetting({ path, from, to, reason }: ReplacedNomadAgentSetting): string {
  const change = to === "" ? "is removed" : to === REDACTED_SETTING_VALUE ? "is replaced" : `becomes ${to}`;
  return `${path} = ${from} ${change}${reason ? `: ${reason}` : ""}`;
}

function readPlatformSettings(env: Environment, name: string): Map<string, string> {
  // The type cast lets the nodes omit their SSH settings, which the Nomad agent's configuration does not use.
  const nodes = [
    ...env.nodes.map((spec) => ({ role: "app", name: spec.name, address: spec.tailnetAddress, spec })),
    { role: "witness", name: env.witness.name, address: env.witness.tailnetAddress },
  ] as ClusterNode[];
  const node = nodes.find((one) => one.name === name)!;
  return new Map(
    [nomadAgentConfig(env, node, nodes), nomadAgentSecrets({ consulToken: REDACTED_SETTING_VALUE })].flatMap((file) =>
      flatten(file, ""),
    ),
  );
}

function flatten(value: unknown, path: string): NomadAgentSetting[] {
  if (value === undefined) return [];
  if (Array.isArray(value))
    return typeof value[0] === "object"
      ? value.flatMap((item) => flatten(item, path))
      : [[path, `[${value.join(",")}]`]];
  if (typeof value !== "object" || value === null) return [[path, String(value)]];
  return Object.entries(value).flatMap(([key, item]) => flatten(item, path ? `${path}.${key}` : key));
}
