/** A key in Consul that the drill sets for its time, and puts back. */
import type { ConsulCluster } from "../systems/consul/cluster";

export class KeySwitch {
  private before: string | undefined;

  constructor(
    private readonly kv: ConsulCluster,
    private readonly key: string,
  ) {}

  /** Undefined when there is no such key. */
  async value(): Promise<string | undefined> {
    return (await this.kv.read(this.key))?.value;
  }

  async set(value: string): Promise<void> {
    this.before ??= await this.value();
    await this.kv.set(this.key, value);
  }

  /** Nothing to do when it was never set. */
  async restore(): Promise<void> {
    if (this.before !== undefined) await this.kv.set(this.key, this.before);
  }
}
