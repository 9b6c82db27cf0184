/** Renders a JobSpec as the JSON accepted by Nomad's API, `nomad job run -json` and the nomad_job resource. */
import { HOST_NETWORK } from "../../contracts/services";
import { convertIntervalToCron } from "../../contracts/schedule";
import type { Duration } from "../../contracts/units";
import type { ApiGroup, ApiJob, ApiPort, ApiService, ApiTask, ApiTemplate } from "./api";
import { applyPatch } from "./patch";
import {
  type DisconnectPolicy,
  type GroupSpec,
  type JobSpec,
  type PeriodicGroup,
  type PortSpec,
  isScheduledGroup,
  type ServiceSpec,
  type SysbatchGroup,
  type TaskSpec,
  type TemplateSpec,
} from "./spec";

/** Returns the job that Nomad receives, with the environment's patch applied. */
export function renderJob(job: JobSpec): ApiJob {
  const rendered: ApiJob = {
    ID: job.id,
    Name: job.id,
    ...jobType(job.group),
    Region: job.region,
    Namespace: job.namespace,
    Datacenters: [job.datacenter],
    Priority: job.priority,
    Meta: { rationale: job.rationale, ...job.contentHashes },
    TaskGroups: expandParallelGroup(job.group).map(renderGroup),
  };
  return job.patch ? applyPatch(rendered, job.patch) : rendered;
}

function jobType(group: GroupSpec): Pick<ApiJob, "Type" | "Periodic"> {
  switch (group.kind) {
    case "replicated":
    case "singleton":
      return { Type: "service" };
    case "system":
      return { Type: "system" };
    case "periodic":
      return { Type: "batch", Periodic: renderPeriodic(group) };
    case "sysbatch":
      return { Type: "sysbatch", Periodic: renderPeriodic(group) };
  }
}

/**
 * Cron expression that effectively never fires (31 December 2099), for on-demand jobs. Their schedule must stay
 * enabled, because Nomad cannot force a run of a disabled periodic job.
 */
const NEVER = "0 0 0 31 12 * 2099";

function renderPeriodic(group: PeriodicGroup | SysbatchGroup): NonNullable<ApiJob["Periodic"]> {
  return {
    Enabled: !group.paused,
    Specs: [group.onDemand ? NEVER : (group.cron ?? convertIntervalToCron(group.interval))],
    SpecType: "cron",
    ProhibitOverlap: true,
    TimeZone: group.timeZone ?? "UTC",
  };
}

/**
 * Returns the Nomad task groups for a group spec. A parallel group becomes one group per task, because Nomad fails a
 * group's tasks together.
 */
function expandParallelGroup(group: GroupSpec): readonly GroupSpec[] {
  return isScheduledGroup(group) && group.parallel
    ? group.tasks.map((task) => ({ ...group, name: task.name, tasks: [task] as const }))
    : [group];
}

/** Renders a job as JSON text with sorted keys, so that the order of properties in the source never causes a diff. */
export function renderJobJson(job: JobSpec, indent?: number): string {
  return stableJson(renderJob(job), indent);
}

/** Serializes a value as JSON with sorted object keys. */
export function stableJson(value: unknown, indent?: number): string {
  return JSON.stringify(
    value,
    (_key, v: unknown) =>
      v && typeof v === "object" && !Array.isArray(v)
        ? Object.fromEntries(Object.entries(v).sort(([a], [b]) => (a < b ? -1 : 1)))
        : v,
    indent,
  );
}

