/** The worker job: the single process that ingests market data and reconciles trades. It places no orders. */
import { imageReference, type ImageLock } from "../../contracts/images";
import { FLUSH_INTERVAL_ENV_VARIABLE } from "../../contracts/market-data-report";
import { JOBS, serviceName } from "../../contracts/services";
import { workerKillTimeout } from "../../contracts/singleton";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { readNumericWorkerSetting } from "../../environments/worker-tuning";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import { Probe, type JobSpec } from "../nomad/spec";
import { appEnv, splitCommandAndArgs, selectEgressNetwork } from "./app";
import { appEnvironment } from "./app-environment";
import { CHECK_INTERVAL, CHECK_TIMEOUT, RESTART_UNHEALTHY_AFTER, PRIORITY, updatePolicy } from "./policies";
import { variablesHash } from "./templates";
import { LEASE_PORT, wrapCommandWithLease, leaseTemplates } from "./worker-lease";
import { backendTask } from "./backend-task";
import { WORKER_ENTRY_POINT_ENV_VARIABLE } from "../../runtime/shared/work-report";

const ENTRY_POINT = "src/jobs/worker.ts";
/**
 * Delay before the worker is restarted. It can be short, because a Consul lock (lease) prevents a second active worker,
 * and a restarted one waits for that lock. It is not 0, which would retry a broken program in a tight loop.
 */
const RESTART_DELAY = Duration.seconds(1);
/**
 * Number of worker failures per minute after which Nomad stops restarting it and reschedules it. The node or the
 * version is then presumed faulty, so a deployment reverts within seconds instead of at its deadline.
 */
const MAX_FAILURES_PER_MINUTE = 5;

/**
 * Builds the worker job. Nomad ensures that at least one worker is running, by replacing it quickly and without limit.
 * A Consul lock (lease) ensures that at most one is active. See docs/design/worker.md and
 * docs/decisions/0004-singleton-worker.md.
 */
export function workerJob(env: Environment, lock: ImageLock): JobSpec {
  const variables = appEnvironment(env, "worker");
  const app = appEnv(env, JOBS.worker, variables);
  const killTimeout = workerKillTimeout(env.lease);
  return {
    ...jobIdentity(env, JOBS.worker),
    // The worker is placed first when a node is lost and capacity is short. Preemption is disabled cluster-wide,
    // because Nomad replaces a preempted worker without waiting for it to stop.
    priority: PRIORITY.worker,
    rationale:
      `restarted after ${RESTART_DELAY}, and rescheduled without limit after ${MAX_FAILURES_PER_MINUTE} failures in a minute: ` +
      `the lease keeps it a singleton, and a minute without ingestion is a gap; kill timeout ${killTimeout}: ` +
      `the worker's ${env.lease.stopGrace}, the kill and releasing the lease; shutdown delay 1 s: nobody calls it; ` +
      `no stop_on_client_after, no lost_after: both delay the replacement`,
    contentHashes: { variables: variablesHash(variables) },
    group: {
      kind: "singleton",
      name: "worker",
      constraints: onAppNodes(env),
      ports: [{ label: "metrics", to: LEASE_PORT }],
      // A worker that is waiting for its Consul lock (lease) counts as healthy. Otherwise no deployment could succeed
      // while the legacy host runs the worker.
      services: [
        {
          name: serviceName("worker"),
          port: "metrics",
          check: Probe.fromHttpGet("/healthz", { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
          restartAfter: RESTART_UNHEALTHY_AFTER,
        },
      ],
      restart: { attempts: MAX_FAILURES_PER_MINUTE, interval: Duration.minutes(1), delay: RESTART_DELAY, mode: "fail" },
      // Use a constant delay, because backing off gains nothing. Five seconds is Nomad's minimum.
      reschedule: { delay: Duration.seconds(5), delayFunction: "constant" },
      // Replace the worker as soon as its node is lost; the replacement waits until the worker's Consul lock (lease) is
      // free. Keep the replacement when the node returns, because Nomad has already marked the original allocation to
      // stop.
      disconnect: { replace: true, reconcile: "keep_replacement" },
      update: updatePolicy(env),
      // The worker has no callers, so it needs no shutdown delay, but Nomad prints a warning if the delay is 0. The
      // worker keeps running during this second, so no data is missed.
      shutdownDelay: Duration.seconds(1),
      tasks: [
        backendTask(env, JOBS.worker, {
          name: "worker",
          image: imageReference(env.images.backend, lock.backend),
          ...splitCommandAndArgs(wrapCommandWithLease(["bun", "run", ENTRY_POINT])),
          ports: ["metrics"],
          ...app,
          env: {
            ...app.env,
            [WORKER_ENTRY_POINT_ENV_VARIABLE]: ENTRY_POINT,
            [FLUSH_INTERVAL_ENV_VARIABLE]: String(readNumericWorkerSetting(env, "BINGX_WS_FLUSH_INTERVAL_MS")),
          },
          templates: [...app.templates, ...leaseTemplates(env)],
          // The worker's wrapper (runtime/worker-lease) needs the job's Consul token to create a session, acquire the
          // worker's lock and read the `worker-owner` key.
          readsConsul: true,
          resources: env.resources.worker,
          killSignal: "SIGTERM",
          killTimeout,
          ...selectEgressNetwork(env),
          dnsServer: NODE_TAILNET_ADDRESS,
          // The init process reaps the worker's orphans, so that its wrapper sees no zombie processes.
          init: true,
        }),
      ],
    },
  };
}
