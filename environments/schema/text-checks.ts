/**
 * Rejects strings in an environment that cdktf, Terraform, Nomad or a script would alter or misread.
 * contracts/escaping.ts handles the characters that can be escaped.
 */
import { quoteEnvFileValue } from "../../contracts/escaping";
import type { Environment } from "../schema";
import type { ValidationFinding } from "./finding";
import { formatFieldPath, isNonArrayObject, type FieldPath } from "./paths";

/** Returns why a text is refused, or undefined if it is not. */
type TextRule = (text: string) => string | undefined;

/** Nomad's size limit, both for the total of a variable's items and for one line of an env file. */
const MAX_BYTES = 65_536;
/**
 * Maximum size of an environment variable's value. It is below Nomad's limit for an env file line, to leave room for
 * the key.
 */
const MAX_VALUE_BYTES = 65_000;

/** Quotes printable ASCII, and names any other character by its code point. */
const describeText = (text: string): string =>
  /^[ -~]+$/.test(text) ? `"${text}"` : `U+${text.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0")}`;

const refuse =
  (pattern: RegExp, why: string, fix = "remove it"): TextRule =>
  (text) => {
    const [found] = pattern.exec(text) ?? [];
    return found && `has ${describeText(found)}, ${why}. Fix: ${fix}`;
  };

const ENCODE = "reword the text, or encode it, for example as base64";

const PROCESS: readonly TextRule[] = [
  refuse(/\0/, "which ends an argument or an environment variable"),
  refuse(/\p{Cs}/u, "half of a surrogate pair, which UTF-8 cannot encode", "write the whole character"),
];

/** Rejects text with a number near -1.9e289, because cdktf uses such numbers as tokens that refer to other values. */
const findNumberToken: TextRule = (text) => {
  const found = text.match(/-[\d.]+e\+?\d+/g)?.find((number) => +number > -1.95e289 && +number < -1.88e289);
  return found && `has "${found}", which cdktf reads as a reference to another value. Fix: ${ENCODE}`;
};

