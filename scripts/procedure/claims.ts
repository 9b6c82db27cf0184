/**
 * Claims on changing who writes: the worker, the data, or where users go. A command that does so has a claim in one key of
 * Consul, which every machine sees; a command that conflicts with it is refused. Work that is half done keeps its claim when
 * its process ends; all other claims end with their process.
 */
import { randomUUID } from "node:crypto";
import { z } from "zod";
import { Duration } from "../../contracts/units";
import { UserError } from "../command/errors";
import { parseJson } from "../command/json";
import type { ConsulKv } from "../systems/consul/kv";

interface Procedure {
  readonly what: string;
  /** Commands that continue half-done work, or take it back. Without `goOn` the work ends with its process. */
  readonly goOn?: string;
  readonly giveUp?: string;
  /** Work that may be under way at the same time: always, or only while it rests. */
  readonly beside?: readonly ClaimKind[];
  readonly besideResting?: readonly ClaimKind[];
}
export type ClaimKind =
  | "data-move"
  | "restore"
  | "cutover"
  | "roll-back"
  | "give-nomad"
  | "give-legacy"
  | "import"
  | "backfill"
  | "restart"
  | "deploy"
  | "drill";

const PROCEDURES: Readonly<Record<ClaimKind, Procedure>> = {
  "data-move": { what: "a data move", goOn: "data move --resume", giveUp: "data move undo" },
  // A data plane that is lost in the midst of a cutover must come back first.
  restore: {
    what: "a restore in place",
    goOn: "data restore --start",
    giveUp: "data restore --undo",
    besideResting: ["cutover", "roll-back"],
  },
  cutover: { what: "a cutover", goOn: "cutover run", giveUp: "cutover roll-back" },
  // The two ways back to legacy must not wait for a deploy that hangs.
  "roll-back": { what: "a cutover's roll-back", goOn: "cutover roll-back", beside: ["deploy"] },
  "give-nomad": { what: "a hand-over of the worker to Nomad" },
  // Before a data move can be taken back, legacy must own the worker.
  "give-legacy": { what: "a hand-over of the worker to legacy", beside: ["data-move", "deploy"] },
  import: { what: "an import into a running Convex" },
  // The two below mend what a gate of a cutover found.
  backfill: { what: "a backfill", beside: ["cutover", "deploy"] },
  restart: { what: "a restart of jobs with new secrets", besideResting: ["data-move", "cutover", "roll-back"] },
  // A deploy may be what fixes a stuck procedure. See `blocksDeploy` for the limit beside a restore.
  deploy: { what: "a deploy", beside: ["backfill"], besideResting: ["data-move", "restore", "cutover", "roll-back"] },
  drill: { what: "a drill" },
};

const claimSchema = z.object({
  kind: z.enum(Object.keys(PROCEDURES) as [ClaimKind, ...ClaimKind[]]),
  /** A command that continues the work has the same id. */
  id: z.string(),
  /** "anna@laptop". */
  by: z.string(),
  /** ISO time. */
  since: z.string(),
  /** Id of the process that is at work. */
  run: z.string(),
  /** Changes every few seconds while the process is at work; null: the work rests. */
  beat: z.number().nullable(),
  /** A planned stop. The guardian neither pages for it nor revives jobs until that ISO time, as long as `beat` changes. */
  downtime: z.object({ step: z.string(), until: z.string() }).optional(),
  /** Stacks that a resting restore allows to be deployed, because its volumes are consistent. */
  deployable: z.array(z.string()).readonly().optional(),
});
export type Claim = z.infer<typeof claimSchema>;

export interface ClaimStatus extends Claim {
  /** Without a process, resumable work is "half-done" and blocks others; any other claim is "stale". */
  readonly state: "running" | "half-done" | "stale";
  /** Commands that end resumable work. */
  readonly resume?: string;
  readonly revert?: string;
}

const BEAT_EVERY = Duration.seconds(4);
/** Three beats, and a slow answer. */
const RESTS_AFTER = Duration.seconds(13);
const LOOK_EVERY = Duration.seconds(1);
const MOST_FAILURES = 2;

