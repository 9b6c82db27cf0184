# shellcheck shell=sh
# Read-only functions that find Nomad and Consul installations which the platform did not create.
# They run on a node as root, in the apply script, the ownership check and doctor.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# Succeeds if the platform manages this node.
is_ours() {
  [ -e "$state/owner" ]
}

# owns PROGRAM: succeeds if the platform manages this agent. On a managed node, one agent may still be the
# operator's: an existing Consul, or Nomad after a rollback.
owns() {
  is_ours && [ ! -e "$state/foreign-$1" ]
}

# agent_pids PROGRAM EXCLUDED: prints the PIDs of running agents, except those with the argument EXCLUDED.
# An agent in a container with its own network namespace causes no conflict, and is ignored.
agent_pids() {
  printf '%s\n' "$processes" | awk -v program="$1" -v excluded="$2" -v network="$(ps -o netns= -p $$)" '
    $1 + 0 == network + 0 && $3 ~ "(^|/)" program "[^/]*$" && $4 == "agent" && (excluded == "" || !index($0, excluded)) { print $2 }'
}

# running_agents PROGRAM: prints a line for each running agent, without its arguments, which may contain keys.
running_agents() {
  agent_pids "$1" '' | sed "s/.*/a running $1 agent (pid &)/"
}

# Prints the PID of the Nomad agent that has yet to be adopted, if any.
former_agent() {
  [ "$adopt" = yes ] || return 0
  processes=$(ps -e -ww -o netns= -o pid= -o args=) || return 1
  agent_pids nomad "$own_nomad_argument"
}

# foreign_agent PROGRAM PATHS: prints the program's processes, unit and files that the platform did not create.
foreign_agent() {
  if ! owns "$1"; then
    running_agents "$1"
    systemctl show --property FragmentPath --value "$1.service" 2>/dev/null | grep . || true
    printf '%s\n' "$2" | while IFS= read -r path; do
      [ ! -e "$path" ] || printf '%s\n' "$path"
    done
  elif [ "$(systemctl show --property MainPID --value "$1.service")" = 0 ]; then
    # The platform's unit is stopped, so any agent was started manually. List the processes again, so that a unit
    # which has only just crashed is not reported.
    processes=$(ps -e -ww -o netns= -o pid= -o args=) || return 1
    running_agents "$1"
  fi
}

foreign_agents() {
  processes=$(ps -e -ww -o netns= -o pid= -o args=) || return 1
  [ -n "$(former_agent)" ] || foreign_agent nomad "$nomad_paths" || return 1
  [ "$existing_consul" = yes ] || foreign_agent consul "$consul_paths"
}
