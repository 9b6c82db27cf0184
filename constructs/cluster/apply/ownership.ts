/**
 * Shell functions that find Nomad and Consul installations which the platform did not create. Used by foundation and
 * doctor.
 */
import { hasExistingConsul, type Environment } from "../../../environments/schema";
import { consulPaths, nomadPaths, ROLLOUT_STATE } from "../paths";

/**
 * Part of an error message: the operator's options for a Nomad or Consul installation that the platform did not create.
 */
export const FOREIGN_AGENT_FIX =
  "To keep Consul, list the node in consul.servers or consul.existingAgents. " +
  "To keep Nomad, start its agent and set nomad.adopt (docs/guides/adopt.md). " +
  "If nothing needs this installation, stop its agents and move the listed units and files away";

/**
 * Returns the shell variables that FOREIGN_AGENTS reads.
 * @param root prefix of every path, for tests
 * @param name the node's name. @default a node without an existing Consul agent
 */
export function ownershipSettings(
  env: Environment,
  root: string = "",
  name?: string,
): Readonly<Record<string, string>> {
  const [nomad, consul] = [nomadPaths(env), consulPaths(env)];
  const placedByOperator = [env.consul.caFile, env.consul.gossipKeyFile, env.vault?.caFile];
  const list = (paths: readonly string[]): string =>
    paths
      .filter((path) => !placedByOperator.includes(path))
      .map((path) => root + path)
      .join("\n");
  return {
    state: root + ROLLOUT_STATE,
    adopt: env.nomad.adopt ? "yes" : "no",
    existing_consul: name !== undefined && hasExistingConsul(env, name) ? "yes" : "no",
    consul_unit: root + consul.unit,
    own_argument: `-config-file=${consul.gossip}`,
    own_nomad_argument: `-config=${nomad.secrets}`,
    // The directories in /opt are the defaults of HashiCorp's packages.
    nomad_paths: list([
      ...Object.values(nomad),
      ...[env.nomad.dataDir, "/opt/nomad/data"].flatMap((data) => [`${data}/server/raft`, `${data}/client/state.db`]),
    ]),
    consul_paths: list([
      ...Object.values(consul),
      ...[env.consul.dataDir, "/opt/consul"].flatMap((data) => [`${data}/raft`, `${data}/serf`]),
    ]),
  };
}

/**
 * Defines the read-only shell function `foreign_agents`, which prints one line for each Nomad or Consul process, unit
 * or file that the platform did not create. It requires root, and fails if it cannot list processes.
 */
export const FOREIGN_AGENTS = String.raw`
# Releases without the mark left a fingerprint or, when interrupted, at least the Consul unit, which they wrote first.
is_ours() {
  [ -e "$state/owner" ] || [ -e "$state/nomad" ] || [ -e "$state/consul" ] || grep -qsF -- "$own_argument" "$consul_unit"
}

# One agent of a marked node may still be the operator's: an existing Consul, or Nomad after a rollback.
owns() { # PROGRAM
  is_ours && [ ! -e "$state/foreign-$1" ]
}

# An agent in a container with its own network is not in our way.
agent_pids() { # PROGRAM [ARGUMENT that excludes an agent]
  printf '%s\n' "$processes" | awk -v program="$1" -v excluded="$2" -v network="$(ps -o netns= -p $$)" '
    $1 + 0 == network + 0 && $3 ~ "(^|/)" program "[^/]*$" && $4 == "agent" && (excluded == "" || !index($0, excluded)) { print $2 }'
}

# Arguments are not printed, since they may hold keys.
running_agents() { # PROGRAM
  agent_pids "$1" '' | sed "s/.*/a running $1 agent (pid &)/"
}

# The pid of the Nomad agent that is still to be adopted; nothing when there is none.
former_agent() {
  [ "$adopt" = yes ] || return 0
  processes=$(ps -e -ww -o netns= -o pid= -o args=) || return 1
  agent_pids nomad "$own_nomad_argument"
}

foreign_agent() { # PROGRAM PATHS
  if ! owns "$1"; then
    running_agents "$1"
    systemctl show --property FragmentPath --value "$1.service" 2>/dev/null | grep . || true
    printf '%s\n' "$2" | while IFS= read -r path; do
      [ ! -e "$path" ] || printf '%s\n' "$path"
    done
  elif [ "$(systemctl show --property MainPID --value "$1.service")" = 0 ]; then
    # Our unit is stopped, so an agent was started by hand. Listed again: a unit that crashed just now is no finding.
    processes=$(ps -e -ww -o netns= -o pid= -o args=) || return 1
    running_agents "$1"
  fi
}

foreign_agents() {
  processes=$(ps -e -ww -o netns= -o pid= -o args=) || return 1
  [ -n "$(former_agent)" ] || foreign_agent nomad "$nomad_paths" || return 1
  [ "$existing_consul" = yes ] || foreign_agent consul "$consul_paths"
}
`;

/**
 * Shell fragment that exits with an error if the node has a Nomad or Consul installation that the platform did not
 * create. Otherwise it sets `$former` to the PID of the agent to adopt, if any. Requires `fail`.
 */
export const REFUSE_FOREIGN_NODE = String.raw`${FOREIGN_AGENTS}
found=$(foreign_agents) || fail "ps could not list the processes, so an existing cluster cannot be ruled out; nothing was changed. Fix: apt-get install -y procps"
found=$(printf '%s' "$found" | awk '!seen[$0]++ { printf "%s%s", (NR > 1 ? ", " : ""), $0 }')
[ -z "$found" ] || fail "has Nomad or Consul that the platform did not install: $found. A deploy would replace its binaries, units, keyring and CA, so nothing was changed. Fix: ${FOREIGN_AGENT_FIX}."
[ "$existing_consul" = no ] || ! grep -qsF -- "$own_argument" "$consul_unit" ||
  fail "is listed as having its own Consul agent, but runs the platform's, which would lose its tokens. Fix: remove the node from consul.existingAgents and consul.servers"
former=$(former_agent)
`;
