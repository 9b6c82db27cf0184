/**
 * Redacts secrets that Terraform does not mark as sensitive, recognizing them by field name or format. Has no side
 * effects.
 */
import { SECRET_KEYS, SECRET_PATTERNS } from "../../../constructs/guardrails/secrets";

const HIDDEN = "(secret)";
/**
 * Pattern for field names that indicate a secret in any program, such as PGPASSWORD, VaultToken or a registry's
 * "password".
 */
const NAME = String.raw`[\w-]*(?:PASSWORD|PASSPHRASE|SECRET|TOKEN|API_?KEY|PRIVATE_?KEY)`;
const NAMES = [...SECRET_KEYS, NAME].join("|");
const WHOLE_NAME = new RegExp(`^(?:${NAMES})$`, "i");

/**
 * Matches a secret in `KEY=value`, `"key": "value"` or `--key value`. Quotes may be escaped, as in nested JSON.
 * Template references (`{{`, `${`) do not match.
 */
const ASSIGNED = new RegExp(
  String.raw`((?<![\w-])(?:${NAMES})(?:\s*=\s*|\\*["']\s*[:=]\s*|(?<=--[\w-]+)\s+))(?!=|\{\{|\$\{)(?:(\\*["']).*?(?<!\\)\2|[^\s,;&"'\\]+)`,
  "gis",
);
const PRIVATE_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/gs;
const IN_AN_ADDRESS = /(:\/\/)[^\s/@"'\\]*:[^\s/@"'\\]*@/g;

/**
 * Returns whether a field with this name holds a secret. Only plain identifiers match, not paths, sentences or file
 * names.
 */
export function isSecretName(name: string): boolean {
  return /^\w+$/.test(name) && WHOLE_NAME.test(name);
}

/** Replaces each recognized secret in the text with "(secret)". */
export function withoutSecrets(text: string): string {
  const named = text
    .replace(PRIVATE_KEY, HIDDEN)
    .replace(IN_AN_ADDRESS, `$1${HIDDEN}@`)
    .replace(ASSIGNED, `$1${HIDDEN}`);
  return SECRET_PATTERNS.reduce((rest, [, pattern]) => rest.replace(new RegExp(pattern, "g"), HIDDEN), named);
}
