/**
 * The guardian job. It runs a small program, embedded in the job, that monitors the platform and continuously checks
 * whether the cutover must be rolled back.
 */
import { imageOfRole, type ImageLock } from "../../contracts/images";
import { kvPaths } from "../../contracts/kv";
import { ALERT_SECRET_FIELDS } from "../../contracts/secrets";
import { CLUSTER_PORTS, GUARDIAN_PORT, JOBS, serviceName } from "../../contracts/services";
import { Duration, Size } from "../../contracts/units";
import { GUARDIAN_LEDGER_PATH_PREFIX } from "../../contracts/variables";
import type { Environment } from "../../environments/schema";
import { browserPolicy } from "../gateway/origins";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import { stableJson } from "../nomad/render";
import { Probe, type JobSpec } from "../nomad/spec";
import { serviceUrl } from "./app-environment";
import { guardianSettings } from "./guardian-settings";
import { readRuntimeProgramFiles } from "./program";
import {
  CHECK_INTERVAL,
  CHECK_TIMEOUT,
  RESTART_UNHEALTHY_AFTER,
  PRIORITY,
  RESCHEDULE_WITHOUT_LIMIT,
  RESTART_THEN_RESCHEDULE,
  SHUTDOWN_DELAY,
  updatePolicy,
} from "./policies";
import { browserPolicyEnv } from "./browser-preload";
import { buildTaskVaultSettings } from "./secret-syntax";
import { secretEnvTemplate } from "./templates";

/** Progress deadline of the guardian's deployment: enough for a ten-minute outage and the startup after it. */
const PROGRESS_DEADLINE = Duration.minutes(15);

export function guardianJob(env: Environment, lock: ImageLock): JobSpec {
  const { namespace } = env.nomad;
  const { workerOwner, workerLease, traffic, claims, tradingHalt } = kvPaths(namespace);
  const settings = guardianSettings(env, {
    port: GUARDIAN_PORT,
    api: serviceUrl(env, "api"),
    rlService: serviceUrl(env, "rl-service"),
    keys: { workerOwner, workerLease, traffic, claims, tradingHalt },
    ledger: GUARDIAN_LEDGER_PATH_PREFIX,
  });
  return {
    ...jobIdentity(env, JOBS.guardian),
    // Use the gateway's priority, so that the guardian does not wait for capacity behind the services that it monitors.
    priority: PRIORITY.gateway,
    rationale:
      `a round every ${settings.probeIntervalMs / 1000} s, so each window holds twice the samples that its trigger needs; ` +
      `kill timeout 10 s: it flushes queued alerts for at most 5 s`,
    group: {
      kind: "singleton",
      name: "guardian",
      constraints: onAppNodes(env),
      ports: [{ label: "metrics", to: GUARDIAN_PORT }],
      services: [
        {
          name: serviceName("guardian"),
          port: "metrics",
          check: Probe.fromHttpGet("/healthz", { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
          restartAfter: RESTART_UNHEALTHY_AFTER,
        },
      ],
      restart: RESTART_THEN_RESCHEDULE,
      reschedule: RESCHEDULE_WITHOUT_LIMIT,
      // A temporary second guardian is harmless, because all of its writes use check-and-set.
      disconnect: { replace: true, reconcile: "keep_replacement" },
      // The guardian restarts jobs that Nomad has stopped retrying, but nothing restarts the guardian itself. Its
      // progress deadline is therefore long enough that an outage does not fail its deployment.
      update: { ...updatePolicy(env), progressDeadline: PROGRESS_DEADLINE },
      shutdownDelay: SHUTDOWN_DELAY,
      tasks: [
        {
          name: "guardian",
          image: imageOfRole(env.images, lock, "runtime"),
          // Run unprivileged: the image's default user is root.
          user: "1000:1000",
          command: "bun",
          args: ["/local/guardian.mjs", "/local/settings.json"],
          ports: ["metrics"],
          env: {
            // The node's local Consul agent, which serves plain HTTP inside the tailnet.
            CONSUL_HTTP_ADDR: `http://${NODE_TAILNET_ADDRESS}:${CLUSTER_PORTS.consulHttp}`,
            NODE_NAME: "${node.unique.name}",
            ...browserPolicyEnv(browserPolicy(env)),
          },
          templates: [
            ...Object.entries(readRuntimeProgramFiles("guardian")).map(([name, data]) => ({
              data,
              destination: `local/${name}`,
            })),
            { data: `${stableJson(settings, 2)}\n`, destination: "local/settings.json" },
            secretEnvTemplate(env, JOBS.guardian, ["API_TOKEN", ...ALERT_SECRET_FIELDS]),
          ],
          ...buildTaskVaultSettings(env, JOBS.guardian),
          readsConsul: true,
          callsNomad: true,
          // The reservation is about twice what the guardian uses. Its memory is bounded, because it keeps only
          // the samples in each rollback trigger's time window.
          resources: { cpuMhz: 100, memory: Size.mebibytes(128), memoryMax: Size.mebibytes(256) },
          killSignal: "SIGTERM",
          killTimeout: Duration.seconds(10),
          dnsServer: NODE_TAILNET_ADDRESS,
          init: true,
        },
      ],
    },
  };
}
