/** The dependencies of a restore's operations, and the runner of their scripts on the target node. */
import type { ImageLock } from "../../../../contracts/images";
import type { Environment } from "../../../../environments/schema";
import { runScript, type RunScriptOptions, type SshTarget } from "../../../systems/ssh";
import type { RestoreJobClient } from "../swap/jobs";
import type { ResticRepository } from "./repository";
import { prefixScriptWithLockCheck, type RestoreRun } from "./owner";
import type { RestorePlan } from "../types";

/** The repository and credentials needed to restore files and objects. */
interface RepositoryAndObjectStoreCredentials {
  readonly repository: ResticRepository;
  /** MinIO's root credentials. */
  readonly objectstore: { readonly rootUser: string; readonly rootPassword: string };
}

export interface SshDependencies {
  readonly env: Environment;
  readonly images: ImageLock;
  /** The Postgres image that matches the backup. @default the one in `images` */
  readonly postgresImage?: string;
  readonly plan: RestorePlan;
  /** The restore run that holds the target node's lock. */
  readonly run: RestoreRun;
  readonly machine: (node: string) => SshTarget;
  /** The backup repository and credentials. Undefined if an earlier restore already fetched and verified the data. */
  readonly sources: RepositoryAndObjectStoreCredentials | undefined;
  /** Nomad job client. Only an in-place restore needs it. */
  readonly jobs: RestoreJobClient | undefined;
  /** Environment variables for the ssh process. */
  readonly variables: RunScriptOptions["variables"];
  readonly signal: AbortSignal;
  /** Returns the current time. @default the system clock */
  readonly now?: () => Date;
}

type TargetScriptRunner = (text: string, options?: RunScriptOptions) => Promise<string[]>;

/** Returns a function that runs a script on the target node, provided that this run still holds the node's lock. */
export function createTargetNodeScriptRunner({
  machine,
  plan,
  run,
  variables,
  signal,
}: SshDependencies): TargetScriptRunner {
  return (text, options) =>
    runScript(machine(plan.request.target), prefixScriptWithLockCheck(run, text), { variables, signal, ...options });
}

export function requireRestoreCredentials(
  sources: RepositoryAndObjectStoreCredentials | undefined,
): RepositoryAndObjectStoreCredentials {
  if (!sources)
    throw new Error(
      "this step needs a backup repository, but the restore was planned without one; run the restore again",
    );
  return sources;
}
