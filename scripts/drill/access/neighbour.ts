/** Connects to the platform's ports from a simulated machine on each node's LAN, outside the tailnet. */
import { loadShellScript } from "../../../constructs/shell-script";
import { quoteShellWord } from "../../../contracts/shell";
import { hasExistingConsul, type Environment } from "../../../environments/schema";
import { formatTable } from "../../command/format";
import { IncompleteProbeOutput, ParsedProbeOutput } from "../../health/doctor/probe/lines";
import { PROBE_BEGIN_MARKER, PROBE_END_MARKER } from "../../health/doctor/probe/markers";
import { listNodesToProbe, type ProbedNode } from "../../health/doctor/probe/plan";
import type { Connection } from "../../systems/connection";
import { runScript, SshFailure } from "../../systems/ssh";

export interface NodeShell extends Pick<ProbedNode, "name" | "role" | "address"> {
  /** Runs a shell script as root on the node, and returns its output lines. */
  readonly run: (script: string, signal?: AbortSignal) => Promise<readonly string[]>;
}

/** The results on one node. Each target is an `address:port` of the node, or of a container on a Docker bridge. */
export interface NeighbourResult {
  readonly node: string;
  readonly verdict: "pass" | "fail" | "inconclusive";
  /** Targets to which the neighbour connected. */
  readonly open: readonly string[];
  /** Targets to which the node itself connected, and the neighbour did not. */
  readonly closed: readonly string[];
  /** The reason that some or all targets are untested. */
  readonly problem?: string;
}

interface NeighbourOptions {
  /** The only port to test. @default all of the platform's listening TCP ports */
  readonly port?: number;
  readonly signal?: AbortSignal;
}

/** Returns the nodes that have a pinned host key, which excludes a witness that Vultr creates. */
export function listNodesOverSsh(connection: Connection): NodeShell[] {
  return listNodesToProbe(connection.env).map((node) => ({
    ...node,
    run: (script, signal) => runScript({ ...node, identityFile: connection.identityFile() }, script, { signal }),
  }));
}

export function attemptNeighbourConnections(
  env: Environment,
  nodes: readonly NodeShell[],
  { port, signal }: NeighbourOptions = {},
): Promise<NeighbourResult[]> {
  return Promise.all(
    nodes.map(async (node): Promise<NeighbourResult> => {
      try {
        return judgeNode(node.name, await node.run(buildNeighbourScript(env, node, port), signal));
      } catch (error) {
        if (signal?.aborted || !(error instanceof SshFailure || error instanceof IncompleteProbeOutput)) throw error;
        return { node: node.name, verdict: "inconclusive", open: [], closed: [], problem: error.message };
      }
    }),
  );
}

function buildNeighbourScript(env: Environment, node: NodeShell, port: number | undefined): string {
  const settings: Readonly<Record<string, string>> = {
    address: node.address,
    // An existing Consul agent is the operator's service.
    agents: hasExistingConsul(env, node.name) ? "nomad" : "nomad|consul",
    namespace: node.role === "app" ? env.nomad.namespace : "",
    ports: `${port ?? "[0-9]+"}`,
    begin: PROBE_BEGIN_MARKER,
    end: PROBE_END_MARKER,
  };
  return [
    ...Object.entries(settings).map(([name, value]) => `${name}=${quoteShellWord(value)}`),
    loadShellScript("scripts/drill/access/neighbour.sh"),
  ].join("\n");
}

function judgeNode(node: string, lines: readonly string[]): NeighbourResult {
  const { one, parts } = new ParsedProbeOutput(lines);
  const [open, closed, untested]: string[][] = [[], [], []];
  for (const [target, before, neighbour, after] of parts("target").sort(([a], [b]) => compareTargets(a, b))) {
    if (neighbour === "open") open.push(target);
    else if (before === "open" && after === "open" && neighbour !== "unknown") closed.push(target);
    // Docker also publishes a port on which its container does not listen.
    else if (before !== "refused" || after !== "refused") untested.push(target);
  }
  const failedControl = one("problem");
  const problem =
    failedControl ??
    (untested.length > 0 ? `no clear result for ${untested.join(" ")}` : undefined) ??
    (open.length + closed.length === 0 ? "none of the platform's ports is listening" : undefined);
  const verdict = open.length > 0 ? "fail" : problem === undefined ? "pass" : "inconclusive";
  return { node, verdict, open, closed: failedControl === undefined ? closed : [], problem };
}

const compareTargets = (a: string, b: string): number => a.localeCompare(b, "en", { numeric: true });

export function formatNeighbourReport(results: readonly NeighbourResult[]): string {
  const describe = ({ verdict, open, closed, problem }: NeighbourResult): string =>
    ({
      pass: `reaches none of ${closed.length} listening ports`,
      fail: `reaches ${open.join(" ")}`,
      inconclusive: `inconclusive: ${problem}`,
    })[verdict];
  const has = (verdict: NeighbourResult["verdict"]): boolean => results.some((it) => it.verdict === verdict);
  return [
    "A neighbour on the node's LAN, outside the tailnet:",
    ...formatTable(results.map((it) => [it.node, describe(it)])),
    ...(has("fail")
      ? [
          "These ports need no tailnet login, so the neighbour may be able to trade.\nFix: gvfx deploy foundation; if that changes nothing, see: gvfx doctor",
        ]
      : []),
    ...(has("inconclusive") ? ["Fix: check the node with gvfx doctor and gvfx status, then repeat the drill"] : []),
  ].join("\n");
}
