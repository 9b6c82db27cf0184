/** Assembles the node checks. Each node is probed once over SSH, and the node-*.ts modules evaluate the facts. */
import { quoteIfNeeded } from "../../../../contracts/shell";
import { hasExistingConsul, type Environment } from "../../../../environments/schema";
import { listInstalledPrograms } from "../../../../environments/unusable-versions";
import { runScript, SshFailure } from "../../../systems/ssh";
import { GRANT_SUDO_FIX, type DoctorCheck } from "../check";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import type { DoctorContext } from "../context";
import type { ConsulAgentInspectionResult } from "../existing-consul/agent";
import type { NodeFacts } from "../probe/facts";
import { IncompleteProbeOutput } from "../probe/lines";
import {
  consulUsesTls,
  needsConsulGossipKeyAndCa,
  listNodesToProbe,
  buildProbePlan,
  volumesRoot,
  type ProbedNode,
} from "../probe/plan";
import { checkConsulAgentDns, checkConsulAgentSettings, checkConsulAgentTokens } from "./node-consul";
import { checkNodeDiskSpace, checkDiskSyncWriteLatency, checkHostVolumesFolderExists } from "./node-disk";
import { checkNomadAgentCertificate, checkNodeCaFile, checkGossipKeyFile } from "./node-files";
import { checkFirewallAllowsPlatformPorts } from "./node-firewall";
import {
  checkNodeTailnetAddress,
  checkTailscaleKeyExpiry,
  checkEgressIpOnExchangeAllowlist,
  checkNodeReachesEndpoints,
  checkDnsRecursors,
} from "./node-network";
import { checkNodeOwner, checkNoUnmanagedNomadOrConsul } from "./node-ownership";
import { checkPortGuard } from "./node-port-guard";
import { checkLegacyPortConflicts, checkRequiredPortsFree } from "./node-ports";
import { checkPostgresChecksumsAndCollation } from "./node-postgres";
import { checkNodeRegistryCredentials } from "./node-registry";
import {
  checkNodeClockSync,
  checkDockerDaemon,
  checkPinnedSshHostKey,
  hostKeyType,
  checkLoginHasRootAccess,
  checkNodePlatformAndTools,
} from "./node-system";
import { checkProgramVersions } from "./node-versions";

export function nodeChecks(env: Environment): DoctorCheck[] {
  return listNodesToProbe(env).flatMap((node) => checksForNode(env, node));
}

type FactsEvaluator = (facts: NodeFacts, context: DoctorContext) => CheckOutcome | Promise<CheckOutcome>;

function checksForNode(env: Environment, node: ProbedNode): DoctorCheck[] {
  const ssh = `ssh ${node.user}@${node.host}:${node.port}`;
  const base = { target: node.name, needs: [ssh] };
  const check = (id: string, title: string, judge: FactsEvaluator): DoctorCheck => ({
    ...base,
    id: `${node.name}.${id}`,
    title,
    run: (context) => evaluateNodeFacts(node, context, judge),
  });
  const agentCheck = (
    id: string,
    title: string,
    judge: (agent: ConsulAgentInspectionResult) => CheckOutcome,
  ): DoctorCheck =>
    check(id, title, async ({ root, listeners }, context) =>
      root && listeners
        ? judge(await context.consulAgent(node))
        : inconclusiveOutcome(
            "not checked: the Consul agent's sockets could not be listed",
            `${GRANT_SUDO_FIX}; apt-get install -y iproute2`,
          ),
    );
  const existingConsul = hasExistingConsul(env, node.name);
  const consulFiles = needsConsulGossipKeyAndCa(env, node);
  const app = node.role === "app";
  const { resolvedName } = buildProbePlan(env, node);
  const legacy = checkLegacyPortConflicts(env, node);
  const vaultCaFile = env.vault?.caFile;
  const volumes = volumesRoot(env, node);
  const { egress } = env;
  return [
    {
      ...base,
      id: `${node.name}.ssh`,
      title: "SSH with the pinned host key",
      run: (context) => checkNodeSshLogin(node, context),
    },
    check("login", "login", (facts) => checkLoginHasRootAccess(node, facts)),
    check("host-key", "the host key that Terraform compares", (facts) => checkPinnedSshHostKey(node, facts)),
    check("platform", "platform and tools", (facts) => checkNodePlatformAndTools(env, facts)),
    check("programs", "program versions", (facts) =>
      checkProgramVersions(env, facts, listInstalledPrograms(env, node.name)),
    ),
    ...(app
      ? [
          check("docker", "Docker daemon", async (facts, context) =>
            checkDockerDaemon(env, facts, await isPlainHttpRegistry(context)),
          ),
        ]
      : []),
    check(
      "ownership",
      "no foreign Nomad or Consul",
      (facts) =>
        checkNodeOwner(env, facts) ??
        checkNoUnmanagedNomadOrConsul(facts, [
          ...(existingConsul ? ["existing Consul agent"] : []),
          ...(env.nomad.adopt ? ["the Nomad to adopt"] : []),
        ]),
    ),
    check("ports", "free ports", (facts) => checkRequiredPortsFree(env, node, facts)),
    ...(legacy
      ? [
          {
            ...base,
            needs: [],
            id: `${node.name}.legacy-ports`,
            title: "no port conflict with legacy",
            run: async () => legacy,
          },
        ]
      : []),
    check("clock", "clock", (facts) => checkNodeClockSync(node, facts)),
    check("disk", "disk space", (facts) => checkNodeDiskSpace(env, node, facts)),
    check("fsync", "synchronous writes", (facts) => checkDiskSyncWriteLatency(node, facts, env.nomad.maxSyncLatency)),
    check("address", "tailnet address", (facts) => checkNodeTailnetAddress(node, facts)),
    ...(env.tailnet.enabled
      ? [
          check("key-expiry", "tailnet key", (facts) => checkTailscaleKeyExpiry(node, facts)),
          check("firewall", "host firewall", (facts) => checkFirewallAllowsPlatformPorts(env, node, facts)),
        ]
      : []),
    check("port-guard", "ports closed to the LAN", (facts) => checkPortGuard(node, facts)),
    check("reach", "outbound connections", (facts) => checkNodeReachesEndpoints(env, node, facts)),
    check("recursors", "resolvers", (facts) => checkDnsRecursors(node, facts, resolvedName)),
    ...(app && egress
      ? [check("public-address", "public address", (facts) => checkEgressIpOnExchangeAllowlist(egress, node, facts))]
      : []),
    ...(existingConsul
      ? [
          agentCheck("consul-settings", "Consul agent settings", (agent) => checkConsulAgentSettings(env, node, agent)),
          agentCheck("consul-tokens", "Consul agent tokens", (agent) => checkConsulAgentTokens(node, agent)),
          agentCheck("consul-dns", "Consul agent DNS", (agent) => checkConsulAgentDns(env, node, agent)),
        ]
      : []),
    ...(consulFiles ? [check("gossip-key", "Consul's gossip key", (facts) => checkGossipKeyFile(env, facts))] : []),
    check("agent-certificate", "Nomad agent certificate", (facts) => checkNomadAgentCertificate(env, facts)),
    ...(consulUsesTls(env) && consulFiles
      ? [
          check("consul-authority", "Consul CA", (facts) =>
            checkNodeCaFile(env.consul.caFile, "Consul servers'", facts),
          ),
        ]
      : []),
    ...(app && vaultCaFile !== undefined
      ? [check("vault-authority", "Vault CA", (facts) => checkNodeCaFile(vaultCaFile, "Vault servers'", facts))]
      : []),
    ...(app
      ? [
          check("registry-credentials", "registry credentials", (facts) =>
            checkNodeRegistryCredentials(env, node, facts),
          ),
        ]
      : []),
    ...(volumes !== undefined
      ? [check("volumes", "volumes folder", (facts) => checkHostVolumesFolderExists(node, volumes, facts))]
      : []),
    ...(node.holdsData
      ? [
          check("postgres", "Postgres data", (facts, { sshTarget, programOptions }) =>
            checkPostgresChecksumsAndCollation(env, facts, (script) =>
              runScript(sshTarget(node), script, programOptions),
            ),
          ),
        ]
      : []),
  ];
}

