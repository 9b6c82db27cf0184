import { mutationGeneric, queryGeneric } from "convex/server";
import { v } from "convex/values";
import { placeholderQuery, placeholderMutation } from "./stand_in";

const TABLE = "ingestion_runs";
const PAGE_SIZE = 25;

export const startIfIdle = placeholderMutation;
export const latest = placeholderQuery;

export const create = mutationGeneric({
  args: { source_type: v.string(), trigger: v.string(), status: v.string() },
  async handler({ db }, fields) {
    const run = { ...fields, id: crypto.randomUUID(), started_at: new Date().toISOString() };
    await db.insert(TABLE, run);
    return run;
  },
});

export const complete = mutationGeneric({
  args: {
    id: v.string(),
    status: v.string(),
    new_count: v.number(),
    updated_count: v.number(),
    error_count: v.number(),
    error_summary: v.optional(v.string()),
  },
  async handler({ db }, result) {
    const run = await db
      .query(TABLE)
      .filter((q) => q.eq(q.field("id"), result.id))
      .first();
    if (run === null) return null;
    await db.patch(run._id, { ...result, finished_at: new Date().toISOString() });
    return result;
  },
});

/** Returns the newest runs, without the app's filters and paging. */
export const list = queryGeneric({
  args: {},
  handler: async ({ db }) => ({ data: await db.query(TABLE).withIndex("by_started_at").order("desc").take(PAGE_SIZE) }),
});
