/** `--dotenv` and the data move read the same values. The legacy host is a local shell. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readText } from "../../contracts/text-file";
import { replaceEnvValues, restoreEnvFileVariables } from "../../migration/data-move/env-file";
import { dotenvVariables, parseDotenv } from "../../scripts/systems/dotenv";
import { buildLegacyProcessSettings, createLegacyHostClient } from "../../migration/systems/legacy-host";
import { environment } from "../jobs/support/example-environment";

const checkout = mkdtempSync(join(tmpdir(), "gvfx-dotenv-"));
const file = join(checkout, ".env");
const host = createLegacyHostClient({ ...buildLegacyProcessSettings(environment), checkout }, async (input) =>
  execFileSync("sh", { input, encoding: "utf8" }).split("\n"),
);
afterAll(() => rmSync(checkout, { recursive: true }));

const TEXT = String.raw`FIRST=1
PAIRS="BTC-USDT","ETH-USDT" # it's two
MIXED=BTC-USDT,"ETH-USDT"
MODEL="""small"""
CONVEX_URL = http://127.0.0.1:3210
JSON="{\"a\": \"b # c\"}"
export NAME='l'\''à'
`;
const VALUES = {
  FIRST: "1",
  PAIRS: "BTC-USDT,ETH-USDT",
  MIXED: "BTC-USDT,ETH-USDT",
  MODEL: "small",
  CONVEX_URL: "http://127.0.0.1:3210",
  JSON: '{"a": "b # c"}',
  NAME: "l'à",
};

test.each<[string, string | Buffer]>([
  ["UTF-8", TEXT],
  ["a BOM and CRLF", `\uFEFF${TEXT.replaceAll("\n", "\r\n")}`],
  ["CR", TEXT.replaceAll("\n", "\r")],
  ["UTF-16LE", Buffer.from(`\uFEFF${TEXT}`, "utf16le")],
  ["UTF-16BE", Buffer.from(`\uFEFF${TEXT}`, "utf16le").swap16()],
])(
  "an env file encoded with %s is parsed correctly, and its values can be changed and then restored byte for byte",
  async (_, content) => {
    writeFileSync(file, content);
    expect(dotenvVariables(parseDotenv(readText(file)))).toEqual(VALUES);
    expect(await host.envValues(".env", Object.keys(VALUES))).toEqual(VALUES);

    const { text } = (await host.readFile(".env"))!;
    const changes = { FIRST: "a'b $c", CONVEX_URL: "http://new" };
    const changed = replaceEnvValues(text, changes);
    writeFileSync(file, changed, "latin1");
    expect(await host.envValues(".env", Object.keys(VALUES))).toEqual({ ...VALUES, ...changes });
    expect(restoreEnvFileVariables(changed, text, Object.keys(changes))).toBe(text);
  },
);

test("a multi-line env value is replaced completely, and an unclosed quote does not swallow the following lines", () => {
  expect(replaceEnvValues('A="x\ny"\nB=1', { A: "z" })).toBe("A=z\nB=1");
  expect(dotenvVariables(parseDotenv('A="x","y\nB = "1"'))).toEqual({ A: '"x","y', B: "1" });
});
