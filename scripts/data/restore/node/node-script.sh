# shellcheck shell=sh
# Wraps every restore script with error handling, secret files and cleanup. Runs as root on a node, from standard input.
set -eu
umask 077
export LC_ALL=C
PATH=$PATH:/usr/sbin:/sbin
gvfx_run=${gvfx_run:-once-$$}
fail() { printf '%s\n' "$*" >&2; exit 1; }

secrets=
# shellcheck disable=SC2317 # called by the EXIT trap
ended() {
  status=$?
  trap - EXIT
  { @@CLEAN_UP@@; } >/dev/null 2>&1 || true
  [ -z "$secrets" ] || rm -rf "$secrets"
  exit "$status"
}
trap ended EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

# $gvfx_owner is the lock folder. A takeover renames this run's file in it.
[ -z "${gvfx_owner:-}" ] || [ -e "$gvfx_owner/$gvfx_run" ] ||
  fail "another restore took over from this one (run $gvfx_run), which does nothing more on this node; check that restore before you start anything: data restore --plan"
@@CREATE_SECRETS_FOLDER@@
@@WRITE_SECRETS@@

main() {
@@BODY@@
}
# Keep the body's commands from consuming the rest of this script.
main </dev/null
exit
