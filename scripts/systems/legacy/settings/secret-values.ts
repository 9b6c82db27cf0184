/** Recognizes values that may be secrets. It errs on the side of withholding a harmless one. */
import { SECRETS } from "../../../../contracts/secrets";

const SECRET_NAME = /(^|_)(KEY|TOKEN|SECRET|PASSWORD|PASSWD|PASS|CREDENTIALS?|COOKIES?|SESSION|AUTH|WEBHOOK|DSN)(_|$)/i;

const SECRET_SHAPES: readonly RegExp[] = [
  // Matches a URL with credentials, a query or a fragment, and `user:password@` without a scheme.
  /:\/\/\S*[@?#;]|\S:\S*@/,
  // Matches a URL whose path is itself the credential, such as a webhook.
  /:\/\/\S*\/(\w*hooks?|tokens?|keys?|secrets?|private)\/\S/i,
  // Matches the prefixes of well-known token formats, such as GitHub's and Vault's.
  /(^|[^a-z0-9])([sr]k[-_]|gh[opsur]_|github_pat_|glpat-|xox[a-z]-|hf_|hvs\.|tskey-|AKIA|AIza|eyJ|Bearer\s|-----BEGIN)/,
  /(key|token|secret|password|session\w*)\s*[=:]/i,
  // Matches a UUID, the format of Consul and Nomad tokens.
  /[0-9a-f]{8}(-[0-9a-f]{4}){3}-/i,
];

/**
 * Minimum length of a secret to search for inside other values. A shorter one, such as "1", would match unrelated
 * values.
 */
const MIN_SEARCHED_SECRET_LENGTH = 6;

function isSecretKey(key: string): boolean {
  return SECRETS.some(({ field }) => field === key) || SECRET_NAME.test(key);
}

/**
 * Whether a variable's name or value suggests a secret.
 * @param siblings the env files' other variables, whose secrets a shell may have expanded into `value`
 */
export function looksSecret(key: string, value: string, siblings: Readonly<Record<string, string>>): boolean {
  return (
    isSecretKey(key) ||
    SECRET_SHAPES.some((shape) => shape.test(value)) ||
    hasRandomText(value) ||
    Object.entries(siblings).some(
      ([name, secret]) => isSecretKey(name) && secret.length >= MIN_SEARCHED_SECRET_LENGTH && value.includes(secret),
    )
  );
}

/**
 * Whether a value contains a long hexadecimal, base32, base64 or base64url run. Model names such as
 * "claude-3-5-sonnet-20241022" do not match.
 */
function hasRandomText(value: string): boolean {
  const hasRun = (run: RegExp, ...classes: readonly RegExp[]): boolean =>
    (value.match(run) ?? []).some((text) => classes.every((characters) => characters.test(text)));
  return (
    hasRun(/[a-z0-9]{24,}/gi) ||
    hasRun(/[a-z0-9]{12,}/gi, /[a-z]/i, /\d/) ||
    hasRun(/[\w+/=-]{20,}/g, /[a-z]/, /[A-Z]/, /\d/)
  );
}
