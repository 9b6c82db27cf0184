# shellcheck shell=sh
# Functions of the backup job's restic task that copy snapshots to S3, over several runs if necessary.
# While a copy is unfinished, two files on the volume describe S3 as it was before: its snapshot table in $unfinished,
# and its number of packs in $unfinished-packs.
# shellcheck disable=SC2034,SC2046,SC2154 # Variables are shared with the other fragments. One argument per snapshot ID.
unfinished=$BACKUP_MOUNT/s3-unfinished
# An interruption loses the packs in flight, so they are few and small.
pack_mib=4
measure_seconds=30

# upload ID...: copies local snapshots to S3.
upload() {
  retried limited copy --from-repo "$local" --from-password-file "$run_key" --pack-size "$pack_mib" \
    --option s3.connections=2 "$@"
}

# copy_rows FILE: copies the snapshots listed in FILE.
copy_rows() { [ ! -s "$1" ] || { upload $(cut -d ' ' -f 1 "$1") && list "$steps/s3"; }; }

count_packs() { limited --no-lock list packs >"$steps/packs" && wc -l <"$steps/packs"; }

# restic saves its index only every ten minutes, and uploads again what the index lacks. So the packs of an interrupted
# copy are indexed first. Neither another process's lock nor a full volume must prevent the copy.
begin_copy() {
  if [ -e "$unfinished" ]; then
    retried limited repair index --quiet || grep -q "already locked" "$steps/lock-errors"
    return
  fi
  count_packs >"$unfinished-packs"
  cp "$steps/s3" "$unfinished" || true
}

# stored_bytes [ID...]: prints the size of the data of these local snapshots, by default of all.
stored_bytes() {
  limited --repo "$local" --no-lock stats --mode raw-data --json "$@" | sed -n 's/.*"total_size":\([0-9]*\).*/\1/p' | grep .
}

# measure_backlog PACKS: prints an estimate of the bytes that are left: what S3 lacked when the copy began, less the
# packs uploaded since.
measure_backlog() {
  cp "$unfinished" "$steps/before" && read -r packs_before <"$unfinished-packs" || return
  packs=$1
  total=$(stored_bytes) || return
  set -- $(twins local before)
  if [ $# = 0 ]; then present=0; else present=$(stored_bytes "$@") || return; fi
  rest=$((total - present - (packs - packs_before) * pack_mib * 1048576))
  echo $((rest > 0 ? rest : 1))
}

# Copies the snapshots that S3 lacks and that its retention would keep. A copied snapshot has a different ID but the
# same time. The newest base backup and its stream go first, so that a backlog does not delay them.
copy() {
  if ! open_repository /dev/null; then
    if grep -q "retrying after\|wrong password\|no answer" "$steps/probe"; then return 1; fi
    probe init --from-repo "$local" --from-password-file "$run_key" --copy-chunker-params || return
  fi
  list "$steps/s3" || return
  : >"$steps/newest"
  : >"$steps/backlog"
  awk '!seen[$2 " " $3]++' "$steps/s3" "$steps/local" | newest_first >"$steps/both"
  kept "$steps/both" >"$steps/wanted" || return
  awk -v steps="$steps" -v now="$(horizon)" 'FILENAME != ARGV[2] { there[$1]; next } $3 == "base" && $2 <= now { bases++ }
    !($1 in there) { print >(steps (bases > 1 ? "/backlog" : "/newest")) }' "$steps/s3" "$steps/wanted"
  [ ! -s "$steps/newest" ] && [ ! -s "$steps/backlog" ] || begin_copy || return
  if copy_rows "$steps/newest" && record_copy && copy_rows "$steps/backlog" && record_copy; then
    rm -f "$unfinished" "$unfinished-packs"
    return 0
  fi
  # The texts are constant, because each new warning alerts. A connection that hangs gives restic no error.
  remaining=$((deadline - $(date +%s)))
  deadline=$(($(date +%s) + measure_seconds))
  if packs=$(count_packs 2>/dev/null); then
    measure_backlog "$packs" >"$steps/backlog-bytes" 2>/dev/null
    [ "$remaining" -gt 0 ] || echo "the upload needs more than one run, and the next continues it" >&2
  elif [ "$remaining" -le 0 ]; then
    echo "S3 stopped answering during the upload" >&2
  fi
  return 1
}

# Tells the report task what S3 holds, unless it is damaged: new snapshots may reuse the damaged data.
record_copy() { [ -e "$damaged-s3" ] || cp "$steps/s3" "$steps/copied"; }

# copy_off_site: copies to S3, if that is configured, until shortly before the next run.
# With SECONDS, it stops after that time instead.
copy_off_site() {
  rm -f "$steps/copy-failed" "$steps/s3" "$steps/backlog-bytes"
  within_interval
  if [ $# = 0 ]; then deadline=$((deadline - measure_seconds)); else deadline=$(($(date +%s) + $1)); fi
  [ -z "${S3_REPOSITORY:-}" ] || in_s3 copy 2>"$errors" || warn copy-failed "no off-site copy in S3"
}
