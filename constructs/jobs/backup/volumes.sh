# shellcheck shell=sh
# End of the backup job's restic task, if a service has a volume. It copies each volume's newest snapshot from the
# staging repository on the data node to the local one, and from there to S3. It comes last and ends with the interval,
# so that the app's data never waits for a volume. Failures are warnings, with constant texts because each new one alerts.
# shellcheck disable=SC2034,SC2154,SC2317 # Variables are shared with the other fragments, which also call functions.

# tabulate_volumes: converts `restic snapshots --json` into rows of service name, Unix time and ID, newest first.
tabulate_volumes() {
  awk 'function after(prefix) { return match(text, "\"" prefix "[^\"]+") ? substr(text, RSTART + length(prefix) + 1, RLENGTH - length(prefix) - 1) : "" }
    { for (n = split($0, snapshots, /"time":"/); n > 1; n--) {
      text = snapshots[n]
      print after("@@SERVICE_PREFIX@@"), after("@@TAKEN_PREFIX@@"), after("id\":\"")
    } }' | sort -k 2,2nr
}

# list_volumes TABLE: writes the repository's volume snapshots to $steps/TABLE-volumes.
list_volumes() {
  probe --no-lock snapshots --json --host "$SNAPSHOT_HOST" --tag @@SNAPSHOT_TAG@@ >"$steps/volumes.json" &&
    tabulate_volumes <"$steps/volumes.json" >"$steps/$1-volumes"
}

# newest_volume TABLE NAME: prints the time and ID of a volume's newest snapshot that is not dated in the future.
newest_volume() {
  awk -v name="x$2" -v now="$(horizon)" '"x" $1 == name && $2 <= now + 0 { print $2, $3; exit }' "$steps/$1-volumes"
}

# Only this subshell has the object store's key.
# shellcheck disable=SC2030,SC2031
with_store_key() (
  export AWS_ACCESS_KEY_ID="$BACKUP_STORE_KEY_ID" AWS_SECRET_ACCESS_KEY="$BACKUP_STORE_SECRET" AWS_DEFAULT_REGION=
  "$@"
)
list_staged() (RESTIC_REPOSITORY=$STAGING_REPOSITORY RESTIC_PASSWORD_FILE=$steps/staging-key; list_volumes staged)

# fetch ID: copies a staged snapshot. It stops well above the reserve, at which the WAL receiver would pause.
fetch() {
  with_store_key retried guarded $((RESERVE_MIB + least_reserve)) --no-lock copy --quiet \
    --from-repo "$STAGING_REPOSITORY" --from-password-file "$steps/staging-key" "$1"
}

# carry FROM TO COPY: runs COPY for each volume's newest snapshot in the table FROM that TO lacks, and applies retention.
carry() {
  list_volumes "$2" || return
  outcome=0 copied=no interrupted=$BACKUP_MOUNT/volumes-unfinished-$2
  for name in $VOLUME_SERVICES; do
    newest=$(newest_volume "$1" "$name")
    if [ -z "$newest" ] || grep -q "^$name ${newest% *} " "$steps/$2-volumes"; then continue; fi
    # Index the packs of an interrupted copy, so that a large volume arrives over several runs.
    [ ! -e "$interrupted" ] || retried limited repair index --quiet
    touch "$interrupted"
    if "$3" "${newest#* }"; then copied=yes; rm -f "$interrupted"; else outcome=1; fi
  done
  [ "$copied" = yes ] || return "$outcome"
  [ -e "$damaged" ] || [ -e "$damaged-$2" ] ||
    retried limited forget --quiet --host "$SNAPSHOT_HOST" --tag @@SNAPSHOT_TAG@@ \
      --keep-last @@KEEP_LAST@@ --keep-daily "$KEEP_DAILY" --keep-weekly "$KEEP_WEEKLY" || outcome=1
  list_volumes "$2" && return "$outcome"
}

# Warns of each volume whose newest local snapshot is late. A new volume counts from the run that first saw it.
warn_of_late_volumes() {
  seen=$BACKUP_MOUNT/volumes-seen late_seconds=@@LATE_SECONDS@@
  for name in $VOLUME_SERVICES; do grep -s "^$name " "$seen" || echo "$name $(date +%s)"; done >"$steps/volumes-seen"
  cp "$steps/volumes-seen" "$seen"
  while read -r name since; do
    newest=$(newest_volume local "$name")
    for time in $since ${newest% *}; do
      [ "$time" -gt "$(horizon)" ] || [ $(($(date +%s) - time)) -ge "$late_seconds" ] || continue 2
    done
    echo "the backup of the volume of $name is late. Fix: docs/guides/backup.md#volumes-of-services"
  done <"$steps/volumes-seen" >>"$steps/stream-warning"
}

echo @@STAGING_KEY@@ >"$steps/staging-key"
: >"$steps/staged-volumes"
: >"$steps/local-volumes"
within_interval
deadline=$((deadline - measure_seconds))
# The staging repository is missing until the first run of its job, and after a restore. If that lasts, volumes are late.
with_store_key list_staged || echo "restic: no snapshots of volumes are staged" >&2
carry staged local fetch 2>"$errors" || warn stream-warning "a service's volume cannot be stored"
warn_of_late_volumes
[ -z "${S3_REPOSITORY:-}" ] || [ -e "$steps/copy-failed" ] ||
  in_s3 carry local s3 upload 2>"$errors" || warn stream-warning "a service's volume has no current copy in S3"
