/**
 * Preflight checks that a cutover adds to those of `gvfx doctor`: Nomad has a leader, every node is ready, and the
 * later steps and a rollback can succeed.
 */
import type { NomadApi } from "../../../scripts/systems/nomad/api";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../scripts/command/outcome";
import type { CheckResult } from "../../../scripts/health/acceptance/result";
import type { SettingDifference } from "../../../scripts/systems/legacy/settings/compare";
import { formatDifferences } from "../../../scripts/systems/legacy/settings/report";
import type { LegacyProcessControl, WorkerInventory } from "../clients";
import type { ClientNode } from "../../../scripts/systems/nomad/schemas";
import type { AppApiGetter } from "../../../runtime/guardian/agent-runs";
import { checkTradingModelsLoadable } from "./models";

export interface PreflightOptions {
  readonly nomad: NomadApi;
  /** Expected number of Nomad servers. */
  readonly servers: number;
  readonly appNodes: readonly string[];
  readonly legacy: Pick<LegacyProcessControl, "worker"> & { checkReadiness(): Promise<readonly string[]> };
  /** Differences between legacy's settings and the platform's that the operator has not accepted. */
  readonly settingDifferences: () => Promise<readonly SettingDifference[]>;
  /** Sends a read request to the app's API. Omitted if the app's settings disable the trading agent's data store. */
  readonly readApp?: AppApiGetter;
  readonly workers: () => Promise<WorkerInventory>;
  /** Returns the Consul keys that a cutover or rollback sets but the operator's ACL token may not write. */
  readonly unwritableKeys: () => Promise<readonly string[]>;
  /**
   * Checks for conflicting jobs. Set only if the platform uses a pre-existing (adopted) Nomad cluster.
   * @throws Error if the app already runs there in jobs that the platform does not manage
   */
  readonly requireNoForeignApp?: () => Promise<void>;
  /**
   * The IP allowlist of the exchange API key, and a function that looks up the legacy host's public IP address. Omitted
   * if the key has no allowlist.
   */
  readonly egress?: { readonly addresses: readonly string[]; readonly legacy: () => Promise<string | undefined> };
  /** The command that shows which worker runs on the legacy host. */
  readonly seeLegacy: string;
}

export async function runPreflightChecks({
  nomad,
  servers,
  appNodes,
  legacy,
  settingDifferences,
  readApp,
  workers,
  unwritableKeys,
  requireNoForeignApp,
  egress,
  seeLegacy,
}: PreflightOptions): Promise<CheckResult[]> {
  const judgeOrInconclusive = async (judge: () => Promise<CheckOutcome>, fix: string): Promise<CheckOutcome> =>
    judge().catch((error: unknown) => inconclusiveOutcome((error as Error).message, fix));
  return [
    {
      id: "nomad-quorum",
      title: "Nomad: quorum",
      outcome: await judgeOrInconclusive(
        async () => judgeQuorum(await nomad.leader(), await nomad.peers(), servers),
        "see docs/runbooks/quorum-loss.md",
      ),
    },
    {
      id: "nomad-nodes",
      title: "Nomad: both app nodes are ready",
      outcome: await judgeOrInconclusive(
        async () => judgeAppNodes(await nomad.nodes(), appNodes),
        "see docs/runbooks/node-loss.md",
      ),
    },
    {
      id: "legacy",
      title: "legacy: its host is reachable",
      outcome: await judgeOrInconclusive(async () => {
        const { running, foreign } = await legacy.worker();
        return passedOutcome(
          `${running ?? "no worker runs"}${foreign.length > 0 ? `; also ${foreign.join(", ")}` : ""}`,
        );
      }, `see: ${seeLegacy}`),
    },
    {
      id: "legacy-commands",
      title: "legacy: its processes can be stopped and started again",
      outcome: await judgeOrInconclusive(async () => {
        const problems = await legacy.checkReadiness();
        return problems.length === 0
          ? passedOutcome("the login shell finds the programs of legacy.commands")
          : failedOutcome(problems.join("; "), "fix these on the legacy host: a rollback needs them");
      }, `see: ${seeLegacy}`),
    },
    {
      id: "legacy-settings",
      title: "legacy: the platform has the settings of its env files",
      outcome: await judgeOrInconclusive(
        async () => judgeSettings(await settingDifferences()),
        "check that dataMove.envFiles names legacy's env files, and that the SSH user can read them",
      ),
    },
    {
      id: "worker-inspection",
      title: "workers and their connections can be listed on every machine",
      outcome: await judgeOrInconclusive(async () => judgeWorkerVisibility(await workers()), `see: ${seeLegacy}`),
    },
    {
      id: "consul-rights",
      title: "Consul: the token may set the switches",
      outcome: await judgeOrInconclusive(async () => {
        const keys = await unwritableKeys();
        return keys.length === 0
          ? passedOutcome("worker owner, traffic, sections and evidence")
          : failedOutcome(
              `the token may not write ${keys.join(", ")}`,
              "set CONSUL_HTTP_TOKEN to a token with write access",
            );
      }, "check CONSUL_HTTP_TOKEN, and that Consul has a leader"),
    },
    ...(readApp
      ? [
          {
            id: "legacy-models",
            title: "legacy: no model in use is a file on its host",
            outcome: await judgeOrInconclusive(() => checkTradingModelsLoadable(readApp), "see: gvfx logs api"),
          },
        ]
      : []),
    ...(requireNoForeignApp
      ? [
          {
            id: "foreign-app",
            title: "Nomad: the app does not run as foreign jobs",
            outcome: await judgeOrInconclusive(
              () => requireNoForeignApp().then(() => passedOutcome("no such job")),
              "see: nomad job status -namespace '*'",
            ),
          },
        ]
      : []),
    ...(egress
      ? [
          {
            id: "legacy-address",
            title: "legacy: the exchange's addresses",
            outcome: await judgeOrInconclusive(
              async () => judgeLegacyAddress(egress.addresses, await egress.legacy()),
              `see: ${seeLegacy}`,
            ),
          },
        ]
      : []),
  ];
}

