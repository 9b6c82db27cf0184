import { placeholderAction, placeholderQuery, placeholderMutation } from "./stand_in";

export const storeTextFile = placeholderAction;
export const storeBinaryFile = placeholderAction;
export const getFileUrl = placeholderQuery;
export const deleteFile = placeholderMutation;
// Returns a URL for uploading a file. Only the double has this function; the app does not.
export const generateUploadUrl = placeholderMutation;
