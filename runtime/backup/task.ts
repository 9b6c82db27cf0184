/** Helpers for the process of a backup job's task. */
import { ALERT_SECRET_NAMES } from "../shared/alert-destination";

const SECRET_VARIABLES = [
  "BACKUP_STORE_KEY_ID",
  "BACKUP_STORE_SECRET",
  "CONSUL_SNAPSHOT_TOKEN",
  ...ALERT_SECRET_NAMES,
  "NOMAD_TOKEN",
  "VAULT_TOKEN",
];

/** Minimum length of a value to redact. A shorter value is not a real secret, and could match ordinary words. */
const MIN_SECRET_LENGTH = 8;

/** Replaces each secret in a message with "[secret]". */
export function redactSecrets(message: string): string {
  return SECRET_VARIABLES.map((name) => process.env[name] ?? "")
    .filter((secret) => secret.length >= MIN_SECRET_LENGTH)
    .reduce((text, secret) => text.replaceAll(secret, "[secret]"), message);
}

export function waitForStopSignal(): Promise<void> {
  // A signal handler alone does not keep the process alive.
  setInterval(() => undefined, 3_600_000);
  return new Promise((resolve) => process.on("SIGTERM", () => resolve()));
}
