/** Doubles of the app's functions ingestion_runs:* and sync_runs:*. */
import { randomUUID } from "node:crypto";
import type { DocumentReader } from "../store/documents";
import { parseDocumentFields, omitSystemFields } from "../values/document";
import type { StoredDocument } from "../values/document";
import type { ConvexObject, ConvexValue } from "../values/value";
import type { FunctionsByPath, MutationFunction, QueryFunction } from "./definition";
import { v } from "./validate";

const nullableString = v.optional(v.nullable(v.string));
const nullableNumber = v.optional(v.nullable(v.number));
const qualityValidators = {
  error_summary: nullableString,
  coverage_pct: nullableNumber,
  missing_fields_count: nullableNumber,
  parse_confidence: nullableNumber,
};

interface Run {
  readonly document: StoredDocument;
  readonly fields: ConvexObject;
}

/** Initial counts and data quality fields of a new row in ingestion_runs or sync_runs. */
const EMPTY_RESULT: ConvexObject = {
  ...Object.fromEntries(["new", "updated", "error"].map((kind) => [`${kind}_count`, 0])),
  ...Object.fromEntries(Object.keys(qualityValidators).map((name) => [name, null])),
};

/** Returns the defaults, each overridden by the argument of the same name if it is set. */
function fillDefaults(defaults: ConvexObject, args: ConvexObject): ConvexObject {
  return Object.fromEntries(Object.entries(defaults).map(([name, value]) => [name, args[name] ?? value]));
}

/** Returns the fields common to new rows of ingestion_runs and sync_runs. */
function newRun(args: ConvexObject, now: string): ConvexObject {
  const times = { created_at: now, started_at: now, updated_at: now, finished_at: null };
  return { id: randomUUID(), ...fillDefaults({ status: "running", ...times, ...EMPTY_RESULT }, args) };
}

const newIngestionRun = (args: ConvexObject, now: string): ConvexObject => ({
  ...newRun(args, now),
  ...fillDefaults({ trigger: null, feed: null, source_type: null, source_id: null }, args),
});

const clamp = (value: number, min: number, max: number): number => Math.max(min, Math.min(value, max));

/**
 * Returns up to `count` ingestion runs, newest first. To filter by feed, it scans 25 × `count` runs (at least 100, at
 * most 1000), as the app does.
 */
async function findIngestionRuns(db: DocumentReader, args: ConvexObject, count: number): Promise<Run[]> {
  const equal: [string, string | null][] = [];
  if (args.source_type) {
    equal.push(["source_type", args.source_type as string]);
    if (args.source_id !== undefined) equal.push(["source_id", args.source_id as string | null]);
  }
  const limit = args.feed === undefined ? count : clamp(count * 25, 100, 1000);
  const documents = await db.range({
    table: "ingestion_runs",
    equal,
    by: { field: "started_at" },
    order: "desc",
    limit,
  });
  const runs = documents.map((document) => ({ document, fields: parseDocumentFields(document) }));
  return (args.feed === undefined ? runs : runs.filter(({ fields }) => (fields.feed ?? null) === args.feed)).slice(
    0,
    count,
  );
}

async function findSyncRuns(db: DocumentReader, args: ConvexObject, count: number): Promise<Run[]> {
  const equal: [string, string | null][] =
    args.source_id === undefined ? [] : [["source_id", args.source_id as string | null]];
  const documents = await db.range({
    table: "sync_runs",
    equal,
    by: { field: "started_at" },
    order: "desc",
    limit: count,
  });
  return documents.map((document) => ({ document, fields: parseDocumentFields(document) }));
}

function defineListQuery(
  collect: typeof findIngestionRuns,
  args: QueryFunction["args"],
  defaultSize: number,
): QueryFunction {
  return {
    kind: "query",
    args: { ...args, page: v.optional(v.number), page_size: v.optional(v.number) },
    async run(db, given) {
      const size = clamp(Number(given.page_size ?? defaultSize), 1, 250);
      const end = size * clamp(Number(given.page ?? 1), 1, Infinity);
      const runs = await collect(db, given, end);
      return { data: runs.slice(end - size).map(({ fields }) => omitSystemFields(fields)), count: null };
    },
  };
}

const finishedRunFields = (status: ConvexValue | undefined, now: string): ConvexObject => ({
  status,
  updated_at: now,
  finished_at: now,
});

