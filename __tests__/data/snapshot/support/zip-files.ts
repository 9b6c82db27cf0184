/** Creates small snapshots for tests, unpacks them, and repacks them with changes. */
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { ZipFile } from "yazl";
import { writeDataset } from "../../../../lab/dataset/write";
import { openArchive } from "../../../../migration/snapshot/archive";
import { readZipMemberContents } from "../../../../migration/snapshot/contents";

export type Files = Map<string, Buffer>;

let folder: string | undefined;
let made = 0;

/** Returns a temporary path that lasts until the process ends. One process runs several test files. */
export function temporary(name = "snapshot.zip"): string {
  if (!folder) {
    const whole = (folder = mkdtempSync(join(tmpdir(), "gvfx-snapshot-")));
    process.once("exit", () => rmSync(whole, { recursive: true, force: true }));
  }
  return join(folder, `${made++}-${name}`);
}

/** Writes a snapshot of about 40 kB with every value type, five tables and four files. */
export async function smallDataset(seed = 1, bytes = 20_000): Promise<string> {
  const path = temporary();
  await writeDataset(path, { seed, bytes });
  return path;
}

export async function unzip(path: string): Promise<Files> {
  const archive = await openArchive(path);
  const files: Files = new Map();
  for (const member of archive.members) {
    const chunks: Buffer[] = [];
    for await (const chunk of readZipMemberContents(archive, member)) chunks.push(chunk);
    files.set(member.name, Buffer.concat(chunks));
  }
  await archive.close();
  return files;
}

/** Writes a valid zip archive with the given contents. */
export async function zip(files: Iterable<readonly [string, Buffer | string]>): Promise<string> {
  const path = temporary();
  const archive = new ZipFile();
  for (const [name, content] of files) archive.addBuffer(Buffer.from(content), name, { mtime: new Date(0) });
  archive.end();
  await pipeline(archive.outputStream, createWriteStream(path));
  return path;
}

/** Returns a zip member's lines, without the empty one after the last newline. */
export const linesIn = (files: Files, member: string): string[] =>
  files.get(member)!.toString("utf8").split("\n").slice(0, -1);

/** Writes a copy of the snapshot with one member's lines changed. */
export async function withLines(files: Files, member: string, change: (lines: string[]) => string[]): Promise<string> {
  const text = change(linesIn(files, member))
    .map((line) => `${line}\n`)
    .join("");
  return zip(new Map([...files, [member, Buffer.from(text)]]));
}
