/** Runbook for the loss of two of the three Nomad servers. */
import { CLUSTER_PORTS } from "../../../contracts/services";
import { sh } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import type { Runbook } from "./runbook";
import { inlineCode, credentialSetupParagraphs, sshCommandForServer } from "./shell";

/**
 * Returns the shell command that writes a single-voter peers.json. Nomad and Consul use the same format.
 * @param folder the directory that contains the server's node-id and raft/
 */
function writePeersCommand(folder: string, port: number): string {
  return (
    `printf '[{"id": "%s", "address": "ADDRESS:${port}", "non_voter": false}]' ` +
    sh`"$(cat ${folder}/node-id)" >${folder}/raft/peers.json`
  );
}

export function quorumLossRunbook(env: Environment, gvfx: string): Runbook {
  const servers = [...env.nodes, env.witness];
  return {
    name: "quorum-loss",
    title: "Nomad has no quorum",
    symptom: [
      'Nomad commands fail with "No cluster leader". ' +
        "Running tasks continue and keep their secrets. While Consul has its quorum, the worker keeps its lease and users are served. " +
        "Nothing is scheduled, so there is no worker failover. A cutover stops, because it cannot read its ledger.",
      "**If Consul's servers run on the nodes, Consul loses its quorum too.** " +
        "A worker under the lease, Nomad's or legacy's, then stops itself, and open positions stay at the exchange. Recover Consul first.",
      "Never delete the last server's data directory: without Vault, it holds the secrets.",
    ],
    check: [
      ...credentialSetupParagraphs(env, gvfx),
      {
        title: "find the servers that are down",
        proves: "the servers are down, not just unreachable",
        normal: 'at most one prints "active"',
        checkCommands: servers.map(({ name }) => `${sshCommandForServer(env, name)} systemctl is-active nomad`),
        otherwise: ["Fix the network between the servers."],
      },
    ],
    action: [
      {
        title: "restart the servers",
        actions: [
          "Power on any machine that does not respond.",
          `Start Nomad, on that machine as root: ${inlineCode("systemctl start nomad")}. ` +
            `If it exits again: ${inlineCode("journalctl -u nomad -n 50 --no-pager")}.`,
          `If the machine runs a Consul server, check that too: ${inlineCode("systemctl is-active consul")}.`,
        ],
        normal: "a leader within seconds. Continue with step 4",
        checkCommands: ["nomad server members", "nomad job status"],
        otherwise: [
          "Do not deploy foundation yet: its plan needs a leader.",
          "If two servers are permanently lost, continue with step 3.",
        ],
      },
      {
        title: "one server is left: make it the only voter",
        actions: [
          "Power the other two off, or they could form a second cluster. " +
            "If they were Consul servers, make the survivor Consul's only voter first. As root, with Consul's data_dir for DATA_DIR and the node's tailnet address for ADDRESS: " +
            `${inlineCode("systemctl stop consul")}, ` +
            `${inlineCode(writePeersCommand("DATA_DIR", CLUSTER_PORTS.consulRpc))}, ` +
            `${inlineCode("chown consul DATA_DIR/raft/peers.json")}, ${inlineCode("systemctl start consul")}. ` +
            `The survivor may lack the last writes: check the worker's owner with ${inlineCode("consul kv get -recurse " + env.nomad.namespace + "/")}.`,
          `On the survivor as root, with its tailnet address for ADDRESS: ` +
            `${inlineCode("systemctl stop nomad")}, ` +
            `${inlineCode(writePeersCommand(`${env.nomad.dataDir}/server`, CLUSTER_PORTS.nomadRpc))}, ` +
            `${inlineCode("systemctl start nomad")}.`,
          "Point `NOMAD_ADDR` and `nomad.address` at the survivor, and `CONSUL_HTTP_ADDR` and `consul.address` if they name a lost machine.",
          "If the survivor is the witness, continue with [app-nodes-lost.md](app-nodes-lost.md). " +
            "Otherwise, once it leads, [replace both machines](node-loss.md#4-the-node-returns-or-is-replaced) in one deploy, which waits for three servers.",
        ],
        normal: "a leader, and every job listed",
        checkCommands: ["nomad server members", "nomad job status"],
        otherwise: ["If no server is left: [total-loss.md](total-loss.md)."],
      },
    ],
    verification: [
      {
        title: "check the platform",
        normal: "a failure tolerance of 1, no failed deployment, one worker",
        checkCommands: ["nomad operator autopilot health", `${gvfx} why`, `${gvfx} lease status`, `${gvfx} status`],
        otherwise: [
          `If a cutover was running, ${inlineCode(`${gvfx} cutover status`)} shows where it stopped. Repeat its command to resume.`,
        ],
      },
    ],
  };
}
