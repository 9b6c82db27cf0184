# An awk program that reads the snapshot table, newest first, and prints the rows to keep: each base backup, followed
# by its stream snapshot. Its variables are keepLast, keepDaily, keepWeekly, keepWal (seconds), live (run IDs of the
# base backups that the stream folders refer to), verifiedLocal and verifiedS3 (run IDs), offSite (1 for S3) and now.
#
# - Only the newest stream snapshot of each base backup is needed. It is kept until newer streams cover keepWal.
#   Periods without backups do not count, so an outage or a rebuild expires nothing.
# - keepLast counts the base backups without a stream snapshot, which expire in the same way.
# - keepDaily and keepWeekly keep the last base backup of each day or week (UTC) per Postgres cluster, so the empty
#   database of a rebuilt platform does not displace that day's real backup.
# - The last verified base backup is kept with its stream. S3 also keeps the one that was verified locally.
# - A base backup dated after now was made before a clock step. It is kept, and counts towards no limit.
#
# backup-retention.ts prepends the function epoch().
function firstIn(unit, period, cluster, limit) {
  if (!((unit, period) in rank)) rank[unit, period] = ++periods[unit]
  return rank[unit, period] <= limit && !taken[unit, period, cluster]++
}
function future(n) { return now != "" && time[n] > now + 0 }
# Keeps the backup that this node verified, the newest one that a tag in the column names, and a snapshot with that tag.
function keepVerified(own, column,   n, fields, namedBy) {
  if (own != "-") needed[own] = whole[own] = 1
  for (n = NR; n >= 1; n--) {
    split(row[n], fields, " ")
    if (fields[column] != "-" && (kind[n] == "base" || newest[run[n]] == n)) namedBy[fields[column]] = run[n]
  }
  for (n = 1; n <= NR; n++) {
    if (kind[n] != "base" || future(n) || !(run[n] in namedBy)) continue
    needed[run[n]] = whole[run[n]] = needed[namedBy[run[n]]] = whole[namedBy[run[n]]] = 1
    return
  }
}
{ row[NR] = $0; time[NR] = $2 + 0; kind[NR] = $3; run[NR] = $4; cluster[NR] = "id" $9; pinned[NR] = $10 == "pinned" }
$3 == "stream" {
  if (!($4 in newest) || $11 + 0 > order[$4]) { newest[$4] = NR; order[$4] = $11 + 0; until[$4] = epoch($7) }
  if (pinned[NR]) needed[$4] = 1
}
END {
  split(live, names, " ")
  for (n in names) needed[names[n]] = whole[names[n]] = 1
  keepVerified(verifiedLocal, 12)
  if (offSite) keepVerified(verifiedS3, 13)
  latest = future(1) ? now : time[1]
  for (n = 1; n <= NR; n++) {
    if (kind[n] != "base") continue
    id = run[n]
    hasBase[id] = 1
    recent = covered < keepWal
    linked = id != "-" && (id in newest)
    if (future(n)) {
      print row[n]
      if (linked) { print row[newest[id]]; printed[newest[id]] = 1 }
      continue
    }
    day = int(time[n] / 86400)
    keep = firstIn("day", day, cluster[n], keepDaily) + firstIn("week", int((day + 3) / 7), cluster[n], keepWeekly)
    if (!linked) unlinked++
    if (keep || pinned[n] || (id in needed) || !newer || (recent && (linked || unlinked <= keepLast))) print row[n]
    if (linked) {
      if (recent || (id in whole) || pinned[n] || pinned[newest[id]]) { print row[newest[id]]; printed[newest[id]] = 1 }
      # Count up to an hour per base backup, or a stream that keeps breaking would never let its base backups expire.
      span = (now != "" && until[id] > now + 0 ? now : until[id]) - time[n]
      if (newer && span < 3600) span = 3600
      if (newer && span > newer - time[n]) span = newer - time[n]
      if (span > 0) covered += span
    }
    newer = time[n]
  }
  # A stream snapshot's base backup may exist only in the other repository.
  for (n = 1; n <= NR; n++) {
    if (kind[n] != "stream" || (n in printed)) continue
    if (pinned[n] || (!(run[n] in hasBase) && newest[run[n]] == n && ((run[n] in whole) || latest - time[n] < keepWal))) print row[n]
  }
}
