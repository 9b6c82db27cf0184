/**
 * SQL that computes a fingerprint: the row count and content hash of every Postgres table and every Convex table. A
 * hash is derived from the sum of the rows' MD5s, so it ignores row order but detects a changed, lost or duplicated
 * row.
 *
 * Two Convex storage layouts are supported. The real backend stores every revision of every document in `documents`
 * (get-convex/convex-backend, crates/postgres), and the newest revision counts unless it is a deletion. The test
 * double uses one relation per table.
 */
import { CONVEX_BUCKETS } from "./services";
import { quoteSqlLiteral } from "./sql";

const { S3_STORAGE_FILES_BUCKET: FILES_BUCKET, S3_STORAGE_MODULES_BUCKET: MODULES_BUCKET } = CONVEX_BUCKETS;

/** Session settings that make the text form of values independent of the server's configuration. */
const SESSION_SETTINGS_SQL = `\\set ON_ERROR_STOP on
set client_min_messages = warning; set timezone = 'UTC'; set datestyle = 'ISO'; set intervalstyle = 'iso_8601'; set bytea_output = 'hex'; set extra_float_digits = 1; set jit = off;
`;

/**
 * SQL for a table's row count and content hash. The enclosing query must define gvfx_md5, each row's MD5, as a function
 * call in FROM: as a subquery's column, it would be computed twice. The name is qualified, because a table may have a
 * column of any name.
 */
const COUNT_AND_HASH_SQL =
  `'rows', count(*), 'hash', md5(concat(count(*), ` +
  `':', coalesce(sum(('x' || left(gvfx_md5.gvfx_md5, 16))::bit(64)::bigint::numeric), 0), ` +
  `':', coalesce(sum(('x' || right(gvfx_md5.gvfx_md5, 16))::bit(64)::bigint::numeric), 0)))`;

/** Returns the server's version, system identifier and databases. Runs in the "postgres" database. */
export const SERVER_IDENTITY_SQL =
  `${SESSION_SETTINGS_SQL}select json_build_object('kind', 'server', 'version', current_setting('server_version'), ` +
  `'systemIdentifier', (select system_identifier::text from pg_control_system()), 'databases', ` +
  `(select json_agg(datname order by datname) from pg_database where datallowconn and not datistemplate));
`;

/**
 * Returns each table's row count and hash. Runs in every database, through a temporary function that is dropped on
 * disconnect. `row(gvfx_row.*)` is always the whole row, while a bare alias is a column if one has that name.
 */
export const TABLE_FINGERPRINTS_SQL =
  `${SESSION_SETTINGS_SQL}create function pg_temp.gvfx_tables() returns setof json language plpgsql as $function$
declare relation record;
begin
  for relation in select n.nspname, c.relname from pg_class c join pg_namespace n on n.oid = c.relnamespace
    where c.relkind = 'r' and c.relpersistence = 'p' and n.nspname !~ '^pg_' and n.nspname <> 'information_schema' order by 1, 2
  loop
    return query execute format($query$select json_build_object('kind', 'table', 'database', current_database(), ` +
  `'table', %L, ${COUNT_AND_HASH_SQL}) from %I.%I as gvfx_row, md5(row(gvfx_row.*)::text) as gvfx_md5$query$, ` +
  `relation.nspname || '.' || relation.relname, relation.nspname, relation.relname);
  end loop;
end $function$;
select pg_temp.gvfx_tables();
`;

/** Returns a subquery for the schema that contains a relation with these columns. It yields null if there is none. */
const findSchemaSql = (relation: string, columns: readonly string[]): string =>
  `(select n.nspname from pg_class c join pg_namespace n on n.oid = c.relnamespace ` +
  `where c.relname = ${quoteSqlLiteral(relation)} and c.relkind = 'r' and n.nspname !~ '^pg_' and (select count(*) ` +
  `from pg_attribute a where a.attrelid = c.oid ` +
  `and a.attname in (${columns.map(quoteSqlLiteral).join(", ")})) = ${columns.length} limit 1)`;

