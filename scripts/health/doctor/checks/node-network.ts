/** Checks a node's tailnet address and key, outbound connections, public address and DNS resolvers. */
import { quoteIfNeeded } from "../../../../contracts/shell";
import type { Environment } from "../../../../environments/schema";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import type { NodeFacts } from "../probe/facts";
import { requiredEndpoints, NONEXISTENT_DNS_NAME, type ProbedNode } from "../probe/plan";

export function checkNodeTailnetAddress(node: ProbedNode, { addresses, tailscale }: NodeFacts): CheckOutcome {
  if (!addresses.includes(node.address)) {
    return addresses.length === 0
      ? inconclusiveOutcome(
          "the node's addresses could not be determined",
          `On ${node.name}: apt-get install -y iproute2`,
        )
      : failedOutcome(
          `the node's addresses are ${addresses.filter((a) => !a.startsWith("127.")).join(", ")}, not ${node.address}`,
          `On ${node.name}: tailscale up; tailscale ip -4. If it has another address, correct the environment file`,
        );
  }
  const name = tailscale?.self?.name;
  if (node.tailnetName !== undefined && name !== undefined && name !== node.tailnetName)
    return failedOutcome(
      `the node's tailnet name is ${name}, not ${node.tailnetName}`,
      `Correct nodes[].tailnetName of ${node.name} in the environment file`,
    );
  return passedOutcome(name === undefined ? node.address : `${name} ${node.address}`);
}

/** Checks tailnet key expiry as the node itself reports it, which needs no Tailscale API credentials. */
export function checkTailscaleKeyExpiry(node: ProbedNode, { tailscale, marked }: NodeFacts): CheckOutcome {
  if (!tailscale)
    return failedOutcome(
      "Tailscale is not installed",
      `On ${node.name}: curl -fsSL https://tailscale.com/install.sh | sh; tailscale up`,
    );
  if (!tailscale.self)
    return failedOutcome(
      "Tailscale does not respond",
      `On ${node.name}: systemctl enable --now tailscaled; tailscale status`,
    );
  const { keyExpiry, online } = tailscale.self;
  if (!online) return failedOutcome("is not online in the tailnet", `On ${node.name}: tailscale status; tailscale up`);
  // Accept an expiring Tailscale key before the first deploy if the node's `tailnetName` is set, because that deploy
  // then disables key expiry.
  if (keyExpiry && !marked && node.tailnetName !== undefined)
    return passedOutcome(`expires at ${keyExpiry.toISOString()}; foundation disables that`);
  if (keyExpiry)
    return failedOutcome(
      `the node's key expires at ${keyExpiry.toISOString()}: it would drop out of the tailnet, and out of the cluster`,
      `In the admin console (Machines): ${node.name} > … > Disable key expiry`,
    );
  return passedOutcome(`does not expire (Tailscale ${tailscale.version})`);
}

/**
 * Checks that a node can connect to its required endpoints. On a tailnet, a timeout is inconclusive instead of a
 * failure, because the tailnet policy may block the connection until the foundation stack is deployed.
 */
export function checkNodeReachesEndpoints(env: Environment, node: ProbedNode, { reach }: NodeFacts): CheckOutcome {
  if (!reach)
    return inconclusiveOutcome(
      "outbound connections could not be tested",
      `On ${node.name}: apt-get install -y bash coreutils`,
    );
  const seen = requiredEndpoints(env, node).map(({ endpoint, purpose }) => ({
    purpose,
    at: `${endpoint.host}:${endpoint.port}`,
    state: reach.get(`${endpoint.host}:${endpoint.port}`) ?? "other",
  }));
  const closed = seen.filter(({ state }) => state !== "open");
  const words = {
    refused: "refuses",
    silent: "does not respond",
    unresolved: "has a name that does not resolve",
    unrouted: "has no route",
    other: "cannot be reached",
  } as const;
  const detail = closed
    .map(({ purpose, at, state }) => `${at} (${purpose}) ${state === "open" ? "" : words[state]}`)
    .join("; ");
  if (closed.length === 0) return passedOutcome(seen.map(({ at }) => at).join(", ") || "needs no other machine");
  const byPolicy =
    env.tailnet.enabled && closed.every(({ state, purpose }) => state === "silent" && purpose !== "the registry");
  if (byPolicy)
    return inconclusiveOutcome(
      `${detail}: the tailnet's policy may block it until foundation has been deployed`,
      `If foundation has been deployed: on ${node.name}, tailscale ping ${closed[0].at.split(":")[0]}; and check that the service listens on its tailnet address`,
    );
  return failedOutcome(
    detail,
    "Check that each service listens on its tailnet address, that no firewall blocks it, and that the environment file has the right addresses",
  );
}

/** Checks that the public IP address from which the node calls the exchange is on the exchange API key's allowlist. */
export function checkEgressIpOnExchangeAllowlist(
  { addresses, addressServices, exitNodes }: NonNullable<Environment["egress"]>,
  node: ProbedNode,
  { publicAddress }: Pick<NodeFacts, "publicAddress">,
): CheckOutcome {
  if (publicAddress === undefined)
    return exitNodes
      ? inconclusiveOutcome(
          "no exit node responds; this is expected until the foundation stack has configured one",
          `If foundation has been deployed: on ${node.name}, journalctl -u gvfx-egress -n 20`,
        )
      : inconclusiveOutcome(
          "no public IP lookup service responded",
          `On ${node.name}: curl ${quoteIfNeeded(addressServices[0])}`,
        );
  return addresses.includes(publicAddress)
    ? passedOutcome(publicAddress)
    : failedOutcome(
        `the node's public IP address is ${publicAddress}, but the exchange's API key allows only ${addresses.join(" and ")}: no worker would start here`,
        "Add it to the key's addresses at the exchange, then to egress.addresses of the environment file",
      );
}

const DNS_NOERROR = 0;
const DNS_NXDOMAIN = 3;

/** Checks that Consul's recursors (upstream DNS servers) respond. Nodes resolve all non-Consul names through them. */
export function checkDnsRecursors(node: ProbedNode, { recursors }: NodeFacts, queriedName: string): CheckOutcome {
  if (!recursors)
    return inconclusiveOutcome("resolvers could not be queried", `On ${node.name}: apt-get install -y bash coreutils`);
  const wrong = [...recursors].flatMap(([address, bytes]) => {
    // A valid DNS response repeats the probe's query id (the bytes "gv"), and has the QR (response) bit set.
    if (bytes.length < 8 || bytes[0] !== 0x67 || bytes[1] !== 0x76 || (bytes[2] & 0x80) === 0)
      return [`${address} does not respond`];
    const code = bytes[3] & 0x0f;
    const answers = bytes[6] * 256 + bytes[7];
    if (
      queriedName === NONEXISTENT_DNS_NAME
        ? code === DNS_NOERROR || code === DNS_NXDOMAIN
        : code === DNS_NOERROR && answers > 0
    )
      return [];
    return [`${address} does not resolve ${queriedName} (code ${code}, ${answers} answers)`];
  });
  return wrong.length > 0
    ? failedOutcome(
        wrong.join("; "),
        `On ${node.name}: resolvectl query ${queriedName}; put resolvers that the nodes can reach into consul.recursors of the environment file`,
      )
    : passedOutcome([...recursors.keys()].join(", "));
}
