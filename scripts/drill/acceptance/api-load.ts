/** The API load of `gvfx drill data-plane`: requests that the app's API can answer only by querying Convex. */
import { Duration } from "../../../contracts/units";
import { parseJson } from "../../command/json";
import { resolveAppApiUrls, readApiToken } from "../../data/backfill/backfill-access";
import { sendAppRequest } from "../../systems/app/request";
import type { Connection } from "../../systems/connection";
import type { ProbeTarget } from "./availability-probes";

/**
 * API route that always queries Convex, whatever the app's Timescale settings are, and fails when Convex is down.
 * `/health` queries no database, and several `/ops` routes return 200 even when their database is down.
 */
const CONVEX_ROUTE = "/sync/runs";
/** Timeout for an API request. A slower response counts as a failure. */
const RESPONSE_TIMEOUT = Duration.seconds(15);

/**
 * Returns one load target per app node's gateway.
 * @throws MissingCredential when the API's token cannot be read
 */
export async function createGatewayApiLoadTargets(connection: Connection): Promise<ProbeTarget[]> {
  const token = await readApiToken(connection, "nomad");
  return resolveAppApiUrls(connection, "nomad").map((url, index) =>
    createApiLoadTarget(connection.env.nodes[index].name, url, token),
  );
}

export function createApiLoadTarget(node: string, url: string, token: string | undefined): ProbeTarget {
  return {
    label: `API reads of Convex by ${node}`,
    async send(signal) {
      const options = { side: "nomad", token, signal, responseTimeout: RESPONSE_TIMEOUT } as const;
      const { status, text } = await sendAppRequest(`${url}${CONVEX_ROUTE}`, options);
      if (status !== 200) throw new Error(`${CONVEX_ROUTE} answered ${status}`);
      if (!Array.isArray(parseJson(text)))
        throw new Error(`${CONVEX_ROUTE} returned status 200, but the body is not a JSON array`);
    },
  };
}
