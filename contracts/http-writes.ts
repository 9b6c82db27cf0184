/** The app's HTTP routes that change state, classified by how long their handlers can take to respond. */

/** An HTTP route of the app that changes state. */
export interface WriteRoute {
  readonly method: "POST" | "PUT" | "PATCH" | "DELETE";
  /** Path in the syntax of the app's router: `:name` matches one segment. */
  readonly path: string;
  /**
   * Description of the slow operation that the route's handler waits for. If set, the gateway gives the route the long
   * timeout. Omitted if the handler makes only a few database reads and writes.
   */
  readonly long?: string;
  /** Set if the route can open a position. A trading halt blocks such routes, and any write route not listed here. */
  readonly opensPosition?: true;
}

const WAITS_FOR_INGESTION = "ingestion";
const WAITS_FOR_LEARNING = "training or evaluation";
// Order routes get the long timeout, because a gateway timeout would prompt the caller to send the order again.
const WAITS_FOR_EXCHANGE = "the exchange";

export const API_WRITES: readonly WriteRoute[] = [
  { method: "POST", path: "/sync/tradingview", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/enrichment/run", long: "enrichment of each idea in turn" },
  { method: "PUT", path: "/agent/config" },
  { method: "POST", path: "/agent/enable", long: `a full trading pass and ${WAITS_FOR_EXCHANGE}`, opensPosition: true },
  { method: "POST", path: "/agent/disable" },
  { method: "POST", path: "/agents/:agentId/start" },
  { method: "POST", path: "/agents/:agentId/pause" },
  { method: "POST", path: "/agents/:agentId/resume" },
  { method: "POST", path: "/agents/:agentId/stop" },
  { method: "PATCH", path: "/agents/:agentId/config" },
  {
    method: "POST",
    path: "/agents/:agentId/runs/:runId/decisions",
    long: `features, inference and ${WAITS_FOR_EXCHANGE}`,
    opensPosition: true,
  },
  // This route needs no long timeout: it only records the caller's metrics, and promotes or rolls back a model version.
  // It does no training.
  { method: "POST", path: "/agents/:agentId/learning-updates" },
  { method: "POST", path: "/agents/:agentId/versions/:versionId/promote" },
  { method: "POST", path: "/agents/:agentId/versions/:versionId/rollback" },
  { method: "POST", path: "/agents/:agentId/evaluations", long: WAITS_FOR_LEARNING },
  {
    method: "POST",
    path: "/agents/:agentId/evaluations/confirm-heal",
    long: "a backfill and an evaluation, unless queued",
  },
  { method: "POST", path: "/agents/:agentId/training", long: WAITS_FOR_LEARNING },
  { method: "PATCH", path: "/agents/:agentId/drift-alerts/:alertId" },
  { method: "POST", path: "/agents/:agentId/drift-alerts/resolve-open" },
  { method: "POST", path: "/agents/:agentId/kill-switch" },
  { method: "PATCH", path: "/agents/:agentId/promotion-gates" },
  { method: "PATCH", path: "/agents/:agentId/source-policies" },
  { method: "POST", path: "/risk-limits" },
  { method: "PATCH", path: "/risk-limits/:riskLimitId" },
  { method: "POST", path: "/trades/:id/cancel", long: WAITS_FOR_EXCHANGE },
  { method: "POST", path: "/trades/:id/close", long: WAITS_FOR_EXCHANGE },
  { method: "POST", path: "/telegram/sources" },
  { method: "POST", path: "/telegram/ingest", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/ingestion/tradingview/sync", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/ingestion/telegram/ingest", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/ingestion/bingx/backfill", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/ingestion/bingx/refresh", long: WAITS_FOR_INGESTION },
  { method: "PUT", path: "/ops/ingestion/config" },
  { method: "POST", path: "/ops/ingestion/:source/run", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/ops/ingestion/:source/backfill", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/ops/ingestion/:source/pause" },
  { method: "POST", path: "/ops/ingestion/:source/resume" },
  {
    method: "POST",
    path: "/ops/trading/reconcile",
    long: "one exchange query per open execution",
  },
  { method: "POST", path: "/ops/learning/run", long: WAITS_FOR_LEARNING },
  { method: "PUT", path: "/idea-reviews/:ideaId" },
  { method: "POST", path: "/idea-notes/:ideaId" },
  { method: "POST", path: "/news/ingest", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/idea-ocr/run", long: "OCR of the whole batch" },
  { method: "PUT", path: "/source-policies" },
  { method: "PATCH", path: "/data-sources/config" },
  { method: "POST", path: "/data-sources/backfill", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/bingx/market-data/backfill", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/bingx/market-data/refresh", long: WAITS_FOR_INGESTION },
  { method: "POST", path: "/feature-sets" },
  { method: "POST", path: "/instrument-mappings" },
];

/** Routes of the frontend itself, besides its proxy to the API. A server action posts to the path of its page. */
export const FRONTEND_WRITES: readonly WriteRoute[] = [];

export const RL_SERVICE_WRITES: readonly WriteRoute[] = [
  // Inference needs no long gateway timeout: the app gives up on it after 15 s (RL_SERVICE_TIMEOUT_MS).
  { method: "POST", path: "/inference" },
  { method: "POST", path: "/evaluations", long: WAITS_FOR_LEARNING },
  { method: "POST", path: "/datasets/preview", long: "a full dataset build" },
  { method: "POST", path: "/training/run", long: WAITS_FOR_LEARNING },
  { method: "POST", path: "/monitoring/drift" },
];
