/** Client for Tailscale's API. */
import { z } from "zod";
import stripJsonComments from "strip-json-comments";
import {
  parseJsonBody,
  request,
  UnexpectedResponse,
  type HttpResponse,
  type RequestOptions,
  type TransportOptions,
} from "./http";
import { allowInDryRun } from "../command/write-guard";

export const TAILSCALE_API = "https://api.tailscale.com";

/** An API key of an administrator, or an OAuth client. */
export type TailscaleCredentials =
  { readonly apiKey: string } | { readonly clientId: string; readonly clientSecret: string };

/** Schema of a tailnet device. For a key that never expires, headscale sets `expires` to Go's zero time (year 1). */
const deviceSchema = z
  .object({
    name: z.string(),
    hostname: z.string(),
    addresses: z.array(z.string()),
    authorized: z.boolean(),
    keyExpiryDisabled: z.boolean(),
    expires: z.string().optional(),
    clientVersion: z.string().optional(),
    tags: z.array(z.string()).optional(),
  })
  .transform((device) => (device.expires?.startsWith("0001-") ? { ...device, keyExpiryDisabled: true } : device));
export type TailnetDevice = z.output<typeof deviceSchema>;

const validationSchema = z.object({
  message: z.string().optional(),
  data: z.array(z.object({ user: z.string().optional(), errors: z.array(z.string()).optional() })).nullish(),
});

/** The credentials are not accepted, or lack a scope. */
export class TailscaleAccessDenied extends Error {
  constructor(
    readonly status: number,
    what: string,
  ) {
    super(`Tailscale refused ${what} with status ${status}`);
    this.name = "TailscaleAccessDenied";
  }
}

const tokenSchema = z.object({ access_token: z.string(), scope: z.string().optional() });
type AccessToken = z.output<typeof tokenSchema>;

export class TailscaleClient {
  private token: Promise<AccessToken> | undefined;

  /** @param tailnet the tailnet's name, as shown in the admin console */
  constructor(
    private readonly tailnet: string,
    private readonly credentials: TailscaleCredentials,
    private readonly transport: TransportOptions = {},
    private readonly base: string = TAILSCALE_API,
  ) {}

  /** Lists the tailnet's devices. Requires the devices:core:read scope. */
  async devices(): Promise<TailnetDevice[]> {
    return z
      .object({ devices: z.array(deviceSchema) })
      .parse(await this.get("devices?fields=all", "the list of devices")).devices;
  }

  /** Returns the tailnet's policy as JSON. Requires the policy_file:read scope. */
  async policy(): Promise<Readonly<Record<string, unknown>>> {
    return z.record(z.string(), z.unknown()).parse(await this.get("acl", "the policy"));
  }

  /**
   * Validates a policy without applying it. Returns its errors, including failed policy tests; empty if it is valid.
   * Requires the policy_file:read scope.
   */
  async validatePolicy(policy: unknown): Promise<string[]> {
    const response = await allowInDryRun("read", () =>
      this.send("acl/validate", {
        method: "POST",
        body: JSON.stringify(policy),
        headers: { "content-type": "application/json" },
      }),
    );
    if (response.status === 401 || response.status === 403)
      throw new TailscaleAccessDenied(response.status, "to validate a policy");
    // Read validation errors from both 400 (the policy is unparsable) and 200 with a message (its tests fail).
    if (response.status !== 200 && response.status !== 400)
      throw new UnexpectedResponse(response.status, "Tailscale's policy validation");
    if (response.text.trim() === "") return [];
    const { message, data } = validationSchema.parse(parseJsonBody(response, "Tailscale's policy validation"));
    if (!message && response.status === 200) return [];
    return [
      message ?? `status ${response.status}`,
      ...(data ?? []).flatMap(({ user, errors }) =>
        (errors ?? []).map((error) => (user ? `${user}: ${error}` : error)),
      ),
    ];
  }

  /** Returns the split DNS resolvers by domain. Requires the dns:read scope. */
  async splitDns(): Promise<Readonly<Record<string, readonly string[]>>> {
    const domains = z
      .record(z.string(), z.array(z.string()).nullable())
      .parse(await this.get("dns/split-dns", "the split DNS"));
    return Object.fromEntries(Object.entries(domains).map(([domain, resolvers]) => [domain, resolvers ?? []]));
  }

  /** The OAuth client's scopes; undefined for an API key. */
  async scopes(): Promise<string[] | undefined> {
    if ("apiKey" in this.credentials) return undefined;
    return (await this.accessToken()).scope?.match(/\S+/g) ?? [];
  }

  /** Whether the OAuth client may use a tag, tested by requesting a token restricted to that tag. */
  async hasTag(tag: string): Promise<boolean> {
    await this.accessToken();
    try {
      await this.requestToken({ tags: tag });
      return true;
    } catch (error) {
      if (error instanceof TailscaleAccessDenied) return false;
      throw error;
    }
  }

  private async get(path: string, what: string): Promise<unknown> {
    const response = await this.send(path, { headers: { accept: "application/json" } });
    // Treat 404 as denied access too: Tailscale hides a tailnet from clients that may not see it.
    if ([401, 403, 404].includes(response.status)) throw new TailscaleAccessDenied(response.status, what);
    if (response.status !== 200) throw new UnexpectedResponse(response.status, `Tailscale, asked for ${what},`);
    // headscale returns its policy as it was written, in HuJSON.
    return parseJsonBody({ ...response, text: stripJsonComments(response.text, { trailingCommas: true }) }, what);
  }

  private async send(path: string, options: RequestOptions): Promise<HttpResponse> {
    const headers = { ...options.headers, authorization: `Bearer ${(await this.accessToken()).access_token}` };
    return request(`${this.base}/api/v2/tailnet/${encodeURIComponent(this.tailnet)}/${path}`, {
      ...this.transport,
      ...options,
      headers,
    });
  }

  private accessToken(): Promise<AccessToken> {
    return (this.token ??= this.requestToken());
  }

  private async requestToken(narrowing: Readonly<Record<string, string>> = {}): Promise<AccessToken> {
    if ("apiKey" in this.credentials) return { access_token: this.credentials.apiKey };
    const form = new URLSearchParams({
      client_id: this.credentials.clientId,
      client_secret: this.credentials.clientSecret,
      grant_type: "client_credentials",
      ...narrowing,
    });
    const response = await allowInDryRun("temporary", () =>
      request(`${this.base}/api/v2/oauth/token`, {
        ...this.transport,
        method: "POST",
        body: form.toString(),
        headers: { "content-type": "application/x-www-form-urlencoded" },
      }),
    );
    if (response.status === 400 || response.status === 401 || response.status === 403)
      throw new TailscaleAccessDenied(response.status, "the OAuth client");
    if (response.status !== 200) throw new UnexpectedResponse(response.status, "Tailscale's OAuth service");
    return tokenSchema.parse(parseJsonBody(response, "Tailscale's OAuth service"));
  }
}
