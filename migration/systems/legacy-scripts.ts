/** Shell scripts that stop, start and probe the legacy host's processes, and replace its files. */
import { createHash } from "node:crypto";
import { hereDocument, pathOperand, quoteShellWord, sh, shellCode } from "../../contracts/shell";
import type { Duration } from "../../contracts/units";
import {
  BASE_SHELL_FUNCTIONS,
  LOGIN_ENVIRONMENT_SCRIPT,
  wrapInLoginEnvironment,
} from "../../scripts/systems/legacy/shell";

/** Number of trailing output lines shown when a start command fails. */
const ERROR_LINES = 5;

/**
 * Returns a script that requests a URL. It prints "yes" on success, nothing if the connection is refused, and "failing"
 * otherwise. It exits with an error if curl is missing, so that this is not mistaken for a stopped server.
 */
export function buildCheckUrlScript(url: string): string {
  return `command -v curl >/dev/null || { echo "curl is not on the legacy host. Fix: install it" >&2; exit 1; }
if curl -fsS -o /dev/null -m 10 ${quoteShellWord(url)} </dev/null; then echo yes
elif [ $? -ne 7 ]; then echo failing; fi 2>/dev/null; exit 0`;
}

/**
 * Returns a script that replaces a file atomically, preserving a symlink to it. It exits with 3 if the file's SHA-256
 * is not `expected`.
 */
export function buildReplaceFileScript(
  path: string,
  text: Buffer,
  { expected, backup }: { readonly expected: string; readonly backup?: string },
): string {
  const kept = backup === undefined ? undefined : pathOperand(backup);
  const keep = kept && sh`if [ ! -e ${kept} ]; then cp -p "$file" ${kept}.new; mv ${kept}.new ${kept}; fi`;
  return sh`${shellCode(BASE_SHELL_FUNCTIONS)}
set -eu
file=$(target_of ${pathOperand(path)})
[ "$(sum <"$file")" = ${expected} ] || { printf '%s\\n' "${path} was changed by someone else in the meantime" >&2; exit 3; }
${shellCode(keep ?? "")}
new=$(mktemp "$file.XXXXXX")
trap 'rm -f "$new"' EXIT
cp -p "$file" "$new"
base64 --decode >"$new" ${shellCode(hereDocument("GVFX_END_OF_TEXT", text.toString("base64").replace(/.{76}/g, "$&\n")))}
[ "$(sum <"$new")" = ${createHash("sha256").update(text).digest("hex")} ] || { echo "$file is unchanged: its new content was not written completely. Fix: free disk space" >&2; exit 1; }
sync
mv -f "$new" "$file"`;
}

/**
 * Returns a script that stops the process in a PID file with `command` or SIGTERM, then sends SIGKILL after the grace
 * period. It exits with 3 if the PID belongs to another program, and 4 if the process survives.
 */
export function buildStopProcessScript({
  pidFile,
  program,
  command,
  grace,
}: {
  readonly pidFile: string;
  readonly program: string;
  readonly command: string | undefined;
  readonly grace: Duration;
}): string {
  const tenths = Math.ceil(grace.seconds * 10);
  const stop =
    command === undefined
      ? 'kill -TERM "$pid"'
      : sh`${shellCode(wrapInLoginEnvironment(command))} >/dev/null || { printf '%s\\n' "${command} exited with status $?" >&2; exit 1; }`;
  return sh`${shellCode(BASE_SHELL_FUNCTIONS)}
${shellCode(LOGIN_ENVIRONMENT_SCRIPT)}
file=${pathOperand(pidFile)}
pid=$(pid_in "$file"); [ -n "$pid" ] || exit 0
args=$(args_of "$pid") || exit 0
case "$args" in *${program}*) ;; *) echo "process $pid, which $file names, is \\"$args\\": nothing was stopped" >&2; exit 3 ;; esac
# Waits until the process has exited, or its PID has been reused.
gone() { n=0; while now=$(args_of "$pid") && [ "$now" = "$args" ]; do n=$((n + 1)); [ "$n" -le "$1" ] || return 1; sleep 0.1; done; }
${shellCode(stop)}
gone ${tenths} || { kill -KILL "$pid"; gone 50 || { echo "process $pid (\\"$args\\") is still running after SIGKILL" >&2; exit 4; }; }
# Remove the PID file, because another process may soon reuse the PID.
if [ "$(pid_in "$file")" = "$pid" ]; then rm -f "$file"; fi`;
}

/**
 * Returns a script that runs a start command with the login shell's environment, so that bun is on the PATH. Output
 * goes to a file, so that the started process does not keep the SSH session open.
 */
export function buildStartProcessScript(command: string): string {
  return `${LOGIN_ENVIRONMENT_SCRIPT}
said=$(mktemp)
trap 'rm -f "$said"' EXIT
${wrapInLoginEnvironment(command)} >"$said" 2>&1 || {
  status=$?
  tail -n ${ERROR_LINES} "$said" | LC_ALL=C tr '\\n' ' ' >&2
  echo "(status $status)" >&2
  exit 1
}`;
}
