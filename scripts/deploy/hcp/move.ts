/**
 * Migrates local state files to HCP Terraform workspaces. Validates all of them before moving any, and is safe to
 * repeat.
 */
import { existsSync, readFileSync, renameSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { parseJson } from "../../command/json";
import { pluralize } from "../../command/format";
import { HcpError, type HcpClient } from "../../systems/hcp";
import { MOVED_STATE_SUFFIX, type UnmigratedLocalState } from "../../../constructs/state/former-states";
import { quoteIfNeeded } from "../../../contracts/shell";
import { UserError } from "../../command/errors";

const stateSchema = z.object({
  version: z.literal(4),
  serial: z.number(),
  lineage: z.string(),
  resources: z.array(z.unknown()),
  outputs: z.record(z.string(), z.unknown()).default({}),
});
type State = z.output<typeof stateSchema>;

interface StateMigrationOptions {
  readonly client: Pick<HcpClient, "workspace" | "state" | "lock" | "unlock" | "uploadState">;
  readonly workspacePrefix: string;
  readonly states: readonly UnmigratedLocalState[];
  /** The stacks whose workspaces an earlier run may have left locked. */
  readonly stacks: readonly string[];
  /** The command that creates a missing workspace, for error messages. */
  readonly init: string;
  readonly say: (line: string) => void;
}

interface StateMovePlan extends UnmigratedLocalState {
  readonly workspace: string;
  readonly id: string;
  readonly text: string;
  readonly state: State;
  /**
   * Message to print instead of uploading, if the workspace already has this state or a newer one; otherwise undefined.
   */
  readonly there: string | undefined;
}

/**
 * Uploads each state, verifies it by reading it back, releases the lock, and renames its file. Also releases the locks
 * that an earlier run left.
 * @throws Error before any upload if a state cannot be moved, or later if HCP Terraform rejects one; the states already
 * reported stay moved
 */
export async function migrateStatesToHcp({
  client,
  workspacePrefix,
  states,
  stacks,
  init,
  say,
}: StateMigrationOptions): Promise<void> {
  const plans = await Promise.all(
    states.map((former) =>
      planStateMove(former, `${workspacePrefix}-${former.stack}`, client, init).catch((error: unknown) =>
        error instanceof UserError ? error : Promise.reject(error),
      ),
    ),
  );
  const refused = plans.filter((one) => one instanceof UserError);
  if (refused.length > 0) throw new Error(`nothing was moved:\n${refused.map(({ message }) => message).join("\n")}`);
  for (const plan of plans as StateMovePlan[]) {
    const { stack, file, workspace, state, there } = plan;
    try {
      if (there === undefined) await uploadAndVerify(plan, client);
    } catch (error) {
      await releaseLock(workspace, client).catch((unlockError: Error) => {
        throw new Error(`${(error as Error).message}\n${unlockError.message}`, { cause: error });
      });
      throw error;
    }
    await releaseLock(workspace, client);
    renameSync(file, file + MOVED_STATE_SUFFIX);
    say(`${stack}: ${there ?? `${pluralize(state.resources.length, "resource")} moved to workspace ${workspace}`}`);
  }
  for (const stack of stacks) {
    const workspace = `${workspacePrefix}-${stack}`;
    if ((await client.workspace(workspace))?.lockHolder !== "gvfx") continue;
    await releaseLock(workspace, client);
    say(`${stack}: released the lock that an earlier run left on workspace ${workspace}`);
  }
}

async function uploadAndVerify(
  { stack, file, workspace, id, text, state }: StateMovePlan,
  client: StateMigrationOptions["client"],
): Promise<void> {
  const conflict = (reason: string): Error =>
    new Error(
      `${stack} was not moved: ${reason}\nFix: wait until the lock on workspace ${workspace} is released, or unlock it in HCP Terraform, and run this again`,
    );
  if (!(await client.lock(id)) && (await client.workspace(workspace))?.lockHolder === "other")
    throw conflict("a run or a user has locked its workspace");
  // A rejection may answer a retry whose first attempt succeeded, so the stored state decides.
  const rejection = await client.uploadState(id, text, state).catch((error: unknown) => {
    if (error instanceof HcpError) return error;
    throw error;
  });
  const now = readState(await client.state(id));
  if (now?.lineage === state.lineage && hasSameContent(now, state)) return;
  if (rejection) throw rejection.status === 409 ? conflict(rejection.message) : rejection;
  throw new Error(
    `workspace ${workspace} did not return the uploaded state; ${file} remains authoritative.\n` +
      `Fix: check the workspace's states in HCP Terraform, and run this again`,
  );
}

/**
 * Unlocks a workspace, unless its lock was taken for another reason, and checks the result.
 * @throws Error if the lock may remain
 */
async function releaseLock(workspace: string, client: StateMigrationOptions["client"]): Promise<void> {
  const findLocked = async (): Promise<string | undefined> => {
    const found = await client.workspace(workspace);
    return found?.lockHolder === "gvfx" || found?.lockHolder === "unknown" ? found.id : undefined;
  };
  try {
    const id = await findLocked();
    if (id === undefined) return;
    await client.unlock(id);
    if (await findLocked()) throw new Error("HCP Terraform refused to unlock it");
  } catch (error) {
    throw new Error(
      `workspace ${workspace} may still be locked, which blocks its runs: ${(error as Error).message}\n` +
        "Fix: run this again, or unlock the workspace in HCP Terraform",
      { cause: error },
    );
  }
}

async function planStateMove(
  former: UnmigratedLocalState,
  workspace: string,
  client: StateMigrationOptions["client"],
  init: string,
): Promise<StateMovePlan> {
  const { file } = former;
  const text = readFileSync(file, "utf8");
  const state = readState(text);
  if (!state)
    throw new UserError(
      `${file} is not a Terraform 1.x state file.\n  Fix: replace it with its .backup file, or remove it`,
    );
  const lock = join(dirname(file), `.${basename(file)}.lock.info`);
  if (existsSync(lock))
    throw new UserError(
      `${file} is locked: Terraform may be deploying with it.\n  Fix: wait for it to finish; if Terraform is not running, rm ${lock}`,
    );
  const id = (await client.workspace(workspace))?.id;
  if (id === undefined) throw new UserError(`there is no workspace ${workspace}.\n  Fix: ${init}`);
  const current = await client.state(id);
  return {
    ...former,
    workspace,
    id,
    text,
    state,
    there: current === undefined ? undefined : compareStates(state, readState(current), file, workspace, init),
  };
}

/**
 * Compares a local state with the workspace's.
 * @returns a message if no upload is needed, or undefined if the workspace has an older serial of the same lineage
 * @throws UserError if the two states conflict
 */
function compareStates(
  state: State,
  current: State | undefined,
  file: string,
  workspace: string,
  init: string,
): string | undefined {
  // Compare content before lineage, because Terraform's own state migration gives the same content a new lineage.
  if (current && hasSameContent(state, current)) return `workspace ${workspace} already has this state`;
  if (current?.lineage !== state.lineage || current.serial === state.serial)
    throw new UserError(
      `workspace ${workspace} holds a different state from ${file}, so neither was overwritten.\n` +
        `  Fix: if the workspace's state is correct, mv ${quoteIfNeeded(file)} ${quoteIfNeeded(file)}${MOVED_STATE_SUFFIX}; ` +
        `if the file is correct, delete the workspace in HCP Terraform, recreate it (${init}), and run this again`,
    );
  return current.serial > state.serial
    ? `workspace ${workspace} already has a newer state (serial ${current.serial}, the file's is ${state.serial})`
    : undefined;
}

function readState(text: string | undefined): State | undefined {
  return stateSchema.safeParse(text === undefined ? undefined : parseJson(text)).data;
}

const hasSameContent = (one: State, other: State): boolean =>
  isDeepStrictEqual([one.resources, one.outputs], [other.resources, other.outputs]);
