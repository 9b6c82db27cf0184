/** Scripts for the legacy host. They print lines of words; values that may hold blanks are base64. */
import { quoted } from "../../../contracts/shell";
import type { Duration } from "../../../contracts/units";
import { PROCESS_FUNCTIONS } from "./processes";
import { FUNCTIONS, LOGIN_ENVIRONMENT, loginCommand } from "./shell";

/** Last lines that are shown of a failed start. */
const ERROR_LINES = 5;

/**
 * running <writer> <pid> <args>; variable <writer> <key> <value>; process <pid> <parent>;
 * match <writer> <pid> <args> <working directory, empty when it cannot be seen>; checkout <directory>; free <KiB>
 * @param variables keys that are looked for in the environment of each writer
 */
export function inspectScript(
  writers: readonly { readonly name: string; readonly pidFile: string; readonly program: string }[],
  variables: readonly string[],
): string {
  return [
    PROCESS_FUNCTIONS,
    `running() {
  pid=$(pid_in "$2"); [ -n "$pid" ] || return 0
  args=$(args_of "$pid") || return 0
  echo "running $1 $pid $(field "$args")"
  environment_of "$pid" 2>/dev/null | grep -aE '^(${variables.join("|")})=.' | while IFS= read -r line; do
    echo "variable $1 \${line%%=*} $(field "\${line#*=}")"
  done
}
others() {
  matching "$2" | while read -r pid args; do
    if ! directory=$(directory_of "$pid" 2>/dev/null); then
      if in_container "$pid" 2>/dev/null || ! args_of "$pid" >/dev/null; then continue; fi
    fi
    echo "match $1 $pid $(field "$args") $(field "$directory")"
  done
}
list_parents
# As the system spells it: without links, and with the same escapes as the directories above.
echo "checkout $(field "$(directory_of $$ 2>/dev/null)")"
df -Pk . | awk 'NR == 2 { print "free " $4 }'`,
    ...writers.flatMap(({ name, pidFile, program }) => [
      `running ${name} ${quoted(pidFile)}`,
      `others ${name} ${quoted(program)}`,
    ]),
  ].join("\n");
}

/** yes, or nothing. Fails without curl, which would otherwise read as "the server is stopped". */
export function reachScript(url: string): string {
  return `command -v curl >/dev/null || { echo "curl is not on the legacy host. Fix: install it" >&2; exit 1; }
if curl -fsS -o /dev/null -m 10 ${quoted(url)} </dev/null; then echo yes; fi 2>/dev/null; exit 0`;
}

/** text <base64>, or nothing. Fails for an unreadable file, which would otherwise read as empty. */
export function readScript(path: string): string {
  return `${FUNCTIONS}
file=${quoted(path)}
[ -f "$file" ] || exit 0
[ -r "$file" ] || { echo "the SSH user may not read $file" >&2; exit 1; }
echo "text $(b64 <"$file")"`;
}

/** Status 3: it was changed meanwhile. A link is followed, and stays one. */
export function replaceScript(
  path: string,
  text: Buffer,
  { expected, backup }: { readonly expected: string; readonly backup?: string },
): string {
  return `${FUNCTIONS}
set -eu
file=$(target_of ${quoted(path)})
[ "$(sum <"$file")" = ${expected} ] || { echo "${path} was changed by someone else in the meantime" >&2; exit 3; }
${backup === undefined ? "" : `if [ ! -e ${quoted(backup)} ]; then cp -p "$file" ${quoted(`${backup}.new`)}; mv ${quoted(`${backup}.new`)} ${quoted(backup)}; fi`}
new=$(mktemp "$file.XXXXXX")
trap 'rm -f "$new"' EXIT
cp -p "$file" "$new"
base64 --decode >"$new" <<'GVFX_END_OF_TEXT'
${text.toString("base64").replace(/.{76}/g, "$&\n")}
GVFX_END_OF_TEXT
sync
mv -f "$new" "$file"`;
}

/** value <key> <base64>, as bash makes them of the file, which the app's scripts source. */
export function valuesScript(path: string, keys: readonly string[]): string {
  const inner =
    'set -a; . "./$1" >/dev/null 2>&1; shift; for key; do if [ -n "${!key+x}" ]; then echo "value $key $(printf %s "${!key}" | base64 | tr -d "\\n")"; fi; done';
  return `if [ -f ${quoted(path)} ]; then env -i HOME="$HOME" PATH="$PATH" bash -c ${quoted(inner)} _ ${[path, ...keys].map(quoted).join(" ")} </dev/null; fi`;
}

/**
 * Ends the pid file's process: by a command, or by SIGTERM and, after the grace, SIGKILL.
 * Status 3: the pid is another program's; 4: the process does not end.
 */
export function stopScript({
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
  return `${FUNCTIONS}
${LOGIN_ENVIRONMENT}
file=${quoted(pidFile)}
pid=$(pid_in "$file"); [ -n "$pid" ] || exit 0
args=$(args_of "$pid") || exit 0
case "$args" in *${quoted(program)}*) ;; *) echo "process $pid, which $file names, is \\"$args\\": nothing was stopped" >&2; exit 3 ;; esac
# Waits until the process is gone, or another has its pid.
gone() { n=0; while now=$(args_of "$pid") && [ "$now" = "$args" ]; do n=$((n + 1)); [ "$n" -le "$1" ] || return 1; sleep 0.1; done; }
${command === undefined ? 'kill -TERM "$pid"' : `${loginCommand(command)} >/dev/null || { echo "${command.replaceAll(/["`$\\]/g, "")} exited with status $?" >&2; exit 1; }`}
gone ${tenths} || { kill -KILL "$pid"; gone 50 || { echo "process $pid (\\"$args\\") is still running after SIGKILL" >&2; exit 4; }; }
# Another process may have this pid soon.
if [ "$(pid_in "$file")" = "$pid" ]; then rm -f "$file"; fi`;
}

/** The user's login shell says where bun is. Output goes to a file: the started process must not hold the session's output open. */
export function startScript(command: string): string {
  return `${LOGIN_ENVIRONMENT}
said=$(mktemp)
trap 'rm -f "$said"' EXIT
${loginCommand(command)} >"$said" 2>&1 || {
  status=$?
  tail -n ${ERROR_LINES} "$said" | LC_ALL=C tr '\\n' ' ' >&2
  echo "(status $status)" >&2
  exit 1
}`;
}
