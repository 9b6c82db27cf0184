/** The shell scripts that need no container engine, run by this machine's own sh. */
import { quoteShellWord } from "../../../contracts/shell";
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  buildHashFilesScript,
  buildMovePgdataScript,
  parseHashes,
  buildReadFileScript,
} from "../../../runtime/restore/files";
import { buildPrepareFolderCommands } from "../../../scripts/data/restore/fetch/fetch";
import { REMOVE_WORK_FOLDER } from "../../../runtime/restore/host";
import { wrapRemoteShellScript } from "../../../scripts/data/restore/node/shell";
import {
  buildDiscardOldDataScript,
  buildMarkRestoreVerifiedScript,
  buildRemoveRestoreFolderScript,
  buildSwapVolumesScript,
  buildUndoPrecheckScript,
  buildUndoSwapScript,
} from "../../../scripts/data/restore/swap/swap";
import { POINT } from "./support/facts";

const RESTORED = { point: POINT, from: { kind: "local", node: "server-2" } } as const;

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "gvfx-restore-scripts-"));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function sh(text: string): { readonly status: number | null; readonly lines: string[]; readonly complaint: string } {
  const { status, stdout, stderr } = spawnSync("sh", ["-s"], { input: text, encoding: "utf8", cwd: root });
  return { status, lines: stdout.split("\n").filter((line) => line !== ""), complaint: stderr.trim() };
}
const onNode = (script: string) => sh(wrapRemoteShellScript(script, {}, REMOVE_WORK_FOLDER));
function put(path: string, content = path): void {
  mkdirSync(join(root, path, ".."), { recursive: true });
  writeFileSync(join(root, path), content);
}
const names = (): string[] => readdirSync(root).sort();

