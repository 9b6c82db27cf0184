/**
 * The Convex backend job. It is a singleton without local state: its data is in Postgres and its files are in MinIO.
 */
import { convexSettings } from "../../contracts/convex-settings";
import type { BrowserPolicy } from "../../contracts/hosts";
import { imageReference, type ImageLock } from "../../contracts/images";
import { requireJobSecret } from "../../contracts/secrets";
import { CONVEX_BUCKETS, DEFAULT_PORTS, JOBS, serviceName } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { browserPolicy } from "../gateway/origins";
import { NODE_TAILNET_ADDRESS } from "../nomad/placement";
import { Probe, type JobSpec, type TemplateSpec } from "../nomad/spec";
import { guardedPort, installGuardProxyTask, LOOPBACK, withGuardProxy } from "./guard-proxy";
import { CHECK_INTERVAL, CHECK_TIMEOUT } from "./policies";
import { CONVEX_ROLE } from "./postgres";
import { buildTaskVaultSettings, secretSyntax } from "./secret-syntax";
import { buildDataNodeJob } from "./stateful";
import { secretEnvTemplate } from "./templates";

export function convexJob(env: Environment, lock: ImageLock): JobSpec {
  const name = (service: "convex" | "convex-site" | "objectstore") =>
    `${serviceName(service)}.service.${env.consul.domain}`;
  return buildDataNodeJob(env, {
    id: JOBS.convex,
    name: "convex",
    rationale:
      "SIGINT: the only signal it handles; no canary: " +
      "a second backend takes the database lease, the first exits 0 on its next write, and a restart steals it back; " +
      "runs on the data node: it is useless without its stores",
    ports: [
      { label: "api", to: guardedPort(DEFAULT_PORTS.convex), static: env.ports.convex },
      { label: "site", to: guardedPort(DEFAULT_PORTS.convexSite), static: env.ports.convexSite },
    ],
    services: [
      // /version works as a readiness check: Convex serves it only once its database and file storage are ready.
      {
        name: serviceName("convex"),
        port: "api",
        check: Probe.fromHttpGet("/version", { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
      },
      {
        name: serviceName("convex-site"),
        port: "site",
        check: Probe.fromTcpConnect({ interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
      },
    ],
    tasks: [
      withGuardProxy(
        {
          ports: [DEFAULT_PORTS.convex, DEFAULT_PORTS.convexSite],
          policy: convexBrowserPolicy(env),
          refusesBrowsers: true,
        },
        {
          name: "convex",
          image: imageReference(env.images.convex, lock.convex),
          entrypoint: ["/convex/run_backend.sh"],
          args: ["--interface", LOOPBACK],
          ports: ["api", "site"],
          env: {
            INSTANCE_NAME: env.dataPlane.convexInstance,
            CONVEX_CLOUD_ORIGIN: `http://${name("convex")}:${env.ports.convex}`,
            CONVEX_SITE_ORIGIN: `http://${name("convex-site")}:${env.ports.convexSite}`,
            POSTGRES_MAX_CONNECTIONS: String(env.dataPlane.postgres.convexPool),
            // Any non-empty value lets Convex connect to Postgres without TLS. The tailnet already encrypts that
            // connection.
            DO_NOT_REQUIRE_SSL: "true",
            DISABLE_BEACON: "true",
            // Keep old document revisions for 2 days, as Convex's own compose file does. By default they stay in
            // Postgres, and so in every backup, for 14 days.
            DOCUMENT_RETENTION_DELAY: String(Duration.days(2).seconds),
            ...convexSettings(env.resources.convex.memoryMax ?? env.resources.convex.memory),
            // Convex uses glibc's allocator, which by default keeps freed memory in up to 8 arenas per core of the host.
            MALLOC_ARENA_MAX: "4",
            // Set the region and all five buckets. If any is missing, Convex silently falls back to local disk, which is
            // lost on restart.
            AWS_REGION: "us-east-1",
            ...CONVEX_BUCKETS,
            S3_ENDPOINT_URL: `http://${name("objectstore")}:${env.ports.objectstore}`,
            AWS_S3_FORCE_PATH_STYLE: "true",
            AWS_S3_DISABLE_SSE: "true",
          },
          templates: [
            secretEnvTemplate(env, JOBS.convex, ["INSTANCE_SECRET", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]),
            postgresUrlTemplate(env),
          ],
          ...buildTaskVaultSettings(env, JOBS.convex),
          resources: env.resources.convex,
          killSignal: "SIGINT",
          // Allows time for in-flight writes and the search index. An idle backend stops within a few seconds.
          killTimeout: Duration.seconds(30),
          dnsServer: NODE_TAILNET_ADDRESS,
          init: true,
        },
      ),
      installGuardProxyTask(env, lock, env.resources.convex.cpuMhz),
    ],
  });
}

/** Returns Convex's policy. It omits the gateway's origins and the other nodes, so that their changes do not restart it. */
function convexBrowserPolicy(env: Environment): BrowserPolicy {
  const onDataNode = { ...env, nodes: env.nodes.filter(({ name }) => name === env.dataPlane.node) };
  const policyFor = (origins: readonly string[]) =>
    browserPolicy(onDataNode, { origins, field: "dataPlane.convexAllowedOrigins", stack: "data-plane" });
  const listed = env.dataPlane.convexAllowedOrigins ?? [];
  // After a data move, legacy calls Convex under the host of `dataMove.convexUrl`.
  return { ...policyFor(listed), hosts: policyFor([...listed, env.dataMove.convexUrl]).hosts };
}

/**
 * Returns the template for POSTGRES_URL. The URL has no path, because Convex appends its database name, and the
 * password is percent-encoded.
 */
function postgresUrlTemplate(env: Environment): TemplateSpec {
  const { path, field } = requireJobSecret(JOBS.convex, "CONVEX_DB_PASSWORD");
  const host = `${serviceName("postgres")}.service.${env.consul.domain}:${env.ports.postgres}`;
  const syntax = secretSyntax(env);
  const url = `postgres://${CONVEX_ROLE}:{{ ${syntax.required(field)} | urlquery }}@${host}`;
  return {
    data: `${syntax.block(path, `\nPOSTGRES_URL="${url}"\n`)}\n`,
    destination: "secrets/postgres.env",
    asEnv: true,
    perms: "0600",
  };
}
