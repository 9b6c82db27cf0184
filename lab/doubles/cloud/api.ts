/** Request and response types shared by the Vultr and Tailscale API doubles, independent of any HTTP server. */
export interface ApiRequest {
  readonly method: string;
  readonly url: URL;
  readonly body: string;
  /** Raw value of the Authorization header. */
  readonly authorization: string | undefined;
}

export interface ApiReply {
  readonly status: number;
  /** Response body, if any. A string is sent verbatim, anything else as JSON. */
  readonly body?: unknown;
}

export interface CloudApiDouble {
  answer(request: ApiRequest): ApiReply;
}

/** Extracts the API key from `Bearer <key>`, or from the Basic auth user name, which Tailscale's clients use. */
export function extractApiKey(authorization: string | undefined): string | undefined {
  const [, scheme, value] = /^(Bearer|Basic) (.+)$/.exec(authorization ?? "") ?? [];
  return scheme === "Basic" ? Buffer.from(value, "base64").toString().split(":")[0] : value;
}
