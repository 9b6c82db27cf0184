import { placeholderAction, placeholderQuery, placeholderMutation } from "./stand_in";

export const storeTextFile = placeholderAction;
export const storeBinaryFile = placeholderAction;
export const getFileUrl = placeholderQuery;
export const deleteFile = placeholderMutation;
// Returns a URL for uploading a file. Only the Convex test double has this function; the real app does not.
export const generateUploadUrl = placeholderMutation;
