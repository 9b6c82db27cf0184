# shellcheck shell=sh
# Functions of the backup job's restic task that store base backups and streams, and link the two.
# contracts/backup-stream.ts describes a stream's files, including the mark, which records how far it is complete.
# shellcheck disable=SC2034,SC2154 # Variables are shared with the other fragments.

streams=$BACKUP_MOUNT/@@STREAMS_FOLDER@@
staged=$BACKUP_MOUNT/staged

# field NAME JSON-FILE: prints the value of a string or number field.
field() { tr -d ' \r\n' 2>/dev/null <"$2" | sed -n "s/.*\"$1\":\"*\([^\",}]*\).*/\1/p"; }

# fact NAME: prints a value that the database task recorded about the base backup.
fact() { sed -n "s/^$1=//p" "$steps/dumped"; }

# seconds UTC-TIME: converts a timestamp to Unix seconds.
seconds() { [ -n "$1" ] && date -u -d "$(echo "$1" | cut -c 1-19 | tr T ' ')" +%s 2>/dev/null; }

# reaches LSN LSN: succeeds if the first WAL position is at or after the second.
reaches() {
  case $1,$2 in ?*/?*,?*/?*) ;; *) return 1 ;; esac
  [ $((0x${1%/*} * 4294967296 + 0x${1#*/})) -ge $((0x${2%/*} * 4294967296 + 0x${2#*/})) ]
}

# Prints the ID of the stream that is being received.
current_stream() { cat "$streams/@@CURRENT_STREAM_FILE@@" 2>/dev/null; }

# base_of STREAM: prints the run ID of a stream's base backup.
base_of() { cat "$streams/$1/@@BASE_FILE@@" 2>/dev/null; }

