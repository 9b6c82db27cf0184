/** Finds the database objects that depend on the Timescale extension, which the platform's Postgres does not have. */
import { quoteSqlLiteral } from "../../../contracts/sql";

interface TimescaleDependentObjects {
  /** Hypertables need a separate copy: their rows are stored in chunks in another schema, which pg_dump would omit. */
  readonly hypertables: readonly { readonly name: string; readonly columns: string }[];
  /** Timescale's continuous aggregates, and the views that depend on an aggregate or on a Timescale function. */
  readonly views: readonly string[];
  /** Describes each Timescale-dependent object that the data move does not copy. */
  readonly leftBehind: readonly string[];
}

/**
 * Extended regular expression that matches pg_dump's statements for the triggers that Timescale adds to a hypertable.
 */
export const TIMESCALE_TRIGGER_DDL_PATTERN = "^CREATE TRIGGER .* EXECUTE FUNCTION _timescaledb_(internal|functions)\\.";

/**
 * Lists the objects that depend on Timescale, with schema-qualified, quoted names.
 * @param query runs SQL in the source database
 */
export async function readTimescaleDependentObjects(
  query: (sql: string) => Promise<readonly string[]>,
  schema: string,
): Promise<TimescaleDependentObjects> {
  if ((await query("SELECT 1 FROM pg_extension WHERE extname = 'timescaledb'")).length === 0)
    return { hypertables: [], views: [], leftBehind: [] };
  const rows = (await query(extensionObjectsSql(quoteSqlLiteral(schema)))).map(
    (line) => JSON.parse(line) as [string, string, string],
  );
  const rowsOfKind = (...kinds: string[]) => rows.filter(([kind]) => kinds.includes(kind));
  return {
    hypertables: rowsOfKind("hypertable").map(([, name, columns]) => ({ name, columns })),
    views: rowsOfKind("continuous aggregate", "view").map(([, name]) => name),
    leftBehind: rows.filter(([kind]) => kind !== "hypertable").map((row) => row.filter(Boolean).join(" ")),
  };
}

/**
 * Returns the query that lists Timescale-dependent objects as JSON arrays of kind, name and detail. Skips job ids below
 * 1000, which are the extension's internal jobs, such as telemetry.
 */
const extensionObjectsSql = (schema: string): string => `
WITH RECURSIVE aggregates AS (
  SELECT format('%I.%I', view_schema, view_name)::regclass::oid AS oid FROM timescaledb_information.continuous_aggregates
), uses AS (
  SELECT r.ev_class AS view, d.refclassid, d.refobjid
  FROM pg_rewrite r JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid
), bound AS (
  SELECT oid FROM aggregates
  UNION
  SELECT u.view FROM uses u
  JOIN pg_depend member ON (member.classid, member.objid, member.deptype) = (u.refclassid, u.refobjid, 'e')
  JOIN pg_extension e ON e.oid = member.refobjid AND e.extname LIKE 'timescaledb%'
  UNION
  SELECT u.view FROM uses u JOIN bound b ON u.refclassid = 'pg_class'::regclass AND u.refobjid = b.oid
), objects (kind, name, detail) AS (
  SELECT CASE WHEN c.oid IN (SELECT oid FROM aggregates) THEN 'continuous aggregate' ELSE 'view' END,
    format('%I.%I', n.nspname, c.relname), ''
  FROM bound JOIN pg_class c USING (oid) JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE n.nspname = ${schema} OR c.oid IN (SELECT oid FROM aggregates)
  UNION ALL
  SELECT 'hypertable', format('%I.%I', hypertable_schema, hypertable_name), (
    SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute
    WHERE attrelid = format('%I.%I', hypertable_schema, hypertable_name)::regclass
      AND attnum > 0 AND NOT attisdropped AND attgenerated = '')
  FROM timescaledb_information.hypertables WHERE hypertable_schema = ${schema}
  UNION ALL
  SELECT 'hypertable of another schema', format('%I.%I', hypertable_schema, hypertable_name), ''
  FROM timescaledb_information.hypertables WHERE hypertable_schema <> ${schema} AND hypertable_schema NOT LIKE '\\_timescaledb%'
  UNION ALL
  SELECT 'job', proc_name::text, concat_ws(' ', 'on ' || hypertable_name, config::text)
  FROM timescaledb_information.jobs WHERE job_id >= 1000
)
SELECT json_build_array(kind, name, detail) FROM objects ORDER BY kind, name, detail`;
