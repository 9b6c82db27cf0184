import { parsed } from "../../command/support/parsed";
import { expectTranscript, WITHOUT_CONSUL, type Said } from "../../command/support/transcript";
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { Command } from "commander";
import { convexCommands } from "../../../migration/convex/command";
import { computeAdminKey } from "../../../scripts/systems/convex/admin-key";
import { parseExportedDocument } from "../../../migration/systems/convex-values";
import { type ConvexDocument } from "../../../scripts/systems/convex/instance";
import { openSnapshot } from "../../../migration/snapshot/open";
import { writeDataset } from "../../../lab/dataset/write";
import { silentProgress } from "../../../scripts/command/progress";
import { unzip, withLines } from "../snapshot/support/zip-files";
import { readZipMemberContents } from "../../../migration/snapshot/contents";
import { ConvexFake, INSTANCE, KEY, SECRET } from "./support/convex-fake";
import { StorageDouble } from "./support/storage-double";
import { environment as production } from "../../jobs/support/example-environment";
import { useConsulDouble } from "../../procedure/support/consul-variables";
import { convexMaintenanceCommands } from "../../../scripts/data/convex/command";

const withConsul = useConsulDouble();

let fake: ConvexFake;
let nodes: StorageDouble;
let folder: string;
let file: string;
beforeEach(async () => {
  fake = await new ConvexFake().start();
  nodes = new StorageDouble();
  folder = mkdtempSync(join(tmpdir(), "gvfx-data-"));
  file = join(folder, "s.zip");
});
afterEach(async () => {
  process.exitCode = undefined;
  await fake.close();
  rmSync(folder, { recursive: true });
});

async function data(
  args: readonly string[],
  { key = KEY, address }: { readonly key?: string; readonly address?: string } = {},
) {
  const [written, errorLines, stored]: string[][] = [[], [], []];
  const group = new Command("data");
  const access = async () => ({ ...fake.access(key), ...(address ? { address } : {}) });
  const keys = () => ({
    path: "gvfx/data/convex-admin",
    read: async () => ({ key, stored: stored.length > 0, issued: undefined }),
    store: async (kept: string) => void stored.push(kept),
  });
  const io = {
    variables: withConsul(),
    access,
    keys,
    storage: () => nodes,
    progress: silentProgress,
    write: (text: string) => void written.push(text),
    logError: (text: string) => void errorLines.push(text),
  };
  for (const create of [convexCommands, convexMaintenanceCommands])
    for (const command of create(() => production, io)) group.addCommand(command);
  await parsed(new Command().addCommand(group), ["data", ...args], (text) => void errorLines.push(text));
  return { written: written.join("\n"), errorOutput: errorLines.join("\n"), stored, status: process.exitCode };
}
const expectSaid = ([name, ...args]: readonly string[], said: Said, scene?: string): void =>
  expectTranscript(`data ${name}`, args, said, [[file, "monday.zip"], WITHOUT_CONSUL], scene);

const nothingSent = (): void =>
  expect(fake.requested.filter((line) => line.includes("import/") || line.includes("perform"))).toEqual([]);

/** Imports the file and expects the import to be refused. */
async function refused(scene: string): Promise<void> {
  const args = ["import", file, "--to", "nomad"];
  expectSaid(args, await data(args), scene);
  nothingSent();
}

test("a truncated snapshot is refused before the target is contacted", async () => {
  await writeDataset(file, { seed: 1, bytes: 60_000 });
  truncateSync(file, 20_000);
  await refused("a snapshot that is cut off");
  expect(fake.requested).toEqual([]);
});

test("a file that is not a snapshot is reported as such", async () => {
  writeFileSync(file, "hello");
  await refused("no snapshot");
});

test("an import into a Convex that already has data is refused without confirmation", async () => {
  await writeDataset(file, { seed: 1, bytes: 60_000 });
  fake.tables.set("trades", [{ _id: "k1" }, { _id: "k2" }]).set("empty", []);
  await refused("a target with data");
});

test("import --replace-everything imports into a Convex that has data, and exits with 1 if the result differs from the snapshot", async () => {
  await writeDataset(file, { seed: 1, bytes: 60_000 });
  fake.tables.set("trades", [{ _id: "k1" }]);
  const { status, written } = await data(["import", file, "--to", "nomad", "--replace-everything", "--json"]);
  expect(status).toBe(1);
  const result = JSON.parse(written) as { imported: boolean; against: { problems: { place: string }[] } };
  expect(result.imported).toBe(true);
  expect(result.against.problems.map(({ place }) => place)).toEqual(expect.arrayContaining(["set_kinds", "trades"]));
});

