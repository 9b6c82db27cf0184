/**
 * `gvfx drill access`: opens real connections across the tailnet and compares the results with the policy, then tries
 * the nodes' ports from outside the tailnet.
 */
import { networkInterfaces } from "node:os";
import { Command } from "commander";
import { tailnetMachines } from "../../../constructs/tailnet/parties";
import { requireTailnetEnvironment, tailnetPolicy } from "../../../constructs/tailnet/policy";
import { createCommandActionFactory } from "../../systems/command-context";
import { formatTable } from "../../command/format";
import { EXIT_CODE } from "../../command/exit-codes";
import type { Connection, NetworkProbeHost } from "../../systems/connection";
import { groupBy } from "../../command/collections";
import { declareModes } from "../../command/modes";
import { planConnectionAttempts, identifyLocalHost, type ConnectionAttempt } from "./attempts";
import { findReachableTargets } from "./connections";
import { attemptNeighbourConnections, formatNeighbourReport, listNodesOverSsh, type NodeShell } from "./neighbour";
import type { CommandIo } from "../../command/io";
import type { Environment } from "../../../environments/schema";

interface AccessDrillDependencies extends CommandIo {
  /** Machines of the tailnet from which access is tested. @default the environment's own machines */
  readonly probeHosts?: (connection: Connection) => readonly NetworkProbeHost[];
  /** Nodes that get a LAN neighbour. @default the environment's nodes, over SSH */
  readonly nodeShells?: (connection: Connection) => readonly NodeShell[];
}

interface ConnectionResult {
  readonly from: string;
  readonly to: string;
  readonly port: number;
  readonly granted: boolean;
  readonly reached: boolean;
  /**
   * False if the source or the target machine had no successful connection in the whole drill, and so may be offline.
   */
  readonly conclusive: boolean;
}

export function accessDrillCommand(environment: () => Environment, io: AccessDrillDependencies = {}): Command {
  const { probeHosts: listProbeHosts = (connection) => connection.probeHosts(), nodeShells = listNodesOverSsh } = io;
  const run = createCommandActionFactory(environment, io, { interrupt: {} });
  return declareModes(new Command("access"), "writes")
    .description("test access from the tailnet and from each node's LAN, with real connections")
    .option("--json", "print the result as JSON")
    .addHelpText(
      "after",
      `
Opens and closes connections; sends no data and interrupts nothing.
It connects from this machine and from those that it can log in to.
On each node, a temporary network namespace acts as a LAN neighbour outside the tailnet. That needs root.
TCP only: a denied UDP packet looks the same as an unanswered one.
Exit status: 0 access matches the policy and the neighbour reaches nothing, 1 otherwise, or if inconclusive.`,
    )
    .action(
      run(async ({ env: given, connection, say, printResult, signal }) => {
        const env = requireTailnetEnvironment(given);
        const policy = tailnetPolicy(env);
        const machines = tailnetMachines(env);
        const ownAddresses = Object.values(networkInterfaces()).flatMap((all = []) => all.map((it) => it.address));
        const probeHosts = listProbeHosts(connection).map((host) => identifyLocalHost(host, machines, ownAddresses));
        const people = [env.tailnet.operatorGroup, env.tailnet.userGroup];
        const plans = probeHosts.map((from) => ({
          from,
          attempts: planConnectionAttempts(policy, from, machines, people),
        }));
        const first = await attemptConnections(plans, signal);
        for (const { from, attempts } of plans) say(`${from.name}: ${attempts.length} connections tried`);
        // Hundreds of parallel connections can time out on a small machine, so retry those that failed although the
        // tailnet policy allows them.
        const late = plans.map(({ from, attempts }) => ({
          from,
          attempts: attempts.filter((it) => it.granted && !first.has(formatConnection(from, it))),
        }));
        const again = await attemptConnections(late, signal);
        // If an allowed connection from a machine succeeded only on the retry, also retry that machine's denied
        // connections: a spurious timeout could have hidden an open port.
        const doubtful = plans
          .filter(({ from, attempts }) => attempts.some((it) => again.has(formatConnection(from, it))))
          .map(({ from, attempts }) => ({ from, attempts: attempts.filter(({ granted }) => !granted) }));
        const seen = new Set([...first, ...again, ...(await attemptConnections(doubtful, signal))]);
        const all = markConclusive(
          plans.flatMap(({ from, attempts }) =>
            attempts.map((it) => {
              const reached = seen.has(formatConnection(from, it));
              return { from: from.name, to: it.to.name, port: it.port, granted: it.granted, reached };
            }),
          ),
        );
        const wrong = all.filter(({ granted, reached }) => granted !== reached);
        const neighbours = await attemptNeighbourConnections(env, nodeShells(connection), { signal });
        printResult(
          { connections: all, neighbours },
          () => `${formatAccessReport(all, wrong)}\n\n${formatNeighbourReport(neighbours)}`,
        );
        const matchesPolicy = wrong.length === 0 && all.some(({ conclusive }) => conclusive);
        return matchesPolicy && neighbours.every(({ verdict }) => verdict === "pass") ? EXIT_CODE.ok : EXIT_CODE.failed;
      }),
    );
}

