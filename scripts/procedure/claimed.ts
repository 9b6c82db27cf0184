/** The claims of an environment, and what is done under one. */
import { hostname, userInfo } from "node:os";
import { Option } from "commander";
import { kvPaths } from "../../contracts/kv";
import { Refusal, type Task } from "../command/frame";
import { gvfxFor } from "../command/invocation";
import { askAtTerminal } from "../command/terminal";
import { cutoverClaim } from "../migration/cutover/half-done";
import { ConsulKv } from "../systems/consul/kv";
import type { Door } from "../systems/door";
import { Claims, type ClaimsOptions, type Held, type Kind } from "./claims";

/** @throws Missing, or Error when a lab is not up */
export function claimsOf(door: Door, say?: (line: string) => void): Claims {
  return new Claims({ ...optionsOf(door), say, unwritten: () => cutoverClaim(door, say) });
}

/** Without the cutover's ledger, which needs Nomad and can only add a resting claim. */
export function storedClaimsOf(door: Door, say?: (line: string) => void): Claims {
  return new Claims({ ...optionsOf(door), say });
}

function optionsOf(door: Door): ClaimsOptions {
  const { env } = door;
  const { addresses, token, transport } = door.consul();
  return {
    kv: new ConsulKv(addresses, token, transport),
    key: kvPaths(env.nomad.namespace).claims,
    by: `${userInfo().username}@${hostname()}`,
    gvfx: gvfxFor(env.name),
  };
}

export interface ClaimTask extends Pick<Task, "door" | "complain" | "signal"> {
  /** Continue without a claim if the claims cannot be read. Never overrides a claim that was read. @default false */
  readonly yes?: boolean;
  /** Undefined where no operator can answer. @default the terminal, if there is one */
  readonly ask?: (question: string) => Promise<string>;
}

export function yesOption(): Option {
  return new Option("-y, --yes", "continue even if the claims cannot be read").default(false);
}

/**
 * Takes a claim for a command that must also work while Consul is down.
 * @returns undefined if the claims cannot be read and the operator chose to continue
 * @throws Refusal if another claim conflicts, or the operator did not confirm
 */
export function claimIfSeen(task: ClaimTask, kind: Kind, id?: string, locked?: boolean): Promise<Held | undefined> {
  return takeOrConfirm(task, () => claimsOf(task.door, task.complain).take(kind, id, locked));
}

/** Like {@link claimIfSeen}, for a command that applies `stacks`. */
export function claimForDeploy(task: ClaimTask, stacks: readonly string[]): Promise<Held | undefined> {
  return takeOrConfirm(task, () => storedClaimsOf(task.door, task.complain).takeForDeploy(stacks));
}

/** Runs `work` under a claim that ends with the process. Its signal is also aborted when the claim is lost. */
export async function claimed<T>(
  task: ClaimTask,
  kind: Kind,
  work: (signal: AbortSignal, held: Held | undefined) => Promise<T>,
): Promise<T> {
  const held = await claimIfSeen(task, kind);
  try {
    return await work(held ? AbortSignal.any([task.signal, held.lost]) : task.signal, held);
  } finally {
    await held?.release();
  }
}

async function takeOrConfirm(task: ClaimTask, take: () => Promise<Held>): Promise<Held | undefined> {
  try {
    const held = await take();
    // A failed release must not hide the result of the work.
    const warn = (error: unknown): void =>
      task.complain(
        `the claim could not be released (${firstLine(error)}).\nFix: check it with ${gvfxFor(task.door.env.name)} status`,
      );
    return { ...held, release: () => held.release().catch(warn), abandon: () => held.abandon().catch(warn) };
  } catch (error) {
    if (error instanceof Refusal) throw error;
    task.complain(
      `the claims cannot be read or written (${firstLine(error)}). A data move, cutover, restore or deploy may be in progress`,
    );
    if (task.yes || (await confirm(task))) return undefined;
    throw new Refusal(
      "stopped, because two procedures at once can start two workers or lose data.\n" +
        "Fix: restore access to Consul; or make sure that no other procedure is in progress, and add --yes",
    );
  }
}

async function confirm(task: ClaimTask): Promise<boolean> {
  const ask = "ask" in task ? task.ask : process.stdin.isTTY && process.stdout.isTTY ? askAtTerminal : undefined;
  return /^y(es)?$/i.test((await ask?.("Continue without a claim? [y/N] "))?.trim() ?? "");
}

const firstLine = (error: unknown): string => (error as Error).message.split("\n")[0];
