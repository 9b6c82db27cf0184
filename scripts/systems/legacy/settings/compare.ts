/** Compares the settings in legacy's env files with those that the platform gives the app. Performs no I/O. */
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../../../contracts/app-store";
import {
  buildEnvContract,
  ENV_CONTRACT,
  findUnsupportedReason,
  REFUSED_IN_PRODUCTION,
  findEnvValueError,
} from "../../../../contracts/env";
import type { EnvEntry } from "../../../../contracts/env-entry";
import { ENV_RANGES } from "../../../../contracts/env-ranges";
import { findDuplicatePairErrors, ingestedPairs, toExchangePairName } from "../../../../contracts/markets";
import { SECRETS } from "../../../../contracts/secrets";
import type { AppService } from "../../../../contracts/services";
import type { Environment } from "../../../../environments/schema";
import { marketsSchema } from "../../../../environments/schema/platform";
import { SERVICE_BY_TUNING_SECTION, findTuningError } from "../../../../environments/schema/tuning-checks";
import { looksSecret } from "./secret-values";

export type AppEnvVariables = Readonly<Record<string, string>>;
export type PlatformSettings = Pick<Environment, "tuning" | "markets" | "app"> & {
  readonly legacy: Pick<Environment["legacy"], "acceptedDifferences">;
};
type TuningSection = keyof Environment["tuning"];

/** Why legacy's value cannot be copied to the environment file. */
export type UncopyableSettingReason =
  "unknown" | "secret" | "ambiguous" | "invalid" | "file" | "cookies" | "unsupported" | "fixed" | "derived" | "unset";

/**
 * A setting that differs between legacy and the platform. Safe to print and store: values that look like secrets are
 * omitted.
 */
export interface SettingDifference {
  readonly key: string;
  /**
   * The fields of the environment file that hold this setting, such as `tuning.api` or `markets.gold`. Empty for a
   * variable that the platform does not know.
   */
  readonly fields: readonly string[];
  /** The effective value on the legacy host and on the platform: null if unset, and omitted if it may be a secret. */
  readonly legacy?: string | null;
  readonly platform?: string | null;
  /** Why the legacy value cannot be copied into `fields`; omitted if it can. */
  readonly obstacle?: UncopyableSettingReason;
}

/** Keys that the platform deliberately overrides: addresses, ports, pool sizes and the runtime's mode. */
const REPLACED_KEYS: ReadonlySet<string> = new Set([
  "CONVEX_URL",
  "RL_SERVICE_URL",
  "API_BASE_URL",
  "NEXT_PUBLIC_API_BASE_URL",
  "PORT",
  "METRICS_PORT",
  "RL_SERVICE_HOST",
  "RL_SERVICE_PORT",
  "TIMESCALE_POOL_MAX",
  "NODE_ENV",
  "RL_ENV",
  "NOMAD_ALLOC_INDEX",
]);

const STORE_SWITCH_KEYS = Object.values(POSTGRES_STORAGE_FLAGS);

/**
 * Variables that are compared only if the legacy host sets them. Two have defaults that the platform deliberately
 * overrides: RL_SERVICE_TIMEOUT_MS, whose default ends training after 15 s, and CORS_ORIGIN, whose default allows any
 * origin. The others are the flags that make the app store data in Postgres, which `gvfx data move` checks separately.
 */
const OPTIONAL_KEYS: ReadonlySet<string> = new Set(["RL_SERVICE_TIMEOUT_MS", "CORS_ORIGIN", ...STORE_SWITCH_KEYS]);

/** Matches variables in the app's env files that configure the Convex CLI or the worker-lease wrapper, not the app. */
const TOOL_KEY = /^((NEXT_PUBLIC_)?CONVEX|WORKER_LEASE)_/;
const MARKET_KEY = /^((NEXT_PUBLIC_)?MARKET_(GOLD|CRYPTO)|BINGX_MARKET_DATA)_PAIRS$/;
const FILE_KEY = /(?<!HEALTH)_PATH$/;
/**
 * Matches env file values that may have been misread: those with an unexpanded variable, an unmatched quote, an escape,
 * or a character from a wrong encoding or a word processor.
 */
