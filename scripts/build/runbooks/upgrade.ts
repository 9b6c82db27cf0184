/** Runbook for upgrading Nomad or Consul on the nodes. */
import type { Environment } from "../../../environments/schema";
import type { Runbook } from "./runbook";
import { inlineCode, managementLoginParagraphs } from "./shell";

export function upgradeRunbook(env: Environment, gvfx: string): Runbook {
  const { nomad, consul } = env.versions;
  const data = env.nodes.find(({ name }) => name === env.dataPlane.node)!;
  const order = [env.witness, ...env.nodes.filter(({ name }) => name !== data.name), data].map(({ name }) => name);
  return {
    name: "upgrade-nomad-consul",
    title: "Upgrade Nomad or Consul",
    symptom: [
      `You need a newer version than the environment file pins (here Nomad ${nomad.version} and Consul ${consul.version}).`,
    ],
    check: [
      "Upgrade one minor version at a time: Consul's servers, then its agents, and Nomad with or after them. " +
        "Vault is independent: use any version that `gvfx doctor` accepts.",
      {
        title: "read the upgrade notes",
        normal:
          "no note between the two versions affects workload identity, system jobs, host volumes, the Docker driver or Consul sessions",
        checkCommands: [`${gvfx} doctor`],
        otherwise: [
          "If the notes require an intermediate version, upgrade to that first.",
          "If a setting was renamed, change it in `constructs/cluster`, and test it in the lab.",
        ],
      },
      {
        title: "rehearse in the lab",
        proves: "your current versions upgrade to the lab's under load",
        normal: "no failed request, at least two servers up, and no overlap of workers",
        checkCommands: [
          "GVFX_UPGRADE_FROM_NOMAD=CURRENT_VERSION GVFX_UPGRADE_FROM_CONSUL=CURRENT_VERSION npm run test:e2e -- upgrade",
        ],
        otherwise: [`Read the node's logs: ${inlineCode(`${gvfx} lab logs witness`)}.`],
      },
    ],
    action: [
      ...managementLoginParagraphs(env, gvfx),
      {
        title: "take a snapshot",
        proves: "a rollback is possible, although an older Nomad cannot read a newer one's state",
        normal: "a snapshot file, and a backup less than an hour old. Without Vault the file holds the secrets",
        checkCommands: ["nomad operator snapshot save before-upgrade.snap", `${gvfx} data backups`],
        otherwise: ["Fix a failed [backup](../guides/backup.md) first."],
      },
      {
        title: "upgrade your own Consul",
        actions: [
          "`versions.consul` applies only to agents that foundation installed. Upgrade your servers and other agents yourself, never during a deploy.",
          "Restart one server at a time, the leader last: with two down, Consul loses its quorum and the worker stops. " +
            "While a node's Consul restarts, it resolves no service names, and its worker renews the lease at the other servers (`lease.fallback`).",
        ],
        proves: "no agent is newer than its servers",
        normal: "every server is a voter on the new version, and one leads",
        checkCommands: ["consul members", "consul operator raft list-peers"],
        otherwise: ["Wait until each server is a voter before you restart the next."],
      },
      {
        title: "upgrade the nodes",
        actions: [
          "In the environment file, set version, URL and checksum (from the publisher's SHA256SUMS) in `versions.nomad` and `versions.consul`.",
          `${inlineCode(`${gvfx} diff foundation`)} must change only the rollout steps of ${order.length} nodes.`,
          `${inlineCode(`${gvfx} deploy foundation`)} upgrades ${order.join(", ")} in turn, each once the previous one is healthy: ` +
            "the witness runs no jobs, and the data node is last. Agents restart, tasks do not. An older server may lead newer ones meanwhile.",
        ],
        normal: "three servers and two clients on the new version",
        checkCommands: ["nomad server members", "nomad node status"],
        otherwise: [
          "If the deploy stops at a node, later nodes are untouched and the other two keep the quorum. Fix the reported error, and deploy again.",
          "If the new version does not start, revert it in the environment file. " +
            `On the failed node, run ${inlineCode("nomad node drain -enable -self")} if it runs jobs, ` +
            `then ${inlineCode("systemctl stop nomad")} and ${inlineCode(`rm -r ${env.nomad.dataDir}`)}. ` +
            "Deploy again: it joins as a new server. " +
            "**Do this on one node only:** without Vault, that directory holds the secrets. On an adopted cluster, first check that it holds no volume and no Consul data.",
          "Once all three are upgraded, a rollback means restoring the snapshot on an [empty cluster](nomad-servers-lost.md).",
        ],
      },
    ],
    verification: [
      {
        title: "check the platform",
        normal: "three voters, no failed deployment, one worker, and no pending change",
        checkCommands: [
          "nomad operator autopilot health",
          `${gvfx} why`,
          `${gvfx} lease status`,
          `${gvfx} smoke`,
          `${gvfx} diff`,
        ],
        otherwise: ["Apply the fix that the failing command prints."],
      },
    ],
  };
}
