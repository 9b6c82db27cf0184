/**
 * Redacts secrets that Terraform does not mark as sensitive, recognizing them by field name or format. Has no side
 * effects.
 */
import { SECRET_KEYS, SECRET_PATTERNS } from "../../../constructs/guardrails/secrets";
import { concealUrlsWithCredentials } from "../../../contracts/url-credentials";

export const REDACTED_SECRET_PLACEHOLDER = "(secret)";
/**
 * Pattern for field names that indicate a secret in any program, such as PGPASSWORD, VaultTokenMetadata or a registry's
 * "password".
 */
const GENERIC_SECRET_NAME = String.raw`[\w-]*(?:PASSWORD|PASSPHRASE|SECRET|TOKEN|API_?KEY|PRIVATE_?KEY)`;
const SECRET_NAME_ALTERNATIVES = [...SECRET_KEYS, GENERIC_SECRET_NAME].join("|");
const EXACT_SECRET_NAME = new RegExp(`^(?:${SECRET_NAME_ALTERNATIVES})$`, "i");

/**
 * Matches a secret in `KEY=value`, `"key": "value"` or `--key value`. Quotes may be escaped, as in nested JSON.
 * Template references (`{{`, `${`) do not match.
 */
const SECRET_ASSIGNMENT = new RegExp(
  String.raw`((?<![\w-])(?:${SECRET_NAME_ALTERNATIVES})(?:\s*=\s*|\\*["']\s*[:=]\s*|(?<=--[\w-]+)\s+))(?!=|\{\{|\$\{)(?:(\\*["']).*?(?<!\\)\2|[^\s,;&"'\\]+)`,
  "gis",
);
const PRIVATE_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/gs;
const URL_CREDENTIALS = /(:\/\/)[^\s/@"'\\]*:[^\s/@"'\\]*@/g;

/**
 * Returns whether a field with this name holds a secret. Only plain identifiers match, not paths, sentences or file
 * names.
 */
export function isSecretName(name: string): boolean {
  return /^\w+$/.test(name) && EXACT_SECRET_NAME.test(name);
}

/** Replaces each recognized secret in the text with "(secret)". */
export function redactRecognizedSecrets(text: string): string {
  const named = text
    .replace(PRIVATE_KEY, REDACTED_SECRET_PLACEHOLDER)
    .replace(URL_CREDENTIALS, `$1${REDACTED_SECRET_PLACEHOLDER}@`)
    .replace(SECRET_ASSIGNMENT, `$1${REDACTED_SECRET_PLACEHOLDER}`);
  const shaped = SECRET_PATTERNS.reduce(
    (rest, [, pattern]) => rest.replace(new RegExp(pattern, "g"), REDACTED_SECRET_PLACEHOLDER),
    named,
  );
  return concealUrlsWithCredentials(shaped, REDACTED_SECRET_PLACEHOLDER);
}
