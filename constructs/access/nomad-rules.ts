/** What each token holder may do in Nomad, as data. Exact names wherever a name is known. */
import { BACKUP_STATUS_VARIABLE } from "../../contracts/backup";
import { STREAM_STATUS_VARIABLE } from "../../contracts/backup-stream";
import {
  CUTOVER_VARIABLES,
  GUARDIAN_LEDGER,
  INCIDENTS_VARIABLE,
  MARKET_VARIABLE,
  TUNED_SERVICES,
  tuningVariable,
  variablesFor,
} from "../../contracts/variables";
import { hostVolume, VOLUME_JOBS } from "../../contracts/volumes";
import type { AppService } from "../../contracts/services";
import { policyText } from "./policy-text";
import { SECRET_HISTORY } from "./secret-rights";

/** The fine-grained capabilities that the platform grants, of the many that Nomad has. */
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
  | "read-logs"
  | "read-fs"
  | "alloc-exec"
  | "alloc-lifecycle"
  | "force-periodic-job";
export type VariableCapability = "list" | "read" | "write" | "destroy";

/** A Nomad ACL policy; what no rule grants is denied. */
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

const READ: readonly NamespaceCapability[] = ["list-jobs", "read-job"];
/** A plan of Terraform refreshes jobs (read-job) and asks the scheduler what would happen (plan-job); it submits nothing. */
const PLAN: readonly NamespaceCapability[] = [...READ, "plan-job"];
/**
 * `purge-job`, because a job that is only stopped stays, and holds its namespace. No `submit-job`, which would also
 * revert and dispatch. No `scale-job`: a count changed by hand is drift that no plan shows.
 */
const DEPLOY: readonly NamespaceCapability[] = [...PLAN, "register-job", "deregister-job", "purge-job"];

const CATALOG_VARIABLES = [MARKET_VARIABLE, ...TUNED_SERVICES.map(tuningVariable)];
const BACKUP_VARIABLES = [BACKUP_STATUS_VARIABLE, STREAM_STATUS_VARIABLE];
/** Every entry below the ledger's folder. */
const LEDGER = `${CUTOVER_VARIABLES}/*`;

/** `cdktf deploy data-plane`, `app` and the job of `cutover`: jobs, their host volumes, the catalog's variables. */
export function deployerRules(namespace: string): NomadRules {
  return {
    namespace: {
      [namespace]: { capabilities: DEPLOY, variables: paths(CATALOG_VARIABLES, ["read", "write", "destroy"]) },
    },
    // Registering a job that mounts a volume asks for this, besides register-job.
    host_volume: volumes(),
  };
}

/**
 * Day two: the rights of a deployer, and drain, logs, exec, restart, deployments,
 * snapshots. Reads the ledger of a cutover; only the cutover operator writes it.
 * @param secrets variables that hold secrets. No `destroy`: a missing secret stops the jobs that read it
 */
export function operatorRules(namespace: string, secrets: readonly string[] = []): NomadRules {
  const deployer = deployerRules(namespace);
  return {
    ...deployer,
    namespace: {
      [namespace]: {
        capabilities: [
          ...DEPLOY,
          "revert-job",
          "evaluate-job",
          "fail-deployment",
          "pause-deployment",
          "promote-deployment",
          "read-logs",
          "read-fs",
          "alloc-exec",
          "alloc-lifecycle",
          "force-periodic-job",
        ],
        variables: {
          path: {
            ...paths(CATALOG_VARIABLES, ["read", "write", "destroy"]).path,
            ...paths([LEDGER, ...BACKUP_VARIABLES], ["read"]).path,
            ...paths(secrets, ["read", "write"]).path,
            ...paths(secrets.length > 0 ? [SECRET_HISTORY] : [], ["read", "write", "destroy"]).path,
          },
        },
      },
    },
    node: { policy: "write" },
    agent: { policy: "read" },
    operator: { policy: "read", capabilities: ["snapshot-save"] },
  };
}

/** For `cdktf diff` in pull requests, and for people who only look. Reads no logs or files, and writes nothing. */
export function readerRules(namespace: string): NomadRules {
  return {
    namespace: {
      [namespace]: {
        capabilities: PLAN,
        variables: paths([...CATALOG_VARIABLES, LEDGER, ...BACKUP_VARIABLES], ["read"]),
      },
    },
    node: { policy: "read" },
  };
}

