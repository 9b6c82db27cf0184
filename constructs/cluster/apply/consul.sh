# shellcheck shell=sh
# Part of the apply script, run on a node as root: installs the Consul agent, or waits for an existing one.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# Stages Consul's gossip key and CA certificate from the files on the node.
add_consul_trust() {
  [ -r "$gossip_key_file" ] ||
    fail "$gossip_key_file is missing, so the Consul agent could not connect to its servers; nothing was changed. \
It holds the gossip key of the existing Consul cluster (base64, one line, root only). From a node that has it: \
$gossip_key_copy_command. \
Then deploy foundation again"
  gossip_key=$(tr -d '[:space:]' <"$gossip_key_file")
  case $(printf '%s' "$gossip_key" | grep -c '^[A-Za-z0-9+/]*=*$')-$(printf '%s' "$gossip_key" | wc -c | tr -d ' ') in
    1-24 | 1-32 | 1-44) ;;
    *) fail "$gossip_key_file does not hold a key of 16, 24 or 32 bytes in base64, so nothing was changed; \
put the gossip key of the existing Consul cluster there (one line, as consul keygen writes it), \
and deploy foundation again" ;;
  esac
  printf '{ "encrypt": "%s" }\n' "$gossip_key" | add consul 0640 "$consul_user" "$gossip_config"
  if [ -n "$consul_ca_file" ]; then
    [ -r "$consul_ca_file" ] ||
      fail "$consul_ca_file is missing, so the Consul agent could not verify its servers; nothing was changed. \
It holds the CA certificate of the Consul servers (PEM). Copy it from a Consul server and deploy foundation again"
    add consul 0644 "$consul_user" "$consul_ca_copy" <"$consul_ca_file"
  fi
}

apply_consul() {
  restart_consul=no
  if out_of_date consul "$consul_version"; then restart_consul=yes; fi
  id -u "$consul_user" >/dev/null 2>&1 || useradd --system --user-group --no-create-home --home-dir "$consul_data" --shell /usr/sbin/nologin "$consul_user"
  mkdir -p "$consul_data"
  [ "$(stat -c %U "$consul_data")" = "$consul_user" ] || chown -R "$consul_user:$consul_user" "$consul_data"
  program_place consul
  write_files consul
  systemctl daemon-reload
  systemctl enable --quiet consul
  if [ "$restart_consul" = yes ]; then
    say "restarts consul"
    (umask 022 && systemctl restart consul) || fail "Consul did not start; Nomad was not touched. On this node: journalctl -u consul -n 50. Then deploy foundation again"
    deadline=$(($(date +%s) + consul_wait))
    until curl --silent --fail --max-time 4 --noproxy '*' "http://127.0.0.1:$consul_http_port/v1/status/leader" 2>/dev/null | grep -q '^"..*"$'; do
      if [ "$(date +%s)" -ge "$deadline" ]; then
        [ "$mode" = start ] ||
          fail "the Consul agent has no leader $consul_wait s after its start, so Nomad was not touched. On this node: \
journalctl -u consul -n 50; consul members. Usual causes: a gossip key that differs from the servers', \
port 8301 or 8300 closed between them, a wrong address in consul.servers, \
servers that demand a certificate of their clients (consul.autoEncrypt). Then deploy foundation again"
        say "the Consul agent has no leader yet; Nomad starts without it"
        break
      fi
      sleep "$poll"
    done
    remember consul "$consul_version"
  fi
}

# Waits until the existing Consul agent accepts Nomad's token and has the node's name. The token may read only an
# agent with that name, and the worker's lease creates its session under it.
await_existing_consul() {
  deadline=$(($(date +%s) + consul_wait))
  until sed -n 's/.*"token": "\([^"]*\)".*/header = "X-Consul-Token: \1"/p' "$(staged "$nomad_secrets")" |
    curl --silent --fail --max-time 4 --noproxy '*' --config - "http://127.0.0.1:$consul_http_port/v1/agent/self" 2>/dev/null | grep -q "\"NodeName\": *\"$node\""; do
    [ "$(date +%s)" -lt "$deadline" ] ||
      fail "no Consul agent named $node accepts Nomad's token on http://127.0.0.1:$consul_http_port, \
so Nomad was not restarted. Doctor prints the settings that the agent needs. Fix: npm run gvfx -- doctor"
    notice "waits for the existing Consul agent"
    sleep "$poll"
  done
}
