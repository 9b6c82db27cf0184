import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { production } from "../../../environments/example";
import { parseEnvironment } from "../../../environments/parse";
import { loadEnvironment } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";
import { previewCommand } from "../../../scripts/deploy/preview/command";
import { STACK_IDS } from "../../../synth";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { colocated } from "../../environments/support/colocated";
import { LONG_NAMES } from "./support/platform";
import { expectRefused } from "../../environments/support/refused";
import { environment } from "../../jobs/support/example-environment";
import { production as shippedProduction } from "../../../environments/load";
import { isUneditedExample } from "../../environments/support/unedited-example";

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

/** Runs `gvfx preview` as on a machine without programs or credentials. */
const preview = async (of: () => Environment, args: readonly string[] = []): Promise<string> => {
  let errorOutput = "";
  const io = { variables: { PATH: folder }, write: (text: string) => void (written += text), terminal: {} };
  await parsed(previewCommand(of, io), args, (text) => void (errorOutput += text));
  return errorOutput;
};

(isUneditedExample() ? test : test.skip)("the README shows the start of what npm start prints", async () => {
  const readme = readFileSync(join(__dirname, "../../../README.md"), "utf8");
  await preview(() => parseEnvironment("production", shippedProduction));
  expect(readme).toContain(["```text", ...written.split("\n").slice(0, 4), "..."].join("\n"));
});

test("gvfx preview synthesizes the stacks, writes the HTML page, and prints a summary that ends with the next command", async () => {
  const unpinned = { ...environment, images: { ...environment.images, lockFile: "images.lock.json" } };
  const errorOutput = await preview(() => unpinned);
  for (const id of STACK_IDS) expect(existsSync(join("cdktf.out", "stacks", id, "cdk.tf.json"))).toBe(true);
  expect(readFileSync(join("dist", "preview", "index.html"), "utf8")).toContain("<h1>production</h1>");
  expectTranscript("preview", [], { written, errorOutput, status: process.exitCode });
});

test.each([
  ["the example", production],
  ["long names", LONG_NAMES],
  ["existing machines without Vault", colocated],
])("the preview for %s fits on one screen, and ends with the next command", async (_, input) => {
  expect(await preview(() => parseEnvironment("production", input))).toBe("");
  const lines = written.trimEnd().split("\n");
  // npm prints four lines before them.
  expect(lines.length).toBeLessThanOrEqual(20);
  expect(lines.filter((line) => line.length > 100)).toEqual([]);
  expect(lines.at(-2)).toBe("Next: npm run gvfx -- init");
});

test("--all prints the details; in an environment without Vault, neither the details nor the page mention Vault", async () => {
  await preview(() => parseEnvironment("production", colocated), ["--all"]);
  const page = readFileSync(join("dist", "preview", "index.html"), "utf8");
  for (const shown of [written, page]) {
    expect(shown).toContain("secrets/app/trading");
    // The guardrails' texts are the same for every environment.
    expect(shown.replace(/<ul class="rules">[^]*?<\/ul>/, "")).not.toMatch(/vault/i);
  }
  expect(written.match(/existing\s+Consul\s+server/g)).toHaveLength(3);
  expect(page).toContain("3 servers on the nodes");
});

test("an invalid environment prints its errors and writes nothing", async () => {
  await expectRefused("no such environment", () => loadEnvironment("nowhere"));
  expect(readdirSync(".")).toEqual([]);
});
