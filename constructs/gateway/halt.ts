/**
 * HAProxy rules for a trading halt: reject requests that can open a position, and count those in flight.
 *
 * The rules also refuse a save that clears the kill switch. Setting the switch again afterwards would leave a second in
 * which a replica could trade.
 */
import { FRONTEND_PROXY_PREFIX, WRITE_ROUTES_BY_SERVICE } from "../../contracts/http";
import { API_WRITES, type WriteRoute } from "../../contracts/http-writes";
import { TRADING_AGENT_CONFIG_ROUTE, TRADING_HALTED_HTTP_STATUS, TRADING_STATE_PATH } from "../../contracts/trading";
import type { Environment } from "../../environments/schema";
import { findSandbox } from "../../environments/sandbox";

const ORDER_COUNTER = "orders_in_flight";

/** HAProxy stick table that counts in-flight order requests across all ports. It is decremented when a request ends. */
export const IN_FLIGHT_ORDERS_STICK_TABLE = `backend ${ORDER_COUNTER}\n  stick-table type integer size 10 store conn_cur`;

/**
 * Last path segments of the routes that can open a position. Matching only the last segment also covers the frontend's
 * proxy prefix, repeated slashes and any path parameter.
 */
const POSITION_OPENING_SEGMENTS = API_WRITES.filter(({ opensPosition }) => opensPosition).map(({ path }) =>
  path.split("/").at(-1),
);

/** Returns the HTTP routes that change data (writes) and are served on a service's gateway port. */
export function listWriteRoutes(env: Environment, service: "api" | "frontend"): readonly WriteRoute[] {
  const api = [...API_WRITES, ...(findSandbox(env)?.apiWrites ?? [])];
  if (service === "api") return api;
  return [
    ...WRITE_ROUTES_BY_SERVICE.frontend,
    ...api.map((route) => ({ ...route, path: FRONTEND_PROXY_PREFIX + route.path })),
  ];
}

function allowRule({ method, path }: WriteRoute): string {
  return `  acl allowed_write var(txn.route) -m reg ^${method}${path.replaceAll("/", "/+").replaceAll(/:\w+/g, "[^/]+")}/*$`;
}

function refusalRule(message: string, condition: string): string {
  const body = JSON.stringify({ error: `Trading is halted: ${message}` });
  return `  http-request return status ${TRADING_HALTED_HTTP_STATUS} content-type application/json string '${body}' if halted ${condition}`;
}

/**
 * Returns the HAProxy rules that enforce a trading halt on the API and frontend ports. Bun, Hono and Next.js each
 * decode and normalize paths, so a blocklist would miss some spellings of an order route. During a halt, the rules
 * therefore also reject any write whose path has encoded characters or dots, and any that is not a known route.
 * @param switchesMap path of the map file that holds the `trading` switch
 * @param writes the routes that are served on the port
 */
export function haltRules(switchesMap: string, writes: readonly WriteRoute[] = API_WRITES): string[] {
  const state = `{"trading":"%[var(txn.trading)]","inFlight":%[int(0),table_conn_cur(${ORDER_COUNTER})]}`;
  return [
    `  http-request set-var(txn.trading) str(trading),map(${switchesMap},halted)`,
    `  http-request return status 200 content-type application/json lf-string '${state}' if safe_method { path ${TRADING_STATE_PATH} }`,
    `  acl halted var(txn.trading) -m str halted`,
    `  acl opens_position path -i -m reg /(${POSITION_OPENING_SEGMENTS.join("|")})/*$`,
    `  acl plain_path path -m reg ^/[A-Za-z0-9/_-]*$`,
    `  # Bun builds the URL from Host and path, so a Host with a slash could select the route.`,
    `  acl odd_host req.fhdr(host) -m reg [^]A-Za-z0-9.:_[-]`,
    refusalRule("this request could open a position. Fix: gvfx trading resume", "!safe_method opens_position"),
    refusalRule("a write needs a path without encoded characters or dots.", "!safe_method !plain_path"),
    refusalRule("a write needs a valid Host header.", "!safe_method odd_host"),
    `  http-request set-var-fmt(txn.route) %[method]%[path]`,
    ...writes.filter(({ opensPosition }) => !opensPosition).map(allowRule),
    refusalRule(
      "this route is unknown, and might open a position. Fix: add it to contracts/http-writes.ts",
      "!safe_method !allowed_write",
    ),
    `  # A page loaded before the halt would save the kill switch as off.`,
    `  acl saves_config path -i -m reg ${TRADING_AGENT_CONFIG_ROUTE.replaceAll("/", "/+")}/*$`,
    `  http-request wait-for-body time 5s if halted !safe_method saves_config`,
    `  acl clears_kill_switch req.body -m reg 'kill_switch"[[:space:]]*:[[:space:]]*false'`,
    refusalRule(
      "this request would turn the kill switch off. Fix: reload the page, or run gvfx trading resume",
      "!safe_method saves_config clears_kill_switch",
    ),
    `  http-request track-sc0 int(0) table ${ORDER_COUNTER} if !safe_method opens_position || !safe_method !allowed_write || !safe_method !plain_path || !safe_method odd_host`,
  ];
}
