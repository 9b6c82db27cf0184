/**
 * Refuses credentials in an environment, whose file is committed, and whose values reach stacks, job files and diffs.
 * Synth and `init` check this, but loading does not: a halt, a kit's restore and `secrets put` work with such a file.
 */
import { isIPv4 } from "node:net";
import { isTailnetAddress } from "../contracts/ip-range";
import { ProblemError } from "../contracts/problem";
import { containsUrlWithCredential, looksGenerated } from "../contracts/url-credentials";
import { collectStrings } from "./placeholders";
import { valueAtFieldPath } from "./schema/paths";

/** The placeholder that files inherit from the example of earlier releases. */
const EXAMPLE_HOST = "alerts.example.com";

/** The fields that take a URL or `{ secret }`, each with its secret's name. */
export const URL_SECRETS: Readonly<Record<string, string>> = {
  "alerts.destination": "ALERT_URL",
  "alerts.deadManUrl": "DEAD_MAN_URL",
  "dataPlane.backup.deadManUrl": "BACKUP_DEAD_MAN_URL",
};

/**
 * Returns whether knowing an alert or heartbeat URL may suffice to use it. A topic or slug can be an ordinary word, so
 * a URL is harmless only if something else protects it: the tailnet, or ALERT_TOKEN at a JSON receiver.
 */
function isWebhookKey(text: string, environment: object): boolean {
  if (!URL.canParse(text)) return false;
  const { hostname, origin, pathname, search, hash } = new URL(text);
  if (looksGenerated(`${pathname}${search}${hash}`.replace(/%[0-9a-f]{2}/gi, "-"))) return true;
  if (hostname === EXAMPLE_HOST || (isIPv4(hostname) && isTailnetAddress(hostname))) return false;
  const [destination, format = "json"] = ["destination", "format"].map((key) =>
    valueAtFieldPath(environment, ["alerts", key]),
  );
  const receiver = typeof destination === "string" && URL.canParse(destination) && new URL(destination).origin;
  return format !== "json" || origin !== receiver;
}

/** Returns the paths of the fields that hold a credential. */
export function findCredentialFields(environment: object): string[] {
  return collectStrings(environment)
    .filter(
      ({ path, value }) =>
        containsUrlWithCredential(value) || (path in URL_SECRETS && isWebhookKey(value, environment)),
    )
    .map(({ path }) => path);
}

function describeRemedy(path: string): string {
  if (path in URL_SECRETS)
    return `write { secret: "${URL_SECRETS[path]}" }, and store the URL: gvfx secrets put ${URL_SECRETS[path]}`;
  if (path.startsWith("services.")) return "remove the URL's credential, or move its variable to the service's secrets";
  const alternative = /^(tuning|app)\./.test(path) ? ". A variable that you added can move to app.secrets" : "";
  return `use a URL without a user, password or token${alternative}`;
}

/** @throws ProblemError that names the fields with a credential, and quotes none */
export function requireNoCredentials(environment: object): void {
  const paths = findCredentialFields(environment);
  if (paths.length === 0) return;
  throw new ProblemError(
    "credential-in-environment",
    { paths },
    "The environment has a URL that is or contains a key. It would be committed, and copied to stacks and job files, " +
      "so nothing was written.\nFix: change these fields, and revoke any key that was pushed:\n" +
      paths.map((path) => `  ${path}: ${describeRemedy(path)}`).join("\n"),
  );
}
