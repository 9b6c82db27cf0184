# shellcheck shell=sh
# Functions of the backup job's restic task that check both repositories, and repair the one in S3.
# Their state is in files on the volume, whose names end in -s3 for that repository:
#   checked   TIME PART [PARTS]: when the last check ended, and which part of the data the next one reads
#   damaged   PART [PARTS]: the part that failed. It is empty after a failed repair
# shellcheck disable=SC2034,SC2154 # Variables are shared with the other fragments.

# verify ARGUMENT...: runs restic check. Returns 0 if it passed, 1 for damage, 2 for a timeout, and 3 if it could not run.
# In S3 it takes no lock: if this node were lost, that lock would block the other node's copies for 30 minutes.
verify() (
  cache=--no-cache
  [ "$RESTIC_REPOSITORY" = "$local" ] || set -- --no-lock "$@"
  retried limited check "$@" 2>"$errors"
  case $? in 0) exit 0 ;; 124 | 130 | 143) exit 2 ;; 137) exit 3 ;; esac
  [ "$(date +%s)" -lt "$deadline" ] || exit 2
  ! grep -q "already locked\|no space left" "$errors" || exit 3
  [ "$RESTIC_REPOSITORY" = "$local" ] || grep -q "repository contains errors" "$errors" || exit 3
  exit 1
)

# record FILE PREFIX: writes PREFIX and $part to a state file. $parts follows only if it differs from the usual number.
record() {
  if [ "$parts" = "$usual" ]; then echo "$2$part"; else echo "$2$part $parts"; fi >"$1.new" && mv "$1.new" "$1"
}

# Moves on to the next part. Each new cycle tries parts of twice the size again.
next_part() {
  part=$((part % parts + 1))
  [ "$part" != 1 ] || [ "$parts" -le "$usual" ] || parts=$((parts / 2))
}

# check SUFFIX PARTS NAME: reads the next part of a repository's data if that is due, so that PARTS x CHECK_SECONDS
# covers all of it. After a timeout, parts are half as large and read twice as often; restic allows at most 256.
# Damage stays recorded until the same part passes.
check() {
  progress=$BACKUP_MOUNT/checked$1 usual=$2 part='' parts=''
  read -r last part parts 2>/dev/null <"$progress"
  [ ! -e "$damaged$1" ] || read -r part parts <"$damaged$1"
  case $parts in 14 | 28 | 56 | 112 | 224) ;; *) parts=$usual ;; esac
  { [ "$part" -ge 1 ] && [ "$part" -le "$parts" ]; } 2>/dev/null || part=1
  # A damaged part is read again in every run, except from S3, where downloads cost money.
  { [ -z "$1" ] && [ -e "$damaged" ]; } || elapsed "$progress" $((CHECK_SECONDS * usual / parts)) || return 0
  [ ! -e "$damaged$1" ] || new_step
  verify --read-data-subset="$part/$parts"
  verdict=$?
  last=$(date +%s)
  case $verdict in
    0)
      rm -f "$damaged$1"
      : >"$steps/checked$1"
      next_part
      ;;
    1)
      warn check-failed "part $part of $parts of $3 is damaged, so pruning is suspended"
      record "$damaged$1" ""
      ;;
    *)
      warn check-failed "$3 could not be checked in this run, the next one tries again"
      [ -e "$damaged$1" ] || last=0
      if [ "$verdict,$last" != 2,0 ]; then :; elif [ "$parts" -lt 224 ]; then parts=$((parts * 2)); else next_part; fi
      ;;
  esac
  record "$progress" "$last "
}

# Repairs the S3 repository if the operator asked for it, and checks it otherwise. A request is used once, because a
# repair downloads the whole repository.
check_s3() {
  if rm "$BACKUP_MOUNT/repair-s3" 2>/dev/null; then
    if repair_s3 2>"$steps/repair-errors"; then
      echo "restic: all data of the off-site repository passed its check"
      rm -f "$damaged-s3"
    else
      cat "$steps/repair-errors" >>"$errors"
      warn check-failed "the off-site repository was not repaired"
    fi
  elif [ -s "$steps/backlog-bytes" ]; then
    echo "restic: the off-site check waits for the unfinished copy"
  elif [ -s "$damaged-s3" ] || [ ! -e "$damaged-s3" ]; then
    check -s3 28 "the off-site repository"
  fi
}

# Removes what is unreadable from the S3 repository, and uploads it again from the local one. It removes no backup, and
# succeeds only if all data then passes a check.
repair_s3() (
  cache=--no-cache
  new_step 3
  retried limited repair index 2>"$errors" || exit
  verify --read-data
  verdict=$?
  [ "$verdict" = 1 ] || exit "$verdict"
  : >"$damaged-s3"
  new_step 3
  # restic saves each damaged pack in the working directory.
  cd "$steps" || exit
  packs=$(sed -n 's/^restic repair packs //p' "$errors")
  for pack in $packs; do
    retried limited repair packs "$pack" 2>"$errors" || exit
    rm -f "pack-$pack"
  done
  copy_again 2>"$errors" && verify --read-data
)

# Uploads the data that S3 lacks for the snapshots in both repositories. restic skips a snapshot whose copy has the same
# tags, so the copies get another tag first. The resulting duplicates are forgotten; their data stays.
# shellcheck disable=SC2046 # One argument per snapshot ID.
copy_again() {
  list "$steps/s3" || return
  [ -n "$(twins s3 local)" ] || return 0
  retried limited tag --add @@RECOPIED_TAG@@ $(twins s3 local) && list "$steps/originals" &&
    upload $(twins local s3) &&
    list "$steps/s3" || return
  set -- $(twins s3 local | grep -vF "$(cut -d ' ' -f 1 "$steps/originals")")
  { [ $# = 0 ] || retried limited forget --quiet "$@"; } && list "$steps/s3"
}

# twins TABLE OTHER: prints the IDs of the snapshots in $steps/TABLE that $steps/OTHER has too.
twins() { awk 'FILENAME == ARGV[1] { other[$2]; next } $2 in other { print $1 }' "$steps/$2" "$steps/$1"; }

# Warns of recorded damage in every run, and withdraws the results that it contradicts.
report_damage() {
  [ ! -e "$damaged" ] || echo "the repository was found damaged and has not passed a check since. \
Fix: keep the volume as it is, and see docs/guides/backup.md" >>"$steps/check-failed"
  if [ -n "${S3_REPOSITORY:-}" ] && [ -e "$damaged-s3" ]; then
    echo "the off-site repository is damaged, so its backups may not restore. \
Fix: docs/runbooks/off-site.md" >>"$steps/check-failed"
    rm -f "$steps/copied"
  fi
  [ ! -e "$steps/check-failed" ] || rm -f "$steps/checked"
}
