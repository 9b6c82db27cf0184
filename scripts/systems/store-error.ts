/** Turns a failed response of Vault or Nomad into an error that includes the server's reason. */
import { z } from "zod";
import { parseJson } from "../command/json";
import { quoteServerText } from "../command/plain-text";
import { UnexpectedResponse, type HttpResponse } from "./http";

/** Maximum length of a server's error text, so that a proxy's error page does not fill the terminal. */
const MAX_REASON_LENGTH = 400;

const vaultErrorSchema = z.object({ errors: z.array(z.string()) });

/**
 * Returns the reason in a failed response as one line, or an empty string if it gives none.
 * @param sent secret values of the request, which are masked if the server repeats them
 */
export function extractServerErrorMessage({ status, text }: HttpResponse, sent: readonly string[] = []): string {
  // Quote only Vault's `errors` or a failure's plain text. Any other response body may contain secrets.
  const json = parseJson(text);
  const errors = vaultErrorSchema.safeParse(json).data?.errors.join("; ");
  const reason = errors ?? (status >= 300 && json === undefined ? text : "");
  const line = sent
    .flatMap((value) => (value === "" ? [] : [value, JSON.stringify(value).slice(1, -1)]))
    .sort((a, b) => b.length - a.length)
    .reduce((masked, value) => masked.replaceAll(value, "***"), reason)
    .replace(/^\d+ errors? occurred:\s+\*/, "")
    .replace(/[\s\p{Cc}]+/gu, " ")
    .trim()
    .slice(0, MAX_REASON_LENGTH);
  return quoteServerText(line);
}

/** Returns the response if its status is 200. @throws UnexpectedResponse with the server's reason otherwise */
export function requireStatus200OrThrowServerReason(
  response: HttpResponse,
  what: string,
  sent?: readonly string[],
): HttpResponse {
  const { status } = response;
  if (status === 200) return response;
  const reason = extractServerErrorMessage(response, sent);
  throw new UnexpectedResponse(status, what, reason ? `${what} answered with status ${status}: ${reason}` : undefined);
}
