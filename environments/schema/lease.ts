/** Schema of the worker lease's timings. environments/singleton defines the constraints between them. */
import * as z from "zod";
import { caCertificateSchema } from "./ca-certificate";
import { duration, nonEmpty } from "./fields";

export const leaseSchema = z.strictObject({
  /** Consul session TTL. Consul invalidates the session twice this long after the last renewal. */
  ttl: duration("10s"),
  /** How long Consul withholds an expired session's lock. */
  lockDelay: duration("12s"),
  /** Time between renewals, or between lease checks in standby. */
  renewEvery: duration("1s"),
  /** Timeout of one lease request, across all Consul endpoints. */
  requestTimeout: duration("3s"),
  /** Time from sending the last successful renewal until the worker gets SIGTERM. */
  terminateAfter: duration("8s"),
  /** Time from the last renewal until the worker's processes get SIGKILL. */
  killAfter: duration("9s"),
  /** Time from the last renewal until the worker must be confirmed dead. */
  deadAfter: duration("10s"),
  /** Time for the worker to exit on a planned stop. */
  stopGrace: duration("20s"),
  fallback: z.discriminatedUnion("enabled", [
    z.strictObject({
      /** Renews through the Consul servers while the node's Consul agent is down. */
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