test("import refuses a snapshot whose number types a JSON tool changed before uploading it, unless --accept-mixed-numbers is given", async () => {
  await writeDataset(file, { seed: 1, bytes: 60_000 });
  const member = "set_ticks/documents.jsonl";
  file = await withLines(await unzip(file), member, (lines) =>
    lines.map((line) =>
      JSON.stringify(JSON.parse(line)).replace(/"_creationTime":(\d+)(\.\d+)?/, '"_creationTime":$1.5'),
    ),
  );
  await refused("mixed numbers");
  const { written } = await data(["import", file, "--to", "nomad", "--accept-mixed-numbers", "--json"]);
  expect(JSON.parse(written)).toMatchObject({ imported: true });
});

/** Makes the fake hold the snapshot's data as soon as it is asked to import. */
async function imports(path: string): Promise<void> {
  const snapshot = await openSnapshot(path);
  const tables = new Map<string, ConvexDocument[]>();
  for (const table of snapshot.tables()) {
    tables.set(table, []);
    for await (const { line } of snapshot.documents(table))
      tables.get(table)!.push(parseExportedDocument(line.toString()));
  }
  const files: (() => void)[] = [];
  for await (const { id, line } of snapshot.documents("_storage")) {
    const { contentType } = JSON.parse(line.toString()) as { contentType?: string };
    const content = await buffer(readZipMemberContents(snapshot.archive, snapshot.fileMember(id)!));
    files.push(() => void fake.store(id, content, contentType ?? ""));
  }
  await snapshot.close();
  fake.outcome = () => {
    for (const [table, documents] of tables) fake.tables.set(table, documents);
    for (const store of files) store();
    return { state: "completed", num_rows_written: 1n };
  };
}

test("after a successful import, the command compares Convex's data with the snapshot and reports that they match", async () => {
  await writeDataset(file, { seed: 1, bytes: 20_000 });
  await imports(file);
  const args = ["import", file, "--to", "nomad"];
  expectSaid(args, await data(args));
});

test("an import that would fill a disk is refused, even with --yes", async () => {
  await writeDataset(file, { seed: 1, bytes: 20_000 });
  nodes.free.backup = 1e9;
  await refused("a full disk");
  expect((await data(["import", file, "--to", "nomad", "--yes"])).status).toBe(1);
  nothingSent();
});

test("an import is refused if the nodes' disk usage cannot be read; with --yes it runs, and its report has no base backup", async () => {
  await writeDataset(file, { seed: 1, bytes: 20_000 });
  nodes.failure = "no route to host";
  await refused("unreadable disks");
  await imports(file);
  const { written } = await data(["import", file, "--to", "nomad", "--yes", "--json"]);
  expect(JSON.parse(written)).toMatchObject({ imported: true, backup: { walChain: "unknown", baseBackup: null } });
});

test("close-runs closes the running ingestion runs, and prints how many", async () => {
  fake.tables.set("ingestion_runs", [{ _id: "k", id: "u", status: "running", finished_at: null }]);
  const args = ["close-runs", "--on", "nomad"];
  expectSaid(args, await data(args));
});

test("admin-key prints the Convex admin key only with --show", async () => {
  const quiet = await data(["admin-key"]);
  expect(quiet.status).toBe(0);
  expect(quiet.written + quiet.errorOutput).not.toContain(KEY.split("|")[1]);
  expect((await data(["admin-key", "--show"])).written).toBe(KEY);
});

test("admin-key --store stores the platform's admin key, and refuses to store the legacy Convex's key", async () => {
  const args = ["admin-key", "--store"];
  const said = await data(args);
  expect(said.stored).toEqual([KEY]);
  expectSaid(args, said);
  const legacy = ["admin-key", "--side", "legacy", "--store"];
  const refusal = await data(legacy);
  expect(refusal.stored).toEqual([]);
  expectSaid(legacy, refusal, "legacy's is not stored");
});

test("the admin-key command reports an admin key that Convex rejects", async () => {
  const key = computeAdminKey(INSTANCE, Buffer.from(SECRET).reverse());
  expectSaid(["admin-key"], await data(["admin-key"], { key }), "a key that Convex refuses");
});

test("the export command reports an unreachable Convex", async () => {
  const args = ["export", "--from", "nomad", "--out", file];
  expectSaid(args, await data(args, { address: "http://127.0.0.1:9" }), "nobody there");
});
