/** Copies a snapshot without the documents of some tables. Convex's export cannot omit a table. */
import { createWriteStream } from "node:fs";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { ZipFile } from "yazl";
import { openArchive } from "./archive";
import { readZipMemberContents } from "./contents";

/** The emptied tables stay in the copy. That reserves their numbers, which are part of their documents' ids. */
export async function reduceSnapshot(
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
      // Stored files are models, which hardly compress.
      const options = { compressionLevel: table === "_storage" ? 0 : 1 };
      zip.addReadStreamLazy(member.name, options, (give) => give(null, Readable.from(kept).on("error", fail)));
    }
    zip.end();
    await pipeline(output, createWriteStream(to, { mode: 0o600 }), { signal });
  } finally {
    await archive.close();
  }
}
