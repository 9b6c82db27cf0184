import { acts, reads, writes } from "./stand_in";

export const storeTextFile = acts;
export const storeBinaryFile = acts;
export const getFileUrl = reads;
export const deleteFile = writes;
// Returns a URL for uploading a file. Only the double has this function; the app does not.
export const generateUploadUrl = writes;
