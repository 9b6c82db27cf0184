/** Client for the app's trading controls on the legacy host. */
import { z } from "zod";
import { LONGEST_REQUEST_DURATION } from "../../contracts/http";
import { ProblemError } from "../../contracts/problem";
import { Duration } from "../../contracts/units";
import { PLACEHOLDER_TRADING_AGENT_CONFIG_ID } from "../../runtime/guardian/halt-record";
import { request, UnexpectedResponse, type HttpResponse } from "../../scripts/systems/http";
import { parseJson } from "../../scripts/command/json";
import { tradingAgentConfigSchema } from "../../scripts/systems/app/kill-switch";
import { sendAppRequest } from "../../scripts/systems/app/request";

/**
 * Timeout of legacy API requests, well above the 4 s (OPS_READ_TIMEOUT_MS) that the app may take to read its database.
 */
const RESPONSE_TIMEOUT = Duration.seconds(15);
/** The states of a trade whose order may still change at the exchange. */
const OPEN_TRADE_STATUSES = ["placed", "partial"] as const;
const PAGE_SIZE = 100;

const agentsSchema = z.array(z.object({ id: z.string() }));
const switchSchema = z.object({ enabled: z.boolean(), reason: z.string().nullish() });
const reconcileSchema = z.object({ checked: z.number(), errors: z.number() });
const tradeSchema = z.object({
  id: z.string(),
  instrument: z.string(),
  side: z.string(),
  status: z.string(),
  mode: z.string(),
});
const amount = z.coerce.number().nullish();
const positionsSchema = z.object({
  data: z.array(tradeSchema.extend({ quantity: amount, position_size: amount, closed_at: z.unknown().optional() })),
  total: z.number(),
});

/**
 * Creates a client for the legacy API.
 * @param address base URL without a trailing slash
 * @param token returns API_TOKEN, or undefined if the app has none; called only when needed
 */
