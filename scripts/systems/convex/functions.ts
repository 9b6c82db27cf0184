/** Calls a Convex function over HTTP. */
import { request, type HttpResponse, type TransportOptions } from "../http";
import { allowInDryRun } from "../../command/write-guard";

export type FunctionKind = "query" | "mutation" | "action";

interface CallOptions extends TransportOptions {
  readonly adminKey?: string;
  /** Encoding of the arguments and the result. @default "json" */
  readonly format?: "json" | "convex_encoded_json";
}

export const functionUrl = (address: string, kind: FunctionKind): string => `${address}/api/${kind}`;

/**
 * Returns why a function failed. Convex starts the message with a line "[Request ID: …] Server Error", and omits the
 * rest if it redacts its logs.
 */
export function parseFunctionError(errorMessage = "no reason given"): string {
  return errorMessage.replace(/^\[Request ID: [^\]]*\] Server Error\n/, "");
}

/** Calls a Convex function without retrying. @param path the function's name, such as "data:query" */
export function callFunction(
  address: string,
  kind: FunctionKind,
  path: string,
  args: object,
  { adminKey, format = "json", ...transport }: CallOptions,
): Promise<HttpResponse> {
  const send = (): Promise<HttpResponse> =>
    request(functionUrl(address, kind), {
      ...transport,
      method: "POST",
      headers: { "content-type": "application/json", ...(adminKey ? { authorization: `Convex ${adminKey}` } : {}) },
      body: JSON.stringify({ path, args, format }),
    });
  // Convex runs a query without write access.
  return kind === "query" ? allowInDryRun("read", send) : send();
}
