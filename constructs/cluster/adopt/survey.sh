# shellcheck shell=sh
# Read-only checks of whether an existing Nomad cluster can be adopted. They run on one of its servers as root.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# problem DESCRIPTION FIX: reports a reason to refuse adoption.
problem() { printf 'problem\t%s\t%s\n' "$1" "$2"; }
note() { printf 'note\t%s\n' "$1"; }
# among WORD LIST: succeeds if the space-separated LIST contains WORD.
among() { case " $2 " in *" $1 "*) ;; *) return 1 ;; esac }
# older A B: succeeds if version A is lower than version B.
older() { [ "$1" != "$2" ] && [ "$(printf '%s\n' "$1" "$2" | sort -V | head -n 1)" = "$1" ]; }
# same WHAT FOUND FIELD EXPECTED: reports a problem if an agent's setting differs from the environment file.
same() {
  [ "$2" = "$4" ] || problem "its $1 is $2, but $3 is $4" "Set $3 to $2 in the environment file; all three servers must agree"
}

survey_process() {
  unit=$(former_unit)
  if [ "$(systemctl show --property MainPID --value "$unit" 2>/dev/null)" != "$former" ]; then
    problem "its Nomad agent (pid $former) is not the main process of a systemd service, so a rollback could not start it again" "Run it as nomad.service"
  fi
  flags=$(ps -ww -o args= -p "$former" | tr ' ' '\n' | sed -n 's/^--*\([a-z-]*\).*/\1/p' | grep -Evx '@@REPLACED_FLAGS@@' | xargs)
  [ -z "$flags" ] || problem "its Nomad agent has command-line flags that would be lost: $flags" "Move these settings into its configuration file and restart it"
}

survey_agent() {
  version=$(former_version)
  printf 'agent\t%s\t%s\t%s\n' "$version" "$unit" "$(former_name)"
  case $version in *+ent*) problem "it runs Nomad Enterprise, whose state the community edition cannot read" "Use other machines" ;; esac
  version=$(printf '%s' "$version" | sed 's/[-+].*//')
  ! older "$nomad_version" "$version" ||
    problem "it runs Nomad $version, and Nomad cannot be downgraded to $nomad_version" "Set versions.nomad to $version or newer"
  ! older "$version" "$oldest_nomad_version" ||
    problem "it runs Nomad $version, too old to upgrade to $nomad_version in one step" "Upgrade the cluster to $oldest_nomad_version or newer first. From @@OLDEST_VERSION@@ on, you may instead lower versions.nomad and upgrade after the adoption"
  same region "$(setting Region)" nomad.region "$region"
  same datacenter "$(setting Datacenter)" nomad.datacenter "$datacenter"
  same 'data directory' "$(setting DataDir | sed 's|/*$||')" nomad.dataDir "$(printf '%s' "$nomad_data" | sed 's|/*$||')"
  [ "$(setting 'Ports\.HTTP') $(setting 'Ports\.RPC') $(setting 'Ports\.Serf')" = '@@HTTP_PORT@@ @@RPC_PORT@@ @@SERF_PORT@@' ] ||
    problem "its Nomad agent does not use ports @@HTTP_PORT@@ to @@SERF_PORT@@" "Remove the ports block from its configuration and restart it"
  [ "$(setting 'ACL\.Enabled')" != true ] || refuse_acls
  [ "$(setting 'TLSConfig\.EnableRPC')" != true ] || refuse_tls
  if setting 'Vaults\.[0-9]*\.Enabled' | grep -qx true || [ -n "$(setting 'Consuls\.[0-9]*\.ServiceIdentity\.[A-Za-z.0-9]*')" ]; then
    problem "its jobs log in to Vault or Consul with workload identities, which would fail once Nomad's keys are served over TLS" \
      "Use other machines, or remove the vault block and the Consul identities from its configuration"
  fi
  pool=$(setting 'Client\.NodePool')
  [ "$runs_jobs" = no ] || [ -z "$pool" ] || [ "$pool" = default ] ||
    problem "it is in node pool $pool, and the platform's jobs run in the default pool" "Remove client.node_pool from its configuration and restart it"
  [ "$runs_jobs" = no ] || [ -z "$registry_file" ] || [ -f "$registry_file" ] ||
    problem "$registry_file is missing, so no job could pull an image" "Put the registry's credentials there, or change images.registry.credentials"
  config_files | while IFS= read -r file; do
    [ -r "$file" ] || problem "its configuration file $file no longer exists" "Restart the agent, so that it runs with the files that are there"
    printf 'file\t%s\n' "$file"
  done
}

refuse_acls() {
  problem "its Nomad has ACLs enabled, and adoption cannot take over existing tokens" \
    "Use other machines, or set acl.enabled = false on all servers and restart them"
}
refuse_tls() { problem "its Nomad uses TLS, and adoption would replace the CA that its clients trust" "Use other machines, or turn TLS off on all agents first"; }

