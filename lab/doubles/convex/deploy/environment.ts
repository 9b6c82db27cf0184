/** Stores the deployment's environment variables (`convex env`). Exports do not include them. */
import type { DocumentStore } from "../store/store";

const PREFIX = "env:";
/** Convex's limits on variable names and values. */
const NAME = /^[A-Za-z_][A-Za-z0-9_]{0,39}$/;
const MAX_VALUE_BYTES = 8192;
/** Variables that the backend sets and users cannot change. */
const OWN = ["CONVEX_CLOUD_URL", "CONVEX_SITE_URL"];

export interface EnvironmentChange {
  readonly name: string;
  /** The new value, or null to remove the variable. */
  readonly value: string | null;
}

/** Returns an error message if the change is invalid, otherwise undefined. */
export function wrongChange({ name, value }: EnvironmentChange): string | undefined {
  if (!NAME.test(name))
    return `the name ${JSON.stringify(name)} is not one of letters, digits and _, 40 at most, no digit first`;
  if (OWN.includes(name)) return `${name} is set by the backend itself`;
  return value !== null && Buffer.byteLength(value) > MAX_VALUE_BYTES
    ? `the value of ${name} is over ${MAX_VALUE_BYTES} bytes`
    : undefined;
}

export class EnvironmentVariables {
  constructor(private readonly store: Pick<DocumentStore, "facts" | "setFact" | "removeFact">) {}

  /** Returns all variables, sorted by name. */
  async list(): Promise<{ name: string; value: string }[]> {
    return (await this.store.facts(PREFIX)).map(({ name, value }) => ({ name: name.slice(PREFIX.length), value }));
  }

  /** Applies all changes, or none if any is invalid. @throws Error that lists the invalid changes */
  async update(changes: readonly EnvironmentChange[]): Promise<void> {
    const wrong = changes.flatMap((change) => wrongChange(change) ?? []);
    if (wrong.length > 0) throw new Error(wrong.join("; "));
    for (const { name, value } of changes) {
      if (value === null) await this.store.removeFact(`${PREFIX}${name}`);
      else await this.store.setFact(`${PREFIX}${name}`, value);
    }
  }
}
