/**
 * Checks that the environment's Vault paths do not conflict with existing mounts. The foundation stack changes only
 * mounts that it created.
 */
import { ProblemError } from "../../contracts/problem";
import type { Environment } from "../../environments/schema";
import { openClientIfCredentialsSet, type Connection } from "./connection";
import type { VaultMount } from "./vault";

type VaultSettings = NonNullable<Environment["vault"]>;
type Mounts = ReadonlyMap<string, VaultMount>;

/**
 * Descriptions that identify the KV mount and the auth method as created by the foundation stack. They are the same in
 * every release.
 */
const KV_MOUNT_DESCRIPTION = "Secrets of tv-goldviewfx";
export const NOMAD_AUTH_METHOD_DESCRIPTION = "Workload identities of Nomad";

interface VaultConflict {
  readonly problem: string;
  readonly fix: string;
}

const CHOOSE_OTHER_MOUNT_FIX = "choose another vault.kvMount in the environment file";

export function findKvMountConflict(
  { kvMount, existingKvMount }: VaultSettings,
  mounts: Mounts,
): VaultConflict | undefined {
  const found = findOverlap(kvMount, mounts);
  if (!found)
    return existingKvMount
      ? {
          problem: `vault.existingKvMount is set, but Vault has no mount ${kvMount}`,
          fix: "correct vault.kvMount, or remove vault.existingKvMount so that foundation creates the mount",
        }
      : undefined;
  const [path, mount] = found;
  const wrongType = findKvTypeConflict(kvMount, path, mount);
  if (wrongType || existingKvMount || mount.description === KV_MOUNT_DESCRIPTION) return wrongType;
  return {
    problem: `the mount ${kvMount} already exists, and foundation did not create it`,
    fix: `set vault.existingKvMount to true to keep the platform's secrets in it, or ${CHOOSE_OTHER_MOUNT_FIX}`,
  };
}

/**
 * Returns a conflict unless `mount` is a KV version 2 mount at exactly `kvMount`.
 * @param path the mount's path, which may be above or below `kvMount`
 */
export function findKvTypeConflict(
  kvMount: string,
  path: string,
  { type, options }: VaultMount,
): VaultConflict | undefined {
  if (path !== kvMount)
    return { problem: `${kvMount} overlaps the existing mount ${path}`, fix: CHOOSE_OTHER_MOUNT_FIX };
  if (type !== "kv")
    return { problem: `the mount ${kvMount} has type ${type}, not KV version 2`, fix: CHOOSE_OTHER_MOUNT_FIX };
  if (options.version === "2") return undefined;
  return {
    problem: `the mount ${kvMount} is KV version 1, which has no check-and-set or history; the platform needs version 2`,
    fix: `${CHOOSE_OTHER_MOUNT_FIX}, or upgrade it, which changes the paths of its other clients: vault kv enable-versioning ${kvMount}`,
  };
}

export function findAuthMethodConflict({ authPath }: VaultSettings, methods: Mounts): VaultConflict | undefined {
  const found = findOverlap(authPath, methods);
  if (!found) return undefined;
  const [path, { type, description }] = found;
  if (path === authPath && type === "jwt" && description === NOMAD_AUTH_METHOD_DESCRIPTION) return undefined;
  return {
    problem: `the auth method ${path} (${type}) already exists, and foundation did not create it`,
    fix: "choose another vault.authPath in the environment file",
  };
}

/** Finds a mount at, above or below a path. Vault does not allow nested mounts. */
function findOverlap(wanted: string, mounts: Mounts): readonly [string, VaultMount] | undefined {
  return [...mounts].find(([path]) => `${path}/`.startsWith(`${wanted}/`) || wanted.startsWith(`${path}/`));
}

/**
 * Checks for Vault mount conflicts, which would make the foundation stack's apply fail midway. Does nothing without
 * Vault or a token. If the token may not list mounts, the check is left to Terraform, which may still be able to
 * refresh its own mounts.
 * @throws ProblemError that lists the conflicts, or RejectedToken
 */
export async function requireNoVaultMountConflicts({ env, vault: open }: Connection): Promise<void> {
  const { vault } = env;
  const client = vault && openClientIfCredentialsSet(() => open("list mounts"));
  if (!vault || !client) return;
  const [mounts, methods] = await Promise.all([client.mounts(), client.authMethods()]);
  if (!mounts) await client.requireValidToken();
  const conflicts = [
    mounts && findKvMountConflict(vault, mounts),
    methods && findAuthMethodConflict(vault, methods),
  ].flatMap((conflict) => conflict ?? []);
  if (conflicts.length === 0) return;
  throw new ProblemError(
    "vault-conflict",
    { problems: conflicts.map(({ problem }) => problem) },
    ["foundation was not deployed:", ...conflicts.map(({ problem, fix }) => `${problem}.\nFix: ${fix}`)].join("\n"),
  );
}
