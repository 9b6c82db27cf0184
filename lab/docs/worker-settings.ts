/**
 * The settings table of runtime/worker-lease/README.md: each setting that affects the single-worker guarantee or
 * failover time, with its value, file and reason.
 */
import { MAX_KILL_TIMEOUT } from "../../contracts/singleton";
import { Duration } from "../../contracts/units";
import { workerJob } from "../../constructs/jobs/worker";
import { renderJob } from "../../constructs/nomad/render";
import type { ApiGroup } from "../../constructs/nomad/api";
import { UNPINNED_IMAGES } from "../../contracts/images";
import type { Environment } from "../../environments/schema";

interface SettingRow {
  readonly name: string;
  /** The file that defines the setting. */
  readonly where: string;
  readonly why: string;
  value(env: Environment): string;
}

const leaseSettingRow = (name: Exclude<keyof Environment["lease"], "fallback">, why: string): SettingRow => ({
  name: `lease.${name}`,
  where: "environments/",
  why,
  value: (env) => `${env.lease[name]}`,
});
const nomadSettingRow = (name: "rpcKeepAliveInterval" | "rpcConnectionWriteTimeout", why: string): SettingRow => ({
  name: `nomad.${name}`,
  where: "environments/",
  why,
  value: (env) => `${env.nomad[name]}`,
});
const workerGroup = (env: Environment): ApiGroup => renderJob(workerJob(env, UNPINNED_IMAGES)).TaskGroups[0];
const jobSettingRow = (
  name: string,
  why: string,
  value: (group: ApiGroup, env: Environment) => string,
): SettingRow => ({
  name,
  where: "constructs/jobs/worker.ts",
  why,
  value: (env) => value(workerGroup(env), env),
});
const formatNanoseconds = (nanoseconds: number | undefined): string => `${Duration.ms((nanoseconds ?? 0) / 1e6)}`;

export const WORKER_SETTING_ROWS: readonly SettingRow[] = [
  leaseSettingRow("ttl", "Consul's minimum; the other timings derive from it"),
  leaseSettingRow("lockDelay", "outlasts the old worker; a released lease is free immediately"),
  leaseSettingRow("renewEvery", "allows several attempts before SIGTERM"),
  leaseSettingRow("requestTimeout", "tries the agent first, then a server in parallel if the agent is slow"),
  leaseSettingRow("terminateAfter", "SIGTERM; longer than any partition that Nomad tolerates"),
  leaseSettingRow("killAfter", "SIGKILL for the worker and its child processes"),
  leaseSettingRow("deadAfter", "all of them are confirmed dead"),
  leaseSettingRow("stopGrace", "for a planned stop; the app exits immediately"),
  {
    name: "lease.fallback",
    where: "environments/",
    why: "keeps the worker running while its node's Consul agent is down",
    value: ({ lease: { fallback } }) => (fallback.enabled ? "Consul's servers" : `none: ${fallback.reason}`),
  },
  {
    name: "Consul session",
    where: "runtime/worker-lease/consul.ts",
    why: "with the default health check, gossip can invalidate a session that is being renewed",
    value: () => "NodeChecks [], behaviour release",
  },
  {
    name: "Consul agents",
    where: "constructs/cluster/consul-agent.ts",
    why: "an agent that leaves invalidates its node's sessions within seconds",
    value: () => "leave_on_terminate false, skip_leave_on_interrupt true",
  },
  nomadSettingRow("rpcKeepAliveInterval", "with the write timeout, Nomad's defaults total 40 s"),
  nomadSettingRow(
    "rpcConnectionWriteTimeout",
    "Raft's leader lease is 0.5 s, so a longer network stall loses the leader anyway",
  ),
  jobSettingRow(
    "restart",
    "the lease makes immediate restarts safe; repeated failures reschedule the worker, or revert a deployment within seconds",
    ({ RestartPolicy: r }) =>
      `${r.Attempts} in ${formatNanoseconds(r.Interval)}, after ${formatNanoseconds(r.Delay)}, then ${r.Mode}`,
  ),
  jobSettingRow(
    "reschedule",
    "the worker must return after any fault; 5 s is Nomad's minimum",
    ({ ReschedulePolicy: r }) =>
      `${r?.Unlimited ? "without limit" : "limited"}, ${r?.DelayFunction}, ${formatNanoseconds(r?.Delay)}`,
  ),
  jobSettingRow(
    "disconnect",
    "the replacement waits for the lease",
    ({ Disconnect: d }) => `replace ${d?.Replace}, ${d?.Reconcile}`,
  ),
  jobSettingRow(
    "migrate",
    "a drain moves the worker immediately; its successor waits for it to exit, and for the lease",
    ({ Migrate: m }) => `${m?.MaxParallel} at a time`,
  ),
  jobSettingRow(
    "scaling",
    "Nomad rejects `job scale` and a job with count 2",
    ({ Scaling: s }) => `${s?.Min} to ${s?.Max}`,
  ),
  jobSettingRow(
    "update",
    "a canary would stay in standby and verify nothing",
    ({ Update: u }) => `canary ${u?.Canary}, auto-revert ${u?.AutoRevert}`,
  ),
  jobSettingRow(
    "shutdown delay",
    "the worker has no callers to drain, and keeps running meanwhile; Nomad warns at 0",
    ({ ShutdownDelay }) => formatNanoseconds(ShutdownDelay),
  ),
  jobSettingRow(
    "kill timeout",
    "covers the grace period, the kill and two requests to release the lease",
    ({ Tasks: [task] }) => formatNanoseconds(task.KillTimeout),
  ),
  jobSettingRow(
    "init",
    "reaps orphans; if the lease program is killed, init exits and the kernel kills the container's processes",
    ({ Tasks: [task] }) => `${task.Config.init}`,
  ),
  {
    name: "max_kill_timeout",
    where: "constructs/cluster/nomad-agent.ts",
    why: "clients silently cap kill timeouts at this value; Nomad's default is 30 s",
    value: () => `${MAX_KILL_TIMEOUT}`,
  },
  {
    name: "priority",
    where: "constructs/jobs/worker.ts",
    why: "placed first when capacity is short",
    value: (env) => `${workerJob(env, UNPINNED_IMAGES).priority}`,
  },
  {
    name: "preemption",
    where: "constructs/access/nomad-access.ts",
    why: "the replacement of a preempted allocation does not wait for it to stop",
    value: () => "off everywhere",
  },
];
