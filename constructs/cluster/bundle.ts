/**
 * A node's bundle: the configuration files, certificates and systemd units that it receives, each with its path and
 * permissions.
 */
import { PORT_GUARD_SERVICE } from "../../contracts/port-guard";
import { hasExistingConsul, type Environment } from "../../environments/schema";
import type { NodeTokens } from "../consul/consul-agent-tokens";
import { BUNDLE_FILE_HEADER_PREFIX } from "./apply/files";
import { EGRESS_SERVICE, egressFiles } from "./egress";
import { consulAgentConfig, consulAgentSecrets } from "./consul-agent";
import { IMAGE_GC_SERVICE, imageGcFiles } from "./image-gc";
import { nomadAgentConfig, nomadAgentSecrets, serfKeyring, type AgentConfigBlock } from "./nomad-agent";
import type { ClusterNode } from "./node";
import { consulPaths, nomadPaths } from "./paths";
import { portGuardFiles } from "./port-guard";
import type { IssuedCertificate } from "./certificates";
import { CONSUL_USER, consulUnit, nomadUnit } from "./units";

export interface BundleFile {
  /** The systemd service that is restarted when the file changes. */
  readonly unit: "nomad" | "consul" | typeof EGRESS_SERVICE | typeof IMAGE_GC_SERVICE | typeof PORT_GUARD_SERVICE;
  readonly path: string;
  /** File mode in octal, for example "0640". */
  readonly mode: string;
  /** Group of the file. The owner is always root. */
  readonly group: "root" | typeof CONSUL_USER;
  /** File content, ending with a newline. May contain Terraform expressions. */
  readonly content: string;
  /** Whether the file contains a key or token, which must stay out of world-readable files and all output. */
  readonly sensitive: boolean;
}

/**
 * The certificates, keys and tokens that are delivered to a node with its configuration files. All are Terraform
 * expressions, not values from the environment file.
 */
export interface NodeSecrets {
  readonly certificate: IssuedCertificate;
  readonly caCertPem: string;
  /** Nomad's gossip keys, each 32 bytes in base64. The primary key is first. */
  readonly gossipKeys: readonly string[];
  /** Consul tokens of the node's two agents. */
  readonly consul: NodeTokens;
}

const formatJsonFile = (block: AgentConfigBlock): string => `${JSON.stringify(block, undefined, 2)}\n`;

const PUBLIC_FILE = { group: "root", mode: "0644", sensitive: false } as const;
const SECRET_FILE = { group: "root", mode: "0600", sensitive: true } as const;

function consulFiles(env: Environment, node: ClusterNode, tokens: NodeTokens): BundleFile[] {
  const consul = consulPaths(env);
  return [
    { unit: "consul", ...PUBLIC_FILE, path: consul.unit, content: consulUnit(env, node) },
    { unit: "consul", ...PUBLIC_FILE, path: consul.config, content: formatJsonFile(consulAgentConfig(env, node)) },
    {
      unit: "consul",
      ...SECRET_FILE,
      path: consul.secrets,
      content: formatJsonFile(consulAgentSecrets(tokens)),
      group: CONSUL_USER,
      mode: "0640",
    },
  ];
}

/** Returns all files that are delivered to a node. */
export function nodeBundle(
  env: Environment,
  node: ClusterNode,
  nodes: readonly ClusterNode[],
  secrets: NodeSecrets,
): readonly BundleFile[] {
  const nomad = nomadPaths(env);
  return [
    ...(hasExistingConsul(env, node.name) ? [] : consulFiles(env, node, secrets.consul)),
    { unit: "nomad", ...PUBLIC_FILE, path: nomad.unit, content: nomadUnit(env, node) },
    { unit: "nomad", ...PUBLIC_FILE, path: nomad.config, content: formatJsonFile(nomadAgentConfig(env, node, nodes)) },
    {
      unit: "nomad",
      ...SECRET_FILE,
      path: nomad.secrets,
      content: formatJsonFile(nomadAgentSecrets({ consulToken: secrets.consul.nomad })),
    },
    { unit: "nomad", ...SECRET_FILE, path: nomad.keyring, content: serfKeyring(secrets.gossipKeys) },
    { unit: "nomad", ...PUBLIC_FILE, path: nomad.ca, content: secrets.caCertPem },
    { unit: "nomad", ...PUBLIC_FILE, path: nomad.certificate, content: secrets.certificate.cert },
    { unit: "nomad", ...SECRET_FILE, path: nomad.key, content: secrets.certificate.key },
    ...portGuardFiles(env, node).map((file) => ({ unit: PORT_GUARD_SERVICE, ...PUBLIC_FILE, ...file }) as const),
    ...egressFiles(env, node, nodes).map((file) => ({ unit: EGRESS_SERVICE, ...PUBLIC_FILE, ...file }) as const),
    ...(node.role === "app" ? imageGcFiles(env) : []).map(
      (file) => ({ unit: IMAGE_GC_SERVICE, ...PUBLIC_FILE, ...file }) as const,
    ),
  ];
}

/**
 * Serializes a bundle to the text that the apply script unpacks.
 * @throws Error if a file contains a line that looks like a file header, or a Terraform template sequence
 */
export function bundleText(files: readonly BundleFile[]): string {
  for (const { path, content } of files) {
    if (content.split("\n").some((line) => line.startsWith(`${BUNDLE_FILE_HEADER_PREFIX} `)))
      throw new Error(
        `${path} has a line that begins with "${BUNDLE_FILE_HEADER_PREFIX}", which is reserved as the separator between the bundle's files; change that line`,
      );
    assertNoTerraformTemplate(path, content);
  }
  return files
    .map(
      ({ unit, mode, group, path, content }) =>
        `${BUNDLE_FILE_HEADER_PREFIX} ${unit} ${mode} ${group} ${path}\n${content.trimEnd()}\n`,
    )
    .join("");
}

/**
 * Checks that text can be embedded literally in a Terraform string. Terraform would evaluate `${x}` or `%{x}`, so only
 * cdktf's own tokens are allowed.
 * @throws Error that quotes the first template sequence
 */
export function assertNoTerraformTemplate(what: string, text: string): void {
  const template = /\$\{(?!TfToken\[)|%\{/.exec(text);
  if (template)
    throw new Error(
      `${what} has "${text.slice(template.index, template.index + 20)}", which Terraform would interpret as a template expression; in shell scripts, write $name without braces`,
    );
}
