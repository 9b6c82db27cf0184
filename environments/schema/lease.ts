/** Times of the worker's lease. environments/singleton says how they depend on each other. */
import * as z from "zod";
import { authoritySchema } from "./authority";
import { duration, nonEmpty } from "./fields";

export const leaseSchema = z.strictObject({
  /** TTL of the Consul session; Consul ends it at twice that after the last renewal. */
  ttl: duration("10s"),
  /** How long Consul withholds the lock after a session that ended without releasing it. */
  lockDelay: duration("12s"),
  /** Time between two renewals; in standby, between two looks at the lease. */
  renewEvery: duration("1s"),
  /** Time for one request, over all endpoints together. */
  requestTimeout: duration("3s"),
  /** The worker gets SIGTERM. This time and the next two count from sending the last successful renewal. */
  terminateAfter: duration("8s"),
  /** The worker and all that it started are killed. */
  killAfter: duration("9s"),
  /** All of these processes must be seen dead. */
  deadAfter: duration("10s"),
  /** Time for the worker to end after an ordered stop. */
  stopGrace: duration("20s"),
  /** Whether Consul's servers are asked when the node's own agent does not answer. The worker then outlives that agent. */
  fallback: z.discriminatedUnion("enabled", [
    z.strictObject({
      enabled: z.literal(true),
      /** Authority of the servers' certificates, if they speak https. It goes into the job, since a container cannot read the node's file. */
      authority: authoritySchema.optional(),
    }),
    z.strictObject({ enabled: z.literal(false), reason: nonEmpty("the servers' API is closed to the nodes") }),
  ]),
});