export interface ClaimsOptions {
  readonly kv: Pick<ConsulKv, "read" | "write" | "remove">;
  readonly key: string;
  /** "anna@laptop". */
  readonly by: string;
  /** As commands are typed: "GVFX_ENV=lab npm run gvfx --". */
  readonly gvfx: string;
  /** Half-done work of a version that wrote no claim for it. */
  readonly unwritten?: () => Promise<Claim | undefined>;
  readonly say?: (line: string) => void;
  readonly clock?: { now(): Date; wait(ms: number): Promise<void> };
}

/** A claim that this process has. */
export interface HeldClaim {
  /** Aborted when the claim is lost: it was removed, or another client could have taken it while Consul did not answer. */
  readonly lost: AbortSignal;
  /** The work is done, or was never begun. */
  release(): Promise<void>;
  /** This process changed nothing: puts back, resting, the claim that it took over; releases if there was none. */
  abandon(): Promise<void>;
  /** The work is half done, and its process ends. */
  suspend(options?: Pick<Claim, "deployable">): Promise<void>;
  /**
   * Declares that `step` stops the worker or the data plane on purpose. Replaces an earlier downtime; `rest` clears it.
   * Like `endDowntime`, it does not fail while Consul is unreachable: every beat repeats the write.
   */
  beginDowntime(step: string, atMost: Duration): Promise<void>;
  endDowntime(): Promise<void>;
}

export class Claims {
  private readonly clock: NonNullable<ClaimsOptions["clock"]>;

  constructor(private readonly options: ClaimsOptions) {
    this.clock = options.clock ?? {
      now: () => new Date(),
      wait: (ms) => new Promise((done) => void setTimeout(done, ms)),
    };
  }

  async all(): Promise<readonly Claim[]> {
    const { kv, key, unwritten } = this.options;
    const written = claimsIn((await kv.read(key))?.value);
    const other = await unwritten?.();
    return other && !written.some(({ id }) => id === other.id) ? [...written, other] : written;
  }

  /** Every claim with its state. Read-only; waits up to 13 s for a beat, so it does not depend on other machines' clocks. */
  async inspect(): Promise<readonly ClaimStatus[]> {
    const { gvfx } = this.options;
    const isAtWork = this.watchBeats();
    for (;;) {
      const claims = await this.all();
      const running = claims.map(isAtWork);
      if (!running.includes(undefined))
        return claims.map((claim, at) => {
          const { goOn, giveUp } = PROCEDURES[claim.kind];
          const state = running[at] ? "running" : goOn ? "half-done" : "stale";
          return { ...claim, state, resume: goOn && resumeCommand(claim, gvfx), revert: giveUp && `${gvfx} ${giveUp}` };
        });
      await this.clock.wait(LOOK_EVERY.milliseconds);
    }
  }

  /**
   * @param id of work that can be continued: a command with the same id takes it over
   * @param locked whether the work's own lock shows that no other process is at it. @default true
   * @throws UserError that says what is in the way, whose it is, and what ends it
   */
  take(kind: ClaimKind, id: string = randomUUID(), locked = true): Promise<HeldClaim> {
    return this.acquire(kind, id, locked, []);
  }

  /** @throws UserError like `take` */
  takeForDeploy(stacks: readonly string[]): Promise<HeldClaim> {
    return this.acquire("deploy", randomUUID(), true, stacks);
  }

  /** @returns a function that tells from repeated reads whether a claim's process runs; undefined: not known yet */
  private watchBeats(): (claim: Claim) => boolean | undefined {
    const watched = new Map<string, { readonly beat: number; readonly from: number }>();
    return ({ run, beat }) => {
      if (beat === null) return false;
      const now = this.clock.now().getTime();
      const first = watched.get(run) ?? { beat, from: now };
      watched.set(run, first);
      if (first.beat !== beat) return true;
      return now - first.from >= RESTS_AFTER.milliseconds ? false : undefined;
    };
  }

