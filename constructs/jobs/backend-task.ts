/** Adds a Bun preload script, TCP settings and TradingView's cookies file to the tasks that run the app's backend. */
import { internalPolicy } from "../../contracts/hosts";
import { MARKET_CORRECTIONS_ENV_VARIABLE } from "../../contracts/market-data-report";
import { requireJobSecret, listJobSecrets, buildSecretCatalog } from "../../contracts/secrets";
import type { JobName } from "../../contracts/services";
import { TRADINGVIEW_COOKIES } from "../../contracts/tradingview";
import type { Environment } from "../../environments/schema";
import { MARKET_DATA_REPAIR_ENV_VARIABLE, APP_STATUS_DIR_ENV_VARIABLE } from "../../runtime/shared/work-report";
import type { TaskSpec, TemplateSpec } from "../nomad/spec";
import { COOKIES_PATH } from "./app-environment";
import { browserPolicyEnv } from "./browser-preload";
import { readRuntimeProgram } from "./program";
import { secretSyntax } from "./secret-syntax";
import { TCP_SETTINGS } from "./tcp-settings";

const PRELOAD_PATH = "local/app-preload.mjs";
/**
 * Directory in which the Bun preload script (runtime/app-preload) records each app process's data ingestion locks and
 * problems. It is under /secrets, a tmpfs that stays writable when the disk is full, and survives a restart of the
 * task.
 */
const WORK_FOLDER = "/secrets/work";

/** Makes a task's Bun processes preload runtime/app-preload, and sets the kernel's TCP timeouts (TCP_SETTINGS). */
export function withBunPreload<Task extends Pick<TaskSpec, "env" | "templates" | "sysctl">>(
  task: Task,
  {
    consul,
    marketDataCorrections,
    marketDataRepair,
  }: Partial<Pick<Environment, "consul" | "marketDataCorrections" | "marketDataRepair">> = {},
): Task {
  return {
    ...task,
    env: {
      ...browserPolicyEnv(internalPolicy(consul)),
      ...task.env,
      BUN_OPTIONS: `--preload=/${PRELOAD_PATH}`,
      [APP_STATUS_DIR_ENV_VARIABLE]: WORK_FOLDER,
      ...(marketDataCorrections === false && { [MARKET_CORRECTIONS_ENV_VARIABLE]: "off" }),
      ...(marketDataRepair === false && { [MARKET_DATA_REPAIR_ENV_VARIABLE]: "off" }),
    },
    templates: [...(task.templates ?? []), { data: readRuntimeProgram("app-preload.mjs"), destination: PRELOAD_PATH }],
    sysctl: TCP_SETTINGS,
  };
}

/** Adds the Bun preload script (runtime/app-preload) and TradingView's cookies file to a task. */
export function backendTask(env: Environment, job: JobName, task: TaskSpec): TaskSpec {
  const { templates = [], ...preloaded } = withBunPreload(task, env);
  return { ...preloaded, templates: [...templates, cookiesTemplate(env, job)] };
}

/** Adds TradingView's cookies file, and the variable with its path, if the job lists that secret in `app.jobs`. */
export function withCookiesIfDeclared<Task extends Pick<TaskSpec, "env" | "templates">>(
  env: Environment,
  job: JobName,
  task: Task,
): Task {
  if (!listJobSecrets(job, buildSecretCatalog(env)).some(({ field }) => field === TRADINGVIEW_COOKIES)) return task;
  return {
    ...task,
    env: { ...task.env, TRADINGVIEW_COOKIES_PATH: `/${COOKIES_PATH}` },
    templates: [...(task.templates ?? []), cookiesTemplate(env, job)],
  };
}

/**
 * Returns the template of TradingView's cookies file, which holds an empty list if the secret is not set. The file is
 * world-readable, because root owns it and the image's user must read it.
 */
function cookiesTemplate(env: Environment, job: JobName): TemplateSpec {
  const syntax = secretSyntax(env);
  const value = syntax.optional(TRADINGVIEW_COOKIES);
  const body = `{{ if ${value} }}{{ ${value} }}{{ else }}[]{{ end }}`;
  return {
    data: `${syntax.block(requireJobSecret(job, TRADINGVIEW_COOKIES, buildSecretCatalog(env)).path, body)}\n`,
    destination: COOKIES_PATH,
    perms: "0644",
  };
}
