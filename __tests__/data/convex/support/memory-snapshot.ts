/** Builds an in-memory snapshot that holds a backend's rows in export format. */
import { toCanonicalText } from "../../../../lab/doubles/convex/values/snapshot-notation";
import type { SnapshotReader, SnapshotValidationReport } from "../../../../migration/snapshot/types";
import type { ConvexDocument } from "../../../../scripts/systems/convex/instance";

export function memorySnapshot(
  tables: Readonly<Record<string, readonly ConvexDocument[]>>,
  files: readonly ConvexDocument[],
): { snapshot: SnapshotReader; report: SnapshotValidationReport } {
  const of = (table: string): readonly ConvexDocument[] => (table === "_storage" ? files : (tables[table] ?? []));
  const lines = (table: string) =>
    of(table).map((row) => ({
      id: String(row._id),
      line: Buffer.from(toCanonicalText(row as Parameters<typeof toCanonicalText>[0])),
    }));
  const snapshot: SnapshotReader = {
    path: "s.zip",
    bytes: 1,
    hasFiles: true,
    tables: () => Object.keys(tables).sort(),
    tableBytes: () => 0,
    async *documents(table) {
      yield* lines(table);
    },
    close: async () => undefined,
  };
  const report: SnapshotValidationReport = {
    path: "s.zip",
    bytes: 1,
    sha256: "00",
    tables: Object.entries(tables).map(([name, rows]) => ({ name, documents: rows.length, bytes: 0, digest: "" })),
    files: { count: files.length, bytes: 0, digest: "" },
    problems: [],
  };
  return { snapshot, report };
}
