import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { replaceFile } from "../../scripts/systems/replace-file";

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