export function createLegacyApiClient(
  address: string,
  token: () => Promise<string | undefined>,
  signal?: AbortSignal,
): LegacyApi {
  const send = async (
    method: "GET" | "POST",
    path: string,
    { body, responseTimeout = RESPONSE_TIMEOUT }: { readonly body?: object; readonly responseTimeout?: Duration } = {},
  ): Promise<HttpResponse> => {
    const headers = { "content-type": "application/json", "x-ops-role": "operator", "x-actor": "gvfx-data-move" };
    return sendAppRequest(`${address}${path}`, {
      method,
      token: await token(),
      headers,
      body,
      signal,
      responseTimeout,
    });
  };
  const parseResponse = <T>(response: HttpResponse, schema: z.ZodType<T>, what: string): T => {
    if (response.status === 401)
      throw new Error(
        `the legacy API refuses the API_TOKEN of its own env files (status 401): it is running with a different token. Fix: restart it, then retry`,
      );
    if (response.status !== 200) throw new UnexpectedResponse(response.status, what);
    const read = schema.safeParse(parseJson(response.text));
    if (!read.success) throw new UnexpectedResponse(response.status, `${what} (unrecognized response format)`);
    return read.data;
  };
  return {
    async healthy() {
      const { status } = await request(`${address}/health`, {
        signal,
        connectTimeout: Duration.seconds(3),
        responseTimeout: Duration.seconds(5),
      });
      if (status !== 200) throw new UnexpectedResponse(status, "the legacy API's /health");
    },
    async agents() {
      const response = await send("GET", "/agents");
      if (response.status === 500) throw new TradingDatabaseUnavailable("GET /agents answers with status 500");
      return parseResponse(response, agentsSchema, "the legacy API's /agents").map(({ id }) => id);
    },
    async killSwitch(): Promise<KillSwitchSetting> {
      const config = parseResponse(
        await send("GET", "/agent/config"),
        tradingAgentConfigSchema,
        "the legacy API's /agent/config",
      );
      if (config.id === PLACEHOLDER_TRADING_AGENT_CONFIG_ID)
        throw new TradingDatabaseUnavailable(
          `GET /agent/config answers its fallback, "${PLACEHOLDER_TRADING_AGENT_CONFIG_ID}"`,
        );
      return { enabled: config.kill_switch, reason: config.kill_switch_reason ?? null };
    },
    async setKillSwitch(agent, { enabled, reason }) {
      const what = `the kill switch of ${agent}`;
      const now = parseResponse(
        await send("POST", `/agents/${encodeURIComponent(agent)}/kill-switch`, {
          body: { enabled, ...(reason === null ? {} : { reason }) },
        }),
        switchSchema,
        what,
      );
      if (now.enabled !== enabled)
        throw new ProblemError(
          "kill-switch-not-set",
          { agent, enabled },
          `${what} was set ${enabled ? "on" : "off"}, but the API reports that it is ${now.enabled ? "on" : "off"}; see its log (backend-api.log), then retry`,
        );
    },
    // Reconciliation needs a long timeout: the app queries the exchange for each open order, one at a time.
    reconcile: async () =>
      parseResponse(
        await send("POST", "/ops/trading/reconcile", { responseTimeout: LONGEST_REQUEST_DURATION }),
        reconcileSchema,
        "the legacy API's /ops/trading/reconcile",
      ),
    async livePositions() {
      const positions: LivePosition[] = [];
      for (const status of [...OPEN_TRADE_STATUSES, "filled"])
        for (let [page, read, announced] = [1, 0, 0]; ; page++) {
          const response = await send("GET", `/trades?mode=live&status=${status}&page=${page}&page_size=${PAGE_SIZE}`);
          const { data, total } = parseResponse(response, positionsSchema, "the legacy API's /trades");
          if (data.length === 0 && read < Math.max(total, announced))
            throw new Error("the legacy API's /trades returned fewer trades than the total that it reported");
          for (const { id, instrument, side, closed_at, position_size, quantity } of data) {
            const size = position_size ?? quantity ?? 0;
            if (!closed_at && size > 0) positions.push({ id, instrument, side, size });
          }
          // Always fetch another page of trades after a full one: when the app uses Postgres, its `total` counts only
          // the current page.
          announced = total;
          if ((read += data.length) >= total && data.length < PAGE_SIZE) break;
        }
      return positions;
    },
  };
}

export interface KillSwitchSetting {
  readonly enabled: boolean;
  readonly reason: string | null;
}

export interface LivePosition {
  readonly id: string;
  readonly instrument: string;
  readonly side: string;
  readonly size: number;
}

/**
 * The app cannot read its kill switch, and therefore cannot trade: the database of its trading agents is failing or not
 * configured.
 */
export class TradingDatabaseUnavailable extends Error {
  override readonly name = "TradingDatabaseUnavailable";
}

/** The app's API on the legacy host. */
export interface LegacyApi {
  /** Checks the API's /health endpoint. @throws Error when the API is unreachable or unhealthy */
  healthy(): Promise<void>;
  /** Returns the IDs of the trading agents. @throws TradingDatabaseUnavailable */
  agents(): Promise<readonly string[]>;
  /**
   * Reads the kill switch from the app's database. Throws if that fails, whereas the app's GET route reports "off".
   * @throws TradingDatabaseUnavailable
   */
  killSwitch(): Promise<KillSwitchSetting>;
  /** Sets a trading agent's kill switch. @throws Error unless the response confirms the new state */
  setKillSwitch(agent: string, to: KillSwitchSetting): Promise<void>;
  /**
   * Makes the app query the exchange for every unsettled order. Do not call it repeatedly: each call uses one of the
   * app's three attempts to find an order that has no exchange ID, after which the app raises an alert.
   * @returns how many were checked, and how many queries failed
   */
  reconcile(): Promise<{ readonly checked: number; readonly errors: number }>;
  /** Returns the live trades that the app counts as open positions. The list is also empty if its database fails. */
  livePositions(): Promise<readonly LivePosition[]>;
}
