/**
 * Builds the shell commands that add the missing settings and tokens to the operator's Consul agent. Doctor prints them
 * and never runs them.
 */
import { CLUSTER_PORTS } from "../../../../contracts/services";
import { quoteIfNeeded, quoteShellWord, sh } from "../../../../contracts/shell";
import { consulCurlHint } from "../../../systems/consul/client";
import type { ConsulAgentProcess, InspectedConsulAgent, ConsulAgentTokenRole } from "./agent";
import { formatHcl, type ConsulAgentSettings } from "./settings";

const BIND_CAPABILITY = "CAP_NET_BIND_SERVICE";
const LOCAL_API = `http://127.0.0.1:${CLUSTER_PORTS.consulHttp}`;
/**
 * Command that waits until the restarted agent sees a leader. The next server may restart only after this one has
 * rejoined.
 */
const AWAIT_LEADER_COMMAND = `timeout 120 sh -c 'until ${consulCurlHint(LOCAL_API)} -sf --noproxy 127.0.0.1 | grep :; do sleep 1; done'`;
const OVERRIDING_FLAGS: Readonly<Record<string, string>> = {
  node_name: "node",
  "ports.http": "http-port",
  "ports.dns": "dns-port",
};

/** Returns the lines that are missing from the `[Service]` section of the agent's systemd unit. */
export function listMissingSystemdUnitSettings({
  leavesOnStop,
  mayBindDnsPort,
  mayGainCapability,
}: ConsulAgentProcess): string[] {
  return [
    ...(mayBindDnsPort ? [] : [`AmbientCapabilities=${BIND_CAPABILITY}`]),
    ...(mayBindDnsPort || mayGainCapability ? [] : [`CapabilityBoundingSet=${BIND_CAPABILITY}`]),
    ...(leavesOnStop ? ["ExecStop="] : []),
  ];
}

export function buildSettingsFixCommands(
  { config, process }: InspectedConsulAgent,
  settings: ConsulAgentSettings,
): string[] {
  const flags = Object.keys(settings).flatMap((path) =>
    process.flags.includes(OVERRIDING_FLAGS[path]) ? [`-${OVERRIDING_FLAGS[path]}`] : [],
  );
  const notes = [
    "node_name" in settings && `To keep the name ${config.NodeName}, rename the node in the environment file instead.`,
    // Advise restarting the other Consul servers after one is renamed. When the old name expires from the member list,
    // they forget its IP address, which the renamed server still uses.
    "node_name" in settings &&
      config.ServerMode &&
      "After renaming a server, wait until consul members no longer lists the old name, then restart the others in turn.",
    ("acl.enabled" in settings || "acl.default_policy" in settings) &&
      "With default deny, every other user of this Consul needs a token too (docs/guides/adopt.md#consul-on-the-same-machines).",
    "ports.dns" in settings && config.DNSPort > 0 && `Clients of DNS port ${config.DNSPort} must move to port 53.`,
    "ports.http" in settings &&
      config.HTTPPort > 0 &&
      `Clients of HTTP port ${config.HTTPPort} must move to port 8500.`,
    flags.length > 0 && `Remove ${flags.join(" and ")} from the agent's command line: flags override files.`,
  ];
  return [
    ...notes.filter((note) => note !== false).map((note) => `# ${note}`),
    ...(Object.keys(settings).length > 0 ? writeConfigCommands(process, formatHcl(settings)) : []),
    ...restartCommands(process),
  ];
}

/**
 * Returns commands that write a new Consul config file. Its name sorts last, so its settings override those in the
 * operator's files.
 */
function writeConfigCommands({ configDir, configFiles }: ConsulAgentProcess, hcl: readonly string[]): string[] {
  const dir = (configDir ?? "/etc/consul.d").replace(/\/+$/, "");
  const used = configFiles.map((file) => Number(/\/zz-gvfx-(\d+)\.hcl$/.exec(file)?.[1] ?? 0));
  const file = `${dir}/zz-gvfx-${Math.max(0, ...used) + 1}.hcl`;
  return [
    ...(configDir ? [] : [`# Add -config-file=${file} to the end of the agent's command line.`]),
    `sudo install -D -m 0644 /dev/stdin ${quoteShellWord(file)} <<'EOF'`,
    ...hcl,
    "EOF",
  ];
}

function restartCommands(process: ConsulAgentProcess): string[] {
  const { unit, mayBindDnsPort, executable } = process;
  if (!unit)
    return [
      ...(mayBindDnsPort ? [] : [`sudo setcap ${BIND_CAPABILITY}=+ep ${quoteShellWord(executable)}`]),
      "# Restart the agent.",
    ];
  const lines = listMissingSystemdUnitSettings(process);
  const folder = `/etc/systemd/system/${unit}.d`;
  const dropIn = [
    sh`sudo mkdir -p ${folder}`,
    `sudo tee -a ${quoteIfNeeded(folder)}/zz-gvfx.conf >/dev/null <<'EOF'`,
    "[Service]",
    ...lines,
    "EOF",
    "sudo systemctl daemon-reload",
  ];
  return [...(lines.length > 0 ? dropIn : []), sh`sudo systemctl restart ${unit}`, AWAIT_LEADER_COMMAND];
}

/** Returns commands that create and store the agent's tokens without printing their secrets. */
export function buildTokenSetupCommands(name: string, roles: readonly ConsulAgentTokenRole[]): string[] {
  const policies = { agent: `-templated-policy builtin/node -var name:${name}`, dns: "-templated-policy builtin/dns" };
  return [
    `export CONSUL_HTTP_ADDR=${LOCAL_API}`,
    ...roles.flatMap((role) => [
      `secret=$(consul acl token create -description '${role} token of ${name}' ${policies[role]} | awk '/^SecretID:/ { print $2 }')`,
      // `:?` aborts the command if the secret is empty, which would otherwise clear the agent's token.
      `consul acl set-agent-token ${role} "\${secret:?}"`,
    ]),
  ];
}
