/**
 * Shell functions that inspect an existing Nomad cluster through one of its servers, and decide whether it can be
 * adopted. Used by the foundation stack and the CLI.
 */
import { compareVersions, oldestUpgradableVersion } from "../../../contracts/versions";
import { listFixedPorts } from "../../../contracts/fixed-ports";
import { CLUSTER_PORTS } from "../../../contracts/services";
import { shellCode } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import { loadShellScript } from "../../shell-script";
import { ADOPTION_STATE_DIR, adoptedConfigDir } from "../paths";
import { APP_JOB_SPEC_PATTERN, APP_JOB_ID, APP_JOBS_FIX, DUPLICATE_WORKER_WARNING } from "./app-jobs";
import { CONFIG_READER_FUNCTIONS } from "./config-reader";
import { AGENT_SETTINGS_FUNCTIONS } from "./settings";

/** Oldest Nomad version that can be adopted at all, because 1.10 removed settings that older agents may depend on. */
const OLDEST_VERSION = "1.10.0";

/**
 * Command-line flags that an existing Nomad agent may use and still be adopted, because the platform's configuration
 * replaces them. The effect of any other flag would be lost when the agent's systemd unit is replaced.
 */
const REPLACED_FLAGS = "config|server|bootstrap-expect|data-dir|bind|dc|region|node|log-level|join|retry-join|encrypt";

/**
 * Returns the shell variables for the script that checks whether an existing Nomad cluster can be adopted (ADOPTION_SURVEY_SCRIPT).
 * That script also needs the variables from `buildForeignAgentCheckSettings`. Returns none unless `nomad.adopt` is set.
 * @param root prefix of every path, for tests
 */
export function adoptionSettings(env: Environment, name: string, root: string = ""): Readonly<Record<string, string>> {
  const { nomad, nodes, witness, versions } = env;
  if (!nomad.adopt) return {};
  const { credentials } = env.images.registry;
  const addresses = new Map([...nodes, witness].map((node) => [node.name, node.tailnetAddress]));
  if (witness.tailnetAddress === undefined)
    throw new Error(
      "nomad.adopt is set, but the witness has no address, so it cannot be a server of the existing cluster; set witness.tailnetAddress",
    );
  const upgradable = oldestUpgradableVersion("nomad", versions.nomad.version);
  return {
    node: name,
    address: addresses.get(name)!,
    runs_jobs: name === witness.name ? "no" : "yes",
    server_addresses: [...addresses.values()].join(" "),
    client_addresses: nomad.adopt.clients.join(" "),
    region: nomad.region,
    datacenter: nomad.datacenter,
    namespace: nomad.namespace,
    nomad_data: root + nomad.dataDir,
    static_ports: listFixedPorts(env)
      .map(({ port }) => port)
      .join(" "),
    nomad_version: versions.nomad.version,
    oldest_nomad_version: compareVersions(upgradable, OLDEST_VERSION) > 0 ? upgradable : OLDEST_VERSION,
    kept: root + ADOPTION_STATE_DIR,
    adopted_config: root + adoptedConfigDir(env),
    registry_file: credentials.delivery === "node-file" ? root + credentials.path : "",
    root,
  };
}

const { nomadHttp, nomadRpc, nomadSerf } = CLUSTER_PORTS;

/**
 * Shell functions that query the API of the Nomad agent that is being adopted. Nodes have no jq, so the functions
 * request `?pretty` output, which has one value per line.
 */
const FORMER_AGENT_API_FUNCTIONS = loadShellScript("constructs/cluster/adopt/former-agent-api.sh", {
  HTTP_PORT: nomadHttp,
});

const ADOPTION_CHECK_FUNCTIONS = loadShellScript("constructs/cluster/adopt/survey.sh", {
  REPLACED_FLAGS,
  OLDEST_VERSION,
  HTTP_PORT: nomadHttp,
  RPC_PORT: nomadRpc,
  SERF_PORT: nomadSerf,
  APP_JOB_ID: shellCode(APP_JOB_ID.replace("$", "\\$")),
  APP_JOB_CONTENT: shellCode(APP_JOB_SPEC_PATTERN),
  APP_JOBS_RISK: DUPLICATE_WORKER_WARNING,
  APP_JOBS_FIX,
});

/**
 * Defines the read-only shell function `survey`, which reports whether the existing Nomad cluster can be adopted.
 * Requires root, and the former agent's PID in `$former` (see `former_agent`).
 */
export const ADOPTION_SURVEY_SCRIPT =
  FORMER_AGENT_API_FUNCTIONS + CONFIG_READER_FUNCTIONS + AGENT_SETTINGS_FUNCTIONS + ADOPTION_CHECK_FUNCTIONS;

/**
 * Defines the shell function `refuse_unadoptable`, which exits with an error if the node's Nomad agent cannot be
 * adopted. Requires ADOPTION_SURVEY_SCRIPT and `fail`.
 */
export const ADOPTION_CHECK_FUNCTION = String.raw`
refuse_unadoptable() {
  surveyed=$(survey) || fail "the existing Nomad cluster could not be inspected, so nothing was changed. Fix: npm run gvfx -- doctor"
  problems=$(printf '%s\n' "$surveyed" | awk -F '\t' '$1 == "problem" { printf "\n  %s. Fix: %s.", $2, $3 }')
  [ -z "$problems" ] || fail "cannot be adopted, so Nomad was not changed:$problems"
}
`;
