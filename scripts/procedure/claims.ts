/**
 * Claims are cluster-wide locks for commands that change the worker, the data or the traffic routing. They are stored
 * in one Consul key, so a conflicting command is refused on every machine. Half-done work keeps its claim after its
 * process exits; all other claims end with their process.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Duration } from "../../contracts/units";
import { UserError } from "../command/errors";
import { CLAIM_RULES, type ClaimKind } from "./claim-rules";
import { parseClaims, updateClaims, type ProcedureClaim, type ClaimStore } from "./claim-store";
import { CLAIM_HEARTBEAT_TIMEOUT, startClaimHeartbeat, type HeldClaim } from "./held-claim";
import { isOwnStack } from "../../environments/sandbox";

export type { ProcedureClaim as Claim, ClaimKind, HeldClaim };

export interface ProcedureClaimStatus extends ProcedureClaim {
  /**
   * "running" while the process that holds the claim (a lock in Consul) is alive. After the process exits, a claim for
   * resumable work is "half-done" and blocks other commands; any other claim is "stale".
   */
  readonly state: "running" | "half-done" | "stale";
  /** Command that resumes the work, if it is resumable. `revert` undoes the work instead. */
  readonly resume?: string;
  readonly revert?: string;
}

const POLL_INTERVAL = Duration.seconds(1);

export interface ProcedureClaimClientOptions extends ClaimStore {
  /** User and host to record in new claims, for example "anna@laptop". */
  readonly by: string;
  /** The gvfx invocation to use in messages, for example "GVFX_ENV=staging npm run gvfx --". */
  readonly gvfx: string;
  readonly say?: (line: string) => void;
  readonly clock?: { now(): Date; wait(ms: number): Promise<void> };
}

export class ProcedureClaimClient {
  private readonly clock: NonNullable<ProcedureClaimClientOptions["clock"]>;

  constructor(private readonly options: ProcedureClaimClientOptions) {
    this.clock = options.clock ?? {
      now: () => new Date(),
      wait: (ms) => sleep(ms),
    };
  }

  async all(): Promise<readonly ProcedureClaim[]> {
    const { kv, key } = this.options;
    return parseClaims((await kv.read(key))?.value);
  }

  /**
   * Returns every claim (lock) with its state, without changing any. Detects a running holder by waiting up to 13 s for
   * its heartbeat, because timestamps from other machines' clocks are unreliable.
   */
  async inspect(): Promise<readonly ProcedureClaimStatus[]> {
    const { gvfx } = this.options;
    const isRunning = this.watchHeartbeats();
    for (;;) {
      const claims = await this.all();
      const running = claims.map(isRunning);
      if (!running.includes(undefined))
        return claims.map((claim, at) => {
          const { resume, revert } = CLAIM_RULES[claim.kind];
          const state = running[at] ? "running" : resume ? "half-done" : "stale";
          return {
            ...claim,
            state,
            resume: resume && resumeCommand(claim, gvfx),
            revert: revert && `${gvfx} ${revert}`,
          };
        });
      await this.clock.wait(POLL_INTERVAL.milliseconds);
    }
  }

  /**
   * Acquires a claim (a cluster-wide lock in Consul).
   * @param id identifies resumable work: a command with the same id takes over its claim
   * @param locked whether the caller holds a lock that proves that no other process runs this work.
   * @default true
   * @throws UserError that names the conflicting claim, its holder, and how to resolve it
   */
  take(kind: ClaimKind, id: string = randomUUID(), locked = true): Promise<HeldClaim> {
    return this.acquire(kind, id, locked, []);
  }

  /**
   * Acquires the claim (a cluster-wide lock in Consul) for deploying `stacks`.
   * @throws UserError if another command holds a conflicting claim
   */
  takeForDeploy(stacks: readonly string[]): Promise<HeldClaim> {
    return this.acquire("deploy", randomUUID(), true, stacks);
  }

  /**
   * Returns a function that detects, from repeated reads of a lock's heartbeat counter, whether its holder is running.
   * That function returns undefined until it can decide.
   */
  private watchHeartbeats(): (claim: ProcedureClaim) => boolean | undefined {
    const watched = new Map<string, { readonly beat: number; readonly from: number }>();
    return ({ run, beat }) => {
      if (beat === null) return false;
      const now = this.clock.now().getTime();
      const first = watched.get(run) ?? { beat, from: now };
      watched.set(run, first);
      if (first.beat !== beat) return true;
      return now - first.from >= CLAIM_HEARTBEAT_TIMEOUT.milliseconds ? false : undefined;
    };
  }

