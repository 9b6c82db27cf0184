/** Builds an environment file from the operator's answers and from what the machines report. Changes nothing. */
import {
  describeUntrustedVersion,
  listUpgradeSteps,
  PINNED_VERSIONS,
  UPGRADE_RUNBOOK,
} from "../../../contracts/versions";
import { quoteIfNeeded } from "../../../contracts/shell";
import { DEFAULT_ENVIRONMENT } from "../../../environments/output";
import type { EnvironmentFile } from "../../../environments/schema";
import { appImages, REGISTRY_CREDENTIALS_FILE, buildHashicorpDownloadUrl } from "../../../environments/schema/defaults";
import { UserError } from "../../command/errors";
import type { ProcessEnvVariables } from "../../command/io";
import { parseList } from "../../command/options";
import { SshFailure, type SshTarget } from "../../systems/ssh";
import {
  requireSameValueOnNodes,
  listRequiredConsulChanges,
  buildEnvironmentConsulConfig,
  findConsulServers,
  findNomadCluster,
  findNomadReservationsAboveDefaults,
  chooseNodeName,
  selectNodesRunningNomad,
  type DiscoveredNode,
} from "./clusters";
import { findDevice, formatDevices } from "./devices";
import { confirmHostKeys, formatHostKeys, readHostKey, type HostKeyScanner } from "./host-keys";
import {
  buildCheckoutInspectionScript,
  FIND_LEGACY_APP_CHECKOUTS_SCRIPT,
  parseLegacyCheckoutFacts,
  parseCheckoutFolders,
  type LegacyCheckoutFacts,
} from "./legacy-facts";
import { chooseMachines } from "./machines";
import {
  buildConsulServerQueryScript,
  buildNodeInspectionScript,
  parseConsulServerQueryOutput,
  parseNodeFacts,
  type ConsulAgent,
} from "../../systems/node-agents";
import { findOverride, type EnvironmentFieldOverride } from "./overrides";
import type { InitQuestionnaire } from "./questions";
import { fetchReleaseChecksum, sortVersions, type TextDownloader } from "./releases";
import { readTailnet, type DiscoveredTailnet, type TailscaleCli } from "./tailnet";

/** The external systems that discovery reads. Tests can replace them. */
export interface DiscoverySources {
  readonly tailscale: TailscaleCli;
  readonly keyScan: HostKeyScanner;
  readonly script: (target: SshTarget, script: string) => Promise<string[]>;
  readonly download: TextDownloader;
}

interface DiscoveryContext extends DiscoverySources {
  readonly name: string;
  readonly interview: InitQuestionnaire;
  readonly overrides: readonly EnvironmentFieldOverride[];
  readonly acceptHostKeys: boolean;
  /** Base URL of a mirror of releases.hashicorp.com. */
  readonly releases: string | undefined;
  readonly variables: ProcessEnvVariables;
  /** The CA certificate that verifies Consul's TLS certificates, as PEM. */
  readonly consulCa: string | undefined;
  /** Prints a progress message. */
  readonly say: (text: string) => void;
  /** Records a note or follow-up task for the final summary. */
  readonly note: (text: string) => void;
}

/** Tailscale tags that `gvfx init` assigns only to the default environment, because environments cannot share tags. */
const DEFAULT_ENVIRONMENT_TAILNET_TAGS = {
  server: "tag:nomad-server",
  client: "tag:nomad-client",
  app: "tag:gvfx-app",
  db: "tag:gvfx-db",
};

interface DiscoveryResult {
  readonly file: EnvironmentFile;
  /** Memory of each app node; undefined where it could not be read. */
  readonly memoryMib: readonly (number | undefined)[];
}

