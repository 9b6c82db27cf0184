# Reads pg_waldump's output, followed by "status N". Prints "last LSN TIME" for the last commit up to $TARGET, "count N"
# for the commits through that one, "next LSN TIME" for the following commit, and the status.
#
# Commit times go back when the clock does. A commit then counts as before the target if it precedes $STEP_LSN, or
# precedes a commit that is before the target; "stepped" says so. Concurrent commits are slightly out of order too, so
# only a time after $CLEARLY_LATER indicates a step.
function sortable(lsn, part) {
  split(lsn, part, "/")
  return sprintf("x%8s%s", part[1], substr("00000000" part[2], length(part[2]) + 1))
}
$1 == "status" { status = $0 }
match($0, /desc: COMMIT(_PREPARED [0-9]+:)? [0-9-]+ [0-9:.]+/) {
  words = split(substr($0, RSTART, RLENGTH), word, " ")
  time = word[words - 1] "T" word[words] "Z"
  match($0, /lsn: [0-9A-F\/]+/)
  lsn = substr($0, RSTART + 5, RLENGTH - 5)
  commits++
  if (time > ENVIRON["CLEARLY_LATER"]) ahead = 1
  before_step = ENVIRON["STEP_LSN"] != "" && sortable(lsn) < sortable(ENVIRON["STEP_LSN"])
  if (before_step || (time <= ENVIRON["TARGET"] && (following == "" || ahead))) {
    last = lsn " " time
    count = commits
    if (ahead) stepped = 1
    following = ""
    ahead = 0
  } else if (following == "") following = lsn " " time
}
END {
  if (last != "") print "last " last "\ncount " count
  if (following != "") print "next " following
  if (stepped) print "stepped back"
  print status
}
