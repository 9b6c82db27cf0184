/** `gvfx doctor` checks of the operator's existing Vault (or OpenBao). */
import { compareVersions } from "../../../../contracts/versions";
import { JOBS } from "../../../../contracts/services";
import { vaultRole } from "../../../../contracts/identity";
import { quoteIfNeeded } from "../../../../contracts/shell";
import type { Environment } from "../../../../environments/schema";
import { vaultCurlHint, type VaultHealth, type VaultMount } from "../../../systems/vault";
import { findAuthMethodConflict, findKvMountConflict } from "../../../systems/vault-ownership";
import type { DoctorCheck } from "../check";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { checkClockOffset } from "../clock";
import type { DoctorContext } from "../context";
import { checkService, type ServiceCheckTarget } from "../../../systems/service-check";
import { MIN_CONSUL_AND_VAULT_TOKEN_TTL, MIN_VAULT_VERSION, MAX_CONSUL_AND_VAULT_CLOCK_SKEW } from "../thresholds";

const TOKEN_VARIABLE = "VAULT_TOKEN";
const SET_TOKEN_FIX = `export ${TOKEN_VARIABLE}=<a token that may write mounts, auth methods and policies>`;

type CapabilitiesByPath = Readonly<Record<string, readonly string[]>>;
type Vault = NonNullable<Environment["vault"]>;

interface CheckOptions {
  readonly needs?: readonly string[];
  /** A specific server to check, instead of whichever responds at Vault's address. */
  readonly server?: string;
  /** Id of the prerequisite check that reports whether the server is reachable. */
  readonly after?: string;
}

export function vaultChecks({ vault: settings, nomad }: Environment): DoctorCheck[] {
  if (!settings) return [];
  const { address, servers, kvMount, authPath } = settings;
  const check = (
    id: string,
    title: string,
    run: (context: DoctorContext) => Promise<CheckOutcome>,
    { needs = [address], server, after = "vault.answers" }: CheckOptions = {},
  ): DoctorCheck => ({
    id: `vault.${id}`,
    target: "Vault",
    title,
    needs,
    run: (context) => {
      if (needs.includes(TOKEN_VARIABLE) && !context.credentials.vaultToken)
        return Promise.resolve(inconclusiveOutcome(`not checked: ${TOKEN_VARIABLE} is not set`, SET_TOKEN_FIX));
      return checkService(
        describeVaultService(settings, context, server),
        () => (needs.includes(TOKEN_VARIABLE) ? runIfUnsealed(settings, context, run) : run(context)),
        after === `vault.${id}` ? undefined : after,
      );
    },
  });
  const ofServer = (server: string): CheckOptions => ({ needs: [server], server, after: `vault.${server}.unsealed` });
  const withToken = { needs: [address, TOKEN_VARIABLE] };
  return [
    check("answers", "reachable", async ({ vault }) =>
      passedOutcome(`${address}, version ${(await vault().health()).version}`),
    ),
    ...servers.flatMap((server) => [
      check(
        `${server}.unsealed`,
        `${server} unsealed`,
        async ({ vault }) => checkVaultUnsealed(vaultServerUrl(settings, server), await vault(server).health()),
        ofServer(server),
      ),
      check(
        `${server}.version`,
        `${server} version`,
        async ({ vault }) => checkVaultVersion(server, await vault(server).health()),
        ofServer(server),
      ),
      check(
        `${server}.clock`,
        `${server} clock`,
        async ({ vault }) =>
          checkClockOffset(
            (await vault(server).health()).clock,
            MAX_CONSUL_AND_VAULT_CLOCK_SKEW,
            "identities that Nomad signs would be refused",
            `On ${server}: timedatectl set-ntp true; on this machine too, if it is the one that is wrong`,
          ),
        ofServer(server),
      ),
    ]),
    check(
      "token",
      "deploy token",
      (context) => checkDeployToken(requiredCapabilities(settings, nomad.namespace), context),
      withToken,
    ),
    check(
      "mount",
      `secrets mount ${kvMount}`,
      async ({ vault }) => checkVaultSecretsMount(settings, await vault().mounts()),
      withToken,
    ),
    check(
      "login",
      `login ${authPath}`,
      async ({ vault }) => checkVaultAuthMethodConflict(settings, await vault().authMethods()),
      withToken,
    ),
  ];
}

/** Runs a check only if Vault is unsealed. A sealed Vault responds only to health requests. */
async function runIfUnsealed(
  { servers }: Vault,
  context: DoctorContext,
  run: (context: DoctorContext) => Promise<CheckOutcome>,
): Promise<CheckOutcome> {
  const { sealed, initialized } = await context.vault().health();
  return sealed || !initialized
    ? inconclusiveOutcome("not checked: Vault is sealed", `Fix vault.${servers[0]}.unsealed first`)
    : run(context);
}

function describeVaultService(vault: Vault, { credentials }: DoctorContext, server?: string): ServiceCheckTarget {
  const address = vaultServerUrl(vault, server);
  return {
    name: "Vault",
    address,
    caVariable: "VAULT_CACERT",
    caGiven: credentials.vaultCa !== undefined,
    checkCommand: vaultCurlHint(address),
  };
}

