/** Paths of the entries in a snapshot's zip file. */
import { STORAGE_TABLE } from "../schema";

export const README_PATH = "README.md";
export const TABLE_LIST_ENTRY_PATH = "_tables/documents.jsonl";
export const FILE_METADATA_ENTRY_PATH = `${STORAGE_TABLE}/documents.jsonl`;
export const tableDocumentsEntryPath = (table: string) => `${table}/documents.jsonl`;
export const tableSchemaEntryPath = (table: string) => `${table}/generated_schema.jsonl`;

/** Matches valid names of user tables in Convex. */
export const TABLE_NAME_PATTERN = /^[A-Za-z][A-Za-z0-9_]{0,63}$/;

const EXTENSION_BY_CONTENT_TYPE: Readonly<Record<string, string>> = {
  "text/plain": ".txt",
  "text/csv": ".csv",
  "text/html": ".html",
  "application/json": ".json",
  "application/zip": ".zip",
  "application/pdf": ".pdf",
  "image/png": ".png",
  "image/jpeg": ".jpeg",
};

/** Returns a stored file's path in a snapshot. The extension is only a convenience; an import uses the id. */
export function storedFilePath(id: string, contentType?: string): string {
  return `${STORAGE_TABLE}/${id}${EXTENSION_BY_CONTENT_TYPE[contentType?.split(";")[0].trim() ?? ""] ?? ""}`;
}

/** Returns the user table whose documents are at a snapshot path, or undefined for other paths. */
export function tableNameFromPath(path: string): string | undefined {
  const [, table] = /^([^/_][^/]*)\/documents\.jsonl$/.exec(path) ?? [];
  return table;
}

/** Returns the id of the stored file at a snapshot path, or undefined for other paths. */
export function fileIdFromPath(path: string): string | undefined {
  const [, id] = path === FILE_METADATA_ENTRY_PATH ? [] : (/^_storage\/([^/.]+)(?:\.[^/]*)?$/.exec(path) ?? []);
  return id;
}