/** The cutover's guardian sees jobs and allocations, and writes its verdicts to the ledger. It acts through Consul keys alone. */
export function guardianRules(namespace: string): NomadRules {
  return { namespace: { [namespace]: { capabilities: READ, variables: paths([LEDGER], ["read", "write"]) } } };
}

export interface MigrationRights {
  /** Nomad variables with the secrets that the migration reads. @default none */
  readonly secretVariables?: readonly string[];
  /** List the jobs of every namespace, to find a worker of the app that is not ours. @default false */
  readonly foreignJobs?: boolean;
}

/** For the operator of a cutover: preflight, smoke, the ledger. No `destroy`: ledger entries are never taken back. */
export function cutoverOperatorRules(
  namespace: string,
  { secretVariables: secrets = [], foreignJobs }: MigrationRights = {},
): NomadRules {
  return {
    namespace: {
      ...(foreignJobs && { "*": { capabilities: ["list-jobs"] } }),
      [namespace]: {
        capabilities: [...READ, "read-logs"],
        variables: {
          path: {
            ...paths([...CATALOG_VARIABLES, ...secrets], ["read"]).path,
            ...paths([LEDGER], ["read", "write"]).path,
          },
        },
      },
    },
    node: { policy: "read" },
  };
}

/**
 * The guardian's job adds to its own part of the ledger, and reads it back when a write was in doubt. No `destroy`. It watches the age of the newest backup.
 *
 * It brings back jobs that Nomad has given up (docs/decisions/0017-given-up.md). `revert-job` runs an earlier version again, which needs a tag
 * for a moment, and cannot register new content. Reverting a job that mounts a volume needs the right to that volume.
 * `alloc-lifecycle` stops one copy of a service when all run on one node. Nomad then places it on another.
 *
 * It also brings back a system job's failed allocation (docs/decisions/0011-system-jobs.md). `read-job` shows the job and its allocations.
 * `evaluate-job` makes the scheduler look at the job again, and changes no job. Nomad grants both for a whole namespace only.
 * A failed allocation does not say whether its node is still there, so the guardian reads nodes. It does nothing about a lost node.
 */
export function guardianJobRules(namespace: string): NomadRules {
  return {
    namespace: {
      [namespace]: {
        capabilities: ["read-job", "evaluate-job", "revert-job", "tag-job-version", "alloc-lifecycle"],
        variables: {
          path: {
            ...paths([`${GUARDIAN_LEDGER}/*`, INCIDENTS_VARIABLE], ["read", "write"]).path,
            ...paths(BACKUP_VARIABLES, ["read"]).path,
          },
        },
      },
    },
    host_volume: volumes(),
    node: { policy: "read" },
  };
}

/** The backup's job writes the outcome of its runs. It also takes the snapshot of Nomad's state that each backup holds. */
export function backupJobRules(namespace: string): NomadRules {
  return {
    namespace: { [namespace]: { variables: paths([BACKUP_STATUS_VARIABLE], ["read", "write"]) } },
    operator: { capabilities: ["snapshot-save"] },
  };
}

/**
 * The backup stream publishes its status, and forces a run of the backup job when it needs a base backup.
 * `list-jobs` shows whether one is running. Nomad grants both capabilities for a whole namespace only.
 */
export function backupStreamJobRules(namespace: string): NomadRules {
  return {
    namespace: {
      [namespace]: {
        capabilities: ["list-jobs", "force-periodic-job"],
        variables: paths([STREAM_STATUS_VARIABLE], ["read", "write"]),
      },
    },
  };
}

/** What the tasks of a service's job read besides their own `nomad/jobs/<job>`. */
export function variableReaderRules(namespace: string, service: AppService): NomadRules {
  return { namespace: { [namespace]: { variables: paths(variablesFor(service), ["read"]) } } };
}

function volumes(): NonNullable<NomadRules["host_volume"]> {
  return Object.fromEntries(VOLUME_JOBS.map((job) => [hostVolume(job), { capabilities: ["mount-readwrite"] }]));
}

const LABELLED: ReadonlySet<string> = new Set(["namespace", "host_volume", "path"]);

export function nomadPolicyText(rules: NomadRules): string {
  return policyText(rules, LABELLED);
}

function paths(
  of: readonly string[],
  capabilities: readonly VariableCapability[],
): { readonly path: Record<string, { readonly capabilities: readonly VariableCapability[] }> } {
  return { path: Object.fromEntries(of.map((path) => [path, { capabilities }])) };
}
