/** The preflight's checks of the legacy host's env files, and of the databases that they select. */
import {
  CONVEX_URL_VARIABLE,
  TIMESCALE_URL_VARIABLE,
  POSTGRES_STORAGE_ENV_FLAGS,
  readEffectiveEnvValues,
} from "../../../scripts/systems/legacy/variables";
import { isVariableSetInEnvFile } from "../env-file";
import type { EnvFile } from "../facts";
import type { DataMoveSettings } from "../step";
import type { DataMoveClients } from "../clients";
import { isLegacyConvexUrl, type EnabledTimescaleFlag } from "./safety-checks";

interface EnvFileSummary {
  /** The env files, each with the database URL variables (CONVEX_URL, TIMESCALE_URL) that it sets. */
  readonly setting: readonly EnvFile[];
  /**
   * The effective values of CONVEX_URL, TIMESCALE_URL and the `TIMESCALE_*` flags, each from the first env file that
   * sets it.
   */
  readonly values: Readonly<Record<string, string>>;
}

export async function inspectEnvFiles(clients: DataMoveClients, settings: DataMoveSettings): Promise<EnvFileSummary> {
  const [values, ...files] = await Promise.all([
    readEffectiveEnvValues(clients.host, settings, [
      CONVEX_URL_VARIABLE,
      TIMESCALE_URL_VARIABLE,
      ...POSTGRES_STORAGE_ENV_FLAGS,
    ]),
    ...settings.envFiles.map(async (path) => ({ path, text: (await clients.host.readFile(path))?.text ?? "" })),
  ]);
  return {
    setting: files.map(({ path, text }) => ({
      path,
      keys: [CONVEX_URL_VARIABLE, TIMESCALE_URL_VARIABLE].filter((key) => isVariableSetInEnvFile(text, key)),
    })),
    values,
  };
}

const filesThatSet = ({ setting }: EnvFileSummary, wanted: string): string[] =>
  setting.filter(({ keys }) => keys.includes(wanted)).map(({ path }) => path);

export function findEnvFileProblems(files: EnvFileSummary, settings: DataMoveSettings): string[] {
  const { values } = files;
  const setting = filesThatSet(files, CONVEX_URL_VARIABLE);
  if (setting.length === 0)
    return [
      `none of ${settings.envFiles.join(", ")} in the legacy checkout sets ${CONVEX_URL_VARIABLE}, ` +
        "so the move cannot change it. Fix: add the file that sets it to dataMove.envFiles",
    ];
  const url = values[CONVEX_URL_VARIABLE];
  if (url === settings.convexUrl)
    return [
      `${setting.join(" and ")} on the legacy host already point${setting.length > 1 ? "" : "s"} at ${url}: ` +
        `the data has moved, or a move was interrupted and its journal is not on this machine; nothing was changed`,
    ];
  return url !== undefined && !isLegacyConvexUrl(url, settings)
    ? [
        `${setting[0]} on the legacy host sets ${CONVEX_URL_VARIABLE}=${url}, but the environment has ${settings.sourceUrl} (legacy.convexUrl). Fix: correct the one that is wrong`,
      ]
    : [];
}

/**
 * Reports `TIMESCALE_*` flags that differ between legacy and the platform. They select Convex or Postgres, so after the
 * move the platform's app would read from the wrong database.
 */
export function findTimescaleFlagMismatches(
  legacy: readonly EnabledTimescaleFlag[],
  { switchesOn: platform }: DataMoveSettings,
): string[] {
  return POSTGRES_STORAGE_ENV_FLAGS.filter((key) => platform.includes(key) !== legacy.some((on) => on.key === key)).map(
    (key) =>
      platform.includes(key)
        ? `${key} is off at the legacy host but on in the environment: the platform's app would query Postgres for data that the move imports into Convex. ` +
          `Fix: set ${key} to "false" in tuning.api and tuning.worker of the environment, and deploy app. ` +
          `Do not switch it on at the legacy host: the app would read empty tables instead of its data`
        : `${key} is on at the legacy host but off in the environment: the platform's app would not query Postgres, where the move copies that data. ` +
          `Fix: remove ${key} from tuning.api and tuning.worker of the environment, and deploy app`,
  );
}

export async function findTimescaleMoveProblems(
  on: readonly EnabledTimescaleFlag[],
  files: EnvFileSummary,
  { timescale }: DataMoveClients,
  tryCheck: <T>(what: string, check: () => Promise<T>) => Promise<T | undefined>,
  replace: boolean,
): Promise<readonly string[]> {
  const named = on
    .map(({ key, onlyOf }) =>
      onlyOf.length === 0
        ? key
        : `${key} (only in the environment of the running ${onlyOf.join(" and ")}: set by a unit, a shell, or an env file when it started)`,
    )
    .join(" and ");
  if (!timescale)
    return [
      `${named} ${on.length > 1 ? "are" : "is"} on at the legacy host: part of its data is in the Postgres of ${TIMESCALE_URL_VARIABLE}, ` +
        `which a move of Convex alone would leave behind. ` +
        `Fix: set dataMove.timescale, so that database is moved and verified too`,
    ];
  if (filesThatSet(files, TIMESCALE_URL_VARIABLE).length === 0)
    return [
      `${named} ${on.length > 1 ? "are" : "is"} on at the legacy host, and none of its env files sets ${TIMESCALE_URL_VARIABLE}, ` +
        `so the move cannot change it. Fix: add the file that sets it to dataMove.envFiles, or move the assignment from the unit to an env file`,
    ];
  return (await tryCheck("the database of TIMESCALE_URL", () => timescale.check(replace))) ?? [];
}
