/** Creates the platform's Nomad namespace, the scheduler configuration, and the ACL policies, roles and tokens. */
import { AclPolicy } from "@cdktf/provider-nomad/lib/acl-policy";
import { AclRole } from "@cdktf/provider-nomad/lib/acl-role";
import { AclToken } from "@cdktf/provider-nomad/lib/acl-token";
import { Namespace } from "@cdktf/provider-nomad/lib/namespace";
import { SchedulerConfig } from "@cdktf/provider-nomad/lib/scheduler-config";
import { Aspects, TerraformStack, type ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { NOMAD_ACL_ROLE_KINDS, formatNomadAclRoleName, type NomadAclRoleKind } from "../../contracts/identity";
import type { Secret } from "../../contracts/secrets";
import { JOB_NAME_BY_APP_SERVICE, JOBS } from "../../contracts/services";
import { TUNABLE_SERVICES } from "../../contracts/variables";
import { grantDeclaredVariables, listDeclaredVariables, type DeclaredVariable } from "./declared-variables";
import {
  backupJobRules,
  backupRehearsalJobRules,
  backupStreamJobRules,
  deployerRules,
  guardianJobRules,
  guardianRules,
  operatorRules,
  nomadPolicyText,
  readerRules,
  variableReaderRules,
  type NomadRules,
} from "./nomad-rules";
import { secretVariables } from "./secret-rights";

export interface NomadAccessProps {
  /** Name of the platform's namespace. */
  readonly namespace: string;
  /** Sets `prevent_destroy` on the namespace. */
  readonly protect: boolean;
  /** Whether secrets are stored in Nomad Variables, in which case the operator role may manage them. @default false */
  readonly secretVariables?: boolean;
  /** The environment's secret catalog. @default the built-in catalog (SECRETS) */
  readonly secrets?: readonly Secret[];
  /** The host volumes that jobs may mount. @default the platform's own */
  readonly hostVolumes?: readonly string[];
  /** Resources that must exist before Nomad's API is usable: the ACL bootstrap. @default none */
  readonly dependsOn?: ITerraformDependable[];
}

interface Role {
  /**
   * Builds the role's ACL rules.
   * @param secrets paths of the Nomad variables that hold secrets
   */
  readonly rules: (namespace: string, secrets: readonly string[], volumes?: readonly string[]) => NomadRules;
  readonly description: string;
}

const ROLES: Readonly<Record<NomadAclRoleKind, Role>> = {
  deployer: {
    rules: (namespace, _, volumes) => deployerRules(namespace, volumes),
    description: "Deploys jobs, their host volumes and variables",
  },
  operator: { rules: operatorRules, description: "Day two: deploys, drains, reads logs, restarts, takes snapshots" },
  reader: { rules: readerRules, description: "Reads and plans; submits nothing" },
  guardian: { rules: guardianRules, description: "Watches a cutover and writes its ledger" },
};

export class NomadAccess extends Construct {
  readonly namespace: Namespace;
  /**
   * One client token per role. The ACL tokens' secrets are stored in this stack's Terraform state
   * (docs/decisions/0002-nodes-and-secrets.md).
   */
  readonly tokens: Readonly<Record<NomadAclRoleKind, AclToken>>;
  private declaredVariables: readonly DeclaredVariable[] | undefined;

  constructor(scope: Construct, id: string, props: NomadAccessProps) {
    super(scope, id);
    const { dependsOn } = props;

    this.namespace = new Namespace(this, "namespace", {
      name: props.namespace,
      description: "tv-goldviewfx",
      // Allow only the Docker driver: exec and raw_exec tasks would run on the host, next to its private keys.
      capabilities: { enabledTaskDrivers: ["docker"] },
      lifecycle: { preventDestroy: props.protect },
      dependsOn,
    });

    new SchedulerConfig(this, "scheduler", {
      // Spread allocations over the two app nodes, so that losing one affects as few as possible.
      schedulerAlgorithm: "spread",
      // Lets tasks with memory_max use memory that is currently free.
      memoryOversubscriptionEnabled: true,
      // Disable preemption, which is on by default for system jobs. Nomad does not wait for a preempted allocation to
      // stop, so a preempted worker would run alongside its replacement.
      preemptionConfig: {
        service_scheduler_enabled: false,
        batch_scheduler_enabled: false,
        system_scheduler_enabled: false,
        sysbatch_scheduler_enabled: false,
      },
      dependsOn,
    });

    this.tokens = Object.fromEntries(
      NOMAD_ACL_ROLE_KINDS.map((role) => [role, this.createRoleToken(role, props)]),
    ) as Record<NomadAclRoleKind, AclToken>;

    for (const service of TUNABLE_SERVICES) {
      const jobId = JOB_NAME_BY_APP_SERVICE[service];
      new AclPolicy(this, `variables-${service}`, {
        name: `${props.namespace}-variables-${service}`,
        description: `Nomad variables that ${jobId} reads`,
        rulesHcl: nomadPolicyText(variableReaderRules(props.namespace, service)),
        // The policy applies to this job's workload identities only. It is not attached to any token.
        jobAcl: { namespace: props.namespace, jobId },
        dependsOn: [this.namespace],
      });
    }

    new AclPolicy(this, "ledger-guardian", {
      name: `${props.namespace}-ledger-guardian`,
      description: `Ledger entries of ${JOBS.guardian}, and evaluations of system jobs`,
      rulesHcl: nomadPolicyText(guardianJobRules(props.namespace, props.hostVolumes)),
      jobAcl: { namespace: props.namespace, jobId: JOBS.guardian },
      dependsOn: [this.namespace],
    });

    new AclPolicy(this, "status-backup", {
      name: `${props.namespace}-status-backup`,
      description: `Outcome of ${JOBS.backup}, and snapshots of Nomad`,
      rulesHcl: nomadPolicyText(backupJobRules(props.namespace)),
      jobAcl: { namespace: props.namespace, jobId: JOBS.backup },
      dependsOn: [this.namespace],
    });

    new AclPolicy(this, "status-backup-rehearsal", {
      name: `${props.namespace}-status-backup-rehearsal`,
      description: `Outcome of ${JOBS.backupRehearsal}`,
      rulesHcl: nomadPolicyText(backupRehearsalJobRules(props.namespace)),
      jobAcl: { namespace: props.namespace, jobId: JOBS.backupRehearsal },
      dependsOn: [this.namespace],
    });

    new AclPolicy(this, "status-backup-stream", {
      name: `${props.namespace}-status-backup-stream`,
      description: `Status of ${JOBS.backupStream}, and forced runs of ${JOBS.backup}`,
      rulesHcl: nomadPolicyText(backupStreamJobRules(props.namespace)),
      jobAcl: { namespace: props.namespace, jobId: JOBS.backupStream },
      dependsOn: [this.namespace],
    });
  }

  private createRoleToken(role: NomadAclRoleKind, props: NomadAccessProps): AclToken {
    const { namespace, dependsOn } = props;
    const { rules, description } = ROLES[role];
    const name = formatNomadAclRoleName(namespace, role);
    const secrets = props.secretVariables ? secretVariables(undefined, props.secrets) : [];
    const own = rules(namespace, secrets, props.hostVolumes);
    const policy = new AclPolicy(this, `policy-${role}`, {
      name,
      description,
      rulesHcl: nomadPolicyText(own),
      dependsOn,
    });
    // An Aspect runs at synth, when main.ts has declared its resources.
    Aspects.of(policy).add({
      visit: (): void => {
        this.declaredVariables ??= listDeclaredVariables(TerraformStack.of(this));
        policy.rulesHcl = nomadPolicyText(grantDeclaredVariables(own, role, this.declaredVariables));
      },
    });
    const aclRole = new AclRole(this, `role-${role}`, { name, description, policy: [{ name: policy.name }] });
    // The token has no TTL: Nomad's servers reject a TTL above 24 h, and an expired token would break an unattended
    // deploy or the guardian (monitoring service). Rotate the token explicitly with `terraform apply -replace`.
    return new AclToken(this, `token-${role}`, { name, type: "client", role: [{ id: aclRole.id }] });
  }
}
