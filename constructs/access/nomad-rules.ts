/** Nomad ACL rules for each role and job. Rules use exact names instead of globs wherever the name is known. */
import { REPORTED_FAILED_RUNS_VARIABLE } from "../../contracts/declared-runs";
import { BACKUP_STATUS_VARIABLE } from "../../contracts/backup";
import { REHEARSAL_STATUS_VARIABLE } from "../../contracts/backup-rehearsal";
import { STREAM_STATUS_VARIABLE } from "../../contracts/backup-stream";
import { DISK_USAGE_VARIABLE } from "../../contracts/disk-usage";
import {
  CUTOVER_LEDGER_PATH_PREFIX,
  GUARDIAN_LEDGER_PATH_PREFIX,
  INCIDENTS_VARIABLE,
  MARKET_CATALOG_VARIABLE_PATH,
  TUNABLE_SERVICES,
  getTuningVariablePath,
  listReadableVariablePaths,
} from "../../contracts/variables";
import { listHostVolumes } from "../../contracts/volumes";
import type { AppService } from "../../contracts/services";
import { SILENCES_VARIABLE } from "../../runtime/guardian/paging/silences";
import { policyText } from "./policy-text";
import { ALL_SECRETS, SECRET_HISTORY } from "./secret-rights";

/** The subset of Nomad's namespace capabilities that the platform grants. */
export type NamespaceCapability =
  | "list-jobs"
  | "read-job"
  | "plan-job"
  | "register-job"
  | "deregister-job"
  | "purge-job"
  | "revert-job"
  | "tag-job-version"
  | "evaluate-job"
  | "fail-deployment"
  | "pause-deployment"
  | "promote-deployment"
  | "set-alloc-health-deployment"
  | "read-logs"
  | "read-fs"
  | "alloc-exec"
  | "alloc-lifecycle"
  | "deregister-job"
  | "force-periodic-job";
export type VariableCapability = "list" | "read" | "write" | "destroy";

/** A Nomad ACL policy. Anything that it does not grant is denied. */
export type NomadRules = {
  readonly namespace: Readonly<
    Record<
      string,
      {
        readonly capabilities?: readonly NamespaceCapability[];
        readonly variables?: {
          readonly path: Readonly<Record<string, { readonly capabilities: readonly VariableCapability[] }>>;
        };
      }
    >
  >;
  readonly host_volume?: Readonly<Record<string, { readonly capabilities: readonly ["mount-readwrite"] }>>;
  readonly node?: { readonly policy: "read" | "write" };
  readonly agent?: { readonly policy: "read" };
  readonly operator?: { readonly policy?: "read"; readonly capabilities?: readonly ["snapshot-save"] };
};

const READ_CAPABILITIES: readonly NamespaceCapability[] = ["list-jobs", "read-job"];
/** Capabilities for `terraform plan`: refresh jobs (read-job) and dry-run the scheduler (plan-job). */
const PLAN_CAPABILITIES: readonly NamespaceCapability[] = [...READ_CAPABILITIES, "plan-job"];
/**
 * Capabilities for `terraform apply`. `purge-job` is needed because a stopped job stays registered and blocks deleting
 * its namespace. `submit-job` is omitted because it also allows revert and dispatch, and `scale-job` because a manually
 * changed count is drift that no plan shows.
 */
const DEPLOY_CAPABILITIES: readonly NamespaceCapability[] = [
  ...PLAN_CAPABILITIES,
  "register-job",
  "deregister-job",
  "purge-job",
];

const CATALOG_VARIABLES = [MARKET_CATALOG_VARIABLE_PATH, ...TUNABLE_SERVICES.map(getTuningVariablePath)];
const BACKUP_VARIABLES = [
  BACKUP_STATUS_VARIABLE,
  STREAM_STATUS_VARIABLE,
  REHEARSAL_STATUS_VARIABLE,
  DISK_USAGE_VARIABLE,
];
/** Glob that matches the Nomad variables of all entries in the cutover's audit log (ledger). */
const LEDGER_GLOB = `${CUTOVER_LEDGER_PATH_PREFIX}/*`;

/**
 * Returns the deployer's Nomad ACL rules: manage jobs, their host volumes, and the Nomad variables with the app's
 * market and tuning settings. The rules cover the data-plane and app stacks, and the cutover stack's job.
 */
