import type { CommandContext } from "../../systems/command-context";
import type { RestoreClients } from "./restore-access";

/** Context passed to every backup and restore action. */
export interface RestoreCommandContext extends CommandContext {
  readonly access: RestoreClients;
  /** Records that the command has begun to change things, so that an interrupt is not reported as harmless. */
  readonly markChanged: () => void;
  /**
   * Whether to continue even if Consul cannot be queried to check that no other gvfx command is changing the cluster.
   */
  readonly yes?: boolean;
  /** Command prefix that runs the CLI in this environment, for messages. */
  readonly gvfx: string;
  /** Folder for the reports of this environment's restores. */
  readonly reports: string;
}
