/**
 * Settings for the guardian's outage detection (runtime/guardian/outages.ts): the endpoints to check, and when to alert
 * the operator.
 */
import { CLUSTER_PORTS, JOBS, serviceName } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { INCIDENTS_VARIABLE } from "../../contracts/variables";
import type { Environment } from "../../environments/schema";
import type { OutageDetectionSettings } from "../../runtime/guardian/config";
import { SERVED_BY_HEADER } from "../gateway/haproxy";
import { serviceUrl } from "./app-environment";

/**
 * Time between the guardian's outage checks. It is short enough that several checks must fail before the operator is
 * paged.
 */
const CHECK_INTERVAL = Duration.seconds(4);
/**
 * How long an outage must last before the operator is paged. A worker deploy or restart, including Consul's lock delay,
 * takes less.
 */
const PAGE_AFTER = Duration.seconds(20);
/**
 * How long checks must pass before an outage is resolved. It spans more than two checks, so one success is not enough.
 */
const RESOLVE_AFTER = Duration.seconds(10);
/**
 * How long beyond the worker's flush interval market data may be absent before that counts as an outage. It leaves time
 * to reconnect to the exchange, and still alerts the operator within a minute.
 */
const MAX_FEED_SILENCE = Duration.seconds(35);

export function outageSettings(env: Environment): OutageDetectionSettings {
  const { BINGX_WS_ENABLED = "true", BINGX_WS_FLUSH_INTERVAL_MS = "1000" } = env.tuning.worker;
  const streams = /^(1|true|yes|on)$/i.test(BINGX_WS_ENABLED);
  const host = (service: "postgres" | "objectstore"): string =>
    `${serviceName(service)}.service.${env.consul.domain}:${env.ports[service]}`;
  return {
    // List each endpoint before those that depend on it, so that an outage's cause is reported before its effects.
    endpoints: [
      ...env.nodes.map(({ name, tailnetAddress }) => ({
        id: `node:${name}`,
        title: `Node ${name}`,
        url: `https://${tailnetAddress}:${CLUSTER_PORTS.nomadHttp}/v1/agent/health?type=client`,
      })),
      ...(env.vault ? [{ id: "vault", title: "Vault", url: new URL("/v1/sys/health", env.vault.address).href }] : []),
      { id: "service:postgres", title: "Postgres", url: `postgres://${host("postgres")}` },
      {
        id: "service:objectstore",
        title: "The object store",
        url: `http://${host("objectstore")}/minio/health/live`,
      },
      { id: "service:convex", title: "Convex", url: `${serviceUrl(env, "convex")}/version` },
      { id: "api", title: "The API", gateway: true, url: `${serviceUrl(env, "api")}/health` },
      { id: "frontend", title: "The frontend", gateway: true, url: `${serviceUrl(env, "frontend")}/` },
      { id: "rl-service", title: "The RL service", gateway: true, url: `${serviceUrl(env, "rl-service")}/health` },
    ],
    workerJob: JOBS.worker,
    sideHeader: SERVED_BY_HEADER,
    variable: INCIDENTS_VARIABLE,
    checkIntervalMs: CHECK_INTERVAL.milliseconds,
    pageAfterMs: PAGE_AFTER.milliseconds,
    resolveAfterMs: RESOLVE_AFTER.milliseconds,
    ...(streams ? { maxSilenceMs: MAX_FEED_SILENCE.milliseconds + Number(BINGX_WS_FLUSH_INTERVAL_MS) } : {}),
  };
}
