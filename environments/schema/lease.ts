/** Schema of the worker lease's timings. environments/singleton defines the constraints between them. */
import * as z from "zod";
import { caCertificateSchema } from "./ca-certificate";
import { duration, nonEmpty } from "./fields";

export const leaseSchema = z.strictObject({
  /** Consul session TTL. Consul invalidates the session twice this long after the last renewal. */
  ttl: duration("10s"),
  /** How long Consul withholds the lock after a session is invalidated without releasing it. */
  lockDelay: duration("12s"),
  /** Time between renewals, or between lease checks in standby. */
  renewEvery: duration("1s"),
  /** Timeout of one lease request to Consul, including the attempts at all Consul endpoints. */
  requestTimeout: duration("3s"),
  /** Time from sending the last successful renewal until the worker gets SIGTERM. */
  terminateAfter: duration("8s"),
  /** Time from the last lease renewal until all worker processes are killed. */
  killAfter: duration("9s"),
  /** Time from the last renewal until the worker must be confirmed dead. */
  deadAfter: duration("10s"),
  /** Time for the worker to exit on a planned stop. */
  stopGrace: duration("20s"),
  fallback: z.discriminatedUnion("enabled", [
    z.strictObject({
      /**
       * Falls back to the Consul servers when the local agent does not respond, so that the worker survives an
       * agent failure.
       */
      enabled: z.literal(true),
      /**
       * CA certificate of the Consul servers, embedded in the job (`file` is not for real machines). Omit it only if
       * `consul.address` is HTTP.
       */
      ca: caCertificateSchema.optional(),
    }),
    z.strictObject({
      enabled: z.literal(false),
      /** Why the fallback is disabled. */
      reason: nonEmpty("the servers' API is closed to the nodes"),
    }),
  ]),
});
