/** Consul client for the lease's keys, its session and the worker's service registrations. */
import { serviceName } from "../../contracts/services";
import type { KvPaths } from "../../contracts/kv";
import { Duration } from "../../contracts/units";
import type { TransportOptions } from "../systems/http";
import type { OwnerAndLeaseConsulKeys, LeaseStateApi, ConsulSessionDetails } from "./sources";
import type { RegisteredWorker } from "../systems/connection";
import type { CutoverSide } from "../systems/sides";
import { ConsulCluster } from "../systems/consul/cluster";
import { parseAllocationId } from "../systems/consul/client";

export class LeaseConsulClient implements Omit<LeaseStateApi, "workerState"> {
  readonly keys: LeaseStateApi["keys"];
  private readonly consul: ConsulCluster;

  /** @param addresses one or more Consul servers; each request goes to the first that responds */
  constructor(
    addresses: readonly string[],
    token: string,
    paths: Pick<KvPaths, "workerOwner" | "workerLease">,
    transport: TransportOptions = {},
  ) {
    this.consul = new ConsulCluster(addresses, token, transport);
    this.keys = { owner: paths.workerOwner, lease: paths.workerLease };
  }

  async readKeys(): Promise<OwnerAndLeaseConsulKeys> {
    const [owner, lease] = await this.consul.readAll(this.keys.owner, this.keys.lease);
    return {
      owner:
        owner.CreateIndex === 0
          ? undefined
          : { value: owner.Value ?? "", index: owner.ModifyIndex, untouched: owner.CreateIndex === owner.ModifyIndex },
      lease: {
        session: lease.Session,
        who: lease.Value ?? undefined,
        index: lease.ModifyIndex,
      },
    };
  }

  async session(id: string): Promise<ConsulSessionDetails | "gone" | "hidden"> {
    const session = await this.consul.session(id, "Consul's session of the lease");
    if (typeof session === "string") return session;
    return {
      name: session.Name,
      node: session.Node,
      ttlSeconds: Duration.parse(session.TTL).seconds,
      lockDelaySeconds: session.LockDelay / 1e9,
    };
  }

  async workers(): Promise<RegisteredWorker[]> {
    const entries = await this.consul.serviceInstances(serviceName("worker"), "Consul's catalog of workers");
    return entries.map(({ Node, Service, Checks }) => ({
      allocation: parseAllocationId(Service.ID) ?? Service.ID,
      node: Node.Node,
      address: Service.Address || Node.Address,
      port: Service.Port,
      passing: Checks.every(({ Status }) => Status === "passing"),
    }));
  }

  setOwner(to: CutoverSide | "nobody", index: number): Promise<boolean> {
    // This write also resets the key's Consul KV flags, which the guardian job sets to mark an automatic rollback.
    return this.consul.compareAndSet(this.keys.owner, to, index);
  }
}