  private async acquire(kind: ClaimKind, id: string, locked: boolean, stacks: readonly string[]): Promise<HeldClaim> {
    const { by, say } = this.options;
    const isAtWork = this.watchBeats();
    const own = { kind, id, by, run: randomUUID(), beat: 0 };
    let told = false;
    for (;;) {
      const all = await this.all();
      const found = all.filter((claim) => claim.id !== id);
      const unsure: Claim[] = [];
      const dead = new Set<string>();
      for (const claim of locked ? [] : all.filter((one) => one.id === id)) {
        const atWork = isAtWork(claim);
        if (atWork) throw new UserError(`${formatClaim(claim)} is at work. Nothing was done; wait for it`);
        if (atWork === undefined) unsure.push(claim);
      }
      for (const claim of found) {
        const { beside = [], besideResting = [] } = PROCEDURES[kind];
        if (blocksDeploy(claim, stacks)) throw this.refusal(claim);
        if (beside.includes(claim.kind)) continue;
        const lasts = PROCEDURES[claim.kind].goOn !== undefined;
        if (lasts && !besideResting.includes(claim.kind)) throw this.refusal(claim);
        const atWork = isAtWork(claim);
        if (atWork && lasts)
          throw new UserError(
            `${formatClaim(claim)} is running, and ${PROCEDURES[kind].what} would disturb it.\nFix: wait for it; or interrupt it, repeat this command, and resume it`,
          );
        if (atWork) throw this.refusal(claim);
        if (atWork === undefined) unsure.push(claim);
        else if (!lasts) dead.add(claim.run);
      }
      if (unsure.length === 0) {
        let previous: Claim | undefined;
        const taken = await this.change((claims) => {
          // Another client wrote between the two looks.
          if (claims.some((claim) => claim.id !== id && !found.some(({ run }) => run === claim.run))) return undefined;
          previous = claims.find((claim) => claim.id === id && claim.run !== own.run) ?? previous;
          const since = claims.find((claim) => claim.id === id)?.since ?? this.clock.now().toISOString();
          return [...claims.filter((claim) => claim.id !== id && !dead.has(claim.run)), { ...own, since }];
        });
        if (taken) return this.held(own.run, PROCEDURES[kind].goOn !== undefined, previous);
        continue;
      }
      if (!told) say?.(`${formatClaim(unsure[0])} was seen: looking whether it is still at work`);
      told = true;
      await this.clock.wait(LOOK_EVERY.milliseconds);
    }
  }

  /** Ends the claim of work that was brought to its end by other means than its own process. */
  async end(id: string): Promise<void> {
    await this.change((claims) => claims.filter((claim) => claim.id !== id));
  }

  refusal(claim: Claim): UserError {
    const { gvfx, key } = this.options;
    const { goOn, giveUp } = PROCEDURES[claim.kind];
    if (goOn === undefined)
      return new UserError(
        `${formatClaim(claim)} is under way, and both at once could make two workers or lose data. Nothing was done; wait for it`,
      );
    const there = claim.kind === "data-move" ? " there" : "";
    return new UserError(
      [
        `${formatClaim(claim)} has not ended, and both at once could make two workers or lose data. Nothing was done.`,
        `  go on with it${there}: ${resumeCommand(claim, gvfx)}`,
        ...(giveUp ? [`  or take it back${there}: ${gvfx} ${giveUp}`] : []),
        ...(claim.kind === "data-move"
          ? [
              `  If that machine is lost: see what the legacy processes write to (CONVEX_URL in their env files), and only then: consul kv delete ${key}`,
            ]
          : []),
      ].join("\n"),
    );
  }

