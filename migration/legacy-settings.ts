/** Reads the app's settings from the env files on the legacy host. */
import { ENV_CONTRACT, listServiceEnvEntries } from "../contracts/env";
import { ProblemError } from "../contracts/problem";
import { decodeTextBytes } from "../contracts/text-file";
import { parseDotenv, dotenvVariables } from "../scripts/systems/dotenv";
import type { AppEnvVariables } from "../scripts/systems/legacy/settings/compare";
import type { LegacyHost } from "./systems/legacy-host";

type FileReader = Pick<LegacyHost, "readFile" | "envValues">;

/** The env files that Next.js reads in every mode, highest precedence first. */
const FRONTEND_ENV_FILES = ["frontend/.env.local", "frontend/.env"];

/**
 * Returns the merged variables of legacy's backend and frontend env files.
 * @param envFiles the backend's env files, highest precedence first
 * @throws Error if a file cannot be read, or no backend file sets a variable
 */
export async function readLegacySettings(host: FileReader, envFiles: readonly string[]): Promise<AppEnvVariables> {
  const backend = await readEnvFiles(host, envFiles);
  if (Object.keys(backend).length === 0)
    throw new ProblemError(
      "legacy-settings-missing",
      { envFiles },
      `none of ${envFiles.join(", ")} in the legacy checkout sets a variable`,
    );
  const frontend = Object.entries(await readEnvFiles(host, FRONTEND_ENV_FILES));
  const isFrontendKey = (key: string): boolean => listServiceEnvEntries("frontend").some((entry) => entry.key === key);
  const isKnown = (key: string): boolean => ENV_CONTRACT.some((entry) => entry.key === key);
  return { ...backend, ...Object.fromEntries(frontend.filter(([key]) => isFrontendKey(key) || !isKnown(key))) };
}

/**
 * Reads and merges env files sequentially: sshd drops connections when too many start at once, and a preflight opens
 * others in parallel.
 */
async function readEnvFiles(host: FileReader, paths: readonly string[]): Promise<AppEnvVariables> {
  let variables: AppEnvVariables = {};
  for (const path of paths) variables = { ...(await readEnvFile(host, path)), ...variables };
  return variables;
}

/**
 * Reads one env file on the legacy host. For the variables in `ENV_CONTRACT`, it expands references to other variables,
 * as `gvfx data move` does.
 */
async function readEnvFile(host: FileReader, path: string): Promise<AppEnvVariables> {
  const file = await host.readFile(path);
  if (!file) return {};
  const parsed = dotenvVariables(parseDotenv(decodeTextBytes(Buffer.from(file.text, "latin1"))));
  return { ...parsed, ...(await host.envValues(path, [...new Set(ENV_CONTRACT.map(({ key }) => key))])) };
}
