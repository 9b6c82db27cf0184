/** Injects faults into the lab and reverts them. Active faults are recorded on disk. */
import pRetry from "p-retry";
import { Duration } from "../../../contracts/units";
import { filterNomadServers, type LabMachineDefinition } from "../../systems/machines";
import { DockerError } from "../../../scripts/systems/docker";
import { type ContainerNetwork } from "../../systems/docker";
import type { NomadAllocation } from "../../../scripts/systems/nomad/client";
import { runningTasks, type RunningTask } from "../../../scripts/health/logs-and-exec/tasks";
import { groupBy } from "../../../scripts/command/collections";
import {
  SYSTEMD_UNITS_TO_STOP_BY_FAULT,
  TAILNET_FAULT_MESSAGES,
  isCrashFault,
  HEAL_MESSAGE_BY_FAULT,
} from "./fault-tables";
import {
  FAULTS_ACTIVE_UNTIL_HEALED,
  ActiveFaults,
  isSameFault,
  type FaultRecord,
  type PersistentFault,
} from "./active-faults";
import {
  isTailnetMembershipFault,
  TAILNET_MEMBERSHIP_FAULT_SCRIPTS,
  type TailnetMembershipFault,
} from "./tailnet-membership";
import { NetworkNamespaceRunner, type NetworkNamespaceRunnerProps } from "./namespaces";
import {
  buildBlockClusterPortsScript,
  buildPartitionScript,
  buildBlockNomadPeersScript,
  buildForceRelayScript,
  buildAddDelayScript,
  buildDropLargePacketsScript,
  buildRemoveChainScript,
  buildRemoveDelayScript,
  IPTABLES_CHAIN_BY_FAULT,
} from "./network";
import type { JobSections } from "../../../scripts/systems/nomad/job-names";
import { CONSUL_SERVERS_TARGET, NOMAD_SERVERS_TARGET, resolveFaultTargets, type FaultTarget } from "./targets";

export const FAULT_ACTIONS = [
  "stop",
  "kill",
  "pause",
  "partition",
  "slow",
  "restart",
  "cut-consul",
  "cut-nomad",
  "crash-consul",
  "crash-nomad",
  "crash-engine",
  "relay-only",
  "small-packets",
  "expire-key",
  "untag",
] as const;
export type FaultAction = (typeof FAULT_ACTIONS)[number];

/** The Nomad operations needed to inject a fault into a job. */
export interface NomadJobOperations {
  readonly allocations: () => Promise<readonly NomadAllocation[]>;
  readonly restartAllocation: (id: string) => Promise<void>;
}

interface FaultInjectorProps extends NetworkNamespaceRunnerProps {
  readonly machines: readonly LabMachineDefinition[];
  /** Makes the environment's own jobs and services valid targets. @default only the built-in jobs */
  readonly env?: JobSections;
  /** Access to Nomad jobs. Undefined until Nomad is deployed; faults can then target only machines. */
  readonly jobs: NomadJobOperations | undefined;
  /**
   * Addresses of the container through which this machine joins the lab's tailnet.
   * @default none: this machine connects through the container network's gateway
   */
  readonly operator?: { readonly tailnet: string; readonly container: string };
  /** Record of the active faults. @default .gvfx/lab/broken.json */
  readonly activeFaults?: ActiveFaults;
}

interface FaultInjectionOptions {
  /** Packet delay added by the `slow` action. @default 200 ms */
  readonly delay?: Duration;
  /** Time at which the fault is planned to end. It is only recorded and displayed. */
  readonly until?: Date;
}

/**
 * Default packet delay of the `slow` fault. It is deliberately high: production latency exceeds it only if Tailscale
 * relays the traffic through another continent.
 */
export const DEFAULT_PACKET_DELAY = Duration.ms(200);

const FREEZE_ATTEMPTS = 4;
const FREEZE_RETRY_INTERVAL = Duration.ms(500);

/** A fault that is about to be injected. `record` is set if the fault stays active until it is reverted. */
interface Injection {
  readonly title: string;
  readonly record?: FaultRecord;
  readonly act: () => Promise<void>;
}

export class FaultInjector {
  readonly activeFaults: ActiveFaults;
  private readonly namespaces: NetworkNamespaceRunner;

  constructor(private readonly props: FaultInjectorProps) {
    this.namespaces = new NetworkNamespaceRunner(props);
    this.activeFaults = props.activeFaults ?? new ActiveFaults();
  }

