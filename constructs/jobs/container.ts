/** Builds the Nomad job of a single-container service from its record in contracts/services.ts. */
import { imageReference, type ImageLock } from "../../contracts/images";
import {
  CONTAINER_KEYS,
  listDeployedJobNames,
  getContainerSpec,
  JOBS,
  type ContainerKey,
} from "../../contracts/services";
import { Duration, port } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import { Probe, type JobSpec } from "../nomad/spec";
import { splitCommandAndArgs } from "./app";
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

export function containerJob(key: ContainerKey, env: Environment, lock: ImageLock): JobSpec {
  const container = getContainerSpec(key);
  const job = JOBS[key];
  const name = String(job).replace(/^gvfx-/, "");
  return {
    id: job,
    region: env.nomad.region,
    datacenter: env.nomad.datacenter,
    namespace: env.nomad.namespace,
    priority: PRIORITY.app,
    rationale: "one replica; a new version runs as a canary until it is healthy",
    group: {
      kind: "replicated",
      name,
      count: 1,
      constraints: onAppNodes(env),
      ports: [{ label: "http", to: port(container.port) }],
      services: [
        {
          name: job,
          port: "http",
          check: Probe.fromHttpGet(container.health, { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
          restartAfter: RESTART_UNHEALTHY_AFTER,
        },
      ],
      restart: RESTART_THEN_RESCHEDULE,
      reschedule: RESCHEDULE_WITHOUT_LIMIT,
      update: updatePolicy(env),
      canary: { count: 1, autoPromote: true },
      shutdownDelay: SHUTDOWN_DELAY,
      tasks: [
        {
          name,
          image: imageReference(env.images[key], lock[key]),
          ...splitCommandAndArgs(container.command),
          env: container.env ?? {},
          ports: ["http"],
          resources: env.resources[key],
          killSignal: "SIGTERM",
          killTimeout: Duration.seconds(10),
          dnsServer: NODE_TAILNET_ADDRESS,
          init: true,
        },
      ],
    },
  };
}

/** Returns the jobs of the single-container services that an environment deploys. */
export function containerJobs(env: Environment, lock: ImageLock): JobSpec[] {
  return CONTAINER_KEYS.filter((key) => listDeployedJobNames(env).includes(JOBS[key])).map((key) =>
    containerJob(key, env, lock),
  );
}
