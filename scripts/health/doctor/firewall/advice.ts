/** The commands that open a host firewall, now and after a reboot. They form a shell script. */
import type { BaseChain } from "./rules";
import { BRIDGES } from "./traffic";

const NFTABLES_FILE = "/etc/nftables.conf";
const IPTABLES_FILE = "/etc/iptables/rules.v4";

/**
 * Returns the commands that let a chain accept an interface's traffic. They open the whole tailnet interface, because
 * the tailnet's policy already filters by port.
 * @param from the interface, or undefined for the replies to forwarded connections
 * @param address the node's tailnet address, which is all that containers may reach of the node
 */
export function allowCommands(
  { manager, hook, name, chains }: BaseChain,
  from: string | undefined,
  address: string,
): string[] {
  const isBridge = from !== undefined && from in BRIDGES;
  const only = (clause: string): string => (isBridge && hook === "input" ? ` ${clause} ${address}` : "");
  switch (manager) {
    case "ufw":
      return from
        ? [`sudo ufw ${hook === "forward" ? "route " : ""}prepend allow in on ${from}${only("to")}`]
        : ["# Let /etc/ufw/before.rules and DOCKER-USER accept forwarded packets that are RELATED or ESTABLISHED."];
    case "firewalld":
      if (!from) return ["# Remove the rule that drops forwarded replies: firewall-cmd --direct --get-all-rules"];
      // Docker adds its bridges to the zone `docker`, and fails if one of them is in another zone.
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
      // The file must still load if it does not define the chain.
      const saved = `add table ${name.replace(/ \S+$/, "")}; add chain ${name}; ${rule}`;
      return [
        `# If your rules are not loaded from ${NFTABLES_FILE} at boot, append to their file instead.`,
        `sudo nft ${rule}`,
        `echo '${saved}' | sudo tee -a ${NFTABLES_FILE}`,
      ];
    }
    case "iptables": {
      // Docker moves DOCKER-USER to the top of FORWARD whenever it starts.
      const chain = hook === "forward" && chains.has("DOCKER-USER") ? "DOCKER-USER" : name;
      const match = from ? `-i ${from}${only("-d")}` : "-m conntrack --ctstate RELATED,ESTABLISHED";
      const rule = `-I ${chain} ${match} -j ACCEPT`;
      // Saving the whole ruleset would also save Docker's rules for today's containers.
      return [
        `# If your rules for ${chain} are not loaded from ${IPTABLES_FILE} at boot, add these to their file instead.`,
        `sudo iptables ${rule}`,
        `sudo sed -i '/^\\*filter/,/^COMMIT/{/^:${chain} /h;/^COMMIT/{x;s/..*/${rule}/p;x}}' ${IPTABLES_FILE}`,
      ];
    }
  }
}
