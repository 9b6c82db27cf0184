import { SECRETS } from "../../../../contracts/secrets";
import { UnexpectedResponse } from "../../../../scripts/systems/http";
import type { VaultSecret } from "../../../../scripts/systems/vault";
import { VaultSecretStore, type VaultKvClient } from "../../../../scripts/systems/vault-secret-store";

/** A double of a key-value engine, version 2: versions, check-and-set, and paths that a token may not read or write. */
export class KeyValueDouble implements VaultKvClient {
  readonly store = new VaultSecretStore(this, "gvfx");
  readonly paths = new Map<string, VaultSecret>();
  readonly writes: string[] = [];
  readonly unreadable = new Set<string>();
  /** Another client writes between a read and a write of this path. */
  racedAt: string | undefined;

  async mountOf(path: string): ReturnType<VaultKvClient["mountOf"]> {
    return { path, type: "kv", options: { version: "2" } };
  }

  async listSecrets(_mount: string, folder: string): Promise<string[]> {
    const below = [...this.paths.keys()].filter((path) => path.startsWith(folder));
    return [...new Set(below.map((path) => path.slice(folder.length).replace(/\/.*/, "/")))];
  }

  async readSecret(_mount: string, path: string): Promise<VaultSecret | undefined> {
    if (this.unreadable.has(path)) throw new UnexpectedResponse(403, `Vault's secret ${path}`);
    return this.paths.get(path);
  }

  async writeSecret(
    _mount: string,
    path: string,
    fields: Readonly<Record<string, string>>,
    before: VaultSecret | undefined,
  ): Promise<void> {
    const version = before?.version ?? 0;
    if (this.racedAt === path || version !== (this.paths.get(path)?.version ?? 0))
      throw new UnexpectedResponse(400, path, "check-and-set parameter did not match the current version");
    this.paths.set(path, { fields: { ...before?.fields, ...fields }, version: version + 1 });
    this.writes.push(path);
  }

  /** Gives every secret a value. */
  fill(value: string): this {
    for (const { path, field } of SECRETS)
      this.paths.set(path, { fields: { ...this.paths.get(path)?.fields, [field]: value }, version: 1 });
    return this;
  }

  field(field: string): string | undefined {
    return this.paths.get(SECRETS.find((secret) => secret.field === field)!.path)?.fields[field];
  }

  values(): string[] {
    return [...this.paths.values()].flatMap(({ fields }) => Object.values(fields));
  }
}