/** Returns whether the registry uses plain HTTP. Returns false on an error, which the registry's own check reports. */
async function isPlainHttpRegistry({ registry }: DoctorContext): Promise<boolean> {
  return registry.state().then(
    ({ scheme }) => scheme === "http",
    () => false,
  );
}

async function evaluateNodeFacts(
  node: ProbedNode,
  context: DoctorContext,
  judge: FactsEvaluator,
): Promise<CheckOutcome> {
  try {
    return await judge(await context.facts(node), context);
  } catch (error) {
    if (error instanceof SshFailure || error instanceof IncompleteProbeOutput)
      return inconclusiveOutcome(
        "not checked: SSH login failed",
        `Restore SSH access to ${node.name} first (see above)`,
      );
    throw error;
  }
}

export async function checkNodeSshLogin(
  node: ProbedNode,
  context: Pick<DoctorContext, "facts">,
): Promise<CheckOutcome> {
  try {
    const { startupOutput } = await context.facts(node);
    return startupOutput === undefined
      ? passedOutcome(`${node.user}@${node.host}`)
      : failedOutcome(
          `its login shell prints ${JSON.stringify(startupOutput.slice(0, 60))}, which breaks Terraform's uploads by scp`,
          `Let ${node.user}'s shell startup files print only at a terminal. This must print nothing: ssh -p ${node.port} ${quoteLogin(node)} true`,
        );
  } catch (error) {
    if (error instanceof IncompleteProbeOutput)
      return inconclusiveOutcome(
        error.message,
        `ssh ${quoteLogin(node)} -p ${node.port} sh -c true, and check that it prints nothing and exits immediately`,
      );
    if (!(error instanceof SshFailure)) throw error;
    return sshFailureOutcome(node, error);
  }
}

const quoteLogin = ({ user, host }: ProbedNode): string => quoteIfNeeded(`${user}@${host}`);

export function sshFailureOutcome(node: ProbedNode, { reason, message }: SshFailure): CheckOutcome {
  const login = `ssh -p ${node.port} ${quoteLogin(node)}`;
  switch (reason) {
    case "host-key":
      return failedOutcome(
        `${message}: it is another machine, or was reinstalled`,
        `On ${node.name}'s own console: cat /etc/ssh/ssh_host_${hostKeyType(node.hostKey)}_key.pub. ` +
          `If you trust what you see there, set ssh.hostKey of ${node.name} in the environment file to it`,
      );
    case "denied":
      return failedOutcome(
        `rejects the login of ${node.user}: ${message}`,
        `ssh-add the key that may log in, or put it there: ssh-copy-id -p ${node.port} ${quoteLogin(node)}; then try: ${login} true`,
      );
    case "unreachable":
      return failedOutcome(
        `does not respond: ${message}`,
        `Join this machine to the tailnet (tailscale status); check that the node is up and runs an SSH server; then try: ${login} true`,
      );
    case "approval":
      return inconclusiveOutcome(message, "Approve the login, and run gvfx doctor again");
    case "no-ssh":
      return inconclusiveOutcome(message, "apt-get install -y openssh-client");
    case "interrupted":
      return inconclusiveOutcome(message, "Run gvfx doctor again");
    default:
      return failedOutcome(message, `Try: ${login} true`);
  }
}
