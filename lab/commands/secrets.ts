/**
 * Fills the lab's secret store with every secret that a job reads. Values are generated once, kept on later runs, and
 * never printed.
 */
import { type Secret, SECRETS, buildSecretCatalog } from "../../contracts/secrets";
import type { Environment } from "../../environments/schema";
import { LAB_EXCHANGE_KEY } from "../doubles/exchange/lab-key";
import { UnexpectedResponse } from "../../scripts/systems/http";
import { requireSecretDerivationRule, generateSecretValue } from "../../scripts/keys/secrets/values";
import type { LabApiEndpoint } from "../systems/credentials";
import { connect } from "../../scripts/systems/connect";
import type { SecretStore } from "../../scripts/systems/secret-store";
import { VaultClient } from "../../scripts/systems/vault";
import { VaultSecretStore } from "../../scripts/systems/vault-secret-store";
import { ConsulClient } from "../../scripts/systems/consul/client";

/**
 * Secrets that are optional for the app but required by the test doubles: the fake exchange needs an API key and a
 * signing key, and the fake alert receiver needs a token.
 */
const SECRETS_REQUIRED_BY_DOUBLES: ReadonlySet<string> = new Set(["BINGX_API_KEY", "BINGX_SECRET_KEY", "ALERT_TOKEN"]);

/**
 * The lab's exchange API key. It is fixed, because the exchange's test double verifies request signatures against it.
 */
const EXCHANGE_KEY: Readonly<Record<string, string>> = {
  BINGX_API_KEY: LAB_EXCHANGE_KEY.apiKey,
  BINGX_SECRET_KEY: LAB_EXCHANGE_KEY.secretKey,
};

const SNAPSHOT_TOKEN = SECRETS.find(({ field }) => field === "CONSUL_SNAPSHOT_TOKEN")!;

/**
 * Generates a value for every secret that the lab's jobs require, grouped by path.
 * @param known values to use instead of generated ones, by field
 */
export function generateLabSecrets(
  env: Environment,
  known: Readonly<Record<string, string>> = {},
): ReadonlyMap<string, Readonly<Record<string, string>>> {
  const paths = new Map<string, Record<string, string>>();
  const values: Record<string, string> = {};
  const wanted = buildSecretCatalog(env).filter(
    (secret) =>
      secret.readers.length > 0 &&
      (secret.required || SECRETS_REQUIRED_BY_DOUBLES.has(secret.field) || Object.hasOwn(known, secret.field)),
  );
  for (const secret of buildSecretCatalog(env))
    if (secret.readers.length > 0) paths.set(secret.path, paths.get(secret.path) ?? {});
  // Generate secrets whose origin is "derived" last, because they are computed from the other secrets' values.
  for (const secret of [...wanted].sort((a, b) => Number(a.origin === "derived") - Number(b.origin === "derived"))) {
    values[secret.field] =
      known[secret.field] ?? EXCHANGE_KEY[secret.field] ?? createLabSecretValue(secret, env, values);
    paths.get(secret.path)![secret.field] = values[secret.field];
  }
  return paths;
}

function createLabSecretValue(secret: Secret, env: Environment, made: Readonly<Record<string, string>>): string {
  // Other secrets that an operator normally supplies are generated too: the test doubles accept any value.
  return secret.origin === "derived"
    ? requireSecretDerivationRule(secret).make(env, made)
    : generateSecretValue(secret.field);
}

export class LabSecrets {
  private readonly store: SecretStore;

  /**
   * @param consul Consul endpoint with a token that may create ACL tokens. It is used to create a dedicated token for
   * the backup job's Consul snapshots, which need ACL write access, so that no job receives this endpoint's token
   */
  constructor(
    private readonly env: Environment,
    vault: LabApiEndpoint | undefined,
    private readonly consul?: LabApiEndpoint,
  ) {
    this.store =
      vault && env.vault
        ? new VaultSecretStore(new VaultClient(vault.address, { ca: vault.caPem }, vault.token), env.vault.kvMount)
        : connect(env).secrets("fill the lab's secrets");
  }

  /**
   * Writes each secret path that does not exist yet.
   * @returns the number of paths written
   * @throws Error on an unexpected response from the store or Consul; paths already written are kept
   */
  async fill(): Promise<number> {
    const known: Record<string, string> = {};
    if (
      this.consul &&
      this.env.dataPlane.backup.clusterSnapshots.consul.permitted &&
      !(await this.read(SNAPSHOT_TOKEN.path))
    )
      known[SNAPSHOT_TOKEN.field] = await createSnapshotToken(this.consul);
    let written = 0;
    for (const [path, data] of generateLabSecrets(this.env, known)) {
      if (await this.store.read(path)) continue;
      await this.store.write(path, data, undefined);
      written++;
    }
    return written;
  }

  /** Returns all secret values, so that output can be searched for leaks. */
  async values(): Promise<string[]> {
    const all: string[] = [];
    for (const path of generateLabSecrets(this.env).keys()) all.push(...Object.values((await this.read(path)) ?? {}));
    return all;
  }

  /** Returns a secret's fields, or undefined if it is missing or deleted. */
  private async read(path: string): Promise<Readonly<Record<string, string>> | undefined> {
    const secret = await this.store.read(path);
    return secret && !secret.deleted ? secret.fields : undefined;
  }
}

/** Creates the Consul token that the backup job uses to take snapshots. */
async function createSnapshotToken({ address, token, caPem }: LabApiEndpoint): Promise<string> {
  const consul = new ConsulClient(address, { ca: caPem }, token);
  return consul.createToken("gvfx-backup: snapshots of Consul", "global-management").catch((error: unknown) => {
    if (!(error instanceof UnexpectedResponse)) throw error;
    throw new Error(
      `Consul returned ${error.status} when creating the snapshot token, so backups cannot include a Consul snapshot.\nFix: check its log: npm run gvfx -- lab logs consul-1`,
    );
  });
}
