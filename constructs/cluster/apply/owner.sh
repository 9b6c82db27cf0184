# shellcheck shell=sh
# Functions for a node's owner record, which holds the name and the CA certificates of the environment that deployed it.
# They run on a node as root, in the apply script, the ownership check and doctor. Only record_owner writes.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# Prints each PEM certificate of standard input as one line.
certificate_lines() {
  tr -d ' \t\r' | awk '/^-----BEGIN/ { body = ""; inside = 1; next } /^-----END/ { if (inside) print body; inside = 0 } { body = body $0 }'
}

# shares_ca PEM PEM: succeeds if both have a certificate in common, as any two steps of a CA rotation do.
shares_ca() {
  known=$(printf '%s\n' "$1" | certificate_lines)
  [ -n "$known" ] && printf '%s\n' "$2" | certificate_lines | grep -qxF -- "$known"
}

# Prints the configuration directory of the Nomad agent, if the platform installed it. The unit names it, because
# another environment may have another nomad.configDir.
installed_config_dir() {
  sed -n 's|^ExecStart=.* -config=\([^ ]*\)/agent-secrets\.json$|\1|p' "$nomad_unit" 2>/dev/null || true
}

installed_ca() {
  directory=$(installed_config_dir)
  [ -z "$directory" ] || cat "$root$directory/tls/ca.pem" 2>/dev/null || true
}

# Prints the owner's name. Releases up to 1.3.0 recorded none.
owner_name() {
  sed -n 's/^environment=//p' "$state/owner" 2>/dev/null || true
}

# Prints the owner's CA certificates. The recorded ones cover a first deploy or an adoption that has not installed its
# CA yet, and the installed ones a node that a release up to 1.3.0 deployed.
owner_ca() {
  sed -n '/^-----BEGIN/,/^-----END/p' "$state/owner" 2>/dev/null || true
  installed_ca
}

# Prints the command that releases this node. It sets the cluster's Raft data and allocations aside, or the next
# environment would run them. It leaves alone a Nomad agent that the platform did not install.
release_command() {
  directory=$(installed_config_dir)
  printf "sudo sh -ec '"
  if [ -n "$directory" ]; then
    data=$root$(sed -n 's/^ *"data_dir": "\(.*\)",*$/\1/p' "$root$directory/agent.json" 2>/dev/null || true)
    printf 'systemctl disable --now nomad; '
    # shellcheck disable=SC2016 # The operator's shell expands these.
    [ "$data" = "$root" ] || printf 'cd "%s"; for d in server client; do [ ! -e $d ] || mv $d $d.released.$$; done; ' "$data"
    printf 'rm -f %s/tls/ca.pem; ' "$root$directory"
  fi
  printf "echo tv-goldviewfx-platform >%s/owner'\n" "$state"
}

# refuse_other_owner PEM: fails unless the node has no owner, or belongs to $environment and shares a CA with PEM.
refuse_other_owner() {
  owner=$(owner_name)
  if [ -n "$(owner_ca | certificate_lines)" ] && ! shares_ca "$(owner_ca)" "$1"; then
    case $owner in
      '') whose="a cluster with another CA than that of \"$environment\"" ;;
      "$environment") whose="another \"$owner\", whose CA is not in this Terraform state" ;;
      *) whose="the environment \"$owner\", not to \"$environment\"" ;;
    esac
    fail "belongs to $whose. A deploy would replace that cluster's CA and keys, so nothing was changed. \
Fix: give \"$environment\" its own machines. If that cluster is \"$environment\", restore its state: docs/runbooks/laptop-lost.md. \
Only if that cluster no longer needs this machine, release it, on the node: $(release_command)"
  fi
  [ -z "$owner" ] || [ "$owner" = "$environment" ] ||
    fail "belongs to the environment \"$owner\", whose Terraform state \"$environment\" uses, so nothing was changed. \
Fix: give \"$environment\" its own machines and backend. \
Only if you renamed \"$owner\", on each node: sudo sed -i /^environment=/d $state/owner"
}

# record_owner PEM: records $environment and its CA certificates as the node's owner.
record_owner() {
  mkdir -p "$state"
  record=$(printf 'tv-goldviewfx-platform\nenvironment=%s\n%s' "$environment" "$1")
  [ "$record" != "$(cat "$state/owner" 2>/dev/null)" ] || return 0
  printf '%s\n' "$record" >"$state/owner.new"
  mv -f "$state/owner.new" "$state/owner"
}
