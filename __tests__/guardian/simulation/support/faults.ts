/** The critical faults of random histories, and the pages that the manual promises for them. */
interface Expectation {
  readonly page: string;
  /** Its ID in `gvfx status`. @default the page */
  readonly id?: string;
  /** Matches an alert that names the fault. */
  readonly text: RegExp;
  /** The faults that hide it by a rule, or keep the guardian from seeing it. Written from the manual, not the code. */
  readonly unless?: readonly string[];
  /** How long it must be absent until the guardian has certainly seen its recovery. @default 2 */
  readonly recoveryMinutes?: number;
}

const outage = (id: string, ...unless: string[]): Expectation => ({
  page: "outage",
  id: `outage:${id}`,
  text: new RegExp(`"(causes|symptoms)":"(\\S+ )*${id}[ "]`),
  unless,
});
/** A silenced node that is down hides what its reboot stops. */
const APP_STOPPED = ["consul", "downtime", "silenced node"];
const NO_INGESTION = [...APP_STOPPED, "worker", "postgres", "convex"];
const NO_READING = [...APP_STOPPED, "nomad", "api", "postgres"];

export const FAULTS: Readonly<Record<string, Expectation>> = {
  consul: outage("consul"),
  nomad: outage("nomad"),
  vault: outage("vault"),
  "node:server-1": outage("node:server-1"),
  "node:server-2": outage("node:server-2"),
  postgres: outage("service:postgres", ...APP_STOPPED),
  convex: outage("service:convex", ...APP_STOPPED),
  api: outage("api", ...APP_STOPPED),
  frontend: outage("frontend", ...APP_STOPPED),
  worker: outage("worker", ...APP_STOPPED),
  exchange: outage("data", ...NO_INGESTION, "api"),
  "kill-switch": { page: "outage:kill-switch", text: /kill switch is on/, unless: NO_READING },
  long: { page: "positions:books", text: /long is 5.01/, unless: [...NO_READING, "key"] },
  short: { page: "positions:books", text: /short is 50/, unless: [...NO_READING, "key"] },
  key: { page: "positions:key", text: /rejects the API key/, unless: NO_READING },
  agent: { page: "agent:r1", text: /was paused/, unless: NO_READING },
  "candles:BTC-USDT": { page: "market-data:differing", text: /BTC-USDT 1h/, unless: [...NO_READING, ...NO_INGESTION] },
  "candles:ETH-USDT": { page: "market-data:differing", text: /ETH-USDT 1h/, unless: [...NO_READING, ...NO_INGESTION] },
  "feed:ticker": {
    page: "measured:FeedsSilent",
    text: /ticker/,
    recoveryMinutes: 17,
    unless: [...NO_INGESTION, "exchange"],
  },
  "feed:funding": {
    page: "measured:FeedsSilent",
    text: /funding/,
    recoveryMinutes: 17,
    unless: [...NO_INGESTION, "exchange"],
  },
  orders: { page: "measured:OrdersFailed", text: /Failed orders/ },
  disk: { page: "measured:DiskFull:server-1:/dev/sda1", text: /% full/ },
  "late-backup": { page: "late:backup", text: /min old/, unless: [...APP_STOPPED, "nomad", "postgres"] },
  "backup-run": { page: "backup:failed", text: /backup failed/, unless: [...APP_STOPPED, "nomad", "postgres"] },
  "outdated-gateway": {
    page: "version-skew:gvfx-gateway",
    text: /version 0 on server-2/,
    unless: ["nomad", "node:server-2"],
  },
  "port-guard:witness": { page: "port-guard:lost", text: /gvfx-port-guard on witness/, unless: ["consul"] },
  stream: {
    page: "backup-stream",
    text: /not reported/,
    unless: ["downtime", "nomad", "node:server-1", "node:server-2", "silenced node"],
  },
};
