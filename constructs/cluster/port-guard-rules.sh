# shellcheck shell=sh
# Part of the port guard, run on a node as root: writes, lists and removes its rules, with nft or with iptables.
# Both run after connection tracking, so that replies pass, and before Docker's DNAT changes the destination.
# shellcheck disable=SC2154 # port-guard.sh sets the variables.

# of_family ip|ip6 ADDRESSES: prints the addresses of that family.
of_family() {
  for it in $2; do
    case $1/$it in ip/*:*) ;; ip/* | ip6/*:*) echo "$it" ;; esac
  done
}

nft_write() {
  {
    echo "table inet $name; delete table inet $name"
    echo "table inet $name { chain prerouting { type filter hook prerouting priority -150;"
    for it in $interfaces; do echo "iifname \"$it\" return"; done
    echo "ct direction reply return"
    echo "tcp dport $ssh_port return"
    for it in $ports; do echo "ip daddr $address $it drop"; done | sed 's/:/ dport /'
    for family in ip ip6; do
      for it in $(of_family $family "$foreign"); do echo "$family daddr $it return"; done
      for it in $(of_family $family "$subnets"); do echo "$family daddr $it fib daddr type != local drop"; done
    done
    echo "}; }"
  } | nft -f -
}

nft_list() { nft list table inet "$name"; }
nft_remove() { nft delete table inet "$name"; }

# unhook ip|ip6: prints the iptables-restore lines that empty the chain and delete the jumps to it.
unhook() {
  # List first: iptables-legacy-restore holds the lock from the table's line on.
  jumps=$("$1tables" -w 5 -t mangle -S PREROUTING | sed -n "s/^-A \(PREROUTING -j $name\)\$/-D \1/p")
  printf '%s\n' '*mangle' ":$name - [0:0]" "$jumps"
}

iptables_write() {
  for family in $families; do
    {
      unhook "$family"
      echo "-I PREROUTING 1 -j $name"
      {
        for it in $interfaces; do echo "-i $it -j RETURN"; done
        echo "-m conntrack --ctdir REPLY -j RETURN"
        echo "-p tcp --dport $ssh_port -j RETURN"
        [ "$family" = ip6 ] || for it in $ports; do echo "$it"; done |
          sed "s/-/:/; s/^\([a-z]*\):\(.*\)/-d $address -p \1 --dport \2 -j DROP/"
        for it in $(of_family "$family" "$foreign"); do echo "-d $it -j RETURN"; done
        for it in $(of_family "$family" "$subnets"); do echo "-d $it -m addrtype ! --dst-type LOCAL -j DROP"; done
      } | sed "s/^/-A $name /"
      echo COMMIT
    } | "$family"tables-restore -w 5 --noflush || return
  done
}

# Lists the chain. It fails unless the jump is the first rule, because an earlier one could accept the packet.
iptables_list() {
  for family in $families; do
    "$family"tables -w 5 -t mangle -S | awk -v name="$name" '
      $1 == "-A" && $2 == "PREROUTING" && !seen++ { hooked = $0 == "-A PREROUTING -j " name }
      $1 == "-A" && $2 == name
      END { exit !hooked }' || return
  done
}

iptables_remove() {
  for family in ip ip6; do
    "$family"tables -w 5 -t mangle -S "$name" >/dev/null || continue
    { unhook "$family"; printf '%s\n' "-X $name" COMMIT; } | "$family"tables-restore -w 5 --noflush
  done
}
