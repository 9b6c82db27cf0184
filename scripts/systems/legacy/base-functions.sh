# shellcheck shell=sh
# Functions shared by the scripts that run over SSH on the legacy host (Linux or macOS).
# Encodes standard input as one line of base64.
b64() { base64 | tr -d '\n'; }
# Encodes a value as one output field.
field() { printf '%s' "$1" | b64; }
# Prints the SHA-256 of standard input.
sum() { if command -v sha256sum >/dev/null 2>&1; then sha256sum; else shasum -a 256; fi | cut -d ' ' -f 1; }
# Resolves symlinks in a loop, because readlink has no -f before macOS 12.3.
target_of() (
  path=$1
  while [ -L "$path" ] && [ -e "$path" ]; do
    link=$(readlink "$path")
    case "$link" in /*) path=$link ;; *) path=$(dirname "$path")/$link ;; esac
  done
  printf '%s\n' "$path"
)
# Prints the PID in a PID file, or nothing if the file is missing or empty.
pid_in() { [ -s "$1" ] || return 0; LC_ALL=C tr -dc '0-9' <"$1"; }
# Prints a process's command line. Fails if the process has exited, even if it is still a zombie.
args_of() {
  case "$(ps -o stat= -p "$1" 2>/dev/null)" in ''|*Z*) return 1 ;; esac
  ps -ww -o args= -p "$1" 2>/dev/null
}
