/** The credentials that `docker login` stored on this machine, in its config file or in a credential helper. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { ProblemError } from "../../contracts/problem";
import { readText } from "../../contracts/text-file";
import { Duration } from "../../contracts/units";
import type { ProcessEnvVariables } from "../command/io";
import { DOCKER_HUB, OAUTH_REFRESH_TOKEN_USERNAME, canonicalRegistryName, type RegistryCredentials } from "./registry";
import { run } from "./run";
import { allowInDryRun } from "../command/write-guard";

/** The key for Docker Hub's login, both in Docker's config file and in credential helpers. */
export const DOCKER_HUB_AUTH_KEY = "https://index.docker.io/v1/";
/** Timeout of a Docker credential helper, long enough for the operator to unlock a keychain. */
const HELPER_TIMEOUT = Duration.minutes(1);

const optionalString = z.string().optional();
const configSchema = z.object({
  auths: z
    .record(
      z.string(),
      z.object({
        auth: optionalString,
        username: optionalString,
        password: optionalString,
        identitytoken: optionalString,
      }),
    )
    .nullish(),
  credsStore: optionalString,
  credHelpers: z.record(z.string(), z.string()).nullish(),
});
const helperSchema = z.object({ Username: z.string(), Secret: z.string() });

/** Returns the registry name for a key of `auths` or `credHelpers`, which may be a URL. */
export function registryFromAuthKey(key: string): string {
  return canonicalRegistryName(key.replace(/^https?:\/\//, "").split("/")[0]);
}

/**
 * Reads the credentials that `docker login` stored for a registry.
 * @returns undefined when the operator is not logged in to the registry
 * @throws ProblemError when the config file or its helper is broken
 */
export async function readDockerLogin(
  host: string,
  variables: ProcessEnvVariables,
): Promise<RegistryCredentials | undefined> {
  const folder = variables.DOCKER_CONFIG || (variables.HOME && join(variables.HOME, ".docker"));
  if (!folder || !existsSync(join(folder, "config.json"))) return undefined;
  const file = join(folder, "config.json");
  const registry = canonicalRegistryName(host);
  const config = parseJson(configSchema, readText(file).trim() || "{}");
  if (!config)
    throw new ProblemError(
      "invalid-docker-config",
      { file },
      `${file} is not a Docker config file, so the login to ${registry} cannot be read.\n` +
        `Fix: repair or move the file, then: docker login ${registry}`,
    );
  const entryIn = <T>(entries: Readonly<Record<string, T>> | null | undefined): T | undefined =>
    entries?.[registry] ?? Object.entries(entries ?? {}).find(([key]) => registryFromAuthKey(key) === registry)?.[1];

  const helper = entryIn(config.credHelpers) ?? config.credsStore;
  if (helper) return queryCredentialHelper(`docker-credential-${helper}`, registry, variables);
  const { auth, username, password, identitytoken } = entryIn(config.auths) ?? {};
  if (identitytoken) return { username: OAUTH_REFRESH_TOKEN_USERNAME, password: identitytoken };
  const [, user = username, secret = password] =
    /^([^:]*):(.*)$/s.exec(Buffer.from(auth ?? "", "base64").toString()) ?? [];
  return user && secret ? { username: user, password: secret } : undefined;
}

async function queryCredentialHelper(
  helper: string,
  registry: string,
  variables: ProcessEnvVariables,
): Promise<RegistryCredentials | undefined> {
  const output = await allowInDryRun("read", () =>
    run(helper, ["get"], {
      input: registry === DOCKER_HUB ? DOCKER_HUB_AUTH_KEY : registry,
      env: variables,
      accept: [0, 1],
      signal: AbortSignal.timeout(HELPER_TIMEOUT.milliseconds),
    }),
  ).then(
    (result) => result.output,
    () => "",
  );
  if (output.includes("credentials not found")) return undefined;
  const answer = parseJson(helperSchema, output);
  if (answer) return answer.Secret ? { username: answer.Username, password: answer.Secret } : undefined;
  // Omit the helper's output from the error: it may contain the password.
  throw new ProblemError(
    "credential-helper-failed",
    { helper, registry },
    `${helper}, which Docker's config file names, is not on PATH or failed, so the login to ${registry} cannot be read.\n` +
      `Fix: docker login ${registry}`,
  );
}

function parseJson<T>(schema: z.ZodType<T>, source: string): T | undefined {
  try {
    return schema.parse(JSON.parse(source));
  } catch {
    return undefined;
  }
}
