/** Runbook for upgrading Nomad or Consul on the nodes. */
import {
  AGENT_PROGRAMS,
  FORMER_DEFAULT_VERSIONS,
  listUpgradeSteps,
  MAX_LINES_PER_UPGRADE,
  PINNED_VERSIONS,
  PROGRAM_TITLES,
} from "../../../contracts/versions";
import { sh } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import type { Runbook } from "./runbook";
import { inlineCode, managementLoginParagraphs } from "./shell";

/** Describes the supported steps from the versions of release 1.3.0 to the pinned ones. */
function describeStepsFromFormerDefaults(): string {
  return AGENT_PROGRAMS.map((program) => {
    const from = FORMER_DEFAULT_VERSIONS[program];
    return `${PROGRAM_TITLES[program]} ${from} to ${listUpgradeSteps(program, from, PINNED_VERSIONS[program]).join(", then ")}`;
  }).join("; ");
}

export function upgradeRunbook(env: Environment, gvfx: string): Runbook {
  const data = env.nodes.find(({ name }) => name === env.dataPlane.node)!;
  const order = [env.witness, ...env.nodes.filter(({ name }) => name !== data.name), data].map(({ name }) => name);
  return {
    name: "upgrade-nomad-consul",
    title: "Upgrade Nomad or Consul",
    symptom: [
      `${inlineCode("status")} or ${inlineCode("doctor")} names an untrusted version, or you need a newer one. The platform is tested with Nomad ${PINNED_VERSIONS.nomad} and Consul ${PINNED_VERSIONS.consul}.`,
    ],
    check: [
      `One upgrade may advance at most ${MAX_LINES_PER_UPGRADE} release lines: 2.0 follows Nomad 1.11 and Consul 1.22. ` +
        "Upgrade Consul's servers, then its agents, and Nomad with or after them. " +
        "A deploy [refuses](../guides/versions.md#what-a-deploy-refuses) a larger jump, a downgrade, and a Consul agent newer than its servers, before it changes a node.",
      `Repeat this runbook for each step. From release 1.3.0: ${describeStepsFromFormerDefaults()}. ` +
        "For other versions, set the target in the environment file, and `gvfx doctor` lists the steps. " +
        "Vault is independent: use any version that `gvfx doctor` accepts.",
      {
        title: "read the upgrade notes",
        normal:
          "no note between the two versions affects workload identity, system jobs, host volumes, the Docker driver or Consul sessions",
        checkCommands: [`${gvfx} doctor`],
        otherwise: [
          "If `versions` has a checksum but no version, add the version that the nodes run.",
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
        checkCommands: [
          'nomad operator snapshot save "before-upgrade-$(date +%Y%m%d-%H%M%S).snap"',
          `${gvfx} data backups`,
        ],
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
          "In the environment file, set this step's `version` and `sha256` (from the publisher's SHA256SUMS) in `versions.nomad` and `versions.consul`. Update `url` if the file sets it.",
          `${inlineCode(`${gvfx} diff foundation`)} must change only the version checks and rollout steps of ${order.length} nodes.`,
          `${inlineCode(`${gvfx} deploy foundation`)} upgrades ${order.join(", ")} in turn, each once the previous one is healthy: ` +
            "the witness runs no jobs, and the data node is last. Agents restart, tasks do not. An older server may lead newer ones meanwhile.",
        ],
        normal: "three servers and two clients on the new version",
        checkCommands: ["nomad server members", "nomad node status"],
        otherwise: [
          "If the deploy stops at a node, later nodes are untouched and the other two keep the quorum. Fix the reported error, and deploy again.",
          "If Nomad's new version does not start, revert it in the environment file. " +
            `On the failed node, run ${inlineCode("nomad node drain -enable -self")} if it runs jobs, ` +
            `then ${inlineCode("systemctl stop nomad")} and ${inlineCode(sh`rm -r ${env.nomad.dataDir}`)}. ` +
            `If Consul was upgraded there too, also run ${inlineCode("systemctl stop consul")} and ${inlineCode(sh`rm -r ${env.consul.dataDir}`)}, but never on an agent of your own. ` +
            "Deploy again: it joins as a new server. " +
            "**Do this on one node only:** without Vault, that directory holds the secrets. On an adopted cluster, first check that it holds no volume and no Consul data.",
          `If only Consul's new version does not start, revert it, remove only ${inlineCode(env.consul.dataDir)} on that node, and deploy again.`,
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
