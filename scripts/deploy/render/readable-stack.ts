/** The form of a stack in a snapshot: readable in a review, without secrets, and the same on every machine. */
import { createHash } from "node:crypto";
import { BUNDLE_FILE_HEADER_PREFIX } from "../../../constructs/cluster/apply/files";
import type { ApiJob } from "../../../constructs/nomad/api";
import { UNPINNED_DIGEST } from "../../../contracts/images";
import { isRecord } from "../../command/json";
import { isSecretName, REDACTED_SECRET_PLACEHOLDER, redactRecognizedSecrets } from "../diff/secrets";
import { omitNoise } from "../review/configuration-changes";
import type { TerraformJson } from "../../systems/terraform/manifest";
import { renderJobHcl } from "./hcl/job";
import { parseJobspec, readSettings } from "./project-stacks";

/** A shorter program is shown in full. */
const MAX_PROGRAM_LENGTH = 500;
/** Matches the names of the arguments and files that hold a program. */
const PROGRAM_NAME =
  /^(inline|command|args|entrypoint)$|\.(m?js|css|html|sh|awk|sql)$|LICENSE$|script(_[0-9A-F]{8})?$/i;
/** Matches a script, and a Terraform expression with a loop. */
const PROGRAM_TEXT = /^#!|^\$\{.*[[{]\s*for /s;
/** Matches the arguments that hold a secret, and that `isSecretName` does not know. */
const SECRET_ARGUMENT = /^(secret_id|data_json|(http_)?auth|authorization)$|(secret|access)_key$|key_pem$|^sensitive_/i;
const TERRAFORM_REFERENCE = /^\$\{[\w.[\]-]+\}$/;
/** Matches the references in a JSON file that would be mistaken for secrets: a secret's name, and Terraform's. */
const QUOTED_REFERENCE = /("secret": "[A-Z]+_[A-Z0-9_]+"|"\$\{[\w.-]+\}")/;
const BUNDLE_FILE_HEADER = new RegExp(`^${BUNDLE_FILE_HEADER_PREFIX} (.*)\n`, "m");

/** Returns a stack's Terraform JSON with each job as HCL, and a marker in place of each program and secret. */
export function toReadableStack(stack: TerraformJson): Record<string, unknown> {
  const settings = readSettings([stack]);
  const isPublic = (path: unknown): boolean => Object.hasOwn(settings, String(path));
  const readable = mapStrings(JSON.parse(JSON.stringify(stack, omitNoise)), isPublic, (text, name) => {
    const job = name === "jobspec" ? parseJobspec(text) : undefined;
    if (job) return toReadableJob(job);
    return text.startsWith(`${BUNDLE_FILE_HEADER_PREFIX} `)
      ? splitBundle(text)
      : shorten(hideProjectFolder(text), name);
  });
  return readable as Record<string, unknown>;
}

/** Replaces the project's folder at the start of a path, which differs between machines. */
function hideProjectFolder(text: string): string {
  const folder = process.cwd().replace(/[^\w/]/g, "\\$&");
  return text.replace(new RegExp(`(?<=^|[\\s"'=]|file://)${folder}(?![\\w.-])`, "g"), "<project>");
}

/** Returns a job as HCL, or as an object if it has no exact form in HCL. */
function toReadableJob(job: ApiJob): unknown {
  const shortened = mapStrings(job, () => false, shorten) as ApiJob;
  try {
    return `\n${renderJobHcl(shortened)}`;
  } catch {
    return shortened;
  }
}

/** Returns the files that a node receives, each under its unit, mode, group and path. */
function splitBundle(text: string): Record<string, string> {
  const [, ...parts] = text.split(BUNDLE_FILE_HEADER);
  return Object.fromEntries(parts.flatMap((header, at) => (at % 2 ? [] : [[header, shorten(parts[at + 1], header)]])));
}

/**
 * Replaces a program with a hash, which shows that it has changed: scripts contain settings, and a changed program
 * restarts its job.
 */
function shorten(original: string, name: string): string {
  const text = original
    .split(QUOTED_REFERENCE)
    .map((part, at) => (at % 2 ? part : redactRecognizedSecrets(part)))
    .join("")
    .replaceAll(UNPINNED_DIGEST, "<digest in the image lock>");
  const mark = (program: string): string =>
    program.length > MAX_PROGRAM_LENGTH
      ? `<program ${createHash("sha256").update(program).digest("hex").slice(0, 12)}>`
      : program;
  // cloud-init's YAML has each script as a string on one line.
  return PROGRAM_NAME.test(name) || PROGRAM_TEXT.test(text) ? mark(text) : text.replace(/"#!.*"$/gm, mark);
}

/**
 * Masks the secrets in a JSON value, and converts every other string.
 * @param isPublic whether the items of the Nomad variable at a path may be shown
 * @param convert also receives the name of the argument, or a template's destination
 */
function mapStrings(
  root: unknown,
  isPublic: (path: unknown) => boolean,
  convert: (text: string, name: string) => unknown,
): unknown {
  const visit = (value: unknown, name: string, isSensitive: boolean): unknown => {
    if (Array.isArray(value)) return value.map((item) => visit(item, name, isSensitive));
    if (typeof value === "string")
      return (isSensitive || namesSecret(name)) && !TERRAFORM_REFERENCE.test(value)
        ? REDACTED_SECRET_PLACEHOLDER
        : convert(value, name);
    if (!isRecord(value)) return value;
    const holdsSecrets = (key: string): boolean =>
      /^(value|default)$/.test(key)
        ? value.sensitive === true || namesSecret(name)
        : /^items(_wo)?$/.test(key) && !isPublic(value.path);
    return Object.fromEntries(
      Object.entries(value).map(([key, item]) => [
        key,
        visit(item, key === "EmbeddedTmpl" ? String(value.DestPath) : key, isSensitive || holdsSecrets(key)),
      ]),
    );
  };
  return visit(root, "", false);
}

function namesSecret(logicalId: string): boolean {
  const name = logicalId.replace(/_[0-9A-F]{8}$/, "").replaceAll("-", "_");
  return isSecretName(name) || SECRET_ARGUMENT.test(name);
}
