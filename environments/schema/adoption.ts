/** The operator's consent to take over an existing Nomad cluster. */
import * as z from "zod";
import { tailnetAddress } from "./fields";

export const nomadAdoptionSchema = z.strictObject({
  /**
   * Tailnet addresses of the cluster's other clients, which stay unchanged. They have no certificate, so any entry
   * requires `declined.nomadRpcTls`.
   */
  clients: z.array(tailnetAddress("100.64.0.14")),
});