export function deployerRules(namespace: string, volumes: readonly string[] = listHostVolumes({})): NomadRules {
  return {
    namespace: {
      [namespace]: {
        capabilities: DEPLOY_CAPABILITIES,
        variables: variableRules(CATALOG_VARIABLES, ["read", "write", "destroy"]),
      },
    },
    // Registering a job that mounts a host volume needs this rule in addition to register-job.
    host_volume: hostVolumeRules(volumes),
  };
}

/**
 * Returns the operator role's Nomad ACL rules: the deployer's, plus node drains, logs, exec, restarts, deployment
 * control, alert silences and snapshots. Only the cutover operator may write the cutover's audit log (ledger).
 * @param secrets paths of the variables that hold secrets. `destroy` is not granted, because a missing secret stops the
 * jobs that read it
 */
export function operatorRules(
  namespace: string,
  secrets: readonly string[] = [],
  volumes?: readonly string[],
): NomadRules {
  const deployer = deployerRules(namespace, volumes);
  return {
    ...deployer,
    namespace: {
      [namespace]: {
        capabilities: [
          ...DEPLOY_CAPABILITIES,
          "revert-job",
          "evaluate-job",
          "fail-deployment",
          "pause-deployment",
          "promote-deployment",
          "set-alloc-health-deployment",
          "read-logs",
          "read-fs",
          "alloc-exec",
          "alloc-lifecycle",
          "force-periodic-job",
        ],
        variables: {
          path: {
            ...variableRules(CATALOG_VARIABLES, ["read", "write", "destroy"]).path,
            ...variableRules([LEDGER_GLOB, ...BACKUP_VARIABLES], ["read"]).path,
            ...variableRules([SILENCES_VARIABLE, ...secrets], ["read", "write"]).path,
            // Lets `secrets check` find undeclared secrets.
            ...variableRules(secrets.length > 0 ? [ALL_SECRETS] : [], ["read"]).path,
            ...variableRules(secrets.length > 0 ? [SECRET_HISTORY] : [], ["read", "write", "destroy"]).path,
          },
        },
      },
    },
    node: { policy: "write" },
    agent: { policy: "read" },
    operator: { policy: "read", capabilities: ["snapshot-save"] },
  };
}

/**
 * Returns read-only rules, for `cdktf diff` in pull requests and for viewers. They exclude logs and allocation files.
 */
export function readerRules(namespace: string): NomadRules {
  return {
    namespace: {
      [namespace]: {
        capabilities: PLAN_CAPABILITIES,
        variables: variableRules([...CATALOG_VARIABLES, LEDGER_GLOB, ...BACKUP_VARIABLES, SILENCES_VARIABLE], ["read"]),
      },
    },
    node: { policy: "read" },
  };
}

/**
 * Returns the Nomad ACL rules of the guardian (monitoring service) role: read jobs and allocations, and write the
 * cutover's audit log (ledger). A cutover is rolled back through Consul keys, which needs no Nomad capability.
 */
export function guardianRules(namespace: string): NomadRules {
  return {
    namespace: {
      [namespace]: { capabilities: READ_CAPABILITIES, variables: variableRules([LEDGER_GLOB], ["read", "write"]) },
    },
  };
}

/** Optional Nomad permissions of the cutover operator: reading secret variables, and listing all namespaces' jobs. */
export interface CutoverOperatorPermissions {
  /** Paths of the Nomad variables with the secrets for the data migration and the cutover. @default none */
  readonly secretVariables?: readonly string[];
  /**
   * Allows listing jobs in all namespaces, to detect an app worker that the platform does not manage.
   * @default false
   */
  readonly foreignJobs?: boolean;
}

/**
 * Returns the cutover operator's Nomad ACL rules, for preflight checks, smoke tests and the cutover's audit log
 * (ledger). `destroy` is not granted, because ledger entries are never deleted.
 */
export function cutoverOperatorRules(
  namespace: string,
  { secretVariables: secrets = [], foreignJobs }: CutoverOperatorPermissions = {},
): NomadRules {
  return {
    namespace: {
      ...(foreignJobs && { "*": { capabilities: ["list-jobs"] } }),
      [namespace]: {
        capabilities: [...READ_CAPABILITIES, "read-logs"],
        variables: {
          path: {
            ...variableRules([...CATALOG_VARIABLES, BACKUP_STATUS_VARIABLE, ...secrets], ["read"]).path,
            // A listing shows when a secret changed, and so whether the recovery kit has it, but no value.
            ...variableRules(secrets.length > 0 ? [ALL_SECRETS] : [], ["list"]).path,
            ...variableRules([LEDGER_GLOB], ["read", "write"]).path,
          },
        },
      },
    },
    node: { policy: "read" },
  };
}

