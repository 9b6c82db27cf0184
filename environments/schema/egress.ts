/** Schema of the egress to the exchange, which restricts an API key to allowlisted addresses. */
import * as z from "zod";
import { tailnetAddress, url, withExample } from "./fields";

export const egressSchema = z.strictObject({
  /**
   * Tailscale exit nodes for the API and the worker, in order of preference. Each is a tailnet address, or `"witness"`,
   * which foundation then makes an exit node. If omitted, nodes connect directly.
   */
  exitNodes: z
    .array(withExample(z.union([z.literal("witness"), tailnetAddress("100.64.0.13")]), "witness"))
    .min(1)
    .optional(),
  /** Public IP addresses on the exchange key's allowlist. The worker runs only from one of them. */
  addresses: z.array(withExample(z.ipv4(), "198.51.100.7")).min(1),
  /**
   * URLs that return the caller's public IP, queried six times a minute. The worker's address counts as wrong only if
   * most answers are outside `egress.addresses`.
   */
  addressServices: z.array(url("https://api.ipify.org")).min(1),
});
