/** Jobs for the app's replicated services: api, frontend and rl-service. */
import { imageReference, type ImageLock, type ImageRole } from "../../contracts/images";
import { secretPathsFor, buildSecretCatalog } from "../../contracts/secrets";
import {
  allocationServiceName,
  JOB_NAME_BY_APP_SERVICE,
  DEFAULT_PORTS,
  EGRESS_NETWORK,
  type GatewayService,
  type JobName,
} from "../../contracts/services";
import type { Duration, Port, Size } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { browserPolicy } from "../gateway/origins";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, onAppNodes, onNode } from "../nomad/placement";
import { Probe, type JobSpec, type TaskSpec, type TemplateSpec } from "../nomad/spec";
import { appEnvironment } from "./app-environment";
import { DRAIN_SCRIPT, DRAIN_SCRIPT_PATH } from "./drain";
import { guardedPort, installGuardProxyTask, LOOPBACK, withGuardProxy } from "./guard-proxy";
import {
  CHECK_INTERVAL,
  CHECK_TIMEOUT,
  FREQUENT_CHECK,
  RESTART_UNHEALTHY_AFTER,
  PRIORITY,
  RESCHEDULE_WITHOUT_LIMIT,
  RESTART_THEN_RESCHEDULE,
  SHUTDOWN_DELAY,
  updatePolicy,
} from "./policies";
import { buildTaskVaultSettings } from "./secret-syntax";
import { statefulHealthyDeadline } from "./stateful";
import { literalEnv, secretEnvTemplate, secretFields, variableEnvTemplate, variablesHash } from "./templates";
import { requestTimeouts } from "../../environments/request-timeouts";
import { backendTask } from "./backend-task";
import { browserPolicyEnv, withBrowserPreload } from "./browser-preload";
import { withNodeKeepalive } from "./tcp-settings";

export function apiJob(env: Environment, lock: ImageLock): JobSpec {
  const { drain } = requestTimeouts(env);
  return replicatedServiceJob(env, lock, {
    service: "api",
    image: "backend",
    command: ["bun", "run", "src/api/server.ts"],
    to: DEFAULT_PORTS.api,
    count: env.replicas.api,
    resources: env.resources.api,
    healthPath: "/health",
    checkTiming: FREQUENT_CHECK,
    // The API exits immediately on SIGTERM, even while an order is in flight, so it needs the drain script.
    drains: true,
    // Give the API's longest request (a backfill or a training run) time to finish before Nomad kills the task.
    killTimeout: drain,
    rationale: `kill timeout ${Math.round(drain.seconds / 60)} min: requests in flight finish before the app is stopped, and the longest takes that long`,
  });
}

export function frontendJob(env: Environment, lock: ImageLock): JobSpec {
  const { ordinary, drain } = requestTimeouts(env);
  const killTimeout = ordinary.isLongerThan(drain) ? drain : ordinary;
  return replicatedServiceJob(env, lock, {
    service: "frontend",
    image: "frontend",
    to: DEFAULT_PORTS.frontend,
    count: env.replicas.frontend,
    resources: env.resources.frontend,
    healthPath: "/",
    killTimeout,
    rationale: `kill timeout ${killTimeout}: the frontend's proxy ends every call before that`,
  });
}

export function rlServiceJob(env: Environment, lock: ImageLock): JobSpec {
  const { drain, long } = requestTimeouts(env);
  return replicatedServiceJob(env, lock, {
    service: "rl-service",
    image: "rlService",
    command: ["uvicorn", "server:app", "--host", LOOPBACK, "--port", String(DEFAULT_PORTS.rlService)],
    to: DEFAULT_PORTS.rlService,
    count: env.replicas.rlService,
    node: env.rlServiceNode,
    resources: env.resources.rlService,
    healthPath: "/health",
    // On a stop signal, rl-service finishes its in-flight requests by itself, so it needs no drain script.
    killTimeout: drain,
    // Delay the restart of an unhealthy replica, because it may fail its health checks throughout a training run.
    hangsAfter: long,
    // Allow extra time to become healthy, because importing PyTorch takes over a minute on a busy node.
    healthyDeadline: statefulHealthyDeadline(env),
    // Only one node needs to have the memory for another replica.
    maxCanaries: 1,
    rationale: `kill timeout ${Math.round(drain.seconds / 60)} min: a training run takes up to that; health is 503 until the ML parts are loaded, within the deadline of 5 min`,
  });
}

interface ReplicatedService {
  readonly service: GatewayService;
  readonly image: ImageRole & keyof Environment["images"];
  readonly command?: readonly [string, ...string[]];
  readonly to: Port;
  readonly count: number;
  /** Name of the node to pin the service to. @default any app node */
  readonly node?: string;
  readonly resources: { readonly cpuMhz: number; readonly memory: Size; readonly memoryMax?: Size };
  readonly healthPath: string;
  /** @default CHECK_INTERVAL and CHECK_TIMEOUT */
  readonly checkTiming?: { readonly interval: Duration; readonly timeout: Duration };
  /** How many new replicas may start at once, beside the old ones. @default one for each app node */
  readonly maxCanaries?: number;
  readonly killTimeout: Duration;
  /** Whether to delay the stop signal until in-flight requests finish. @default false: the command drains by itself */
  readonly drains?: boolean;
  /** How long the health check may fail before the task is restarted. @default RESTART_UNHEALTHY_AFTER */
  readonly hangsAfter?: Duration;
  /** How long an allocation may take to become healthy. @default rollout.healthyDeadline */
  readonly healthyDeadline?: Duration;
  readonly rationale: string;
}

