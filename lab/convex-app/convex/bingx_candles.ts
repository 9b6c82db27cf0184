import { placeholderQuery, placeholderMutation } from "./stand_in";

export const upsertBatch = placeholderMutation;
export const listByRange = placeholderQuery;
export const listOpenTimesByRange = placeholderQuery;
