/** Copies a snapshot without the documents of some tables. `convex export` itself cannot omit a table. */
import { createWriteStream } from "node:fs";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { ZipFile } from "yazl";
import { replaceFileWith } from "../../scripts/systems/replace-file";
import { openArchive } from "./archive";
import { readZipMemberContents } from "./contents";

/**
 * Copies a snapshot with the given tables emptied. They stay in the copy to reserve their Convex table numbers, which
 * are part of their documents' ids.
 */
export async function copySnapshotWithEmptiedTables(
  from: string,
  to: string,
  emptied: readonly string[],
  signal?: AbortSignal,
): Promise<void> {
  const archive = await openArchive(from);
  try {
    const zip = new ZipFile();
    const output = zip.outputStream as Readable;
    const fail = (error: Error): void => void output.destroy(error);
    zip.on("error", fail);
    for (const member of archive.members) {
      const [table, file] = member.name.split("/");
      const kept =
        emptied.includes(table) && file === "documents.jsonl" ? [] : readZipMemberContents(archive, member, signal);
      // Do not compress stored files: they are the app's model artefacts, which barely shrink.
      const options = { compressionLevel: table === "_storage" ? 0 : 1 };
      zip.addReadStreamLazy(member.name, options, (give) => give(null, Readable.from(kept).on("error", fail)));
    }
    zip.end();
    await replaceFileWith(to, (temporary) => pipeline(output, createWriteStream(temporary), { signal }), {
      secret: true,
    });
  } finally {
    await archive.close();
  }
}