function defineCompleteMutation(table: string): MutationFunction {
  return {
    kind: "mutation",
    args: {
      id: v.string,
      status: v.string,
      new_count: v.number,
      updated_count: v.number,
      error_count: v.number,
      ...qualityValidators,
    },
    tables: () => [table],
    async run(db, args) {
      const [document] = await db.range({ table, equal: [["id", args.id as string]], limit: 1 });
      if (!document) return null;
      const now = new Date().toISOString();
      const fields = { ...fillDefaults(EMPTY_RESULT, args), ...finishedRunFields(args.status, now) };
      await db.patch(table, [{ document, fields }]);
      return omitSystemFields({ ...parseDocumentFields(document), ...fields });
    },
  };
}

const defineCreateMutation = (
  table: string,
  args: MutationFunction["args"],
  row: (given: ConvexObject, now: string) => ConvexObject,
): MutationFunction => ({
  kind: "mutation",
  args,
  tables: () => [table],
  async run(db, given) {
    const fields = row(given, new Date().toISOString());
    await db.insert(table, [fields]);
    return fields;
  },
});

const startIfIdle: MutationFunction = {
  kind: "mutation",
  args: {
    source_type: v.string,
    source_id: nullableString,
    feed: nullableString,
    trigger: v.string,
    timeout_minutes: v.optional(v.number),
    started_at: v.optional(v.string),
  },
  tables: () => ["ingestion_runs"],
  async run(db, args): Promise<ConvexValue> {
    const now = new Date().toISOString();
    const minutes = Number(args.timeout_minutes ?? 0);
    const cutoff = minutes > 0 ? Date.parse(now) - minutes * 60_000 : -Infinity;
    const key = fillDefaults({ source_type: null, source_id: null, feed: null }, args);
    const running = (await findIngestionRuns(db, key, 100)).filter(({ fields }) => fields.status === "running");
    // An ingestion run with an invalid start time never times out here, so it keeps blocking new runs.
    const stale = running.filter(({ fields }) => Date.parse(String(fields.started_at)) < cutoff);
    await db.patch(
      "ingestion_runs",
      stale.map(({ document, fields }) => ({
        document,
        fields: {
          ...finishedRunFields("failed", now),
          error_summary: "timeout",
          error_count: Number(fields.error_count ?? 0) + 1,
        },
      })),
    );
    const timedOut = stale.map(({ fields }) => fields.id).find((id) => typeof id === "string") ?? null;
    const active = running.find((run) => !stale.includes(run));
    if (active)
      return { created: false, reason: "running", run: omitSystemFields(active.fields), timed_out_run_id: timedOut };
    const run = newIngestionRun(args, now);
    await db.insert("ingestion_runs", [run]);
    return {
      created: true,
      reason: stale.length > 0 ? "timeout_reclaimed" : "started",
      run,
      timed_out_run_id: timedOut,
    };
  },
};

const latestRunQuery: QueryFunction = {
  kind: "query",
  args: { source_type: v.string, source_id: nullableString, feed: nullableString },
  async run(db, args) {
    const [run] = await findIngestionRuns(db, args, 1);
    return run ? omitSystemFields(run.fields) : null;
  },
};

const countValidators = {
  new_count: v.optional(v.number),
  updated_count: v.optional(v.number),
  error_count: v.optional(v.number),
};

export const INGESTION_AND_SYNC_RUN_FUNCTIONS: FunctionsByPath = {
  "ingestion_runs:create": defineCreateMutation(
    "ingestion_runs",
    {
      source_type: v.string,
      source_id: nullableString,
      feed: nullableString,
      trigger: v.string,
      status: v.string,
      ...countValidators,
      ...qualityValidators,
      started_at: v.optional(v.string),
    },
    newIngestionRun,
  ),
  "ingestion_runs:startIfIdle": startIfIdle,
  "ingestion_runs:complete": defineCompleteMutation("ingestion_runs"),
  "ingestion_runs:list": defineListQuery(
    findIngestionRuns,
    { source_type: v.optional(v.string), source_id: nullableString, feed: nullableString },
    25,
  ),
  "ingestion_runs:latest": latestRunQuery,
  "sync_runs:create": defineCreateMutation(
    "sync_runs",
    { source_id: v.string, status: v.optional(v.string) },
    (given, now) => ({
      ...newRun(given, now),
      source_id: given.source_id,
    }),
  ),
  "sync_runs:complete": defineCompleteMutation("sync_runs"),
  "sync_runs:list": defineListQuery(findSyncRuns, { source_id: nullableString }, 50),
};
