#!/bin/sh
# The egress service of an app node, which systemd runs as root. Routes the egress Docker network through the first
# healthy exit node. Usage: gvfx-egress [prepare | remove]
# shellcheck disable=SC2034 # egress-routing.sh and egress-failover.sh, inserted below, read the variables.
set -fu
network='@@NETWORK@@'
address='@@ADDRESS@@'
consul_suffix='@@CONSUL_SUFFIX@@'
exits='@@EXITS@@'
known='@@KNOWN_ADDRESSES@@'
urls='@@URLS@@'
hosts='@@HOSTS@@'
@@FUNCTIONS@@
case $* in
  prepare)
    ensure_routing || exit
    docker network inspect "$network" >/dev/null 2>&1 ||
      docker network create --opt "com.docker.network.bridge.name=$network" "$network" >/dev/null
    ;;
  remove)
    use_no_exit
    remove_routing 2>/dev/null
    # This fails while containers are still attached to the network.
    docker network rm "$network" >/dev/null 2>&1 || true
    ;;
  *) monitor_exits ;;
esac
