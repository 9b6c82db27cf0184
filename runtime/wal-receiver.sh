#!/bin/bash
# The `wal` task of gvfx-backup-stream: receives Postgres' WAL into a stream's folder (contracts/backup-stream.ts). Runs
# in the Postgres image, Debian or Alpine, and uses only the replication protocol (Postgres 15 or newer).
#
# The script owns two replication slots. WAL_SLOT retains WAL. Its name is fixed, so no abandoned slot can retain WAL.
# "$STREAM_SLOT_PREFIX<id>" retains no WAL: it labels the data folder that the stream comes from. Backups do not contain
# slots, so a restored data folder lacks this label even if its system identifier, timeline and LSN all match.
set -u
umask 077
: "${STREAMS_FOLDER:?}" "${POSTGRES_SERVER:?}" "${WAL_SLOT:?}" "${STREAM_SLOT_PREFIX:?}" "${RESERVE_MIB:?}" "${TIMEOUT_SECONDS:?}"
export PGPASSWORD=$BACKUP_DB_PASSWORD LC_ALL=C TZ=UTC

# Polling interval. The recovery point (mark.json) trails the object mirror's objects-until by at most two intervals.
readonly TICK_SECONDS=0.5 TICKS_PER_SECOND=2
readonly TICKS_PER_SEGMENT_CHECK=120
# Free space required above RESERVE_MIB, for data that arrives between two disk checks. Receiving resumes only at twice
# this margin, to avoid flapping.
readonly MARGIN_MIB=128
# Both client and server time out an unresponsive peer. Otherwise, a lost node's idle session would occupy a WAL sender
# for hours. The server also needs tcp_user_timeout: when a checkpoint terminates a frozen receiver's WAL sender to
# release its slot, the sender blocks on its last message despite wal_sender_timeout, and no checkpoint ever finishes.
readonly CONNECTION="$POSTGRES_SERVER application_name=gvfx-backup-stream connect_timeout=5 tcp_user_timeout=${TIMEOUT_SECONDS}000
  options='-c wal_sender_timeout=${TIMEOUT_SECONDS}s -c tcp_user_timeout=${TIMEOUT_SECONDS}s -c idle_session_timeout=$((TIMEOUT_SECONDS * 6))s'"

log() { echo "wal: $1" >&2; }

# Usage: read_line FILE. Sets $line to the file's first line, or to an empty string if the file is missing.
read_line() {
  line=
  [[ ! -f $1 ]] || IFS= read -r line <"$1" || true
}

# Usage: replace_file FILE LINE. Atomically replaces the file's content with LINE.
replace_file() {
  if ! { printf '%s\n' "$2" >"$1.new" && sync "$1.new" && mv -f "$1.new" "$1"; }; then fail "cannot write $1"; fi
}

# Usage: fail MESSAGE. Ends this connection attempt, and writes MESSAGE to the file `problem`, which the `mirror` task
# publishes.
fail() {
  read_line "$STREAMS_FOLDER/problem"
  if [[ $line != "$1" ]]; then
    log "$1"
    printf '%s\n' "$1" >"$STREAMS_FOLDER/problem.new" && mv -f "$STREAMS_FOLDER/problem.new" "$STREAMS_FOLDER/problem"
  fi
  exit 1
}

# Usage: require_space MIB. Ends this connection attempt unless MIB mebibytes are free in addition to RESERVE_MIB.
require_space() {
  [[ $(df -Pk "$STREAMS_FOLDER") =~ \ (-?[0-9]+)\ +[0-9]+%\  ]] || fail "cannot read the free space of $STREAMS_FOLDER"
  ((BASH_REMATCH[1] / 1024 >= RESERVE_MIB + $1)) ||
    fail "the backup disk is nearly full, so no WAL is received: $RESERVE_MIB MiB stay free for Nomad and Consul. Fix: free space on the backup node; receiving resumes at $((RESERVE_MIB + 2 * MARGIN_MIB)) MiB"
}

# Opens the one psql session of this connection attempt. As long as the session responds, the server is still the one
# whose identity was checked.
connect() {
  { rm -f "$work/commands" "$work/answers" && mkfifo "$work/commands" "$work/answers"; } || fail "cannot create pipes in $work"
  psql --no-psqlrc --no-password --quiet --tuples-only --no-align --dbname="$CONNECTION replication=true" \
    <"$work/commands" >"$work/answers" 2>&1 &
  session=$!
  exec 3>"$work/commands" 4<"$work/answers"
}

