/** The contents of a recovery kit, and their serialization as a ZIP archive that is built and read in memory. */
import { isAbsolute, posix } from "node:path";
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import { fromBuffer, type Entry, type Options, type ZipFile as ZipReader } from "yauzl";
import { ZipFile } from "yazl";
import { z } from "zod";
import { ProblemError } from "../../../contracts/problem";
import { parseJson } from "../../command/json";

const fieldsSchema = z.record(z.string(), z.string());
const secretsSchema = z.record(z.string(), fieldsSchema);
const cutoverSchema = z.object({ keys: fieldsSchema, ledger: z.record(z.string(), fieldsSchema) });
const KIT_FORMAT_VERSION = 1;
const manifestSchema = z.object({
  version: z.literal(KIT_FORMAT_VERSION),
  environment: z.string().regex(/^[a-z0-9-]+$/),
  createdAt: z.iso.datetime(),
  revision: z.string().optional(),
  files: z.array(z.string()),
});

/** Secret values, by their path in the secret catalog and then by field. */
export type RecoveryKitSecrets = Readonly<Record<string, Readonly<Record<string, string>>>>;
/**
 * Saved state of the cutover from legacy: its Consul keys (traffic routing, worker owner, check results), and its event
 * log (ledger) entries by Nomad variable path.
 */
export type SavedCutoverState = z.infer<typeof cutoverSchema>;

export interface RecoveryKit {
  readonly environment: string;
  readonly createdAt: string;
  /** The git commit checked out when the kit was created. Absent outside a git repository. */
  readonly revision?: string;
  /** File contents by path. A path is relative to the working directory, or absolute if the file is outside it. */
  readonly files: ReadonlyMap<string, Buffer>;
  readonly secrets: RecoveryKitSecrets;
  readonly cutover: SavedCutoverState;
}

const zipEntryName = (path: string): string => (isAbsolute(path) ? `outside${path}` : `files/${path}`);

export function zipRecoveryKit({ files, secrets, cutover, ...manifest }: RecoveryKit): Promise<Buffer> {
  const zip = new ZipFile();
  const add = (name: string, content: Buffer): void => zip.addBuffer(content, name, { mode: 0o100600 });
  const addJson = (name: string, value: unknown): void => add(name, Buffer.from(`${JSON.stringify(value, null, 2)}\n`));
  addJson("manifest.json", { version: KIT_FORMAT_VERSION, ...manifest, files: [...files.keys()] });
  addJson("secrets.json", secrets);
  addJson("cutover.json", cutover);
  for (const [path, content] of files) add(zipEntryName(path), content);
  zip.end();
  return buffer(zip.outputStream);
}

/**
 * Parses a decrypted kit archive.
 * @throws ProblemError if the kit is incomplete, or contains a path that is unsafe to write
 */
export async function unzipRecoveryKit(file: string, archive: Buffer): Promise<RecoveryKit> {
  const invalid = (why: string, fix = "name a file that gvfx kit create wrote"): ProblemError =>
    new ProblemError("kit-invalid", { file, why }, `${file} is not a usable recovery kit: ${why}.\nFix: ${fix}`);
  const entries = await readEntries(archive).catch((error: Error) => {
    throw invalid(error.message);
  });
  const read = (name: string): Buffer => {
    const content = entries.get(name);
    if (!content) throw invalid(`it lacks ${name}`);
    return content;
  };
  const readJson = <T>(name: string, schema: z.ZodType<T>): T => {
    const { data } = schema.safeParse(parseJson(read(name).toString()));
    if (data === undefined) throw invalid(`its ${name} is malformed`);
    return data;
  };

  const { version } = readJson("manifest.json", z.object({ version: z.number() }));
  if (version > KIT_FORMAT_VERSION)
    throw invalid(`its format is version ${version}`, "check out the release that created it");
  const { version: _version, files, ...manifest } = readJson("manifest.json", manifestSchema);
  const unsafe = files.find((path) => !isSafePath(path));
  if (unsafe !== undefined) throw invalid(`it names the path ${JSON.stringify(unsafe)}`);
  return {
    ...manifest,
    files: new Map(files.map((path) => [path, read(zipEntryName(path))])),
    secrets: readJson("secrets.json", secretsSchema),
    cutover: readJson("cutover.json", cutoverSchema),
  };
}

function isSafePath(path: string): boolean {
  return (
    path === posix.normalize(path) &&
    !/[\\\p{Cc}]|\/$/u.test(path) &&
    // Compare in lowercase, because macOS file systems ignore case.
    !path.split("/").some((part) => [".", "..", ".git", "node_modules"].includes(part.toLowerCase()))
  );
}

async function readEntries(archive: Buffer): Promise<Map<string, Buffer>> {
  const zip = await promisify<Buffer, Options, ZipReader>(fromBuffer)(archive, { autoClose: false });
  const entries: Entry[] = [];
  await new Promise((resolve, reject) =>
    zip
      .on("entry", (entry: Entry) => entries.push(entry))
      .on("end", resolve)
      .on("error", reject),
  );
  const open = promisify<Entry, NodeJS.ReadableStream>((entry, done) => zip.openReadStream(entry, done));
  const contents = new Map<string, Buffer>();
  for (const entry of entries) contents.set(entry.fileName, await buffer(await open(entry)));
  return contents;
}
