import { mutationGeneric } from "convex/server";
import { v } from "convex/values";
import { placeholderQuery, placeholderMutation } from "./stand_in";

export const ping = placeholderQuery;
export const seed = placeholderMutation;

/** Deletes the ingestion runs. The app's function empties other tables too. */
export const reset = mutationGeneric({
  args: { token: v.literal("local-e2e") },
  async handler({ db }) {
    for (const { _id } of await db.query("ingestion_runs").collect()) await db.delete(_id);
    return { ok: true };
  },
});
