/** Guardrails for the secret store: Terraform never handles a secret value, and no policy grants excess access. */
import { type Secret, SECRETS, getSecretVariablePath } from "../../contracts/secrets";

/** The arguments of a Terraform resource or data source that the secret store guardrails read. */
export interface SecretResourceArguments {
  readonly path?: unknown;
  readonly name?: string;
  readonly rules_hcl?: string;
  readonly job_acl?: { readonly job_id?: string };
}

/** Resource and data source types that put a Vault secret's value into the state. */
const VAULT_VALUE_TYPES: ReadonlySet<string> = new Set([
  "vault_kv_secret",
  "vault_kv_secret_v2",
  "vault_generic_secret",
]);
/** Matches the paths of the Nomad variables that hold current secrets and their previous versions. */
const SECRET_FOLDERS = /^\/?secret(s|-history)\//;

/**
 * Returns the violations of a resource that handles a secret value or grants excess access to secrets.
 * @param block returns the resource's arguments; called only for resource types that have a rule
 */
export function secretStoreViolations(
  type: string,
  where: string,
  block: () => SecretResourceArguments | undefined,
  catalog: readonly Secret[] = SECRETS,
): string[] {
  if (VAULT_VALUE_TYPES.has(type) || (type === "nomad_variable" && SECRET_FOLDERS.test(String(block()?.path))))
    return [
      `[no-secret-in-state] ${where} (${type}): reads or writes a secret, so its value would be in Terraform's state and plans. ` +
        "Fix: write it with gvfx secrets put, and read it in a template",
    ];
  return type === "nomad_acl_policy" ? policyViolations(block() ?? {}, catalog) : [];
}

function policyViolations(
  { name = "", rules_hcl: rules = "", job_acl: workload }: SecretResourceArguments,
  catalog: readonly Secret[],
): string[] {
  if (!workload && !name.endsWith("-reader")) return [];
  const own = catalog.filter(({ readers }) => readers.some((reader) => reader === workload?.job_id));
  return [...rules.matchAll(/\bpath\s+"([^"]+)"\s*\{([^}]*)\}/g)].flatMap(([, pattern, body]) => {
    const allowed = own.some(({ path }) => getSecretVariablePath(path) === pattern) ? ["list", "read"] : ["list"];
    const excess = [...body.matchAll(/"([\w-]+)"/g)]
      .map(([, capability]) => capability)
      .filter((capability) => capability !== "deny" && !allowed.includes(capability));
    if (excess.length === 0 || !matchesSecretPaths(pattern, catalog)) return [];
    return [
      `[own-secrets] policy ${name}: grants ${excess.join(", ")} on ${pattern}, which covers secrets: ` +
        "a job may only read its own secrets, and the read-only token may read none. Fix: grant read only on the exact paths of the job's own secrets",
    ];
  });
}

function matchesSecretPaths(pattern: string, catalog: readonly Secret[]): boolean {
  const glob = new RegExp(`^${pattern.replace(/[^\w*]/g, "\\$&").replaceAll("*", ".*")}$`);
  return (
    SECRET_FOLDERS.test(pattern) ||
    catalog.some(({ path }) => glob.test(getSecretVariablePath(path)) || glob.test(`secret-history/${path}/1`))
  );
}
