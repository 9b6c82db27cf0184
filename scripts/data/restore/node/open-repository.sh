# shellcheck shell=sh
# Defines read_repository(), and checks that restic can open the repository. Runs on a node, inside node-script.sh.
# shellcheck disable=SC2154 # node-script.sh sets $secrets
restic() {
  @@RUN_RESTIC@@ --no-cache --quiet "$@" 2>"$secrets/log"
}

# Runs a read-only restic command. Waits for a held lock, then falls back to --no-lock.
read_repository() {
  if @@IS_WRITABLE@@; then lock=; else lock=--no-lock; fi
  waited=0
  until restic $lock "$@"; do
    # shellcheck disable=SC2170 # the placeholder is a number
    case $lock:$(cat "$secrets/log") in
      :*"already locked"*) if [ "$waited" -lt @@LOCK_WAIT_SECONDS@@ ]; then sleep 5; else lock=--no-lock; fi ;;
      :*"unable to create lock"*) lock=--no-lock ;;
      *) fail "restic did not restore everything: $(tail -n 2 "$secrets/log" | tr '\n' ' ')" ;;
    esac
    waited=$((waited + 5))
  done
}

docker image inspect @@IMAGE@@ >/dev/null 2>&1 || @@PULL_IMAGE@@
if ! restic --no-lock cat config >/dev/null; then
  # shellcheck disable=SC2034 # the next placeholder reads it
  problem=$(cat "$secrets/log")
  @@FAIL_WITH_RESTIC_ERROR@@
fi
