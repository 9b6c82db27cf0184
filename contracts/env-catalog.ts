/**
 * The app's environment variables, one record per line. An environment's `app` section adds further ones.
 * A variable is optional, has no default and is not a secret unless its record says so. `EnvEntry` documents the
 * fields.
 */
import type { EnvEntry } from "./env-entry";

type Variable = Pick<EnvEntry, "key" | "kind" | "services"> & Partial<EnvEntry>;

// prettier-ignore
const VARIABLES = [
  // Convex
  { key: "CONVEX_URL", kind: "url", services: ["api", "worker"], required: true },

  // TradingView
  { key: "TRADINGVIEW_PROFILE_URL", kind: "url", services: ["api", "worker"] },
  { key: "TRADINGVIEW_HTML_PATH", kind: "string", services: ["api", "worker"] },
  { key: "TRADINGVIEW_USE_HTML", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "TRADINGVIEW_COOKIES_PATH", kind: "string", services: ["api", "worker"] },
  { key: "TRADINGVIEW_USE_BROWSER", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "TRADINGVIEW_BROWSER_TIMEOUT_MS", kind: "int", services: ["api", "worker"], default: "30000" },
  { key: "TRADINGVIEW_SCROLL_PAGES", kind: "int", services: ["api", "worker"], default: "3" },
  { key: "TRADINGVIEW_SCROLL_DELAY_MS", kind: "int", services: ["api", "worker"], default: "750" },
  { key: "TRADINGVIEW_RECENT_DAYS", kind: "int", services: ["api", "worker"], default: "180" },
  { key: "TRADINGVIEW_HTTP_TIMEOUT_MS", kind: "int", services: ["api", "worker"], default: "15000" },
  { key: "TRADINGVIEW_INCOMPLETE_RETRY_MAX", kind: "int", services: ["api", "worker"], default: "2" },
  { key: "TRADINGVIEW_INCOMPLETE_RETRY_DELAY_MS", kind: "int", services: ["api", "worker"], default: "750" },
  { key: "TRADINGVIEW_SYNC_INTERVAL_MIN", kind: "int", services: ["worker"], default: "60" },
  { key: "SYNC_CONCURRENCY", kind: "int", services: ["api", "worker"], default: "3" },
  { key: "SYNC_DELAY_MS", kind: "int", services: ["api", "worker"], default: "0" },
  { key: "FETCH_FULL", kind: "boolean", services: ["api", "worker"], default: "true" },
  { key: "INCLUDE_UPDATES", kind: "boolean", services: ["api", "worker"], default: "false" },

  // Ingestion
  { key: "INGESTION_DEFAULT_REFRESH_SECONDS", kind: "int", services: ["api", "worker"], default: "3600" },
  { key: "INGESTION_DEFAULT_BACKOFF_BASE_SECONDS", kind: "int", services: ["api", "worker"], default: "300" },
  { key: "INGESTION_DEFAULT_BACKOFF_MAX_SECONDS", kind: "int", services: ["api", "worker"], default: "3600" },
  { key: "INGESTION_RUN_TIMEOUT_MIN", kind: "int", services: ["api", "worker"], default: "30" },
  { key: "INGESTION_MIN_CONTENT_LENGTH", kind: "int", services: ["api", "worker"], default: "200" },

  // Telegram
  { key: "TELEGRAM_API_ID", kind: "int", services: ["api", "worker"], secret: true },
  { key: "TELEGRAM_API_HASH", kind: "string", services: ["api", "worker"], secret: true },
  { key: "TELEGRAM_SESSION", kind: "string", services: ["api", "worker"], secret: true },
  { key: "TELEGRAM_CHAT_IDS", kind: "csv", services: ["api", "worker"] },
  { key: "TELEGRAM_MESSAGES_PATH", kind: "string", services: ["api", "worker"] },
  { key: "TELEGRAM_SYNC_LIMIT", kind: "int", services: ["api", "worker"], default: "50" },
  { key: "TELEGRAM_INGEST_INTERVAL_MIN", kind: "int", services: ["worker"], default: "60" },

  // News, OCR and language models
  { key: "NEWS_FEED_URLS", kind: "csv", services: ["api", "worker"] },
  { key: "NEWS_FEED_PATH", kind: "string", services: ["api", "worker"] },
  { key: "NEWS_SYNC_LIMIT", kind: "int", services: ["api", "worker"], default: "50" },
  { key: "OCR_PROVIDER", kind: "string", services: ["api", "worker"] },
  { key: "OCR_ENABLED", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "OCR_MIN_CONFIDENCE", kind: "int", services: ["api", "worker"], default: "0" },
  { key: "OPENAI_API_KEY", kind: "string", services: ["api", "worker"], secret: true },
  { key: "OPENAI_MODEL", kind: "string", services: ["api", "worker"] },
  { key: "OPENAI_BASE_URL", kind: "url", services: ["api", "worker"] },
  { key: "OPENROUTER_REFERER", kind: "string", services: ["api", "worker"] },
  { key: "OPENROUTER_TITLE", kind: "string", services: ["api", "worker"] },

  // API server
  { key: "API_TOKEN", kind: "string", services: ["api"], secret: true },
  { key: "CORS_ORIGIN", kind: "string", services: ["api"] },
  { key: "PORT", kind: "int", services: ["api"], default: "8787" },

  // BingX account
  { key: "BINGX_API_KEY", kind: "string", services: ["api", "worker"], secret: true },
  { key: "BINGX_SECRET_KEY", kind: "string", services: ["api", "worker"], secret: true },
  { key: "BINGX_BASE_URL", kind: "url", services: ["api", "worker"] },
  { key: "BINGX_RECV_WINDOW", kind: "int", services: ["api", "worker"], default: "5000" },
  { key: "EXCHANGE_METADATA_TTL_SEC", kind: "int", services: ["api", "worker"], default: "3600" },

  // TimescaleDB
  { key: "TIMESCALE_MARKET_DATA_ENABLED", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "TIMESCALE_RL_OPS_ENABLED", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "TIMESCALE_URL", kind: "url", services: ["api", "worker"], required: true, secret: true },
  { key: "TIMESCALE_SCHEMA", kind: "string", services: ["api", "worker"], default: "public" },
  { key: "TIMESCALE_POOL_MAX", kind: "int", services: ["api", "worker"], default: "4" },

  // Market data
  { key: "BINGX_MARKET_DATA_MOCK", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "MARKET_GOLD_PAIRS", kind: "csv", services: ["api", "worker"], default: "XAUTUSDT,PAXGUSDT" },
  { key: "MARKET_CRYPTO_PAIRS", kind: "csv", services: ["api", "worker"], default: "ALGO-USDT,BTC-USDT,ETH-USDT,SOL-USDT,XRP-USDT,BNB-USDT" },
  { key: "BINGX_MARKET_DATA_PAIRS", kind: "csv", services: ["api", "worker"] },
  { key: "BINGX_MARKET_DATA_INTERVALS", kind: "csv", services: ["api", "worker"] },
  { key: "BINGX_MARKET_DATA_INTERVAL_MIN", kind: "int", services: ["api", "worker"], default: "1" },
  { key: "BINGX_MARKET_DATA_BACKFILL", kind: "boolean", services: ["api", "worker"], default: "true" },
  { key: "BINGX_FULL_BACKFILL_ENABLED", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "BINGX_FULL_BACKFILL_FORCE", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "BINGX_FULL_BACKFILL_MAX_BATCHES", kind: "int", services: ["api", "worker"], default: "10000" },
  { key: "BINGX_FULL_BACKFILL_OPEN_GAP_THRESHOLD", kind: "int", services: ["api", "worker"], default: "1" },
  { key: "BINGX_FULL_BACKFILL_NON_OK_SOURCE_THRESHOLD", kind: "int", services: ["api", "worker"], default: "1" },
  { key: "BINGX_FULL_BACKFILL_ALERT_ENABLED", kind: "boolean", services: ["api", "worker"], default: "true" },

  // BingX WebSocket
  { key: "BINGX_WS_ENABLED", kind: "boolean", services: ["api", "worker"], default: "true" },
  { key: "BINGX_WS_URL", kind: "url", services: ["worker"] },
  { key: "BINGX_WS_DEPTH_LEVEL", kind: "int", services: ["worker"], default: "5" },
  { key: "BINGX_WS_DEPTH_SPEED_MS", kind: "int", services: ["worker"] },
  { key: "BINGX_WS_FLUSH_INTERVAL_MS", kind: "int", services: ["worker"], default: "1000" },
  { key: "BINGX_WS_RECONNECT_MIN_MS", kind: "int", services: ["worker"], default: "1000" },
  { key: "BINGX_WS_RECONNECT_MAX_MS", kind: "int", services: ["worker"], default: "30000" },
  { key: "BINGX_WS_SUBSCRIBE_BATCH_SIZE", kind: "int", services: ["worker"], default: "50" },
  { key: "BINGX_WS_SUBSCRIBE_DELAY_MS", kind: "int", services: ["worker"], default: "50" },
  { key: "BINGX_WS_INCLUDE_BOOK_TICKER", kind: "boolean", services: ["worker"], default: "false" },
  { key: "BINGX_WS_INCLUDE_LAST_PRICE", kind: "boolean", services: ["worker"], default: "false" },
  { key: "BINGX_WS_INDEX_CACHE_MAX_AGE_MS", kind: "int", services: ["worker"], default: "300000" },
  { key: "BINGX_WS_PAUSE_REST", kind: "boolean", services: ["api", "worker"], default: "true" },

  // Data gaps
  { key: "DATA_GAP_LOOKBACK_DAYS", kind: "int", services: ["api", "worker"], default: "30" },
  { key: "DATA_GAP_MAX_POINTS", kind: "int", services: ["api", "worker"], default: "100000" },
  { key: "DATA_GAP_MIN_MISSING_POINTS", kind: "int", services: ["api", "worker"], default: "1" },
  { key: "DATA_GAP_MONITOR_INTERVAL_MIN", kind: "int", services: ["worker"], default: "15" },
  { key: "DATA_GAP_HEAL_ENABLED", kind: "boolean", services: ["api", "worker"], default: "true" },
  { key: "DATA_GAP_HEAL_COOLDOWN_MIN", kind: "int", services: ["api", "worker"], default: "30" },
  { key: "DATA_GAP_HEAL_MAX_GAPS_PER_RUN", kind: "int", services: ["api", "worker"], default: "5" },
  { key: "DATA_GAP_HEAL_MAX_BATCHES", kind: "int", services: ["api", "worker"], default: "10" },
  { key: "DATA_GAP_HEAL_MAX_ATTEMPTS", kind: "int", services: ["api", "worker"], default: "5" },

  // Trading and SLOs
  { key: "TRADE_RECONCILE_INTERVAL_MIN", kind: "int", services: ["worker"], default: "5" },
  { key: "DECISION_LATENCY_SLO_MS", kind: "int", services: ["api", "worker"], default: "1500" },
  { key: "INGESTION_LAG_SLO_SEC", kind: "int", services: ["api", "worker"], default: "120" },
  { key: "SLIPPAGE_SLO_BPS", kind: "int", services: ["api", "worker"], default: "50" },
  { key: "DRIFT_CONFIDENCE_BASELINE", kind: "number", services: ["api", "worker"], default: "0.5" },
  { key: "DRIFT_CONFIDENCE_DELTA", kind: "number", services: ["api", "worker"], default: "0.3" },
  { key: "RETRY_QUEUE_INTERVAL_SEC", kind: "int", services: ["worker"], default: "30" },
  { key: "ALLOW_LIVE_SIMULATION", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "DISABLE_TEST_DATA_IN_DB", kind: "boolean", services: ["api", "worker"], default: "true" },
  { key: "RL_ENFORCE_PROVENANCE", kind: "boolean", services: ["api"], default: "false" },

  // Online learning
  { key: "RL_ONLINE_LEARNING_ENABLED", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "RL_ONLINE_LEARNING_INTERVAL_MIN", kind: "int", services: ["api", "worker"], default: "60" },
  { key: "RL_ONLINE_LEARNING_INTERVAL", kind: "string", services: ["api", "worker"], default: "5m" },
  { key: "RL_ONLINE_LEARNING_CONTEXT_INTERVALS", kind: "csv", services: ["api", "worker"] },
  { key: "RL_ONLINE_LEARNING_PAIRS", kind: "csv", services: ["api", "worker"] },
  { key: "RL_ONLINE_LEARNING_PAIR", kind: "string", services: ["api", "worker"], default: "XAUTUSDT" },
  { key: "RL_ONLINE_LEARNING_TRAIN_WINDOW_MIN", kind: "int", services: ["api", "worker"], default: "360" },
  { key: "RL_ONLINE_LEARNING_EVAL_WINDOW_MIN", kind: "int", services: ["api", "worker"], default: "120" },
  { key: "RL_ONLINE_LEARNING_EVAL_LAG_MIN", kind: "int", services: ["api", "worker"], default: "1" },
  { key: "RL_ONLINE_LEARNING_WINDOW_SIZE", kind: "int", services: ["api", "worker"], default: "30" },
  { key: "RL_ONLINE_LEARNING_STRIDE", kind: "int", services: ["api", "worker"], default: "1" },
  { key: "RL_ONLINE_LEARNING_TIMESTEPS", kind: "int", services: ["api", "worker"], default: "500" },
  { key: "RL_ONLINE_LEARNING_DECISION_THRESHOLD", kind: "number", services: ["api", "worker"], default: "0.35" },
  { key: "RL_ONLINE_LEARNING_AUTO_ROLL_FORWARD", kind: "boolean", services: ["api", "worker"], default: "true" },
  { key: "RL_ONLINE_LEARNING_MIN_WIN_RATE", kind: "number", services: ["api", "worker"], default: "0.55" },
  { key: "RL_ONLINE_LEARNING_MIN_NET_PNL", kind: "number", services: ["api", "worker"], default: "0" },
  { key: "RL_ONLINE_LEARNING_MAX_DRAWDOWN", kind: "number", services: ["api", "worker"], default: "0.25" },
  { key: "RL_ONLINE_LEARNING_MIN_TRADE_COUNT", kind: "int", services: ["api", "worker"], default: "20" },
  { key: "RL_ONLINE_LEARNING_MIN_WIN_RATE_DELTA", kind: "number", services: ["api", "worker"], default: "0" },
  { key: "RL_ONLINE_LEARNING_MIN_NET_PNL_DELTA", kind: "number", services: ["api", "worker"], default: "0" },
  { key: "RL_ONLINE_LEARNING_MAX_DRAWDOWN_DELTA", kind: "number", services: ["api", "worker"], default: "0.05" },
  { key: "RL_ONLINE_LEARNING_MIN_TRADE_COUNT_DELTA", kind: "int", services: ["api", "worker"], default: "-5" },
  { key: "RL_ONLINE_LEARNING_MIN_EFFECT_SIZE", kind: "number", services: ["api", "worker"], default: "0" },
  { key: "RL_ONLINE_LEARNING_MIN_CONFIDENCE_Z", kind: "number", services: ["api", "worker"], default: "0" },
  { key: "RL_ONLINE_LEARNING_MIN_SAMPLE_SIZE", kind: "int", services: ["api", "worker"], default: "0" },
  { key: "RL_ONLINE_LEARNING_ROLLOUT_MODE", kind: "enum", services: ["api", "worker"], default: "canary" },
  { key: "RL_ONLINE_LEARNING_CANARY_MIN_TRADE_COUNT", kind: "int", services: ["api", "worker"], default: "25" },
  { key: "RL_ONLINE_LEARNING_CANARY_MAX_DRAWDOWN", kind: "number", services: ["api", "worker"], default: "0.2" },

  // Training and risk limits
  { key: "RL_PPO_LEVERAGE_DEFAULT", kind: "number", services: ["api", "worker"], default: "3" },
  { key: "RL_PPO_TAKER_FEE_BPS", kind: "number", services: ["api", "worker"], default: "4" },
  { key: "RL_PPO_SLIPPAGE_BPS", kind: "number", services: ["api", "worker"], default: "1" },
  { key: "RL_PPO_FUNDING_WEIGHT", kind: "number", services: ["api", "worker"], default: "1" },
  { key: "RL_PPO_DRAWDOWN_PENALTY", kind: "number", services: ["api", "worker"], default: "0" },
  { key: "RL_PPO_FEEDBACK_ROUNDS", kind: "int", services: ["api", "worker"], default: "1" },
  { key: "RL_PPO_FEEDBACK_TIMESTEPS", kind: "int", services: ["api", "worker"], default: "256" },
  { key: "RL_PPO_FEEDBACK_HARD_RATIO", kind: "number", services: ["api", "worker"], default: "0.3" },
  { key: "RL_FEATURE_OOD_ZSCORE_LIMIT", kind: "number", services: ["api", "worker"], default: "6" },
  { key: "RL_FEATURE_MAX_MISSING_CRITICAL", kind: "int", services: ["api", "worker"], default: "0" },
  { key: "RL_FEATURE_MAX_FRESHNESS_SEC", kind: "int", services: ["api"], default: "180" },
  { key: "ACCOUNT_RISK_MIN_LIQUIDATION_BUFFER_BPS", kind: "number", services: ["api"], default: "50" },

  // Binance
  { key: "BINANCE_API_KEY", kind: "string", services: ["worker"], secret: true },
  { key: "BINANCE_SECRET_KEY", kind: "string", services: ["worker"], secret: true },
  { key: "BINANCE_SPOT_BASE_URL", kind: "url", services: ["worker"], default: "https://api.binance.com" },
  { key: "BINANCE_FUTURES_BASE_URL", kind: "url", services: ["worker"], default: "https://fapi.binance.com" },
  { key: "BINANCE_SPOT_WS_URL", kind: "url", services: ["worker"], default: "wss://stream.binance.com:9443" },
  { key: "BINANCE_FUTURES_WS_URL", kind: "url", services: ["worker"], default: "wss://fstream.binance.com" },
  { key: "BINANCE_MARKET_DATA_ENABLED", kind: "boolean", services: ["worker"], default: "false" },
  { key: "BINANCE_WS_ENABLED", kind: "boolean", services: ["worker"], default: "false" },
  { key: "BINANCE_BACKFILL_ENABLED", kind: "boolean", services: ["worker"], default: "false" },
  { key: "BINANCE_MARKET_DATA_PAIRS", kind: "csv", services: ["worker"], default: "ALGOUSDT,BNBUSDT,BTCUSDT,ETHUSDT,PAXGUSDT,SOLUSDT,XRPUSDT" },
  { key: "BINANCE_INGEST_INTERVALS", kind: "csv", services: ["worker"], default: "1m,3m,5m,15m,30m,1h,2h,4h,6h,8h,12h,1d,3d,1w,1M" },
  { key: "BINANCE_BACKFILL_MAX_BATCHES", kind: "int", services: ["worker"], default: "50000" },
  { key: "BINANCE_WS_FLUSH_INTERVAL_MS", kind: "int", services: ["worker"], default: "1000" },
  { key: "BINANCE_WS_RECONNECT_MIN_MS", kind: "int", services: ["worker"], default: "1000" },
  { key: "BINANCE_WS_RECONNECT_MAX_MS", kind: "int", services: ["worker"], default: "30000" },
  { key: "BINANCE_REST_POLL_INTERVAL_MS", kind: "int", services: ["worker"], default: "300000" },

  // General settings of the API and worker processes
  { key: "NODE_ENV", kind: "string", services: ["api", "worker"] },
  { key: "E2E_RUN", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "OPS_READ_TIMEOUT_MS", kind: "int", services: ["api"], default: "4000" },

  // RL service client
  { key: "RL_SERVICE_URL", kind: "url", services: ["api", "worker"], default: "http://localhost:9101" },
  { key: "RL_SERVICE_TIMEOUT_MS", kind: "int", services: ["api", "worker"], default: "15000" },
  { key: "RL_SERVICE_API_KEY", kind: "string", services: ["api", "worker"], secret: true },
  { key: "RL_SERVICE_HEALTH_PATH", kind: "string", services: ["api", "worker"], default: "/health" },
  { key: "RL_SERVICE_MOCK", kind: "boolean", services: ["api", "worker"], default: "false" },

  // Worker schedules and metrics
  { key: "ENRICHMENT_IDEAS", kind: "csv", services: ["worker"], default: "" },
  { key: "ENRICHMENT_INTERVAL_MIN", kind: "int", services: ["worker"], default: "120" },
  { key: "TOPIC_CLUSTER_INTERVAL_MIN", kind: "int", services: ["worker"], default: "720" },
  { key: "NEWS_INGEST_INTERVAL_MIN", kind: "int", services: ["worker"], default: "360" },
  { key: "OCR_INTERVAL_MIN", kind: "int", services: ["worker"], default: "360" },
  { key: "DATA_SOURCE_MONITOR_INTERVAL_MIN", kind: "int", services: ["worker"], default: "5" },
  { key: "METRICS_PORT", kind: "int", services: ["worker"], default: "0" },
  { key: "METRICS_PREFIX", kind: "string", services: ["api", "worker"], default: "gvfx_" },

  // Other backend settings
  { key: "ALL_PROXY", kind: "url", services: ["worker"] },
  { key: "BINGX_HTTP_TIMEOUT_MS", kind: "int", services: ["api", "worker"], default: "20000" },
  { key: "DATA_LAKE_RAW_ENABLED", kind: "boolean", services: ["api", "worker"], default: "false" },
  { key: "DATA_LAKE_RAW_PATH", kind: "string", services: ["api", "worker"], default: "" },
  { key: "RL_EVAL_MAX_FEATURE_ROWS", kind: "int", services: ["api", "worker"], default: "20000" },
  { key: "RL_EVAL_MAX_WINDOW_SIZE", kind: "int", services: ["api", "worker", "rl-service"], default: "4096" },
  { key: "RL_EVAL_MAX_WINDOWS", kind: "int", services: ["api", "worker", "rl-service"], default: "12000" },
  { key: "RL_SB3_MIN_FEATURE_ROWS", kind: "int", services: ["api", "worker"], default: "300" },
  { key: "RL_SB3_MIN_TRADE_COUNT", kind: "int", services: ["api", "worker"], default: "30" },
  { key: "RL_SB3_MIN_TRADE_COUNT", kind: "int", services: ["rl-service"] },
  { key: "RETRY_QUEUE_HANDLER_TIMEOUT_SEC", kind: "int", services: ["worker"], default: "900" },
  { key: "RETRY_QUEUE_STALE_RECOVERY_SEC", kind: "int", services: ["worker"], default: "600" },
  { key: "TRADINGVIEW_PLAYWRIGHT_EXECUTABLE_PATH", kind: "string", services: ["api", "worker"] },
  { key: "NOMAD_ALLOC_INDEX", kind: "int", services: ["worker"] },

  // RL service
  { key: "RL_ENV", kind: "string", services: ["rl-service"], default: "development" },
  { key: "RL_SERVICE_HOST", kind: "string", services: ["rl-service"], default: "0.0.0.0" },
  { key: "RL_SERVICE_PORT", kind: "int", services: ["rl-service"], default: "9101" },
  { key: "RL_SERVICE_LOG_LEVEL", kind: "string", services: ["rl-service"], default: "info" },
  { key: "RL_SERVICE_REQUEST_TIMEOUT_MS", kind: "int", services: ["rl-service"], default: "15000" },
  { key: "RL_MODEL_REGISTRY_PATH", kind: "string", services: ["rl-service"], default: "./models" },
  { key: "RL_ARTIFACT_BUCKET", kind: "string", services: ["rl-service"] },
  { key: "RL_STRICT_MODEL_INFERENCE", kind: "boolean", services: ["rl-service"], default: "true" },
  { key: "RL_STRICT_BACKTEST", kind: "boolean", services: ["rl-service"], default: "true" },
  { key: "RL_HEALTH_REQUIRE_ML", kind: "boolean", services: ["rl-service"], default: "true" },

  // Frontend
  { key: "API_BASE_URL", kind: "url", services: ["frontend"] },
  { key: "NEXT_PUBLIC_API_BASE_URL", kind: "url", services: ["frontend"] },
  { key: "BACKEND_PROXY_TIMEOUT_MS", kind: "int", services: ["frontend"], default: "45000" },
  { key: "API_PROXY_TIMEOUT_MS", kind: "int", services: ["frontend"], default: "45000" },
  { key: "API_TOKEN", kind: "string", services: ["frontend"], secret: true },
  { key: "NEXT_PUBLIC_API_TOKEN", kind: "string", services: ["frontend"], secret: true },
  { key: "NEXT_PUBLIC_MARKET_GOLD_PAIRS", kind: "csv", services: ["frontend"], default: "XAUTUSDT,PAXGUSDT" },
  { key: "NEXT_PUBLIC_MARKET_CRYPTO_PAIRS", kind: "csv", services: ["frontend"], default: "ALGO-USDT,BTC-USDT,ETH-USDT,SOL-USDT,XRP-USDT,BNB-USDT" },
] as const satisfies readonly Variable[];

/** Every environment key of the app, with all fields filled in. */
export const ENV_CATALOG = VARIABLES.map(
  (variable: Variable & { readonly key: (typeof VARIABLES)[number]["key"] }) => ({
    key: variable.key,
    kind: variable.kind,
    services: variable.services,
    required: variable.required ?? false,
    default: variable.default ?? null,
    secret: variable.secret ?? false,
  }),
);
