/** A node is lost: what recovers by itself, and what the operator must do. */
import { nodeWithoutData, type Environment } from "../../../environments/schema";
import type { Runbook } from "./runbook";
import { code, credentials } from "./shell";

export function nodeLoss(env: Environment, gvfx: string): Runbook {
  const { dataPlane, witness, consul, vault } = env;
  const files = [...new Set([consul.gossipKeyFile, consul.caFile, vault?.caFile ?? []].flat())].filter(Boolean);
  return {
    name: "node-loss",
    title: "A node is lost",
    intro: [
      "Nomad marks a silent node as lost after ten to fifteen seconds. The API, frontend and RL service keep a replica on the other app node. " +
        "The worker has one allocation: if it was on the lost node, trading stops until Nomad has started a replacement, " +
        "which needs the quorums of Nomad and Consul, and Vault if you use it. " +
        `Postgres, MinIO and Convex stay with their data on ${dataPlane.node}, and are down while it is. ` +
        `The witness (${witness.name}) runs no jobs.`,
      "Two of three Nomad servers are a quorum. After one more loss Nomad schedules nothing: [quorum-loss.md](quorum-loss.md). If both app nodes are lost: [app-nodes-lost.md](app-nodes-lost.md).",
      "With one app node there is no continuous backup. Each run takes a base backup on that node and copies it to S3, if you have that.",
      "If Consul's servers run on the nodes, a Consul server is lost too. The other two keep the quorum, and the worker's lease with it. " +
        "If the lost server was Consul's leader, the election restarts the lease's TTL, so a replacement worker starts that much later. " +
        "Do not restart another node, or its Consul, until the lost one is back.",
      ...credentials(env, gvfx),
    ],
    steps: [
      {
        title: "find the lost node",
        proves: "one node is lost, and not several",
        normal: "one node is down or disconnected, the others are ready, and Nomad has a leader",
        look: ["nomad node status", "nomad server members"],
        otherwise: [
          "If Nomad does not answer, set `NOMAD_ADDR` to the other app node. If `consul.address` names the lost node, point it and `CONSUL_HTTP_ADDR` at another Consul server.",
          "If Nomad has no leader: [quorum-loss.md](quorum-loss.md).",
          "If the node runs but is unreachable, fix the network. Nothing has to move.",
        ],
      },
      {
        title: "exactly one worker runs",
        proves: "trading and ingestion continue",
        normal: "a worker on the remaining app node holds the lease, about a minute after the loss",
        look: [`${gvfx} lease status`],
        otherwise: [
          `Find out why it did not start: ${code(`${gvfx} why gvfx-worker`)}.`,
          "A worker on an unreachable node [stops itself](../design/worker.md) before its lease expires. You need not stop it.",
          "If the node was lost during a drain or a deploy, a new allocation can stay `pending` for a day: it waits for the old one to confirm its stop. " +
            `Remove the disconnected node, which rejoins when it returns: ${code("nomad operator api -X POST /v1/node/NODE_ID/purge </dev/null")}. ` +
            `${code("nomad node status -verbose")} shows the ID.`,
        ],
      },
      {
        title: "users are served",
        proves: "the remaining replicas answer with fresh data",
        normal: `new rows arrive, and only requests to the lost node fail. Without ${dataPlane.node}, every read of data fails too`,
        look: [`${gvfx} smoke`],
        otherwise: [`List the failed deployments: ${code(`${gvfx} why`)}.`],
      },
      {
        title: "the node returns, or is replaced",
        proves: "there are three Nomad servers and two app nodes again",
        normal: "a node that restarts rejoins by itself",
        look: ["nomad node status", "nomad server members", `${gvfx} status`],
        otherwise: [
          `If it runs but does not rejoin, read its logs, on the node as root: ${code("journalctl -u nomad -u consul -n 50 --no-pager")}.`,
          `If ${dataPlane.node} is lost for good, [restore its data](data-node-lost.md) first.`,
          `To replace a node, power the old machine off. For an app node, remove it from Nomad, so that no job waits for it: ` +
            `${code("nomad operator api -X POST /v1/node/NODE_ID/purge </dev/null")}. ${code("nomad node status -verbose")} shows the ID.`,
          `Prepare a machine with Docker, your SSH key, and the old one's name and address on the tailnet. Copy ${files.join(", ")} from another node. ` +
            "A witness that foundation created at Vultr needs no preparation: delete its instance, and the deploy recreates it. " +
            "If the node ran your own Consul server or agent, install and configure Consul yourself, under the old node name ([settings](../guides/existing-consul.md)): foundation does not. " +
            "Remove the old member first (consul force-leave -prune NAME, with operator:write), and wait until a new server is a voter.",
          "In the environment file, set its `ssh.hostKey` to the new machine's key. " +
            "**Do not reuse the old host key:** a changed key is how foundation recognizes a new machine. " +
            "If `nomad.address` names the lost node, point it at the other app node.",
          `Install the node: ${code(`${gvfx} deploy foundation`)}.`,
          "If the lost node held the backups, they are lost with it, and every run fails until you accept a new repository. " +
            `On the new node as root: ${code(`touch ${nodeWithoutData(env).volumesRoot}/gvfx-backup/accept-repository`)}.`,
        ],
      },
      {
        title: "check the platform",
        proves: "the platform has recovered",
        normal: "no failed deployment, one worker, fresh data, a recent backup, and no pending change",
        look: [`${gvfx} why`, `${gvfx} lease status`, `${gvfx} smoke`, `${gvfx} data backups`, `${gvfx} diff app`],
        otherwise: [
          `If the newest backup is from before the loss, take one now: ${code("nomad job periodic force gvfx-backup")}.`,
          ...(env.metrics
            ? [
                `Metrics stay on the data node once they run there. To move them, which discards their history: ` +
                  `${code("nomad job stop -purge gvfx-metrics")}, then ${code(`${gvfx} deploy app`)}.`,
              ]
            : []),
        ],
      },
    ],
  };
}
