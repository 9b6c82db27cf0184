# shellcheck shell=sh
# The rehearsal's first task, which runs in the restic image. It selects a repository that is due, and restores its
# newest recovery point into $restored. The restore engine in the report task chooses that point.
# restic takes no lock, which would block retention, and uses no cache, which would hide damage.
# shellcheck disable=SC2154 # The preludes set data, steps, errors and restored.

export AWS_ACCESS_KEY_ID="${BACKUP_S3_KEY_ID:-}" AWS_SECRET_ACCESS_KEY="${BACKUP_S3_SECRET_KEY:-}" \
  AWS_DEFAULT_REGION="${S3_REGION:-}"
records=$BACKUP_MOUNT/@@REHEARSED_FILE_PREFIX@@
now=$(date +%s)

# read_record REPOSITORY: sets age, last_run and outcome from the repository's latest rehearsal. A record from the
# future, left by a clock step, counts as old.
read_record() {
  read -r began last_run outcome 2>/dev/null <"$records$1" || began='' last_run=- outcome=none
  case $began in "" | *[!0-9]*) began=0 ;; esac
  [ "$began" -le "$now" ] || began=0
  age=$((now - began))
}

# Sets base, run and stream to the newest recovery point's base backup, its run ID, and its stream snapshot, if any.
listings=0
find_newest() {
  base='' run=- stream=''
  timeout 300 restic --no-lock --no-cache snapshots --json --host "$SNAPSHOT_HOST" >"$steps/snapshots" ||
    { [ -s "$errors" ] || echo "no answer within 300 s" >&2; return 1; }
  listings=$((listings + 1))
  mv "$steps/snapshots" "$steps/snapshots-$listings" || return
  await "choice-$listings" || fail "the report task did not choose a backup"
  read -r base run stream <"$steps/choice-$listings"
  [ -n "$base" ] || { run=-; tail -n 1 "$steps/choice-$listings" >&2; return 1; }
}

# is_due REPOSITORY: selects the repository, and succeeds if it needs a rehearsal.
is_due() {
  read_record "$1"
  if [ "$1" = local ]; then
    export RESTIC_REPOSITORY="$LOCAL_REPOSITORY"
  else
    [ -n "${S3_REPOSITORY:-}" ] && [ -n "$AWS_ACCESS_KEY_ID" ] || return 1
    [ "$outcome" != passed ] || [ "$age" -ge "$S3_SECONDS" ] || return 1
    export RESTIC_REPOSITORY="$S3_REPOSITORY"
  fi
  # A repository that has never passed may not exist yet. The guardian alerts when its first rehearsal is overdue.
  find_newest 2>"$errors" || { cat "$errors" >&2; [ -e "$BACKUP_MOUNT/@@VERIFIED_FILE_PREFIX@@$1" ]; return; }
  case $1,$outcome in
    local,passed) [ "$run" != "$last_run" ] || [ "$age" -ge "$LOCAL_SECONDS" ] ;;
    *,failed) [ "$run" != "$last_run" ] || [ "$age" -ge "$RETRY_SECONDS" ] ;;
  esac
}

# Records the selected backup for the report task.
write_plan() { printf 'repository=%s\nrun=%s\nbegan=%s\n' "$repository" "$run" "$now" >"$steps/plan"; }

# size_mib [SNAPSHOT]: prints a snapshot's restored size.
size_mib() {
  [ -n "$1" ] || { echo 0; return; }
  bounded restic --no-lock --no-cache stats --json --mode restore-size "$1" >"$steps/size" || return
  echo $(($(sed -n 's/.*"total_size":\([0-9]*\).*/\1/p' "$steps/size") / 1048576 + 1))
}

# extract SNAPSHOT FOLDER
extract() { bounded restic --no-lock --no-cache restore --quiet "$1" --target "$restored$2"; }

fetch() {
  # The user postgres must reach the restored volume.
  rm -rf "$restored" && mkdir -m 711 "$restored" "$restored/volumes" || return
  stream_mib=$(size_mib "$stream") && base_mib=$(size_mib "$base") || return
  # The base backup counts twice, because gvfx-backup may need the same disk for a new one meanwhile.
  needed=$((2 * base_mib + stream_mib + RESERVE_MIB))
  [ "$(free_mib "$data")" -ge "$needed" ] || {
    echo "a rehearsal needs $needed MiB on the disk of Nomad's data folder, which has $(free_mib "$data") MiB free. \
Fix: free disk space on the backup node (docs/guides/maintenance.md#disk-space)" >&2
    return 1
  }
  # The stream goes first, because the next backup run replaces its snapshot.
  [ -z "$stream" ] || extract "$stream" @@STREAM_FOLDER@@ || return
  extract "$base" @@BASE_FOLDER@@
}

[ ! -e "$BACKUP_MOUNT/@@REHEARSAL_DUE_FILE@@" ] ||
  rm -f "${records}local" "${records}s3" "$BACKUP_MOUNT/@@REHEARSAL_DUE_FILE@@"
# The repository that has waited longer goes first, so that neither starves the other.
read_record s3
s3_age=$age
read_record local
if [ "$s3_age" -gt "$age" ]; then order="s3 local"; else order="local s3"; fi
for repository in $order none; do
  [ "$repository" != none ] || { echo "fetch: no rehearsal is due" | tee "$steps/not-due"; exit 0; }
  if is_due "$repository"; then break; fi
done

write_plan
echo "$now $run started" >"$records$repository" || fail "the backup volume cannot be written"
[ -n "$base" ] || fail "the repository cannot be read: $(grep -m 1 "Fatal" "$errors" || tail -n 1 "$errors")"
if ! fetch; then
  echo "fetch: starting again, because retention may have removed a snapshot or moved its data"
  run "the repository cannot be read" find_newest
  write_plan
  run "the backup cannot be restored" fetch
fi
: >"$steps/fetched"
echo "fetch: restored base backup $base${stream:+ and stream snapshot $stream} from $repository"
