/** Runs every offline check of a snapshot, in one pass over its contents. */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { silentProgress } from "../../scripts/command/progress";
import { errorMessage } from "../../scripts/command/format";
import { openArchive, type OpenedZipArchive } from "./archive";
import { createLineBlockChecker } from "./checkers";
import { classifyZipMembers } from "./members";
import { ProblemCollector } from "./problems";
import { SnapshotError, type SnapshotProgressOptions, type SnapshotValidationReport } from "./types";
import { DuplicateIdDetector } from "./unique-ids";
import { validateStoredFiles } from "./validate-files";
import { validateDocuments } from "./validate-documents";
import type { ValidationContext } from "./validation-context";
import { checkZipMemberIntegrity, checkSchema, checkTableList } from "./validate-tables";

export interface ValidateOptions extends SnapshotProgressOptions {
  /**
   * Whether a snapshot without stored files is invalid.
   * @default true, because they include the app's model artefacts
   */
  readonly filesRequired?: boolean;
  /**
   * Accept a field that has int64s and fractional floats but no integral float.
   * @default false, because such a field suggests that a JSON tool rewrote the snapshot and turned 1.0 into 1
   */
  readonly acceptMixedNumbers?: boolean;
}

/**
 * Validates a snapshot offline, and reports all problems at once.
 * @throws SnapshotError if the file cannot be read as a snapshot at all
 */
export async function validateSnapshot(path: string, options: ValidateOptions = {}): Promise<SnapshotValidationReport> {
  const archive = await openArchive(path);
  try {
    return await validateArchive(archive, options);
  } finally {
    await archive.close();
  }
}

async function validateArchive(
  archive: OpenedZipArchive,
  { progress = silentProgress, signal, filesRequired = true, acceptMixedNumbers = false }: ValidateOptions,
): Promise<SnapshotValidationReport> {
  const members = classifyZipMembers(archive);
  const problems = new ProblemCollector();
  for (const problem of [...archive.problems, ...members.problems]) problems.add(problem.place, problem);
  const sha256 = await hashFile(archive, progress, signal);

  const total = archive.members.reduce((sum, { bytes }) => sum + bytes, 0);
  const step = progress.step("checking the snapshot", total);
  const reading: ValidationContext = {
    archive,
    problems,
    signal,
    acceptMixedNumbers,
    advance: (bytes) => step.advance(bytes),
  };
  const checkers = createLineBlockChecker([...members.tables.values()].reduce((sum, { bytes }) => sum + bytes, 0));
  try {
    const ids = new DuplicateIdDetector();
    for (const note of members.notes) await checkZipMemberIntegrity(reading, note);
    await checkTableList(reading, members);
    const tables = [];
    for (const [name, member] of [...members.tables].sort(([a], [b]) => (a < b ? -1 : 1))) {
      await checkSchema(reading, name, members.schemas.get(name));
      const read = await validateDocuments(reading, member, ids, checkers);
      if (read) tables.push({ name, documents: read.documents, bytes: member.bytes, digest: read.digest });
    }
    const files = await validateStoredFiles(reading, members, { ids, checkers, required: filesRequired });
    await ids.reportDuplicates(reading, [...members.tables.values(), ...(members.storage ? [members.storage] : [])]);
    const found = problems.all();
    const count = found.reduce((sum, { more = 0 }) => sum + 1 + more, 0);
    if (count === 0)
      step.done(
        `${tables.length} tables, ${tables.reduce((sum, { documents }) => sum + documents, 0)} documents, ${files === undefined ? "no files" : `${files.count} files`}`,
      );
    else step.failed(`${count} ${count === 1 ? "problem" : "problems"}`);
    return { path: archive.path, bytes: archive.bytes, sha256, tables, files, problems: found };
  } catch (error) {
    step.failed(errorMessage(error));
    throw error;
  } finally {
    await checkers.close();
  }
}

async function hashFile(
  { path, bytes }: OpenedZipArchive,
  progress: NonNullable<SnapshotProgressOptions["progress"]>,
  signal: AbortSignal | undefined,
): Promise<string> {
  const step = progress.step("hashing the file", bytes);
  const hash = createHash("sha256");
  try {
    for await (const chunk of createReadStream(path, { highWaterMark: 1024 * 1024, signal })) {
      hash.update(chunk as Buffer);
      step.advance((chunk as Buffer).length);
    }
  } catch (error) {
    step.failed((error as Error).message);
    if (signal?.aborted) throw error;
    throw SnapshotError.inaccessible(
      path,
      `it cannot be read (${(error as Error).message})`,
      "Copy it to a healthy disk and try again",
    );
  }
  const sha256 = hash.digest("hex");
  step.done(sha256);
  return sha256;
}
