/** Makes the app's real API place live orders. The RL service's double follows the signal that a decision is given. */
import { TRADING_AGENT_API_PATH } from "../../../runtime/guardian/agent-runs";
import { createFakeModelArtifact } from "../../../lab/doubles/rl-service/model";
import { requestApp, eventually } from "./lab-fixture";
import { requestApi } from "./order-attempts";

/** Size of every entry, in the base asset. */
export const SIZE = 1;
const DAY_S = 86_400;
const MARKET_SOURCES = "candles orderbook trades funding open_interest mark_price index_price ticker".split(" ");

export interface Trade {
  readonly id: string;
  readonly status: string;
  readonly position_size: number | null;
  readonly closed_at: string | null;
  /** Newest first. */
  readonly executions: readonly { readonly status: string; readonly exchange_order_id: string | null }[];
}

export async function callApi(method: "GET" | "POST" | "PUT" | "PATCH", path: string, body?: object) {
  const response = await requestApi(path, method, body);
  if (response.status >= 300)
    throw new Error(`${method} ${path} answered ${response.status}: ${JSON.stringify(response.body)}`);
  return response.body;
}

async function listRuns(): Promise<{ id: string; pair: string; status: string }[]> {
  return callApi("GET", `${TRADING_AGENT_API_PATH}/runs`);
}

function enableSources(types: readonly string[], enabled: boolean): Promise<unknown> {
  const sources = types.map((sourceType) => ({ sourceType, enabled, freshnessThresholdSeconds: DAY_S }));
  return callApi("PATCH", "/data-sources/config", { sources });
}

/** Starts a live run for each pair that has none. Only the signal gates a run, so that no restore pauses it. */
export async function startLiveRuns(pairs: readonly string[]): Promise<void> {
  await callApi("PUT", "/agent/config", { mode: "live", allowed_instruments: pairs });
  await enableSources([...MARKET_SOURCES.map((name) => `bingx_${name}`), "signals"], false);
  const model = createFakeModelArtifact(pairs[0], 1, 1, null);
  await requestApp(`
    INSERT INTO data_source_status (id, source_type, pair, last_seen_at, freshness_threshold_seconds, status)
    SELECT gen_random_uuid(), 'signals', unnest('{${pairs.join()}}'::text[]), now(), ${DAY_S}, 'ok'
    ON CONFLICT (pair, source_type) DO UPDATE SET last_seen_at = now();
    WITH version AS (
      INSERT INTO agent_versions (id, name, artifact_uri)
      VALUES (gen_random_uuid(), 'double', 'timescale://model_artifacts/' || gen_random_uuid()) RETURNING *
    )
    INSERT INTO model_artifacts
      (id, agent_version_id, artifact_uri, artifact_checksum, artifact_size_bytes, artifact_base64)
    SELECT id, id, artifact_uri, '${model.artifact_checksum}', ${model.artifact_size_bytes}, '${model.artifact_base64}'
    FROM version`);
  const limits = { maxPositionSize: SIZE, leverageCap: 1, maxDailyLoss: 100, maxDrawdown: 100, maxOpenPositions: 999 };
  const { id: riskLimitSetId } = await callApi("POST", "/risk-limits", { name: `live-${Date.now()}`, ...limits });
  const technical = { enabled: true, criticalFields: ["price_change"] };
  const { id: featureSetVersionId } = await callApi("POST", "/feature-sets", { technical });
  const started = (await listRuns()).map(({ pair }) => pair);
  for (const pair of pairs.filter((it) => !started.includes(it))) {
    // The app values an order at the newest mark price.
    await eventually(240, async () =>
      expect(await requestApp(`SELECT 1 FROM bingx_mark_index_prices WHERE pair = '${pair}' LIMIT 1`)).toEqual(["1"]),
    );
    await callApi("POST", `${TRADING_AGENT_API_PATH}/start`, {
      mode: "live",
      pair,
      riskLimitSetId,
      featureSetVersionId,
    });
  }
  // The start's quality gate would want a history of signals.
  await enableSources(["signals"], true);
}

export const readTrade = (id: string): Promise<Trade> => callApi("GET", `/trades/${id}`);

export async function readNewestTrade(pair: string): Promise<Trade> {
  return readTrade((await callApi("GET", `/trades?instrument=${pair}`)).data[0].id);
}

/** Has the agent decide on an entry, and returns its trade. */
export async function enter(pair: string, side: "long" | "short" = "long"): Promise<Trade> {
  const run = (await listRuns()).find((it) => it.pair === pair)!;
  // The app's limit is both a size and a notional value, so no price above 1 passes.
  // The candles are 30 days apart, because the app takes the month's end for the time of its newest one.
  const candle = { open: 1, high: 1, low: 1, close: 1, volume: 1 };
  const candles = [30 * DAY_S * 1_000, 0].map((ageMs) => ({
    ...candle,
    timestamp: new Date(Date.now() - ageMs).toJSON(),
  }));
  const signals = [{ source: "news", timestamp: candles[1].timestamp, score: side === "long" ? 1 : -1 }];
  const result = await callApi("POST", `${TRADING_AGENT_API_PATH}/runs/${run.id}/decisions`, {
    market: { candles },
    signals,
  });
  if (!result.tradeId) throw new Error(`the agent placed no order on ${pair}: ${JSON.stringify(result)}`);
  return readTrade(result.tradeId);
}

export async function close({ id }: Trade): Promise<Trade> {
  await callApi("POST", `/trades/${id}/close`, {});
  return readTrade(id);
}