  private async acquire(kind: ClaimKind, id: string, locked: boolean, stacks: readonly string[]): Promise<HeldClaim> {
    const { by, say } = this.options;
    const isRunning = this.watchHeartbeats();
    const own = { kind, id, by, run: randomUUID(), beat: 0 };
    let notified = false;
    for (;;) {
      const all = await this.all();
      const found = all.filter((claim) => claim.id !== id);
      const undecided: ProcedureClaim[] = [];
      const silent = new Map<string, number | null>();
      for (const claim of locked ? [] : all.filter((one) => one.id === id)) {
        const running = isRunning(claim);
        if (running) throw new UserError(`${formatClaim(claim)} is running. Nothing was done; wait for it`);
        if (running === undefined) undecided.push(claim);
      }
      for (const claim of found) {
        const { allows = [], allowsSuspended = [] } = CLAIM_RULES[kind];
        if (doesRestoreClaimBlockDeploy(claim, stacks)) throw this.refusal(claim);
        if (allows.includes(claim.kind)) continue;
        const resumable = CLAIM_RULES[claim.kind].resume !== undefined;
        if (resumable && !allowsSuspended.includes(claim.kind)) throw this.refusal(claim);
        const running = isRunning(claim);
        if (running && resumable)
          throw new UserError(
            `${formatClaim(claim)} is running, and ${CLAIM_RULES[kind].label} would conflict with it.\nFix: wait for it; or interrupt it, repeat this command, and then resume the interrupted procedure`,
          );
        if (running) throw this.refusal(claim);
        if (running === undefined) undecided.push(claim);
        else silent.set(claim.run, claim.beat);
      }
      if (undecided.length === 0) {
        let previous: ProcedureClaim | undefined;
        const taken = await updateClaims(this.options, (claims) => {
          // Start over if another client has added or renewed a claim (lock) since the check for conflicts.
          if (claims.some((claim) => claim.id !== id && !found.some(({ run }) => run === claim.run))) return undefined;
          if (claims.some(({ run, beat }) => silent.has(run) && beat !== null && beat !== silent.get(run)))
            return undefined;
          previous = claims.find((claim) => claim.id === id && claim.run !== own.run) ?? previous;
          const since = claims.find((claim) => claim.id === id)?.since ?? this.clock.now().toISOString();
          const others = claims.filter((claim) => claim.id !== id);
          return [...others.flatMap((claim) => (silent.has(claim.run) ? revoke(claim) : [claim])), { ...own, since }];
        });
        if (taken)
          return startClaimHeartbeat(
            this.options,
            this.clock,
            own.run,
            CLAIM_RULES[kind].resume !== undefined,
            previous,
          );
        continue;
      }
      if (!notified) say?.(`${formatClaim(undecided[0])} was found: checking whether it is still running`);
      notified = true;
      await this.clock.wait(POLL_INTERVAL.milliseconds);
    }
  }

  /** Removes a claim (lock) on behalf of its former holder, once the work has been completed in another way. */
  async end(id: string): Promise<void> {
    await updateClaims(this.options, (claims) => claims.filter((claim) => claim.id !== id));
  }

  refusal(claim: ProcedureClaim): UserError {
    const { gvfx, key } = this.options;
    const { resume, revert } = CLAIM_RULES[claim.kind];
    if (resume === undefined)
      return new UserError(
        `${formatClaim(claim)} is in progress, and running both could start two workers or lose data. Nothing was done; wait for it`,
      );
    const there = claim.kind === "data-move" ? " there" : "";
    return new UserError(
      [
        `${formatClaim(claim)} is unfinished, and running both could start two workers or lose data. Nothing was done.`,
        `  resume it${there}: ${resumeCommand(claim, gvfx)}`,
        ...(revert ? [`  or revert it${there}: ${gvfx} ${revert}`] : []),
        ...(claim.kind === "data-move"
          ? [
              `  If that machine is lost: first check which Convex the legacy processes write to (CONVEX_URL in their env files), then remove the lock: consul kv delete ${key}`,
            ]
          : []),
      ].join("\n"),
    );
  }
}

/** Revokes an unresponsive process's claim (lock): suspends it if its work is resumable, otherwise removes it. */
function revoke(claim: ProcedureClaim): ProcedureClaim[] {
  return CLAIM_RULES[claim.kind].resume ? [{ ...claim, beat: null, downtime: undefined }] : [];
}

/**
 * Returns whether a restore's claim (lock) blocks deploying `stacks`. During a restore, the data-plane and app stacks
 * would start jobs on half-restored volumes, or resume trading on unreconciled data. A stack of main.ts may
 * have jobs that use the data too, so it waits as long as app.
 */
export function doesRestoreClaimBlockDeploy(
  { kind, deployable = [] }: ProcedureClaim,
  stacks: readonly string[],
): boolean {
  const affected = stacks.map((stack) => (isOwnStack(stack) ? "app" : stack));
  return (
    kind === "restore" && affected.some((stack) => ["data-plane", "app"].includes(stack) && !deployable.includes(stack))
  );
}

/**
 * Describes each claim of resumable work, with the command that resumes it.
 * @param except ids of claims to omit
 */
export function describeUnfinishedClaims(
  claims: readonly ProcedureClaim[],
  gvfx: string,
  except: readonly string[] = [],
): string[] {
  return claims
    .filter(({ id, kind }) => CLAIM_RULES[kind].resume !== undefined && !except.includes(id))
    .map((claim) => `${formatClaim(claim)} is unfinished; resume it: ${resumeCommand(claim, gvfx)}`);
}

function resumeCommand({ kind, deployable }: ProcedureClaim, gvfx: string): string {
  // After a restore to another node, the jobs registered in Nomad still name the lost node, so data-plane must be
  // deployed first.
  const deploy = deployable?.includes("data-plane") ? `${gvfx} deploy data-plane --alone, then ` : "";
  return `${deploy}${gvfx} ${CLAIM_RULES[kind].resume}`;
}

export function formatClaim({ kind, by, since }: ProcedureClaim): string {
  return `${CLAIM_RULES[kind].label} of ${by}, since ${since.slice(0, 16).replace("T", " ")} UTC,`;
}
