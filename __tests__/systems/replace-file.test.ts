import { execFileSync } from "node:child_process";
import {
  chmodSync,
  closeSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { replaceFile, replaceFileWith } from "../../scripts/systems/replace-file";
import { buildProgram, runWithSmallFileLimit } from "../support/child-program";

let folder: string;
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), "gvfx-replace-"))));
afterEach(() => rmSync(folder, { recursive: true }));

test("a reader that opened the file before it was replaced still reads the complete old content", () => {
  const file = join(folder, "new", "ca.pem");
  replaceFile(file, "old");
  const reader = openSync(file, "r");
  replaceFile(file, "newer");
  expect([readFileSync(reader, "utf8"), readFileSync(file, "utf8")]).toEqual(["old", "newer"]);
  closeSync(reader);
});

test("a secret file gets mode 0600, even if the old file and a leftover temporary file were world-readable", () => {
  const file = join(folder, "id");
  for (const path of [file, `${file}.${process.pid}.tmp`]) writeFileSync(path, "old", { mode: 0o644 });
  replaceFile(file, "key", { secret: true });
  expect([statSync(file).mode & 0o777, readdirSync(folder)]).toEqual([0o600, ["id"]]);
});

test("a failed write leaves no temporary file", () => {
  mkdirSync(join(folder, "taken"));
  expect(() => replaceFile(join(folder, "taken"), "text")).toThrow(/EISDIR/);
  expect(readdirSync(folder)).toEqual(["taken"]);
});

test("a write that is cut short is an error that names the file, and leaves the old content", () => {
  const file = join(folder, "plan.json");
  writeFileSync(file, "old");
  const program = buildProgram(
    folder,
    `import { replaceFile } from "./scripts/systems/replace-file";
    try { replaceFile(process.argv[2], "n".repeat(5000)); } catch (error) { console.log(error.code, error.message); }`,
  );
  expect(runWithSmallFileLimit(program, file)).toContain(`EFBIG ${file}`);
  expect([readFileSync(file, "utf8"), readdirSync(folder)]).toEqual(["old", ["plan.json", "program.cjs"]]);
});

test("a symlink stays, also before its target exists, and the target keeps its mode", () => {
  const [link, target] = [join(folder, "link"), join(folder, "target")];
  symlinkSync("target", link);
  replaceFile(link, "old");
  chmodSync(target, 0o440);
  replaceFile(link, "new");
  expect([lstatSync(link).isSymbolicLink(), readFileSync(target, "utf8"), statSync(target).mode & 0o777]).toEqual([
    true,
    "new",
    0o440,
  ]);
});

test("a pipe is written to, not replaced", () => {
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const reader = openSync(pipe, "r+");
  replaceFile(pipe, "text");
  expect([statSync(pipe).isFIFO(), readSync(reader, Buffer.alloc(9))]).toEqual([true, 4]);
  closeSync(reader);
});

test("an exclusive write creates a file, and never replaces one", () => {
  const file = join(folder, "production.ts");
  replaceFile(file, "first", { exclusive: true });
  expect(() => replaceFile(file, "second", { exclusive: true })).toThrow("EEXIST");
  expect([readFileSync(file, "utf8"), readdirSync(folder)]).toEqual(["first", ["production.ts"]]);
});

test("a stream that fails halfway leaves the old content", async () => {
  const file = join(folder, "export.zip");
  await replaceFileWith(file, async (temporary) => writeFileSync(temporary, "old"));
  const failing = async (temporary: string) => {
    writeFileSync(temporary, "ha");
    throw new Error("lost");
  };
  await expect(replaceFileWith(file, failing)).rejects.toThrow("lost");
  expect([readFileSync(file, "utf8"), readdirSync(folder)]).toEqual(["old", ["export.zip"]]);
});
