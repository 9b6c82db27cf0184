/** What a cutover needs beyond the checks of `gvfx doctor`: a Nomad with a leader and every node ready, and a legacy host that answers. */
import type { NomadApi } from "../../../systems/nomad/api";
import { fail, inconclusive, pass, type Outcome } from "../../../command/outcome";
import type { Checked } from "../../../health/acceptance/result";
import type { Legacy } from "../world";
import type { ClientNode } from "../../../systems/nomad/schemas";

export interface PreflightOptions {
  readonly nomad: NomadApi;
  /** Servers that the environment has. */
  readonly servers: number;
  readonly appNodes: readonly string[];
  readonly legacy: Pick<Legacy, "worker">;
  /** Addresses that the exchange allows for the API key, and the one from which legacy trades now; left out where any will do. */
  readonly egress?: { readonly addresses: readonly string[]; readonly legacy: () => Promise<string | undefined> };
  /** Command with which an operator looks at the legacy host. */
  readonly seeLegacy: string;
}

export async function preflightChecks({
  nomad,
  servers,
  appNodes,
  legacy,
  egress,
  seeLegacy,
}: PreflightOptions): Promise<Checked[]> {
  const judged = async (judge: () => Promise<Outcome>, mend: string): Promise<Outcome> =>
    judge().catch((error: unknown) => inconclusive((error as Error).message, mend));
  return [
    {
      id: "nomad-quorum",
      title: "Nomad: quorum",
      outcome: await judged(
        async () => quorum(await nomad.leader(), await nomad.peers(), servers),
        "see docs/runbooks/quorum-loss.md",
      ),
    },
    {
      id: "nomad-nodes",
      title: "Nomad: both app nodes are ready",
      outcome: await judged(async () => nodes(await nomad.nodes(), appNodes), "see docs/runbooks/node-loss.md"),
    },
    {
      id: "legacy",
      title: "legacy: its host answers",
      outcome: await judged(async () => {
        const { running, strangers } = await legacy.worker();
        return pass(`${running ?? "no worker runs"}${strangers.length > 0 ? `; besides ${strangers.join(", ")}` : ""}`);
      }, `see: ${seeLegacy}`),
    },
    ...(egress
      ? [
          {
            id: "legacy-address",
            title: "legacy: the exchange's addresses",
            outcome: await judged(async () => known(egress.addresses, await egress.legacy()), `see: ${seeLegacy}`),
          },
        ]
      : []),
  ];
}

/** Legacy trades, so the exchange has its address: a list without it is not the exchange's. */
function known(addresses: readonly string[], legacy: string | undefined): Outcome {
  if (!legacy)
    return inconclusive("legacy's public address is not known", "compare egress.addresses with the exchange");
  return addresses.includes(legacy)
    ? pass(`${legacy} is one of ${addresses.length}`)
    : fail(
        `legacy trades from ${legacy}, which egress.addresses does not have: the exchange may refuse the first order`,
        "at the exchange, give the key every address of egress.addresses and legacy's; then add legacy's to the environment file",
      );
}

function quorum(leader: string, peers: readonly string[], servers: number): Outcome {
  if (leader === "") return fail("there is no leader", "see docs/runbooks/quorum-loss.md");
  return peers.length >= servers
    ? pass(`${peers.length} servers, ${leader} leads`)
    : fail(
        `${peers.length} of ${servers} servers are voters: one more loss, and nothing is placed any more`,
        "start the missing one, see docs/runbooks/node-loss.md",
      );
}

function nodes(all: readonly ClientNode[], wanted: readonly string[]): Outcome {
  const problems = wanted.flatMap((name) => {
    const node = all.find(({ Name }) => Name === name);
    if (!node) return [`${name} is not known`];
    return node.Status === "ready" && node.SchedulingEligibility === "eligible"
      ? []
      : [`${name} is ${node.Status}, ${node.SchedulingEligibility}`];
  });
  return problems.length === 0
    ? pass(wanted.join(", "))
    : fail(
        problems.join("; "),
        "see docs/runbooks/node-loss.md; a node that was drained is opened by: nomad node eligibility -enable <node>",
      );
}
