import { placeholderQuery, placeholderMutation } from "./stand_in";

export const ping = placeholderQuery;
export const reset = placeholderMutation;
export const seed = placeholderMutation;
