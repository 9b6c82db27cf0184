/** Reads a node's architecture and its Consul and Nomad agents over SSH. The script writes nothing. */
import { z } from "zod";
import { ROLLOUT_STATE_DIR } from "../../constructs/cluster/paths";
import { loadShellScript } from "../../constructs/shell-script";
import { CLUSTER_PORTS } from "../../contracts/services";
import { quoteShellWord } from "../../contracts/shell";
import { REGISTRY_CREDENTIALS_FILE } from "../../environments/schema/defaults";
import { UserError } from "../command/errors";
import type { ProcessEnvVariables } from "../command/io";
import { parseJson } from "../command/json";
import { readBooleanVariable } from "./client-variables";

const consulSelfSchema = z.object({
  Config: z.object({ NodeName: z.string(), Datacenter: z.string(), Server: z.boolean(), Version: z.string() }),
  Member: z.object({ Addr: z.string() }),
  DebugConfig: z.object({
    DNSDomain: z.string(),
    ACLsEnabled: z.boolean(),
    ACLResolverSettings: z.object({ ACLDefaultPolicy: z.string() }),
    HTTPSPort: z.number(),
    AutoEncryptAllowTLS: z.boolean(),
  }),
});
const nomadSelfSchema = z.object({
  config: z.object({
    Region: z.string(),
    Datacenter: z.string(),
    DataDir: z.string(),
    NodeName: z.string(),
    Version: z.object({ Version: z.string() }),
    Client: z
      .object({ Reserved: z.object({ CPU: z.number(), MemoryMB: z.number(), DiskMB: z.number() }).nullish() })
      .nullish(),
  }),
});
const nomadClientsSchema = z.array(z.object({ Name: z.string(), Address: z.string() }));

export type ConsulAgent = z.infer<typeof consulSelfSchema> & {
  /** Addresses of the Raft peers. */
  readonly peers: readonly string[];
};
export type NomadAgent = z.infer<typeof nomadSelfSchema>["config"] & {
  readonly clients: z.infer<typeof nomadClientsSchema>;
};

export interface NodeFacts {
  /** CPU architecture, as named in release archives. */
  readonly architecture: "amd64" | "arm64";
  /** Total memory; undefined when it could not be read. */
  readonly memoryMib: number | undefined;
  readonly consul: ConsulAgent | undefined;
  readonly nomad: NomadAgent | undefined;
  /** Path of a Docker config file on the node that has credentials for the image registry. */
  readonly registryCredentials: string | undefined;
}

const TOKEN_VARIABLES = { consul: "CONSUL_HTTP_TOKEN", nomad: "NOMAD_TOKEN" } as const;
const ARCHITECTURES: Readonly<Record<string, NodeFacts["architecture"]>> = { x86_64: "amd64", aarch64: "arm64" };

