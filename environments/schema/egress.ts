/** How the platform leaves for the exchange, which knows an API key by addresses. */
import * as z from "zod";
import { tailnetAddress, url, withExample } from "./fields";

export const egressSchema = z.strictObject({
  /** Exit nodes of the tailnet by which the API and the worker leave, the first choice first; foundation makes one of "witness". Left out: each node's own way. */
  exitNodes: z
    .array(withExample(z.union([z.literal("witness"), tailnetAddress("100.64.0.13")]), "witness"))
    .min(1)
    .optional(),
  /** Public addresses by which the exchange knows the API key: behind any other no worker runs. */
  addresses: z.array(withExample(z.ipv4(), "198.51.100.7")).min(1),
  /** Each answers a request with the address that it came from, and nothing else; an unknown address counts only when more of them report one than report a known one. They are asked six times a minute. */
  askedAt: z.array(url("https://api.ipify.org")).min(1),
});