  /** @param lasts no other client can take the claim, so it is not lost while Consul does not answer */
  private held(run: string, lasts: boolean, previous: Claim | undefined): HeldClaim {
    const lost = new AbortController();
    let beatAt = this.clock.now().getTime();
    let beat = 0;
    let writing = Promise.resolve();
    const mine = (next: Partial<Claim>) => (claims: readonly Claim[]) =>
      claims.some((claim) => claim.run === run)
        ? claims.map((claim) => (claim.run === run ? { ...claim, ...next } : claim))
        : undefined;
    let downtime: Claim["downtime"];
    let stopped = false;
    const renew = (): Promise<void> => {
      if (stopped) return writing;
      const began = this.clock.now().getTime();
      writing = writing
        .then(async () => {
          if (await this.change(mine({ beat: ++beat, downtime }))) beatAt = began;
          else lost.abort();
        })
        .catch(() => undefined);
      return writing;
    };
    const timer = setInterval(() => {
      void renew();
      if (!lasts && this.clock.now().getTime() - beatAt >= RESTS_AFTER.milliseconds) lost.abort();
    }, BEAT_EVERY.milliseconds);
    timer.unref();
    const stop = async (): Promise<void> => {
      stopped = true;
      clearInterval(timer);
      await writing;
    };
    return {
      lost: lost.signal,
      release: async () => {
        await stop();
        await this.change((claims) => claims.filter((claim) => claim.run !== run));
      },
      abandon: async () => {
        await stop();
        const restored = previous ? [{ ...previous, beat: null, downtime: undefined }] : [];
        await this.change((claims) => claims.flatMap((claim) => (claim.run === run ? restored : [claim])));
      },
      suspend: async (options) => {
        await stop();
        // Other clients see it after three missed beats anyway.
        await this.change(mine({ beat: null, downtime: undefined, ...options })).catch(() => undefined);
      },
      beginDowntime: (step, atMost) => {
        downtime = { step, until: new Date(this.clock.now().getTime() + atMost.milliseconds).toISOString() };
        return renew();
      },
      endDowntime: async () => {
        if (!downtime) return;
        downtime = undefined;
        await renew();
      },
    };
  }

  /** By check-and-set, repeated while others write. @param to undefined: nothing is to be changed @returns whether it was */
  private async change(to: (claims: readonly Claim[]) => readonly Claim[] | undefined): Promise<boolean> {
    const { kv, key } = this.options;
    for (let failures = 0; ;) {
      const seen = await kv.read(key);
      const claims = claimsIn(seen?.value);
      const next = to(claims);
      if (next === undefined) return false;
      if (JSON.stringify(next) === JSON.stringify(claims)) return true;
      try {
        if (next.length > 0 ? await kv.write(key, JSON.stringify(next), seen) : !seen || (await kv.remove(key, seen)))
          return true;
      } catch (error) {
        // The write may have succeeded: the next look shows it.
        if (++failures > MOST_FAILURES) throw error;
      }
    }
  }
}

/** During a restore, these stacks would start jobs on half-restored volumes, or resume trading on unreconciled data. */
export function blocksDeploy({ kind, deployable = [] }: Claim, stacks: readonly string[]): boolean {
  return (
    kind === "restore" && stacks.some((stack) => ["data-plane", "app"].includes(stack) && !deployable.includes(stack))
  );
}

/** Half-done work, each with the command that continues it; work that ends with its process is left out. @param but ids that are left out too */
export function listUnfinished(claims: readonly Claim[], gvfx: string, but: readonly string[] = []): string[] {
  return claims
    .filter(({ id, kind }) => PROCEDURES[kind].goOn !== undefined && !but.includes(id))
    .map((claim) => `${formatClaim(claim)} has not ended; go on with it: ${resumeCommand(claim, gvfx)}`);
}

function resumeCommand({ kind, deployable }: Claim, gvfx: string): string {
  // After a restore to another node, the registered jobs still name the lost one.
  const deploy = deployable?.includes("data-plane") ? `${gvfx} deploy data-plane --alone, then ` : "";
  return `${deploy}${gvfx} ${PROCEDURES[kind].goOn}`;
}

export function formatClaim({ kind, by, since }: Claim): string {
  return `${PROCEDURES[kind].what} of ${by}, since ${since.slice(0, 16).replace("T", " ")} UTC,`;
}

/** @throws Error when it is in a form that this version does not know */
function claimsIn(value: string | undefined): readonly Claim[] {
  if (value === undefined || value === "") return [];
  // As the release wrote down its data moves: "20260101T120000Z on laptop".
  const [, id, by] = /^(\d{8}T\d{6}Z\S*) on (.+)$/.exec(value) ?? [];
  if (id !== undefined) return [{ kind: "data-move", id, by, since: timeOf(id), run: id, beat: null }];
  const claims = z.array(claimSchema).safeParse(parseJson(value)).data;
  if (!claims)
    throw new Error(
      `Consul's key for what is under way holds what this version cannot read (${value.slice(0, 100)}); use the newest gvfx`,
    );
  return claims;
}

const timeOf = (id: string): string =>
  id.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z.*$/, "$1-$2-$3T$4:$5:$6.000Z");