export async function discoverEnvironment(context: DiscoveryContext): Promise<DiscoveryResult> {
  const { name, interview, variables, say } = context;
  interview.requireAnswerable(["nodes", "witness", "legacy", "registry"]);
  const tailnet = await readTailnet(context.tailscale);
  if (!interview.flags.nodes)
    say(`Machines in your tailnet; name one as [user@]name[:port]:\n${formatDevices(tailnet.devices)}`);
  const machines = await chooseMachines(tailnet, interview, context.overrides, variables.USER);
  const registry = (await interview.ask("registry")).replace(/^https?:\/\/|\/+$/g, "");
  const operator = interview.flags.operator ?? tailnet.login ?? (await interview.ask("operator"));

  const targets = await Promise.all(machines.map(({ ssh }) => readHostKey(context.keyScan, ssh)));
  say(formatHostKeys(targets));
  if (!context.acceptHostKeys) await confirmHostKeys(targets, interview);

  const nodes = await Promise.all(
    machines.slice(0, 3).map(async ({ device }, i): Promise<DiscoveredNode> => {
      const lines = await runDiscoveryScript(
        context,
        targets[i],
        buildNodeInspectionScript(device.address, registry.split("/")[0], variables),
      );
      return { device, ...parseNodeFacts(device.name, lines) };
    }),
  );
  const consul = await discoverConsul(context, tailnet, nodes, targets[0]);
  const nomad = await discoverNomad(context, tailnet, nodes);
  const checkout = await discoverCheckout(context, targets[3]).catch((error: unknown) => {
    if (!(error instanceof SshFailure) || error.reason === "host-key") throw error;
    context.note(
      `The checkout on ${targets[3].name} was not read (${error.message}). Before the data move, fix SSH to it, and set legacy.checkout and dataMove.app.`,
    );
    return undefined;
  });
  const versions = await discoverVersions(context, nodes, consul.agents);

  const ssh = (i: number): { user: string; port?: number; hostKey: string } => {
    const { user, port, hostKey } = targets[i];
    return { user, port: port === 22 ? undefined : port, hostKey };
  };
  const [first, second, witness] = nodes.map((node, i) => ({
    name: chooseNodeName(node),
    tailnetName: node.device.tailnetName,
    tailnetAddress: node.device.address,
    ssh: ssh(i),
  }));
  const legacy = machines[3].device;
  const legacyNode = [first, second].find(({ tailnetAddress }) => tailnetAddress === legacy.address)?.name;
  const file: EnvironmentFile = {
    name,
    versions,
    nodes: [
      { ...first, reserved: findNomadReservationsAboveDefaults(nodes[0]) },
      { ...second, reserved: findNomadReservationsAboveDefaults(nodes[1]) },
    ],
    witness,
    tailnet: {
      controlServer: tailnet.controlServer,
      operators: [operator],
      tags: name === DEFAULT_ENVIRONMENT ? DEFAULT_ENVIRONMENT_TAILNET_TAGS : undefined,
      legacyIdentity: legacy.tagged || legacyNode ? undefined : "user",
    },
    consul: consul.section,
    lease:
      consul.section.address && context.consulCa
        ? { fallback: { ca: { pem: `${context.consulCa.replaceAll("\r", "").trim()}\n` } } }
        : undefined,
    nomad,
    images: imagesSection(context, registry, nodes),
    metrics: {},
    legacy: {
      host: { node: legacyNode, tailnetAddress: legacy.address, ssh: ssh(3) },
      checkout: checkout?.folder ?? interview.flags.legacyCheckout?.replace(/^~\//, ""),
    },
    dataMove: checkout?.dataMove.app || checkout?.dataMove.timescale ? checkout.dataMove : undefined,
  };
  return { file, memoryMib: nodes.slice(0, 2).map(({ memoryMib }) => memoryMib) };
}

async function runDiscoveryScript({ script }: DiscoveryContext, target: SshTarget, text: string): Promise<string[]> {
  try {
    return await script(target, text);
  } catch (error) {
    if (!(error instanceof SshFailure)) throw error;
    if (error.reason === "approval") throw new UserError(error.message, { cause: error });
    const { name, user, host, port } = target;
    throw new UserError(
      `SSH to ${name} failed: ${error.message}\n` +
        `Fix: make \`ssh -p ${port} ${quoteIfNeeded(`${user}@${host}`)}\` work without a password (ssh-add), or name another user: USER@${name}`,
      { cause: error },
    );
  }
}

async function discoverConsul(
  context: DiscoveryContext,
  tailnet: DiscoveredTailnet,
  nodes: readonly DiscoveredNode[],
  from: SshTarget,
): Promise<{ section: NonNullable<EnvironmentFile["consul"]>; agents: ConsulAgent[] }> {
  const { interview, say } = context;
  let servers = interview.flags.consulServers ? undefined : findConsulServers(nodes);
  if (!servers) {
    if (!interview.flags.consulServers)
      say("The Consul servers' tailnet addresses could not be read from a Consul agent on the machines.");
    servers = parseList(await interview.ask("consulServers")).map((word) => findDevice(tailnet, word).address);
  }
  const agents = nodes.flatMap(({ consul }) => consul ?? []);
  if (!agents.some(({ Config }) => Config.Server)) {
    const server = parseConsulServerQueryOutput(
      from.name,
      await runDiscoveryScript(context, from, buildConsulServerQueryScript(servers, context.variables)),
    );
    if (!server)
      throw new UserError(
        `${from.name} cannot reach a Consul server at ${servers.join(", ")} on port 8500 or 8501. The trading worker needs Consul for its lease.\n` +
          "Fix: start Consul with its API on the tailnet address, or correct --consul-servers",
      );
    agents.push(server);
  }
  const section = buildEnvironmentConsulConfig(nodes, servers, agents);
  say(`Consul: datacenter ${section.datacenter}, servers ${servers.join(", ")}`);
  if (section.address && !context.consulCa && !findOverride(context.overrides, ["consul", "address"]))
    throw new UserError(
      "Consul's servers use TLS, and the worker needs their CA to verify them.\nFix: name the PEM file of that CA: export CONSUL_CACERT=FILE",
    );
  for (const text of listRequiredConsulChanges(nodes, agents)) context.note(text);
  return { section, agents };
}

async function discoverNomad(
  { interview, say, note }: DiscoveryContext,
  tailnet: DiscoveredTailnet,
  nodes: readonly DiscoveredNode[],
): Promise<EnvironmentFile["nomad"]> {
  const found = findNomadCluster(nodes, tailnet);
  if (!found) {
    say("Nomad: not running; the foundation stack will install it");
    return undefined;
  }
  const { region, datacenter, dataDir, clients, unmatched } = found;
  const where = selectNodesRunningNomad(nodes).map(({ device }) => device.name);
  say(
    `Nomad: runs on ${where.join(", ")}; region ${region}, datacenter ${datacenter}; other clients: ${[...clients, ...unmatched].join(", ") || "none"}`,
  );
  const question = "Adopt it? The deploy replaces these agents' configuration and restarts them, after showing a plan.";
  if (!interview.flags.adoptNomad && !(await interview.confirm(question, { adoptNomad: true })))
    throw new UserError(
      "Nomad already runs on the machines, and the platform takes it over only with your consent. Nothing was written.\n" +
        "Fix: add --adopt-nomad, or choose machines without Nomad",
    );
  if (unmatched.length > 0)
    note(`No tailnet address is known for the Nomad clients ${unmatched.join(", ")}: add them to nomad.adopt.clients.`);
  return { region, datacenter, dataDir, adopt: { clients: [...clients] } };
}

/**
 * Finds and inspects the app's checkout on the legacy host. The first deploy does not need it, so a missing checkout
 * only produces a note.
 */
async function discoverCheckout(
  context: DiscoveryContext,
  target: SshTarget,
): Promise<LegacyCheckoutFacts | undefined> {
  const onLegacy = (script: string): Promise<string[]> => context.script(target, script);
  const { interview, note, say } = context;
  let folder = interview.flags.legacyCheckout;
  if (folder === undefined) {
    const found = parseCheckoutFolders(await onLegacy(FIND_LEGACY_APP_CHECKOUTS_SCRIPT));
    if (found.length !== 1) say(`Checkouts of the app on ${target.name}: ${found.join(", ") || "none found"}`);
    folder = found.length === 1 ? found[0] : await interview.askOptional("legacyCheckout");
  }
  if (folder === undefined) {
    note("Before the data move, set legacy.checkout and dataMove.app.");
    return undefined;
  }
  const checkout = parseLegacyCheckoutFacts(await onLegacy(buildCheckoutInspectionScript(folder.replace(/^~\//, ""))));
  if (!checkout)
    throw new UserError(
      `${folder} on ${target.name} is not a checkout of the app, or cannot be read over SSH.\n` +
        "Fix: correct --legacy-checkout. On macOS, Desktop, Documents and Downloads need Remote Login's full disk access",
    );
  say(`Legacy: ${checkout.folder} on ${target.name}`);
  if (!checkout.dataMove.app && !context.overrides.some(({ path }) => path[0] === "dataMove" && path[1] === "app"))
    note("The legacy checkout has no git origin. Before the data move, set dataMove.app.");
  return checkout;
}

async function discoverVersions(
  { download, overrides, releases, note }: DiscoveryContext,
  nodes: readonly DiscoveredNode[],
  consulAgents: readonly ConsulAgent[],
): Promise<EnvironmentFile["versions"]> {
  const architecture = requireSameValueOnNodes(
    "their architecture",
    nodes.map((node) => [node.device.name, node.architecture]),
  );
  const program = async (id: string, found: string): Promise<{ version: string; url?: string; sha256: string }> => {
    const set = (field: string): string | undefined => findOverride(overrides, ["versions", id, field]);
    const version = set("version") ?? found;
    const url = set("url") ?? buildHashicorpDownloadUrl(id, version, architecture, releases);
    if (!URL.canParse(url)) throw new UserError(`"${url}" is not a URL.\nFix: correct --set versions.${id}.url`);
    const sha256 = set("sha256") ?? (await fetchReleaseChecksum(download, id, version, url));
    return { version, url: url === buildHashicorpDownloadUrl(id, version) ? undefined : url, sha256 };
  };
  const running = sortVersions(selectNodesRunningNomad(nodes).map(({ nomad }) => nomad.Version.Version));
  const [reachable] = listUpgradeSteps("nomad", running[0] ?? PINNED_VERSIONS.nomad, PINNED_VERSIONS.nomad);
  const [nomad, consul] = await Promise.all([
    // Nomad cannot be downgraded, and advances only so far in one upgrade.
    program("nomad", sortVersions([...running, reachable]).at(-1)!),
    // A Consul client must not be newer than its servers.
    program("consul", sortVersions(consulAgents.map(({ Config }) => Config.Version))[0]),
  ]);
  if (running.some((version) => version !== nomad.version))
    note(`The deploy changes Nomad from ${running[0]} to ${nomad.version} (versions.nomad).`);
  for (const [id, { version }] of [
    ["nomad", nomad],
    ["consul", consul],
  ] as const) {
    const untrusted = describeUntrustedVersion(id, version);
    if (untrusted) note(`${untrusted}. You can migrate with it, and upgrade later: ${UPGRADE_RUNBOOK}`);
  }
  return { nomad, consul };
}

function imagesSection(
  { note, overrides }: DiscoveryContext,
  registry: string,
  nodes: readonly DiscoveredNode[],
): EnvironmentFile["images"] {
  const [host] = registry.split("/");
  const path = nodes[0].registryCredentials ?? nodes[1].registryCredentials;
  if (!path && !overrides.some((override) => override.path.join(".").startsWith("images.registry")))
    note(
      `The nodes have no login for ${host}, so they pull anonymously. For private images, ` +
        `put a Docker config file at ${REGISTRY_CREDENTIALS_FILE} on both and remove images.registry.credentials.`,
    );
  return {
    registry: { host, credentials: path ? { delivery: "node-file", path } : { delivery: "none" } },
    ...(registry === host ? {} : appImages(registry)),
  };
}
