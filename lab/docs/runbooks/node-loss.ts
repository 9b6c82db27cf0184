/** Runbook for the loss of one node: what recovers automatically, and what the operator must do. */
import { sh } from "../../../contracts/shell";
import { getBackupNode, type Environment } from "../../../environments/schema";
import type { Runbook } from "./runbook";
import { inlineCode, credentialSetupParagraphs, stopAndWaitCommand } from "./shell";

const PURGE_NODE_INSTRUCTION = `${inlineCode("nomad operator api -X POST /v1/node/NODE_ID/purge </dev/null")}. ${inlineCode("nomad node status -verbose")} shows the ID.`;

export function nodeLossRunbook(env: Environment, gvfx: string): Runbook {
  const { dataPlane, consul, vault } = env;
  const files = [...new Set([consul.gossipKeyFile, consul.caFile, vault?.caFile ?? []].flat())].filter(Boolean);
  return {
    name: "node-loss",
    title: "A node is lost",
    symptom: [
      "`gvfx status` reports a node as down, and for an app node the guardian pages with `node:<name>`. Nomad marks it after 11 to 16 seconds of silence.",
      [
        "- API, frontend and RL service keep a replica on the other app node.",
        "- If the node ran the worker, ingestion stops until failover, and the API can still trade on old data. " +
          "Failover needs Nomad's and Consul's quorums, and Vault if used. " +
          "A Consul leader election restarts the lease's TTL and delays failover.",
        `- Postgres, the object store and Convex are down while ${dataPlane.node} is. The witness runs no jobs.`,
        "- With one app node, continuous backup stops. Each run takes a base backup and copies it to S3, if configured.",
      ].join("\n"),
      "**Do not restart another node, or its Consul server, until this one is back:** one more loss [costs the quorum](quorum-loss.md).",
    ],
    check: [
      ...credentialSetupParagraphs(env, gvfx),
      {
        title: "find the lost node",
        normal: "one node is down or disconnected, the others are ready, and Nomad has a leader",
        checkCommands: ["nomad node status", "nomad server members"],
        otherwise: [
          "If Nomad does not respond, point `NOMAD_ADDR` at the other app node. If `consul.address` names the lost node, point it and `CONSUL_HTTP_ADDR` at another Consul server.",
          "If Nomad has no leader: [quorum-loss.md](quorum-loss.md). If both app nodes are lost: [app-nodes-lost.md](app-nodes-lost.md).",
          "If the node runs but is unreachable, fix the network. Nothing has to move.",
        ],
      },
      {
        title: "check the worker",
        normal:
          "after the [failover time](../design/worker.md#failover-times), a worker on the remaining app node holds the lease. None starts while the data node is down",
        checkCommands: [`${gvfx} lease status`],
        otherwise: [
          `Find out why it did not start: ${inlineCode(`${gvfx} why gvfx-worker`)}.`,
          "A worker on an unreachable node [stops itself](../design/worker.md) before its lease expires.",
          "If the node was lost during a drain or deploy, the new allocation can stay `pending` for a day, waiting for the old one to stop. " +
            `Remove the disconnected node, which rejoins when it returns: ${PURGE_NODE_INSTRUCTION}`,
        ],
      },
      {
        title: "check the app",
        normal: `new rows arrive, and only requests to the lost node fail. Without ${dataPlane.node}, all data reads fail`,
        checkCommands: [`${gvfx} smoke`],
        otherwise: [
          "In the first minute, a service can still resolve the lost node's gateway, and its call then hangs. Repeat the check.",
          `List the failed deployments: ${inlineCode(`${gvfx} why`)}. ` +
            "It also lists the jobs that are pinned to the lost node, such as the backup's stream, and so exits with 1 until that node is back.",
        ],
      },
    ],
    action: [
      {
        title: "the node returns, or is replaced",
        actions: [
          "Restart the machine if you can, and skip the rest of this list: it rejoins automatically. " +
            "Before Nomad 2.0.7, a node that was cut off for more than 8 hours without a restart may stay `down`, " +
            "because its identity has expired: restart its `nomad` unit.",
          `If ${dataPlane.node} is permanently lost, [restore its data](data-node-lost.md) first.`,
          `Power the old machine off. Remove an app node from Nomad, so that no job waits for it: ${PURGE_NODE_INSTRUCTION}`,
          `Prepare a machine with Docker, your SSH key, and the old one's tailnet name and address. Copy ${files.join(", ")} to it from another node. ` +
            "A witness that foundation created at Vultr needs neither: delete its instance, and the deploy recreates it.\n\n   " +
            "If the node ran [your own Consul](../guides/adopt.md#consul-on-the-same-machines) server or agent, remove the old member with `consul force-leave -prune NAME`, which needs `operator:write`. " +
            "Then install Consul on the new machine under the old node name. If it is a server, wait until it is a voter.",
          "In the environment file, set `ssh.hostKey` to the new machine's key. " +
            "**Do not reuse the old host key:** foundation recognizes a new machine by it. " +
            "If `nomad.address` names the lost node, point it at the other app node.",
          `Install the node: ${inlineCode(`${gvfx} deploy foundation`)}.`,
          "If the lost node held the backups, every backup fails until you accept a new repository. " +
            `On the new node as root: ${inlineCode(sh`touch ${getBackupNode(env).volumesRoot}/gvfx-backup/accept-repository`)}.`,
        ],
        normal: "three Nomad servers and two app nodes",
        checkCommands: ["nomad node status", "nomad server members", `${gvfx} status`],
        otherwise: [
          `Read its logs, on the node as root: ${inlineCode("journalctl -u nomad -u consul -n 50 --no-pager")}.`,
        ],
      },
    ],
    verification: [
      {
        title: "check the platform",
        normal: "no failed deployment, one worker, fresh data, a recent backup, and no pending change",
        checkCommands: [
          `${gvfx} why`,
          `${gvfx} lease status`,
          `${gvfx} smoke`,
          `${gvfx} data backups`,
          `${gvfx} diff app`,
        ],
        otherwise: [
          `If the newest backup predates the loss, take one: ${inlineCode("nomad job periodic force gvfx-backup")}.`,
          ...(env.metrics
            ? [
                `Metrics stay on the data node once they run there. To move them, discarding their history: ` +
                  `${inlineCode(stopAndWaitCommand("gvfx-metrics"))}, ${inlineCode("nomad job stop -purge gvfx-metrics")}, then ${inlineCode(`${gvfx} deploy app`)}.`,
              ]
            : []),
        ],
      },
    ],
  };
}
