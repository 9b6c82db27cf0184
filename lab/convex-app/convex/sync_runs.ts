import { placeholderQuery, placeholderMutation } from "./stand_in";

export const create = placeholderMutation;
export const complete = placeholderMutation;
export const list = placeholderQuery;
