/** Checks that a node's port guard is in force or, before the first deploy, that the node can have one. */
import { PORT_GUARD_SERVICE } from "../../../../contracts/port-guard";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { GRANT_SUDO_FIX } from "../check";
import type { NodeFacts } from "../probe/facts";
import type { ProbedNode } from "../probe/plan";

const EXPOSURE = "a machine on the node's LAN, outside the tailnet, can reach the platform's ports";

export function checkPortGuard({ name }: ProbedNode, { portGuard, marked }: NodeFacts): CheckOutcome {
  if (!portGuard) return inconclusiveOutcome("only root can read the rules", GRANT_SUDO_FIX);
  const { state, detail } = portGuard;
  const restart = `On ${name}: sudo systemctl enable ${PORT_GUARD_SERVICE}; sudo systemctl restart ${PORT_GUARD_SERVICE}`;
  switch (state) {
    case "in-force":
      return passedOutcome(detail);
    case "not-in-force":
      return failedOutcome(
        `${detail}. Without them, ${EXPOSURE}`,
        `${restart}. If that fails: sudo journalctl -u ${PORT_GUARD_SERVICE}`,
      );
    case "installable":
      return marked
        ? failedOutcome(`not installed, so ${EXPOSURE}`, "gvfx deploy foundation, which this failure does not block")
        : passedOutcome(`none yet: foundation installs it with ${detail}`);
    case "not-installable":
      return failedOutcome(
        `cannot be installed (${detail}). Without it, ${EXPOSURE}`,
        `On ${name}: apt-get install -y iproute2 nftables, and reboot if the kernel was upgraded. Then deploy foundation`,
      );
    default:
      return inconclusiveOutcome(
        `the rules could not be read: ${detail || "no answer in time"}`,
        `On ${name}: sudo ${PORT_GUARD_SERVICE} check`,
      );
  }
}
