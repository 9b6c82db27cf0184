/** Connects to an environment's claims (cluster-wide locks in Consul), and runs commands while holding one. */
import { hostname, userInfo } from "node:os";
import { Option } from "commander";
import { kvPaths } from "../../contracts/kv";
import { Duration } from "../../contracts/units";
import type { CommandContext } from "../systems/command-context";
import { UserError } from "../command/errors";
import { gvfxInvocation } from "../command/invocation";
import { confirm, findPrompt, type Ask } from "../command/confirm";
import { ConsulCluster } from "../systems/consul/cluster";
import type { Connection } from "../systems/connection";
import { ProcedureClaimClient, type HeldClaim, type ClaimKind } from "./claims";
import { withLocks, type NonReleasableProcedureClaim, type WithLocksCallbackContext } from "./lock-lifetime";

/** Returns the new Consul token for a command that revokes its own token while it runs. */
type ReplacementTokenSource = () => string | undefined;
/** Timeout of a Consul request for a lock (claim). Leaves time to retry before the lock expires if the leader dies. */
const CLAIM_RESPONSE_TIMEOUT = Duration.seconds(5);

/**
 * Returns a client for the environment's claims (locks in Consul).
 * @throws MissingCredential
 */
export function connectToProcedureClaimStore(
  connection: Connection,
  say?: (line: string) => void,
  newToken?: ReplacementTokenSource,
): ProcedureClaimClient {
  const { env } = connection;
  const { addresses, token, transport } = connection.consul();
  return new ProcedureClaimClient({
    kv: new ConsulCluster(addresses, () => newToken?.() ?? token, {
      responseTimeout: CLAIM_RESPONSE_TIMEOUT,
      ...transport,
    }),
    key: kvPaths(env.nomad.namespace).claims,
    by: `${userInfo().username}@${hostname()}`,
    gvfx: gvfxInvocation(env.name),
    say,
  });
}

export interface ClaimAcquisitionContext extends Pick<CommandContext, "connection" | "logError" | "signal"> {
  /**
   * Continue without a lock if Consul cannot be read. If Consul shows a conflicting lock, the command is still refused.
   * @default false
   */
  readonly yes?: boolean;
  /**
   * Prompts the operator for confirmation. Set it to undefined if no operator can respond.
   * @default the terminal, if there is one
   */
  readonly ask?: Ask;
  /** Whether the output is JSON, which no question may interrupt. @default false */
  readonly json?: boolean;
}

export function createContinueWithoutClaimOption(): Option {
  return new Option("-y, --yes", "continue even if the claims cannot be read").default(false);
}

/**
 * Takes a claim (a lock in Consul) for a command that must also work while Consul is down.
 * @returns undefined if the claims cannot be read and the operator chose to continue
 * @throws UserError if another claim conflicts, or the operator did not confirm
 */
export function takeClaimOrAskToContinueWithout(
  task: ClaimAcquisitionContext,
  kind: ClaimKind,
  id?: string,
  locked?: boolean,
): Promise<HeldClaim | undefined> {
  return takeOrConfirm(task, () => connectToProcedureClaimStore(task.connection, task.logError).take(kind, id, locked));
}

/** Takes the Consul lock (claim) for deploying `stacks`. Otherwise like {@link takeClaimOrAskToContinueWithout}. */
export function acquireDeployClaim(
  task: ClaimAcquisitionContext,
  stacks: readonly string[],
  newToken?: ReplacementTokenSource,
): Promise<HeldClaim | undefined> {
  return takeOrConfirm(task, () =>
    connectToProcedureClaimStore(task.connection, task.logError, newToken).takeForDeploy(stacks),
  );
}

/** Runs `work` while holding a non-resumable Consul lock (claim). Losing the lock aborts `work`'s signal. */
export async function withClaim<T>(
  task: ClaimAcquisitionContext,
  kind: ClaimKind,
  work: (signal: AbortSignal, claim: NonReleasableProcedureClaim | undefined) => Promise<T>,
): Promise<T> {
  const locks = { claim: () => takeClaimOrAskToContinueWithout(task, kind), stopOnLostClaim: true };
  const run = async ({ signal, claim }: WithLocksCallbackContext): Promise<T> => {
    const result = await work(signal, claim);
    // Log the loss of the Consul lock here, because the aborted work reports only an interrupt or a partial result.
    if (claim?.lost.aborted) task.logError((claim.lost.reason as Error).message);
    return result;
  };
  return withLocks(locks, run, task.signal);
}

const WITHOUT_CLAIM = {
  question: "Continue without a claim?",
  refusal:
    "stopped, because Consul cannot confirm that no data move, cutover, restore or deploy is running. " +
    "Two such procedures at once can start two workers or lose data",
  advice: "restore access to Consul; or make sure that no other procedure is in progress, and",
  flag: "--yes",
};

async function takeOrConfirm(
  task: ClaimAcquisitionContext,
  take: () => Promise<HeldClaim>,
): Promise<HeldClaim | undefined> {
  try {
    const held = await take();
    // A failed release must not hide the result of the work.
    const warn = (error: unknown): void =>
      task.logError(
        `this command's claim (a cluster-wide lock in Consul) could not be released (${firstLine(error)}).\nFix: check it with ${gvfxInvocation(task.connection.env.name)} status`,
      );
    return { ...held, release: () => held.release().catch(warn), abandon: () => held.abandon().catch(warn) };
  } catch (error) {
    if (error instanceof UserError) throw error;
    task.logError(
      `the claims cannot be read or written (${firstLine(error)}). A data move, cutover, restore or deploy may be in progress`,
    );
    const consent = { ask: findPrompt(task, task.json), accepted: task.yes };
    if (await confirm(consent, WITHOUT_CLAIM)) return undefined;
    throw new UserError(`${WITHOUT_CLAIM.refusal}.\nFix: ${WITHOUT_CLAIM.advice} add ${WITHOUT_CLAIM.flag}`);
  }
}

const firstLine = (error: unknown): string => (error as Error).message.split("\n")[0];
