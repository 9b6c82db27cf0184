/** Two of the three Nomad servers are lost. */
import type { Environment } from "../../../environments/schema";
import type { Runbook } from "./runbook";
import { code, credentials, sshTo } from "./shell";

export function quorumLoss(env: Environment, gvfx: string): Runbook {
  const servers = [...env.nodes, env.witness];
  const folder = `${env.nomad.dataDir}/server`;
  const writePeers =
    `printf '[{"id": "%s", "address": "ADDRESS:4647", "non_voter": false}]' ` +
    `"$(cat ${folder}/node-id)" >${folder}/raft/peers.json`;
  return {
    name: "quorum-loss",
    title: "Nomad has no quorum",
    intro: [
      'Nomad\'s commands answer "No cluster leader". ' +
        "Tasks on running machines continue: the worker keeps its lease, which is in Consul, and users are served. " +
        "Nothing is placed, moved or deployed, so a worker whose node is down is not replaced. " +
        "A cutover stops, because it cannot read its ledger.",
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
          "Power the other two off. If they returned, they would form a second cluster.",
          `On the survivor as root, with its tailnet address for ADDRESS: ` +
            `${code("systemctl stop nomad")}, ${code(writePeers)}, ${code("systemctl start nomad")}.`,
          "Point `NOMAD_ADDR` and `nomad.address` at the survivor.",
          "[Replace both machines](node-loss.md#4-the-node-returns-or-is-replaced) in one deploy: it waits for three servers.",
          "If no server is left: [restore Nomad's snapshot](../restore.md#all-nomad-servers-are-lost).",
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