# Prints the run IDs of the base backups that the streams on this volume depend on.
live_bases() { for file in "$streams"/*/@@BASE_FILE@@; do printf '%s ' "$(cat "$file" 2>/dev/null)"; done; }

# Succeeds if an import explains the stream's lag. A base backup would compete with the stream for the link.
importing() { [ ! -s "$streams/problem" ] && [ "$(cat "$streams/@@IMPORT_UNTIL_FILE@@")" -gt "$(date +%s)" ]; } 2>/dev/null

# healthy STREAM: succeeds if this is not the data node, the stream has not ended, and its mark is as recent as expected.
healthy() {
  [ -n "$1" ] && [ "$NODE" != "$DATA_NODE" ] && [ ! -e "$streams/$1/@@ENDED_FILE@@" ] || return 1
  marked=$(seconds "$(field time "$streams/$1/@@MARK_FILE@@" 2>/dev/null)") &&
    { [ $(($(date +%s) - marked)) -le "$MAX_LAG_SECONDS" ] || importing; } && [ "$marked" -le "$(horizon)" ]
}

# base_column STREAM COLUMN: prints a column of the row of a stream's base backup.
base_column() { awk -v run="$(base_of "$1")" -v n="$2" '$3 == "base" && $4 == run { print $n; exit }' "$steps/local"; }

# base_is_due STREAM: succeeds if a base backup was requested, or if the stream's base backup is too old, dated in the
# future, or missing from this repository.
base_is_due() {
  [ ! -e "$BACKUP_MOUNT/base-due" ] || return 0
  taken=$(seconds "$(base_column "$1" 8)") && from=$(seconds "$(base_column "$1" 6)") || return 0
  [ $(($(date +%s) - taken)) -ge "$BASE_SECONDS" ] || [ $((taken > from ? taken : from)) -gt "$(horizon)" ]
}

# optional_tag PREFIX VALUE: prints a comma and the tag, unless VALUE is empty.
optional_tag() { [ -z "$2" ] || echo ",$1$2"; }

# snapshot SUMMARY-FILE MIB TAGS ARGUMENT...: runs restic backup while MIB is free, saves its summary, and refreshes the
# snapshot table. Every snapshot names the verified backups, for the retention of other nodes.
snapshot() {
  summary=$1 keep_free=$2
  tags=$3$(optional_tag @@VERIFIED_LOCAL_PREFIX@@ "$(verified local)")$(optional_tag @@VERIFIED_S3_PREFIX@@ "$(verified s3)")
  shift 3
  retried guarded "$keep_free" backup --json --quiet --host "$SNAPSHOT_HOST" --tag "$tags" "$@" >"$steps/said" || return
  grep '"message_type":"summary"' "$steps/said" | tail -n 1 >"$summary.new"
  grep -q '"snapshot_id":"[0-9a-f]' "$summary.new" ||
    { echo "restic did not report a snapshot id; it needs version 0.14 or later" >&2; return 1; }
  mv "$summary.new" "$summary" && cat "$summary" && list "$steps/local"
}

# copy_live FILE COPY: copies a file that another process may replace meanwhile, which GNU cp would refuse.
copy_live() { cat <"$1" >"$2"; }

# link_into FOLDER: hard-links the files named on stdin into FOLDER.
# shellcheck disable=SC2016 # The inner shell expands them.
link_into() { xargs -r sh -c 'ln "$@" "$0"' "$1"; }

# stage STREAM: hard-links a stream's files into $staged, so that restic reads a fixed set while the stream changes.
# The mark is copied first, so the staged files cover at least the position that it names.
stage() (
  rm -rf "$staged" && mkdir -p "$staged/@@WAL_FOLDER@@" "$staged/@@OBJECTS_FOLDER@@" &&
    cd "$streams/$1" && copy_live @@MARK_FILE@@ "$staged/@@MARK_FILE@@" && cp @@IDENTITY_FILE@@ "$staged" || exit
  # Copy the open WAL segment, because it changes in place. If it was just renamed, it is linked as a complete one.
  for partial in @@WAL_FOLDER@@/*.partial; do cp "$partial" "$staged/@@WAL_FOLDER@@" 2>/dev/null || [ ! -e "$partial" ] || exit; done
  find @@WAL_FOLDER@@ -type f -name '[0-9A-F]*' ! -name '*.partial' ! -name '*.tmp' >"$steps/files" &&
    link_into "$staged/@@WAL_FOLDER@@" <"$steps/files" || exit
  for partial in "$staged"/@@WAL_FOLDER@@/*.partial; do [ ! -e "${partial%.partial}" ] || rm "$partial"; done
  [ -d @@OBJECTS_FOLDER@@ ] || exit 0
  find @@OBJECTS_FOLDER@@ -type f -name '*.json' >"$steps/files" &&
    sed 'p;s/\.json$//' "$steps/files" | link_into "$staged/@@OBJECTS_FOLDER@@"
)

# content STREAM: prints a hash that changes with a stream's files. WAL also arrives while the mark stands still.
content() (
  cd "$streams/$1" || exit
  { cat @@MARK_FILE@@; ls @@WAL_FOLDER@@ @@OBJECTS_FOLDER@@; cat @@WAL_FOLDER@@/*.partial; } 2>/dev/null | sha256sum | cut -c 1-16
)

# next_order STREAM: prints the Unix time, or a higher number if one of the stream's snapshots has reached it.
next_order() {
  awk -v stream="$1" -v order="$(date +%s)" '$3 == "stream" && $5 == stream && $11 >= order { order = int($11) + 1 }
    END { printf "%.0f", order }' "$steps/local"
}

# snapshot_stream STREAM: stages a stream and takes its snapshot. Hard-linking changes a file's ctime, which restic
# must ignore in order to skip unchanged files. It may use half of the reserve, because a stream that has filled the
# disk can only be deleted once it is stored.
snapshot_stream() {
  hash=$(content "$1")
  room_above $((least_reserve / 2)) && stage "$1" || return
  until=$(field time "$staged/@@MARK_FILE@@")
  seconds "$until" >/dev/null || { echo "its @@MARK_FILE@@ has no time" >&2; return 1; }
  tags=@@STREAM_SNAPSHOT_TAG@@,@@STREAM_PREFIX@@$1,@@BASE_PREFIX@@$(base_of "$1"),@@UNTIL_PREFIX@@$until
  tags=$tags,@@ORDER_PREFIX@@$(next_order "$1"),@@CONTENT_PREFIX@@$hash
  tags=$tags$(optional_tag @@STEP_PREFIX@@ "$(field step "$staged/@@MARK_FILE@@")")
  snapshot "$steps/stream-summary" $((least_reserve / 2)) "$tags" --ignore-ctime "$staged" "$data/cluster" || return
  echo "$until" >"$steps/point"
}

# store_stream STREAM: takes a stream's snapshot and removes the staged files. A failure is recorded as a warning.
store_stream() {
  snapshot_stream "$1" 2>"$errors"
  outcome=$?
  rm -rf "$staged"
  [ "$outcome" = 0 ] || warn stream-warning "the stream $1 cannot be stored"
  return "$outcome"
}

# with_stored_nomad_snapshot PROGRAM...: runs a program that stores a stream. If the collect task found the same revision
# of Nomad's state as in the previous run, that run's file is stored again, which takes no space.
with_stored_nomad_snapshot() {
  revision=$(cat "$steps/cluster")
  read -r stored_revision stored_in 2>/dev/null <"$BACKUP_MOUNT/nomad-revision" || stored_revision=
  if [ -n "$revision" ] && [ "$revision" = "$stored_revision" ] && mv "$data/cluster/nomad.snap" "$data/nomad.snap"; then
    # shellcheck disable=SC2094 # The first path is inside the stored snapshot.
    probe --no-lock dump "$stored_in" "$data/cluster/nomad.snap" >"$data/cluster/nomad.snap" || restore_new_nomad_snapshot
  fi
  "$@" || { restore_new_nomad_snapshot; return 1; }
  echo "${revision:--} $(field snapshot_id "$steps/stream-summary")" >"$BACKUP_MOUNT/nomad-revision"
  restore_new_nomad_snapshot
}

# Puts back the file that the collect task downloaded, whose checksum a base backup's manifest names.
restore_new_nomad_snapshot() { [ ! -e "$data/nomad.snap" ] || mv -f "$data/nomad.snap" "$data/cluster/nomad.snap"; }

# store_rest STREAM: stores a stream, unless its content is already stored, or it has no base backup and so
# cannot be restored.
store_rest() {
  [ -n "$(base_of "$1")" ] || return 0
  awk -v run="$(base_of "$1")" -v hash="x$(content "$1")" \
    '$3 == "stream" && $4 == run && "x" $15 == hash { found = 1 } END { exit !found }' "$steps/local" ||
    store_stream "$1"
}

# finished STREAM: succeeds if a stream receives no more data. A folder that sorts after the current stream belongs to
# a stream that is just starting.
finished() {
  [ "$NODE" != "$DATA_NODE" ] && [ ! -e "$streams/$1/@@ENDED_FILE@@" ] || return 0
  [ "$1" != "$(current_stream)" ] &&
    [ "$(printf '%s\n' "$1" "$(current_stream)" | LC_ALL=C sort | head -n 1)" = "$1" ]
}

# end_if_full STREAM: ends a stalled stream whose own files take the space that its receiver waits for. Only a base
# backup would trim them, and there is no space for one.
end_if_full() {
  [ -n "$1" ] && [ -d "$streams/$1" ] && ! finished "$1" && ! healthy "$1" && [ ! -e "$damaged" ] &&
    [ "$(surplus_mib)" -lt 0 ] && store_rest "$1" &&
    [ $(($(surplus_mib) + $(du -sk "$streams/$1" | cut -f 1) / 1024)) -ge 0 ] || return 0
  echo "it filled the backup disk" >"$streams/$1/@@ENDED_FILE@@"
  echo "the stream $1 filled the backup disk and was ended. Fix: docs/guides/maintenance.md#disk-space" >>"$steps/stream-warning"
}

# Stores each finished stream and deletes its folder. Nothing is deleted while the repository is damaged.
retire_streams() {
  for folder in "$streams"/*/; do
    id=$(basename "$folder")
    # shellcheck disable=SC2015 # The stream is skipped if any of the conditions fails.
    [ -d "$folder" ] && finished "$id" && store_rest "$id" && [ ! -e "$damaged" ] || continue
    # Delete the base file first, so that a partly deleted folder is neither stored nor restored.
    rm -f "$folder/@@BASE_FILE@@" || continue
    [ "$NODE" != "$DATA_NODE" ] || [ "$id" != "$(current_stream)" ] || rm -f "$streams/@@CURRENT_STREAM_FILE@@"
    # The receiver needs the rest of the current stream's folder to begin the next stream.
    rm -rf "${folder:?}/@@WAL_FOLDER@@" "${folder:?}/@@OBJECTS_FOLDER@@"
    [ "$id" = "$(current_stream)" ] || rm -rf "$folder"
  done
}

