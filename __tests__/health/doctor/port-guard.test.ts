/** Doctor's verdict on a node's port guard. */
import { checkPortGuard } from "../../../scripts/health/doctor/checks/node-port-guard";
import type { PortGuardFacts } from "../../../scripts/health/doctor/probe/facts";
import { dataNode, facts } from "./doubles/facts";

test.each<[string, boolean, PortGuardFacts["state"] | undefined, string, string | undefined]>([
  ["a new node that can have the rules", false, "installable", "pass", undefined],
  ["a new node that cannot", false, "not-installable", "fail", "apt-get install -y iproute2 nftables"],
  ["a node that 1.3.0 deployed", true, "installable", "fail", "gvfx deploy foundation"],
  ["rules in force", true, "in-force", "pass", undefined],
  ["lost rules or a stopped service", true, "not-in-force", "fail", "systemctl restart gvfx-port-guard"],
  ["a check without a verdict", true, "unknown", "inconclusive", "gvfx-port-guard check"],
  ["a deployed node without root", true, undefined, "inconclusive", "sudo"],
  ["a new node without root", false, undefined, "inconclusive", "sudo"],
])("the port guard check judges %s", (_title, marked, state, verdict, fix) => {
  expect(checkPortGuard(dataNode, facts({ marked, portGuard: state && { state, detail: "nft" } }))).toMatchObject({
    verdict,
    ...(fix && { fix: expect.stringContaining(fix) }),
  });
});
