/** Validates a snapshot's table list against its table folders, and each table's generated_schema.jsonl. */
import type { ArchiveMember } from "./archive";
import { readZipMemberContents } from "./contents";
import { forEachLine } from "./lines";
import { TABLE_LIST_PATH, type SnapshotZipMembers } from "./members";
import { readMemberOrReportCorruption, type ValidationContext } from "./validation-context";

export async function checkTableList(reading: ValidationContext, { list, tables }: SnapshotZipMembers): Promise<void> {
  const { problems } = reading;
  if (list === undefined) {
    problems.add(TABLE_LIST_PATH, {
      place: TABLE_LIST_PATH,
      what: "it is missing: every snapshot lists its tables and their numbers there",
      fix: "Use a zip file that convex export wrote. Without the list, ids do not survive an import",
    });
    return;
  }
  const names = new Map<string, number>();
  const numbers = new Map<number, string>();
  const check = (window: Buffer, start: number, end: number, line: number): void => {
    const place = `${TABLE_LIST_PATH} line ${line}`;
    const fix = "Export again: the list of tables was changed or damaged";
    const row = parseTableListRow(window.toString("utf8", start, end));
    if (typeof row === "string") return problems.add(TABLE_LIST_PATH, { place, what: row, fix });
    const twice = names.get(row.name);
    if (twice !== undefined)
      problems.add(TABLE_LIST_PATH, { place, what: `the table ${row.name} is already listed, in line ${twice}`, fix });
    const holder = numbers.get(row.id);
    if (holder !== undefined && holder !== row.name)
      problems.add(TABLE_LIST_PATH, {
        place,
        what: `the number ${row.id} of ${row.name} belongs to ${holder} already`,
        fix,
      });
    names.set(row.name, line);
    numbers.set(row.id, row.name);
    if (!tables.has(row.name) && twice === undefined)
      problems.add(
        TABLE_LIST_PATH,
        {
          place,
          what: `the table ${row.name} is listed, and ${row.name}/documents.jsonl is missing`,
          fix: "Export again: an import with --replace-all would empty this table",
        },
        "missing",
      );
  };
  const read = await readMemberOrReportCorruption(reading, list, () =>
    forEachLine(readZipMemberContents(reading.archive, list, reading.signal), check, reading.advance),
  );
  // If the table list is corrupt, do not report tables that are missing from it: they may be in its unreadable part.
  if (read === undefined) return;
  for (const [name, member] of tables)
    if (!names.has(name))
      problems.add(member.name, {
        place: member.name,
        what: `the table ${name} is not listed in ${TABLE_LIST_PATH}`,
        fix: "Export again: the folder was added, or the list was changed",
      });
}

function parseTableListRow(text: string): { name: string; id: number } | string {
  try {
    const row = JSON.parse(text) as { name?: unknown; id?: unknown } | null;
    if (typeof row?.name === "string" && Number.isSafeInteger(row.id) && (row.id as number) > 0)
      return { name: row.name, id: row.id as number };
  } catch {
    return "it is not JSON";
  }
  return 'it is not {"name": table, "id": number}';
}

/** Checks only the size and CRC-32 of a zip member whose content an import ignores. */
export async function checkZipMemberIntegrity(reading: ValidationContext, member: ArchiveMember): Promise<void> {
  await readMemberOrReportCorruption(reading, member, async () => {
    for await (const chunk of readZipMemberContents(reading.archive, member, reading.signal))
      reading.advance(chunk.length);
  });
}

/**
 * Checks that a table's generated_schema.jsonl says "uniform", as current exports do. Old exports wrote an inferred
 * schema, and floats without a decimal point. They are rejected, because they look like files that a JSON tool rewrote.
 */
export async function checkSchema(
  reading: ValidationContext,
  table: string,
  member: ArchiveMember | undefined,
): Promise<void> {
  const place = `${table}/generated_schema.jsonl`;
  const fix = "Use the export's own file; otherwise export again with the convex CLI of the lock file";
  if (member === undefined)
    return reading.problems.add(place, {
      place,
      what: "it is missing: without it an import reads every number as a float",
      fix,
    });
  let first: string | undefined;
  const read = await readMemberOrReportCorruption(reading, member, () =>
    forEachLine(
      readZipMemberContents(reading.archive, member, reading.signal),
      (window, start, end, line) => void (line === 1 && (first = window.toString("utf8", start, end).trim())),
      reading.advance,
    ),
  );
  if (read === undefined || (first !== undefined && ACCEPTED_SCHEMAS.has(first))) return;
  // A schema that starts with a quote identifies an export by an old Convex backend, which wrote the inferred schema as
  // a quoted string.
  const isOld = first?.startsWith('"') === true;
  reading.problems.add(place, {
    place,
    what: isOld
      ? "the backend that exported it is older than 10 March 2026, so the export does not preserve number types"
      : `it begins with ${JSON.stringify((first ?? "").slice(0, 60))} and not with "uniform": its documents are not in the format that preserves number types`,
    fix: isOld ? UPGRADE_CONVEX_FIX : fix,
  });
}

/** Advice for an outdated Convex backend. An upgrade keeps the data: the new backend migrates it on startup. */
const UPGRADE_CONVEX_FIX =
  "Upgrade that Convex first: export a copy, then docker compose pull && docker compose up -d with its compose file, and export again";

/**
 * Accepted contents of generated_schema.jsonl. An older version of the lab's Convex test double wrote "any", but
 * formatted its documents like a "uniform" export.
 */
const ACCEPTED_SCHEMAS: ReadonlySet<string> = new Set(['"uniform"', '"any"']);
