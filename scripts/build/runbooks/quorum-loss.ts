/** Two of the three Nomad servers are lost. */
import { CLUSTER_PORTS } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import type { Runbook } from "./runbook";
import { code, credentials, sshTo } from "./shell";

/** Nomad and Consul read the same recovery file. @param folder holds the server's node-id and raft/ */
function writePeers(folder: string, port: number): string {
  return (
    `printf '[{"id": "%s", "address": "ADDRESS:${port}", "non_voter": false}]' ` +
    `"$(cat ${folder}/node-id)" >${folder}/raft/peers.json`
  );
}

export function quorumLoss(env: Environment, gvfx: string): Runbook {
  const servers = [...env.nodes, env.witness];
  return {
    name: "quorum-loss",
    title: "Nomad has no quorum",
    intro: [
      'Nomad\'s commands answer "No cluster leader". ' +
        "Tasks on running machines continue, and while Consul has its quorum the worker keeps its lease and users are served. " +
        "Nothing is placed, moved or deployed, so a worker whose node is down is not replaced. " +
        "A cutover stops, because it cannot read its ledger.",
      "**If Consul's servers run on the nodes, two lost machines cost Consul its quorum too.** " +
        "The worker then cannot renew its lease and stops itself: nothing trades, and open positions stay at the exchange. " +
        "A legacy worker under the lease stops as well. Recover Consul first.",
      "Without Vault, the secrets are in Nomad's state. Running tasks keep theirs. Never delete the last server's data directory.",
      ...credentials(env, gvfx),
    ],
    steps: [
      {
        title: "find the servers that are down",
        proves: "the servers are down, and not only unreachable",
        normal: `${servers.map(({ name }) => name).join(", ")} answer "active"`,
        look: servers.map(({ name }) => `${sshTo(env, name)} systemctl is-active nomad`),
        otherwise: [
          "If a machine does not answer, start it, at its provider or by its power button.",
          `If Nomad is not active, start it, on that machine as root: ${code("systemctl start nomad")}. ` +
            `If it exits again: ${code("journalctl -u nomad -n 50 --no-pager")}.`,
          `If the machine has your own Consul server, check that too: ${code("systemctl is-active consul")}.`,
        ],
      },
      {
        title: "a leader is elected",
        proves: "two of three servers run",
        normal: "a leader, a few seconds after the second server has started. Continue with step 4",
        look: ["nomad server members", "nomad job status"],
        otherwise: [
          "Do not deploy foundation yet: its plan needs a leader.",
          "If two servers are lost for good, with their disks, continue with step 3.",
        ],
      },
      {
        title: "one server is left: make it the only voter",
        proves: "Nomad keeps its jobs, variables and identities",
        normal: "the survivor elects itself, and lists every job",
        look: ["nomad server members", "nomad job status"],
        otherwise: [
          "Power the other two off. If they returned, they would form a second cluster. " +
            "If they were Consul servers, make the survivor Consul's only voter first. As root, with Consul's data_dir for DATA_DIR and the node's tailnet address for ADDRESS: " +
            `${code("systemctl stop consul")}, ${code(writePeers("DATA_DIR", CLUSTER_PORTS.consulRpc))}, ${code("chown consul DATA_DIR/raft/peers.json")}, ${code("systemctl start consul")}. ` +
            `The survivor may lack the last writes: check ${code("consul kv get -recurse " + env.nomad.namespace + "/")} for who may trade.`,
          `On the survivor as root, with its tailnet address for ADDRESS: ` +
            `${code("systemctl stop nomad")}, ${code(writePeers(`${env.nomad.dataDir}/server`, CLUSTER_PORTS.nomadRpc))}, ${code("systemctl start nomad")}.`,
          "Point `NOMAD_ADDR` and `nomad.address` at the survivor, and `CONSUL_HTTP_ADDR` and `consul.address` if they name a lost machine.",
          "[Replace both machines](node-loss.md#4-the-node-returns-or-is-replaced) in one deploy: it waits for three servers.",
          "If the survivor is the witness, continue with [app-nodes-lost.md](app-nodes-lost.md) instead. If no server is left: [total-loss.md](total-loss.md).",
        ],
      },
      {
        title: "check the platform",
        proves: "there are three voters, and pending allocations have started",
        normal: "a failure tolerance of 1, no failed deployment, one worker",
        look: ["nomad operator autopilot health", `${gvfx} why`, `${gvfx} lease status`, `${gvfx} status`],
        otherwise: [
          `If a cutover was running, ${code(`${gvfx} cutover status`)} shows where it stopped. The command that started it resumes it.`,
        ],
      },
    ],
  };
}
