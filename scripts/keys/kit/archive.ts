/** What a recovery kit holds, and its stored form: a ZIP archive that is built and read in memory. */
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
const VERSION = 1;
const manifestSchema = z.object({
  version: z.literal(VERSION),
  environment: z.string().regex(/^[a-z0-9-]+$/),
  createdAt: z.iso.datetime(),
  revision: z.string().optional(),
  files: z.array(z.string()),
});

/** Fields by the catalog's path. */
export type KitSecrets = Readonly<Record<string, Readonly<Record<string, string>>>>;
/** Consul's switches and evidence by key, and the ledger's entries by Nomad variable. */
export type CutoverRecords = z.infer<typeof cutoverSchema>;

export interface Kit {
  readonly environment: string;
  readonly createdAt: string;
  /** The commit that was checked out. Absent outside a git repository. */
  readonly revision?: string;
  /** By path: relative to the working folder, or absolute if it is outside. */
  readonly files: ReadonlyMap<string, Buffer>;
  readonly secrets: KitSecrets;
  readonly cutover: CutoverRecords;
}

const entryOf = (path: string): string => (isAbsolute(path) ? `outside${path}` : `files/${path}`);

export function packKit({ files, secrets, cutover, ...manifest }: Kit): Promise<Buffer> {
  const zip = new ZipFile();
  const add = (name: string, content: Buffer): void => zip.addBuffer(content, name, { mode: 0o100600 });
  const addJson = (name: string, value: unknown): void => add(name, Buffer.from(`${JSON.stringify(value, null, 2)}\n`));
  addJson("manifest.json", { version: VERSION, ...manifest, files: [...files.keys()] });
  addJson("secrets.json", secrets);
  addJson("cutover.json", cutover);
  for (const [path, content] of files) add(entryOf(path), content);
  zip.end();
  return buffer(zip.outputStream);
}

/** @throws ProblemError when the archive is not a complete kit, or names a path that a restore must not write */
export async function unpackKit(file: string, archive: Buffer): Promise<Kit> {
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
  if (version > VERSION) throw invalid(`its format is version ${version}`, "check out the release that created it");
  const { version: _version, files, ...manifest } = readJson("manifest.json", manifestSchema);
  const unsafe = files.find((path) => !isSafePath(path));
  if (unsafe !== undefined) throw invalid(`it names the path ${JSON.stringify(unsafe)}`);
  return {
    ...manifest,
    files: new Map(files.map((path) => [path, read(entryOf(path))])),
    secrets: readJson("secrets.json", secretsSchema),
    cutover: readJson("cutover.json", cutoverSchema),
  };
}

function isSafePath(path: string): boolean {
  return (
    path === posix.normalize(path) &&
    !/[\\\p{Cc}]|\/$/u.test(path) &&
    // macOS ignores case.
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