const AMBIGUOUS_VALUE_PATTERN = /\$[\w{(]|^["'`]|[\\\uFFFD\u201C\u201D\u2018\u2019\p{Cf}\p{Cc}]/u;

/**
 * Compares legacy's settings with the platform's, and returns the differences that are not in
 * `legacy.acceptedDifferences`.
 * @param partial true if legacy may set further keys elsewhere, in which case only the given keys are compared
 */
export function compareSettings(
  legacy: AppEnvVariables,
  platform: PlatformSettings,
  { partial = false }: { readonly partial?: boolean } = {},
): SettingDifference[] {
  const accepted = platform.legacy.acceptedDifferences ?? [];
  return [...compareTuning(legacy, platform), ...compareMarkets(legacy, platform), ...findUnknownKeys(legacy, platform)]
    .filter(({ key }) => !accepted.includes(key) && (!partial || key in legacy))
    .map((difference) => withholdValues(difference, legacy));
}

function compareTuning(legacy: AppEnvVariables, { tuning, app }: PlatformSettings): SettingDifference[] {
  const differences = new Map<string, SettingDifference>();
  for (const entry of buildEnvContract({ app })) {
    const { key } = entry;
    if (entry.secret || REPLACED_KEYS.has(key) || MARKET_KEY.test(key)) continue;
    if (OPTIONAL_KEYS.has(key) && !(key in legacy)) continue;
    for (const [section, service] of Object.entries(SERVICE_BY_TUNING_SECTION) as [TuningSection, AppService][]) {
      if (!entry.services.includes(service)) continue;
      // If `tuning` sets a custom variable (one not in ENV_CONTRACT) for only some services, skip the comparison for
      // the other services.
      const isSetElsewhere = !(key in tuning[section]) && Object.values(tuning).some((values) => key in values);
      if (!ENV_CONTRACT.includes(entry) && isSetElsewhere) continue;
      const store = STORE_SWITCH_KEYS.find((name) => name === key);
      const before = effectiveValue(entry, legacy[key]);
      const after = effectiveValue(
        entry,
        store ? String(isStoredInPostgres(tuning[section], store)) : tuning[section][key],
      );
      if (before === after) continue;
      const obstacle = findObstacle(entry, service, before);
      // If a setting differs in the same way for several services, report it as one difference.
      const id = JSON.stringify([key, before, after, obstacle]);
      const fields = [...(differences.get(id)?.fields ?? []), `tuning.${section}`];
      differences.set(id, { key, fields, legacy: before, platform: after, obstacle });
    }
  }
  return [...differences.values()];
}

/** Returns a setting's value after the app's defaults apply, in the format of the environment file's `tuning`. */
function effectiveValue({ key, kind, default: fallback }: EnvEntry, written: string | undefined): string | null {
  const value = (written ?? fallback)?.trim();
  if (value === undefined) return null;
  if (kind === "boolean")
    return /^(1|true|yes|on)$/i.test(value) ? "true" : /^(0|false|no|off|)$/i.test(value) ? "false" : value;
  if (kind === "int" || kind === "number") {
    // The app reads an empty numeric setting as 0 if it is listed in ENV_RANGES, and as its default otherwise.
    if (value === "" && !ENV_RANGES.some(({ keys }) => keys.includes(key))) return fallback;
    return Number.isFinite(Number(value)) ? String(Number(value)) : value;
  }
  return (kind === "csv" ? splitList(value).join(",") : value) || fallback || null;
}

function findObstacle(entry: EnvEntry, service: AppService, value: string | null): UncopyableSettingReason | undefined {
  if (value === null) return "unset";
  if (AMBIGUOUS_VALUE_PATTERN.test(value)) return "ambiguous";
  if (findEnvValueError(entry, value)) return "invalid";
  if (REFUSED_IN_PRODUCTION.includes(entry.key) && value !== "false") return "fixed";
  if (findTuningError(service, entry.key, value, [entry])) return "fixed";
  if (findUnsupportedReason(entry.key, value)) return "unsupported";
  if (entry.key === "TRADINGVIEW_COOKIES_PATH") return "cookies";
  return FILE_KEY.test(entry.key) ? "file" : undefined;
}

function compareMarkets(legacy: AppEnvVariables, { markets }: PlatformSettings): SettingDifference[] {
  const readPairs = (text: string | null | undefined): string[] | undefined => {
    const pairs = splitList(text ?? "");
    return pairs.length > 0 ? [...new Set(pairs)] : undefined;
  };
  const readSection = (key: string): string[] =>
    readPairs(legacy[key]) ?? readPairs(ENV_CONTRACT.find((entry) => entry.key === key)?.default) ?? [];
  const [gold, crypto] = [readSection("MARKET_GOLD_PAIRS"), readSection("MARKET_CRYPTO_PAIRS")];
  const overlap = findDuplicatePairErrors({ gold, crypto }).length > 0 ? "invalid" : undefined;
  const compare = (
    key: string,
    field: keyof typeof markets,
    before: readonly string[] | undefined,
    after: readonly string[],
    otherwise?: UncopyableSettingReason,
  ): SettingDifference[] => {
    if (!before || before.map(toExchangePairName).join() === after.map(toExchangePairName).join()) return [];
    const obstacle = marketsSchema.shape.gold.safeParse(before).success ? otherwise : "invalid";
    return [{ key, fields: [`markets.${field}`], legacy: before.join(), platform: after.join(), obstacle }];
  };
  // If BINGX_MARKET_DATA_PAIRS is unset, the app ingests market data for all its gold and crypto trading pairs.
  // Differences in these two lists are reported under MARKET_GOLD_PAIRS and MARKET_CRYPTO_PAIRS.
  const sections = [...gold, ...crypto];
  const ingested = readPairs(legacy.BINGX_MARKET_DATA_PAIRS) ?? sections;
  // Drop pair aliases, so that the suggested settings never ingest one exchange symbol under two names.
  const omitAliases = (pairs: readonly string[]): string[] => ingestedPairs({ gold: pairs, crypto: [] });
  const shown = (key: string, section: "gold" | "crypto"): SettingDifference[] =>
    compare(key, section, readPairs(legacy[key]), markets[section], "derived");
  return [
    ...compare("MARKET_GOLD_PAIRS", "gold", gold, markets.gold, overlap),
    ...compare("MARKET_CRYPTO_PAIRS", "crypto", crypto, markets.crypto, overlap),
    ...compare(
      "BINGX_MARKET_DATA_PAIRS",
      "bingxOverride",
      omitAliases(ingested),
      omitAliases(markets.bingxOverride ?? sections),
    ),
    ...shown("NEXT_PUBLIC_MARKET_GOLD_PAIRS", "gold"),
    ...shown("NEXT_PUBLIC_MARKET_CRYPTO_PAIRS", "crypto"),
  ];
}

/**
 * Reports legacy's environment variables that are not among the app's known settings. A newer release of the app, or
 * its runtime, may read them (TZ, HTTPS_PROXY).
 */
function findUnknownKeys(legacy: AppEnvVariables, platform: PlatformSettings): SettingDifference[] {
  const known = new Set([...buildEnvContract(platform).map(({ key }) => key), ...SECRETS.map(({ field }) => field)]);
  return (
    Object.keys(legacy)
      // Skip keys whose value is empty or only "=": the last line of a multi-line base64 secret parses as such a key.
      .filter((key) => !known.has(key) && !TOOL_KEY.test(key) && !/^=*$/.test(legacy[key]))
      .map((key) => ({ key, fields: [], platform: null, obstacle: "unknown" }))
  );
}

function withholdValues(difference: SettingDifference, siblings: AppEnvVariables): SettingDifference {
  const { key, fields, legacy, platform } = difference;
  const isSecret = (value: string | null | undefined): boolean =>
    typeof value === "string" && looksSecret(key, value, siblings);
  const obstacle = difference.obstacle ?? (isSecret(legacy) ? "secret" : undefined);
  // Hide a malformed value from the report, since it may be a secret that was pasted on the wrong line.
  const isWithheld = legacy === undefined || isSecret(legacy) || obstacle === "invalid" || obstacle === "ambiguous";
  return {
    key,
    fields,
    ...(!isWithheld && { legacy }),
    ...(!isSecret(platform) && { platform }),
    ...(obstacle && { obstacle }),
  };
}

function splitList(text: string): string[] {
  return text
    .split(",")
    .map((item) => item.trim())
    .filter(Boolean);
}