function judgeSettings(differences: readonly SettingDifference[]): CheckOutcome {
  if (differences.length === 0) return passedOutcome("every setting is equal, or its difference is accepted");
  const keys = new Set(differences.map(({ key }) => key));
  return failedOutcome(
    `app settings differ between legacy and Nomad: ${[...keys].join(", ")}`,
    ["remove or accept each difference.", ...formatDifferences(differences)].join("\n"),
  );
}

/**
 * Checks that worker processes and their exchange connections can be listed on every machine. The later check for a
 * single worker needs this, and would otherwise fail only after the legacy worker has been stopped.
 */
function judgeWorkerVisibility({ seen, hidden }: WorkerInventory): CheckOutcome {
  const withoutSocketCount = seen
    .filter(({ exchangeSockets }) => exchangeSockets === undefined)
    .map(({ where }) => where);
  if (hidden.length > 0)
    return inconclusiveOutcome(
      `not every machine could be inspected: ${hidden.join("; ")}`,
      "fix SSH access to those machines",
    );
  if (withoutSocketCount.length > 0)
    return inconclusiveOutcome(
      `the worker's connections to the exchange cannot be listed: ${withoutSocketCount.join("; ")}`,
      "make that machine resolve the exchange's names; on macOS, make `lsof -i` work in an SSH session",
    );
  return passedOutcome(seen.map(({ where }) => where).join("; ") || "no worker runs");
}

/**
 * Checks that `egress.addresses`, the configured copy of the exchange API key's IP allowlist, includes the legacy
 * host's public address. The exchange accepts that host's requests, so a copy without its address must be wrong.
 */
function judgeLegacyAddress(addresses: readonly string[], legacy: string | undefined): CheckOutcome {
  if (!legacy)
    return inconclusiveOutcome(
      "legacy's public address is not known",
      "compare egress.addresses with the API key's allowlist at the exchange",
    );
  return addresses.includes(legacy)
    ? passedOutcome(`${legacy} is one of ${addresses.length}`)
    : failedOutcome(
        `legacy trades from ${legacy}, which is not in egress.addresses: the exchange may refuse the first order`,
        "at the exchange, add egress.addresses and legacy's address to the API key's allowlist; then add legacy's address to egress.addresses in the environment file",
      );
}

function judgeQuorum(leader: string, peers: readonly string[], servers: number): CheckOutcome {
  if (leader === "") return failedOutcome("the cluster has no leader", "see docs/runbooks/quorum-loss.md");
  return peers.length >= servers
    ? passedOutcome(`${peers.length} servers, leader ${leader}`)
    : failedOutcome(
        `${peers.length} of ${servers} servers are voters: one more failure loses the quorum`,
        "start the missing server; see docs/runbooks/node-loss.md",
      );
}

function judgeAppNodes(all: readonly ClientNode[], wanted: readonly string[]): CheckOutcome {
  const problems = wanted.flatMap((name) => {
    const node = all.find(({ Name }) => Name === name);
    if (!node) return [`${name} is not registered`];
    return node.Status === "ready" && node.SchedulingEligibility === "eligible"
      ? []
      : [`${name} is ${node.Status}, ${node.SchedulingEligibility}`];
  });
  return problems.length === 0
    ? passedOutcome(wanted.join(", "))
    : failedOutcome(
        problems.join("; "),
        "see docs/runbooks/node-loss.md; make a drained node eligible again: nomad node eligibility -enable NODE",
      );
}
