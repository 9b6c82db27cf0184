/**
 * Identifies the Convex instance that the legacy host reaches at a URL, by listing its imports with curl on that host.
 */
import { z } from "zod";
import { parseJson } from "../../../scripts/command/json";
import type { DataMoveClients } from "../clients";
import { BASE_SHELL_FUNCTIONS, createCheckoutScriptRunner, markReadOnly } from "../../../scripts/systems/legacy/shell";
import { functionUrl } from "../../../scripts/systems/convex/functions";

/** Request body that lists Convex's imports: the same query as in `ConvexInstance.imports`. */
const LIST_IMPORTS_QUERY = JSON.stringify({
  path: "_system/cli/queryImport:list",
  args: [{}],
  format: "convex_encoded_json",
});
/**
 * Timeout for the curl request to Convex. It is generous, because a backend that has just started responds slowly, and
 * waiting affects no users.
 */
const CURL_TIMEOUT_SECONDS = 30;

const importsResponseSchema = z.object({
  status: z.literal("success"),
  value: z.array(z.object({ _id: z.string(), state: z.object({ state: z.string() }) })),
});

interface HostConvexOptions {
  readonly checkout: string;
  /**
   * Returns the platform's Convex admin key. It is passed to the host and to curl on standard input, so it never
   * appears in a process list.
   */
  readonly adminKey: () => Promise<string>;
  /** Runs a script on the legacy host. */
  readonly run: (script: string) => Promise<readonly string[]>;
}

export function createConvexImportListerOnLegacyHost({
  checkout,
  adminKey,
  run,
}: HostConvexOptions): DataMoveClients["importsFromHost"] {
  return async (url) => {
    const lines = await createCheckoutScriptRunner(
      markReadOnly(run),
      checkout,
    )(listImportsScript(url, await adminKey()));
    const encoded = lines.find((line) => line.startsWith("answer "))?.slice("answer ".length) ?? "";
    const text = Buffer.from(encoded, "base64").toString("utf8");
    const [body, status] = [text.slice(0, text.lastIndexOf("\n")), text.slice(text.lastIndexOf("\n") + 1)];
    if (status === "401" || status === "403")
      throw new Error(
        `from the legacy host, ${url} rejects the platform's admin key (status ${status}): it is a different Convex`,
      );
    const answer = importsResponseSchema.safeParse(parseJson(body));
    if (status !== "200" || !answer.success)
      throw new Error(
        `from the legacy host, ${url} responds with status ${status || "none"}, and not like Convex: another service listens there`,
      );
    return answer.data.value.flatMap(({ _id, state }) => (state.state === "completed" ? [_id] : [])).sort();
  };
}

/**
 * Returns a script that queries Convex's imports and prints "answer <base64>". The encoded text is the response body,
 * followed by a line with the HTTP status.
 */
function listImportsScript(url: string, key: string): string {
  return `${BASE_SHELL_FUNCTIONS}
answer=$(curl -sS -m ${CURL_TIMEOUT_SECONDS} -w '\\n%{http_code}' -K - <<'GVFX_END_OF_CURL'
url = ${quoteForCurlConfig(functionUrl(url, "query"))}
header = "content-type: application/json"
header = ${quoteForCurlConfig(`authorization: Convex ${key}`)}
data = ${quoteForCurlConfig(LIST_IMPORTS_QUERY)}
GVFX_END_OF_CURL
) || exit 1
echo "answer $(field "$answer")"`;
}

/** Quotes a value for a curl config file. */
const quoteForCurlConfig = (text: string): string => `"${text.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;