/**
 * Returns Convex's storage layout, each Convex table's count and hash, and every row that references an object. Runs in
 * Convex's database. References cover stored files, function packages and their external dependencies. Exports and
 * search segments are omitted, because they are regenerated from the rows.
 */
export const CONVEX_FINGERPRINT_SQL =
  `${SESSION_SETTINGS_SQL}create function pg_temp.gvfx_convex() returns setof json language plpgsql as $function$
declare
  double_schema text := ${findSchemaSql("tables", ["name", "number", "relation"])};
  backend_schema text := ${findSchemaSql("documents", ["id", "ts", "table_id", "json_value", "deleted"])};
  item record;
begin
  if double_schema is not null then
    return next json_build_object('kind', 'layout', 'layout', 'double');
    for item in execute format('select name, relation from %I.tables order by name', double_schema) loop
      return query execute format($query$select json_build_object('kind', 'convex', 'table', %L, ` +
  `${COUNT_AND_HASH_SQL}) from %I.%I, md5(concat(id, ':', doc)) as gvfx_md5$query$, item.name, double_schema, ` +
  `'documents_' || item.relation);
      if item.name = '_storage' then
        return query execute format($query$select json_build_object('kind', 'reference', 'table', '_storage', ` +
  `'id', id, 'bucket', '${FILES_BUCKET}', 'key', coalesce(doc->>'storageKey', doc->>'internalId'), 'sha256', ` +
  `doc->>'sha256', 'size', doc->>'size') from (select id, doc::json as doc from %I.%I) as stored$query$, ` +
  `double_schema, 'documents_' || item.relation);
      end if;
    end loop;
  elsif backend_schema is not null then
    return next json_build_object('kind', 'layout', 'layout', 'backend');
    execute format($query$create temporary table gvfx_newest on commit drop as select table_id, id, ts ` +
  `from (select distinct on (table_id, id) table_id, id, ts, deleted from %I.documents order by table_id, id, ` +
  `ts desc) as newest where not coalesce(deleted, false)$query$, backend_schema);
    -- The table of tables is in itself.
    execute format($query$create temporary table gvfx_names on commit drop as select d.id as table_id, ` +
  `convert_from(d.json_value, 'UTF8')::json->>'name' as name from gvfx_newest ` +
  `join %1$I.documents d using (table_id, id, ts)
      where table_id = (select d.id from gvfx_newest join %1$I.documents d using (table_id, id, ts) ` +
  `where d.id = d.table_id and convert_from(d.json_value, 'UTF8')::json->>'name' = '_tables') ` +
  `and convert_from(d.json_value, 'UTF8')::json->>'state' = 'active'$query$, backend_schema);
    for item in select * from gvfx_names order by name, table_id loop
      return query execute format($query$select json_build_object('kind', 'convex', 'table', %L, ` +
  `${COUNT_AND_HASH_SQL}) from gvfx_newest join %I.documents d using (table_id, id, ts), ` +
  `md5(d.json_value) as gvfx_md5 where table_id = %L$query$, item.name, backend_schema, item.table_id);
      if item.name in ('_file_storage', '_source_packages', '_external_deps_packages') then
        return query execute format($query$select json_build_object('kind', 'reference', 'table', %L, 'id', ` +
  `encode(id, 'hex'), 'bucket', %L, 'key', doc->>'storageKey', 'sha256', case %L when '_file_storage' then ` +
  `doc->'sha256'->>'$bytes' end, 'size', case %L when '_file_storage' then doc->'size'->>'$integer' end) ` +
  `from (select d.id, convert_from(d.json_value, 'UTF8')::json as doc from gvfx_newest ` +
  `join %I.documents d using (table_id, id, ts) where table_id = %L) as stored$query$,
          item.name, case item.name when '_file_storage' then '${FILES_BUCKET}' else '${MODULES_BUCKET}' end, item.name, item.name, backend_schema, item.table_id);
      end if;
    end loop;
  else
    return next json_build_object('kind', 'layout', 'layout', 'unknown');
  end if;
end $function$;
select pg_temp.gvfx_convex();
`;
