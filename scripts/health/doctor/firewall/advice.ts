/** Builds the shell commands that doctor suggests to open a node's firewall, both now and after a reboot. */
import type { BaseChain } from "./rules";
import { EXAMPLE_CONTAINER_IP_BY_BRIDGE } from "./traffic";

const NFTABLES_FILE = "/etc/nftables.conf";
const IPTABLES_FILE = "/etc/iptables/rules.v4";

/**
 * Returns the commands that make a firewall chain accept traffic from a network interface. On the tailnet interface
 * they open all ports, because the tailnet policy already filters by port.
 * @param from the inbound interface, or undefined to allow replies to forwarded connections
 * @param address the node's tailnet address; containers may reach the node only at this address
 */
export function buildFirewallAllowCommands(
  { manager, hook, name, chains }: BaseChain,
  from: string | undefined,
  address: string,
): string[] {
  const isBridge = from !== undefined && from in EXAMPLE_CONTAINER_IP_BY_BRIDGE;
  const only = (clause: string): string => (isBridge && hook === "input" ? ` ${clause} ${address}` : "");
  switch (manager) {
    case "ufw":
      return from
        ? [`sudo ufw ${hook === "forward" ? "route " : ""}prepend allow in on ${from}${only("to")}`]
        : ["# Let /etc/ufw/before.rules and DOCKER-USER accept forwarded packets that are RELATED or ESTABLISHED."];
    case "firewalld":
      if (!from) return ["# Remove the rule that drops forwarded replies: firewall-cmd --direct --get-all-rules"];
      // Docker adds its bridges to the firewalld zone `docker`, and fails if one of them is in another zone.
      return isBridge
        ? [
            "sudo firewall-cmd --permanent --get-zones | grep -qw docker || " +
              "sudo firewall-cmd --permanent --new-zone=docker",
            "sudo firewall-cmd --permanent --zone=docker --set-target=ACCEPT",
            `sudo firewall-cmd --permanent --zone=docker --change-interface=${from}; sudo firewall-cmd --reload`,
          ]
        : ["--permanent ", ""].map((when) => `sudo firewall-cmd ${when}--zone=trusted --change-interface=${from}`);
    case "nftables": {
      const match = from ? `iifname ${from}${only("ip daddr")}` : "ct state established,related";
      const rule = `insert rule ${name} ${match} accept`;
      // In the line saved to nftables.conf, declare the table and chain before the rule, because that file may not
      // define them.
      const saved = `add table ${name.replace(/ \S+$/, "")}; add chain ${name}; ${rule}`;
      return [
        `# If your rules are not loaded from ${NFTABLES_FILE} at boot, append to their file instead.`,
        `sudo nft ${rule}`,
        `echo '${saved}' | sudo tee -a ${NFTABLES_FILE}`,
      ];
    }
    case "iptables": {
      // Prefer DOCKER-USER to FORWARD, because Docker moves that chain to the top of FORWARD whenever it starts.
      const chain = hook === "forward" && chains.has("DOCKER-USER") ? "DOCKER-USER" : name;
      const match = from ? `-i ${from}${only("-d")}` : "-m conntrack --ctstate RELATED,ESTABLISHED";
      const rule = `-I ${chain} ${match} -j ACCEPT`;
      // Append the rule to the saved iptables rules directly: iptables-save would also save Docker's temporary rules.
      return [
        `# If your rules for ${chain} are not loaded from ${IPTABLES_FILE} at boot, add these to their file instead.`,
        `sudo iptables ${rule}`,
        `sudo sed -i '/^\\*filter/,/^COMMIT/{/^:${chain} /h;/^COMMIT/{x;s/..*/${rule}/p;x}}' ${IPTABLES_FILE}`,
      ];
    }
  }
}
