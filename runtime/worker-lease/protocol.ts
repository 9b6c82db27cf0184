/**
 * The lease protocol: a state machine without clock, network or processes. Events
 * come in with their time, and the effects to perform go out. So a model can run
 * thousands of schedules through the very code that production runs.
 *
 * Why two workers never run at once: a child runs only while this session holds the
 * lock. Consul ends a session at twice its TTL after the last renewal reached it. If
 * the session ends earlier, Consul keeps the lock back for the lock-delay. Everything
 * that was started is dead `deadAfterMs` after the last renewal was *sent*, which is
 * earlier than both.
 */

/** Milliseconds, on a clock that counts suspends. */
export interface Timing {
  /** between two renewals, and between two looks at the lease in standby */
  renewEveryMs: number;
  /** since the last renewal was sent, until the child is asked to end */
  terminateAfterMs: number;
  /** since the last renewal was sent, until everything is killed */
  killAfterMs: number;
  /** for the child after an ordered stop, before everything is killed */
  stopGraceMs: number;
}

/** `owner`: the value of the owner key under which this side may run */
export interface Settings {
  readonly owner: string;
  readonly timing: Timing;
}

export type Phase = "standby" | "acquiring" | "active" | "draining" | "killing" | "releasing" | "destroying" | "done";

export interface State {
  phase: Phase;
  /** when the phase began */
  since: number;
  /** id of the Consul session */
  session: string | null;
  /** the session before, which holds the lock still if giving it back failed */
  previousSession: string | null;
  /** when the newest renewal that succeeded was sent */
  renewedAt: number;
  /** when to look or renew next */
  dueAt: number;
  /** ModifyIndex of the owner key when it was seen */
  ownerIndex: number;
  /** whether the child or a process that it started may be alive */
  running: boolean;
  /** whether the child was asked to end */
  signalled: boolean;
  /** why it is not, or no longer, active */
  reason: string | null;
  /** set when the program is to end: with this code */
  exitCode: number | null;
}

/** `acquire-failed` and its like: no answer, or one that leaves open what happened; `why`: for people; `code`: with which the program ends, 0 unless given */
export type Event = { at: number } & (
  | { type: "tick" }
  | { type: "observed"; owner: string | null; ownerIndex: number; holder: string | null }
  | { type: "observe-failed"; why?: string }
  | { type: "session-created"; session: string; sentAt: number }
  | { type: "session-failed"; why?: string }
  | { type: "acquired"; session: string }
  | { type: "acquire-refused" | "acquire-failed"; session: string; why?: string }
  | { type: "renewed"; session: string; sentAt: number; owner: string | null }
  | { type: "renew-lost" | "renew-failed"; session: string }
  | { type: "start-failed" }
  | { type: "child-exited"; code: number }
  | { type: "dead" }
  | { type: "released" | "release-failed" | "destroyed" | "destroy-failed"; session: string }
  | { type: "stop"; signal: string; code?: number; why?: string }
);

/** Each request is answered by exactly one event, a failure at the latest when its time is over; `kill` by `dead`, once nothing that was started is alive. */
export type Effect =
  | { type: "observe" }
  | { type: "create-session" }
  | { type: "acquire"; session: string; ownerIndex: number }
  | { type: "renew"; session: string }
  | { type: "start" }
  | { type: "signal"; signal: string }
  | { type: "kill" }
  | { type: "release"; session: string }
  | { type: "destroy"; session: string }
  | { type: "exit"; code: number };

/** Exit code when the child cannot be started, as a shell's "not executable". */
export const EXIT_CANNOT_START = 126;

/** Exit code of what SIGKILL ended. */
const EXIT_SIGKILL = 137;

export function initialState(at: number): State {
  return {
    phase: "standby",
    since: at,
    session: null,
    previousSession: null,
    renewedAt: -Infinity,
    dueAt: at,
    ownerIndex: 0,
    running: false,
    signalled: false,
    reason: "starting",
    exitCode: null,
  };
}

/** Milliseconds until everything must be killed, if no further renewal succeeds; null without a lease. */
export function remainingMs({ timing }: Settings, state: State, at: number) {
  return state.session === null ? null : Math.max(0, state.renewedAt + timing.killAfterMs - at);
}

