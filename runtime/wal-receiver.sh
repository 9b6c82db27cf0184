#!/bin/bash
# Task wal of gvfx-backup-stream: receives Postgres' WAL into a stream's folder (contracts/backup-stream.ts).
# It runs in the Postgres image, Debian or Alpine, and speaks only the replication protocol (Postgres 15 or newer).
#
# Two replication slots belong to it. WAL_SLOT retains WAL, and its fixed name means that no forgotten slot ever does.
# "$STREAM_SLOT_PREFIX<id>" retains nothing: it labels the data folder that the stream comes from. No backup contains
# slots, so a restored data folder lacks the label even where system identifier, timeline and position all fit.
set -u
umask 077
: "${STREAMS_FOLDER:?}" "${POSTGRES_SERVER:?}" "${WAL_SLOT:?}" "${STREAM_SLOT_PREFIX:?}" "${RESERVE_MIB:?}" "${TIMEOUT_SECONDS:?}"
export PGPASSWORD=$BACKUP_DB_PASSWORD LC_ALL=C TZ=UTC

# A mark is at most two ticks older than the mirror's objects-until.
readonly TICK_SECONDS=0.5
readonly TICKS_PER_SEGMENT_CHECK=120
# Above the reserve: what may arrive between two checks. Receiving resumes at twice this, so that it does not flap.
readonly MARGIN_MIB=128
# Both ends give up on a silent peer. An idle session of a lost node would otherwise occupy a WAL sender for hours.
# The server needs tcp_user_timeout too: when a checkpoint terminates the WAL sender of a frozen receiver to release its
# slot, that sender blocks writing its last message, beyond wal_sender_timeout, and no checkpoint ever finishes.
readonly CONNECTION="$POSTGRES_SERVER application_name=gvfx-backup-stream connect_timeout=5 tcp_user_timeout=${TIMEOUT_SECONDS}000
  options='-c wal_sender_timeout=${TIMEOUT_SECONDS}s -c tcp_user_timeout=${TIMEOUT_SECONDS}s -c idle_session_timeout=$((TIMEOUT_SECONDS * 6))s'"

log() { echo "wal: $1" >&2; }

read_line() { # FILE: sets $line, empty if there is none
  line=
  [[ ! -f $1 ]] || IFS= read -r line <"$1" || true
}

replace_file() { # FILE LINE
  if ! { printf '%s\n' "$2" >"$1.new" && sync "$1.new" && mv -f "$1.new" "$1"; }; then fail "cannot write $1"; fi
}

# Ends this connection attempt. The mirror publishes the reason.
fail() {
  read_line "$STREAMS_FOLDER/problem"
  if [[ $line != "$1" ]]; then
    log "$1"
    printf '%s\n' "$1" >"$STREAMS_FOLDER/problem.new" && mv -f "$STREAMS_FOLDER/problem.new" "$STREAMS_FOLDER/problem"
  fi
  exit 1
}

require_space() { # MIB above the reserve
  local free
  free=$(df -Pk "$STREAMS_FOLDER" | awk 'NR == 2 { printf "%d", $4 / 1024 }')
  [[ -n $free ]] || fail "cannot read the free space of $STREAMS_FOLDER"
  ((free >= RESERVE_MIB + $1)) ||
    fail "the backup disk is nearly full, so no WAL is received: $RESERVE_MIB MiB stay free for Nomad and Consul. Fix: free space on the backup node; receiving resumes at $((RESERVE_MIB + 2 * MARGIN_MIB)) MiB"
}

# One psql session per attempt: while it answers, the server is the one that was checked.
connect() {
  { rm -f "$work/commands" "$work/answers" && mkfifo "$work/commands" "$work/answers"; } || fail "cannot create pipes in $work"
  psql --no-psqlrc --no-password --quiet --tuples-only --no-align --dbname="$CONNECTION replication=true" \
    <"$work/commands" >"$work/answers" 2>&1 &
  session=$!
  exec 3>"$work/commands" 4<"$work/answers"
}

