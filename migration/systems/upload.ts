/** Copies a local file to a Linux node in parts, so that an interrupted upload resumes. */
import { createReadStream } from "node:fs";
import { dirname } from "node:path";
import { quoteShellWord, sh, shellCode } from "../../contracts/shell";

const PART_BYTES = 8 * 2 ** 20;

export interface LocalFileWithChecksum {
  readonly file: string;
  readonly sha256: string;
}

/**
 * Uploads a file to a node. It appears at `path` only once its checksum matches.
 * @param runOnNode runs a shell script, and returns its lines
 */
export async function uploadFile(
  runOnNode: (script: string) => Promise<string[]>,
  { file, sha256 }: LocalFileWithChecksum,
  path: string,
): Promise<void> {
  const run = (script: string): Promise<string[]> =>
    runOnNode(
      sh`set -eu; umask 077; to=${path}; matches() { sha256sum <"$1" | grep -q ^${sha256}; }\n${shellCode(script)}\n`,
    );
  const [stored] = await run(`mkdir -p ${quoteShellWord(dirname(path))}
if [ -e "$to" ] && matches "$to"; then echo all; else touch "$to.partial"; wc -c <"$to.partial"; fi`);
  if (stored === "all") return;
  for await (const part of createReadStream(file, { start: Number(stored), highWaterMark: PART_BYTES }))
    await run(`base64 -d >>"$to.partial" <<'GVFX_END'\n${(part as Buffer).toString("base64")}\nGVFX_END`);
  await run(`matches "$to.partial" || { rm "$to.partial"; echo "$to was damaged in transit (wrong checksum). Fix: resume the data move to upload it again" >&2; exit 1; }
sync "$to.partial"; mv "$to.partial" "$to"`);
}
