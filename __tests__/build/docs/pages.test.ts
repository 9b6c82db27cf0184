import { readFileSync } from "node:fs";
import { join } from "node:path";
import { docsCommand, generateDocsPages } from "../../../lab/docs/command";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { environment } from "../../jobs/support/example-environment";
import { createProgram } from "../../../scripts/registry";

const root = join(__dirname, "..", "..", "..");
const read = (file: string) => readFileSync(join(root, file), "utf8");

test("generated pages are up to date, and a stale one is reported", async () => {
  const pages = await generateDocsPages(createProgram(() => environment));
  for (const { file, text } of pages) expect(read(file)).toBe(text);
  const errorLines: string[] = [];
  const logError = (text: string): void => void errorLines.push(text);
  const check = docsCommand(async () => [...pages, { file: "docs/new.md", text: "# New\n" }], { logError });
  await parsed(check, ["--check"], logError);
  const status = process.exitCode;
  process.exitCode = undefined;
  expectTranscript("docs", ["--check"], { written: "", errorOutput: errorLines.join("\n"), status });
});
