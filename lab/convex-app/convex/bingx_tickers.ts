import { placeholderQuery, placeholderMutation } from "./stand_in";

export const upsertBatch = placeholderMutation;
export const latestTime = placeholderQuery;
export const listByRange = placeholderQuery;
