#!/bin/bash
# Wraps the real restic for the benchmark. A snapshot gets the accelerated time, which libfaketime cannot give to a Go
# program, and the paths of the job's container. Disk use is recorded after each snapshot, when it peaks.
[[ " $* " == *" backup "* ]] || exec "$REAL_RESTIC" "$@"
cd "$BENCH_ROOT" || exit
"$REAL_RESTIC" "${@#"$BENCH_ROOT"/}" --time "$(date '+%F %T.%N')" || exit
# du counts each file once, so the third figure is the rest of the volume.
du -sk backups/restic backups/stream backups/ alloc 2>/dev/null | cut -f 1 | paste -s >>usage
