/**
 * The awk programs that decide which restic snapshots to keep. They use awk because not every restic image has jq. They
 * read only their input, not even the clock, so retention depends solely on the repository's contents.
 */
import { BASE_TAG_PREFIXES, SNAPSHOT_TAG } from "../../contracts/backup";
import { STREAM_SNAPSHOT_TAG, TAG_PREFIXES } from "../../contracts/backup-stream";

const { run, stream, from, base, until } = TAG_PREFIXES;
const { started, system } = BASE_TAG_PREFIXES;

/** An awk function that converts an RFC 3339 timestamp to Unix seconds. */
const EPOCH = `function epoch(text,   year, month, days, zone, offset) {
  year = substr(text, 1, 4) + 0
  month = substr(text, 6, 2) + 0
  if (month < 3) { year -= 1; month += 12 }
  days = 365 * year + int(year / 4) - int(year / 100) + int(year / 400) + int((153 * (month - 3) + 2) / 5) + substr(text, 9, 2) - 719469
  zone = substr(text, length(text) - 5)
  offset = zone ~ /^[-+]/ ? (substr(zone, 1, 1) == "-" ? -1 : 1) * (substr(zone, 2, 2) * 3600 + substr(zone, 5, 2) * 60) : 0
  match(text, /:[0-9][0-9]:[0-9.]+/)
  return days * 86400 + substr(text, 12, 2) * 3600 + substr(text, 15, 2) * 60 + substr(text, 18, RLENGTH - 4) - offset
}
`;

/**
 * An awk program that converts `restic snapshots --json` into the snapshot table, which runtime/backup/snapshots.ts
 * also reads. "-" marks an absent value. The columns are:
 *
 *   1 id  2 time (epoch)  3 base|stream  4 run id of the base  5 stream  6 from  7 until  8 started  9 system  10 pinned
 *
 * A snapshot is pinned if it has a tag that the backup job does not set.
 */
export const TABLE_PROGRAM = `${EPOCH}function tag(prefix,   i) {
  for (i in tags) if (index(tags[i], prefix) == 1) { known++; return substr(tags[i], length(prefix) + 1) }
  return "-"
}
{
  count = split($0, snapshots, /"time":"/)
  for (n = 2; n <= count; n++) {
    text = snapshots[n]
    if (!match(text, /"id":"[0-9a-f]+"/)) continue
    id = substr(text, RSTART + 6, RLENGTH - 7)
    if (!match(text, /"tags":\\[[^]]*\\]/)) continue
    list = substr(text, RSTART + 9, RLENGTH - 11)
    total = split(list, tags, /","/)
    kind = ""
    for (t in tags) { if (tags[t] == "${SNAPSHOT_TAG}") kind = "base"; if (tags[t] == "${STREAM_SNAPSHOT_TAG}") kind = "stream" }
    if (kind == "") continue
    known = 1
    row = tag(kind == "base" ? "${run}" : "${base}") " " tag("${stream}") " " tag("${from}") " " tag("${until}") " " tag("${started}") " " tag("${system}")
    printf "%s %.6f %s %s %s\\n", id, epoch(substr(text, 1, index(text, "\\"") - 1)), kind, row, (known < total ? "pinned" : "-")
  }
}
`;

/**
 * An awk program that reads the snapshot table, newest first, and prints the rows to keep: each base backup, followed
 * by its stream snapshot. Its variables are keepLast, keepDaily, keepWeekly, keepWal (seconds) and live (run IDs of the
 * base backups that the stream folders refer to).
 *
 * - Only the newest stream snapshot of each base backup is needed. It is kept until newer streams cover keepWal.
 *   Periods without backups do not count, so an outage or a rebuild expires nothing.
 * - keepLast counts the base backups without a stream snapshot, which expire in the same way.
 * - keepDaily and keepWeekly keep the last base backup of each day or week (UTC) per Postgres cluster, so the empty
 *   database of a rebuilt platform does not displace that day's real backup.
 */
export const RETENTION_PROGRAM = `${EPOCH}function firstIn(unit, period, cluster, limit) {
  if (!((unit, period) in rank)) rank[unit, period] = ++periods[unit]
  return rank[unit, period] <= limit && !taken[unit, period, cluster]++
}
{ row[NR] = $0; time[NR] = $2 + 0; kind[NR] = $3; run[NR] = $4; cluster[NR] = "id" $9; pinned[NR] = $10 == "pinned" }
$3 == "stream" {
  if (!($4 in newest) || epoch($7) > until[$4]) { newest[$4] = NR; until[$4] = epoch($7) }
  if (pinned[NR]) needed[$4] = 1
}
END {
  split(live, names, " ")
  for (n in names) needed[names[n]] = isLive[names[n]] = 1
  for (n = 1; n <= NR; n++) {
    if (kind[n] != "base") continue
    id = run[n]
    hasBase[id] = 1
    recent = covered < keepWal
    linked = id != "-" && (id in newest)
    day = int(time[n] / 86400)
    keep = firstIn("day", day, cluster[n], keepDaily) + firstIn("week", int((day + 3) / 7), cluster[n], keepWeekly)
    if (!linked) unlinked++
    if (keep || pinned[n] || (id in needed) || !newer || (recent && (linked || unlinked <= keepLast))) print row[n]
    if (linked) {
      if (recent || (id in isLive) || pinned[n] || pinned[newest[id]]) { print row[newest[id]]; printed[newest[id]] = 1 }
      # A stream that keeps breaking counts up to an hour per base, or its bases would never expire.
      span = until[id] - time[n]
      if (newer && span < 3600) span = 3600
      if (newer && span > newer - time[n]) span = newer - time[n]
      if (span > 0) covered += span
    }
    newer = time[n]
  }
  # The base of a stream snapshot may be in the other repository only.
  for (n = 1; n <= NR; n++) {
    if (kind[n] != "stream" || (n in printed)) continue
    if (pinned[n] || (!(run[n] in hasBase) && newest[run[n]] == n && ((run[n] in isLive) || time[1] - time[n] < keepWal))) print row[n]
  }
}
`;