  /**
   * Injects a fault into the named targets, skipping those that already have it.
   * @returns the new active faults, so that the caller can revert exactly these faults
   * @throws Error when a name is unknown or does not support the action (nothing is injected then), or Docker fails
   */
  async break(
    action: FaultAction,
    names: readonly string[],
    options: FaultInjectionOptions = {},
    report: (line: string) => void = () => undefined,
  ): Promise<FaultRecord[]> {
    const group = (target: FaultTarget): string | undefined =>
      names.includes(CONSUL_SERVERS_TARGET) && target.kind === "machine" && target.machine.role === "consul"
        ? CONSUL_SERVERS_TARGET
        : undefined;
    const injections = (
      await Promise.all(
        resolveFaultTargets(names, this.props.machines, this.props.env).map(async (target) =>
          (await this.planInjections(action, target, options)).map((injection) =>
            injection.record && group(target)
              ? { ...injection, record: { ...injection.record, group: group(target) } }
              : injection,
          ),
        ),
      )
    ).flat();
    const before = this.activeFaults.read();
    const holding = await Promise.all(
      injections.map(
        async ({ record }) =>
          record !== undefined && before.some((entry) => isSameFault(entry, record)) && this.isFaultActive(record),
      ),
    );
    const fresh = injections.filter((_, index) => !holding[index]);
    for (const { title } of injections.filter((_, index) => holding[index])) report(`${title}: already in effect`);
    await this.activeFaults.add(fresh.flatMap(({ record }) => record ?? []));
    // Inject concurrently, because servers that stop one after another are a different failure from a simultaneous
    // outage.
    const results = await Promise.allSettled(fresh.map(async ({ act, title }) => (await act(), report(title))));
    const failed = results.flatMap((result, index) =>
      result.status === "rejected" ? [{ injection: fresh[index], error: result.reason as Error }] : [],
    );
    for (const { injection } of failed) if (injection.record) await this.activeFaults.remove(injection.record);
    if (failed.length > 0)
      throw new Error(
        failed.map(({ injection, error }) => `${injection.title} did not work: ${error.message}`).join("\n") +
          (failed.length < fresh.length
            ? "\nThe other faults were injected and recorded; revert them with: npm run gvfx -- lab heal"
            : ""),
      );
    return fresh.flatMap(({ record }) => record ?? []);
  }

  /** Reverts recorded faults: all of them, those of the named targets, or exactly the given entries. Idempotent. */
  async heal(
    which: { readonly names?: readonly string[]; readonly entries?: readonly FaultRecord[] } = {},
    report: (line: string) => void = () => undefined,
  ): Promise<FaultRecord[]> {
    const { names, entries } = which;
    const known =
      names &&
      new Set([...names, ...resolveFaultTargets(names, this.props.machines, this.props.env).map(({ name }) => name)]);
    const chosen = this.activeFaults
      .read()
      .filter((entry) =>
        entries
          ? entries.some((other) => isSameFault(entry, other))
          : !known ||
            known.has(entry.name) ||
            (entry.group !== undefined && known.has(entry.group)) ||
            known.has(this.machineName(entry.container)),
      );
    const byContainer = groupBy(chosen, (entry) => entry.within ?? entry.container);
    const results = await Promise.allSettled(
      [...byContainer.values()].map(async (list) => {
        // A machine must be running before faults inside it can be reverted.
        for (const entry of [...list].sort(
          (a, b) => FAULTS_ACTIVE_UNTIL_HEALED.indexOf(a.fault) - FAULTS_ACTIVE_UNTIL_HEALED.indexOf(b.fault),
        )) {
          await this.undo(entry);
          await this.activeFaults.remove(entry);
          report(`${entry.name}: ${HEAL_MESSAGE_BY_FAULT[entry.fault]}`);
        }
      }),
    );
    const errors = results.flatMap((result) =>
      result.status === "rejected" ? [(result.reason as Error).message] : [],
    );
    if (errors.length > 0)
      throw new Error(
        `some faults were not healed, and are still recorded; try again with: npm run gvfx -- lab heal\n${errors.join("\n")}`,
      );
    return chosen;
  }

  private serverNames(): string[] {
    return filterNomadServers(this.props.machines).map(({ name }) => name);
  }

  private machineName(container: string): string {
    return this.props.machines.find((machine) => machine.container === container)?.name ?? container;
  }

  private async planInjections(
    action: FaultAction,
    target: FaultTarget,
    options: FaultInjectionOptions,
  ): Promise<Injection[]> {
    if (target.kind === "machine") return [this.planMachineInjection(action, target.machine, options)];
    if (target.kind === "job") return this.planJobInjections(action, target.name, options);
    if (action !== "partition")
      throw new Error(
        `${NOMAD_SERVERS_TARGET} supports only the partition fault, which isolates the Nomad servers from each other. Other faults would affect more, because ` +
          `the servers share their machines with clients and tasks. To target those machines instead: ${action} ${this.serverNames().join(" ")}`,
      );
    const servers = filterNomadServers(this.props.machines);
    return servers.map((machine) =>
      this.lastingInjection(
        "quorum",
        machine.name,
        machine.container,
        options,
        `${machine.name}: cut off from the other Nomad servers`,
        async () => {
          const peers = servers.filter((other) => other !== machine).map(({ address }) => address);
          await this.namespaces.run(machine.container, (network) =>
            buildBlockNomadPeersScript(this.tailnet(machine, network), peers),
          );
        },
        NOMAD_SERVERS_TARGET,
      ),
    );
  }

