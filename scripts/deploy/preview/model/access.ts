/** The preview's model of the tailnet policy: who may reach which devices and ports. */
import { hasTailnet, tailnetPolicy } from "../../../../constructs/tailnet/policy";
import type { Environment } from "../../../../environments/schema";

export type TailnetAccessModel =
  | {
      readonly enabled: true;
      readonly tailnet: string;
      readonly grants: readonly TailnetGrantModel[];
      /** Number of Tailscale ACL tests in the policy. Tailscale evaluates them on every policy change. */
      readonly tests: number;
      readonly devices: readonly { readonly name: string; readonly tags: readonly string[] }[];
      readonly groups: readonly { readonly name: string; readonly members: readonly string[] }[];
    }
  | { readonly enabled: false; readonly reason: string };

interface TailnetGrantModel {
  readonly from: readonly string[];
  readonly to: readonly string[];
  readonly ports: string;
  readonly via: readonly string[];
  readonly purpose: string;
}

export function buildTailnetAccessModel(env: Environment): TailnetAccessModel {
  if (!hasTailnet(env)) return { enabled: false, reason: env.tailnet.enabled ? "" : env.tailnet.reason };
  const policy = tailnetPolicy(env);
  return {
    enabled: true,
    tailnet: env.tailnet.name,
    grants: policy.grants.map(({ src, dst, ip, via, purpose }) => ({
      from: src,
      to: dst,
      ports: formatPortsByProtocol(ip),
      via: via ?? [],
      purpose,
    })),
    tests: policy.tests.length,
    devices: policy.devices,
    groups: Object.entries(policy.groups).map(([name, members]) => ({ name, members })),
  };
}

/** Groups ports by protocol: ["tcp:3000", "tcp:8787", "tcp:53", "udp:53"] becomes "tcp 3000 8787 53, udp 53". */
function formatPortsByProtocol(ip: readonly string[]): string {
  const byProtocol = new Map<string, string[]>();
  for (const entry of ip) {
    const [protocol, port] = entry.includes(":") ? entry.split(":") : ["", entry === "*" ? "every port" : entry];
    byProtocol.set(protocol, [...(byProtocol.get(protocol) ?? []), port]);
  }
  return [...byProtocol].map(([protocol, ports]) => [protocol, ...ports].filter(Boolean).join(" ")).join(", ");
}