survey_servers() {
  peers=$(api '/v1/status/peers?stale' | tr -d '[]"' | tr ',' '\n' | sort | xargs)
  expected=$(for peer in $server_addresses; do echo "$peer:@@RPC_PORT@@"; done | sort | xargs)
  if [ "$peers" != "$expected" ]; then
    problem "its Raft peers are [$peers], not [$expected]" \
      "Make exactly these three machines the servers, each advertising its tailnet address (advertise block; nomad operator raft list-peers)"
  elif ! api /v1/operator/autopilot/health --output /dev/null; then
    problem "the cluster is not healthy" "Bring all three servers back first (nomad operator autopilot health)"
  fi
  members=$(api '/v1/agent/members?pretty' | flatten | sed -n 's/^Members\.//p')
  rows "$members" Addr Status Name | while read -r at status name; do
    [ "$status" != alive ] || among "$at" "$server_addresses" ||
      problem "server $name ($at) is not one of the three nodes, and would be cut off" "Remove it from the cluster, or advertise its tailnet address for serf"
  done
}

survey_clients() {
  listed=$(api '/v1/nodes?pretty') || return 1
  server_names=$(rows "$members" Name | sed "s/\.$region\$//" | xargs)
  clients=$(rows "$(printf '%s\n' "$listed" | flatten)" Address Status Name | while read -r at status name; do
    among "$at" "$server_addresses" || among "$name" "$server_names" || echo "$at $status $name"
  done)
  [ -n "$clients" ] || return 0
  printf '%s\n' "$clients" | while read -r at status name; do
    printf 'client\t%s\t%s\t%s\n' "$name" "$at" "$status"
    ! among "$at" "$client_addresses" || continue
    if [ "$status" = down ]; then
      note "client $name ($at) is down and not in nomad.adopt.clients, so it may be unable to reconnect"
    # A client may advertise a different address from the one it connects from. Then only the counts can be compared.
    elif printf '%s' "$at" | grep -Eq '^100\.(6[4-9]|[7-9][0-9]|1[01][0-9]|12[0-7])\.' ||
      [ "$(printf '%s\n' "$clients" | grep -vc ' down ')" -gt "$(echo "$client_addresses" | wc -w)" ]; then
      problem "client $name ($at) would lose its servers, and its allocations" \
        "Drain and stop it. To keep it and go without TLS, add its tailnet address to nomad.adopt.clients, and give a reason in declined.nomadRpcTls"
    fi
  done
}

survey_jobs() {
  listed=$(api '/v1/allocations?namespace=*&task_states=false&pretty') || return 1
  rows "$(printf '%s\n' "$listed" | flatten)" ClientStatus Namespace JobID NodeName | while read -r status space job name; do
    [ "$status" != running ] || printf 'allocation\t%s/%s\t%s\n' "$space" "$job" "$name"
  done
  listed=$(api '/v1/jobs?namespace=*&pretty') || return 1
  rows "$(printf '%s\n' "$listed" | flatten)" Status Namespace ID | while read -r status space job; do
    [ "$status" != dead ] || continue
    printf 'job\t%s/%s\n' "$space" "$job"
    spec=$(api "/v1/job/$(printf '%s' "$job" | sed 's/%/%25/g; s/?/%3F/g; s/#/%23/g')?namespace=$space" --globoff) || exit 1
    if printf '%s\n' "$job" | grep -Eq "@@APP_JOB_ID@@" || printf '%s\n' "$spec" | grep -Eq "@@APP_JOB_CONTENT@@"; then
      problem "the app already runs as the Nomad job $space/$job. @@APP_JOBS_RISK@@" "@@APP_JOBS_FIX@@"
    elif [ "$space" = "$namespace" ]; then
      problem "job $job runs in namespace $namespace, which the platform manages" "Set nomad.namespace to an unused name"
    fi
    case $spec in *nomadVar*) note "$space/$job reads Nomad variables; with ACLs it needs a policy for any outside nomad/jobs/$job" ;; esac
    case $spec in *'"Consul":{'* | *'"Provider":"consul"'*) note "$space/$job uses Consul, and will do so with tokens that foundation creates" ;; esac
    if [ "$(former_name)" != "$node" ] && printf '%s\n' "$spec" | grep -qF '"LTarget":"$''{node.unique.name}"'; then
      [ "$(setting 'Client\.Enabled')" != true ] ||
        problem "job $space/$job selects nodes by name, and $(former_name) would be renamed to $node" \
          "Name the node $(former_name) in the environment file and in Consul, or change the job's constraint"
    fi
  done
}

# Prints tab-separated lines of these types: agent, file, setting, client, job, allocation, note, problem.
# Prints only "resume" once a server has switched.
survey() {
  if under_way; then
    echo resume
    return 0
  fi
  case $former in *[!0-9]*)
    problem "it runs several Nomad agents" "Run server and client as one agent"
    return 0
    ;;
  esac
  survey_process
  if ! read_agent; then
    case $refusal in
      403) refuse_acls ;;
      400) refuse_tls ;;
      *) problem "its Nomad agent does not answer on port @@HTTP_PORT@@ of 127.0.0.1 or $address" "Bind its HTTP API to one of them, and check: journalctl -u $unit -n 50" ;;
    esac
    return 0
  fi
  survey_agent
  survey_settings
  survey_servers
  { survey_clients && survey_jobs; } || problem "its clients and jobs could not be listed" "Check that the cluster has a leader (nomad server members)"
}
