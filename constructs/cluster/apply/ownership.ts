/** Shell: finds Nomad and Consul installations that the platform did not create. Shared by foundation and doctor. */
import type { Environment } from "../../../environments/schema";
import { consulPaths, nomadPaths, ROLLOUT_STATE } from "../paths";

/** What an operator can do about a foreign installation. */
export const FOREIGN_AGENT_FIX =
  "Use a machine without Nomad and Consul; an existing cluster cannot be adopted yet. " +
  "If nothing needs this installation, stop its agents and move the listed units and files away";

/**
 * Variables that FOREIGN_AGENTS reads.
 * @param root prefix of every path, for tests
 */
export function ownershipSettings(env: Environment, root: string = ""): Readonly<Record<string, string>> {
  const [nomad, consul] = [nomadPaths(env), consulPaths(env)];
  const paths = [
    ...Object.values(nomad),
    ...Object.values(consul),
    // The directories in /opt are the defaults of HashiCorp's packages.
    ...[env.nomad.dataDir, "/opt/nomad/data"].flatMap((data) => [`${data}/server/raft`, `${data}/client/state.db`]),
    ...[env.consul.dataDir, "/opt/consul"].flatMap((data) => [`${data}/raft`, `${data}/serf`]),
  ];
  const placedByOperator = [env.consul.caFile, env.consul.gossipKeyFile, env.vault?.caFile];
  return {
    state: root + ROLLOUT_STATE,
    consul_unit: root + consul.unit,
    own_argument: `-config-file=${consul.gossip}`,
    agent_paths: paths
      .filter((path) => !placedByOperator.includes(path))
      .map((path) => root + path)
      .join("\n"),
  };
}

/** `foreign_agents` prints one finding per line, and fails when it cannot list processes. It writes nothing, and needs root. */
export const FOREIGN_AGENTS = String.raw`
# Releases without the mark left a fingerprint or, when interrupted, at least the Consul unit, which they wrote first.
is_ours() {
  [ -e "$state/owner" ] || [ -e "$state/nomad" ] || [ -e "$state/consul" ] || grep -qsF -- "$own_argument" "$consul_unit"
}

# Arguments are not printed, since they may hold keys. An agent in a container with its own network is not in our way.
running_agents() { # PROGRAM
  printf '%s\n' "$processes" | awk -v program="$1" -v network="$(ps -o netns= -p $$)" '
    $1 + 0 == network + 0 && $3 ~ "(^|/)" program "[^/]*$" && $4 == "agent" { print "a running " program " agent (pid " $2 ")" }'
}

foreign_agents() {
  processes=$(ps -e -ww -o netns= -o pid= -o args=) || return 1
  for agent in nomad consul; do
    if ! is_ours; then
      running_agents "$agent"
      systemctl show --property FragmentPath --value "$agent.service" 2>/dev/null | grep . || true
    elif [ "$(systemctl show --property MainPID --value "$agent.service")" = 0 ]; then
      # Our unit is stopped, so an agent was started by hand. Listed again: a unit that crashed just now is no finding.
      processes=$(ps -e -ww -o netns= -o pid= -o args=) || return 1
      running_agents "$agent"
    fi
  done
  is_ours || printf '%s\n' "$agent_paths" | while IFS= read -r path; do
    [ ! -e "$path" ] || printf '%s\n' "$path"
  done
}
`;

/** Ends the script on a foreign node. Needs `fail`. */
export const REFUSE_FOREIGN_NODE = String.raw`${FOREIGN_AGENTS}
found=$(foreign_agents) || fail "ps could not list the processes, so an existing cluster cannot be ruled out; nothing was changed. Fix: apt-get install -y procps"
found=$(printf '%s' "$found" | awk '!seen[$0]++ { printf "%s%s", (NR > 1 ? ", " : ""), $0 }')
[ -z "$found" ] || fail "has Nomad or Consul that the platform did not install: $found. A deploy would replace its binaries, units, keyring and CA, so nothing was changed. Fix: ${FOREIGN_AGENT_FIX}."
`;
