/** Describes one environment variable of the app. */
import type { AppService } from "./services";

/** Value type of an environment variable in the app's contract. */
export type EnvKind = "string" | "url" | "int" | "number" | "boolean" | "csv" | "enum";

export interface EnvEntry {
  readonly key: string;
  readonly kind: EnvKind;
  readonly services: readonly AppService[];
  /** Whether the app refuses to start without the variable. */
  readonly required: boolean;
  /** Value that the app uses when the variable is unset, or null if there is no default. */
  readonly default: string | null;
  /** Whether the value must come from the secret store. */
  readonly secret: boolean;
}
