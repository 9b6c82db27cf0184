/** Requests to the app's API, frontend and RL service. */
import { SERVED_BY_HEADER } from "../../../constructs/gateway/haproxy";
import { request, type HttpResponse, type RequestOptions } from "../http";
import type { CutoverSide } from "../sides";

interface AppRequest extends Omit<RequestOptions, "body"> {
  /** The app's API_TOKEN, sent as a Bearer token. @default none */
  readonly token?: string;
  /**
   * Makes the gateway route the request to legacy or to Nomad. Only for reads and market data backfills.
   * @default the one that currently serves user traffic
   */
  readonly side?: CutoverSide;
  /** The request body, sent as JSON with the POST method. */
  readonly body?: object;
}

export function sendAppRequest(url: string, { token, side, body, ...options }: AppRequest): Promise<HttpResponse> {
  return request(url, {
    ...(body && { method: "POST", body: JSON.stringify(body) }),
    ...options,
    headers: {
      ...(body && { "content-type": "application/json" }),
      ...options.headers,
      ...(side && { [SERVED_BY_HEADER]: side }),
      ...(token && { authorization: `Bearer ${token}` }),
    },
  });
}