function agentQueryCommand(
  name: keyof typeof TOKEN_VARIABLES,
  variables: ProcessEnvVariables,
  hosts: readonly string[],
): string {
  const token = variables[TOKEN_VARIABLES[name]]?.trim() ?? "";
  if (/[^\x21-\x7e]|["\\]/.test(token))
    throw new UserError(
      `${TOKEN_VARIABLES[name]} contains a space, quote or control character.\nFix: set the variable to the token only`,
    );
  const { consulHttp, consulHttps, nomadHttp } = CLUSTER_PORTS;
  const [header, path, http, https] =
    name === "consul"
      ? ["X-Consul-Token", "/v1/status/peers", consulHttp, consulHttps]
      : ["X-Nomad-Token", "/v1/nodes", nomadHttp, nomadHttp];
  // Plain HTTP is allowed for the node's own Consul agent, which is tried on loopback first: that request never leaves
  // the node.
  const tlsOnly = name === "consul" && hosts[0] !== "127.0.0.1" && readBooleanVariable(variables, "CONSUL_HTTP_SSL");
  const urls = hosts.flatMap((host) => [...(tlsOnly ? [] : [`http://${host}:${http}`]), `https://${host}:${https}`]);
  return ["agent", name, header, quoteShellWord(token), path, ...urls.map(quoteShellWord)].join(" ");
}

/**
 * Builds a script that runs the shell commands in `lines` with input from /dev/null. The script itself arrives on
 * standard input, so a command that reads from there would consume the rest of it.
 */
const buildNodeScript = (...lines: readonly string[]): string =>
  `${loadShellScript("scripts/systems/query-agent.sh")}main() {\n${lines.join("\n")}\necho end\n}\nmain </dev/null\n`;

/**
 * Returns a script that reports a node's system, memory, agents and registry credentials.
 * @param address the node's tailnet address
 */
export function buildNodeInspectionScript(
  address: string,
  registryHost: string,
  variables: ProcessEnvVariables,
): string {
  return buildNodeScript(
    'echo "system $(uname -s) $(uname -m)"',
    `awk '$1 == "MemTotal:" { print "memory", int($2 / 1024) }' /proc/meminfo 2>/dev/null`,
    "command -v curl >/dev/null || echo no-curl",
    `for mark in owner nomad consul; do [ ! -e ${ROLLOUT_STATE_DIR}/$mark ] || echo managed; done`,
    // Ignore agents in other network namespaces: they belong to containers, not to the node.
    `ps -e -ww -o netns= -o args= 2>/dev/null | awk -v own="$(ps -o netns= -p $$ 2>/dev/null)" '$1 + 0 == own + 0 && $3 == "agent" { sub(/.*\\//, "", $2); print $2 "-process" }'`,
    `for file in ${REGISTRY_CREDENTIALS_FILE} /root/.docker/config.json; do`,
    `  if grep -qsF -- ${quoteShellWord(registryHost)} "$file"; then echo "registry $file"; break; fi`,
    "done",
    agentQueryCommand("consul", variables, ["127.0.0.1", address]),
    agentQueryCommand("nomad", variables, ["127.0.0.1", address]),
  );
}

/** Returns a script that queries Consul servers on other machines from a node. */
export function buildConsulServerQueryScript(servers: readonly string[], variables: ProcessEnvVariables): string {
  return buildNodeScript(agentQueryCommand("consul", variables, servers));
}

type OutputFields = ReadonlyMap<string, readonly string[]>;

function parseOutputFields(node: string, lines: readonly string[]): OutputFields {
  const fields = new Map(lines.map((line) => line.trim().split(" ")).map(([key, ...values]) => [key, values]));
  if (!fields.has("end"))
    throw new Error(
      `The SSH script that inspects ${node} ended before printing all its results.\nFix: check its login shell, then repeat`,
    );
  return fields;
}

/**
 * Parses the output of `buildNodeInspectionScript`.
 * @throws UserError when the node cannot be used, or an agent on it cannot be queried
 */
export function parseNodeFacts(node: string, lines: readonly string[]): NodeFacts {
  const fields = parseOutputFields(node, lines);
  const [system, machine = ""] = fields.get("system") ?? [];
  if (system !== "Linux" || !Object.hasOwn(ARCHITECTURES, machine))
    throw new UserError(
      `${node} runs ${system} on ${machine}, which is not supported.\nFix: choose a Linux machine on amd64 or arm64`,
    );
  if (fields.has("no-curl"))
    throw new UserError(
      `${node} has no curl, so its Consul and Nomad agents cannot be queried.\nFix: on ${node}, install curl`,
    );
  if (fields.has("managed"))
    throw new UserError(
      `${node} already belongs to a deployed environment. A second one would replace its keys and configuration.\n` +
        "Fix: use that environment's file, restoring it from git if need be, or choose other machines",
    );
  const nomad = readAgent(node, fields, "nomad", nomadSelfSchema, nomadClientsSchema);
  return {
    architecture: ARCHITECTURES[machine],
    memoryMib: Number(fields.get("memory")?.[0]) || undefined,
    consul: readConsul(node, fields),
    nomad: nomad && { ...nomad.self.config, clients: nomad.cluster },
    registryCredentials: fields.get("registry")?.[0],
  };
}

export function parseConsulServerQueryOutput(node: string, lines: readonly string[]): ConsulAgent | undefined {
  return readConsul(node, parseOutputFields(node, lines));
}

function readConsul(node: string, fields: OutputFields): ConsulAgent | undefined {
  const agent = readAgent(node, fields, "consul", consulSelfSchema, z.array(z.string()).min(1));
  return agent && { ...agent.self, peers: agent.cluster.map((peer) => peer.replace(/:\d+$/, "")) };
}

/**
 * Parses a Consul or Nomad agent's responses; undefined if the node has no such agent. Throws if the agent runs but
 * cannot be queried, because the foundation stack would otherwise install a second one.
 */
function readAgent<Self, Cluster>(
  node: string,
  fields: OutputFields,
  name: keyof typeof TOKEN_VARIABLES,
  selfSchema: z.ZodType<Self>,
  clusterSchema: z.ZodType<Cluster>,
): { readonly self: Self; readonly cluster: Cluster } | undefined {
  const title = name === "consul" ? "Consul" : "Nomad";
  if (!fields.has(`${name}-self`)) {
    if (!fields.has(`${name}-process`)) return undefined;
    throw new UserError(
      `A ${title} agent runs on ${node}, but its API does not answer on 127.0.0.1 or the tailnet address.\n` +
        `Fix: let it listen there on its default port, without requiring client certificates`,
    );
  }
  const read = <T>(key: string, schema: z.ZodType<T>): T => {
    const [status = "nothing", body = ""] = fields.get(`${name}-${key}`) ?? [];
    if (status === "403" || status === "401")
      throw new UserError(
        `${title} denied a request from ${node}, so its configuration is unknown.\nFix: export ${TOKEN_VARIABLES[name]}=MANAGEMENT_TOKEN`,
      );
    const { data } = schema.safeParse(parseJson(Buffer.from(body, "base64").toString("utf8")));
    if (status === "200" && data !== undefined) return data;
    throw new UserError(
      `${title} returned an unexpected response to a request from ${node} (status: ${status}).\nFix: check that the cluster has a leader: ${name} operator raft list-peers`,
    );
  };
  return { self: read("self", selfSchema), cluster: read("cluster", clusterSchema) };
}