function replicatedServiceJob(env: Environment, lock: ImageLock, s: ReplicatedService): JobSpec {
  const job = JOB_NAME_BY_APP_SERVICE[s.service];
  const variables = appEnvironment(env, s.service);
  const task: TaskSpec = {
    name: s.service,
    image: imageReference(env.images[s.image], lock[s.image]),
    ...(s.drains && s.command
      ? { entrypoint: ["/bin/sh", `/${DRAIN_SCRIPT_PATH}`, String(s.to)], ...splitCommandAndArgs(s.command) }
      : splitCommandAndArgs(s.command)),
    ports: ["http"],
    ...appEnv(env, job, variables),
    ...(s.drains
      ? {
          templates: [
            ...appEnv(env, job, variables).templates,
            { data: DRAIN_SCRIPT, destination: DRAIN_SCRIPT_PATH, perms: "0755" },
          ],
        }
      : {}),
    resources: s.resources,
    killSignal: "SIGTERM",
    killTimeout: s.killTimeout,
    ...(s.service === "api" ? selectEgressNetwork(env) : {}),
    dnsServer: NODE_TAILNET_ADDRESS,
    init: true,
  };
  return {
    ...jobIdentity(env, job),
    priority: PRIORITY.app,
    rationale: s.rationale,
    contentHashes: { variables: variablesHash(variables) },
    group: {
      kind: "replicated",
      name: s.service,
      count: s.count,
      constraints: [...onAppNodes(env), ...(s.node ? [onNode(s.node)] : [])],
      // Use a dynamic port: with a static one, two replicas on two nodes would leave no node for a canary.
      ports: [{ label: "http", to: s.image === "rlService" ? guardedPort(s.to) : s.to }],
      services: [
        {
          name: allocationServiceName(s.service),
          port: "http",
          check: Probe.fromHttpGet(s.healthPath, s.checkTiming ?? { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
          restartAfter: s.hangsAfter ?? RESTART_UNHEALTHY_AFTER,
        },
      ],
      restart: RESTART_THEN_RESCHEDULE,
      reschedule: RESCHEDULE_WITHOUT_LIMIT,
      update: { ...updatePolicy(env), ...(s.healthyDeadline && { healthyDeadline: s.healthyDeadline }) },
      canary: { count: Math.min(s.count, s.maxCanaries ?? env.nodes.length), autoPromote: true },
      shutdownDelay: SHUTDOWN_DELAY,
      tasks: buildGuardedTasks(env, lock, s, task),
    },
  };
}

/** Returns a service's tasks, with the Host and Origin checks that its runtime allows. */
function buildGuardedTasks(
  env: Environment,
  lock: ImageLock,
  s: ReplicatedService,
  task: TaskSpec,
): [TaskSpec, ...TaskSpec[]] {
  const policy = browserPolicy(env);
  switch (s.service) {
    case "api":
      return [
        backendTask(env, JOB_NAME_BY_APP_SERVICE.api, { ...task, env: { ...task.env, ...browserPolicyEnv(policy) } }),
      ];
    case "frontend":
      return [withBrowserPreload(withNodeKeepalive(task), policy)];
    case "rl-service":
      return [withGuardProxy({ ports: [s.to], policy }, task), installGuardProxyTask(env, lock, s.resources.cpuMhz)];
  }
}

/**
 * Returns the Docker network setting for a task that calls the exchange: the egress network, if exit nodes are
 * configured.
 */
export function selectEgressNetwork({ egress }: Environment): Pick<TaskSpec, "network"> {
  return egress?.exitNodes ? { network: EGRESS_NETWORK } : {};
}

/** Splits a command line into the Docker driver's `command` and `args`. */
export function splitCommandAndArgs(
  command: readonly [string, ...string[]] | undefined,
): Pick<TaskSpec, "command" | "args"> {
  return command ? { command: command[0], args: command.slice(1) } : {};
}

/** Returns an app task's literal environment, its variable and secret templates, and its Vault role. */
export function appEnv(
  env: Environment,
  job: JobName,
  variables: ReturnType<typeof appEnvironment>,
): Pick<TaskSpec, "env" | "vaultRole"> & { readonly templates: readonly TemplateSpec[] } {
  const secrets = secretFields(variables);
  const reads = Object.values(variables).some((source) => source.from === "variable");
  return {
    env: literalEnv(variables),
    templates: [
      ...(reads ? [variableEnvTemplate(variables)] : []),
      ...(secrets.length ? [secretEnvTemplate(env, job, secrets)] : []),
    ],
    ...(secretPathsFor(job, buildSecretCatalog(env)).length ? buildTaskVaultSettings(env, job) : {}),
  };
}
