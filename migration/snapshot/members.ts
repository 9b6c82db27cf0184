/** Classifies a zip archive's members by path, according to the layout of `convex export`. */
import type { OpenedZipArchive, ArchiveMember } from "./archive";
import type { SnapshotProblem } from "./types";

export const STORAGE_TABLE = "_storage";
export const TABLE_LIST_PATH = "_tables/documents.jsonl";
export const STORAGE_DOCUMENTS_PATH = `${STORAGE_TABLE}/documents.jsonl`;

export interface SnapshotZipMembers {
  readonly tables: ReadonlyMap<string, ArchiveMember>;
  readonly schemas: ReadonlyMap<string, ArchiveMember>;
  /** _tables/documents.jsonl, which lists the tables and their numbers. */
  readonly list: ArchiveMember | undefined;
  readonly storage: ArchiveMember | undefined;
  /** Stored files, keyed by the id in their path. The file extension is only the export's guess, and is ignored. */
  readonly files: ReadonlyMap<string, ArchiveMember>;
  /** The export's README.md. Its integrity is checked, but not its text. */
  readonly notes: readonly ArchiveMember[];
  readonly problems: readonly SnapshotProblem[];
}

/** Matches a table's documents or schema file, with any name that Convex allows for a user table. */
const TABLE_FILE_PATTERN = /^([A-Za-z][A-Za-z0-9_]{0,63})\/(documents|generated_schema)\.jsonl$/;
const STORED_FILE_PATTERN = /^_storage\/([^/.]+)(?:\.[^/]+)?$/;

/**
 * Groups an archive's members into tables, schemas and stored files, and reports missing, extra and duplicate members.
 */
export function classifyZipMembers({ members }: OpenedZipArchive): SnapshotZipMembers {
  const tables = new Map<string, ArchiveMember>();
  const schemas = new Map<string, ArchiveMember>();
  const files = new Map<string, ArchiveMember>();
  const notes: ArchiveMember[] = [];
  const problems: SnapshotProblem[] = [];
  let list: ArchiveMember | undefined;
  let storage: ArchiveMember | undefined;
  for (const member of members) {
    const { name } = member;
    const table = TABLE_FILE_PATTERN.exec(name);
    const [, file] = STORED_FILE_PATTERN.exec(name) ?? [];
    if (name.endsWith("/") && member.bytes === 0) continue; // A directory entry, which zip tools add.
    if (name === "README.md") notes.push(member);
    else if (name === TABLE_LIST_PATH) list = member;
    else if (name === STORAGE_DOCUMENTS_PATH) storage = member;
    else if (table) (table[2] === "documents" ? tables : schemas).set(table[1], member);
    else if (file !== undefined) {
      if (files.has(file))
        problems.push({
          place: name,
          what: `the stored file ${file} is duplicated as ${files.get(file)!.name}`,
          fix: "Export again: an import could use either copy",
        });
      else files.set(file, member);
    } else
      problems.push({
        place: name,
        what: name.includes("_components/")
          ? "it belongs to a Convex component; the app has none, and its data are not checked here"
          : "it is not part of the snapshot format, so an import would skip it or fail",
        fix: "If the file was repacked, use the original export; otherwise export again",
      });
  }
  for (const name of schemas.keys())
    if (!tables.has(name))
      problems.push({
        place: `${name}/documents.jsonl`,
        what: "it is missing, although the table's generated_schema.jsonl exists",
        fix: "Export again: the table's documents are lost from this file",
      });
  return { tables, schemas, list, storage, files, notes, problems };
}
