/** Finds stored secrets that neither the platform nor `app.secrets` declares. The result holds names, never values. */
import {
  PREVIOUS_BACKUP_KEYS_FIELD,
  DECLARED_SECRETS_FOLDER,
  buildSecretCatalog,
  getSecretVariablePath,
} from "../../../contracts/secrets";
import { quoteIfNeeded, quoteShellWord } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import { gvfxInvocation } from "../../command/invocation";
import { secretDisplayPath, type SecretListing, type SecretStore } from "../../systems/secret-store";
import type { SecretPathReadResult } from "./state";

interface UndeclaredSecret {
  readonly path: string;
  /** Name of the undeclared field. Set only if the secret path that contains it is declared. */
  readonly field?: string;
  /** The command that removes the undeclared secret. */
  readonly remove: string;
}

export interface UndeclaredSecrets {
  readonly undeclared: readonly UndeclaredSecret[];
  /** Secret store folders and paths that could not be listed, and so may hold more undeclared secrets. */
  readonly unlisted: SecretListing["unlisted"];
}

/** Finds the stored secrets that are not declared. @param stored the contents of the declared secret paths */
export async function findUndeclaredSecrets(
  env: Environment,
  store: SecretStore,
  stored: ReadonlyMap<string, SecretPathReadResult>,
): Promise<UndeclaredSecrets> {
  const catalog = buildSecretCatalog(env);
  const isDeclared = (path: string, field: string): boolean =>
    catalog.some(
      (one) => one.path === path && one.field === (field === PREVIOUS_BACKUP_KEYS_FIELD ? "BACKUP_KEY" : field),
    );
  // If the Vault KV mount is shared with other applications, list only the folder of the `app.secrets` setting, so that
  // their secrets are not reported.
  const { paths, unlisted } = await store.list(env.vault?.existingKvMount ? DECLARED_SECRETS_FOLDER : "");
  const fields = [...stored].flatMap(([path, at]) =>
    Object.keys(at === "unreadable" ? {} : (at?.fields ?? {}))
      .filter((field) => !isDeclared(path, field))
      .map((field) => ({ path, field, remove: buildRemoveCommand(env, path, field) })),
  );
  return {
    undeclared: [
      ...paths.filter((path) => !stored.has(path)).map((path) => ({ path, remove: buildRemoveCommand(env, path) })),
      ...fields,
    ],
    unlisted: [
      ...unlisted,
      ...[...stored].flatMap(([path, at]) =>
        at === "unreadable" ? { path, reason: "this token may not read its fields" } : [],
      ),
    ],
  };
}

function buildRemoveCommand({ vault, nomad }: Environment, path: string, field?: string): string {
  if (vault) {
    const namespace = vault.namespace ? `-namespace=${vault.namespace} ` : "";
    const target = `${namespace}-mount=${vault.kvMount} ${quoteIfNeeded(path)}`;
    return field === undefined
      ? `vault kv metadata delete ${target}`
      : `vault kv patch -remove-data=${quoteIfNeeded(field)} ${target}`;
  }
  const target = `-namespace=${nomad.namespace} ${getSecretVariablePath(path)}`;
  if (field === undefined) return `nomad var purge ${target}`;
  // Add a placeholder item when deleting the field, because Nomad rejects a variable without items.
  const filter = `del(.Items[${JSON.stringify(field)}]) | .Items.PLACEHOLDER = "empty"`;
  return `nomad var get -out=json ${target} | jq ${quoteShellWord(filter)} | nomad var put -in=json -out=none -`;
}

export function formatUndeclaredSecrets(env: Environment, { undeclared, unlisted }: UndeclaredSecrets): string[] {
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : [`  ${title}`, ...lines.map((line) => `    ${line}`)];
  return [
    ...section(
      `stored, but not declared; declare each in app.secrets, or remove it with ${env.vault ? "an administrator's" : "the management"} token`,
      undeclared.map(
        ({ path, field, remove }) => `${field ? `${field} in ` : ""}${secretDisplayPath(env, path)}: ${remove}`,
      ),
    ),
    ...section(
      `not checked for undeclared secrets; the operator's token needs the current policy: ${gvfxInvocation(env.name)} deploy foundation`,
      unlisted.map(({ path, reason }) => `${secretDisplayPath(env, path)}: ${reason}`),
    ),
  ];
}
