/** Shell functions of the task restic that store base backups and streams, and link the two (contracts/backup-stream.ts). */
import { BASE_TAG_PREFIXES, SNAPSHOT_TAG } from "../../contracts/backup";
import {
  CURRENT_STREAM_FILE,
  STREAM_FILES,
  STREAM_SNAPSHOT_TAG,
  STREAMS_FOLDER,
  TAG_PREFIXES,
} from "../../contracts/backup-stream";

const { identity, wal, objects, mark, base, ended } = STREAM_FILES;

const READING = `streams=$BACKUP_MOUNT/${STREAMS_FOLDER}
staged=$BACKUP_MOUNT/staged
field() { tr -d ' \\r\\n' 2>/dev/null <"$2" | sed -n "s/.*\\"$1\\":\\"*\\([^\\",}]*\\).*/\\1/p"; } # NAME JSON-FILE
fact() { sed -n "s/^$1=//p" "$steps/dumped"; }
seconds() { [ -n "$1" ] && date -u -d "$(echo "$1" | cut -c 1-19 | tr T ' ')" +%s 2>/dev/null; } # UTC-TIME
reaches() { # LSN LSN
  case $1,$2 in ?*/?*,?*/?*) ;; *) return 1 ;; esac
  [ $((0x\${1%/*} * 4294967296 + 0x\${1#*/})) -ge $((0x\${2%/*} * 4294967296 + 0x\${2#*/})) ]
}
current_stream() { cat "$streams/${CURRENT_STREAM_FILE}" 2>/dev/null; }
base_of() { cat "$streams/$1/${base}" 2>/dev/null; }
live_bases() { for file in "$streams"/*/${base}; do printf '%s ' "$(cat "$file" 2>/dev/null)"; done; }
healthy() { # STREAM
  [ -n "$1" ] && [ "$NODE" != "$DATA_NODE" ] && [ ! -e "$streams/$1/${ended}" ] || return 1
  marked=$(seconds "$(field time "$streams/$1/${mark}" 2>/dev/null)") && [ $(($(date +%s) - marked)) -le "$MAX_LAG_SECONDS" ]
}
base_is_due() { # STREAM: also when its base is not in this repository
  [ ! -e "$BACKUP_MOUNT/base-due" ] || return 0
  taken=$(seconds "$(awk -v run="$(base_of "$1")" '$3 == "base" && $4 == run { print $8; exit }' "$steps/local")") || return 0
  [ $(($(date +%s) - taken)) -ge "$BASE_SECONDS" ]
}
`;

/**
 * A stream keeps changing, so restic reads hard links. The mark is copied first: what is staged after it
 * reaches at least that far. Linking changes a file's ctime, which restic must ignore to skip the file.
 */
const STREAM = `snapshot() { # SUMMARY-FILE ARGUMENT...
  summary=$1
  shift
  retried limited backup --json --quiet --host "$SNAPSHOT_HOST" "$@" >"$steps/said" || return
  grep '"message_type":"summary"' "$steps/said" | tail -n 1 >"$summary.new"
  grep -q '"snapshot_id":"[0-9a-f]' "$summary.new" || { echo "restic did not report a snapshot id; it needs version 0.14 or later" >&2; return 1; }
  mv "$summary.new" "$summary" && cat "$summary" && list "$steps/local"
}
link_into() { xargs -r sh -c 'ln "$@" "$0"' "$1"; }
stage() ( # STREAM
  rm -rf "$staged" && mkdir -p "$staged/${wal}" "$staged/${objects}" && cd "$streams/$1" && cp ${mark} ${identity} "$staged" || exit
  # The open segment is copied, since it changes in place. If it was renamed meanwhile, it is among the complete ones.
  for partial in ${wal}/*.partial; do cp "$partial" "$staged/${wal}" 2>/dev/null || [ ! -e "$partial" ] || exit; done
  find ${wal} -type f -name '[0-9A-F]*' ! -name '*.partial' ! -name '*.tmp' >"$steps/files" && link_into "$staged/${wal}" <"$steps/files" || exit
  for partial in "$staged"/${wal}/*.partial; do [ ! -e "\${partial%.partial}" ] || rm "$partial"; done
  [ -d ${objects} ] || exit 0
  find ${objects} -type f -name '*.json' >"$steps/files" && sed 'p;s/\\.json$//' "$steps/files" | link_into "$staged/${objects}"
)
snapshot_stream() { # STREAM
  (RESERVE_MIB=$least_reserve; room "$BACKUP_MOUNT") && stage "$1" || return
  until=$(field time "$staged/${mark}")
  seconds "$until" >/dev/null || { echo "its ${mark} has no time" >&2; return 1; }
  snapshot "$steps/stream-summary" --ignore-ctime --tag "${STREAM_SNAPSHOT_TAG},${TAG_PREFIXES.stream}$1,${TAG_PREFIXES.base}$(base_of "$1"),${TAG_PREFIXES.until}$until" "$staged" "$data/cluster" || return
  echo "$until" >"$steps/point"
}
store_stream() { # STREAM
  snapshot_stream "$1" 2>"$errors"
  outcome=$?
  rm -rf "$staged"
  [ "$outcome" = 0 ] || warn stream-warning "the stream $1 cannot be stored"
  return "$outcome"
}
store_rest() { # STREAM: unless its mark is stored, or it has no base and so restores nothing
  [ -n "$(base_of "$1")" ] || return 0
  awk -v run="$(base_of "$1")" -v until="$(field time "$streams/$1/${mark}")" '$3 == "stream" && $4 == run && $7 == until { found = 1 } END { exit !found }' "$steps/local" || store_stream "$1"
}
# A folder that sorts after the current one is a stream that is just beginning.
finished() { # STREAM
  [ "$NODE" != "$DATA_NODE" ] || return 0
  [ "$1" != "$(current_stream)" ] || return 1
  [ -e "$streams/$1/${ended}" ] || [ "$(printf '%s\\n' "$1" "$(current_stream)" | LC_ALL=C sort | head -n 1)" = "$1" ]
}
retire_streams() {
  for folder in "$streams"/*/; do
    id=$(basename "$folder")
    [ -d "$folder" ] && finished "$id" && store_rest "$id" && [ ! -e "$damaged" ] || continue
    [ "$id" != "$(current_stream)" ] || rm -f "$streams/${CURRENT_STREAM_FILE}"
    # Without its base, a half-deleted folder is neither stored nor restored.
    rm -f "$folder/${base}" && rm -rf "$folder"
  done
}
`;

