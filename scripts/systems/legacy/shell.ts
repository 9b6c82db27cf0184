/**
 * Shared shell code for the legacy host, which runs Linux or macOS. Uses POSIX sh and tools, and bash 3.2 for the app's
 * own scripts.
 */
import { loadShellScript } from "../../../constructs/shell-script";
import { hereDocument, pathOperand, quoteShellWord } from "../../../contracts/shell";
import { allowInDryRun } from "../../command/write-guard";

/**
 * Time allowed for the login shell's startup files. They take a second or two, but hang if they wait for a terminal.
 */
const LOGIN_TIMEOUT_SECONDS = 20;

/** Runs a script with `sh` on a machine and returns its output lines. @throws when the exit status is not 0 */
export type ScriptRunner = (script: string) => Promise<readonly string[]>;

/**
 * Returns a runner that executes scripts in the app's checkout as the SSH login user. Scripts otherwise run as root
 * where sudo allows, which would leave root-owned processes and files. Scripts are passed on standard input, because
 * command-line arguments are visible to every user.
 */
export const createCheckoutScriptRunner =
  (run: ScriptRunner, checkout: string): ScriptRunner =>
  (body) =>
    run(wrapToRunInCheckout(checkout, body));

/** Returns a runner that also works in a dry run. Pass it only scripts that change nothing. */
export const markReadOnly =
  (run: ScriptRunner): ScriptRunner =>
  (script) =>
    allowInDryRun("read", () => run(script));

export function wrapToRunInCheckout(checkout: string, body: string): string {
  const script = [
    '[ ! -d "/run/user/$(id -u)" ] || export XDG_RUNTIME_DIR="${XDG_RUNTIME_DIR:-/run/user/$(id -u)}"',
    `cd ${quoteShellWord(pathOperand(checkout))} || exit 1`,
    body,
  ].join("\n");
  return [
    'as_login() { if [ "$(id -u)" -eq 0 ] && [ -n "${SUDO_USER:-}" ]; then sudo -n -H -u "$SUDO_USER" sh -s; else sh -s; fi; }',
    `as_login ${hereDocument("GVFX_END_OF_SCRIPT", script)}`,
    "exit $?",
    "",
  ].join("\n");
}

/** Shell code that defines `load_login_environment`, which exports the variables that the user has in a terminal. */
export const LOGIN_ENVIRONMENT_SCRIPT = loadShellScript("scripts/systems/legacy/login-environment.sh", {
  TIMEOUT_SECONDS: LOGIN_TIMEOUT_SECONDS,
}).trimEnd();

/**
 * Shell code that imports only PATH from the login shell, so that the user's PGHOSTADDR or PGSERVICE cannot redirect a
 * program.
 */
export const IMPORT_LOGIN_SHELL_PATH_SCRIPT = `${LOGIN_ENVIRONMENT_SCRIPT}
gvfx_path=$(load_login_environment; printf %s "$PATH") || exit 1
PATH=$gvfx_path:$PATH`;

/**
 * Returns shell code that runs one of `legacy.commands` with the login shell's environment. Requires
 * LOGIN_ENVIRONMENT_SCRIPT.
 */
export const wrapInLoginEnvironment = (command: string): string =>
  `(load_login_environment; exec bash -c ${quoteShellWord(command)}) </dev/null`;

/** Shell functions for encoding, hashing, resolving symlinks and reading PID files. */
export const BASE_SHELL_FUNCTIONS = loadShellScript("scripts/systems/legacy/base-functions.sh").trimEnd();
