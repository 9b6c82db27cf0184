import { placeholderQuery, placeholderMutation } from "./stand_in";

export const write = placeholderMutation;
export const query = placeholderQuery;
