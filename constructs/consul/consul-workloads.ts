/**
 * Configures Consul for Nomad workload identities: a JWT auth method, and one least-privilege role for each job that
 * uses Consul. This resembles `nomad setup consul`, but binds each role to one job instead of an entire namespace.
 */
import { AclAuthMethod } from "@cdktf/provider-consul/lib/acl-auth-method";
import { Fn, type ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { CONSUL_AUDIENCE, consulAuthMethod, consulRole, nomadJwksUrl } from "../../contracts/identity";
import type { JobName } from "../../contracts/services";
import { jobRules, listJobsUsingConsul } from "./consul-rules";
import { WorkloadRole } from "./workload-role";

export interface ConsulWorkloadsProps {
  /** Nomad namespace of the jobs. It is also the prefix of the platform's keys in Consul KV. */
  readonly namespace: string;
  /** Consul's DNS domain, used in the default `jwksUrl`. */
  readonly domain: string;
  /** Consul node names of the nodes that run allocations. */
  readonly appNodes: readonly string[];
  /** Consul node names of the nodes whose port guard the guardian checks. @default none */
  readonly guardedNodes?: readonly string[];
  /** Whether the environment has a `services` section, whose health the guardian reads. @default false */
  readonly hasServices?: boolean;
  /** In `act` mode, the guardian job may write the Consul keys that roll back a cutover (`worker-owner`, `traffic`). */
  readonly guardianMode: "advise" | "act";
  /** Sets `prevent_destroy` on the auth method. Destroying it revokes the tokens of all running allocations. */
  readonly protect: boolean;
  /** PEM of the CA that signed Nomad's API certificates. @default the system's trusted CAs */
  readonly jwksCaPem?: string;
  /**
   * URL of Nomad's signing keys (JWKS). Consul fetches it when the auth method is written, so Nomad must be up by then.
   * @default the Consul DNS name of the healthy Nomad servers
   */
  readonly jwksUrl?: string;
  /**
   * The operator's jobs that use Consul: those of `app.jobs` read the key `worker-owner`, and those of `services`
   * register their own name.
   * @default none
   */
  readonly declaredJobs?: readonly JobName[];
  /** Resources that must exist first: Nomad's servers. @default none */
  readonly dependsOn?: ITerraformDependable[];
}

export class ConsulWorkloads extends Construct {
  /** The JWT auth method, exposed so that other constructs can add binding rules. */
  readonly authMethod: AclAuthMethod;

  constructor(scope: Construct, id: string, props: ConsulWorkloadsProps) {
    super(scope, id);
    const { namespace } = props;

    this.authMethod = new AclAuthMethod(this, "login", {
      name: consulAuthMethod(namespace),
      type: "jwt",
      displayName: consulAuthMethod(namespace),
      description: "Workload identities of Nomad",
      tokenLocality: "local",
      // No max_token_ttl: Nomad logs in once per allocation and never renews the token, so an expiry would deregister
      // running services.
      configJson: Fn.jsonencode({
        JWKSURL: props.jwksUrl ?? nomadJwksUrl(props.domain),
        ...(props.jwksCaPem === undefined ? {} : { JWKSCACert: props.jwksCaPem }),
        JWTSupportedAlgs: ["RS256"],
        BoundAudiences: [CONSUL_AUDIENCE],
        ClaimMappings: {
          nomad_namespace: "nomad_namespace",
          nomad_job_id: "nomad_job_id",
          nomad_task: "nomad_task",
          nomad_service: "nomad_service",
        },
      }),
      lifecycle: { preventDestroy: props.protect },
      dependsOn: props.dependsOn,
    });

    for (const job of [...listJobsUsingConsul(), ...(props.declaredJobs ?? [])]) {
      new WorkloadRole(this, job, {
        authMethod: this.authMethod.name,
        namespace,
        job,
        name: consulRole(namespace, job),
        rules: jobRules(namespace, job, {
          leaseNodes: props.appNodes,
          guardianMode: props.guardianMode,
          guardedNodes: props.guardedNodes,
          hasServices: props.hasServices,
        }),
      });
    }
  }
}