function renderGroup(group: GroupSpec): ApiGroup {
  const dynamic = group.ports.filter((p) => p.static === undefined).map(renderPort);
  const reserved = group.ports.filter((p) => p.static !== undefined).map(renderPort);
  return {
    Name: group.name,
    ...renderCountAndPlacement(group),
    Constraints: group.constraints.map((c) => ({ LTarget: c.attribute, Operand: c.operator, RTarget: c.value })),
    ...(group.avoidsNode
      ? { Affinities: [{ LTarget: "${node.unique.name}", Operand: "=", RTarget: group.avoidsNode, Weight: -100 }] }
      : {}),
    Networks: [
      { ...(dynamic.length ? { DynamicPorts: dynamic } : {}), ...(reserved.length ? { ReservedPorts: reserved } : {}) },
    ],
    Services: isScheduledGroup(group)
      ? []
      : group.services.map((service) => renderService(service, group.update.healthyDeadline)),
    RestartPolicy: {
      Attempts: group.restart.attempts,
      Interval: group.restart.interval.nanoseconds,
      Delay: group.restart.delay.nanoseconds,
      Mode: group.restart.mode,
    },
    ...renderReschedulePolicy(group),
    ...renderUpdatePolicy(group),
    ...(group.volume
      ? {
          Volumes: {
            [group.volume.name]: {
              Name: group.volume.name,
              Type: "host",
              Source: group.volume.source,
              ReadOnly: false,
            },
          },
        }
      : {}),
    ...(group.keptDisk ? { EphemeralDisk: { SizeMB: group.keptDisk.mib, Sticky: true, Migrate: true } } : {}),
    Tasks: group.tasks.map(renderTask),
  };
}

/**
 * Renders a group's update policy and shutdown delay. Periodic groups have neither: their next run uses the new
 * version.
 */
function renderUpdatePolicy(group: GroupSpec): Pick<ApiGroup, "Update" | "ShutdownDelay"> {
  if (isScheduledGroup(group)) return {};
  return {
    Update: {
      MaxParallel: 1,
      HealthCheck: "checks",
      MinHealthyTime: group.update.minHealthyTime.nanoseconds,
      HealthyDeadline: group.update.healthyDeadline.nanoseconds,
      ProgressDeadline: group.update.progressDeadline.nanoseconds,
      AutoRevert: group.update.autoRevert,
      AutoPromote: group.kind === "replicated" && group.canary.autoPromote,
      Canary: group.kind === "replicated" ? group.canary.count : 0,
    },
    ShutdownDelay: group.shutdownDelay.nanoseconds,
  };
}

function renderCountAndPlacement(group: GroupSpec): Pick<ApiGroup, "Count" | "Spreads" | "Scaling" | "Disconnect"> {
  switch (group.kind) {
    case "replicated":
      return { Count: group.count, Spreads: [{ Attribute: "${node.unique.id}", Weight: 100 }] };
    case "singleton":
      return { Count: 1, Scaling: { Min: 1, Max: 1, Enabled: true }, Disconnect: renderDisconnect(group.disconnect) };
    case "system":
      return { Disconnect: renderDisconnect(group.disconnect) };
    case "periodic":
      return { Count: 1 };
    case "sysbatch":
      return {};
  }
}

function renderDisconnect({ replace, reconcile, lostAfter }: DisconnectPolicy): NonNullable<ApiGroup["Disconnect"]> {
  return { Replace: replace, Reconcile: reconcile, ...(lostAfter ? { LostAfter: lostAfter.nanoseconds } : {}) };
}

/**
 * Renders a group's reschedule and migrate policies. System and sysbatch groups have neither, because they already run
 * on every eligible node.
 */
function renderReschedulePolicy(group: GroupSpec): Pick<ApiGroup, "ReschedulePolicy" | "Migrate"> {
  if (group.kind === "system" || group.kind === "sysbatch") return {};
  // Disable rescheduling and leave the retry to the next run. By default, Nomad would retry once within a day.
  if (group.kind === "periodic")
    return {
      ReschedulePolicy: {
        Attempts: 0,
        Interval: 0,
        Delay: 0,
        DelayFunction: "constant",
        MaxDelay: 0,
        Unlimited: false,
      },
    };
  const { delay, delayFunction, maxDelay } = group.reschedule;
  return {
    ReschedulePolicy: {
      Attempts: 0,
      Interval: 0,
      Delay: delay.nanoseconds,
      DelayFunction: delayFunction,
      MaxDelay: (maxDelay ?? delay).nanoseconds,
      Unlimited: true,
    },
    Migrate: {
      MaxParallel: 1,
      HealthCheck: "checks",
      MinHealthyTime: group.update.minHealthyTime.nanoseconds,
      HealthyDeadline: group.update.healthyDeadline.nanoseconds,
    },
  };
}

function renderPort(p: PortSpec): ApiPort {
  return {
    Label: p.label,
    To: p.to,
    HostNetwork: HOST_NETWORK,
    ...(p.static === undefined ? {} : { Value: p.static }),
  };
}

