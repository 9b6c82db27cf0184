/**
 * Builds the shell script that probes a node. It installs and changes nothing, except for one small temporary file in
 * each folder whose disk it times.
 *
 * It prints one `name=value` fact per line, because a shell cannot write JSON reliably. Facts with the same name form a
 * list, and `|` separates the parts of a value.
 */
import { quoteShellWord } from "../../../../contracts/shell";
import { PORT_GUARD_SERVICE } from "../../../../contracts/port-guard";
import { OWNER_FUNCTIONS } from "../../../../constructs/cluster/apply/owner";
import { LIST_FOREIGN_AGENTS_FUNCTION } from "../../../../constructs/cluster/apply/ownership";
import { NODE_BIN_DIR } from "../../../../constructs/cluster/paths";
import { loadShellScript } from "../../../../constructs/shell-script";
import { DOCKER_CONFIG_PROBE_SCRIPT } from "./docker-config";
import type { TcpEndpoint, ProbePlan } from "./plan";
import { PROBE_BEGIN_MARKER, PROBE_END_MARKER } from "./markers";

/** The part of the script that is the same for every node. It follows the node's variables. */
export const PROBE_SCRIPT_BODY = loadShellScript("scripts/health/doctor/probe/body.sh");

/** Number of round trips for reading the node's clock. The shortest one is used, as in NTP. */
const CLOCK_SAMPLE_COUNT = 5;
/** Number of synchronous writes to time: the fewest that yield a 99th percentile. */
export const DISK_SYNC_WRITE_SAMPLE_COUNT = 100;
/** Time limit for measuring a disk's write latency. A disk that needs longer is too slow anyway. */
const SYNC_LIMIT_SECONDS = 8;
/** Timeout for a command that may hang. */
const COMMAND_TIMEOUT_SECONDS = 8;
/** Timeout for a network request whose packets may be dropped. */
const NETWORK_TIMEOUT_SECONDS = 4;
/**
 * The line that the probe script prints when it is ready for a clock sample. The script then waits for a line of input,
 * and responds with the node's current time.
 */
export const READY_FOR_CLOCK_SAMPLE_MARKER = "@clock?";

function shellListFunction(name: string, lines: readonly string[]): string {
  return `${name}() {\n${lines.length === 0 ? "  :" : `  printf '%s\\n' ${lines.map(quoteShellWord).join(" ")}`}\n}`;
}

const formatEndpoint = ({ host, port }: TcpEndpoint): string => `${host} ${port}`;

/** Returns the complete probe script for one node. */
export function buildProbeScript(plan: ProbePlan): string {
  const settings: Readonly<Record<string, string>> = {
    ...plan.ownership,
    programs: NODE_BIN_DIR,
    port_guard_program: PORT_GUARD_SERVICE,
    gossip_key_file: plan.gossipKeyFile ?? "",
    registry_file: plan.registryFile ?? "",
    registry_host: plan.registryHost,
    credential_helper: plan.credentialHelper ?? "",
    dns_question: encodeDnsQuery(plan.resolvedName),
    address_by: plan.publicAddress?.by ? `--interface ${plan.publicAddress.by}` : "",
    docker_wanted: plan.docker ? "yes" : "",
    clock_samples: `${CLOCK_SAMPLE_COUNT}`,
    sync_samples: `${DISK_SYNC_WRITE_SAMPLE_COUNT}`,
    sync_limit: `${SYNC_LIMIT_SECONDS}`,
    limit: `${COMMAND_TIMEOUT_SECONDS}`,
    reach_limit: `${NETWORK_TIMEOUT_SECONDS}`,
    begin: PROBE_BEGIN_MARKER,
    end: PROBE_END_MARKER,
    clock_question: READY_FOR_CLOCK_SAMPLE_MARKER,
  };
  return [
    ...Object.entries(settings).map(([name, value]) => `${name}=${quoteShellWord(value)}`),
    shellListFunction("disk_paths", plan.diskPaths),
    shellListFunction("sync_paths", plan.syncPaths),
    shellListFunction("files", plan.files),
    shellListFunction("certificates", plan.certificates),
    shellListFunction("tools", plan.tools),
    shellListFunction("endpoints", plan.endpoints.map(formatEndpoint)),
    shellListFunction("recursors", plan.recursors.map(formatEndpoint)),
    shellListFunction("address_urls", plan.publicAddress?.addressServices ?? []),
    LIST_FOREIGN_AGENTS_FUNCTION,
    OWNER_FUNCTIONS,
    DOCKER_CONFIG_PROBE_SCRIPT,
    PROBE_SCRIPT_BODY,
  ].join("\n");
}

/** Encodes a DNS query for an A record (RFC 1035) as octal escapes for printf. The query id is "gv". */
export function encodeDnsQuery(name: string): string {
  const labels = name.split(".").flatMap((label) => [label.length, ...Buffer.from(label, "ascii")]);
  const bytes = [0x67, 0x76, 0x01, 0x00, 0, 1, 0, 0, 0, 0, 0, 0, ...labels, 0, 0, 1, 0, 1];
  return bytes.map((byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}
