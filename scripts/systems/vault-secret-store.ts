/** The secret store in a KV version 2 mount of Vault. */
import { ProblemError } from "../../contracts/problem";
import { errorMessage } from "../command/format";
import { UnexpectedResponse } from "./http";
import {
  SecretWriteConflict,
  SecretAccessDenied,
  type SecretFields,
  type SecretListing,
  type SecretStore,
  type StoredSecret,
  type SecretStoreSettings,
} from "./secret-store";
import { CHECK_AND_SET_ERROR_TEXT, type VaultClient } from "./vault";
import { findKvTypeConflict } from "./vault-ownership";

export type VaultKvClient = Pick<VaultClient, "mountOf" | "listSecrets" | "readSecret" | "writeSecret">;

export class VaultSecretStore implements SecretStore {
  private readonly settings: SecretStoreSettings;
  private mountChecked: Promise<void> | undefined;

  constructor(
    private readonly client: VaultKvClient,
    private readonly mount: string,
  ) {
    this.settings = { vault: { kvMount: mount } };
  }

  async read(path: string): Promise<StoredSecret | undefined> {
    await this.checkMount();
    const secret = await this.client.readSecret(this.mount, path).catch((error: unknown) => {
      throw statusOf(error) === 403 ? new SecretAccessDenied(this.settings, path, "read", reasonOf(error)) : error;
    });
    if (!secret?.deleted || secret.destroyed) return secret;
    return { ...secret, undelete: `vault kv undelete -mount=${this.mount} -versions=${secret.version} ${path}` };
  }

  async write(path: string, fields: SecretFields, before: StoredSecret | undefined): Promise<void> {
    await this.checkMount();
    try {
      await this.client.writeSecret(this.mount, path, fields, before);
    } catch (error) {
      if (statusOf(error) === 403) throw new SecretAccessDenied(this.settings, path, "write", reasonOf(error));
      // Check the message too: Vault also answers 400 for other reasons, such as a mount that is being upgraded.
      if (statusOf(error) === 400 && errorMessage(error).includes(CHECK_AND_SET_ERROR_TEXT))
        throw new SecretWriteConflict(this.settings, path);
      if (statusOf(error) === 404)
        throw new Error(
          `Vault has no mount ${this.mount} (${errorMessage(error)}).\nFix: deploy foundation first, which creates it`,
          {
            cause: error,
          },
        );
      throw error;
    }
  }

  async list(folder: string): Promise<SecretListing> {
    try {
      const paths = (await this.client.listSecrets(this.mount, folder)).map((name) => folder + name);
      const below = await Promise.all(
        paths.map((path) => (path.endsWith("/") ? this.list(path) : { paths: [path], unlisted: [] })),
      );
      return { paths: below.flatMap((one) => one.paths), unlisted: below.flatMap((one) => one.unlisted) };
    } catch (error) {
      return { paths: [], unlisted: [{ path: `${folder}*`, reason: errorMessage(error) }] };
    }
  }

  /**
   * Verifies once that the mount is KV version 2. Version 1 would accept writes without check-and-set, at paths that no
   * job reads.
   */
  private checkMount(): Promise<void> {
    this.mountChecked ??= this.requireVersion2().catch((error: unknown) => {
      this.mountChecked = undefined;
      throw error;
    });
    return this.mountChecked;
  }

  private async requireVersion2(): Promise<void> {
    const mount = await this.client.mountOf(this.mount);
    const conflict = mount && findKvTypeConflict(this.mount, mount.path, mount);
    if (conflict)
      throw new ProblemError("vault-mount", { mount: this.mount }, `${conflict.problem}.\nFix: ${conflict.fix}`);
  }
}

function reasonOf(error: unknown): string | undefined {
  return error instanceof UnexpectedResponse ? error.explanation : undefined;
}

function statusOf(error: unknown): number | undefined {
  return error instanceof UnexpectedResponse ? error.status : undefined;
}
