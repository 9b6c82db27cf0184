/** Sends GET requests to the app's API through any app node's gateway. */
import { FRONTEND_PROXY_PREFIX } from "../../../contracts/http";
import { Duration } from "../../../contracts/units";
import type { AppApiGetter } from "../../../runtime/guardian/agent-runs";
import type { Connection } from "../connection";
import { UnexpectedResponse } from "../http";
import { readSecretValue } from "../secrets";
import type { CutoverSide } from "../sides";
import { sendAppRequest } from "./request";

const TIMEOUTS = { connectTimeout: Duration.seconds(2), responseTimeout: Duration.seconds(8) };

/**
 * Creates a function that reads a path of the app's API. It tries the frontend's proxy first, which adds its own token,
 * and then the API directly, with API_TOKEN from the secret store.
 * @param side the deployment (legacy or Nomad) to read. @default the side that serves user traffic
 */
export function createAppApiReader(connection: Connection, side?: CutoverSide): AppApiGetter {
  const { nodes, ports } = connection.env;
  const readFromAnyNode = async (port: number, path: string, token?: string): Promise<unknown> => {
    const answered = new AbortController();
    const requests = nodes.map(async ({ name, tailnetAddress: address }): Promise<unknown> => {
      const [url] = connection.urls("the app", [{ name, address, port }]);
      const { status, text } = await sendAppRequest(url + path, { side, token, signal: answered.signal, ...TIMEOUTS });
      if (status !== 200) throw new UnexpectedResponse(status, `GET ${path}`);
      return JSON.parse(text);
    });
    return Promise.any(requests)
      .catch(() => requests[0])
      .finally(() => answered.abort());
  };
  return (path) =>
    readFromAnyNode(ports.frontend, FRONTEND_PROXY_PREFIX + path).catch(async (error: unknown) => {
      const token = await readSecretValue(connection, "API_TOKEN").catch(() => Promise.reject(error));
      return readFromAnyNode(ports.api, path, token);
    });
}
