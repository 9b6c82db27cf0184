/**
 * Shell scripts that read the legacy host. They print lines of space-separated fields; values that may contain spaces
 * are base64-encoded.
 */
import { loadShellScript } from "../../../constructs/shell-script";
import { quoteShellWord, sh } from "../../../contracts/shell";
import { PROCESS_INSPECTION_SHELL_FUNCTIONS } from "./processes";
import { BASE_SHELL_FUNCTIONS } from "./shell";

/**
 * Returns a script that reports the legacy processes and the free disk space, in these line formats:
 * - `running <writer> <pid> <args>`
 * - `variable <writer> <key> <value>`
 * - `process <pid> <parent>`
 * - `match <writer> <pid> <args> <working directory, empty if unreadable>`
 * - `checkout <directory>`
 * - `free <KiB>`
 * @param variables names to read from each writer's environment
 */
export function buildHostInspectionScript(
  writers: readonly { readonly name: string; readonly pidFile: string; readonly program: string }[],
  variables: readonly string[],
): string {
  return [
    PROCESS_INSPECTION_SHELL_FUNCTIONS,
    loadShellScript("scripts/systems/legacy/inspect-host.sh", { VARIABLE_NAMES: variables.join("|") }).trimEnd(),
    ...writers.flatMap(({ name, pidFile, program }) => [sh`running ${name} ${pidFile}`, sh`others ${name} ${program}`]),
  ].join("\n");
}

/**
 * Returns a script that prints a file as `text <base64>`, or nothing if it is missing. It fails for an unreadable file,
 * which would otherwise look empty.
 */
export function buildReadFileScript(path: string): string {
  return `${BASE_SHELL_FUNCTIONS}
file=${quoteShellWord(path)}
[ -f "$file" ] || exit 0
[ -r "$file" ] || { echo "the SSH user may not read $file" >&2; exit 1; }
echo "text $(b64 <"$file")"`;
}

/**
 * Returns a script that sources an env file in bash, as the app's scripts do, and prints `value <key> <base64>` for
 * each key that is set.
 */
export function buildReadEnvValuesScript(path: string, keys: readonly string[]): string {
  const inner =
    'set -a; . "./$1" >/dev/null 2>&1; shift; for key; do if [ -n "${!key+x}" ]; then echo "value $key $(printf %s "${!key}" | base64 | tr -d "\\n")"; fi; done';
  return sh`if [ -f ${path} ]; then env -i HOME="$HOME" PATH="$PATH" bash -c ${inner} _ ${path} ${keys} </dev/null; fi`;
}
