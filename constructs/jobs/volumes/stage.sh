# shellcheck shell=sh
# The volume backup's main task, which runs on the data node after backup/prelude.sh and backup/repository.sh. It takes a
# snapshot of each volume into the staging repository, from which backup/volumes.sh copies it. BACKUP_MOUNT is the
# folder of all volumes.
# shellcheck disable=SC2034,SC2154 # Variables are shared with the other fragments.
set +e
cache=--no-cache
export AWS_ACCESS_KEY_ID="$BACKUP_STORE_KEY_ID" AWS_SECRET_ACCESS_KEY="$BACKUP_STORE_SECRET" RESTIC_PASSWORD=@@STAGING_KEY@@

# Called by guarded. The staging repository has nothing that can be given up.
# shellcheck disable=SC2317
free_space() { :; }

# stage NAME: takes a volume's snapshot.
stage() {
  volume=$BACKUP_MOUNT/@@JOB_PREFIX@@$1
  [ ! -e "$volume/@@NOT_RESTORED_FILE@@" ] ||
    { echo "it does not have its data on this node. Fix: gvfx data restore --volume $1" >&2; return 1; }
  guarded "$RESERVE_MIB" backup --quiet --host "$SNAPSHOT_HOST" \
    --tag "@@SNAPSHOT_TAG@@,@@SERVICE_PREFIX@@$1,@@TAKEN_PREFIX@@$(date +%s)" "$volume"
  status=$?
  # restic exits with 3 if it skipped files. A running service may delete some meanwhile.
  [ "$status" = 3 ] && ! grep -qv "no such file or directory\|at least one source file" "$errors" || return "$status"
}

# A forced run may overlap another. The kernel releases this lock if the run is killed.
exec 9<"$BACKUP_MOUNT"
run "another run of this job has not ended" timeout "$STEP_SECONDS" flock 9

new_step
probe --no-lock cat config >/dev/null 2>&1 || run "the staging repository cannot be opened or created" probe init --quiet
# Only this job takes restic locks there.
run "the staging repository cannot be unlocked" limited unlock --quiet --remove-all
# Prune first, when the backup job has long since copied the previous snapshots.
run "the staging repository cannot be pruned" limited forget --quiet --keep-last 1 --prune

failed=
for name in $SERVICES; do
  new_step
  if stage "$name" 2>"$errors"; then echo "volumes: $name is stored"; else failed="$failed; $name: $(tail -n 1 "$errors")"; fi
  cat "$errors" >&2
done
[ -z "$failed" ] || fail "not every volume was stored$failed"
