/**
 * Configures Vault for Nomad workload identities: a KV mount, a JWT auth method, and a role and policy for each job
 * that reads secrets. This resembles `nomad setup vault`, which creates a single role for all workloads.
 */
import { JwtAuthBackend } from "@cdktf/provider-vault/lib/jwt-auth-backend";
import { JwtAuthBackendRole } from "@cdktf/provider-vault/lib/jwt-auth-backend-role";
import { Mount } from "@cdktf/provider-vault/lib/mount";
import { Policy } from "@cdktf/provider-vault/lib/policy";
import type { ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { nomadJwksUrl, VAULT_AUDIENCE, vaultOperatorPolicy, vaultRole } from "../../contracts/identity";
import type { Secret } from "../../contracts/secrets";
import type { JobName } from "../../contracts/services";
import type { Duration } from "../../contracts/units";
import { jobRules, operatorRules, vaultPolicyText } from "./vault-rules";
import { jobsWithSecrets } from "../../contracts/secrets";

export interface VaultWorkloadsProps {
  /** Nomad namespace of the jobs. */
  readonly namespace: string;
  /** Path of the KV version 2 mount that holds the platform's secrets. */
  readonly kvMount: string;
  /** Whether the mount already exists. If so, Terraform never creates or destroys it. @default false */
  readonly existingKvMount?: boolean;
  /** Path of the JWT auth method. */
  readonly authPath: string;
  /** How long a task's token is valid between Nomad's renewals. */
  readonly tokenPeriod: Duration;
  /** Whether the backup may take snapshots of Vault's integrated storage. */
  readonly raftSnapshots: boolean;
  /**
   * Sets `prevent_destroy` on the mount, which holds all secrets, and on the auth method, which backs all running
   * tasks' tokens.
   */
  readonly protect: boolean;
  /** Consul's DNS domain, used in the default `jwksUrl`. */
  readonly consulDomain: string;
  /** PEM of the CA that signed Nomad's API certificates. @default the system's trusted CAs */
  readonly jwksCaPem?: string;
  /**
   * URL of Nomad's signing keys (JWKS). Vault fetches it when the auth method is written, so Nomad must be up by then.
   * @default the Consul DNS name of the healthy Nomad servers
   */
  readonly jwksUrl?: string;
  /** The environment's secret catalog. @default the built-in catalog (SECRETS) */
  readonly secrets?: readonly Secret[];
  /** Resources that must exist first: Nomad's servers. @default none */
  readonly dependsOn?: ITerraformDependable[];
}

export class VaultWorkloads extends Construct {
  readonly mount: Mount;

  constructor(scope: Construct, id: string, props: VaultWorkloadsProps) {
    super(scope, id);
    const lifecycle = { preventDestroy: props.protect };

    this.mount = new Mount(this, "kv", {
      path: props.kvMount,
      type: "kv",
      options: { version: "2" },
      description: "Secrets of tv-goldviewfx",
      // For an existing KV mount, use count = 0 instead of omitting the resource. If Terraform managed the mount
      // before, `prevent_destroy` then fails the plan instead of destroying the mount.
      ...(props.existingKvMount ? { count: 0, lifecycle: { preventDestroy: true } } : { lifecycle }),
    });

    const login = new JwtAuthBackend(this, "login", {
      path: props.authPath,
      type: "jwt",
      description: "Workload identities of Nomad",
      jwksUrl: props.jwksUrl ?? nomadJwksUrl(props.consulDomain),
      jwksCaPem: props.jwksCaPem,
      jwtSupportedAlgs: ["RS256", "EdDSA"],
      // No default_role, so that a task without a role gets no token instead of another job's.
      lifecycle,
      dependsOn: props.dependsOn,
    });

    for (const job of jobsWithSecrets(props.secrets)) this.createJobRole(login, job, props);

    new Policy(this, "operator", {
      name: vaultOperatorPolicy(props.namespace),
      policy: vaultPolicyText(operatorRules(props.kvMount, props.secrets, props.existingKvMount)),
    });
  }

  private createJobRole(login: JwtAuthBackend, job: JobName, props: VaultWorkloadsProps): void {
    const roleName = vaultRole(props.namespace, job);
    const policy = new Policy(this, `policy-${job}`, {
      name: roleName,
      policy: vaultPolicyText(jobRules(props.kvMount, job, props)),
    });
    new JwtAuthBackendRole(this, `role-${job}`, {
      backend: login.path,
      roleName,
      roleType: "jwt",
      boundAudiences: [VAULT_AUDIENCE],
      boundClaims: { nomad_namespace: props.namespace, nomad_job_id: job },
      boundClaimsType: "string",
      userClaim: "/nomad_job_id",
      userClaimJsonPointer: true,
      claimMappings: { nomad_namespace: "nomad_namespace", nomad_job_id: "nomad_job_id", nomad_task: "nomad_task" },
      tokenPolicies: [policy.name],
      tokenType: "service",
      tokenPeriod: props.tokenPeriod.seconds,
    });
  }
}
