/** Opens TCP connections from a machine using only bash, xargs and sleep, because macOS has no `timeout`. */
import { sh } from "../../../contracts/shell";
import type { NetworkProbeHost } from "../../systems/connection";

/** Connection timeout. A tailnet silently drops denied packets, and a relayed connection takes up to a second. */
const CONNECT_TIMEOUT_SECONDS = 3;
const MAX_PARALLEL_CONNECTIONS = 64;

/**
 * Returns the targets that a host can reach. A refused connection counts as reached: only the port is closed.
 * @param targets each as `address:port`
 */
export async function findReachableTargets(
  { run, name }: NetworkProbeHost,
  targets: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const attempt = `sleep 0 2>&1 || exit 0
said=$({
  LC_ALL=C bash -c "exec 3<>/dev/tcp/\${1%:*}/\${1#*:}" & connecting=$!
  (sleep ${CONNECT_TIMEOUT_SECONDS} && kill $connecting) >/dev/null 2>&1 & timer=$!
  wait $connecting; status=$?
  kill $timer 2>/dev/null
  exit $status
} 2>&1)
case $?:$said in
  0:*|*"Connection refused"*) echo "reached $1" ;;
  # 143 is the timer's SIGTERM. The others are a route or a firewall that rejects the packet.
  143:*|*"timed out"*|*nreachable*|*"No route"*|*"Host is down"*|*"Permission denied"*|*"not permitted"*)
    echo "silent $1" ;;
  # Any other error is this machine's own, such as a bash without /dev/tcp: nothing was tried.
  *) echo "$said" ;;
esac`;
  const script = sh`printf '%s\\n' ${targets} | xargs -P ${MAX_PARALLEL_CONNECTIONS} -n 1 bash -c ${attempt} bash\n`;
  const lines = await run(script, signal);
  const answered = lines.filter((line) => /^(reached|silent) /.test(line));
  if (answered.length !== targets.length)
    throw new Error(
      `${name} tried ${answered.length} of ${targets.length} connections, ` +
        `so the remaining ones are untested: ${lines.find((line) => !answered.includes(line)) ?? "no output"}`,
    );
  return new Set(lines.flatMap((line) => (line.startsWith("reached ") ? [line.slice("reached ".length)] : [])));
}
