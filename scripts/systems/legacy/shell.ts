/**
 * Shared shell code for the legacy host, which runs Linux or macOS. Uses POSIX sh and tools, and bash 3.2 for the app's
 * own scripts.
 */
import { quoted } from "../../../contracts/shell";

/** Here-document delimiter, chosen not to match any line of an env file. */
const END = "GVFX_END_OF_SCRIPT";
/**
 * Time allowed for the login shell's startup files. They take a second or two, but hang if they wait for a terminal.
 */
const LOGIN_TIMEOUT_SECONDS = 20;

/** Runs a script with `sh` on a machine and returns its output lines. @throws when the exit status is not 0 */
export type ScriptRunner = (script: string) => Promise<readonly string[]>;

/**
 * Returns a runner that executes scripts in the checkout as the login user. SSH scripts otherwise run as root where
 * sudo allows, which would leave root-owned processes and files. Scripts are passed on standard input, since every user
 * can see arguments.
 */
export const checkoutRunner =
  (run: ScriptRunner, checkout: string): ScriptRunner =>
  (body) =>
    run(inCheckout(checkout, body));

export function inCheckout(checkout: string, body: string): string {
  return [
    'as_login() { if [ "$(id -u)" -eq 0 ] && [ -n "${SUDO_USER:-}" ]; then sudo -n -H -u "$SUDO_USER" sh -s; else sh -s; fi; }',
    `as_login <<'${END}'`,
    '[ ! -d "/run/user/$(id -u)" ] || export XDG_RUNTIME_DIR="${XDG_RUNTIME_DIR:-/run/user/$(id -u)}"',
    `cd ${quoted(checkout)} || exit 1`,
    body,
    END,
    "exit $?",
    "",
  ].join("\n");
}

/** Shell code that defines `load_login_environment`, which exports the variables that the user has in a terminal. */
export const LOGIN_ENVIRONMENT = `load_login_environment() {
  gvfx_exports=$(mktemp) || exit 1
  for gvfx_mode in '-l -i' -l; do
    GVFX_EXPORTS=$gvfx_exports "\${SHELL:-/bin/sh}" $gvfx_mode -c '/bin/sh -c "unset PWD OLDPWD SHELLOPTS GVFX_EXPORTS; export -p" >"$GVFX_EXPORTS"' </dev/null >/dev/null 2>&1 &
    gvfx_shell=$!
    (n=0; while kill -0 "$gvfx_shell"; do n=$((n + 1)); [ "$n" -le ${LOGIN_TIMEOUT_SECONDS} ] || kill -KILL "$gvfx_shell"; sleep 1; done) </dev/null >/dev/null 2>&1 &
    wait "$gvfx_shell" 2>/dev/null
    [ ! -s "$gvfx_exports" ] || break
  done
  gvfx_exported=$(cat "$gvfx_exports"; rm -f "$gvfx_exports")
  [ -n "$gvfx_exported" ] || { echo "the login shell \${SHELL:-/bin/sh} of the legacy host ran no command, so its PATH is unknown. Fix: make this work there without a terminal: \${SHELL:-/bin/sh} -l -c env" >&2; exit 1; }
  eval "$gvfx_exported"
}`;

/**
 * Shell code that imports only PATH from the login shell, so that the user's PGHOSTADDR or PGSERVICE cannot redirect a
 * program.
 */
export const LOGIN_PATH = `${LOGIN_ENVIRONMENT}
gvfx_path=$(load_login_environment; printf %s "$PATH") || exit 1
PATH=$gvfx_path:$PATH`;

/**
 * Returns shell code that runs one of `legacy.commands` with the login shell's environment. Requires LOGIN_ENVIRONMENT.
 */
export const loginCommand = (command: string): string =>
  `(load_login_environment; exec bash -c ${quoted(command)}) </dev/null`;

/** Shell functions for encoding, hashing, resolving symlinks and reading PID files. */
export const FUNCTIONS = `b64() { base64 | tr -d '\\n'; }
field() { printf '%s' "$1" | b64; }
sum() { if command -v sha256sum >/dev/null 2>&1; then sha256sum; else shasum -a 256; fi | cut -d ' ' -f 1; }
# Follows links; readlink has no -f before macOS 12.3.
target_of() (
  path=$1
  while [ -L "$path" ] && [ -e "$path" ]; do
    link=$(readlink "$path")
    case "$link" in /*) path=$link ;; *) path=$(dirname "$path")/$link ;; esac
  done
  printf '%s\\n' "$path"
)
pid_in() { [ -s "$1" ] || return 0; LC_ALL=C tr -dc '0-9' <"$1"; }
# A dead process that nobody has asked for yet is dead.
args_of() { case "$(ps -o stat= -p "$1" 2>/dev/null)" in ''|*Z*) return 1 ;; esac; ps -ww -o args= -p "$1" 2>/dev/null; }`;