export function step(settings: Settings, before: State, event: Event): { state: State; effects: Effect[] } {
  const { timing } = settings;
  const { at } = event;
  const effects: Effect[] = [];
  const state = { ...before };

  const enterPhase = (phase: Phase, reason: string | null, ...entryEffects: Effect[]) => {
    Object.assign(state, { phase, since: at, reason });
    effects.push(...entryEffects);
  };
  const standby = (reason: string | null) => {
    Object.assign(state, {
      session: null,
      previousSession: state.session ?? state.previousSession,
      renewedAt: -Infinity,
      ownerIndex: 0,
      signalled: false,
      dueAt: at + timing.renewEveryMs,
    });
    if (state.exitCode === null) enterPhase("standby", reason);
    else enterPhase("done", reason, { type: "exit", code: state.exitCode });
  };
  /** Nothing runs. The lock is given back first: destroying the session that holds it would block it for the lock-delay. */
  const release = (reason: string | null) => {
    if (state.session === null) standby(reason);
    else enterPhase("releasing", reason, { type: "release", session: state.session });
  };
  const kill = (reason: string) => enterPhase("killing", reason, { type: "kill" });
  /** Asks the child to end, and goes on renewing while it does. */
  const drain = (reason: string, signal: string) => {
    state.signalled = true;
    enterPhase("draining", reason, { type: "signal", signal });
  };
  const killedByFence = (code: number) => code === EXIT_SIGKILL && at - state.renewedAt >= timing.killAfterMs;
  const isOwnSession = "session" in event && event.session === state.session;
  const holding = state.phase === "active" || state.phase === "draining";
  /** Renewals go on during a kill: while Consul answers, the next holder gets the lock only after the kill is done. */
  const renewing = holding || state.phase === "killing";

  switch (event.type) {
    case "tick":
      if (at < state.dueAt) break;
      if (state.phase === "standby") effects.push({ type: "observe" });
      else if (renewing && state.session !== null) effects.push({ type: "renew", session: state.session });
      else break;
      state.dueAt = at + timing.renewEveryMs;
      break;

    case "observed":
      if (state.phase !== "standby") break;
      if (event.holder !== null && event.holder === state.previousSession) {
        // Nothing runs here. The next holder would wait for that session's end and for the lock-delay: half a minute without a worker.
        state.session = state.previousSession;
        release("the previous session still held the lease");
      } else if (event.owner !== settings.owner)
        state.reason = event.owner === null ? "the owner key is not set" : `the owner is ${event.owner}`;
      else if (event.holder !== null) state.reason = `the lease is held by session ${event.holder}`;
      else {
        state.ownerIndex = event.ownerIndex;
        enterPhase("acquiring", null, { type: "create-session" });
      }
      break;
    case "observe-failed":
      if (state.phase === "standby") state.reason = event.why ?? "Consul does not answer";
      break;

    case "session-created":
      if (state.phase !== "acquiring") break;
      Object.assign(state, { session: event.session, renewedAt: event.sentAt });
      if (state.exitCode === null)
        effects.push({ type: "acquire", session: event.session, ownerIndex: state.ownerIndex });
      else release(state.reason);
      break;
    case "session-failed":
      if (state.phase === "acquiring") standby(event.why ?? "no session could be created");
      break;
    case "acquired":
      if (state.phase !== "acquiring" || !isOwnSession) break;
      if (state.exitCode !== null) release(state.reason);
      else if (at - state.renewedAt >= timing.terminateAfterMs) release("the lease was granted too late to be used");
      else {
        Object.assign(state, { running: true, dueAt: at });
        enterPhase("active", null, { type: "start" });
      }
      break;
    // Both end the session: after a refusal a lock-delay may have to pass, and a lost answer may have granted the lock.
    case "acquire-refused":
      if (state.phase === "acquiring" && isOwnSession)
        release(event.why ?? "the lease was refused: its owner has just changed, or its lock-delay has not expired");
      break;
    case "acquire-failed":
      if (state.phase === "acquiring" && isOwnSession) release(event.why ?? "no answer to the request for the lease");
      break;

    case "renewed":
      if (!renewing || !isOwnSession) break;
      state.renewedAt = Math.max(state.renewedAt, event.sentAt);
      if (state.phase === "active" && event.owner !== settings.owner)
        drain(`the owner is ${event.owner ?? "not set"}`, "SIGTERM");
      break;
    case "renew-lost":
      // The child gets no time to end: if a client deleted the key, the next holder waits for no lock-delay.
      if (holding && isOwnSession) kill("the lease was lost");
      break;
    case "renew-failed":
      break;

    case "start-failed":
      state.exitCode = EXIT_CANNOT_START;
      if (holding) kill("the command cannot be started");
      break;
    case "child-exited":
      // The program goes on if the child was asked to end because of the owner or the deadline, or if the fence killed it.
      if (
        state.exitCode === null
          ? holding && !state.signalled && !killedByFence(event.code)
          : state.exitCode !== EXIT_CANNOT_START
      )
        state.exitCode = event.code;
      // What it started may have outlived it.
      if (holding) kill(state.reason ?? `the worker exited with code ${event.code}`);
      break;
    case "dead":
      if (state.phase !== "killing") break;
      state.running = false;
      release(state.reason);
      break;

    case "release-failed":
      if (state.phase !== "releasing" || !isOwnSession) break;
      // Destroying a session that holds the lock would block the lock for the lock-delay. Standby finds the lock still held, and gives it back.
      // A program that ends has no standby, so it destroys the session.
      if (state.exitCode === null) standby(state.reason);
      else enterPhase("destroying", state.reason, { type: "destroy", session: event.session });
      break;
    case "released":
      if (state.phase === "releasing" && isOwnSession)
        enterPhase("destroying", state.reason, { type: "destroy", session: event.session });
      break;
    case "destroyed":
    case "destroy-failed":
      if (state.phase === "destroying" && isOwnSession) standby(state.reason);
      break;

    case "stop": {
      if (state.exitCode === null) state.exitCode = event.code ?? 0;
      const why = event.why ?? `stopped by ${event.signal}`;
      if (state.phase === "standby") standby(why);
      else if (state.phase === "active") drain(why, event.signal);
      else if (state.phase === "acquiring") state.reason = why;
      else if (state.phase === "draining") effects.push({ type: "signal", signal: event.signal });
      break;
    }
  }

  // Last, and after every event: the machine may have been suspended before it.
  const sinceRenewalMs = at - state.renewedAt;
  if (state.phase === "active" || state.phase === "draining") {
    if (sinceRenewalMs >= timing.killAfterMs) kill(`no renewal for ${Math.round(sinceRenewalMs)} ms`);
    else if (state.phase === "draining" && at - state.since >= timing.stopGraceMs)
      kill(`${state.reason}; the worker did not exit within ${timing.stopGraceMs} ms`);
    else if (state.phase === "active" && sinceRenewalMs >= timing.terminateAfterMs)
      drain(`no renewal for ${Math.round(sinceRenewalMs)} ms`, "SIGTERM");
  }
  return { state, effects };
}
