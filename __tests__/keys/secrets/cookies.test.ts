/** Every command that stores TradingView's cookies converts or refuses them. The store is a double of Vault. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { secretsCommand } from "../../../scripts/keys/secrets/command";
import { convertCookiesFileToJson, findStoredCookiesProblem } from "../../../scripts/keys/secrets/cookies";
import { SecretValueSource } from "../../../scripts/keys/secrets/value-source";
import { JOBS } from "../../../contracts/services";
import { parsed } from "../../command/support/parsed";
import { problem } from "../../command/support/problem";
import { environment } from "../../jobs/support/example-environment";
import { useConsulDouble } from "../../procedure/support/consul-variables";
import { EXPIRED_LOGIN, extensionExport, FUTURE, LOGIN } from "./support/cookie-exports";
import { JobsDouble } from "./support/jobs-double";
import { KeyValueDouble } from "./support/vault-double";

const FIELD = "TRADINGVIEW_COOKIES";
const withConsul = useConsulDouble();

/** Runs `gvfx secrets` with `text` as its input file, and returns all output. */
async function gvfxSecrets(vault: KeyValueDouble, args: string, text = ""): Promise<string> {
  const lines: string[] = [];
  const write = (line: string): void => void lines.push(line);
  const command = secretsCommand(() => environment, {
    variables: withConsul(),
    write,
    logError: write,
    store: () => vault.store,
    restarter: () => new JobsDouble({ [JOBS.api]: 2, [JOBS.worker]: 1 }),
    prompt: undefined,
    readFile: () => (args.includes("--dotenv") ? `${FIELD}='${text.replaceAll("\n", "")}'\n` : text),
  });
  await parsed(command, args.split(" "), write).finally(() => (process.exitCode = undefined));
  expect(lines.join("\n")).not.toContain(LOGIN);
  return lines.join("\n");
}

test.each([`put ${FIELD} --file f`, "init --dotenv f", `rotate ${FIELD} --file f`, `rotate ${FIELD} --dotenv f`])(
  "`secrets %s` refuses cookies whose login has expired, and converts a browser extension's cookie export before storing it",
  async (args) => {
    const vault = new KeyValueDouble();
    if (args.startsWith("rotate")) await gvfxSecrets(vault, `put ${FIELD} --file f`, "[]");
    const writes = vault.writes.length;
    expect(await gvfxSecrets(vault, args, EXPIRED_LOGIN)).toContain("Fix: log in");
    expect(vault.writes).toHaveLength(writes);
    await gvfxSecrets(vault, args, extensionExport());
    expect(JSON.parse(vault.field(FIELD)!)[0]).toMatchObject({ sameSite: "None", expires: FUTURE + 0.25 });
  },
);

test.each<[string, string[] | undefined]>([
  [`sessionid=${LOGIN}; theme=dark`, undefined],
  [extensionExport().slice(0, -20), undefined],
  [JSON.stringify({ version: 2, data: LOGIN }), undefined],
  ["# Netscape HTTP Cookie File\n", undefined],
  [`.tradingview.com\tTRUE\t/\tTRUE\t0\tsessionid\tcut\n${LOGIN}\n`, ["line 2: not a cookie"]],
  [extensionExport({ value: `${LOGIN};`, sameSite: "sometimes" }), ["cookie 2: invalid value, sameSite"]],
  [extensionExport({ session: false, expirationDate: "01/02/2100" }), ["cookie 2: invalid expirationDate"]],
  [extensionExport({ domain: undefined }), ["cookie 2: no domain"]],
  [extensionExport({ value: "a".repeat(4096) }), ["cookie 2: longer than 4096 bytes"]],
])("an invalid cookies file is refused with an error that shows no cookie value (case %#)", (text, problems) => {
  expect(() => convertCookiesFileToJson(text)).toThrow(problem("cookies-invalid", problems ? { problems } : {}));
  expect(() => convertCookiesFileToJson(text)).not.toThrow(LOGIN);
});

test("secrets check reports a browser's cookie export that was stored without conversion, until secrets rotate replaces it", async () => {
  const vault = new KeyValueDouble();
  vault.paths.set("app/trading", { fields: { [FIELD]: extensionExport() }, version: 1 });
  const fix = `rotate ${FIELD} --file FILE`;
  expect(await gvfxSecrets(vault, "check")).toContain(fix);
  expect(JSON.parse(await gvfxSecrets(vault, "check --json"))).toHaveProperty("cookiesProblem");
  await gvfxSecrets(vault, fix, extensionExport());
  expect(await gvfxSecrets(vault, "check")).not.toContain(fix);
});

test("stored cookies are reported as a problem once their login cookie has expired", () => {
  const stored = convertCookiesFileToJson(extensionExport());
  expect(findStoredCookiesProblem(stored, (FUTURE - 1) * 1000)).toBeUndefined();
  expect(findStoredCookiesProblem(stored, (FUTURE + 1) * 1000)).toContain("expired");
});

test.each([
  [join(__dirname, "missing.env"), "ENOENT"],
  [tmpdir(), "EISDIR"],
])("an unreadable input file is refused with its path and error code (case %#)", (path, code) => {
  expect(() => new SecretValueSource({}, {}).readText(path)).toThrow(problem("file-unreadable", { path, code }));
});