# Usage: try_query COMMAND. Runs a replication command, and sets $answer to the first line of its output and $rows to
# all lines. Returns 1 if the server rejects the command.
try_query() {
  local row status
  answer='' rows=''
  printf '%s;\n\\echo end :ERROR\n' "$1" >&3 2>/dev/null
  while :; do
    IFS= read -r -t "$TIMEOUT_SECONDS" -u 4 row
    status=$?
    ((status <= 128)) || fail "Postgres has not answered for $TIMEOUT_SECONDS s"
    ((status == 0)) || fail "no connection to Postgres: ${answer:-it was closed}"
    case $row in
      "end false") return 0 ;;
      "end true") return 1 ;;
      *) answer=${answer:-$row} rows+=$row$'\n' ;;
    esac
  done
}

query() { try_query "$1" || fail "Postgres refuses ${1%% *}: $answer"; }

parse_lsn() { bytes=$(((16#${1%/*} << 32) + 16#${1#*/})); }

identify_server() {
  query IDENTIFY_SYSTEM
  [[ $answer =~ ^([0-9]+)\|([0-9]+)\|([0-9A-F]+/[0-9A-F]+)\| ]] || fail "unexpected answer to IDENTIFY_SYSTEM: $answer"
  server_system=${BASH_REMATCH[1]} server_timeline=${BASH_REMATCH[2]} server_lsn=${BASH_REMATCH[3]}
  parse_lsn "$server_lsn"
  server_position=$bytes
}

read_segment_size() {
  query "SHOW wal_segment_size"
  [[ $answer =~ ^([0-9]+)([MG])B$ ]] || fail "unexpected wal_segment_size: $answer"
  segment_size=$((BASH_REMATCH[1] << 20))
  [[ ${BASH_REMATCH[2]} == M ]] || segment_size=$((segment_size << 10))
  segments_per_log=$(((1 << 32) / segment_size))
}

# Usage: read_slot NAME. Sets $slot_position to the replication slot's restart LSN in bytes, or to 0 if the slot retains
# no WAL. Returns 1 if the slot does not exist.
read_slot() {
  query "READ_REPLICATION_SLOT $1"
  slot_position=0
  if [[ $answer =~ ^physical\|([0-9A-F]+/[0-9A-F]+) ]]; then
    parse_lsn "${BASH_REMATCH[1]}"
    slot_position=$bytes
  fi
  [[ $answer == physical* ]]
}

drop_slot() { if read_slot "$1"; then query "DROP_REPLICATION_SLOT $1"; fi; }

name_segment() { printf -v segment %08X%08X%08X "$timeline" $(($1 / segments_per_log)) $(($1 % segments_per_log)); }

# Usage: has_segment NUMBER. Succeeds if the WAL segment's file exists. Tests the .partial name first, so that a rename
# between the two tests cannot hide the segment.
has_segment() {
  name_segment "$1"
  [[ -f $folder/wal/$segment.partial || -f $folder/wal/$segment ]]
}

# Usage: end_stream REASON. Ends the stream and this connection attempt. The next attempt begins a new stream.
end_stream() {
  log "stream $id ends: $1"
  mkdir -p "$folder"
  replace_file "$folder/ended" "$1"
  exit 0
}

# Usage: break_stream REASON. Ends the stream and records an unexpected break in the file `broken`. The `mirror` task
# sends a critical alert whenever that file's content changes.
break_stream() {
  local now
  printf -v now '%(%Y-%m-%dT%H:%M:%SZ)T' -1
  replace_file "$STREAMS_FOLDER/broken" "$now $1"
  end_stream "$1"
}

load_stream() {
  read_line "$folder/stream.json"
  [[ $line =~ \"systemIdentifier\":\"([0-9]+)\",\"timeline\":([0-9]+),\"startLsn\":\"([0-9A-F]+/[0-9A-F]+)\" ]] ||
    break_stream "stream.json is missing or damaged on the backup node"
  system=${BASH_REMATCH[1]} timeline=${BASH_REMATCH[2]}
  parse_lsn "${BASH_REMATCH[3]}"
  mark_time='' mark_step='' mark_position=$bytes
  read_line "$folder/mark.json"
  if [[ $line =~ \"time\":\"([^\"]+)\",\"lsn\":\"([0-9A-F]+/[0-9A-F]+)\" ]]; then
    mark_time=${BASH_REMATCH[1]}
    parse_lsn "${BASH_REMATCH[2]}"
    mark_position=$bytes
  fi
  if [[ $line =~ ,\"step\":\"[^\"]+\" ]]; then mark_step=${BASH_REMATCH[0]}; fi
}

check_timeline() {
  [[ $server_system == "$system" ]] || end_stream "Postgres is another cluster now (system identifier $server_system)"
  ((server_timeline == timeline)) || end_stream "Postgres was restored (timeline $server_timeline after $timeline)"
}

# Succeeds if the server's timeline history differs from the stream's. Two restores of one base backup get the same
# timeline number, but each history file records its own branch point.
has_other_branch() {
  local history
  printf -v history %s/wal/%08X.history "$folder" "$timeline"
  [[ -s $history ]] || return 1
  query "TIMELINE_HISTORY $timeline"
  [[ $rows != *"$(<"$history")"* ]]
}

check_history() {
  check_timeline
  if ! read_slot "$STREAM_SLOT_PREFIX$id"; then
    # The stream's label slot is missing. Another stream's WAL slot means that a restore was reverted, and an earlier
    # LSN means that a backup was restored.
    if read_slot "$WAL_SLOT" || ((server_position < mark_position)) || has_other_branch; then
      end_stream "Postgres runs on another data folder"
    fi
    break_stream "the stream's replication slots no longer exist"
  fi
  ((server_position >= mark_position)) || break_stream "Postgres is at $server_lsn, behind the WAL that it has already sent"
  read_slot "$WAL_SLOT" || break_stream "the replication slot $WAL_SLOT no longer exists"
  ((slot_position > 0)) || break_stream "the receiver fell behind by more than dataPlane.backup.maxSlotWal, and Postgres removed the WAL"
}

# Breaks the stream if its WAL segments have a gap, and fails if there are none. gvfx-backup concurrently deletes
# segments, oldest first, so a segment counts as missing only while its predecessor still exists.
check_segments() {
  local file number first='' last=$(((mark_position - 1) / segment_size))
  for file in "$folder"/wal/*; do
    [[ ${file##*/} =~ ^[0-9A-F]{8}([0-9A-F]{8})([0-9A-F]{8})(\.partial)?$ ]] || continue
    number=$((16#${BASH_REMATCH[1]} * segments_per_log + 16#${BASH_REMATCH[2]}))
    first=${first:-$number}
    ((number <= last)) || last=$number
  done
  [[ -n $first ]] || return 1
  for ((number = first + 1; number <= last; number++)); do
    if ! has_segment "$number" && has_segment $((number - 1)); then
      name_segment "$number"
      break_stream "WAL segment $segment is missing on the backup node"
    fi
  done
}

begin_stream() {
  local previous=$id
  printf -v id '%(%Y%m%d%H%M%S)T' -1
  [[ -z $previous ]] || ((id > 10#$previous)) || id=$((10#$previous + 1))
  folder=$STREAMS_FOLDER/$id
  [[ -z $previous ]] || drop_slot "$STREAM_SLOT_PREFIX$previous"
  drop_slot "$WAL_SLOT"
  query "CREATE_REPLICATION_SLOT $WAL_SLOT PHYSICAL RESERVE_WAL"
  identify_server
  timeline=$server_timeline
  # Create an empty segment file, because pg_receivewal starts at the newest file. Without a file, it would start at the
  # last checkpoint, which may be on an older timeline.
  name_segment $(((server_position - 1) / segment_size))
  if ! { mkdir -p "$folder/wal" && : >"$folder/wal/$segment.partial"; }; then fail "cannot create $folder"; fi
  replace_file "$folder/stream.json" \
    "{\"version\":1,\"id\":\"$id\",\"systemIdentifier\":\"$server_system\",\"timeline\":$timeline,\"startLsn\":\"$server_lsn\"}"
  if ! try_query "CREATE_REPLICATION_SLOT $STREAM_SLOT_PREFIX$id PHYSICAL"; then
    rm -rf "$folder"
    fail "Postgres refuses a replication slot: $answer"
  fi
  replace_file "$STREAMS_FOLDER/current" "$id"
  log "stream $id begins at $server_lsn on timeline $timeline"
}

start_receiver() {
  local file
  # Truncate a segment whose preallocation was interrupted, because pg_receivewal rejects it. It contains no WAL yet.
  for file in "$folder"/wal/*.partial; do
    if [[ -s $file ]] && (($(wc -c <"$file") != segment_size)); then : >"$file"; fi
  done
  # --synchronous flushes and acknowledges WAL immediately. Commits do not wait for the receiver, because the server has
  # no synchronous_standby_names.
  # --no-loop makes pg_receivewal exit instead of reconnecting, so that every new connection passes check_history.
  pg_receivewal --dbname="$CONNECTION" --no-password --directory="$folder/wal" --slot="$WAL_SLOT" \
    --synchronous --status-interval=2 --no-loop 2>"$work/errors" 3>&- 4<&- &
  receiver=$!
}

check_receiver() {
  kill -0 "$receiver" 2>/dev/null && return
  read_line "$work/errors"
  [[ $line != *"has already been removed"* ]] || break_stream "Postgres no longer has the next WAL segment"
  fail "${line:-pg_receivewal was killed}"
}

# Advances the recovery point in a loop: reads objects-until, then the server's LSN, and writes both to mark.json once
# the replication slot has reached that LSN. Its timeout counts ticks, because the clock may step.
advance_marks() {
  local ticks=0 next_time='' next_lsn='' next_position=0 last_position=0 progress_at=0
  while :; do
    if [[ -z $next_lsn ]]; then
      read_line "$folder/objects-until"
      next_time=$line
      identify_server
      check_timeline
      next_lsn=$server_lsn next_position=$server_position
    fi
    sleep "$TICK_SECONDS"
    require_space "$MARGIN_MIB"
    read_slot "$WAL_SLOT"
    check_receiver
    if ((slot_position >= next_position)); then
      has_segment $(((next_position - 1) / segment_size)) || fail "WAL segment $segment has disappeared from the backup node"
      if [[ $next_time =~ ^[0-9T:.-]+Z$ && $next_time != "$mark_time" ]]; then
        if [[ $next_time < $mark_time ]]; then
          log "the data node's clock stepped back from $mark_time to $next_time"
          mark_step=",\"step\":\"$next_lsn@$next_time\""
        fi
        replace_file "$folder/mark.json" "{\"time\":\"$next_time\",\"lsn\":\"$next_lsn\"$mark_step}"
        mark_time=$next_time mark_position=$next_position
      fi
      if [[ -e $STREAMS_FOLDER/problem ]]; then rm -f "$STREAMS_FOLDER/problem" && log "receiving stream $id again"; fi
      next_lsn='' progress_at=$ticks
    elif ((slot_position != last_position)); then
      progress_at=$ticks
    elif ((ticks - progress_at > 2 * TIMEOUT_SECONDS * TICKS_PER_SECOND)); then
      fail "pg_receivewal has stored nothing for $((2 * TIMEOUT_SECONDS)) s"
    fi
    last_position=$slot_position
    ((++ticks % TICKS_PER_SEGMENT_CHECK)) || check_segments || fail "the stream's WAL has disappeared from the backup node"
  done
}

# Usage: stop_process SIGNAL [PID]. Sends the signal to the process, if a PID is given, and waits for it to exit.
stop_process() {
  [[ -n ${2-} ]] && kill "-$1" "$2" && wait "$2"
} 2>/dev/null

receive() {
  # SIGKILL also ends a frozen process. It loses no data, because all acknowledged WAL is already flushed.
  trap 'stop_process KILL "${receiver-}"; stop_process KILL "${session-}"' EXIT
  trap 'exit 0' TERM
  trap '' PIPE
  mkdir -p "$STREAMS_FOLDER"
  connect
  identify_server
  read_segment_size
  read_line "$STREAMS_FOLDER/current"
  id=$line folder=$STREAMS_FOLDER/$line
  [[ $id =~ ^[0-9]+$ ]] || id=
  if [[ -z $id || -e $folder/ended ]]; then
    require_space $((2 * MARGIN_MIB))
    begin_stream
  fi
  load_stream
  check_history
  check_segments || break_stream "the stream's WAL is missing on the backup node"
  require_space $((2 * MARGIN_MIB))
  start_receiver
  advance_marks
}

mkdir -p "$STREAMS_FOLDER" && chmod 700 "$STREAMS_FOLDER" || exit
# Take a lock, because a replacement allocation may start before the lost allocation has stopped.
exec 9>"$STREAMS_FOLDER/receiver.lock"
flock 9 || exit
work=$(mktemp -d) || exit
trap 'stop_process TERM "${attempt-}"; rm -rf "$work"' EXIT
trap 'exit 0' TERM INT
# Retry in this loop, so that a Postgres outage does not use up Nomad's restart attempts.
while :; do
  receive &
  attempt=$!
  wait "$attempt" || sleep 2
done