# link_time STREAM: prints the earliest time that can be restored from the new base backup plus the stream.
#
# The receiver reads a mark's time before its LSN, and the mirror took that time in a tick that began even earlier.
# After a mark reaches the base backup's end LSN, only the third new time is therefore certain to be later than that
# end.
link_time() {
  start=$(sed -n 's/^START WAL LOCATION: \([^ ]*\) .*/\1/p' "$data/postgres/backup_label")
  [ "$(field systemIdentifier "$streams/$1/@@IDENTITY_FILE@@") $(field timeline "$streams/$1/@@IDENTITY_FILE@@")" = \
    "$(fact systemIdentifier) $(fact timeline)" ] ||
    { echo "it belongs to another Postgres cluster or timeline" >&2; return 1; }
  reaches "$start" "$(field startLsn "$streams/$1/@@IDENTITY_FILE@@")" ||
    { echo "it began after the base backup" >&2; return 1; }
  marks=0
  seen=
  patience=$(($(date +%s) + MAX_LAG_SECONDS))
  while healthy "$1" && [ "$(date +%s)" -le "$patience" ]; do
    copy_live "$streams/$1/@@MARK_FILE@@" "$steps/mark" || return
    time=$(field time "$steps/mark")
    if [ "$time" != "$seen" ] && reaches "$(field lsn "$steps/mark")" "$(fact endLsn)"; then seen=$time; marks=$((marks + 1)); fi
    if [ "$marks" -gt 3 ]; then
      segment=$streams/$1/@@WAL_FOLDER@@/$(start_segment)
      [ -e "$segment.partial" ] || [ -e "$segment" ] ||
        { echo "it lacks the WAL segment $(start_segment)" >&2; return 1; }
      echo "$time"
      return
    fi
    sleep 0.2
  done
  echo "its mark does not advance" >&2
  return 1
}

