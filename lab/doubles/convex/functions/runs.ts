/** Doubles of the app's functions ingestion_runs:* and sync_runs:*. */
import { randomUUID } from "node:crypto";
import type { Reader } from "../store/documents";
import { fieldsOf, stripped } from "../values/document";
import type { StoredDocument } from "../values/document";
import type { Fields, Value } from "../values/value";
import type { Functions, MutationFunction, QueryFunction } from "./definition";
import { v } from "./validate";

const nullableString = v.optional(v.nullable(v.string));
const nullableNumber = v.optional(v.nullable(v.number));
const quality = {
  error_summary: nullableString,
  coverage_pct: nullableNumber,
  missing_fields_count: nullableNumber,
  parse_confidence: nullableNumber,
};

interface Run {
  readonly document: StoredDocument;
  readonly fields: Fields;
}

/** Initial values of a run's result fields. */
const EMPTY_RESULT: Fields = {
  ...Object.fromEntries(["new", "updated", "error"].map((kind) => [`${kind}_count`, 0])),
  ...Object.fromEntries(Object.keys(quality).map((name) => [name, null])),
};

/** Returns the defaults, each overridden by the argument of the same name if it is set. */
function fillDefaults(defaults: Fields, args: Fields): Fields {
  return Object.fromEntries(Object.entries(defaults).map(([name, value]) => [name, args[name] ?? value]));
}

/** Returns the fields common to new rows of ingestion_runs and sync_runs. */
function newRun(args: Fields, now: string): Fields {
  const times = { created_at: now, started_at: now, updated_at: now, finished_at: null };
  return { id: randomUUID(), ...fillDefaults({ status: "running", ...times, ...EMPTY_RESULT }, args) };
}

const ingestionRun = (args: Fields, now: string): Fields => ({
  ...newRun(args, now),
  ...fillDefaults({ trigger: null, feed: null, source_type: null, source_id: null }, args),
});

const clamp = (value: number, least: number, most: number): number => Math.max(least, Math.min(value, most));

/**
 * Returns up to `count` runs, newest first. To filter by feed it scans 25 times as many (100 to 1000), as the app does.
 */
async function ingestionRuns(db: Reader, args: Fields, count: number): Promise<Run[]> {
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
  const runs = documents.map((document) => ({ document, fields: fieldsOf(document) }));
  return (args.feed === undefined ? runs : runs.filter(({ fields }) => (fields.feed ?? null) === args.feed)).slice(
    0,
    count,
  );
}

async function syncRuns(db: Reader, args: Fields, count: number): Promise<Run[]> {
  const equal: [string, string | null][] =
    args.source_id === undefined ? [] : [["source_id", args.source_id as string | null]];
  const documents = await db.range({
    table: "sync_runs",
    equal,
    by: { field: "started_at" },
    order: "desc",
    limit: count,
  });
  return documents.map((document) => ({ document, fields: fieldsOf(document) }));
}

function list(collect: typeof ingestionRuns, args: QueryFunction["args"], defaultSize: number): QueryFunction {
  return {
    kind: "query",
    args: { ...args, page: v.optional(v.number), page_size: v.optional(v.number) },
    async run(db, given) {
      const size = clamp(Number(given.page_size ?? defaultSize), 1, 250);
      const end = size * clamp(Number(given.page ?? 1), 1, Infinity);
      const runs = await collect(db, given, end);
      return { data: runs.slice(end - size).map(({ fields }) => stripped(fields)), count: null };
    },
  };
}

const endRun = (status: Value | undefined, now: string): Fields => ({ status, updated_at: now, finished_at: now });

function complete(table: string): MutationFunction {
  return {
    kind: "mutation",
    args: {
      id: v.string,
      status: v.string,
      new_count: v.number,
      updated_count: v.number,
      error_count: v.number,
      ...quality,
    },
    tables: () => [table],
    async run(db, args) {
      const [document] = await db.range({ table, equal: [["id", args.id as string]], limit: 1 });
      if (!document) return null;
      const now = new Date().toISOString();
      const fields = { ...fillDefaults(EMPTY_RESULT, args), ...endRun(args.status, now) };
      await db.patch(table, [{ document, fields }]);
      return stripped({ ...fieldsOf(document), ...fields });
    },
  };
}

const create = (
  table: string,
  args: MutationFunction["args"],
  row: (given: Fields, now: string) => Fields,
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
  async run(db, args): Promise<Value> {
    const now = new Date().toISOString();
    const minutes = Number(args.timeout_minutes ?? 0);
    const cutoff = minutes > 0 ? Date.parse(now) - minutes * 60_000 : -Infinity;
    const key = fillDefaults({ source_type: null, source_id: null, feed: null }, args);
    const running = (await ingestionRuns(db, key, 100)).filter(({ fields }) => fields.status === "running");
    // A run with an invalid start time never becomes stale, so it blocks new runs.
    const stale = running.filter(({ fields }) => Date.parse(String(fields.started_at)) < cutoff);
    await db.patch(
      "ingestion_runs",
      stale.map(({ document, fields }) => ({
        document,
        fields: {
          ...endRun("failed", now),
          error_summary: "timeout",
          error_count: Number(fields.error_count ?? 0) + 1,
        },
      })),
    );
    const timedOut = stale.map(({ fields }) => fields.id).find((id) => typeof id === "string") ?? null;
    const active = running.find((run) => !stale.includes(run));
    if (active) return { created: false, reason: "running", run: stripped(active.fields), timed_out_run_id: timedOut };
    const run = ingestionRun(args, now);
    await db.insert("ingestion_runs", [run]);
    return {
      created: true,
      reason: stale.length > 0 ? "timeout_reclaimed" : "started",
      run,
      timed_out_run_id: timedOut,
    };
  },
};

const latest: QueryFunction = {
  kind: "query",
  args: { source_type: v.string, source_id: nullableString, feed: nullableString },
  async run(db, args) {
    const [run] = await ingestionRuns(db, args, 1);
    return run ? stripped(run.fields) : null;
  },
};

const counts = {
  new_count: v.optional(v.number),
  updated_count: v.optional(v.number),
  error_count: v.optional(v.number),
};

export const RUN_FUNCTIONS: Functions = {
  "ingestion_runs:create": create(
    "ingestion_runs",
    {
      source_type: v.string,
      source_id: nullableString,
      feed: nullableString,
      trigger: v.string,
      status: v.string,
      ...counts,
      ...quality,
      started_at: v.optional(v.string),
    },
    ingestionRun,
  ),
  "ingestion_runs:startIfIdle": startIfIdle,
  "ingestion_runs:complete": complete("ingestion_runs"),
  "ingestion_runs:list": list(
    ingestionRuns,
    { source_type: v.optional(v.string), source_id: nullableString, feed: nullableString },
    25,
  ),
  "ingestion_runs:latest": latest,
  "sync_runs:create": create("sync_runs", { source_id: v.string, status: v.optional(v.string) }, (given, now) => ({
    ...newRun(given, now),
    source_id: given.source_id,
  })),
  "sync_runs:complete": complete("sync_runs"),
  "sync_runs:list": list(syncRuns, { source_id: nullableString }, 50),
};
