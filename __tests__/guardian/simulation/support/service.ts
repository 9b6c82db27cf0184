/** A double of what Nomad and Consul report about one block of `services`. */
import type { TaskEvent } from "../../../../runtime/shared/nomad-types";
import type { Answer } from "../../support/doubles";
import type { SimulatedClock } from "./process";

type Replica = "healthy" | "failing-check" | "dead";
const HEALTHY_DEADLINE_NS = 300e9;
/** Nomad keeps this many events of a task. */
const MAX_EVENTS = 10;

export class ServiceDouble {
  state: "registered" | "stopped" | "purged" = "registered";
  /** Whether Consul's ACLs filter the service out of its answers. */
  isHiddenInConsul = false;
  version = 1;
  deployment = "successful";
  /** The allocations. There are fewer than `count` if some cannot be placed. */
  replicas: Replica[];
  private readonly events: TaskEvent[][] = [[], [], []];

  constructor(
    readonly job: string,
    private readonly clock: SimulatedClock,
    readonly count = 1,
  ) {
    this.replicas = Array<Replica>(count).fill("healthy");
  }

  /** Records an exit and a restart in place. @param signal An event by which Nomad itself stops the task. */
  restart(replica = 0, signal?: string): void {
    const types = [...(signal ? [signal] : []), "Terminated", "Restarting", "Started"];
    this.events[replica].push(...types.map((Type) => ({ Type, Time: this.clock.now * 1e6 })));
  }

  /** Returns undefined for a path that is not about this service. */
  answer(path: string): Answer | undefined {
    const ok = (body: unknown): Answer => ({ status: 200, body });
    if (path === `/v1/health/service/${this.job}`)
      return ok(
        (this.isHiddenInConsul ? [] : this.replicas).map((it, at) => ({
          Service: { ID: `_nomad-task-alloc${at}-main` },
          Checks: [{ Status: "passing" }, { Status: it === "healthy" ? "passing" : "critical" }],
        })),
      );
    const [, , , id, part] = path.split("/");
    if (id !== this.job) return undefined;
    if (this.state === "purged") return { status: 404 };
    if (part === "deployment") return ok({ Status: this.deployment, JobVersion: this.version });
    if (part === "allocations") return ok(this.replicas.map((it, at) => this.toAllocation(it, at)));
    const TaskGroups = [{ Count: this.count, Update: { HealthyDeadline: HEALTHY_DEADLINE_NS } }];
    return ok({ ID: id, Stop: this.state === "stopped", Version: this.version, TaskGroups });
  }

  private toAllocation(replica: Replica, at: number): object {
    const Events = this.events[at].slice(-MAX_EVENTS);
    const hook = { State: "dead", Failed: false, Events: [{ Type: "Terminated", Time: this.clock.now * 1e6 }] };
    return {
      ID: `alloc${at}`,
      Name: `main[${at}]`,
      JobID: this.job,
      JobVersion: this.version,
      NodeID: `node${at}`,
      NodeName: `server-${at + 1}`,
      DesiredStatus: "run",
      ClientStatus: "running",
      TaskStates: { main: { State: replica === "dead" ? "pending" : "running", Events }, hook },
    };
  }
}
