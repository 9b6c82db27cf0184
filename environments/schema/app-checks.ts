/** Validates the settings, secrets and jobs of the `app` section. */
import {
  buildEnvContract,
  listServiceEnvEntries,
  ENV_CONTRACT,
  findUnsupportedReason,
  REFUSED_IN_PRODUCTION,
  WORKER_ONLY_KEYS,
} from "../../contracts/env";
import type { EnvEntry } from "../../contracts/env-entry";
import { SECRET_LIKE_NAME_PATTERN, SECRETS, buildSecretCatalog } from "../../contracts/secrets";
import { TRADINGVIEW_COOKIES } from "../../contracts/tradingview";
import type { Environment } from "../schema";
import type { DeclaredJob } from "./app";
import type { ValidationFinding } from "./finding";
import { describeUnavailableSecret } from "./job-secret-checks";
import { findShellAndOrOperator, formatAsShellCommand } from "./shell-syntax";
import { checkSchedule } from "./schedule-checks";
import { findTuningError } from "./tuning-checks";

/**
 * Environment variables that `app` may not declare, because they control the worker's lease, runtime/app-preload or the
 * Nomad task.
 */
const RESERVED_KEY = /^(GVFX|NOMAD|CONSUL|VAULT)_|^(BUN_OPTIONS|PATH|HOME)$/;
/** The worker's entry point, or the package script that starts it. */
export const WORKER_COMMAND = /jobs\/worker(?![\w-])|\bbun (run )?jobs(?![\w/:-])/;
/** Minimum memory of a job in `app.jobs`. It must fit two Bun processes: the job runner and the job's script. */
export const MIN_MEMORY_MIB = 128;
/** Maximum `timeout` of a job in `app.jobs`. A longer delay overflows a JavaScript timer. */
const MAX_TIMEOUT_DAYS = 24;

type Message = string | false | undefined;
const report = (path: string, message: Message): ValidationFinding[] =>
  message ? [{ path: `app.${path}`, message }] : [];

export function validateAppDeclarations({
  app = {},
  services,
}: Pick<Environment, "app" | "services">): ValidationFinding[] {
  const secrets = buildSecretCatalog({ app, services });
  const isSecret = (key: string): boolean =>
    SECRET_LIKE_NAME_PATTERN.test(key) || secrets.some(({ field }) => field === key);
  const isKnown = (key: string): boolean =>
    SECRETS.some(({ field }) => field === key) || ENV_CONTRACT.some((entry) => entry.key === key);
  const isUnread = (key: string): boolean =>
    secrets.some(({ field, readers }) => field === key && readers.length === 0);
  return [
    ...Object.keys(app.settings ?? {}).flatMap((key) =>
      report(
        `settings.${key}`,
        findKeyError(key) ||
          (isSecret(key) && "names a secret, which anyone who reads the job could see; declare it in app.secrets only"),
      ),
    ),
    ...Object.keys(app.secrets ?? {}).flatMap((key) =>
      report(
        `secrets.${key}`,
        findKeyError(key) ||
          (isKnown(key) && "is already in the platform's catalog; remove it here") ||
          (isUnread(key) && "has no reader; add services, or name it in a job's secrets"),
      ),
    ),
    ...Object.entries(app.jobs ?? {}).flatMap(([name, job]) =>
      checkJob(job, buildEnvContract({ app })).flatMap(([field, message]) => report(`jobs.${name}.${field}`, message)),
    ),
  ];
}

export function findKeyError(key: string): Message {
  if (key.startsWith("NEXT_PUBLIC_"))
    return "is inlined when the frontend is built, so a job cannot set it; read it on the server, under another name";
  return RESERVED_KEY.test(key) && "is reserved for the platform; use another name";
}

function checkJob(job: DeclaredJob, contract: readonly EnvEntry[]): (readonly [field: string, Message])[] {
  const command = job.command.join(" ");
  const secrets = contract.filter(({ secret, key }) => secret && !findKeyError(key)).map(({ key }) => key);
  const assigned = secrets.find((key) => command.includes(`${key}=`));
  const conditional = findShellAndOrOperator(job.command);
  const unknown = job.secrets?.filter((key) => !secrets.includes(key) && key !== TRADINGVIEW_COOKIES) ?? [];
  return [
    ["command", WORKER_COMMAND.test(command) && "starts the worker, of which only one may run; name a script"],
    ["command", !/^\S+$/.test(job.command[0]) && 'must list each word separately, as in ["bun", "run", "FILE"]'],
    [
      "command",
      job.command[0].startsWith("-") && "starts with an option, so no program would run. Fix: name the program first",
    ],
    [
      "command",
      conditional &&
        `has the shell operator ${conditional}, but runs without a shell, so the command after it would never run. Fix: use sh -c: ${formatAsShellCommand(job.command)}`,
    ],
    ["command", assigned && `sets the secret ${assigned} in plain text; name it in the job's secrets`],
    ["memory", job.memory.mib < MIN_MEMORY_MIB && `is too small to start Bun; use at least ${MIN_MEMORY_MIB}MiB`],
    [
      "timeout",
      (job.timeout.seconds < 1 || job.timeout.hours > MAX_TIMEOUT_DAYS * 24) &&
        `must be between 1s and ${MAX_TIMEOUT_DAYS}d`,
    ],
    ...checkSchedule(job),
    ...unknown.map((key) => ["secrets", describeUnavailableSecret(key, findKeyError(key))] as const),
    ...Object.entries(job.tuning ?? {}).map(
      ([key, value]) => [`tuning.${key}`, findSettingError(key, value, contract)] as const,
    ),
  ];
}

export function findSettingError(key: string, value: string, contract: readonly EnvEntry[]): Message {
  if (WORKER_ONLY_KEYS.has(key))
    return "is for the worker only: a job with it would run the same scheduler twice; remove it";
  if (REFUSED_IN_PRODUCTION.includes(key) && value !== "false") return "is refused by the app in production; remove it";
  const service = listServiceEnvEntries("api").some((entry) => entry.key === key) ? "api" : "worker";
  return findTuningError(service, key, value, contract) ?? findUnsupportedReason(key, value);
}