/**
 * The receiver reads a mark's time before its LSN, and the mirror took that time in a tick that began even earlier.
 * So only the third new time after a mark that reaches the base's end is certainly later than that end.
 *
 * Every prefix of `adopt_base` is a valid state: until `base` is replaced the folder lacks nothing since the old base.
 */
const BASE = `link_time() { # STREAM: prints the earliest time that the base restores with it
  start=$(sed -n 's/^START WAL LOCATION: \\([^ ]*\\) .*/\\1/p' "$data/postgres/backup_label")
  [ "$(field systemIdentifier "$streams/$1/${identity}") $(field timeline "$streams/$1/${identity}")" = "$(fact systemIdentifier) $(fact timeline)" ] ||
    { echo "it belongs to another Postgres cluster or timeline" >&2; return 1; }
  reaches "$start" "$(field startLsn "$streams/$1/${identity}")" || { echo "it began after the base backup" >&2; return 1; }
  marks=0
  seen=
  patience=$(($(date +%s) + MAX_LAG_SECONDS))
  while healthy "$1" && [ "$(date +%s)" -le "$patience" ]; do
    cp "$streams/$1/${mark}" "$steps/mark" || return
    time=$(field time "$steps/mark")
    if [ "$time" != "$seen" ] && reaches "$(field lsn "$steps/mark")" "$(fact endLsn)"; then seen=$time; marks=$((marks + 1)); fi
    if [ "$marks" -gt 3 ]; then
      segment=$streams/$1/${wal}/$(start_segment)
      [ -e "$segment.partial" ] || [ -e "$segment" ] || { echo "it lacks the WAL segment $(start_segment)" >&2; return 1; }
      echo "$time"
      return
    fi
    sleep 0.2
  done
  echo "its mark does not advance" >&2
  return 1
}
start_segment() { sed -n 's/^START WAL LOCATION: .*(file \\([0-9A-F]*\\)).*/\\1/p' "$data/postgres/backup_label"; }
store_base() { # STREAM, which had a mark before the base began; or nothing
  # restic skips a missing path and still reports success.
  for part in postgres/backup_manifest objects objects.jsonl cluster manifest.json; do
    [ -e "$data/$part" ] || fail "$part is missing from the run, so nothing is stored: see the logs of the tasks database and collect"
  done
  room "$BACKUP_MOUNT" 2>/dev/null || free_space
  run "not enough disk space for another backup" room "$BACKUP_MOUNT"
  tags=${SNAPSHOT_TAG},${TAG_PREFIXES.run}$NOMAD_ALLOC_ID,${BASE_TAG_PREFIXES.started}$(fact startedAt),${BASE_TAG_PREFIXES.system}$(fact systemIdentifier)
  rm -f "$steps/linked"
  if [ -z "$1" ]; then
    :
  elif from=$(link_time "$1" 2>"$errors"); then
    tags=$tags,${TAG_PREFIXES.stream}$1,${TAG_PREFIXES.from}$from
    : >"$steps/linked"
  else
    warn stream-warning "the stream $1 does not continue the base backup"
  fi
  run "the backup cannot be stored" snapshot "$steps/base-summary" --tag "$tags" "$data/postgres" "$data/objects" "$data/objects.jsonl" "$data/cluster" "$data/manifest.json"
}
# gvfx data backups reads these copies, which saves it a restic call per snapshot.
cache_manifest() {
  cached=$BACKUP_MOUNT/manifests/$(awk -v run="$NOMAD_ALLOC_ID" '$3 == "base" && $4 == run { print $1; exit }' "$steps/local").json
  mkdir -p "$BACKUP_MOUNT/manifests" && cp "$data/manifest.json" "$cached.new" && mv "$cached.new" "$cached"
}
adopt_base() { # STREAM
  folder=$streams/$1
  if [ "$(base_of "$1")" != "$NOMAD_ALLOC_ID" ]; then
    # The old base's range must reach the new one's.
    store_rest "$1"
    echo "$NOMAD_ALLOC_ID" >"$folder/${base}.new" && sync "$folder/${base}.new" && mv "$folder/${base}.new" "$folder/${base}" && sync "$folder" || return
  fi
  (cd "$folder/${wal}" && ls | awk -v first="$(start_segment)" '/^[0-9A-F]+$/ && length($0) == 24 && "x" $0 < "x" first' | xargs -r rm -f)
  # What was mirrored before the base began is in the base. An object counts while its .json exists.
  [ ! -d "$folder/${objects}" ] || (cd "$folder/${objects}" && find . -type f -name '*.json' ! -newer "$steps/before-base" | sed 'p;s/\\.json$//' | xargs -r rm -f)
  prune_is_due
  store_stream "$1" && echo "$1" >"$steps/stream"
}
`;

export const SNAPSHOT_FUNCTIONS = [READING, STREAM, BASE].join("");