try_query() { # COMMAND: sets $answer to its first line and $rows to all; fails if the server refuses it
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

read_slot() { # NAME: fails if there is none; sets $slot_position, 0 if it retains no WAL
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

# In this order, so that a rename between the two tests hides nothing.
has_segment() {
  name_segment "$1"
  [[ -f $folder/wal/$segment.partial || -f $folder/wal/$segment ]]
}

# Ends the stream and the attempt; the next attempt begins a new stream.
end_stream() { # REASON
  log "stream $id ends: $1"
  mkdir -p "$folder"
  replace_file "$folder/ended" "$1"
  exit 0
}

# The mirror pages for each new content of the file `broken`.
break_stream() { # REASON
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
  mark_time='' mark_position=$bytes
  read_line "$folder/mark.json"
  if [[ $line =~ \"time\":\"([^\"]+)\",\"lsn\":\"([0-9A-F]+/[0-9A-F]+)\" ]]; then
    mark_time=${BASH_REMATCH[1]}
    parse_lsn "${BASH_REMATCH[2]}"
    mark_position=$bytes
  fi
}

check_timeline() {
  [[ $server_system == "$system" ]] || end_stream "Postgres is another cluster now (system identifier $server_system)"
  ((server_timeline == timeline)) || end_stream "Postgres was restored (timeline $server_timeline after $timeline)"
}

# Two restores of one base backup get the same timeline number, but each notes where it branched off.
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
    # Another stream's slot: a restore was undone. An earlier position: a backup was restored.
    if read_slot "$WAL_SLOT" || ((server_position < mark_position)) || has_other_branch; then
      end_stream "Postgres runs on another data folder"
    fi
    break_stream "the stream's replication slots no longer exist"
  fi
  ((server_position >= mark_position)) || break_stream "Postgres is at $server_lsn, behind the WAL that it has already sent"
  read_slot "$WAL_SLOT" || break_stream "the replication slot $WAL_SLOT no longer exists"
  ((slot_position > 0)) || break_stream "the receiver fell behind by more than dataPlane.backup.maxSlotWal, and Postgres removed the WAL"
}

# gvfx-backup trims segments meanwhile, oldest first. So a segment is missing only while its predecessor still exists.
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
  # pg_receivewal starts at the newest file. Without one it would go back to the last checkpoint, perhaps on an older timeline.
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
  # pg_receivewal refuses a segment whose preallocation was interrupted. It holds no WAL yet.
  for file in "$folder"/wal/*.partial; do
    if [[ -s $file ]] && (($(wc -c <"$file") != segment_size)); then : >"$file"; fi
  done
  # --synchronous flushes and reports at once. The server does not wait for it: it has no synchronous_standby_names.
  # --no-loop: every new connection goes through check_history.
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

# Reads objects-until, then the server's position, and writes the two as the mark once the slot has reached that position.
advance_marks() {
  local ticks=0 next_time='' next_lsn='' next_position=0 last_position=0 progress_at=$SECONDS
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
      if [[ $next_time =~ ^[0-9T:.-]+Z$ && $next_time > $mark_time ]]; then
        replace_file "$folder/mark.json" "{\"time\":\"$next_time\",\"lsn\":\"$next_lsn\"}"
        mark_time=$next_time mark_position=$next_position
      fi
      if [[ -e $STREAMS_FOLDER/problem ]]; then rm -f "$STREAMS_FOLDER/problem" && log "receiving stream $id again"; fi
      next_lsn='' progress_at=$SECONDS
    elif ((slot_position != last_position)); then
      progress_at=$SECONDS
    elif ((SECONDS - progress_at > 2 * TIMEOUT_SECONDS)); then
      fail "pg_receivewal has stored nothing for $((2 * TIMEOUT_SECONDS)) s"
    fi
    last_position=$slot_position
    ((++ticks % TICKS_PER_SEGMENT_CHECK)) || check_segments || fail "the stream's WAL has disappeared from the backup node"
  done
}

stop_process() { # SIGNAL [PID]
  [[ -n ${2-} ]] && kill "-$1" "$2" && wait "$2"
} 2>/dev/null

receive() {
  # KILL also ends a frozen process, and loses nothing: what was reported is flushed.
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
# An allocation that replaces a lost one may start before that one has stopped.
exec 9>"$STREAMS_FOLDER/receiver.lock"
flock 9 || exit
work=$(mktemp -d) || exit
trap 'stop_process TERM "${attempt-}"; rm -rf "$work"' EXIT
trap 'exit 0' TERM INT
# An outage is waited out here, so that it uses up none of Nomad's restart attempts.
while :; do
  receive &
  attempt=$!
  wait "$attempt" || sleep 2
done
