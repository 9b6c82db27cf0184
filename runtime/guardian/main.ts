/**
 * Entry point of the guardian, which continuously evaluates the cutover's rollback triggers. Runs on Bun and on Node 20
 * or later, without dependencies.
 *
 * Usage: bun guardian.mjs SETTINGS.json
 *
 * Secrets come from environment variables: API_TOKEN, those listed in `ALERT_SECRET_NAMES`, and the workload identity tokens
 * NOMAD_TOKEN and CONSUL_HTTP_TOKEN.
 */
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { ALERT_SECRET_NAMES } from "../shared/alert-destination";
import { describeError } from "../shared/errors";
import { requireEnvVariable } from "../shared/environment";
import { readNomadConnection } from "../shared/nomad";
import { createNodeBootInfoReader } from "./monitoring-gaps";
import { startHttpServer } from "./server";
import { Guardian } from "./guardian";
import type { GuardianConfig } from "./config";

/**
 * Time allowed at shutdown to deliver queued ledger entries and alerts, and to store the rest. Nomad kills the
 * guardian ten seconds after the stop signal.
 */
const SHUTDOWN_FLUSH_TIMEOUT_MS = 5_000;

const secrets = ["API_TOKEN", ...ALERT_SECRET_NAMES, "NOMAD_TOKEN", "CONSUL_HTTP_TOKEN"]
  .map((name) => process.env[name] ?? "")
  .filter((secret) => secret.length > 0);

/** Logs one JSON object per line, with tokens redacted from the message. */
function log(level: string, message: string): void {
  const clean = secrets.reduce((text, secret) => text.replaceAll(secret, "[token]"), message);
  console.log(JSON.stringify({ at: new Date().toISOString(), level, message: clean }));
}

async function main(): Promise<void> {
  const settings: GuardianConfig = JSON.parse(readFileSync(process.argv[2] ?? "/local/settings.json", "utf8"));
  const apiToken = requireEnvVariable("API_TOKEN");
  const startedAt = Date.now() - Math.round(performance.now());
  const guardian = new Guardian(
    settings,
    {
      apiToken,
      alertSecrets: process.env,
      writer: (process.env.NOMAD_ALLOC_ID ?? String(process.pid)).slice(0, 8),
      readNode: createNodeBootInfoReader(process.env.NODE_NAME ?? "unknown"),
      nomad: readNomadConnection(),
      consul: {
        address: requireEnvVariable("CONSUL_HTTP_ADDR"),
        token: requireEnvVariable("CONSUL_HTTP_TOKEN"),
      },
    },
    { now: Date.now, steadyNow: () => startedAt + Math.round(performance.now()), log },
  );
  const server = await startHttpServer(settings.port, guardian, apiToken);
  log(
    "info",
    `guardian of ${settings.environment} in mode ${settings.mode}, metrics on port ${(server.address() as AddressInfo).port}`,
  );

  const signal = new Promise((resolve) => process.on("SIGTERM", resolve).on("SIGINT", resolve));
  void guardian.run();
  log("info", `${await signal}: stopping`);
  await Promise.race([guardian.stop(), new Promise((resolve) => setTimeout(resolve, SHUTDOWN_FLUSH_TIMEOUT_MS))]);
  server.close();
  process.exit(0);
}

main().catch((error) => {
  log("error", describeError(error));
  process.exit(1);
});
