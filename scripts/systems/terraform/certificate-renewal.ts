/** Detects a plan that only renews the nodes' certificates. Such a change appears without any configuration edit. */
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";

const triggersSchema = z.looseObject({ triggers_replace: z.unknown().optional() }).nullish();
const changeSchema = z.object({
  address: z.string(),
  change: z.object({ actions: z.array(z.string()), before: triggersSchema, after: triggersSchema }),
});
type Change = z.infer<typeof changeSchema>;

/**
 * Returns whether a plan only renews and delivers the nodes' certificates.
 * @param plan output of `terraform show -json`
 */
export function isOnlyCertificateRenewal(plan: unknown): boolean {
  const changes = z
    .object({ resource_changes: z.array(changeSchema).default([]) })
    .parse(plan)
    .resource_changes.filter(({ change }) => !["no-op", "read"].includes(change.actions[0]));
  return changes.some(isRenewal) && changes.every((change) => isRenewal(change) || isBundleDelivery(change));
}

/** Returns whether a certificate is issued again for the same key and names, by the same CA. */
const isRenewal = ({ address, change: { before, after } }: Change): boolean =>
  address.startsWith("tls_locally_signed_cert.pki_") &&
  ["cert_request_pem", "ca_cert_pem", "validity_period_hours"].every(
    (name) => before?.[name] && before[name] === after?.[name],
  );

/**
 * Returns whether a planned change re-provisions a node only because of its `bundle` replacement trigger. That trigger
 * depends on the node's certificate, so a renewal makes it unknown until apply.
 */
function isBundleDelivery({ address, change: { before, after } }: Change): boolean {
  const known = Object.entries(before?.triggers_replace ?? {}).filter(([name]) => name !== "bundle");
  return (
    address.startsWith("terraform_data.nodes_") &&
    isDeepStrictEqual(Object.fromEntries(known), { ...(after?.triggers_replace as object) })
  );
}
