/** Builds the Nomad job of each block of the environment's `services`. See docs/guides/extend.md. */
import { listDeclaredServices, type ServiceFacts } from "../../contracts/declared-services";
import { imageOfRole, imageReference, type ImageLock } from "../../contracts/images";
import { TRADINGVIEW_COOKIES } from "../../contracts/tradingview";
import { Duration } from "../../contracts/units";
import { hostVolume } from "../../contracts/volumes";
import type { Environment } from "../../environments/schema";
import type { DeclaredService } from "../../environments/schema/services";
import { browserPolicy } from "../gateway/origins";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import { Probe, type JobSpec, type SingletonGroup, type TaskSpec } from "../nomad/spec";
import { selectEgressNetwork } from "./app";
import { withBackendSettings } from "./backend-job";
import { withBunPreload, withCookiesIfDeclared } from "./backend-task";
import { browserPolicyEnv } from "./browser-preload";
import { escapeTaskInterpolation } from "./literal-task";
import {
  CHECK_INTERVAL,
  CHECK_TIMEOUT,
  KEEP_RUNNING_ON_DISCONNECT,
  PRIORITY,
  RESCHEDULE_WITHOUT_LIMIT,
  RESTART_THEN_RESCHEDULE,
  RESTART_UNHEALTHY_AFTER,
  SHUTDOWN_DELAY,
  updatePolicy,
} from "./policies";
import { buildTaskVaultSettings } from "./secret-syntax";
import { buildDataNodeJob } from "./stateful";
import { secretEnvTemplate } from "./templates";
import { volumeGuardTask } from "./volume-guard";
import { listServiceImages } from "../../environments/service-images";

const PORT_LABEL = "main";
const VOLUME_LABEL = "data";
/** Time to exit after SIGTERM, in which a database can flush its files. */
const KILL_TIMEOUT = Duration.seconds(30);

type Service = ServiceFacts & { readonly block: DeclaredService };

export function serviceJobs(env: Environment, lock: ImageLock): JobSpec[] {
  return listDeclaredServices(env).map((facts) =>
    serviceJob(env, lock, { ...facts, block: env.services![facts.name] }),
  );
}

function serviceJob(env: Environment, lock: ImageLock, service: Service): JobSpec {
  const { name, job, volume, replicas, holdsExchangeKey } = service;
  const common = {
    name,
    ...buildPortAndCheck(service),
    tasks: [escapeTaskInterpolation(serviceTask(env, lock, service))] as const,
  };
  if (volume)
    return {
      ...buildDataNodeJob(env, {
        ...common,
        id: job,
        tasks: [...common.tasks, volumeGuardTask(env, lock, service, VOLUME_LABEL)],
        rationale: "one allocation beside its volume: the old version stops before the new one starts",
        volume: { name: VOLUME_LABEL, source: hostVolume(job) },
      }),
      priority: PRIORITY.service,
    };
  const group = {
    ...common,
    constraints: onAppNodes(env),
    restart: RESTART_THEN_RESCHEDULE,
    reschedule: RESCHEDULE_WITHOUT_LIMIT,
    update: updatePolicy(env),
  };
  return {
    ...jobIdentity(env, job),
    priority: PRIORITY.service,
    rationale: "no canary: each allocation stops before its successor starts, which may need the same port",
    group:
      replicas > 1
        ? {
            ...group,
            kind: "replicated",
            count: replicas,
            canary: { count: 0, autoPromote: false },
            shutdownDelay: SHUTDOWN_DELAY,
          }
        : {
            ...group,
            kind: "singleton",
            // A node that Nomad cannot reach may still reach the exchange, so a replacement could order twice.
            disconnect: holdsExchangeKey
              ? KEEP_RUNNING_ON_DISCONNECT
              : { replace: true, reconcile: "keep_replacement" },
            shutdownDelay: Duration.seconds(1),
          },
  };
}

/** Without a port there is no check, and Nomad counts the allocation as healthy while its task runs. */
function buildPortAndCheck({ job, hostPort, block }: Service): Pick<SingletonGroup, "ports" | "services"> {
  if (block.port === undefined) return { ports: [], services: [] };
  const timing = { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT };
  const check = block.health ? Probe.fromHttpGet(block.health, timing) : Probe.fromTcpConnect(timing);
  return {
    ports: [{ label: PORT_LABEL, to: block.port, static: hostPort }],
    services: [{ name: job, port: PORT_LABEL, check, restartAfter: RESTART_UNHEALTHY_AFTER }],
  };
}

function serviceTask(env: Environment, lock: ImageLock, service: Service): TaskSpec {
  const { name, job, appImage, volume, block } = service;
  const own = listServiceImages(env, lock).find((image) => image.service === name);
  // The backend reads TradingView's cookies from a file.
  const secrets = [...new Set(block.secrets)].filter(
    (entry) => appImage !== "backend" || entry !== TRADINGVIEW_COOKIES,
  );
  const task: TaskSpec = {
    name,
    image: own ? imageReference(own.repository, own.pin) : imageOfRole(env.images, lock, appImage!),
    // Without `command`, Docker passes `args` to the image's entrypoint.
    ...(block.command && { args: block.command }),
    ...(block.port && { ports: [PORT_LABEL] }),
    ...(block.settings && { env: block.settings }),
    ...(secrets.length > 0 && {
      templates: [secretEnvTemplate(env, job, secrets, "secrets/service.env")],
      ...buildTaskVaultSettings(env, job),
    }),
    ...(volume && { mount: { volume: VOLUME_LABEL, destination: volume.path } }),
    ...(service.holdsExchangeKey && selectEgressNetwork(env)),
    resources: { cpuMhz: block.cpuMhz, memory: block.memory },
    killSignal: "SIGTERM",
    killTimeout: KILL_TIMEOUT,
    dnsServer: NODE_TAILNET_ADDRESS,
    init: true,
  };
  if (appImage !== "backend") return task;
  // GVFX_JOB makes the preload refuse the worker's program.
  const settings = { ...task.env, GVFX_JOB: job, ...browserPolicyEnv({ ...browserPolicy(env), sameOrigin: true }) };
  return withBackendSettings(
    env,
    job,
    withBunPreload(withCookiesIfDeclared(env, job, { ...task, env: settings }), env),
  );
}
