/** Explains why a declared job cannot have a secret that it names. */
import { ENV_CONTRACT } from "../../contracts/env";
import { SECRETS } from "../../contracts/secrets";

/**
 * Returns the error message for a job that lists a name which is not one of the app's secrets. It suggests declaring
 * the secret only if that declaration would be valid.
 * @param keyError why the name is not allowed for any secret, if it is not
 */
export function describeUnavailableSecret(key: string, keyError: string | false | undefined): string {
  if (keyError) return `${key} ${keyError}`;
  if (SECRETS.some(({ field }) => field === key))
    return `${key} is the platform's own secret, which no declared job may read; remove it, or declare a secret with another name`;
  if (ENV_CONTRACT.some((entry) => entry.key === key))
    return `${key} is a setting, not a secret; remove it here, and set it in the job's tuning`;
  return `${key} is not a secret of the app; correct the name, or declare it: app: { secrets: { ${key}: { required: true } } }`;
}
