import { placeholderQuery, placeholderMutation } from "./stand_in";

export const startIfIdle = placeholderMutation;
export const create = placeholderMutation;
export const complete = placeholderMutation;
export const list = placeholderQuery;
export const latest = placeholderQuery;
