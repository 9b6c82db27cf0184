/**
 * The lease protocol, as a pure state machine without clock, network or processes. It takes timestamped events, and
 * returns the effects to perform. The model tests can therefore run thousands of fault schedules through the production
 * code.
 *
 * Why two workers never run at once: a worker runs only while its session holds the lock. Consul expires a session at
 * twice its TTL after the last renewal arrived. If the session is invalidated earlier, Consul withholds the lock for
 * the lock-delay. All worker processes are dead `deadAfterMs` after the last renewal was *sent*, which is earlier than
 * both.
 */

/** The protocol's durations, in milliseconds on a clock that counts suspends. */
export interface ProtocolTiming {
  /** Interval between renewals, and between polls of the lease in standby. */
  renewEveryMs: number;
  /** Time from sending the last successful renewal until the worker gets SIGTERM. */
  terminateAfterMs: number;
  /** Time from sending the last successful renewal until all worker processes are killed. */
  killAfterMs: number;
  /** Time that the worker has to exit after a stop signal, before all of its processes are killed. */
  stopGraceMs: number;
}

/**
 * The lease protocol's settings. This program may run the worker only while the Consul key that assigns the worker to
 * Nomad or to the legacy host (the owner key) equals `owner`.
 */
export interface ProtocolSettings {
  readonly owner: string;
  readonly timing: ProtocolTiming;
}

export type ProtocolPhase =
  "standby" | "acquiring" | "active" | "draining" | "killing" | "releasing" | "destroying" | "done";

export interface ProtocolState {
  phase: ProtocolPhase;
  /** Time at which the current phase began. */
  since: number;
  /** ID of the current Consul session. */
  session: string | null;
  /** ID of the previous session, which still holds the lock if its release failed. */
  previousSession: string | null;
  /** Time at which the latest successful renewal was sent. */
  renewedAt: number;
  /** Time of the next poll or renewal. */
  dueAt: number;
  /**
   * ModifyIndex of the owner key (the Consul key that says where the worker may run) when the lease was seen to be
   * free.
   */
  ownerIndex: number;
  /** Whether the worker, or any process that it started, may be alive. */
  running: boolean;
  /** Whether the worker was sent a signal to stop. */
  signalled: boolean;
  /** Why this program is waiting for the lease, or giving it up. */
  reason: string | null;
  /** The code with which the program will exit, or null if it is to keep running. */
  exitCode: number | null;
}

/**
 * An input to the state machine at time `at`. A request's `…-failed` event means that there was no response, or an
 * inconclusive one. `why` is a reason for operators. The `code` of a `stop` is the program's exit code (default 0).
 */
export type ProtocolEvent = { at: number } & (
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

/**
 * An action for the caller to perform. Each Consul request must result in exactly one event, which is a failure if it
 * times out. `kill` must result in `dead` once no worker process is alive.
 */
export type ProtocolEffect =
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

/** Exit code if the worker cannot be started. A shell uses the same code for "not executable". */
export const EXIT_CANNOT_START = 126;

/** Exit code of a process that was killed by SIGKILL. */
const EXIT_SIGKILL = 137;

export function initialProtocolState(at: number): ProtocolState {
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

/** Returns the time until the worker must be killed unless another renewal succeeds, or null without a session. */
export function msUntilKillDeadline({ timing }: ProtocolSettings, state: ProtocolState, at: number) {
  return state.session === null ? null : Math.max(0, state.renewedAt + timing.killAfterMs - at);
}

/** Applies one event to the state `before`, and returns the next state and the effects to perform. */
export function applyProtocolEvent(
  settings: ProtocolSettings,
  before: ProtocolState,
  event: ProtocolEvent,
): { state: ProtocolState; effects: ProtocolEffect[] } {
  const { timing } = settings;
  const { at } = event;
  const effects: ProtocolEffect[] = [];
  const state = { ...before };

  const enterPhase = (phase: ProtocolPhase, reason: string | null, ...entryEffects: ProtocolEffect[]) => {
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
  /**
   * Releases the Consul lock once no worker runs. Destroying the session first would keep others from acquiring the
   * lock for Consul's lock-delay.
   */
  const release = (reason: string | null) => {
    if (state.session === null) standby(reason);
    else enterPhase("releasing", reason, { type: "release", session: state.session });
  };
  const kill = (reason: string) => enterPhase("killing", reason, { type: "kill" });
  /** Signals the worker to stop. Renewals continue while it shuts down. */
  const drain = (reason: string, signal: string) => {
    state.signalled = true;
    enterPhase("draining", reason, { type: "signal", signal });
  };
  const killedByFence = (code: number) => code === EXIT_SIGKILL && at - state.renewedAt >= timing.killAfterMs;
  const isOwnSession = "session" in event && event.session === state.session;
  const holding = state.phase === "active" || state.phase === "draining";
  /**
   * Whether the session is being renewed. Renewals continue while the worker is being killed, so that, if Consul is
   * reachable, the next lease holder gets the lock only after the kill.
   */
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
        // Retry the failed release. Otherwise the next holder waits for session expiry and the lock-delay: half a
        // minute without a worker.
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
    // End the Consul session after a refused or a failed acquisition: a refusal may be due to a lock-delay, and a
    // request whose response was lost may have acquired the lock.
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
      // Kill the worker without a grace period: if a client deleted the lease key, no lock-delay keeps the next holder
      // from starting its worker.
      if (holding && isOwnSession) kill("the lease was lost");
      break;
    case "renew-failed":
      break;

    case "start-failed":
      state.exitCode = EXIT_CANNOT_START;
      if (holding) kill("the command cannot be started");
      break;
    case "child-exited":
      // Exit with the worker's exit code, unless the worker was stopped because the owner key changed or the lease was
      // not renewed in time, or was killed by its kernel kill timer. In those cases the lease program keeps running.
      if (
        state.exitCode === null
          ? holding && !state.signalled && !killedByFence(event.code)
          : state.exitCode !== EXIT_CANNOT_START
      )
        state.exitCode = event.code;
      // The worker's child processes may have outlived it.
      if (holding) kill(state.reason ?? `the worker exited with code ${event.code}`);
      break;
    case "dead":
      if (state.phase !== "killing") break;
      state.running = false;
      release(state.reason);
      break;

    case "release-failed":
      if (state.phase !== "releasing" || !isOwnSession) break;
      // Destroying a session that holds the lock would start the lock-delay, so return to standby, which retries the
      // release. An exiting program cannot retry, so it destroys the session.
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

  // Check the deadlines after every event, because the machine may have been suspended just before it.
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