/**
 * Renders a Consul service and its health check.
 * @param startsWithin grace period after a start, during which failed checks cause no restart
 */
function renderService(service: ServiceSpec, startsWithin: Duration): ApiService {
  const { check, restartAfter } = service;
  return {
    Name: service.name,
    Provider: "consul",
    PortLabel: service.port,
    ...(service.tags?.length ? { Tags: service.tags } : {}),
    Checks: [
      {
        Name: check.path ? `GET ${check.path}` : "TCP connect",
        Type: check.type,
        ...(check.path ? { Path: check.path } : {}),
        PortLabel: service.port,
        Interval: check.interval.nanoseconds,
        Timeout: check.timeout.nanoseconds,
        ...(restartAfter
          ? {
              CheckRestart: {
                Limit: Math.ceil(restartAfter.milliseconds / check.interval.milliseconds),
                Grace: startsWithin.nanoseconds,
              },
            }
          : {}),
      },
    ],
  };
}

/**
 * Soft and hard limit of open files in every task. Docker 29's default soft limit is 1,024, and earlier versions may
 * allow a billion. The gateway needs the most: two for each of its 4,096 connections. The value must not exceed the
 * limit of an unprivileged Docker daemon, as in a sandbox, or containers fail to start.
 */
export const MAX_OPEN_FILES = 16_384;

function renderTask(task: TaskSpec): ApiTask {
  return {
    Name: task.name,
    Driver: "docker",
    ...(task.user ? { User: task.user } : {}),
    Config: {
      image: task.image,
      ...(task.imagePullTimeout ? { image_pull_timeout: `${task.imagePullTimeout}` } : {}),
      ...(task.network ? { network_mode: task.network } : {}),
      dns_servers: [task.dnsServer],
      ...(task.entrypoint ? { entrypoint: task.entrypoint } : {}),
      ...(task.command ? { command: task.command } : {}),
      ...(task.args ? { args: task.args } : {}),
      ...(task.ports ? { ports: task.ports } : {}),
      ...(task.cpuHardLimit ? { cpu_hard_limit: true } : {}),
      ...(task.sysctl ? { sysctl: [task.sysctl] } : {}),
      ...(task.init ? { init: true } : {}),
      ulimit: [{ nofile: `${MAX_OPEN_FILES}` }],
      // Pull anonymously if the Docker credential helper has no login for a registry. By default Nomad fails the task,
      // even for a public registry.
      auth_soft_fail: true,
    },
    ...(task.env ? { Env: task.env } : {}),
    ...(task.templates?.length ? { Templates: task.templates.map(renderTemplate) } : {}),
    // Only templates use the Vault token. It is never written to a file, and is in the environment only if the task
    // sets callsVault.
    ...(task.vaultRole
      ? { Vault: { Role: task.vaultRole, ChangeMode: "noop", Env: task.callsVault ?? false, DisableFile: true } }
      : {}),
    ...(task.readsConsul ? { Consul: {} } : {}),
    ...(task.callsNomad ? { Identity: { Name: "default", Env: true, File: false } } : {}),
    Resources: {
      CPU: task.resources.cpuMhz,
      MemoryMB: task.resources.memory.mib,
      ...(task.resources.memoryMax ? { MemoryMaxMB: task.resources.memoryMax.mib } : {}),
    },
    KillSignal: task.killSignal,
    KillTimeout: task.killTimeout.nanoseconds,
    ...(task.hook ? { Lifecycle: { Hook: task.hook, Sidecar: task.sidecar ?? false } } : {}),
    ...(task.mount
      ? {
          VolumeMounts: [
            { Volume: task.mount.volume, Destination: task.mount.destination, ReadOnly: task.mount.readOnly ?? false },
          ],
        }
      : {}),
    LogConfig: { MaxFiles: 5, MaxFileSizeMB: 10 },
  };
}

function renderTemplate(template: TemplateSpec): ApiTemplate {
  return {
    EmbeddedTmpl: template.data,
    DestPath: template.destination,
    Envvars: template.asEnv ?? false,
    Perms: template.perms ?? "0644",
    ErrMissingKey: true,
    // A changed secret or variable must not restart the task: a rotation restarts jobs explicitly and in order.
    ChangeMode: "noop",
    ...(template.atOnce ? { Wait: { Min: 0, Max: 0 } } : {}),
  };
}
