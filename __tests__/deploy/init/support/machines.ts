/**
 * Doubles of an operator's machines. Init's real scripts run in a local shell, with doubles of uname, ps, curl and
 * /proc/meminfo.
 * The answers are subsets of what Consul 1.21.4, Nomad 2.0.5 and Tailscale's ipnstate.Status give.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { DiscoverySources } from "../../../../scripts/deploy/init/discover";
import { MACOS_PATH } from "../../../migration/support/macos-tools";

export const TOKEN = "11111111-2222-3333-4444-555555555555";
export const CHECKSUM = "5a".repeat(32);

export interface Machine {
  name: string;
  address: string;
  architecture: string;
  memoryMib: number;
  keyTypes: string[];
  processes: string[];
  /** Responses by URL. Consul's /v1/agent/self needs TOKEN. */
  answers: Record<string, unknown>;
}

export const hostKey = (type: string, name: string): string => `${type} ${Buffer.from(type + name).toString("base64")}`;

export function consulAnswers(base: string, name: string, address: string, peers: string[], more: object = {}): object {
  return {
    [`${base}/v1/agent/self`]: {
      Config: { Datacenter: "home", NodeName: name, Server: peers.includes(address), Version: "1.20.6" },
      Member: { Addr: address },
      DebugConfig: {
        DNSDomain: "consul.",
        ACLsEnabled: true,
        ACLResolverSettings: { ACLDefaultPolicy: "deny" },
        HTTPSPort: -1,
        AutoEncryptAllowTLS: false,
        ...more,
      },
    },
    [`${base}/v1/status/peers`]: peers.map((peer) => `${peer}:8300`),
  };
}

export function nomadAnswers(version = "2.0.5", dataDir = "/opt/nomad/data"): object {
  return {
    "http://127.0.0.1:4646/v1/agent/self": {
      config: { Region: "eu", Datacenter: "home", DataDir: dataDir, NodeName: "", Version: { Version: version } },
    },
    "http://127.0.0.1:4646/v1/nodes": [
      { Name: "one", Address: "100.80.0.1" },
      { Name: "laptop.local", Address: "192.168.1.9" },
    ],
  };
}

/** Three Consul servers, which gossip on their LAN addresses, with Nomad; and the operator's laptop. */
export function existingMachines(): Machine[] {
  const peers = [1, 2, 3].map((n) => `192.168.1.${n}`);
  return ["one", "two", "three", "laptop"].map((name, i) => ({
    name,
    address: `100.80.0.${i + 1}`,
    architecture: "x86_64",
    memoryMib: 16_000,
    keyTypes: i < 3 ? ["ssh-ed25519", "ssh-rsa", "ecdsa-sha2-nistp256"] : ["ssh-ed25519"],
    processes: [],
    answers:
      i < 3 ? { ...consulAnswers("http://127.0.0.1:8500", `box-${name}`, peers[i], peers), ...nomadAnswers() } : {},
  }));
}

export function write(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text, { mode: 0o755 });
}

const CURL = String.raw`#!/bin/sh
config=$(cat); for url; do :; done
file=$(dirname "$0")/$(printf %s "$url" | tr -c 'a-z0-9' _)
[ -f "$file" ] || exit 7
case "$config $url" in
  *X-Consul-Token:\ ${TOKEN}*) ;;
  *X-Consul-Token*/self) printf 'Permission denied\n403'; exit 0 ;;
esac
cat "$file"; printf '\n200'
`;

/**
 * Returns init's data sources for these machines.
 * @param home the user's home folder on every machine
 * @param logins receives the name of each machine that is logged in to
 */
export function sourcesFor(machines: readonly Machine[], home: string, logins: string[]): DiscoverySources {
  const at = (host: string): Machine => machines.find(({ address }) => address === host)!;
  const peer = ({ name, address }: Machine): object => ({
    HostName: name,
    DNSName: `${name}.tail1234.ts.net.`,
    OS: name === "laptop" ? "macOS" : "linux",
    UserID: 7,
    TailscaleIPs: [address, "fd7a:115c:a1e0::1"],
    Online: true,
  });
  const status = {
    BackendState: "Running",
    Self: peer(machines[3]),
    Peer: Object.fromEntries(machines.filter((_, i) => i !== 3).map((one) => [`nodekey:${one.name}`, peer(one)])),
    User: { 7: { ID: 7, LoginName: "operator@gold.test" } },
  };
  return {
    tailscale: async ([command]) =>
      JSON.stringify(command === "status" ? status : { ControlURL: "https://controlplane.tailscale.com" }),
    keyScan: async ({ host }) =>
      [
        `# ${host}:22 SSH-2.0-OpenSSH_9.2`,
        ...at(host).keyTypes.map((type) => `${host} ${hostKey(type, at(host).name)}`),
      ].join("\n"),
    async script({ host }, script) {
      const { name, architecture, memoryMib, processes, answers } = at(host);
      logins.push(name);
      const bin = mkdtempSync(join(home, ".bin-"));
      write(join(bin, "curl"), CURL);
      write(join(bin, "uname"), `#!/bin/sh\nif [ "$1" = -s ]; then echo Linux; else echo ${architecture}; fi\n`);
      const listed = processes.map((line) => `echo "1 ${line}"`).join("\n");
      write(join(bin, "ps"), `#!/bin/sh\nif [ "$1" != -e ]; then echo 1; exit; fi\n${listed}\n`);
      for (const [url, answer] of Object.entries(answers))
        write(join(bin, url.replace(/[^a-z0-9]/g, "_")), JSON.stringify(answer));
      write(join(bin, "meminfo"), `MemTotal:       ${memoryMib * 1_024} kB\nMemFree:         1024 kB\n`);
      const input = script.replace("/proc/meminfo", `'${join(bin, "meminfo")}'`);
      const env = { HOME: home, PATH: `${bin}:${MACOS_PATH}` };
      return execFileSync("sh", ["-s"], { input, cwd: home, env, encoding: "utf8" }).split("\n");
    },
    download: async (url) =>
      ["amd64", "arm64"]
        .map((architecture) => `${CHECKSUM}  ${/(\w+_[\d.]+)_SHA256SUMS$/.exec(url)![1]}_linux_${architecture}.zip\r\n`)
        .join(""),
  };
}
