/** Finds the servers of an adopted Nomad cluster that still accept RPC without TLS, and the clients that rely on it. */
import { formatSettings } from "../../../constructs/cluster/apply/script";
import { loadShellScript } from "../../../constructs/shell-script";
import { CLUSTER_PORTS } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import { runScript, type RunScriptOptions, type SshTarget } from "../../systems/ssh";

export interface RpcInspection {
  /** The servers that answer without TLS. */
  readonly plaintext: readonly string[];
  /** The servers that could not be asked. */
  readonly unknown: readonly string[];
  /** Addresses of the other machines that are connected to any of those servers. */
  readonly clients: readonly string[];
}

export function buildInspectRpcScript(address: string, port: number = CLUSTER_PORTS.nomadRpc): string {
  const script = loadShellScript("scripts/deploy/adopt/plaintext-rpc.sh");
  return [...formatSettings({ address, port: String(port) }), script].join("\n");
}

/**
 * Asks each server from its own node, because operators cannot reach the RPC port.
 * @throws SshFailure
 */
export async function inspectRpc(
  env: Environment,
  machine: (name: string) => SshTarget,
  options: Pick<RunScriptOptions, "signal" | "variables"> = {},
  run: typeof runScript = runScript,
): Promise<RpcInspection> {
  const servers = [...env.nodes, env.witness];
  const reports = await Promise.all(
    servers.map(async ({ name, tailnetAddress }) => ({
      name,
      lines: await run(machine(name), buildInspectRpcScript(tailnetAddress!), options),
    })),
  );
  const open = reports.filter(({ lines }) => !lines.includes("rpc tls"));
  const plaintext = open.filter(({ lines }) => lines.includes("rpc plaintext")).map(({ name }) => name);
  const peers = open.flatMap(({ lines }) => lines.flatMap((line) => /^peer (.+)/.exec(line)?.[1] ?? []));
  return {
    plaintext,
    unknown: open.map(({ name }) => name).filter((name) => !plaintext.includes(name)),
    clients: [...new Set(peers)].filter((peer) => !servers.some(({ tailnetAddress }) => tailnetAddress === peer)),
  };
}
