import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadEnvironment } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";
import { previewCommand } from "../../../scripts/deploy/preview/command";
import { STACK_IDS } from "../../../synth";
import { parsed } from "../../command/parsed";
import { expectTranscript } from "../../command/transcript";
import { expectRefused } from "../../environments/refused";
import { environment } from "../../jobs/worked-example";

const home = process.cwd();
let folder: string;
let written: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-preview-"));
  process.chdir(folder);
  written = "";
});

afterEach(() => {
  process.exitCode = undefined;
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

/** On a machine without programs and credentials. */
const preview = async (of: () => Environment): Promise<string> => {
  let complained = "";
  const io = { variables: { PATH: folder }, write: (text: string) => void (written += text), look: {} };
  await parsed(previewCommand(of, io), [], (text) => void (complained += text));
  return complained;
};

test("synthesizes, prints, writes the page and ends with what to do next", async () => {
  const unpinned = { ...environment, images: { ...environment.images, lockFile: "images.lock.json" } };
  const complained = await preview(() => unpinned);
  for (const id of STACK_IDS) expect(existsSync(join("cdktf.out", "stacks", id, "cdk.tf.json"))).toBe(true);
  expect(readFileSync(join("dist", "preview", "index.html"), "utf8")).toContain("<h1>production</h1>");
  expectTranscript("preview", [], { written, complained, status: process.exitCode });
});

test("a wrong environment prints its errors and writes nothing", async () => {
  await expectRefused("no such environment", () => loadEnvironment("nowhere"));
  expect(readdirSync(".")).toEqual([]);
});
