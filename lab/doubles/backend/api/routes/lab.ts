/** The health check and the API double's inspection routes. */
import { invalidRequestError, readObjectBody, type RouteTable } from "../router";

export const labRoutes: RouteTable = {
  "GET /health": ({ api }) => ({ body: { status: "ok", double: "api", version: api.settings.version } }),

  "GET /lab/requests": ({ api, query }) => ({
    body: { version: api.settings.version, ...api.received.report(query.get("prefix") ?? "") },
  }),

  // A write without side effects, for testing that a request is delivered exactly once.
  "POST /lab/echo": async (call) => {
    const { id } = await readObjectBody(call);
    const counted = call.headers.get("x-request-id") ?? id;
    if (typeof counted !== "string" || counted === "")
      throw invalidRequestError('an echo needs an id; send for example {"id":"load-1"} or the header x-request-id');
    const { here, everywhere } = await call.api.received.count(counted, call.api.now());
    return { body: { id: counted, count: everywhere, here, instance: call.api.instance } };
  },
};
