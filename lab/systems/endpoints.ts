/** A lab's endpoints and their credentials. Tokens are shown only on request. */
import { quoteShellWord } from "../../contracts/shell";
import type { Environment } from "../../environments/schema";
import { buildNomadCaEnvVariables } from "../../scripts/systems/client-variables";
import type { EndpointListingOptions } from "../../scripts/systems/connection";
import { readHeadscaleApiKey, readLabEndpointsAndCredentials, type LabEndpointsAndCredentials } from "./credentials";
import { listLabMachines, findPublishedPortAddress } from "./machines";
import { listSshEndpoints, writeSshLoginFiles } from "./ssh-login";
import { writeCaCertificateFile } from "./variables";
import type { Lab } from "../environments/schema";

/** Paths of the PEM files of the lab's two CAs. */
interface CaFiles {
  /** Path of the CA certificate for Consul and OpenBao. */
  readonly lab: string;
  /** Path of Nomad's CA certificate; undefined until the foundation stack is deployed. */
  readonly nomad: string | undefined;
}

export interface LabEndpointDependencies {
  /** Reads the lab's credentials. @default from the Terraform states */
  readonly access?: (env: Environment) => LabEndpointsAndCredentials;
  /** Writes a PEM file and returns its path. @default into .gvfx/lab/ca */
  readonly writeCaFile?: (name: string, pem: string) => string;
  /** Writes the SSH key and known_hosts file, and returns the ssh options that use them. @default into .gvfx/lab/ssh */
  readonly writeSsh?: (env: Environment, lab: Lab, access: LabEndpointsAndCredentials) => string[];
}

/** Formats the URLs of all published services, with the tokens, CA files and SSH commands needed to use them. */
export function formatPublishedEndpoints(
  env: Environment,
  lab: Lab,
  access: LabEndpointsAndCredentials,
  ca: CaFiles,
  { tokens, ssh }: { readonly tokens: boolean; readonly ssh: readonly string[] },
): string {
  const machines = listLabMachines(env, lab);
  const on = (name: string, port: number): string | undefined => {
    const machine = machines.find((candidate) => candidate.name === name);
    return machine && findPublishedPortAddress(machine, port);
  };
  const nodes = env.nodes.map(({ name }) => name);
  const onNodes = (port: number): string =>
    nodes
      .flatMap((name) => on(name, port) ?? [])
      .map((address) => `http://${address}`)
      .join("  ") || "not published";
  const shown = (token: string | undefined): string =>
    token === undefined ? "not deployed yet" : tokens ? token : "shown by --tokens";
  const rows: readonly (readonly [string, string, string])[] = [
    ["frontend", onNodes(env.ports.frontend), ""],
    ["API", onNodes(env.ports.api), ""],
    ...(env.metrics
      ? [
          [
            "metrics",
            `http://${nodes.map((name) => on(name, Number(env.metrics!.port))).find(Boolean) ?? "not published"}/user/`,
            "",
          ] as const,
        ]
      : []),
    ["Nomad", `${env.nomad.address}/ui`, `token ${shown(access.nomad?.token)}`],
    ["Consul", `${env.consul.address}/ui`, `token ${shown(access.consul.token)}`],
    ...(access.vault ? [["OpenBao", `${access.vault.address}/ui`, `token ${shown(access.vault.token)}`] as const] : []),
    [
      "registry",
      `http://${on("registry", Number(env.images.registry.host.split(":")[1] ?? 5000)) ?? "not published"}/v2/_catalog`,
      "",
    ],
    ["exchange (double)", `http://${on("exchange", lab.exchange.port) ?? "not published"}`, ""],
    ["alerts (double)", `http://${on("exchange", lab.exchange.alertsPort) ?? "not published"}`, ""],
  ];
  const [names, urls] = [0, 1].map((column) => Math.max(...rows.map((row) => row[column].length)));
  return [
    ...rows.map(([name, url, token]) => `  ${name.padEnd(names)}  ${url.padEnd(urls)}  ${token}`.trimEnd()),
    "",
    "Certificates are signed by the lab's own CAs. In a browser: accept the warning once, or import these",
    'files into a profile that you use only for the lab. For programs, use --cacert or run: eval "$(npm run -s gvfx -- lab open --env)"',
    `  ${access.vault ? "Consul, OpenBao" : "Consul         "}  ${ca.lab}`,
    `  Nomad            ${ca.nomad ?? "not deployed yet"}`,
    "",
    "Shell: npm run gvfx -- lab exec server-1 -- bash; as a user's device: npm run gvfx -- lab exec device -- bash",
    "SSH, as foundation uses it to provision the nodes:",
    ...listSshEndpoints(env, lab).map(
      ({ user, host, port, machine }) => `  ${machine.padEnd(8)}  ssh ${ssh.join(" ")} -p ${port} ${user}@${host}`,
    ),
  ].join("\n");
}

/** Returns shell exports, including tokens, for the nomad, consul, vault and bao CLIs. */
export function formatLabShellExports(
  env: Environment,
  access: LabEndpointsAndCredentials,
  ca: CaFiles,
  tailnetKey: () => string = readHeadscaleApiKey,
): string {
  const { nomad, consul, vault } = access;
  const variables: Readonly<Record<string, string | undefined>> = {
    NOMAD_ADDR: nomad?.address,
    NOMAD_TOKEN: nomad?.token,
    ...(ca.nomad && buildNomadCaEnvVariables(ca.nomad)),
    NOMAD_NAMESPACE: nomad && env.nomad.namespace,
    CONSUL_HTTP_ADDR: consul.address,
    CONSUL_HTTP_TOKEN: consul.token,
    CONSUL_CACERT: ca.lab,
    // The foundation stack's Tailscale provider needs TAILSCALE_API_KEY.
    TAILSCALE_API_KEY: env.tailnet.enabled ? tailnetKey() : undefined,
    ...Object.fromEntries(
      ["VAULT", "BAO"].flatMap((name) => [
        [`${name}_ADDR`, vault?.address],
        [`${name}_TOKEN`, vault?.token],
        [`${name}_CACERT`, vault && ca.lab],
      ]),
    ),
  };
  return Object.entries(variables)
    .flatMap(([name, value]) => (value === undefined ? [] : [`export ${name}=${quoteShellWord(value)}`]))
    .join("\n");
}

/** Formats the lab's endpoints for `gvfx lab open`. */
export function formatLabEndpoints(
  env: Environment,
  section: Lab,
  { tokens, env: exports }: EndpointListingOptions,
  {
    access = readLabEndpointsAndCredentials,
    writeCaFile = writeCaCertificateFile,
    writeSsh = writeSshLoginFiles,
  }: LabEndpointDependencies = {},
): string {
  const credentials = access(env);
  const ca: CaFiles = {
    lab: writeCaFile("lab", credentials.consul.caPem),
    nomad: credentials.nomad && writeCaFile("nomad", credentials.nomad.caPem),
  };
  return exports
    ? formatLabShellExports(env, credentials, ca)
    : formatPublishedEndpoints(env, section, credentials, ca, { tokens, ssh: writeSsh(env, section, credentials) });
}