test("a remote restore script can read its secret byte for byte from a private file, which is removed even if the script fails", () => {
  const secret = 'it\'s $HOME `id` \\ "two"';
  const seen = sh(
    wrapRemoteShellScript('cat "$secrets/key"; printf "\\n%s\\n" "$secrets"; stat -c %a "$secrets/key"; fail "no"', {
      key: secret,
    }),
  );
  expect(seen).toMatchObject({
    status: 1,
    complaint: "no",
    lines: [secret, expect.stringMatching(/^\/dev\/shm\//), "600"],
  });
  expect(existsSync(seen.lines[1])).toBe(false);
});

test("a remote restore script that fails still runs its cleanup, and keeps its own exit status if the cleanup fails too", () => {
  put("left");
  expect(sh(wrapRemoteShellScript("exit 7", {}, `rm ${quoteShellWord(join(root, "left"))}; false`)).status).toBe(7);
  expect(names()).toEqual([]);
});

test("files with spaces or Unicode in their names are hashed; a name with a backslash is refused", () => {
  put("a/one file", "one");
  put("a/ two  spaces", "two");
  put("a/ünï", "");
  symlinkSync("/etc/passwd", join(root, "a/link"));
  const { files, others } = parseHashes(onNode(buildHashFilesScript(join(root, "a"))).lines);
  expect(Object.fromEntries(files.map(({ path, size, hash }) => [path, `${size} ${hash.slice(0, 8)}`]))).toEqual({
    "one file": "3 7692c3ad",
    " two  spaces": "3 3fc4ccfe",
    ünï: "0 e3b0c442",
  });
  expect(others).toEqual(["link"]);
  expect(onNode(buildHashFilesScript(join(root, "nothing"))).lines).toEqual([]);
  put("b/odd\\name");
  expect(onNode(buildHashFilesScript(join(root, "b")))).toMatchObject({
    status: 1,
    complaint: expect.stringContaining("odd"),
  });
  expect(onNode(buildReadFileScript(join(root, "nothing")))).toMatchObject({
    status: 1,
    complaint: expect.stringContaining(join(root, "nothing")),
  });
});

test("the restore scripts never delete a folder that no restore created, but do clear the folder of an interrupted restore", () => {
  const folder = join(root, "gvfx-restore-1");
  put("gvfx-restore-1/mine");
  expect(sh(wrapRemoteShellScript(buildPrepareFolderCommands(folder)))).toMatchObject({
    status: 1,
    complaint: expect.stringContaining(folder),
  });
  expect(sh(buildRemoveRestoreFolderScript(folder)).status).toBe(1);
  expect(existsSync(join(folder, "mine"))).toBe(true);
  put("gvfx-restore-1/gvfx-restore", "unfinished\n");
  expect(sh(wrapRemoteShellScript(buildPrepareFolderCommands(folder))).status).toBe(0);
  expect(readdirSync(folder).sort()).toEqual(["gvfx-restore", "raw", "volumes"]);
});

describe("the scripts of an in-place restore", () => {
  const folder = () => join(root, "gvfx-restore-1");
  beforeEach(() => {
    put("gvfx-postgres/old");
    put("gvfx-objectstore/old");
    put("gvfx-restore-1/gvfx-restore", "unfinished\n");
    put("gvfx-restore-1/raw/alloc/data/postgres/PG_VERSION", "17\n");
    put("gvfx-restore-1/raw/alloc/data/manifest.json", "{}");
    put("gvfx-restore-1/volumes/gvfx-objectstore/new");
    const run = join(folder(), "raw/alloc/data");
    expect(onNode(buildMovePgdataScript(folder())).status).toBe(0);
    expect(sh(buildMarkRestoreVerifiedScript(folder(), run, join(folder(), "read-back"), RESTORED)).status).toBe(0);
  });

  test("verified data is arranged as the volumes that the jobs mount, and the backup's manifest and id are stored beside it", () => {
    expect(readFileSync(join(folder(), "gvfx-restore"), "utf8")).toBe("proven\n");
    expect(readdirSync(folder()).sort()).toEqual(["backup", "gvfx-restore", "volumes"]);
    expect(readFileSync(join(folder(), "volumes/gvfx-postgres/pgdata/PG_VERSION"), "utf8")).toBe("17\n");
    expect([
      readFileSync(join(folder(), "backup/manifest.json"), "utf8"),
      JSON.parse(readFileSync(join(folder(), "backup/point.json"), "utf8")),
    ]).toEqual(["{}", { id: POINT.id, time: "2026-11-26T03:00:10.000Z", from: RESTORED.from }]);
  });

  test("a volume swap that was interrupted between two renames resumes with the same timestamp suffix, and can still be undone", () => {
    // As if killed between the two renames of the first volume.
    writeFileSync(join(folder(), "stamp"), "T1\n");
    sh(`mv gvfx-postgres gvfx-postgres.before-restore-T1`);
    expect(sh(buildSwapVolumesScript(root, folder(), "T2"))).toMatchObject({
      status: 0,
      lines: ["swapped gvfx-postgres", "swapped gvfx-objectstore"],
    });
    expect(names()).toEqual([
      "gvfx-objectstore",
      "gvfx-objectstore.before-restore-T1",
      "gvfx-postgres",
      "gvfx-postgres.before-restore-T1",
    ]);
    expect(sh(buildUndoSwapScript(root, "U1")).status).toBe(0);
    expect(names()).toEqual([
      "gvfx-objectstore",
      "gvfx-objectstore.undone-U1",
      "gvfx-postgres",
      "gvfx-postgres.undone-U1",
    ]);
    expect(existsSync(join(root, "gvfx-postgres/old")) && existsSync(join(root, "gvfx-objectstore/old"))).toBe(true);
  });

  test("an undo is refused if it would mix retained volumes from different restores", () => {
    sh(buildSwapVolumesScript(root, folder(), "T1"));
    // A second restore, of which one volume was discarded by hand.
    sh("mv gvfx-postgres gvfx-postgres.before-restore-T2; mkdir gvfx-postgres");
    expect(sh(buildUndoPrecheckScript(root))).toMatchObject({
      status: 1,
      complaint: expect.stringMatching(/T2.*gvfx-objectstore/),
    });
    expect(sh(buildUndoSwapScript(root, "U1")).status).toBe(1);
    expect(existsSync(join(root, "gvfx-objectstore/new"))).toBe(true);
  });

  test("an undo reverts a restore that was killed during its volume swap, even if one of the old volumes was empty", () => {
    rmSync(join(root, "gvfx-objectstore"), { recursive: true });
    mkdirSync(join(root, "gvfx-objectstore"));
    writeFileSync(join(folder(), "stamp"), "T1\n");
    sh(
      "rmdir gvfx-objectstore; mv gvfx-restore-1/volumes/gvfx-objectstore . ; mv gvfx-postgres gvfx-postgres.before-restore-T1",
    );
    expect(sh(buildUndoPrecheckScript(root))).toMatchObject({ status: 0, lines: ["undo T1"] });
    expect(sh(buildUndoSwapScript(root, "U1"))).toMatchObject({ status: 0, complaint: "" });
    expect(names()).toEqual(["gvfx-objectstore", "gvfx-postgres", "gvfx-restore-1"]);
    expect([
      readdirSync(join(root, "gvfx-objectstore")),
      readdirSync(join(root, "gvfx-postgres")),
      readdirSync(join(folder(), "volumes/gvfx-objectstore")),
    ]).toEqual([[], ["old"], ["new"]]);
    // The folder that it was restored from is complete again.
    expect(sh(buildSwapVolumesScript(root, folder(), "T2"))).toMatchObject({
      status: 0,
      lines: ["swapped gvfx-postgres", "swapped gvfx-objectstore"],
    });
  });

  test("if a restored volume is missing, the swap renames nothing and the restore folder cannot be marked as verified", () => {
    rmSync(join(folder(), "volumes/gvfx-objectstore"), { recursive: true });
    expect(sh(buildSwapVolumesScript(root, folder(), "T1"))).toMatchObject({
      status: 1,
      complaint: expect.stringMatching(/volumes\/gvfx-objectstore/),
    });
    expect(names()).toEqual(["gvfx-objectstore", "gvfx-postgres", "gvfx-restore-1"]);
    expect(existsSync(join(folder(), "stamp"))).toBe(false);
    writeFileSync(join(folder(), "gvfx-restore"), "unfinished\n");
    expect(
      sh(buildMarkRestoreVerifiedScript(folder(), join(folder(), "raw"), join(folder(), "read-back"), RESTORED)),
    ).toMatchObject({
      status: 1,
      complaint: expect.stringMatching(/volumes.*\/gvfx-objectstore/),
    });
    expect(readFileSync(join(folder(), "gvfx-restore"), "utf8")).toBe("unfinished\n");
  });

  test("discarding old data is refused during a half-done swap, and discarding only side-by-side restores keeps the pre-restore volumes", () => {
    put("gvfx-postgres.before-restore-T0/old");
    writeFileSync(join(folder(), "stamp"), "T1\n");
    expect(sh(buildDiscardOldDataScript(root))).toMatchObject({
      status: 1,
      complaint: expect.stringContaining(folder()),
    });
    expect(existsSync(folder())).toBe(true);
    rmSync(join(folder(), "stamp"));
    expect(sh(buildDiscardOldDataScript(root, "beside")).status).toBe(0);
    expect(names()).toEqual(["gvfx-objectstore", "gvfx-postgres", "gvfx-postgres.before-restore-T0"]);
  });

  test("an undo that was interrupted after one volume reverts the remaining volume when it is run again", () => {
    sh(buildSwapVolumesScript(root, folder(), "T1"));
    writeFileSync(join(root, ".gvfx-restore-undo"), "U1 T1\n");
    sh("mv gvfx-postgres gvfx-postgres.undone-U1; mv gvfx-postgres.before-restore-T1 gvfx-postgres");
    expect(sh(buildUndoSwapScript(root, "U2"))).toMatchObject({
      status: 0,
      lines: [expect.stringContaining("gvfx-objectstore.before-restore-T1")],
    });
    sh("rm -rf .gvfx-restore-undo");
    expect(names()).toEqual([
      "gvfx-objectstore",
      "gvfx-objectstore.undone-U1",
      "gvfx-postgres",
      "gvfx-postgres.undone-U1",
    ]);
    expect(existsSync(join(root, "gvfx-postgres/old")) && existsSync(join(root, "gvfx-objectstore/old"))).toBe(true);
  });

  test("the swap keeps no copy of an empty volume, and a pre-restore volume is not discarded if the live volume is missing", () => {
    rmSync(join(root, "gvfx-postgres/old"));
    sh(buildSwapVolumesScript(root, folder(), "T1"));
    expect(names()).toEqual(["gvfx-objectstore", "gvfx-objectstore.before-restore-T1", "gvfx-postgres"]);
    expect(sh(buildUndoSwapScript(root, "U1"))).toMatchObject({
      status: 1,
      complaint: expect.stringMatching(/T1.*gvfx-postgres/),
    });
    sh("rm -rf gvfx-objectstore");
    expect(sh(buildDiscardOldDataScript(root))).toMatchObject({
      status: 1,
      complaint: expect.stringContaining("gvfx-objectstore.before-restore-T1"),
    });
    expect(existsSync(join(root, "gvfx-objectstore.before-restore-T1/old"))).toBe(true);
  });

  test("discarding old data removes restore folders and pre-restore volumes, but not the live volumes or unrelated folders", () => {
    put("gvfx-restore-mine/photo");
    put("gvfx-postgres.before-restore-T0/old");
    expect(sh(buildDiscardOldDataScript(root)).status).toBe(0);
    expect(names()).toEqual(["gvfx-objectstore", "gvfx-postgres", "gvfx-restore-mine"]);
  });
});
