/** Plans how the platform takes over (adopts) an existing Nomad cluster. Only inspects the nodes, over SSH. */
import { adoptionSettings, ADOPTION_SURVEY_SCRIPT } from "../../../constructs/cluster/adopt/survey";
import {
  LIST_FOREIGN_AGENTS_FUNCTION,
  buildForeignAgentCheckSettings,
} from "../../../constructs/cluster/apply/ownership";
import { formatSettings } from "../../../constructs/cluster/apply/script";
import { allowsPlaintextRpc } from "../../../environments/safeguards";
import type { Environment } from "../../../environments/schema";
import { runScript, type RunScriptOptions, type SshTarget } from "../../systems/ssh";
import { findReplacedSettings, formatReplacedSetting, type ReplacedNomadAgentSetting } from "./replaced-settings";

interface AdoptionProblem {
  /** Comma-separated names of the nodes that report the problem. */
  readonly node: string;
  readonly detail: string;
  readonly fix: string;
}

/** A Nomad agent of the existing cluster, which the platform has not yet replaced with its own. */
interface PreAdoptionNomadAgent {
  readonly node: string;
  /** The agent's current node name in Nomad. */
  readonly name: string;
  readonly version: string;
  readonly unit: string;
  readonly files: readonly string[];
  /**
   * True if an unfinished takeover already replaced the Nomad agent on some servers, so that the original cluster
   * cannot be inspected.
   */
  readonly replaced: readonly ReplacedNomadAgentSetting[];
}

export interface AdoptionPlan {
  readonly env: Environment;
  /** True if some servers already run the platform's agent, so that the former cluster can no longer be inspected. */
  readonly resumed: boolean;
  readonly agents: readonly PreAdoptionNomadAgent[];
  /** The cluster's existing jobs. `id` is `namespace/job`, and `nodes` are the nodes that run its allocations. */
  readonly jobs: readonly { readonly id: string; readonly nodes: readonly string[] }[];
  /** Nomad clients other than the platform's three nodes. */
  readonly clients: readonly { readonly name: string; readonly address: string; readonly status: string }[];
  readonly notes: readonly string[];
  /**
   * Problems that prevent taking over the existing Nomad cluster. Deploying the foundation stack fails until all are
   * fixed.
   */
  readonly problems: readonly AdoptionProblem[];
}

/**
 * Inspects the three nodes over SSH, and returns the plan for taking over (adopting) their existing Nomad cluster.
 * @param machine returns the SSH target of an app node or the witness (the quorum-only server)
 * @returns undefined if there is nothing to adopt
 * @throws SshFailure
 */
export async function planAdoption(
  env: Environment,
  machine: (name: string) => SshTarget,
  options: Pick<RunScriptOptions, "signal" | "variables"> = {},
): Promise<AdoptionPlan | undefined> {
  if (!env.nomad.adopt) return undefined;
  const surveys = await Promise.all(
    [...env.nodes, env.witness].map(
      async ({ name }) =>
        [name, await runScript(machine(name), buildInspectNomadAgentScript(env, name), options)] as const,
    ),
  );
  return planAdoptionFromNodeReports(env, Object.fromEntries(surveys));
}

/**
 * Returns the shell script that reports a node's existing Nomad agent and its cluster.
 * @param root prefix of every path, for tests
 */
export function buildInspectNomadAgentScript(env: Environment, name: string, root: string = ""): string {
  return [
    "set -eu",
    "export LC_ALL=C",
    ...formatSettings({ ...buildForeignAgentCheckSettings(env, root, name), ...adoptionSettings(env, name, root) }),
    LIST_FOREIGN_AGENTS_FUNCTION,
    ADOPTION_SURVEY_SCRIPT,
    "former=$(former_agent)",
    'if [ "$(id -u)" -ne 0 ]; then problem "$(id -un) may not use sudo without a password" "Allow it in /etc/sudoers.d"',
    'elif [ -n "$former" ]; then survey; fi',
    "",
  ].join("\n");
}

/**
 * Builds the plan for taking over an existing Nomad cluster from what each node reported.
 * @param surveys output lines of `buildInspectNomadAgentScript`, by node
 */
