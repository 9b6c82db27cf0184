/** Formats the report of missing secrets. It never includes a value. */
import { TRADINGVIEW_COOKIES } from "../../../contracts/tradingview";
import { pluralize } from "../../command/format";
import { secretDisplayPath, secretStoreName, type SecretStoreSettings } from "../../systems/secret-store";
import { missingSecretsByJob, type SecretStoreState, type SecretFieldState } from "./state";

const STATE_LABELS = {
  present: "there",
  missing: "missing",
  stale: "derived from a secret that has since changed",
  unreadable: "this token may not read it",
} as const;

/**
 * Returns the exit code of `secrets check`: 0 if all required secrets exist, 1 if any is missing or stale, otherwise 2
 * if any is unreadable.
 */
export function secretsExitCode(state: SecretStoreState): 0 | 1 | 2 {
  const required = state.secrets.filter((secret) => secret.required);
  if (
    state.missingPaths.length > 0 ||
    required.some((secret) => secret.state === "missing" || secret.state === "stale")
  )
    return 1;
  return required.some((secret) => secret.state === "unreadable") ? 2 : 0;
}

/** Returns the command that creates or restores a missing secret. */
function fixCommand({ secret: { field, path, origin } }: SecretFieldState, { deletedPaths }: SecretStoreState): string {
  return deletedPaths.get(path) ?? (origin === "operator" ? `gvfx secrets put ${field}` : "gvfx secrets init");
}

export function formatSecretsState(env: SecretStoreSettings, state: SecretStoreState): string {
  const line = (one: SecretFieldState): string =>
    `    ${one.secret.field.padEnd(24)} ${secretDisplayPath(env, one.secret.path).padEnd(30)} ` +
    `${STATE_LABELS[one.state]}${one.state === "unreadable" ? "" : `: ${fixCommand(one, state)}`}`;
  const toCreate = state.missingPaths.filter((path) => !state.deletedPaths.has(path));
  const needs = missingSecretsByJob(state);
  const there = state.secrets.filter((secret) => secret.state === "present").length;
  const lacking = state.secrets.filter((secret) => secret.required && secret.state !== "present").length;
  return [
    ...needs.flatMap(({ job, lacks, without }) => [
      ...(lacks.length > 0
        ? [`  ${job === "operator" ? "an operator's commands need" : `${job} requires`}`, ...lacks.map(line)]
        : []),
      ...(without.length > 0
        ? [`  ${job === "operator" ? "an operator" : job} can also use (optional)`, ...without.map(line)]
        : []),
    ]),
    ...(toCreate.length > 0
      ? [
          `  jobs wait until ${env.vault ? "Vault" : "Nomad"} has ${toCreate.length === 1 ? "this path" : "these paths"}, ` +
            `which may be empty: ${toCreate.map((path) => secretDisplayPath(env, path)).join(", ")}; create them: gvfx secrets init`,
        ]
      : []),
    ...[...state.deletedPaths.keys()].map(
      (path) => `  ${secretDisplayPath(env, path)} is deleted and can be restored; its readers wait for it`,
    ),
    ...(state.cookiesProblem
      ? [
          `  ${TRADINGVIEW_COOKIES} ${state.cookiesProblem}; store a new export: gvfx secrets rotate ${TRADINGVIEW_COOKIES} --file FILE`,
        ]
      : []),
    `${there} of ${pluralize(state.secrets.length, "secret")} are in ${secretStoreName(env)}; ` +
      (secretsExitCode(state) === 0
        ? "no required secret is missing"
        : `${pluralize(lacking, "required secret")} ${secretsExitCode(state) === 1 ? "missing or stale" : "unreadable"}`),
  ].join("\n");
}
