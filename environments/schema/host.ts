/** The name of a host, as Terraform and certificates have it: with a port at most. */
import * as z from "zod";
import { withExample } from "./fields";

const HOST = /^[a-z0-9]([a-z0-9.-]*[a-z0-9])?(:\d{1,5})?$/i;

/** What an address leaves when all but its host is taken away; undefined when that is no name either. */
function hostIn(address: string): string | undefined {
  const host = address
    .trim()
    .replace(/^[a-z+.-]+:\/\//i, "")
    .replace(/^[^/@]*@/, "")
    .replace(/[/?#].*$/, "");
  return HOST.test(host) ? host : undefined;
}

export const hostName = (example: string) =>
  withExample(
    z.string().superRefine((text, { addIssue }) => {
      if (!HOST.test(text))
        addIssue({
          code: "custom",
          message:
            `must be a host name only, without https:// or a path: Terraform refuses ${JSON.stringify(text)}.\n` +
            `      Fix: hostname: ${JSON.stringify(hostIn(text) ?? example)}`,
        });
    }),
    example,
  );
