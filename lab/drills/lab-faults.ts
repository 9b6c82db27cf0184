/**
 * Injects the drill's faults into a lab. Lasting faults are recorded as `gvfx lab break` does, so `gvfx lab
 * heal` reverts them.
 */
import { setTimeout as pause } from "node:timers/promises";
import { ProblemError } from "../../contracts/problem";
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import type { FaultInjector } from "../commands/break/fault-injector";
import { CONSUL_SERVERS_TARGET } from "../commands/break/targets";
import type { LabDockerClient } from "../systems/docker";
import type { LabMachineDefinition } from "../systems/machines";
import type { FaultRequiringRevert, SelfRecoveringFault, FaultTarget } from "./case";
import type { TimelineEventRecorder, DrillStepResult } from "./drill-lab";
import { WORKER_WITHOUT_LEASE_JOB_ID } from "./tick-record";
import type { DrillWorkerJobController } from "./worker-jobs";

interface FaultTargetLocator {
  /** Returns the node that runs the platform's worker (the one with a lease). */
  readonly workerNode: () => LabMachineDefinition;
  /** Returns the name of the machine that is Nomad's leader. */
  readonly nomadLeader: () => Promise<string>;
  readonly consulLeader: () => Promise<LabMachineDefinition>;
}

type ActiveFault = Required<Pick<DrillStepResult, "heal">> & Pick<DrillStepResult, "confirm">;

/**
 * Time allowed for systemd to notice a killed process. The process exits in milliseconds, but systemd may wait for CPU.
 */
const PROCESS_EXIT_TIMEOUT = Duration.seconds(5);

export class LabFaultInjector {
  constructor(
    private readonly breaker: FaultInjector,
    private readonly engine: LabDockerClient,
    private readonly jobs: DrillWorkerJobController,
    private readonly at: FaultTargetLocator,
  ) {}

  async injectLasting(
    fault: FaultRequiringRevert,
    place: FaultTarget,
    mark: TimelineEventRecorder,
  ): Promise<ActiveFault> {
    if (place === "workers") return this.pauseWorkers(mark);
    const name =
      place === "worker-node"
        ? this.at.workerNode().name
        : place === "leader"
          ? await this.at.nomadLeader()
          : CONSUL_SERVERS_TARGET;
    const entries = await this.breaker.break(fault, [name], {}, (line) => mark("fault", line));
    return {
      ...(place === "leader" ? { confirm: () => this.confirmNewLeader(name, mark) } : {}),
      heal: async () => void (await this.breaker.heal({ entries }, (line) => mark("heal", line))),
    };
  }

  /**
   * Confirms that Nomad elected a new leader.
   * @throws Error if it did not: the fault then had no effect, so the drill run would prove nothing
   */
  private async confirmNewLeader(lost: string, mark: TimelineEventRecorder): Promise<void> {
    const leader = await this.at.nomadLeader();
    if (leader === lost)
      throw new ProblemError(
        "no-fault",
        { at: lost },
        `${lost} is still Nomad's leader despite the fault, so the run is inconclusive`,
      );
    mark("seen", `${leader} leads Nomad's servers`);
  }

  async injectMomentary(fault: SelfRecoveringFault, mark: TimelineEventRecorder): Promise<void> {
    const node = this.at.workerNode();
    switch (fault) {
      case "restart-consul-leader": {
        const leader = await this.at.consulLeader();
        const startedAt = async (): Promise<string | undefined> =>
          (await this.engine.inspect([leader.container]))[0]?.startedAt;
        const before = await startedAt();
        mark("fault", `${leader.name}, Consul's leader, is restarted`);
        await this.breaker.break("restart", [leader.name]);
        if ((await startedAt()) === before)
          throw new ProblemError(
            "no-fault",
            { at: leader.name },
            `${leader.name} was restarted, but its start time is still ${before}, so the run is inconclusive`,
          );
        return mark("heal", `${leader.name} is back`);
      }
      case "kill-nomad-agent":
        return this.killUnit(node, "nomad", "Nomad agent", mark);
      case "kill-engine":
        return this.killUnit(node, "docker", "Docker daemon", mark);
      case "kill-wrapper":
        return this.killMainProcesses(mark);
    }
  }

  /**
   * Kills a systemd unit's main process with SIGKILL.
   * @throws Error if it was not running or survives: the fault then had no effect, so the drill run would prove nothing
   */
  private async killUnit(
    node: LabMachineDefinition,
    unit: string,
    title: string,
    mark: TimelineEventRecorder,
  ): Promise<void> {
    const main = async (): Promise<string> =>
      (
        await this.engine.text(["exec", node.container, "systemctl", "show", "--property", "MainPID", "--value", unit])
      ).trim();
    const before = await main();
    if (!(Number(before) > 0))
      throw new ProblemError(
        "nothing-to-kill",
        { at: node.name, unit },
        `${node.name}: there is no ${title} to kill; see: npm run gvfx -- lab status`,
      );
    mark("fault", `${node.name}: ${title} killed with -9`);
    await this.engine.text(["exec", node.container, "systemctl", "kill", "--kill-whom", "main", "-s", "SIGKILL", unit]);
    for (const end = Date.now() + PROCESS_EXIT_TIMEOUT.milliseconds; (await main()) === before; await pause(100)) {
      if (Date.now() > end)
        throw new ProblemError(
          "no-fault",
          { at: node.name, process: before },
          `${node.name}: ${title} (process ${before}) was killed with -9 but is still running`,
        );
    }
  }

  /** Kills the main process of each worker container: the lease wrapper if there is one, otherwise the worker. */
  private async killMainProcesses(mark: TimelineEventRecorder): Promise<void> {
    const tasks = await this.jobs.tasksOfBoth();
    await Promise.all(
      tasks.map(async ({ job, node, container }) => {
        const pid = findMainProcessId(
          await this.engine.inside(node.container).lines(["top", container, "-eo", "pid,args"]),
        );
        if (!pid) throw new Error(`${job}: found no main process to kill in container ${container}`);
        mark("fault", `${job}: ${job === JOBS.worker ? "lease wrapper" : "worker"} killed with -9`);
        await this.engine.text(["exec", node.container, "kill", "-9", pid]);
      }),
    );
  }

  private async pauseWorkers(mark: TimelineEventRecorder): Promise<ActiveFault> {
    const entries = await this.breaker.break("pause", [JOBS.worker], {}, (line) => mark("fault", line));
    const plain = await this.jobs.tasks(WORKER_WITHOUT_LEASE_JOB_ID);
    for (const { node, container } of plain) await this.engine.inside(node.container).text(["pause", container]);
    const heal = async (): Promise<void> => {
      await this.breaker.heal({ entries }, (line) => mark("heal", line));
      for (const { node, container } of plain) await this.engine.inside(node.container).call(["unpause", container]);
    };
    return { heal };
  }
}

/**
 * Returns the PID of the child of a container's init process: the lease wrapper if there is one, otherwise the worker.
 * @param top output lines of `docker top -eo pid,args`
 */
export function findMainProcessId(top: readonly string[]): string | undefined {
  const processes = top
    .slice(1)
    .map((line) => /^\s*(\d+)\s+(.*)$/.exec(line))
    .flatMap((match) => (match ? [{ pid: match[1], args: match[2] }] : []));
  const commands = processes.filter(({ args }) => !/^\S*(docker-init|tini)\b/.test(args));
  return (
    commands.find(({ args }) => /worker-lease\.mjs/.test(args)) ??
    commands.find(({ args }) => /jobs\/worker\.ts/.test(args))
  )?.pid;
}
