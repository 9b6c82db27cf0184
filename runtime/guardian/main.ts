/**
 * Entry point of the guardian, which continuously evaluates the cutover's rollback triggers. Runs on Bun and on Node 20
 * or later, without dependencies.
 *
 * Usage: bun guardian.mjs SETTINGS.json
 *
 * Secrets come from environment variables: API_TOKEN, those listed in `ALERT_SECRETS`, and the workload identity tokens
 * NOMAD_TOKEN and CONSUL_HTTP_TOKEN.
 */
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { ALERT_SECRETS } from "./destination";
import { describe } from "./http";
import { serve } from "./metrics";
import { HALT_CHECK_INTERVAL_MS } from "./trading-halt";
import { Watch, type Settings } from "./watch";

/**
 * Time allowed at shutdown to deliver queued ledger entries and alerts; the rest are lost. Nomad kills the guardian ten
 * seconds after the stop signal.
 */
const LAST_DELIVERY_MS = 5_000;

function required(name: string): string {
  const value = process.env[name];
  if (!value) throw new Error(`${name} is not set: the guardian cannot work without it. The job gvfx-guardian sets it`);
  return value;
}

const secrets = ["API_TOKEN", ...ALERT_SECRETS, "NOMAD_TOKEN", "CONSUL_HTTP_TOKEN"]
  .map((name) => process.env[name] ?? "")
  .filter((secret) => secret.length > 0);

/** Logs one JSON object per line, with tokens redacted from the message. */
function log(level: string, message: string): void {
  const clean = secrets.reduce((text, secret) => text.replaceAll(secret, "[token]"), message);
  console.log(JSON.stringify({ at: new Date().toISOString(), level, message: clean }));
}

async function main(): Promise<void> {
  const settings: Settings = JSON.parse(readFileSync(process.argv[2] ?? "/local/settings.json", "utf8"));
  const socketPath = process.env.NOMAD_UNIX_ADDR?.replace(/^unix:\/\//, "");
  const watch = new Watch(
    settings,
    {
      apiToken: required("API_TOKEN"),
      alertSecrets: process.env,
      writer: (process.env.NOMAD_ALLOC_ID ?? String(process.pid)).slice(0, 8),
      nomad: { socketPath, address: socketPath ? undefined : required("NOMAD_ADDR"), token: required("NOMAD_TOKEN") },
      consul: { address: required("CONSUL_HTTP_ADDR"), token: required("CONSUL_HTTP_TOKEN") },
    },
    { now: Date.now, log },
  );
  const server = await serve(settings.port, watch);
  log(
    "info",
    `guardian of ${settings.environment} in mode ${settings.mode}, metrics on port ${(server.address() as AddressInfo).port}`,
  );

  let stopping = false;
  let wake: () => void = () => undefined;
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.on(signal, () => {
      log("info", `${signal}: stopping`);
      stopping = true;
      wake();
    });
  }

  void watch.checkOutages();
  const checking = setInterval(() => void watch.checkOutages(), settings.outages.checkIntervalMs);
  const checkingHalt = setInterval(() => void watch.tradingHalt.check(), HALT_CHECK_INTERVAL_MS);

  while (!stopping) {
    const due = Date.now() + settings.probeIntervalMs;
    try {
      await watch.round();
    } catch (error) {
      log("error", `a round failed: ${describe(error)}`);
    }
    if (!stopping) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, Math.max(0, due - Date.now()));
        wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  }

  clearInterval(checking);
  clearInterval(checkingHalt);
  watch.ledger.append("stop", { verdict: watch.verdict(), mode: settings.mode });
  await Promise.race([watch.deliver(), new Promise((resolve) => setTimeout(resolve, LAST_DELIVERY_MS))]);
  server.close();
  process.exit(0);
}

main().catch((error) => {
  log("error", describe(error));
  process.exit(1);
});
