/** Settings of the gateway's Host and Origin checks. */
import * as z from "zod";
import { withExample } from "./fields";

const ORIGIN = /^https?:\/\/([a-z0-9_-]+(\.[a-z0-9_-]+)*\.?|\[[0-9a-f:]+\])(:\d+)?\/?$/i;

export const gatewaySchema = z.strictObject({
  /**
   * Further origins of the frontend, such as a DNS alias or an HTTPS proxy. Other origins and host names are refused.
   * The frontend's Consul names and the app nodes' names and addresses are always allowed.
   */
  allowedOrigins: z.array(
    withExample(
      z
        .string()
        .refine(
          (text) => ORIGIN.test(text) && URL.canParse(text),
          "must be an origin as the address bar shows it: scheme, host and port, without a path or wildcard",
        ),
      "https://trading.example.com",
    ),
  ),
});