# Prints the name of the WAL segment in which the base backup starts.
start_segment() { sed -n 's/^START WAL LOCATION: .*(file \([0-9A-F]*\)).*/\1/p' "$data/postgres/backup_label"; }

# store_base STREAM: stores the base backup, and tags it with the stream if that continues it. STREAM must have had a
# mark before the base backup began; pass an empty string if there is no such stream.
store_base() {
  # restic skips a missing path and still reports success.
  for part in postgres/backup_manifest objects objects.jsonl cluster manifest.json; do
    [ -e "$data/$part" ] ||
      fail "$part is missing from the run, so nothing is stored: see the logs of the tasks database and collect"
  done
  room "$BACKUP_MOUNT" 2>/dev/null || free_space
  run "not enough disk space for another backup" room "$BACKUP_MOUNT"
  tags=@@SNAPSHOT_TAG@@,@@RUN_PREFIX@@$NOMAD_ALLOC_ID,@@STARTED_PREFIX@@$(fact startedAt),@@SYSTEM_PREFIX@@$(fact systemIdentifier)
  [ "$NODE" != "$DATA_NODE" ] || tags=$tags,@@FALLBACK_PREFIX@@$NODE
  rm -f "$steps/linked"
  if [ -z "$1" ]; then
    :
  elif from=$(link_time "$1" 2>"$errors"); then
    tags=$tags,@@STREAM_PREFIX@@$1,@@FROM_PREFIX@@$from$(optional_tag @@STEP_PREFIX@@ "$(field step "$steps/mark")")
    : >"$steps/linked"
  else
    warn stream-warning "the stream $1 does not continue the base backup"
  fi
  run "the backup cannot be stored" snapshot "$steps/base-summary" "$RESERVE_MIB" "$tags" \
    "$data/postgres" "$data/objects" "$data/objects.jsonl" "$data/cluster" "$data/manifest.json"
}

# Keeps a copy of the base backup's manifest on the volume, which saves `gvfx data backups` a restic call per snapshot.
cache_manifest() {
  cached=$BACKUP_MOUNT/manifests/$(awk -v run="$NOMAD_ALLOC_ID" '$3 == "base" && $4 == run { print $1; exit }' "$steps/local").json
  mkdir -p "$BACKUP_MOUNT/manifests" && cp "$data/manifest.json" "$cached.new" && mv "$cached.new" "$cached"
}

# list_superseded STREAM: lists the mirrored objects that a base backup will include. It runs before that backup begins,
# because after a clock step, later objects may have earlier times.
list_superseded() (
  touch -d "@$(($(date +%s) - 120))" "$steps/before-base"
  cd "$streams/$1/@@OBJECTS_FOLDER@@" 2>/dev/null && find . -type f -name '*.json' ! -newer "$steps/before-base"
)

# adopt_base STREAM: makes this run the stream's base backup, and deletes the WAL and objects that it supersedes.
# It is safe to interrupt: until the base file is replaced, the folder still has everything since the old base backup.
adopt_base() {
  folder=$streams/$1
  if [ "$(base_of "$1")" != "$NOMAD_ALLOC_ID" ]; then
    # Store the stream once more, so that the old base backup's restorable range extends to the new one.
    store_rest "$1"
    echo "$NOMAD_ALLOC_ID" >"$folder/@@BASE_FILE@@.new" && sync "$folder/@@BASE_FILE@@.new" &&
      mv "$folder/@@BASE_FILE@@.new" "$folder/@@BASE_FILE@@" && sync "$folder" || return
  fi
  # shellcheck disable=SC2012 # awk passes only the hexadecimal names of WAL segments.
  (cd "$folder/@@WAL_FOLDER@@" && ls |
    awk -v first="$(start_segment)" '/^[0-9A-F]+$/ && length($0) == 24 && "x" $0 < "x" first' | xargs -r rm -f)
  # Objects mirrored before the base backup began are included in it. An object exists only while its .json does,
  # so that file is deleted first.
  [ ! -d "$folder/@@OBJECTS_FOLDER@@" ] || (cd "$folder/@@OBJECTS_FOLDER@@" &&
    sed 'p;s/\.json$//' "$steps/superseded" | xargs -r rm -f)
  prune_is_due
  store_stream "$1" && echo "$1" >"$steps/stream"
}
