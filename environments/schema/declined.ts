/** Schema of the safeguards that an environment declines. */
import * as z from "zod";
import { withExample } from "./fields";

const reason = (example: string) =>
  withExample(z.string().regex(/[\p{L}\p{N}]/u, "must give the reason why you go without it"), example).optional();

export const declinedSchema = z.strictObject({
  /** Why there is no off-site backup. If omitted, `dataPlane.backup.s3` is required. */
  offSiteBackup: reason("the provider snapshots both disks to another region"),
  /** Why there is no dead man's switch. If omitted, `alerts.deadManUrl` is required. */
  deadManSwitch: reason("an external monitor probes both nodes"),
  /** Why there is no recovery kit. If omitted, a current kit is required. */
  recoveryKit: reason("the state and the secrets are in our own backup"),
  /** Why the exchange's API key has no IP allowlist. If omitted, the cutover requires `egress`. */
  exchangeAllowlist: reason("our public addresses change"),
  /**
   * Why Nomad's servers may accept RPC without TLS for `nomad.adopt.clients`. Any device that reaches port 4647 can
   * then bypass the ACLs and read every secret. If omitted, foundation refuses a cluster with other clients.
   */
  nomadRpcTls: reason("the NAS must keep its jobs, and only our own machines reach the port"),
});
