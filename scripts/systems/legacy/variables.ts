/** The app's environment variables on the legacy host that the data migration (`gvfx data move`) reads and changes. */
import { POSTGRES_STORAGE_FLAGS, type PostgresStorageFlag } from "../../../contracts/app-store";
import type { LegacyHostReader } from "./types";

export const CONVEX_URL_VARIABLE = "CONVEX_URL";
export const TIMESCALE_URL_VARIABLE = "TIMESCALE_URL";
/** The environment variable that makes the app keep its trading data in Postgres. The app cannot trade without it. */
export const STORE_TRADING_IN_POSTGRES_ENV_FLAG = POSTGRES_STORAGE_FLAGS.trading;
/** Variables that each make the app keep part of its data in the Postgres database at TIMESCALE_URL. */
export const POSTGRES_STORAGE_ENV_FLAGS: readonly PostgresStorageFlag[] = Object.values(POSTGRES_STORAGE_FLAGS);

/** The values that the legacy processes get for the given keys: the first env file that sets a key wins. */
export async function readEffectiveEnvValues(
  host: LegacyHostReader,
  { envFiles }: { readonly envFiles: readonly string[] },
  keys: readonly string[],
): Promise<Readonly<Record<string, string>>> {
  const values = await Promise.all(envFiles.map((path) => host.envValues(path, keys)));
  return Object.assign({}, ...values.reverse()) as Record<string, string>;
}
