/** A Consul key that the drill overrides temporarily and then restores. */
import type { ConsulCluster } from "../../scripts/systems/consul/cluster";

export class ConsulKeyOverride {
  private before: string | undefined;

  constructor(
    private readonly kv: ConsulCluster,
    private readonly key: string,
  ) {}

  /** Returns the key's value, or undefined if the key does not exist. */
  async value(): Promise<string | undefined> {
    return (await this.kv.read(this.key))?.value;
  }

  async set(value: string): Promise<void> {
    this.before ??= await this.value();
    await this.kv.set(this.key, value);
  }

  /** Restores the original value. Does nothing if `set` was never called. */
  async restore(): Promise<void> {
    if (this.before !== undefined) await this.kv.set(this.key, this.before);
  }
}
