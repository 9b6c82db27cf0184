/**
 * Shell functions that find Nomad and Consul installations which the platform did not create. Used by the foundation
 * stack and `gvfx doctor`.
 */
import { hasExistingConsul, type Environment } from "../../../environments/schema";
import { loadShellScript } from "../../shell-script";
import { consulPaths, nomadPaths, ROLLOUT_STATE_DIR } from "../paths";

/**
 * Part of an error message: the operator's options for a Nomad or Consul installation that the platform did not create.
 */
export const FOREIGN_AGENT_FIX =
  "To keep Consul, list the node in consul.servers or consul.existingAgents. " +
  "To keep Nomad, start its agent and set nomad.adopt (docs/guides/adopt.md#adopt-a-nomad-cluster). " +
  "If nothing needs this installation, stop its agents and move the listed units and files away";

/**
 * Returns the shell variables for the script that finds unmanaged Nomad and Consul installations (LIST_FOREIGN_AGENTS_FUNCTION).
 * @param root prefix of every path, for tests
 * @param name the node's name. If omitted, the node is assumed to have no existing Consul agent
 */
export function buildForeignAgentCheckSettings(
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
    state: root + ROLLOUT_STATE_DIR,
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
export const LIST_FOREIGN_AGENTS_FUNCTION = loadShellScript("constructs/cluster/apply/ownership.sh");

/**
 * Shell fragment that exits with an error if the node has a Nomad or Consul installation that the platform did not
 * create. Otherwise it sets `$former` to the PID of the agent to adopt, if any. Requires `fail`.
 */
export const FOREIGN_AGENT_CHECK_SCRIPT = String.raw`${LIST_FOREIGN_AGENTS_FUNCTION}
found=$(foreign_agents) || fail "ps could not list the processes, so an existing cluster cannot be ruled out; nothing was changed. Fix: apt-get install -y procps"
found=$(printf '%s' "$found" | awk '!seen[$0]++ { printf "%s%s", (NR > 1 ? ", " : ""), $0 }')
[ -z "$found" ] || fail "has Nomad or Consul that the platform did not install: $found. A deploy would replace its binaries, units, keyring and CA, so nothing was changed. Fix: ${FOREIGN_AGENT_FIX}."
[ "$existing_consul" = no ] || ! grep -qsF -- "$own_argument" "$consul_unit" ||
  fail "is listed as having its own Consul agent, but runs the platform's, which would lose its tokens. Fix: remove the node from consul.existingAgents and consul.servers"
former=$(former_agent)
`;
