# An awk program that converts `restic snapshots --json` into the snapshot table, which runtime/backup/snapshot-table.ts
# also reads. "-" marks an absent value. The columns are:
#
#   1 id  2 time (epoch)  3 base|stream  4 run id of the base  5 stream  6 from  7 until  8 started  9 system  10 pinned
#   11 order (default: time)  12 verified locally  13 verified from S3  14 fallback node  15 content
#
# A snapshot is pinned if it has a tag that the backup job does not set.
#
# backup-retention.ts prepends the function epoch().
function tag(prefix,   i) {
  for (i in tags) if (index(tags[i], prefix) == 1) { known++; return substr(tags[i], length(prefix) + 1) }
  return "-"
}
{
  count = split($0, snapshots, /"time":"/)
  for (n = 2; n <= count; n++) {
    text = snapshots[n]
    if (!match(text, /"id":"[0-9a-f]+"/)) continue
    id = substr(text, RSTART + 6, RLENGTH - 7)
    if (!match(text, /"tags":\[[^]]*\]/)) continue
    list = substr(text, RSTART + 9, RLENGTH - 11)
    total = split(list, tags, /","/)
    kind = ""
    for (t in tags) { if (tags[t] == "@@SNAPSHOT_TAG@@") kind = "base"; if (tags[t] == "@@STREAM_SNAPSHOT_TAG@@") kind = "stream" }
    if (kind == "") continue
    known = 1
    row = tag(kind == "base" ? "@@RUN_PREFIX@@" : "@@BASE_PREFIX@@") " " tag("@@STREAM_PREFIX@@") " " \
      tag("@@FROM_PREFIX@@") " " tag("@@UNTIL_PREFIX@@") " " tag("@@STARTED_PREFIX@@") " " tag("@@SYSTEM_PREFIX@@")
    time = sprintf("%.6f", epoch(substr(text, 1, index(text, "\"") - 1)))
    order = tag("@@ORDER_PREFIX@@")
    more = (order == "-" ? time : order) " " tag("@@VERIFIED_LOCAL_PREFIX@@") " " tag("@@VERIFIED_S3_PREFIX@@") " " \
      tag("@@FALLBACK_PREFIX@@") " " tag("@@CONTENT_PREFIX@@")
    tag("@@STEP_PREFIX@@")
    tag("@@RECOPIED_TAG@@")
    print id, time, kind, row, (known < total ? "pinned" : "-"), more
  }
}
