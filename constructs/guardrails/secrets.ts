/** The guardrail that a job contains only references to secrets, never their values. */
import { ENV_CONTRACT, FORBIDDEN_KEYS } from "../../contracts/env";
import { jobsWithSecrets, type Secret, SECRET_LIKE_NAME_PATTERN, SECRETS } from "../../contracts/secrets";
import { JOBS } from "../../contracts/services";
import {
  checkEachGroup,
  findEnvVariableNames,
  checkEachTask,
  collectNestedStrings,
  readOtherField,
  type JobRule,
  type UnvalidatedGroup,
  type UnvalidatedTask,
  type UnvalidatedTemplate,
} from "./rule";
import { findHardcodedSecretKeys } from "./templates";

/** Names of all environment variables that hold a secret, from the app's contract and the platform's secret catalog. */
export const SECRET_KEYS: ReadonlySet<string> = new Set([
  ...ENV_CONTRACT.filter((entry) => entry.secret).map((entry) => entry.key),
  ...SECRETS.map((secret) => secret.field),
]);

/** Patterns that recognize a secret by its value, each with a description. */
export const SECRET_PATTERNS: readonly (readonly [string, RegExp])[] = [
  ["a private key", /-----BEGIN [A-Z ]*PRIVATE KEY-----/],
  ["a Tailscale key", /\btskey-[a-z]+-[A-Za-z0-9]{8,}/],
  ["a Vault token", /\bhv[sb]\.[A-Za-z0-9_-]{20,}/],
  ["an AWS access key", /\bAKIA[0-9A-Z]{16}\b/],
  ["a password in a URL", /[a-z]+:\/\/[^/\s:@{}"']+:[^/\s:@{}"'$]+@/],
  ["a GitHub token", /\bgh[pousr]_[A-Za-z0-9]{30,}/],
];

/**
 * Faster variants of SECRET_PATTERNS, for testing whether a text contains a secret. They match only the last letter of
 * a URL's scheme, because a leading `[a-z]+` would rescan every word of the text.
 */
const SECRET_DETECTORS = SECRET_PATTERNS.map(
  ([what, { source, flags }]) => [what, new RegExp(source.replace(/^\[a-z\]\+/, "[a-z]"), flags)] as const,
);

/** Returns the kinds of secret that a text appears to contain. */
export function detectSecrets(text: string): string[] {
  return SECRET_DETECTORS.filter(([, pattern]) => pattern.test(text)).map(([what]) => what);
}

/** Values that switch a feature, as in ALLOW_EMPTY_PASSWORD. */
const SWITCH = /^"?(yes|no|true|false|0|1)"?$/i;

const isSecret = (key: string, value: string, keys: ReadonlySet<string>): boolean =>
  keys.has(key) || (SECRET_LIKE_NAME_PATTERN.test(key) && !SWITCH.test(value));

/** Returns the names of the secret environment variables that a value's strings assign, as in `API_TOKEN=plain`. */
function findAssignedSecretKeys(value: unknown, keys: ReadonlySet<string>): string[] {
  return collectNestedStrings(value)
    .flatMap((text) => [...text.matchAll(/(?<![\w.$])([A-Z][A-Z0-9_]{2,})\s*=/g)])
    .map(([, key]) => key)
    .filter((key) => keys.has(key));
}

/** Returns the names of the secret environment variables that are keys of a map, or are assigned inside its values. */
function findSecretKeysInMap(map: unknown, keys: ReadonlySet<string>): string[] {
  return [
    ...Object.entries(map ?? {}).flatMap(([key, value]) => (isSecret(key, String(value), keys) ? [key] : [])),
    ...findAssignedSecretKeys(Object.values(map ?? {}), keys),
  ];
}

/** Returns the keys of an env file that are named like a secret and have a literal value. */
function findLiteralSecretKeys(
  { Envvars, EmbeddedTmpl = "" }: UnvalidatedTemplate,
  keys: ReadonlySet<string>,
): string[] {
  const literals = Envvars ? [...EmbeddedTmpl.matchAll(/^[ \t]*(?:export )?(\w+)[ \t]*=(?!.*\{\{)(.*\w.*)/gm)] : [];
  return literals.flatMap(([, key, value]) => (isSecret(key, value.trim(), keys) ? [key] : []));
}

/** Matches the names of the Docker options, HTTP headers and download options that take a credential. */
const CREDENTIAL_OPTION = /^(password|authorization|sshkey|aws_access_(key_secret|token))$|(^|[-_.])(token|api-?key)$/i;

/** Returns the options in a value that hold a credential, other than by interpolation of a variable. */
function findCredentialOptions(value: unknown): string[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, child]) =>
    (CREDENTIAL_OPTION.test(key) || SECRET_LIKE_NAME_PATTERN.test(key)) && !String(child).includes("${")
      ? [key]
      : findCredentialOptions(child),
  );
}

const metaOf = (part: object): unknown => readOtherField(part, "Meta");

function serviceViolations({ Services = [] }: Pick<UnvalidatedGroup, "Services">, keys: ReadonlySet<string>): string[] {
  return Services.flatMap((service) => [
    ...exposedSecretMessages(`meta of service ${service.Name}`, [
      ...findSecretKeysInMap(metaOf(service), keys),
      ...findSecretKeysInMap(readOtherField(service, "CanaryMeta"), keys),
    ]),
    ...exposedSecretMessages(
      `tags of service ${service.Name}`,
      findAssignedSecretKeys([service.Tags, readOtherField(service, "CanaryTags")], keys),
    ),
    ...exposedSecretMessages(`checks of service ${service.Name}`, [
      ...findAssignedSecretKeys(service.Checks, keys),
      ...findCredentialOptions(service.Checks),
    ]),
  ]);
}

const exposedSecretMessages = (what: string, keys: readonly string[]): string[] =>
  [...new Set(keys)].map(
    (key) =>
      `has the secret ${key} in its ${what}: anyone who can read the job can see it. Fix: read it from the secret store in a template`,
  );

/** The only task that calls Vault's API directly. It takes the Vault snapshot, if the environment permits that. */
const VAULT_API_TASK = { job: JOBS.backup, task: "collect" } as const;

/**
 * Tasks that call Nomad's API. In a job with secrets, only these tasks may receive a Nomad token, because the token can
 * read the job's secrets if they are stored in Nomad Variables.
 */
const NOMAD_API_TASKS: ReadonlySet<string> = new Set([
  `${JOBS.guardian}/guardian`,
  `${JOBS.backup}/collect`,
  `${JOBS.backup}/report`,
  `${JOBS.backupStream}/mirror`,
  `${JOBS.backupRehearsal}/report`,
]);

function taskViolations(
  job: string | undefined,
  task: UnvalidatedTask,
  catalog: readonly Secret[],
  keys: ReadonlySet<string>,
): (string | false)[] {
  const callsVault = job === VAULT_API_TASK.job && task.Name === VAULT_API_TASK.task;
  return [
    ...exposedSecretMessages("plain environment", findSecretKeysInMap(task.Env, keys)),
    ...exposedSecretMessages(
      "command line",
      findAssignedSecretKeys([task.Config, readOtherField(task, "Actions")], keys),
    ),
    ...exposedSecretMessages("options", findCredentialOptions([task.Config, readOtherField(task, "Artifacts")])),
    ...exposedSecretMessages("meta", findSecretKeysInMap(metaOf(task), keys)),
    ...serviceViolations(task as Pick<UnvalidatedGroup, "Services">, keys),
    ...(task.Templates ?? []).flatMap((template) =>
      exposedSecretMessages(
        `template ${template.DestPath}, not as a field inside {{ with secret … }} or {{ with nomadVar "secrets/…" }}`,
        [
          ...findHardcodedSecretKeys(template.EmbeddedTmpl ?? "", SECRET_KEYS, template.Envvars === true),
          ...findLiteralSecretKeys(template, keys),
        ],
      ),
    ),
    task.Vault !== undefined &&
      task.Vault.Env !== false &&
      !callsVault &&
      "gets its Vault token as VAULT_TOKEN (Vault.Env is not false, and true by default): " +
        "any process in the task could read its secrets with it. Fix: set Env to false",
    task.Vault !== undefined &&
      task.Vault.DisableFile !== true &&
      "gets its Vault token as a file (Vault.DisableFile is not true): any process in the task could read its secrets with it. Fix: set DisableFile to true",
    (task.Identity?.Env === true || task.Identity?.File === true) &&
      jobsWithSecrets(catalog).some((reader) => reader === job) &&
      !NOMAD_API_TASKS.has(`${job}/${task.Name}`) &&
      "gets its Nomad token (Identity.Env or Identity.File): any process in the task could read all of its job's secret variables with it. " +
        "Fix: remove callsNomad from the task's spec",
  ];
}

/**
 * Guardrail: a job reads secrets only from the secret store (Vault or Nomad Variables), and never contains their
 * values.
 */
export const secretsFromStoreRule: JobRule = {
  id: "secrets-from-vault",
  rule:
    'Secrets appear only inside `with secret` (Vault) or `with nomadVar "secrets/…"`. ' +
    "Only the Vault snapshot task gets a Vault token. " +
    "Among jobs with secrets, only the guardian and the backup jobs get their Nomad token. " +
    "`NEXT_PUBLIC_API_TOKEN` is forbidden",
  waivable: false,
  defects: [
    "a secret as plain environment",
    "a secret of the platform as plain environment",
    "Convex's instance secret as plain environment",
    "a secret that only its name gives away",
    "a secret inside the value of another key",
    "a secret as plain text in a template",
    "a secret as plain text inside with secret",
    "a constant in the form of an expression",
    "a secret for the case that Vault has none",
    "a secret from a Nomad variable",
    "a secret as plain text inside its variable's block",
    "a secret for the case that its variable is absent",
    "a secret in Vault's syntax inside a variable's block",
    "the Nomad token in the environment",
    "the Nomad token as a file",
    "a secret in a script",
    "a secret in a configuration file",
    "a secret in the arguments",
    "a secret in the command",
    "a secret in the entrypoint",
    "a secret in the job's meta",
    "a secret in the group's meta",
    "a secret in the task's meta",
    "a secret in a service's meta",
    "a secret in a service's tag",
    "the forbidden key",
    "the forbidden key in a template",
    "the forbidden key in an argument",
    "the Vault token in the environment",
    "the Vault token in the environment by default",
    "the Vault token for another task of the backup",
    "the Vault token as a file",
    "a private key in a template",
    "a password in a URL",
    "a registry's password",
    "a credential in a check's header",
    "a secret in the meta of a task's service",
    "a secret in an env file that only its name gives away",
  ],
  check: (job, catalog = SECRETS) => {
    const named = findEnvVariableNames(job);
    const text = JSON.stringify(job);
    const own = catalog.filter(({ readers }) => readers.some((reader) => reader === job.ID));
    const keys = new Set([...SECRET_KEYS, ...own.map(({ field }) => field)]);
    return [
      ...Object.keys(FORBIDDEN_KEYS)
        .filter((key) => named.has(key))
        .map((key) => `names ${key}, which is forbidden: ${FORBIDDEN_KEYS[key]}. Fix: remove it`),
      ...detectSecrets(text).map(
        (what) => `contains what looks like ${what}. Fix: move it to the secret store and read it in a template`,
      ),
      ...exposedSecretMessages("meta", findSecretKeysInMap(job.Meta, keys)),
      ...checkEachGroup(job, (group) => [
        ...exposedSecretMessages("meta", findSecretKeysInMap(metaOf(group), keys)),
        ...serviceViolations(group, keys),
      ]),
      ...checkEachTask(job, (task) => taskViolations(job.ID, task, catalog, keys)),
    ];
  },
};