  private planMachineInjection(
    action: FaultAction,
    machine: LabMachineDefinition,
    options: FaultInjectionOptions,
  ): Injection {
    const { name, container, role } = machine;
    const { engine } = this.props;
    const agent = action.endsWith("-nomad")
      ? "Nomad agent"
      : action === "crash-consul"
        ? "Consul agent"
        : action === "crash-engine"
          ? "Docker daemon"
          : undefined;
    if (agent && role !== "node" && (role !== "witness" || action === "crash-engine"))
      throw new Error(
        `${name} runs no ${agent}, so ${action} does not apply there; machines that do: ${this.serverNames().join(", ")}`,
      );
    const docker =
      (verb: string, ...args: string[]) =>
      async (): Promise<void> =>
        void (await engine.text([verb, container, ...args]));
    const lasting = (fault: PersistentFault, title: string, act: () => Promise<void>): Injection =>
      this.lastingInjection(fault, name, container, options, `${name}: ${title}`, act);
    const inNetwork = (
      fault: PersistentFault,
      title: string,
      script: (network: ContainerNetwork) => string,
    ): Injection => lasting(fault, title, () => this.namespaces.run(container, script));
    switch (action) {
      case "restart":
        return { title: `${name}: restarted`, act: docker("restart") };
      case "stop":
        return lasting(action, "stopped", docker("stop"));
      case "kill":
        return lasting(action, "killed", docker("kill"));
      case "pause":
        return lasting(action, "paused", () => this.freeze(container));
      case "partition":
        return inNetwork(action, "cut off from the network", (network) =>
          buildPartitionScript({ ...network, gateway: this.props.operator?.container ?? network.gateway }),
        );
      case "cut-consul":
      case "cut-nomad":
        return inNetwork(action, `cut off from ${action === "cut-consul" ? "Consul" : "Nomad"}`, (network) =>
          buildBlockClusterPortsScript(this.tailnet(machine, network), action),
        );
      case "crash-consul":
      case "crash-engine":
      case "crash-nomad": {
        const [unit, ...others] = SYSTEMD_UNITS_TO_STOP_BY_FAULT[action];
        // Stop the systemd unit after killing it, or systemd would restart it two seconds later. The node's containers
        // keep running.
        const script = `systemctl kill --kill-whom main -s SIGKILL ${unit}; systemctl stop ${[...others, unit].join(" ")}`;
        return lasting(action, `${agent} killed, and not started again`, docker("exec", "sh", "-c", script));
      }
      case "relay-only":
      case "small-packets": {
        this.requireControlContainer(action);
        const script = action === "relay-only" ? buildForceRelayScript : buildDropLargePacketsScript;
        return inNetwork(action, TAILNET_FAULT_MESSAGES[action], script);
      }
      case "expire-key":
      case "untag":
        this.requireControlContainer(action);
        return lasting(action, TAILNET_FAULT_MESSAGES[action], () => this.runMembershipScript(action, name, "break"));
      case "slow": {
        const delay = options.delay ?? DEFAULT_PACKET_DELAY;
        return inNetwork(action, `slowed by ${delay}`, (network) => buildAddDelayScript(network, delay));
      }
    }
  }

  /** Returns the container of the tailnet's control server. @throws Error when the lab has no tailnet */
  private requireControlContainer(action: string): string {
    const control = this.props.machines.find(({ role }) => role === "control");
    if (!control) throw new Error(`${action} needs a tailnet, but this lab uses a container network; nothing was done`);
    return control.container;
  }

  private async runMembershipScript(
    fault: TailnetMembershipFault,
    machine: string,
    act: "break" | "heal",
  ): Promise<void> {
    await this.props.engine.text([
      "exec",
      this.requireControlContainer(fault),
      "sh",
      "-c",
      TAILNET_MEMBERSHIP_FAULT_SCRIPTS[fault][act](machine),
    ]);
  }

  /**
   * Returns the network that cluster agents communicate over: the tailnet if the lab has one, else the container
   * network.
   */
  private tailnet({ address }: LabMachineDefinition, network: ContainerNetwork): ContainerNetwork {
    const { operator } = this.props;
    return operator ? { ...network, address, prefixLength: 32, gateway: operator.tailnet } : network;
  }