/** Returns the URL of one Vault server: its host name, with the scheme and port of `vault.address`. */
function vaultServerUrl(vault: Vault, server?: string): string {
  const address = new URL(vault.address);
  if (server !== undefined) address.hostname = server;
  return address.origin;
}

export function checkVaultUnsealed(
  address: string,
  { initialized, sealed, standby, isolationReason: apart }: VaultHealth,
): CheckOutcome {
  if (!initialized)
    return failedOutcome(
      "is not initialized",
      `VAULT_ADDR=${quoteIfNeeded(address)} vault operator init, once; keep the unseal keys apart from each other`,
    );
  if (sealed)
    return failedOutcome(
      "is sealed: no task would get its secrets",
      `VAULT_ADDR=${quoteIfNeeded(address)} vault operator unseal, until the threshold is reached`,
    );
  if (apart !== undefined)
    return failedOutcome(
      `is unsealed, and ${apart}: this server responds only to health requests`,
      `VAULT_ADDR=${quoteIfNeeded(address)} vault status; then check the server's log, and port 8201 between Vault's servers`,
    );
  return passedOutcome(standby ? "unsealed, standby" : "unsealed, active");
}

/**
 * Checks that Vault is at least `MIN_VAULT_VERSION`. OpenBao always passes: its version numbers start at 2, and it has
 * all features of Vault 1.14.
 */
export function checkVaultVersion(server: string, { version }: VaultHealth): CheckOutcome {
  return compareVersions(version, MIN_VAULT_VERSION) < 0
    ? failedOutcome(
        `${version} is older than ${MIN_VAULT_VERSION}, the first version that accepts Nomad's workload identities`,
        `Upgrade Vault on ${server} to ${MIN_VAULT_VERSION} or later`,
      )
    : passedOutcome(version);
}

/** Returns the Vault paths that the foundation stack writes, each with the capabilities that its token needs there. */
function requiredCapabilities(vault: Vault, namespace: string): CapabilitiesByPath {
  return {
    ...(vault.existingKvMount ? {} : { [`sys/mounts/${vault.kvMount}`]: ["create", "update"] }),
    [`sys/auth/${vault.authPath}`]: ["sudo"],
    [`sys/policies/acl/${vaultRole(namespace, JOBS.api)}`]: ["create", "update"],
    [`auth/${vault.authPath}/config`]: ["create", "update"],
    [`auth/${vault.authPath}/role/${vaultRole(namespace, JOBS.api)}`]: ["create", "update"],
  };
}

async function checkDeployToken(needed: CapabilitiesByPath, { vault }: DoctorContext): Promise<CheckOutcome> {
  const own = await vault().ownToken();
  if (!own)
    return failedOutcome(
      "the token has expired, was revoked, or belongs to another Vault or namespace",
      `vault login, or ${SET_TOKEN_FIX}`,
    );
  if (own.ttlSeconds !== undefined && own.ttlSeconds < MIN_CONSUL_AND_VAULT_TOKEN_TTL.seconds)
    return failedOutcome(
      `expires in ${own.ttlSeconds} s, too soon for a first deploy (${MIN_CONSUL_AND_VAULT_TOKEN_TTL})`,
      `vault token renew -increment=${MIN_CONSUL_AND_VAULT_TOKEN_TTL}, or log in again`,
    );
  const has = await vault().capabilities(Object.keys(needed));
  if (!has)
    return inconclusiveOutcome(
      "the Vault token is accepted, but its permissions could not be determined",
      `Check that it can write: vault token capabilities ${Object.keys(needed)[0]}`,
    );
  const lacking = Object.entries(needed)
    .filter(([path, rights]) => !has[path].includes("root") && !rights.some((right) => has[path].includes(right)))
    .map(([path]) => path);
  return lacking.length > 0
    ? failedOutcome(
        `may not write ${lacking.join(", ")}, which the foundation stack needs to write`,
        `${SET_TOKEN_FIX}; a policy needs create, update, and sudo for sys/auth/*`,
      )
    : passedOutcome("accepted, may write what foundation writes");
}

const listingDeniedOutcome = (what: string): CheckOutcome =>
  inconclusiveOutcome(`the token may not list ${what}`, SET_TOKEN_FIX);

export function checkVaultSecretsMount(
  vault: Vault,
  mounts: ReadonlyMap<string, VaultMount> | undefined,
): CheckOutcome {
  if (!mounts) return listingDeniedOutcome("mounts");
  const conflict = findKvMountConflict(vault, mounts);
  if (conflict) return failedOutcome(conflict.problem, conflict.fix);
  return passedOutcome(mounts.has(vault.kvMount) ? "exists, KV version 2" : "free: foundation creates it");
}

export function checkVaultAuthMethodConflict(
  vault: Vault,
  methods: ReadonlyMap<string, VaultMount> | undefined,
): CheckOutcome {
  if (!methods) return listingDeniedOutcome("auth methods");
  const conflict = findAuthMethodConflict(vault, methods);
  if (conflict) return failedOutcome(conflict.problem, conflict.fix);
  return passedOutcome(methods.has(vault.authPath) ? "exists, of type jwt" : "free: foundation creates it");
}
