/** Pages while a node's port guard does not confirm its rules in Consul (docs/decisions/0003-network.md#the-port-guard). */
import { PORT_GUARD_SERVICE } from "../../contracts/port-guard";
import { sendHttpRequest, tryParseJson } from "../shared/http";
import type { GuardianCredentials } from "./config";
import type { AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import { createThrottledCheck } from "./throttled-check";

const CHECK_INTERVAL_MS = 15_000;
const TIMEOUT_MS = 5_000;

type Fault = "lost" | "unread";

const FAULTS: Readonly<Record<Fault, (node: string) => AlertCondition>> = {
  lost: (node) => ({
    severity: "critical",
    summary:
      `${PORT_GUARD_SERVICE} on ${node} has stopped or cannot keep its firewall rules, so the node's LAN may reach ` +
      `the platform's ports. Fix: on ${node}, sudo systemctl restart ${PORT_GUARD_SERVICE}; then gvfx doctor`,
    // Covers a new node's first report, which waits for Nomad's Consul token.
    delayMs: 90_000,
  }),
  unread: (node) => ({
    severity: "warning",
    summary: `The firewall rules on ${node} cannot be verified, because Consul reports no live agent there. Fix: gvfx doctor`,
    delayMs: 900_000,
  }),
};

/** An entry of Consul's /v1/health/node. */
interface NodeCheck {
  readonly CheckID: string;
  readonly Status: string;
}

/** Returns a function that checks the port guards of `nodes` if a check is due. */
export function createPortGuardCheck(
  nodes: readonly string[],
  consul: GuardianCredentials["consul"],
  steadyNow: () => number,
  pages: PageStore,
): () => Promise<void> {
  async function readState(node: string): Promise<Fault | "guarded"> {
    const response = await sendHttpRequest(`${consul.address}/v1/health/node/${node}`, {
      headers: { "x-consul-token": consul.token },
      timeoutMs: TIMEOUT_MS,
    }).catch(() => undefined);
    const checks = response?.status === 200 ? tryParseJson<NodeCheck[]>(response.text) : undefined;
    const passes = (id: string): boolean =>
      Array.isArray(checks) && checks.some(({ CheckID, Status }) => CheckID === id && Status === "passing");
    // The node's own agent expires the check, so the last status of a dead agent proves nothing.
    if (!passes("serfHealth")) return "unread";
    return passes(`service:${PORT_GUARD_SERVICE}`) ? "guarded" : "lost";
  }

  return createThrottledCheck([PORT_GUARD_SERVICE], CHECK_INTERVAL_MS, steadyNow, async () => {
    const states = new Map(await Promise.all(nodes.map(async (node) => [node, await readState(node)] as const)));
    for (const fault of ["lost", "unread"] as const) {
      const page = `port-guard:${fault}`;
      const conditions = nodes
        .filter((node) => states.get(node) === fault)
        .map((node) => ({ ...FAULTS[fault](node), key: node, facts: { node } }));
      const open = pages.listOpenKeys(page);
      pages.report(page, conditions, {
        kind: "port-guard",
        describeRecovery: (node) => {
          if (!states.has(node)) return `No longer checked: ${page}, because the environment's nodes have changed.`;
          // An unread node resolves no open page, but it restarts the delay of one that has not fired.
          if (states.get(node) === "unread" && open.includes(node)) return undefined;
          return fault === "lost"
            ? `Resolved: the firewall rules on ${node} are in force`
            : `Resolved: Consul reports on ${node} again`;
        },
      });
    }
  });
}
