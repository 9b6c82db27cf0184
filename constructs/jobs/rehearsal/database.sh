# shellcheck shell=sh
# The rehearsal's main task, which runs in the Postgres image. It decides nothing: it runs the scripts that the restore
# engine submits from the report task (runtime/backup/rehearsal.ts), until that task has an outcome.
# shellcheck disable=SC2154 # The preludes set steps and restored.

[ -e "$steps/fetched" ] || exit 0
# A restore can pull the backup's own image, but this job has only the pinned one. The engine reports a missing file.
if version=$(cat "$restored"@@PG_VERSION_FILE@@ 2>/dev/null); then
  case $(postgres --version) in
    *") $version"*) ;;
    *) fail "the newest backup is of Postgres $version, and the job runs $(postgres --version). Fix: take a new base backup" ;;
  esac
fi

# Nomad stops the report task when this one ends.
number=1
while run "the report task did not answer" await "script-$number" outcome && [ -e "$steps/script-$number" ]; do
  run "the backup cannot be verified" bounded sh "$steps/script-$number" >"$steps/output"
  mv "$steps/output" "$steps/output-$number"
  number=$((number + 1))
done
