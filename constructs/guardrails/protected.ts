/** Resources that a plan must not destroy without warning. */
import { JOBS } from "../../contracts/services";

export interface ProtectedResource {
  /** Terraform resource type. */
  readonly type: string;
  /** Nomad job ID, if the type is nomad_job. */
  readonly job?: string;
  /** Pattern for the construct path, if only some resources of the type are protected. */
  readonly path?: RegExp;
  /** Consequence of destroying the resource, for use in messages. */
  readonly loss: string;
  /**
   * Lets Terraform replace this protected resource: the plan reports the replacement instead of failing.
   * @default false
   */
  readonly madeAnew?: true;
}

const PROTECTED_JOBS = {
  [JOBS.postgres]: "the database would be down during the replacement",
  [JOBS.objectstore]: "Convex's files would be unavailable during the replacement",
  [JOBS.convex]: "the app would have no backend during the replacement",
  [JOBS.worker]: "create does not wait for destroy, so two workers would run",
};

/**
 * All protected resources. A test checks that each entry matches a resource in the production stacks, so renaming a
 * construct cannot silently remove its protection.
 */
export const PROTECTED_RESOURCES: readonly ProtectedResource[] = [
  ...Object.entries(PROTECTED_JOBS).map(([job, loss]) => ({ type: "nomad_job", job, loss })),
  { type: "nomad_namespace", loss: "every job and variable in it would be deleted" },
  { type: "vault_mount", loss: "every secret in it would be deleted" },
  { type: "vault_jwt_auth_backend", loss: "the Vault tokens of every running task would be revoked" },
  { type: "consul_acl_auth_method", loss: "the Consul tokens of every running allocation would be revoked" },
  // Protect only the CA's private key. The private keys of individual machines can be replaced safely.
  {
    type: "tls_private_key",
    path: /\/ca-key(-\d+)?$/,
    loss: "every node would need a new CA at once",
  },
  { type: "tls_self_signed_cert", loss: "every node would need a new CA at once" },
  {
    type: "random_bytes",
    loss: "the gossip key or the management token would be lost",
  },
  {
    type: "vultr_instance",
    loss: "the cluster would lack its third voter until the replacement joins",
    // Allow replacing the witness (the third Nomad server), which is necessary if it never joined the tailnet. The
    // other Nomad servers replicate all data to the new one.
    madeAnew: true,
  },
  { type: "vultr_reserved_ip", loss: "the address on the exchange's API key allowlist would be released" },
  { type: "consul_keys", loss: "the worker-owner and traffic switches would be deleted" },
];

/**
 * Returns the entry of PROTECTED_RESOURCES that matches a resource, if any.
 * @param job Nomad job ID, for a nomad_job
 */
export function protectedResource(type: string, path: string, job?: string): ProtectedResource | undefined {
  return PROTECTED_RESOURCES.find(
    (row) =>
      row.type === type &&
      (row.job === undefined || row.job === job) &&
      (row.path === undefined || row.path.test(path)),
  );
}
