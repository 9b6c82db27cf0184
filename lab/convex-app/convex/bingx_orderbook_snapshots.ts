import { placeholderQuery, placeholderMutation } from "./stand_in";

export const insertOne = placeholderMutation;
export const latestTime = placeholderQuery;
