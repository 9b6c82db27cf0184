/** Schema of the CA certificate that verifies a server. */
import * as z from "zod";
import { nonEmpty, withExample } from "./fields";

/** A CA certificate to embed in a job, because a container cannot read the node's CA file. */
export const caCertificateSchema = withExample(
  z.union([
    /** The public certificate as PEM text. */
    z.strictObject({
      pem: z
        .string()
        .regex(
          /^-----BEGIN CERTIFICATE-----\n[A-Za-z0-9+/=\n]+-----END CERTIFICATE-----\n$/,
          "must be one PEM certificate with a trailing newline",
        ),
    }),
    /**
     * Path of the CA certificate file. Only for a sandbox, whose CA is generated after its environment is defined. No
     * server is contacted until the file exists.
     */
    z.strictObject({ file: nonEmpty(".gvfx/ca.pem") }),
  ]),
  { pem: "-----BEGIN CERTIFICATE-----\nMIIB…\n-----END CERTIFICATE-----\n" },
);