const TERRAFORM: readonly TextRule[] = [
  ...PROCESS,
  refuse(/\{TfToken\[|^(String|Any) Map Token Value$/, "which cdktf reads as a reference to another value", ENCODE),
  findNumberToken,
  (text) =>
    text === text.normalize("NFC")
      ? undefined
      : 'is not in Unicode form NFC, to which Terraform would convert it. Fix: append .normalize("NFC") to the string',
  // Terraform's Unicode normalizer inserts U+034F after 30 consecutive combining marks. It counts the marks inside
  // precomposed characters too, so decompose the text first.
  (text) =>
    /[\p{M}\u1160-\u11ff]{31}/u.test(text.normalize("NFKD"))
      ? "has more than 30 combining characters in a row, which Terraform would split. Fix: remove some"
      : undefined,
  refuse(/^\ufeff/, "a byte order mark, which Terraform would drop"),
  // Matches the characters that Unicode joins with the following one (Grapheme_Cluster_Break=Prepend).
  refuse(
    /[\u0600-\u0605\u06dd\u070f\u0890\u0891\u08e2\u0d4e\u{110bd}\u{110cd}\u{111c2}\u{111c3}\u{113d1}\u{1193f}\u{11941}\u{11a3a}\u{11a84}-\u{11a89}\u{11d46}\u{11f02}]/u,
    "which Terraform joins with a quote after it, so that it cannot parse the stack",
  ),
];

const ESCAPED: readonly TextRule[] = [
  ...TERRAFORM,
  refuse(
    /\r(?!\n)(?=[^]*[$%]\{)/,
    "a carriage return without a line feed, after which Terraform and Nomad misread ${ and %{",
    "end the line with \\n or \\r\\n",
  ),
  (text) =>
    Buffer.byteLength(quoteEnvFileValue(text)) > MAX_VALUE_BYTES
      ? `is longer than ${MAX_VALUE_BYTES} bytes when quoted, so Nomad could not pass it. Fix: put the text in a file of the app's image`
      : undefined,
];

const JOB_FILE: readonly TextRule[] = [
  ...TERRAFORM,
  refuse(/\{\{/, "which Nomad would evaluate as a template", "remove it; in a URL, write %7B for {"),
];

const UNESCAPED: readonly TextRule[] = [
  ...JOB_FILE,
  refuse(/[$%]\{/, "which Terraform would evaluate", "write the value itself; in a URL, write %7B for {"),
];

const LINE: readonly TextRule[] = [
  ...UNESCAPED,
  refuse(/\p{Cc}/u, "a control character, which would break a configuration file or a script"),
];

const OPERAND: readonly TextRule[] = [...LINE, refuse(/^-/, "which programs would read as the start of an option")];

const VOLUME_PATH: readonly TextRule[] = [
  ...OPERAND,
  refuse(/:/, "at which Docker would split the path during a restore", "use another directory"),
];

const WORD: readonly TextRule[] = [...OPERAND, refuse(/\s/, "at which the nodes' scripts would split the value")];

const UNIT_WORD: readonly TextRule[] = [
  ...WORD,
  refuse(/["'\\$%]/, "which systemd would interpret in the agent's unit", "use another directory"),
];

/**
 * Text validation rules by field path, chosen by where the field's value is used. The first matching pattern applies;
 * other fields get the LINE rules.
 */
const RULES_BY_PATH: readonly (readonly [path: RegExp, readonly TextRule[]])[] = [
  [/^tuning\.|^app\.jobs\.[^.]+\.(command|tuning)\b|^services\.[^.]+\.(command|settings)\b/, ESCAPED],
  [/^patches\.|^waivers\[/, ESCAPED],
  // These fields are embedded as JSON in the Nomad templates of the guardian and backup jobs.
  [/^alerts\.|^dataPlane\.backup\.(deadManUrl|.*\.reason)$/, JOB_FILE],
  // Only the gvfx CLI reads these fields, so they need no rules for Terraform or Nomad.
  [
    /^legacy\.(commands|checkout|pidFiles)\b|^(dataMove|declined)\.|\.(reason|file|rotationFile|lockFile)$|^nomad\.caFile$/,
    PROCESS,
  ],
  // PEM certificates and SSH keys may end with a newline, so control characters are allowed in them.
  [/\.pem$|^vultr\.sshAuthorizedKeys\b/, UNESCAPED],
  [/\.configDir$/, UNIT_WORD],
  [/\.volumesRoot$/, VOLUME_PATH],
  [/\.(dataDir|caFile|gossipKeyFile|credentials\.path)$/, OPERAND],
  [/\.ssh\.(user|host)$|\.tailnetName$|^egress\.addressServices\b/, WORD],
];

function listTexts(value: unknown, path: FieldPath): (readonly [path: string, text: string])[] {
  if (typeof value === "string") return [[formatFieldPath(path), value]];
  const children = Array.isArray(value) ? [...value.entries()] : isNonArrayObject(value) ? Object.entries(value) : [];
  return children.flatMap(([key, child]) => listTexts(child, [...path, key]));
}

/** Checks every string of the given sections. */
export function validateStringFields(env: Partial<Environment>): ValidationFinding[] {
  return listTexts(env, []).flatMap(([path, text]) => {
    const [, rules = LINE] = RULES_BY_PATH.find(([pattern]) => pattern.test(path)) ?? [];
    const message = rules.map((rule) => rule(text)).find(Boolean);
    return message ? [{ path, message }] : [];
  });
}

/** Checks that each service's tuning fits in its Nomad variable. */
export function validateTuningSize({ tuning }: Pick<Environment, "tuning">): ValidationFinding[] {
  return Object.entries(tuning)
    .filter(([, items]) => Buffer.byteLength(Object.entries(items).flat().join("")) > MAX_BYTES)
    .map(([section]) => ({
      path: `tuning.${section}`,
      message: `has more than ${MAX_BYTES} bytes, which Nomad cannot store in a variable. Fix: put long texts in files of the app's image`,
    }));
}
