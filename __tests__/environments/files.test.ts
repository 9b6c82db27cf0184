/** The environment's own files, as editors and PowerShell save them. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { INITIAL_KEY_ROTATION_STATE } from "../../contracts/rotation";
import { readCaFile, readEnvironmentImageLock, readKeyRotationFile } from "../../environments/files";
import images from "../../images.lock.json";
import { problem } from "../command/support/problem";
import { environment } from "../jobs/support/example-environment";

const folder = mkdtempSync(join(tmpdir(), "gvfx-files-"));
afterAll(() => rmSync(folder, { recursive: true }));

const PEM = "-----BEGIN CERTIFICATE-----\nAPIw+/==\n-----END CERTIFICATE-----\n";
const file = (name: string) => join(folder, name);
const env = {
  ...environment,
  images: { ...environment.images, lockFile: file("images") },
  nomad: { ...environment.nomad, rotationFile: file("rotation"), caFile: file("authority") },
};
const saved = (how: (text: string) => string | Buffer) => {
  writeFileSync(file("images"), how(`${JSON.stringify(images, null, 2)}\n`));
  writeFileSync(file("rotation"), how(`${JSON.stringify(INITIAL_KEY_ROTATION_STATE, null, 2)}\n`));
  writeFileSync(file("authority"), how(PEM + PEM));
  return [readEnvironmentImageLock(env), readKeyRotationFile(env), readCaFile(env)];
};

test.each<[string, (text: string) => string | Buffer]>([
  ["with a byte-order mark", (text) => `\uFEFF${text}`],
  ["in UTF-16, as PowerShell's > writes it", (text) => Buffer.from(`\uFEFF${text}`, "utf16le")],
  ["with Windows' line ends", (text) => text.replaceAll("\n", "\r\n")],
  ["without a last line end", (text) => text.trimEnd()],
  ["with blanks at the ends of lines", (text) => text.replaceAll("\n", " \n")],
])("the image lock file, the rotation file and the CA file are read the same when saved %s", (_how, how) => {
  expect(saved(how)).toEqual(saved((text) => text));
  expect(readCaFile(env)).toBe(PEM + PEM);
});

test("an image lock file that is not valid JSON is refused with an error that names the file", () => {
  writeFileSync(file("images"), "<<<<<<< HEAD\n{}");
  expect(() => readEnvironmentImageLock(env)).toThrow(problem("no-json", { file: file("images") }));
});
