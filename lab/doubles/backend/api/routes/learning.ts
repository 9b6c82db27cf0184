/** API routes that request training from the RL service and wait for the result, or report that service's status. */
import { findPair } from "../../pairs";
import { fetchCandleRows } from "../../feeds";
import { insertRow, queryRows, type StoredRow } from "../../store";
import { invalidRequestError, readObjectBody, type ApiContext, type RouteHandler, type RouteTable } from "../router";
import { recordAuditEvent } from "./market";

/** Maximum number of candles per training request: an ordinary training window in the app. */
const MAX_FEATURE_ROWS = 1_000;
const HEALTH_TIMEOUT_MS = 3_000;

async function callRlService<T>({ settings, fetcher }: ApiContext, path: string, body?: object): Promise<T> {
  const { url, timeoutMs } = settings.rlService;
  const response = await fetcher(`${url}${path}`, {
    ...(body ? { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) } : {}),
    signal: AbortSignal.timeout(body ? timeoutMs : HEALTH_TIMEOUT_MS),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`RL service answered ${response.status}: ${text.slice(0, 300)}`);
  return JSON.parse(text) as T;
}

/** Returns the period's candles as training features, from the store or, if it has none, from the exchange. */
async function loadTrainingFeatures(
  api: ApiContext,
  pair: string,
  interval: string,
  start: string,
  end: string,
): Promise<StoredRow[]> {
  const stored = await api.store.query<StoredRow[]>("bingx_candles:listByRange", {
    pair,
    interval,
    start,
    end,
    limit: MAX_FEATURE_ROWS,
  });
  const candles =
    stored.length > 0
      ? stored
      : await fetchCandleRows(api.bingx, pair, interval, {
          startTime: Date.parse(start),
          endTime: Date.parse(end),
          limit: MAX_FEATURE_ROWS,
        });
  return candles.map(({ open_time, open, high, low, close, volume }) => ({
    timestamp: open_time,
    open,
    high,
    low,
    close,
    volume,
  }));
}

const handleTraining: RouteHandler = async (call) => {
  const { api } = call;
  const body = await readObjectBody(call);
  const pair = findPair(String(body.pair), api.settings.pairs);
  const [start, end] = [String(body.periodStart), String(body.periodEnd)];
  if (!pair || Number.isNaN(Date.parse(start)) || Number.isNaN(Date.parse(end)))
    throw invalidRequestError("pair must be one that is ingested, periodStart and periodEnd times");
  const interval = typeof body.interval === "string" ? body.interval : "1m";
  const dataset_features = await loadTrainingFeatures(api, pair, interval, start, end);
  const optional = Object.fromEntries(
    [
      ["windowSize", "window_size"],
      ["stride", "stride"],
      ["timesteps", "timesteps"],
      ["seed", "seed"],
    ].flatMap(([from, to]) => (body[from] === undefined ? [] : [[to, body[from]]])),
  );
  const result = await callRlService<StoredRow>(api, "/training/run", {
    pair,
    period_start: start,
    period_end: end,
    interval,
    dataset_features,
    ...optional,
  });
  const datasetVersion = await insertRow(api.store, "dataset_versions", {
    pair,
    interval,
    start_at: start,
    end_at: end,
    row_count: dataset_features.length,
  });
  const { artifact_base64, ...described } = result;
  const artifact = await insertRow(api.store, "model_artifacts", {
    ...described,
    size_bytes: typeof artifact_base64 === "string" ? Math.floor((artifact_base64.length * 3) / 4) : 0,
  });
  const agentVersion = await insertRow(api.store, "agent_versions", {
    name: `double-${pair}-${new Date(api.now()).toISOString()}`,
    status: "draft",
    artifact_uri: `double://model_artifacts/${String(artifact.id)}`,
    dataset_version_id: datasetVersion.id,
  });
  await recordAuditEvent(call, "agent.training.run", "agent_version", body, String(agentVersion.id));
  return { status: 201, body: { agentVersion, datasetVersion, artifact } };
};

const getLearningStatus: RouteHandler = async ({ api }) => {
  const checkedAt = new Date(api.now()).toISOString();
  const health = await callRlService<StoredRow>(api, "/health").then(
    (answer) => ({ status: "ok", checkedAt, environment: answer.environment, error: null }),
    (error: Error) => ({ status: "unavailable", checkedAt, error: error.message }),
  );
  return {
    body: {
      generatedAt: checkedAt,
      config: {},
      rlService: { url: api.settings.rlService.url, mock: false, health },
      latestUpdates: [],
      latestReport: null,
      latestReportsByPair: [],
    },
  };
};

export const rlTrainingRoutes: RouteTable = {
  "POST /agents/:agentId/training": handleTraining,
  "GET /agents/:agentId/versions": async ({ api }) => ({
    body: await queryRows(api.store, "agent_versions", { newestBy: "created_at", limit: 100 }),
  }),
  "GET /ops/learning/status": getLearningStatus,
};
