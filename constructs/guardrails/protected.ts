/** Resources that a plan must not destroy unnoticed. */
import { JOBS } from "../../contracts/services";

export interface ProtectedResource {
  /** Terraform resource type. */
  readonly type: string;
  /** Nomad job id, for the type nomad_job. */
  readonly job?: string;
  /** Construct path, where only some resources of the type are meant. */
  readonly path?: RegExp;
  /** What its loss would mean. */
  readonly loss: string;
  /** Terraform may replace it, and the plan's reader is told. @default false */
  readonly madeAnew?: true;
}

const PROTECTED_JOBS = {
  [JOBS.postgres]: "the database would be down during the replacement",
  [JOBS.objectstore]: "Convex's files would be unavailable during the replacement",
  [JOBS.convex]: "the app would have no backend during the replacement",
  [JOBS.worker]: "create does not wait for destroy, so two workers would run",
};

/** A test finds each row in production's stacks, so a renamed construct cannot drop out of the table. */
export const PROTECTED_RESOURCES: readonly ProtectedResource[] = [
  ...Object.entries(PROTECTED_JOBS).map(([job, loss]) => ({ type: "nomad_job", job, loss })),
  { type: "nomad_namespace", loss: "every job and variable in it would be deleted" },
  { type: "vault_mount", loss: "every secret in it would be deleted" },
  { type: "vault_jwt_auth_backend", loss: "the Vault tokens of every running task would be revoked" },
  { type: "consul_acl_auth_method", loss: "the Consul tokens of every running allocation would be revoked" },
  // Only the authority's key: those of the nodes and the witness can be replaced without harm.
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
    // A machine that never joined the tailnet is of no use, and its successor gets all its data.
    madeAnew: true,
  },
  { type: "vultr_reserved_ip", loss: "the address on the exchange's API key allowlist would be released" },
  { type: "consul_keys", loss: "the worker-owner and traffic switches would be deleted" },
];

/**
 * The row of the table that a resource falls under.
 * @param job Nomad job id, for a nomad_job
 */
export function protectedResource(type: string, path: string, job?: string): ProtectedResource | undefined {
  return PROTECTED_RESOURCES.find(
    (row) =>
      row.type === type &&
      (row.job === undefined || row.job === job) &&
      (row.path === undefined || row.path.test(path)),
  );
}
