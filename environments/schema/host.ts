/** Schema of a host name with an optional port, without a scheme or path, as Terraform expects it. */
import * as z from "zod";
import { withExample } from "./fields";

const HOST_PATTERN = /^[a-z0-9]([a-z0-9.-]*[a-z0-9])?(:\d{1,5})?$/i;

/** Extracts the host and port from a URL-like address. Returns undefined if the result is not a valid host name. */
function extractHost(address: string): string | undefined {
  const host = address
    .trim()
    .replace(/^[a-z+.-]+:\/\//i, "")
    .replace(/^[^/@]*@/, "")
    .replace(/[/?#].*$/, "");
  return HOST_PATTERN.test(host) ? host : undefined;
}

export const hostName = (example: string) =>
  withExample(
    z.string().superRefine((text, { addIssue }) => {
      if (!HOST_PATTERN.test(text))
        addIssue({
          code: "custom",
          message:
            `must be a host name only, without https:// or a path: Terraform refuses ${JSON.stringify(text)}.\n` +
            `      Fix: hostname: ${JSON.stringify(extractHost(text) ?? example)}`,
        });
    }),
    example,
  );