/**
 * Returns the rules for the guardian job's workload identity.
 *
 * - Variables: the guardian appends to the audit log (ledger), reads an entry back if the write's outcome is unknown,
 *   and reads the backup status and alert silences. `destroy` covers only the guardian's own entries.
 * - `revert-job` and `tag-job-version` restart jobs that Nomad has stopped retrying
 *   (docs/decisions/0008-guardian-and-alerts.md).
 *   A revert needs a temporary version tag and access to the job's host volume, and cannot register new content.
 * - `alloc-lifecycle` stops one replica of a service whose replicas all run on one node, so that Nomad places it on
 *   another.
 * - `read-job` and `evaluate-job` replace a system job's failed allocation (docs/decisions/0008-guardian-and-alerts.md). An
 *   evaluation does not change the job. Nomad grants both only for an entire namespace.
 * - `deregister-job` stops a run of `app.jobs` that cannot start and would block later runs. It purges nothing.
 * - Node read access shows whether a failed allocation's node is still up. The guardian takes no action on a lost node.
 */
export function guardianJobRules(namespace: string, volumes: readonly string[] = listHostVolumes({})): NomadRules {
  return {
    namespace: {
      [namespace]: {
        capabilities: [
          "read-job",
          "evaluate-job",
          "revert-job",
          "tag-job-version",
          "alloc-lifecycle",
          "deregister-job",
        ],
        variables: {
          path: {
            ...variableRules([`${GUARDIAN_LEDGER_PATH_PREFIX}/*`], ["read", "write", "destroy"]).path,
            ...variableRules([INCIDENTS_VARIABLE, REPORTED_FAILED_RUNS_VARIABLE], ["read", "write"]).path,
            ...variableRules([SILENCES_VARIABLE, ...BACKUP_VARIABLES], ["read"]).path,
          },
        },
      },
    },
    host_volume: hostVolumeRules(volumes),
    node: { policy: "read" },
  };
}

/** Returns the backup job's rules: write its status variable, and take the Nomad snapshot that each backup includes. */
export function backupJobRules(namespace: string): NomadRules {
  return {
    namespace: { [namespace]: { variables: variableRules([BACKUP_STATUS_VARIABLE], ["read", "write"]) } },
    operator: { capabilities: ["snapshot-save"] },
  };
}

/** Returns the Nomad ACL rules of the gvfx-backup-rehearsal job: write its status variable. */
export function backupRehearsalJobRules(namespace: string): NomadRules {
  return { namespace: { [namespace]: { variables: variableRules([REHEARSAL_STATUS_VARIABLE], ["read", "write"]) } } };
}

/**
 * Returns the Nomad ACL rules of the gvfx-backup-stream job: write its status variables, and trigger a base backup and
 * its restore test (`force-periodic-job`) unless one is running (`list-jobs`). Nomad grants both capabilities only for
 * an entire namespace.
 */
export function backupStreamJobRules(namespace: string): NomadRules {
  return {
    namespace: {
      [namespace]: {
        capabilities: ["list-jobs", "force-periodic-job"],
        variables: variableRules([STREAM_STATUS_VARIABLE, DISK_USAGE_VARIABLE], ["read", "write"]),
      },
    },
  };
}

/**
 * Returns ACL rules that let a service read the Nomad variables with its market and tuning settings. By default, Nomad
 * lets a job read only the variables under `nomad/jobs/<job>`.
 */
export function variableReaderRules(namespace: string, service: AppService): NomadRules {
  return { namespace: { [namespace]: { variables: variableRules(listReadableVariablePaths(service), ["read"]) } } };
}

function hostVolumeRules(volumes: readonly string[]): NonNullable<NomadRules["host_volume"]> {
  return Object.fromEntries(volumes.map((volume) => [volume, { capabilities: ["mount-readwrite"] }]));
}

/** Block types that take a label in Nomad's policy HCL. */
const LABELLED_BLOCK_TYPES: ReadonlySet<string> = new Set(["namespace", "host_volume", "path"]);

/** Renders Nomad ACL rules as HCL. */
export function nomadPolicyText(rules: NomadRules): string {
  return policyText(rules, LABELLED_BLOCK_TYPES);
}

function variableRules(
  variablePaths: readonly string[],
  capabilities: readonly VariableCapability[],
): { readonly path: Record<string, { readonly capabilities: readonly VariableCapability[] }> } {
  return { path: Object.fromEntries(variablePaths.map((path) => [path, { capabilities }])) };
}
