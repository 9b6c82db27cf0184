/** Converts the probe script's output to typed node facts. */
import type { X509Certificate } from "node:crypto";
import { parseCertificates } from "../../../systems/certificate";
import { z } from "zod";
import { selectMostReportedIpAddress } from "../../../systems/public-address";
import type { ClockOffset } from "../../../systems/http";
import { parseJson } from "../../../command/json";
import { parseIptables } from "../firewall/iptables";
import { parseNftables } from "../firewall/nftables";
import type { BaseChain } from "../firewall/rules";
import type {
  DiskFacts,
  DockerFacts,
  FileFacts,
  ListeningSocket,
  NodeFacts,
  PortGuardFacts,
  ConnectionAttemptResult,
  TailscaleFacts,
} from "./facts";
import { parseDockerConfig, type CredentialHelperState } from "./docker-config";
import { ParsedProbeOutput } from "./lines";

/** Parses the probe's output lines. @throws IncompleteProbeOutput if the script did not finish */
export function parseProbedNodeFacts(lines: readonly string[], clock: ClockOffset | undefined): NodeFacts {
  const facts = new ParsedProbeOutput(lines);
  const { all, one, parts } = facts;
  const seen = one("network") === "known";
  const owner = {
    name: one("owner") || undefined,
    cas: parseProbedPem(one("owner_ca")),
    release: one("release") ?? "",
  };

  return {
    clock,
    system: one("system") ?? "",
    architecture: one("architecture") ?? "",
    cpuFlags: one("cpu_flags")?.split(" ").filter(Boolean),
    memoryMib: Math.floor(Number(one("memory")) / 1_024) || undefined,
    login: one("login") ?? "",
    root: one("root") === "yes",
    synchronized: { yes: true, no: false }[one("synchronized") ?? ""],
    missingTools: parts("tool")
      .filter(([, there]) => there === "no")
      .map(([tool]) => tool),
    addresses: parts("address").map(([address]) => address),
    interfaces: new Map(parts("address").map(([address, name]) => [address, name])),
    uplink: one("uplink"),
    firewall: firewallFacts(facts),
    portGuard: parts("port_guard").map(([state, detail]) => ({ state, detail }) as PortGuardFacts)[0],
    programs: Object.fromEntries(
      parts("program").map(([name, text]) => [name, /v?(\d+\.\d+\.\d+)/.exec(text ?? "")?.[1]]),
    ),
    docker: dockerFacts(facts),
    dockerRoot: one("docker_root") || undefined,
    tailscale: tailscaleFacts(one("tailscale"), one("tailscale_status"), one("tailscale_ssh") === "yes"),
    listeners: one("listening") === "known" ? all("listener").flatMap((line) => parseListener(line)) : undefined,
    marked: one("marked") === "yes",
    foreign: one("ownership") === "known" ? [...new Set(all("foreign"))] : undefined,
    ...((owner.name !== undefined || owner.cas.length > 0) && { owner }),
    files: new Map(parts("file").map(([path, ...facts]) => [path, fileFacts(facts)])),
    certificates: new Map(parts("certificate").map(([path, pem]) => [path, parseProbedPem(pem)])),
    gossipKeyBytes: one("gossip_key_bytes") === undefined ? undefined : Number(one("gossip_key_bytes")),
    dockerConfig: parseDockerConfig(facts),
    credentialHelpers: new Map(
      parts("credential_helper").map(([name, state]) => [name, state as CredentialHelperState]),
    ),
    reach: seen
      ? new Map(parts("reach").map(([host, port, state]) => [`${host}:${port}`, state as ConnectionAttemptResult]))
      : undefined,
    recursors: seen
      ? new Map(
          parts("recursor").map(([address, bytes]) => [address, (bytes ?? "").split(" ").filter(Boolean).map(Number)]),
        )
      : undefined,
    publicAddress: selectMostReportedIpAddress(all("public_address")),
    disks: parts("disk").flatMap(([path, existing, blocks, inodes]) => diskFacts(path, existing, blocks, inodes)),
    syncs: new Map(
      parts("sync").map(([path, folder, times]) => [
        path,
        {
          folder,
          seconds: (times ?? "")
            .split(" ")
            .filter((t) => /^[\d.e-]+$/.test(t))
            .map(Number),
        },
      ]),
    ),
  };
}

function firewallFacts({ all, one }: ParsedProbeOutput): BaseChain[] | undefined {
  const ruleset = one("nftables");
  const nftables = ruleset === undefined ? [] : parseNftables(parseJson(ruleset));
  if (one("firewall") !== "known" || !nftables) return undefined;
  const iptables = parseIptables(all("iptables"));
  // For a chain that both nft and iptables-save report, use the latter: nft cannot decode iptables extensions.
  const native = nftables.filter(({ name }) => !iptables.some((chain) => name === `ip filter ${chain.name}`));
  return [...parseIptables(all("iptables_legacy")), ...iptables, ...native];
}