  /** Pauses a container, with retries: the kernel cannot freeze a process that is waiting for disk I/O. */
  private async freeze(container: string): Promise<void> {
    await pRetry(() => this.props.engine.text(["pause", container]), {
      retries: FREEZE_ATTEMPTS - 1,
      shouldRetry: ({ error }) => error instanceof DockerError && error.reason === "not-frozen",
      minTimeout: FREEZE_RETRY_INTERVAL.milliseconds,
      factor: 1,
    });
  }

  private async planJobInjections(
    action: FaultAction,
    job: string,
    options: FaultInjectionOptions,
  ): Promise<Injection[]> {
    const { jobs, engine, machines } = this.props;
    if (action === "stop" || action === "partition" || action === "slow")
      throw new Error(
        `${job} is a job, and a job cannot be ` +
          `${
            {
              stop: "stopped as a fault: Nomad would restart it at once, so use kill instead",
              partition: "partitioned separately: partition the machine that it runs on",
              slow: "slowed separately: slow the machine that it runs on",
            }[action]
          }` +
          `. Jobs can be killed, paused or restarted`,
      );
    if (action !== "kill" && action !== "pause" && action !== "restart")
      throw new Error(`${action} applies only to machines, and ${job} is a job: name the machine that it runs on`);
    if (!jobs)
      throw new Error(`the jobs are not deployed, so ${job} cannot be found; bring the lab up with: npm run lab`);
    const tasks = runningTasks(await jobs.allocations(), machines, job);
    if (tasks.length === 0)
      throw new Error(
        `no task of ${job} runs, so there is nothing to ${action}; see why with: npm run gvfx -- lab status`,
      );
    const where = ({ task, node, allocation }: RunningTask): string =>
      `${job}: task ${task} of allocation ${allocation.slice(0, 8)} on ${node.name}`;
    if (action === "restart")
      return [...new Map(tasks.map((task) => [task.allocation, task])).values()].map((task) => ({
        title: `${job}: allocation ${task.allocation.slice(0, 8)} on ${task.node.name} restarted`,
        act: () => jobs.restartAllocation(task.allocation),
      }));
    const inner = (task: RunningTask<LabMachineDefinition>, verb: string) => async (): Promise<void> =>
      void (await engine.inside(task.node.container).text([verb, task.container]));
    if (action === "kill") return tasks.map((task) => ({ title: `${where(task)} killed`, act: inner(task, "kill") }));
    return tasks.map((task) => {
      const injection = this.lastingInjection(
        "task-pause",
        job,
        task.container,
        options,
        `${where(task)} paused`,
        inner(task, "pause"),
      );
      return { ...injection, record: { ...injection.record!, within: task.node.container } };
    });
  }

  private lastingInjection(
    fault: PersistentFault,
    name: string,
    container: string,
    { until }: FaultInjectionOptions,
    title: string,
    act: () => Promise<void>,
    group?: string,
  ): Injection {
    return {
      title,
      act,
      record: {
        fault,
        name,
        container,
        since: new Date().toISOString(),
        ...(group ? { group } : {}),
        ...(until ? { until: until.toISOString() } : {}),
      },
    };
  }

  /**
   * Returns whether a recorded fault is still in effect; an operator may have undone it manually. Always returns false
   * for a network fault, so that it is injected again, because a container restart silently clears it.
   */
  private async isFaultActive({ fault, container, within }: FaultRecord): Promise<boolean> {
    const [state] = await (within ? this.props.engine.inside(within) : this.props.engine).inspect([container]);
    if (fault === "stop" || fault === "kill") return state?.running === false;
    return (fault === "pause" || fault === "task-pause") && state?.paused === true;
  }

  /** Reverts one fault. Idempotent; does nothing if the container was removed. */
  private async undo({ fault, container, within }: FaultRecord): Promise<void> {
    // Tailnet membership faults (an expired key, removed tags) are reverted on the tailnet's control server, so the
    // machine need not be running.
    if (isTailnetMembershipFault(fault)) return this.runMembershipScript(fault, this.machineName(container), "heal");
    const engine = within ? this.props.engine.inside(within) : this.props.engine;
    if (within && !(await this.props.engine.inspect([within]))[0]?.running) return;
    const [state] = await engine.inspect([container]);
    if (!state) return;
    if (fault === "pause" || fault === "task-pause") {
      if (state.paused) await engine.text(["unpause", container]);
    } else if (fault === "stop" || fault === "kill") {
      if (!state.running) await engine.text(["start", container]);
    } else if (state.running) {
      // Revert crash and network faults only if the container is running, because stopping a container already clears
      // them.
      if (isCrashFault(fault))
        await engine.text(["exec", container, "systemctl", "start", ...SYSTEMD_UNITS_TO_STOP_BY_FAULT[fault]]);
      else
        await this.namespaces.run(
          container,
          fault === "slow" ? buildRemoveDelayScript : () => buildRemoveChainScript(IPTABLES_CHAIN_BY_FAULT[fault]),
        );
    }
  }
}
