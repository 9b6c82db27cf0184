/**
 * Settings that enable the app's online model training, with the thresholds of the app's own deployment. Training is
 * off by default. To enable it, spread this object into `tuning.worker`, which runs the schedule, and into
 * `tuning.api`, which shows the settings and starts manual runs.
 */
export const ONLINE_LEARNING = {
  RL_ONLINE_LEARNING_ENABLED: "true",
  RL_ONLINE_LEARNING_INTERVAL_MIN: "60",
  RL_ONLINE_LEARNING_INTERVAL: "5m",
  RL_ONLINE_LEARNING_CONTEXT_INTERVALS: "15m,1h,4h",
  RL_ONLINE_LEARNING_PAIRS: "XAUTUSDT,PAXGUSDT,BTC-USDT,ETH-USDT,SOL-USDT,ALGO-USDT,XRP-USDT,BNB-USDT",
  RL_ONLINE_LEARNING_DECISION_THRESHOLD: "0.35",
  RL_ONLINE_LEARNING_MIN_WIN_RATE: "0.62",
  RL_ONLINE_LEARNING_MIN_NET_PNL: "0",
  RL_ONLINE_LEARNING_MAX_DRAWDOWN: "0.12",
  RL_ONLINE_LEARNING_MIN_TRADE_COUNT: "25",
} as const;
