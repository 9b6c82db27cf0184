/** Extracts the platform's secrets from a .env file. */
import { type Secret, type SecretDeclarations, buildSecretCatalog } from "../../../contracts/secrets";
import type { DotenvAssignment, ParsedDotenvFile } from "../../systems/dotenv";

/**
 * Extracts the app's secrets and the operator-supplied secrets from a .env file. API_TOKEN is included, so that
 * existing API clients keep working. Database and object store passwords are skipped: they are for the legacy servers.
 * @param file the file's name, for messages
 * @param say receives warnings about skipped lines and repeated keys
 * @throws Error for a value that dotenv parsers would read differently
 */
export function extractSecrets(
  { assignments, unparsedLines: strays }: ParsedDotenvFile,
  file: string,
  say: (line: string) => void,
  env: SecretDeclarations = {},
): ReadonlyMap<string, string> {
  const ours = assignments.filter(({ key }) =>
    buildSecretCatalog(env).some((secret) => secret.field === key && isImportableFromDotenv(secret)),
  );
  const taken = new Map(ours.map(({ key, value }) => [key, value] as const));
  for (const [key, value] of taken) if (value.trim() === "") taken.delete(key);
  const named = (unsound: (one: DotenvAssignment) => boolean): string[] => [
    ...new Set(ours.filter((one) => taken.has(one.key) && unsound(one)).map(({ key }) => key)),
  ];
  const instead = (field: string): string => `or omit it here and run: gvfx secrets put ${field} --file -`;
  const foreign = named(({ written }) => SUSPICIOUS_CHARACTERS.test(written));
  if (foreign.length > 0)
    throw new Error(
      `${foreign.join(", ")} in ${file}: the value contains a character that is unlikely in a secret: ` +
        `an undecodable one (the file is neither UTF-8 nor UTF-16), an invisible one, or a typographic quote; nothing was done. ` +
        `Save the file as UTF-8 and retype the value, ${instead(foreign[0])}`,
    );
  const doubtful = named(({ written }) => !isUnambiguousValue(written));
  if (doubtful.length > 0)
    throw new Error(
      `${doubtful.join(", ")} in ${file}: ` +
        `dotenv parsers disagree on a value with a space, #, $, a quote or a backslash, ` +
        `and a wrong value would go unnoticed; nothing was done. ` +
        `Put the value in single quotes, ${instead(doubtful[0])}`,
    );
  const cut = named(({ lines: [, last] }) => strays.includes(last + 1));
  if (cut.length > 0)
    throw new Error(
      `${cut.join(", ")} in ${file}: the line below has no KEY=, so it may be the rest of the value, ` +
        `and a truncated secret would go unnoticed; nothing was done. ` +
        `Put the value on one line, or comment out the other line, ${instead(cut[0])}`,
    );
  if (strays.length > 0)
    say(`skipped in ${file} (not KEY=value): line${strays.length === 1 ? "" : "s"} ${strays.join(", ")}`);
  for (const key of new Set(ours.map((one) => one.key))) {
    const all = ours.filter((one) => one.key === key);
    if (new Set(all.map(({ value }) => value)).size > 1)
      say(
        `${key} is set ${all.length} times in ${file}, in lines ${all.map(({ lines: [line] }) => line).join(", ")}; the last one is used`,
      );
  }
  return taken;
}

/**
 * Checks that a secret is really absent from a .env file before a new value is generated.
 * @throws Error if a similarly spelled key or an unparsable line may hold it
 */
export function requireSecretAbsentFromDotenv(
  { assignments, unparsedLines: strays }: ParsedDotenvFile,
  file: string,
  field: string,
): void {
  const plain = (key: string): string => key.replace(/[^a-z0-9]/gi, "").toUpperCase();
  const other = assignments.find(({ key }) => key !== field && plain(key) === plain(field));
  const where = other
    ? `line ${other.lines[0]} sets ${other.key}`
    : strays.length > 0
      ? `line ${strays.join(", ")} cannot be read`
      : undefined;
  if (where === undefined) return;
  throw new Error(
    `${field} is not in ${file}, but ${where}: that line may be a mistyped assignment of this secret. A new value would then be generated, ` +
      `and clients that use the old value would be rejected; ` +
      `nothing was done.\nFix: write ${field}=VALUE there, or put # before the line if it is something else`,
  );
}

export function isImportableFromDotenv({ origin, path }: Secret): boolean {
  return origin === "operator" || (origin === "generated" && path.startsWith("app/"));
}

/** Matches characters that a wrong encoding, a web page or a word processor introduces into a value. */
const SUSPICIOUS_CHARACTERS = /[\uFFFD\u201C\u201D\u2018\u2019\p{Cf}]|(?! )\p{Zs}/u;

/**
 * Returns whether a shell, Bun, systemd and Node all parse a raw value identically: none may see a comment, a variable
 * or an escape in it.
 */
function isUnambiguousValue(value: string): boolean {
  return /^(?:[^\s#$'"`\\]*|'[^'\\\n]*'|"[^"$`\\\n]*")$/.test(value);
}
