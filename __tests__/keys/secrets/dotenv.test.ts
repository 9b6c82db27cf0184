/** .env files as people save them: every secret in them is either imported or reported. */
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readText } from "../../../contracts/text-file";
import { secretsCommand } from "../../../scripts/keys/secrets/command";
import { parseDotenv } from "../../../scripts/systems/dotenv";
import { environment } from "../../jobs/support/example-environment";
import { KeyValueDouble } from "./support/vault-double";

const folder = mkdtempSync(join(tmpdir(), "dotenv-"));
const file = join(folder, ".env");
afterAll(() => rmSync(folder, { recursive: true }));
afterEach(() => {
  process.exitCode = undefined;
});

/**
 * Runs init with a real file, so that decoding is tested too.
 * @param scene the transcript scene that the output must match
 */
async function init(content: string | Buffer, scene?: string) {
  const vault = new KeyValueDouble();
  const [written, errorOutput]: string[][] = [[], []];
  writeFileSync(file, content);
  await parsed(
    secretsCommand(() => environment, {
      variables: {},
      write: () => written.push("‹as gvfx secrets check›"),
      logError: (text) => errorOutput.push(text),
      store: () => vault.store,
      prompt: undefined,
    }),
    ["init", "--dotenv", file],
    (text) => void errorOutput.push(text),
  );
  const said = { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status: process.exitCode };
  if (scene) expectTranscript("secrets init", ["--dotenv", file], said, [[folder, "‹folder›"]], scene);
  return {
    strays: parseDotenv(readText(file)).unparsedLines,
    token: vault.field("API_TOKEN"),
    key: vault.field("BINGX_API_KEY"),
    writes: vault.writes.length,
  };
}

const TEXT = "API_TOKEN=legacy-token-1\r\nBINGX_API_KEY=bingx-1\r\n";
const bigEndian = (text: string): Buffer => Buffer.from(text, "utf16le").swap16();

test.each<[string, string | Buffer]>([
  ["with a byte-order mark", `\uFEFF${TEXT}`],
  ["in UTF-16, as PowerShell's > writes it", Buffer.from(`\uFEFF${TEXT}`, "utf16le")],
  ["in UTF-16 of the other order", bigEndian(`\uFEFF${TEXT}`)],
  ["with line ends of an old Mac", TEXT.replaceAll("\r\n", "\r")],
  ["without a last line end", TEXT.trimEnd()],
  ["with export, blanks and quotes", "  export API_TOKEN = 'legacy-token-1'\n\tBINGX_API_KEY=\"bingx-1\"  \n"],
  [
    "with a key of several lines between",
    'API_TOKEN=legacy-token-1\nPEM="-----BEGIN KEY-----\nAPIw==\n-----END KEY-----"\nBINGX_API_KEY=bingx-1\n',
  ],
  ["as YAML has it", "API_TOKEN: legacy-token-1\nBINGX_API_KEY : 'bingx-1'\n"],
  ["in sections", "[api]\nAPI_TOKEN=legacy-token-1\n[exchange]\nBINGX_API_KEY=bingx-1\n"],
  ["with comments behind values", 'API_TOKEN=legacy-token-1 # of the browsers\nBINGX_API_KEY="bingx-1"\t#\n'],
  [
    "with a key that is still to be filled in",
    "API_TOKEN=legacy-token-1\nBINGX_API_KEY=bingx-1\nALERT_TOKEN=  # later\napp:\n",
  ],
  ["with lines of blanks", "API_TOKEN=legacy-token-1\n  \t\n \nBINGX_API_KEY=bingx-1\n"],
  ["with a forgotten quote in another's value", 'PORT="8787\nAPI_TOKEN=legacy-token-1\nBINGX_API_KEY="bingx-1"\n'],
])("secrets init imports secrets from a .env file %s", async (_what, content) => {
  expect(await init(content)).toMatchObject({ token: "legacy-token-1", key: "bingx-1", strays: [] });
});

test.each(["exchange account", "- PORT: 8787", "two words=x"])(
  "a malformed line is reported only by its number, and affects no other line: %s",
  async (stray) => {
    const content = `${stray}\n\nBINGX_API_KEY=bingx-1\n\n${stray}\nAPI_TOKEN=legacy-token-1\n`;
    expect(await init(content, "lines that are none")).toMatchObject({ token: "legacy-token-1", key: "bingx-1" });
  },
);

test.each<[string, string | Buffer]>([
  ["a value that continues on the next line", "API_TOKEN=legacy-\ntoken-1\n"],
  ["a value in a word processor's quotes", "API_TOKEN=\u201Clegacy-token-1\u201D\n"],
  ["a value with an invisible character of a web page", "API_TOKEN=legacy-\u200Btoken-1\n"],
  ["a value that a shell has, and others take for a comment", "API_TOKEN=#legacy\n"],
  ["a value in a code page that nothing names", Buffer.from("API_TOKEN=l\u00e9gacy\n", "latin1")],
  // No token is generated if the malformed line may contain it.
  ["a line that cannot be read", "the token: is legacy-token-1\nBINGX_API_KEY=bingx-1\n"],
  ["another spelling", "BINGX_API_KEY=bingx-1\nApi-Token=legacy-token-1\n"],
])("secrets init --dotenv refuses a file with %s, and writes nothing", async (scene, content) => {
  expect(await init(content, scene)).toMatchObject({ writes: 0 });
});

test("reports the secrets imported from the file, and generates a missing token", async () => {
  expect((await init("BINGX_API_KEY=bingx-1\n", "a file that lacks the token")).token).toMatch(/^\w{20,}/);
});

test("if a .env file assigns a variable twice, the last value is imported and the duplicate is reported", async () => {
  expect((await init("API_TOKEN=one\nAPI_TOKEN=other\n", "a value that is set twice")).token).toBe("other");
});