/**
 * Marks a result as conclusive only if both of its machines had at least one successful connection. A denied connection
 * times out just like one to an offline machine.
 */
function markConclusive(results: readonly Omit<ConnectionResult, "conclusive">[]): ConnectionResult[] {
  const online = new Set(results.flatMap(({ from, to, reached }) => (reached ? [from, to] : [])));
  return results.map((it) => ({ ...it, conclusive: online.has(it.from) && online.has(it.to) }));
}

interface HostAttempts {
  readonly from: NetworkProbeHost;
  readonly attempts: readonly ConnectionAttempt[];
}

const formatConnection = (from: NetworkProbeHost, { to, port }: ConnectionAttempt): string =>
  `${from.name} ${to.address}:${port}`;

/** Attempts the connections, and returns those that reached their target, formatted by `formatConnection`. */
async function attemptConnections(plans: readonly HostAttempts[], signal: AbortSignal): Promise<ReadonlySet<string>> {
  const reached = await Promise.all(
    plans
      .filter(({ attempts }) => attempts.length > 0)
      .map(async ({ from, attempts }) => {
        const targets = attempts.map(({ to, port }) => `${to.address}:${port}`);
        // Derive one abort signal per host, so that a dozen child processes do not exceed one signal's listener limit.
        const answered = await findReachableTargets(from, targets, AbortSignal.any([signal]));
        return [...answered].map((target) => `${from.name} ${target}`);
      }),
  );
  return new Set(reached.flat());
}

function formatAccessReport(all: readonly ConnectionResult[], wrong: readonly ConnectionResult[]): string {
  const reached = all.filter((it) => it.reached);
  const pairs = groupBy(reached, ({ from, to }) => `${from} ${to}`);
  const ways = [...pairs.values()].map((pair) => [pair[0].from, pair[0].to, pair.map(({ port }) => port).join(" ")]);
  const conclusive = all.filter((it) => it.conclusive).length;
  const unseen = [...new Set(all.flatMap(({ from, to }) => [from, to]))].filter(
    (name) => !reached.some(({ from, to }) => from === name || to === name),
  );
  const verdict =
    wrong.length > 0
      ? `${wrong.length} of ${all.length} connections do not match the policy:`
      : conclusive === 0
        ? `Inconclusive: none of ${all.length} connections succeeded, and a denied one looks like any other timeout.`
        : `${conclusive === all.length ? "All" : `${conclusive} of`} ${all.length} connections match the policy.`;
  const doubts = [
    ...(conclusive > 0
      ? [`The others are inconclusive: no connection from or to ${unseen.join(", ")} succeeded, as if offline.`]
      : []),
    "Fix: check that the machines are online: tailscale status",
  ];
  const fixHints = [
    "Open: another rule in the tailnet policy allows it.",
    "Closed: the platform's policy is not applied, or the machine is down; see: gvfx doctor, gvfx deploy foundation",
  ];
  return [
    ...formatTable([["from", "to", "reachable ports"], ...ways]),
    "",
    verdict,
    ...formatTable(
      wrong.map((it) => [it.from, it.to, `${it.port}`, it.reached ? "open, but not granted" : "closed, but granted"]),
    ),
    ...(wrong.length > 0 ? fixHints : conclusive === 0 || conclusive < all.length ? doubts : []),
  ].join("\n");
}
