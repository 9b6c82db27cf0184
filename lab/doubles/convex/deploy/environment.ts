/** Stores the deployment's environment variables (`convex env`). Exports do not include them. */
import type { DocumentStore } from "../store/store";

const METADATA_KEY_PREFIX = "env:";
/** Matches the environment variable names that Convex accepts. */
const VARIABLE_NAME_PATTERN = /^[A-Za-z_][A-Za-z0-9_]{0,39}$/;
/** Convex's size limit for the value of an environment variable. */
const MAX_VALUE_BYTES = 8192;
/** Variables that the backend sets and users cannot change. */
const RESERVED_NAMES = ["CONVEX_CLOUD_URL", "CONVEX_SITE_URL"];

export interface EnvironmentVariableChange {
  readonly name: string;
  /** The new value, or null to remove the variable. */
  readonly value: string | null;
}

/** Returns an error message if the change is invalid, otherwise undefined. */
function validateEnvironmentChange({ name, value }: EnvironmentVariableChange): string | undefined {
  if (!VARIABLE_NAME_PATTERN.test(name))
    return `the name ${JSON.stringify(name)} is not one of letters, digits and _, 40 at most, no digit first`;
  if (RESERVED_NAMES.includes(name)) return `${name} is set by the backend itself`;
  return value !== null && Buffer.byteLength(value) > MAX_VALUE_BYTES
    ? `the value of ${name} is over ${MAX_VALUE_BYTES} bytes`
    : undefined;
}

export class EnvironmentVariables {
  constructor(private readonly store: Pick<DocumentStore, "facts" | "setFact" | "removeFact">) {}

  /** Returns all variables, sorted by name. */
  async list(): Promise<{ name: string; value: string }[]> {
    return (await this.store.facts(METADATA_KEY_PREFIX)).map(({ name, value }) => ({
      name: name.slice(METADATA_KEY_PREFIX.length),
      value,
    }));
  }

  /** Applies all changes, or none if any is invalid. @throws Error that lists the invalid changes */
  async update(changes: readonly EnvironmentVariableChange[]): Promise<void> {
    const errors = changes.flatMap((change) => validateEnvironmentChange(change) ?? []);
    if (errors.length > 0) throw new Error(errors.join("; "));
    for (const { name, value } of changes) {
      if (value === null) await this.store.removeFact(`${METADATA_KEY_PREFIX}${name}`);
      else await this.store.setFact(`${METADATA_KEY_PREFIX}${name}`, value);
    }
  }
}
