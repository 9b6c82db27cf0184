/** An in-memory store for the metadata strings and table names that a deployment saves. */
export class MemoryFacts {
  readonly values = new Map<string, string>();
  readonly made: string[] = [];

  async fact(name: string): Promise<string | undefined> {
    return this.values.get(name);
  }

  async facts(prefix: string): Promise<{ name: string; value: string }[]> {
    return [...this.values]
      .filter(([name]) => name.startsWith(prefix))
      .map(([name, value]) => ({ name, value }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async setFact(name: string, value: string): Promise<void> {
    this.values.set(name, value);
  }

  async removeFact(name: string): Promise<void> {
    this.values.delete(name);
  }

  async make(names: readonly string[]): Promise<void> {
    this.made.push(...names);
  }
}