function dockerFacts({ one, parts }: ParsedProbeOutput): DockerFacts | undefined {
  const [state, text = ""] = parts("docker")[0] ?? [];
  if (state === undefined) return undefined;
  if (state === "absent") return { state };
  if (state === "silent") return { state, complaint: text };
  return {
    state: "answers",
    version: text,
    insecureRegistries: insecureRegistries(one("docker_registries")),
    ...(one("docker_snap") === "yes" && { isSnap: true }),
    ...(one("containerd_store") === "yes" && { usesContainerdStore: true }),
  };
}

const registriesSchema = z.object({
  IndexConfigs: z.record(z.string(), z.object({ Secure: z.boolean() })).nullish(),
  InsecureRegistryCIDRs: z.array(z.string()).nullish(),
});

/** Returns the registry names and CIDR ranges for which Docker allows plain HTTP, from the output of `docker info`. */
function insecureRegistries(text: string | undefined): string[] {
  const { IndexConfigs, InsecureRegistryCIDRs } = registriesSchema.catch({}).parse(parseJson(text ?? ""));
  return [
    ...Object.entries(IndexConfigs ?? {})
      .filter(([, { Secure }]) => !Secure)
      .map(([name]) => name),
    ...(InsecureRegistryCIDRs ?? []),
  ];
}

const statusSchema = z.object({
  Version: z.string().optional(),
  Self: z.object({
    DNSName: z.string(),
    TailscaleIPs: z.array(z.string()).nullish(),
    KeyExpiry: z.string().optional(),
    Online: z.boolean().optional(),
  }),
});

function tailscaleFacts(
  version: string | undefined,
  status: string | undefined,
  ssh: boolean,
): TailscaleFacts | undefined {
  if (version === undefined || version === "absent") return undefined;
  const parsed = statusSchema.safeParse(parseJson(status ?? ""));
  if (!parsed.success) return { version, self: undefined };
  const { DNSName, TailscaleIPs, KeyExpiry, Online } = parsed.data.Self;
  return {
    // The daemon may be older than the installed CLI.
    version: parsed.data.Version?.split("-")[0] || version,
    ...(ssh ? { ssh } : {}),
    self: {
      name: DNSName.replace(/\.$/, ""),
      addresses: TailscaleIPs ?? [],
      keyExpiry: KeyExpiry === undefined ? undefined : new Date(KeyExpiry),
      online: Online ?? false,
    },
  };
}

/** Parses a line of `ss -lntup`: protocol, state, two queue sizes, local address, peer, users. */
function parseListener(line: string): ListeningSocket[] {
  const match = /^(tcp|udp) \S+ \d+ \d+ (\S+):(\d+) \S+(?: users:\(\("([^"]+)"(?:,pid=(\d+))?)?/.exec(line);
  if (!match) return [];
  const [, protocol, address, port, program, pid] = match;
  // `*` covers IPv4 and IPv6, as does `::` in older versions of ss. `[::]` is IPv6 only.
  const all = ["*", "0.0.0.0", "::"].includes(address);
  return [
    {
      protocol: protocol as ListeningSocket["protocol"],
      address: all ? "*" : address.replace(/%.*$/, ""),
      port: Number(port),
      program,
      ...(pid ? { pid: Number(pid) } : {}),
    },
  ];
}

function fileFacts([state, owner, kind, size]: readonly string[]): FileFacts {
  if (state === "absent") return { state };
  if (state === "hidden") return { state };
  return {
    state: "present",
    mode: Number.parseInt(state, 8),
    owner: owner ?? "",
    isFolder: kind === "directory",
    size: Number(size),
  };
}

/** Parses PEM in which the probe has replaced each line break with "~". */
const parseProbedPem = (text = ""): X509Certificate[] => parseCertificates(text.replaceAll("~", "\n"));

/** Parses one line each of `df -Pk` and `df -Pi`: device, total, used, available, percentage, mount point. */
function diskFacts(path: string, existing: string, blocks = "", inodes = ""): DiskFacts[] {
  const [device, , used, available] = blocks.split(" ");
  const mount = blocks.split(" ").slice(5).join(" ");
  if (!Number.isFinite(Number(available)) || !mount) return [];
  const [, totalInodes, , freeInodes] = inodes.split(" ").map(Number);
  return [
    {
      path,
      existing,
      filesystem: `${device} on ${mount}`,
      freeBytes: Number(available) * 1024,
      usedBytes: Number(used) * 1024,
      freeInodes: totalInodes > 0 ? freeInodes / totalInodes : undefined,
    },
  ];
}
