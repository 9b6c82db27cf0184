/** The dependencies of a restore's operations, and the runner of their scripts on the target node. */
import type { ImageLock } from "../../../../contracts/images";
import type { Environment } from "../../../../environments/schema";
import { runScript, type RunScriptOptions, type SshTarget } from "../../../systems/ssh";
import type { DataJobControl } from "../swap/jobs";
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
  /** The run that holds the target node's lock. */
  readonly run: RestoreRun;
  readonly machine: (node: string) => SshTarget;
  /** Undefined if the plan fetches nothing, because an already verified restore needs no repository. */
  readonly sources: RepositoryAndObjectStoreCredentials | undefined;
  /** Nomad job client. Only an in-place restore needs it. */
  readonly jobs: DataJobControl | undefined;
  /** Environment variables for the ssh process. */
  readonly variables: RunScriptOptions["variables"];
  readonly signal: AbortSignal;
  /** Returns the current time. @default the system clock */
  readonly now?: () => Date;
}

type TargetScriptRunner = (text: string, options?: RunScriptOptions) => Promise<string[]>;

/** Returns a function that runs a script on the target node, provided that this run still holds the node's lock. */
export function createTargetScriptRunner({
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
  if (!sources) throw new Error("this plan restores nothing from a repository, so none was opened; plan it again");
  return sources;
}
