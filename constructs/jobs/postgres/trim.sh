#!/bin/sh
# Deletes the market data that is older than KEEP_SECONDS, in paced batches, and makes its space reusable.
# FEEDS lists TABLE:TIME_COLUMN. Every batch commits, so an interrupted run loses no work.
set -eu
export PGPASSWORD="$APP_DB_PASSWORD"
for feed in $FEEDS; do
  table=${feed%:*}
  psql --no-psqlrc --no-password --quiet --set=ON_ERROR_STOP=1 <<SQL
SELECT to_regclass('$table') IS NOT NULL AS present \gset
\if :present
DO \$\$
DECLARE
  cutoff timestamptz;
  deleted bigint;
  total bigint := 0;
BEGIN
  -- Count back from the newest row, so that a feed that has stopped keeps its history.
  SELECT least(now(), max(${feed#*:})) - make_interval(secs => $KEEP_SECONDS) INTO cutoff FROM $table;
  FOR page IN 0 .. pg_relation_size('$table') / 8192 BY 1000 LOOP
    IF (SELECT safe_wal_size < pg_size_bytes(current_setting('max_slot_wal_keep_size')) / 2
        FROM pg_replication_slots WHERE slot_name = '$WAL_SLOT') THEN
      RAISE 'the backup stream is behind, and more WAL could break it. Fix: gvfx status. The next run resumes the trim';
    END IF;
    EXECUTE format('DELETE FROM $table WHERE ctid >= ''(%s,0)'' AND ctid < ''(%s,0)'' AND ${feed#*:} < %L', page, page + 1000, cutoff);
    GET DIAGNOSTICS deleted = ROW_COUNT;
    total := total + deleted;
    COMMIT;
    PERFORM pg_sleep(deleted / 50000.0);
  END LOOP;
  RAISE NOTICE '$table: deleted % rows from before %', total, cutoff;
END \$\$;
SET vacuum_cost_delay = '5ms';
VACUUM (ANALYZE, TRUNCATE false) $table;
\else
\echo $table does not exist yet
\endif
SQL
done