export function planAdoptionFromNodeReports(
  env: Environment,
  surveys: Readonly<Record<string, readonly string[]>>,
): AdoptionPlan | undefined {
  const lines = Object.entries(surveys).flatMap(([node, output]) =>
    output.map((line) => {
      const [kind, ...fields] = line.split("\t");
      return { node, kind, fields };
    }),
  );
  const linesOf = (kind: string): typeof lines => lines.filter((line) => line.kind === kind);
  // Every server reports the entire cluster, so remove duplicate lines.
  const distinct = (kind: string): typeof lines =>
    linesOf(kind).filter((line, i, all) => all.findIndex(({ fields }) => `${fields}` === `${line.fields}`) === i);
  if (!["agent", "resume", "problem"].some((kind) => linesOf(kind).length > 0)) return undefined;

  return {
    env,
    resumed: linesOf("resume").length > 0,
    agents: linesOf("agent").map(({ node, fields: [version, unit, name] }) => ({
      node,
      name,
      version,
      unit,
      files: linesOf("file").flatMap((line) => (line.node === node ? line.fields : [])),
      replaced: findReplacedSettings(
        env,
        node,
        linesOf("setting").flatMap((line) =>
          line.node === node ? [[line.fields[0], line.fields[1] ?? ""] as const] : [],
        ),
      ),
    })),
    jobs: distinct("job").map(({ fields: [id] }) => ({
      id,
      nodes: distinct("allocation").flatMap(({ fields: [job, node] }) => (job === id ? [node] : [])),
    })),
    clients: distinct("client").map(({ fields: [name, address, status] }) => ({ name, address, status })),
    notes: distinct("note").map(({ fields: [text] }) => text),
    problems: distinct("problem").map(({ fields: [detail, fix] }) => ({
      node: linesOf("problem")
        .flatMap(({ node, fields }) => (fields[0] === detail ? [node] : []))
        .join(", "),
      detail,
      fix,
    })),
  };
}

const formatSection = (title: string, items: readonly string[]): string[] => [
  title,
  ...(items.length > 0 ? items : ["none"]).map((item) => `  ${item}`),
];

function formatAgent({ node, name, version, unit, files }: PreAdoptionNomadAgent, { versions }: Environment): string {
  const next = versions.nomad.version;
  return [
    `${node}: ${unit} is replaced`,
    version === next ? `Nomad stays at ${version}` : `Nomad ${version} is upgraded to ${next}, which a rollback keeps`,
    ...(name === node ? [] : [`the agent is renamed from ${name}`]),
    ...(files.length > 0 ? [`settings are carried over from ${files.join(", ")}`] : []),
  ].join("; ");
}

/** Formats one line per changed setting, with the nodes that it applies to. */
function formatChangedSettings(agents: readonly PreAdoptionNomadAgent[]): string[] {
  const byNode = agents.map(({ node, replaced }) => ({ node, lines: replaced.map(formatReplacedSetting) }));
  return [...new Set(byNode.flatMap(({ lines }) => lines))].sort().map((line) => {
    const nodes = byNode.filter(({ lines }) => lines.includes(line)).map(({ node }) => node);
    return `${line} (${nodes.join(", ")})`;
  });
}

/** Formats the adoption plan for the confirmation prompt. Its problems are not included. */
export function formatAdoptionPlan({ env, resumed, agents, jobs, clients, notes }: AdoptionPlan): string[] {
  if (resumed) return ["Adoption was interrupted, and resumes: the remaining Nomad servers switch now."];
  return [
    "The existing Nomad cluster will be adopted (docs/guides/adopt.md#adopt-a-nomad-cluster).",
    ...formatSection("Changes:", [
      "First, each node saves a Raft snapshot, every replaced file and a rollback script in /var/lib/gvfx-adoption.",
      ...agents.map((agent) => formatAgent(agent, env)),
      "TLS, ACLs and gossip encryption are turned on. The API listens only on the tailnet address and loopback.",
      "Everything that calls the API then needs https, the CA and a token.",
      "The scheduler spreads allocations, oversubscribes memory and does not preempt, for all jobs.",
      `A client counts as lost ${env.nomad.heartbeatGrace} after a missed heartbeat.`,
    ]),
    ...formatSection("Settings of your files that change (all others are kept):", formatChangedSettings(agents)),
    ...formatSection(
      "Foreign jobs, which keep running:",
      jobs.map(({ id, nodes }) => (nodes.length > 0 ? `${id} on ${nodes.join(", ")}` : `${id} (nothing runs now)`)),
    ),
    ...formatSection(
      "Other clients, which keep their configuration:",
      clients.map(({ name, address, status }) => `${name} (${address}, ${status})`),
    ),
    ...(allowsPlaintextRpc(env)
      ? [
          "  For them the servers accept RPC without TLS: any device that can reach port 4647 can act as a server,",
          "  bypass the ACLs and read every secret. Only the tailnet policy prevents that.",
        ]
      : []),
    ...(notes.length > 0 ? formatSection("Check before you confirm:", notes) : []),
    ...formatSection("Downtime:", [
      "Running allocations: none. Nomad's API and scheduling: about a minute, while all three servers restart at once.",
      "If they do not form a healthy cluster, each node restores its former agent by itself.",
    ]),
  ];
}
