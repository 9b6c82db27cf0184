# shellcheck shell=sh
# Functions of the backup job's restic task that apply retention, prune, and free disk space.
# shellcheck disable=SC2034,SC2154 # Variables are shared with the other fragments.

# verified local|s3: prints the run ID of the last base backup that this node rehearsed from a repository.
verified() { tr -cd '0-9A-Za-z-' 2>/dev/null <"$BACKUP_MOUNT/@@VERIFIED_FILE_PREFIX@@$1"; }

# retain LAST DAILY WEEKLY: filters a snapshot table down to the rows that these limits keep.
retain() {
  awk -v keepLast="$1" -v keepDaily="$2" -v keepWeekly="$3" -v keepWal="$KEEP_WAL_SECONDS" -v live="$(live_bases)" \
    -v now="$(horizon)" -v offSite="$([ "$RESTIC_REPOSITORY" = "$local" ] || echo 1)" \
    -v verifiedLocal="$(verified local)" -v verifiedS3="$(verified s3)" '@@RETENTION_PROGRAM@@'
}

# kept TABLE: prints the rows that the retention policy keeps. The data node shares its disk with Postgres, so it keeps
# only the two newest of its fallback backups, and the previous day's last. They do not expire the backups from its
# time as the backup node.
kept() {
  if [ "$NODE" = "$DATA_NODE" ] && [ "$RESTIC_REPOSITORY" = "$local" ]; then
    awk '$14 != "-"' "$1" | retain $((KEEP_LAST < 2 ? KEEP_LAST : 2)) $((KEEP_DAILY < 2 ? KEEP_DAILY : 2)) 0 &&
      awk '$14 == "-"' "$1" | retain "$KEEP_LAST" "$KEEP_DAILY" "$KEEP_WEEKLY"
  else
    retain "$KEEP_LAST" "$KEEP_DAILY" "$KEEP_WEEKLY" <"$1"
  fi
}

# forget TABLE: forgets the expired snapshots, and removes their rows from TABLE.
forget() {
  kept "$1" >"$1.kept" || return
  [ -s "$1.kept" ] || return 0
  expired=$(awk 'NR == FNR { kept[$1]; next } !($1 in kept) { print $1 }' "$1.kept" "$1")
  # shellcheck disable=SC2086 # One argument per snapshot ID.
  [ -z "$expired" ] || retried limited forget --quiet $expired || return
  [ -z "$expired" ] || [ "$NODE" != "$DATA_NODE" ] || touch "$BACKUP_MOUNT/prune-due"
  newest_first <"$1.kept" >"$1"
}

# Marks both repositories for pruning. Each marker stays until its prune has succeeded.
prune_is_due() { touch "$BACKUP_MOUNT/prune-due" "$BACKUP_MOUNT/prune-due-s3" && date +%s >"$BACKUP_MOUNT/prune-marked"; }

# Prunes the local repository. Repacking writes before it deletes, so it is limited to half of the free space, not
# counting what is reserved for Postgres on the data node.
prune_local() {
  spare=$(($(free_mib "$BACKUP_MOUNT") - RESERVE_MIB + least_reserve))
  retried limited prune --max-repack-size "$((spare > 0 ? spare / 2 : 0))M"
}

# Applies retention to the local repository and the cached manifests, and prunes if that is due.
expire_local() {
  forget "$steps/local" || return
  for file in "$BACKUP_MOUNT"/manifests/*.json; do
    [ -e "$local/snapshots/$(basename "$file" .json)" ] || rm -f "$file"
  done
  [ ! -e "$BACKUP_MOUNT/prune-due" ] || { prune_local && rm "$BACKUP_MOUNT/prune-due"; }
}

# Applies retention to the S3 repository, and prunes if that is due.
expire_s3() {
  forget "$steps/s3" || return
  [ ! -e "$BACKUP_MOUNT/prune-due-s3" ] || { retried limited prune && rm "$BACKUP_MOUNT/prune-due-s3"; }
}

# expire yes|no: applies retention locally and, with yes, in S3. Each repository has its own deadline. Nothing is removed
# from a damaged repository, nor from S3 while the local one is damaged.
expire() {
  [ ! -e "$damaged" ] || return 0
  ! elapsed "$BACKUP_MOUNT/prune-marked" "$CHECK_SECONDS" || prune_is_due
  within_interval
  expire_local 2>"$errors" || warn check-failed "old backups cannot be pruned, and the volume will fill up"
  [ "$1" = yes ] && [ -n "${S3_REPOSITORY:-}" ] && [ ! -e "$steps/copy-failed" ] && [ ! -e "$damaged-s3" ] || return 0
  within_interval
  in_s3 expire_s3 2>"$errors" || warn copy-failed "old backups cannot be pruned from S3"
}

# Prints the volume's free MiB beyond what the jobs need, which is negative if space is short. The WAL receiver resumes
# only 256 MiB above the reserve (runtime/wal-receiver.sh).
surplus_mib() {
  if [ -n "$(current_stream)" ]; then margin=256; else margin=0; fi
  echo $(($(free_mib "$BACKUP_MOUNT") - RESERVE_MIB - margin))
}

# Frees disk space by applying retention early. The first prune only deletes unused packs. Each later one repacks into
# the space that the previous one freed.
free_space() (
  echo "restic: disk space is short; applying retention first"
  rm -f "$BACKUP_MOUNT/ballast"
  [ ! -e "$damaged" ] || exit 0
  cache=--no-cache
  touch "$BACKUP_MOUNT/prune-due"
  forget "$steps/local" && retried limited prune --max-repack-size 0 || exit
  before=-1
  while [ "$(free_mib "$BACKUP_MOUNT")" -gt "$before" ]; do
    before=$(free_mib "$BACKUP_MOUNT")
    prune_local || exit
    [ "$(surplus_mib)" -lt 0 ] || break
  done
)

# Creates the ballast file, which is deleted when the disk is full: restic must write a lock and an index before it
# can free any space.
keep_ballast() {
  [ ! -e "$BACKUP_MOUNT/ballast" ] && [ "$(surplus_mib)" -ge "$BALLAST_MIB" ] || return 0
  dd if=/dev/urandom of="$BACKUP_MOUNT/ballast" bs=1048576 count="$BALLAST_MIB" 2>/dev/null
}
