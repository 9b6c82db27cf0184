/** The protocol's transitions, one event at a time. The model tests check its properties over whole fault schedules. */
import {
  initialProtocolState,
  msUntilKillDeadline,
  applyProtocolEvent,
  type ProtocolEffect,
  type ProtocolPhase,
  type ProtocolState,
} from "../../../runtime/worker-lease/protocol";
import type { ProtocolEventWithoutTimestamp as Event } from "../../../runtime/worker-lease/consul";
import { settingsWith } from "./support/program";

const SETTINGS = settingsWith();
const NOW = 100_000;
const session = "ours";
const HELD = { session, renewedAt: NOW - 500, ownerIndex: 7, running: true, reason: null };
const STOPPED = { ...HELD, reason: "earlier" };
const BY_PHASE: Record<ProtocolPhase, Partial<ProtocolState>> = {
  standby: {},
  acquiring: { ...HELD, running: false },
  active: HELD,
  draining: { ...STOPPED, signalled: true },
  killing: STOPPED,
  releasing: { ...STOPPED, running: false },
  destroying: { ...STOPPED, running: false },
  done: { exitCode: 0 },
};
const PHASES = Object.keys(BY_PHASE) as ProtocolPhase[];

function stateIn(phase: ProtocolPhase, change: Partial<ProtocolState> = {}): ProtocolState {
  return { ...initialProtocolState(NOW - 2_000), phase, ...BY_PHASE[phase], ...change };
}
const apply = (state: ProtocolState, event: Event) => applyProtocolEvent(SETTINGS, state, { ...event, at: NOW });

/** Asserts the effects, and that the state changes in exactly the given fields. */
function expectStep(before: ProtocolState, event: Event, change: Partial<ProtocolState>, ...effects: ProtocolEffect[]) {
  expect(apply(before, event)).toEqual({ state: { ...before, ...change }, effects });
}
const enters = (phase: ProtocolPhase, reason: string | null) => ({ phase, reason, since: NOW });
const WITHOUT_SESSION = { session: null, renewedAt: -Infinity, ownerIndex: 0, signalled: false, dueAt: NOW + 1_000 };
const ENDED = { ...WITHOUT_SESSION, previousSession: session };

const TICK = { type: "tick" } as const;
const FREE = { type: "observed", owner: "nomad", ownerIndex: 9, holder: null } as const;
const RENEWED = { type: "renewed", session, sentAt: NOW - 100, owner: "nomad" } as const;
const KILL = { type: "kill" } as const;
const TERMINATE = { type: "signal", signal: "SIGTERM" } as const;
const RELEASE = { type: "release", session } as const;
const DESTROY = { type: "destroy", session } as const;

test("the lease state machine starts in standby without a worker, and polls Consul on its first timer tick", () => {
  const state = initialProtocolState(NOW);
  expect(state).toMatchObject({ phase: "standby", running: false, signalled: false, exitCode: null });
  expect(apply(state, TICK).effects).toEqual([{ type: "observe" }]);
});

describe.each<[Event, ProtocolPhase[]]>([
  [TICK, ["standby", "active", "draining", "killing"]],
  [FREE, ["standby"]],
  [{ type: "observe-failed" }, ["standby"]],
  [{ type: "session-created", session: "new", sentAt: NOW }, ["acquiring"]],
  [{ type: "session-failed" }, ["acquiring"]],
  [{ type: "acquired", session }, ["acquiring"]],
  [{ type: "acquire-refused", session }, ["acquiring"]],
  [{ type: "acquire-failed", session }, ["acquiring"]],
  [RENEWED, ["active", "draining", "killing"]],
  [{ type: "renew-lost", session }, ["active", "draining"]],
  [{ type: "renew-failed", session }, []],
  [{ type: "dead" }, ["killing"]],
  [{ type: "released", session }, ["releasing"]],
  [{ type: "release-failed", session }, ["releasing"]],
  [{ type: "destroyed", session }, ["destroying"]],
  [{ type: "destroy-failed", session }, ["destroying"]],
])("the event %j", (event, phases) => {
  test(`changes nothing outside the lease phases that handle it (${phases.join(", ") || "no phase"})`, () => {
    for (const phase of PHASES.filter((it) => !phases.includes(it))) expectStep(stateIn(phase), event, {});
  });

  if ("session" in event && event.session === session)
    test("is ignored if it belongs to an earlier session", () => {
      for (const phase of PHASES) expectStep(stateIn(phase), { ...event, session: "earlier" }, {});
    });
});

test.each<[ProtocolPhase, ProtocolEffect]>([
  ["standby", { type: "observe" }],
  ["active", { type: "renew", session }],
  ["draining", { type: "renew", session }],
  ["killing", { type: "renew", session }],
])("in the lease phase %s, the timer sends the Consul request %j once a second", (phase, request) => {
  expectStep(stateIn(phase, { dueAt: NOW + 1 }), TICK, {});
  expectStep(stateIn(phase, { dueAt: NOW }), TICK, { dueAt: NOW + 1_000 }, request);
});

describe("in standby", () => {
  test("finding the lease free starts its acquisition: a Consul session is requested, and the owner key's modify index is remembered", () => {
    expectStep(stateIn("standby"), FREE, { ...enters("acquiring", null), ownerIndex: 9 }, { type: "create-session" });
  });

  test.each<[Event, string]>([
    [{ ...FREE, owner: null }, "the owner key is not set"],
    [{ ...FREE, owner: "legacy" }, "the owner is legacy"],
    [{ ...FREE, holder: "other" }, "the lease is held by session other"],
    [{ type: "observe-failed" }, "Consul does not answer"],
    [{ type: "observe-failed", why: "no leader" }, "no leader"],
  ])("the event %j keeps the program in standby, and records the reason", (event, reason) => {
    expectStep(stateIn("standby", { previousSession: session }), event, { reason });
  });

  test("a lease lock still held by this program's previous Consul session is released, even if the owner key names another owner", () => {
    const change = { ...enters("releasing", "the previous session still held the lease"), session };
    const event = { ...FREE, owner: "legacy", holder: session };
    expectStep(stateIn("standby", { previousSession: session }), event, change, RELEASE);
  });
});

describe("while acquiring the lease", () => {
  const sessionless = { session: null, renewedAt: -Infinity, previousSession: "earlier" };
  const created = { type: "session-created", session, sentAt: NOW - 30 } as const;
  const acquired = { type: "acquired", session } as const;

  test("a new session's deadline counts from when it was requested, and the lock is requested next", () => {
    const acquire = { type: "acquire", session, ownerIndex: 7 } as const;
    expectStep(stateIn("acquiring", sessionless), created, { session, renewedAt: NOW - 30 }, acquire);
  });

  test.each([
    [undefined, "no session could be created"],
    ["no leader", "no leader"],
  ])(
    "a failure to create a Consul session (reason: %s) returns to standby and still remembers the previous session's ID",
    (why, reason) => {
      const change = { ...WITHOUT_SESSION, ...enters("standby", reason) };
      expectStep(stateIn("acquiring", sessionless), { type: "session-failed", why }, change);
    },
  );

  test("the worker starts only if the lock is granted less than 8 s after the session was requested; a later grant is released", () => {
    const start = { ...enters("active", null), running: true, dueAt: NOW };
    expectStep(stateIn("acquiring", { renewedAt: NOW - 7_999 }), acquired, start, { type: "start" });
    const late = enters("releasing", "the lease was granted too late to be used");
    expectStep(stateIn("acquiring", { renewedAt: NOW - 8_000 }), acquired, late, RELEASE);
  });

  test.each([created, acquired])(
    "after a stop signal, the event $type leads to releasing the lock instead of starting the worker",
    (event) => {
      const { state, effects } = apply(stateIn("acquiring", { exitCode: 0, reason: "stopped" }), event);
      expect([state.phase, state.reason, state.running, effects]).toEqual(["releasing", "stopped", false, [RELEASE]]);
    },
  );

  test.each<[Event, string]>([
    [{ type: "acquire-refused", session }, expect.stringContaining("was refused")],
    [{ type: "acquire-refused", session, why: "lock-delay" }, "lock-delay"],
    [{ type: "acquire-failed", session }, expect.stringContaining("no answer")],
    [{ type: "acquire-failed", session, why: "timeout" }, "timeout"],
  ])("the event %j triggers a release of the lock, in case the session did acquire it", (event, reason) => {
    expectStep(stateIn("acquiring"), event, enters("releasing", reason), RELEASE);
  });
});

describe("while the worker runs", () => {
  test.each(["active", "draining", "killing"] as const)(
    "in the phase %s, a lease renewal extends the kill deadline, and an out-of-order older renewal does not shorten it",
    (phase) => {
      expectStep(stateIn(phase), RENEWED, { renewedAt: NOW - 100 });
      expectStep(stateIn(phase), { ...RENEWED, sentAt: NOW - 900 }, {});
    },
  );

  test.each([
    ["legacy", "the owner is legacy"],
    [null, "the owner is not set"],
  ])("a change of the owner to %s drains the worker, and signals it only once", (owner, reason) => {
    const [event, renewedAt] = [{ ...RENEWED, owner }, RENEWED.sentAt];
    expectStep(stateIn("active"), event, { ...enters("draining", reason), signalled: true, renewedAt }, TERMINATE);
    for (const phase of ["draining", "killing"] as const) expectStep(stateIn(phase), event, { renewedAt });
  });

  test.each(["active", "draining"] as const)("a worker that loses the lease while %s is killed at once", (phase) => {
    expectStep(stateIn(phase), { type: "renew-lost", session }, enters("killing", "the lease was lost"), KILL);
  });

  test.each<[ProtocolPhase, Partial<ProtocolState>, ProtocolEffect[], string | null]>([
    ["active", { renewedAt: NOW - 7_999, since: 0 }, [], null],
    ["active", { renewedAt: NOW - 8_000 }, [TERMINATE], "no renewal for 8000 ms"],
    ["active", { renewedAt: NOW - 9_000 }, [KILL], "no renewal for 9000 ms"],
    ["draining", { renewedAt: NOW - 8_999, since: NOW - 19_999 }, [], "earlier"],
    ["draining", { renewedAt: NOW - 9_000 }, [KILL], "no renewal for 9000 ms"],
    ["draining", { since: NOW - 20_000 }, [KILL], "earlier; the worker did not exit within 20000 ms"],
    ["killing", { renewedAt: 0, since: 0 }, [], "earlier"],
    ["releasing", { renewedAt: 0, since: 0 }, [], "earlier"],
  ])(
    "in the phase %s with the timestamps %j, checking the renewal and grace-period deadlines produces the actions %j",
    (phase, change, effects, reason) => {
      const event = { type: "renew-failed", session } as const;
      expect(apply(stateIn(phase, change), event)).toMatchObject({ effects, state: { reason } });
    },
  );

  test.each<[string, ProtocolPhase, Partial<ProtocolState>, number, number | null]>([
    ["by itself", "active", {}, 3, 3],
    ["by itself after the deadline", "active", { renewedAt: NOW - 9_000 }, 3, 3],
    ["by SIGKILL before the deadline", "active", { renewedAt: NOW - 8_999 }, 137, 137],
    ["by the fence", "active", { renewedAt: NOW - 9_000 }, 137, null],
    ["for a change of the owner", "draining", {}, 143, null],
    ["for a lost lease", "killing", {}, 137, null],
    ["for a stop signal", "draining", { exitCode: 0 }, 143, 143],
    ["after a failed start", "killing", { exitCode: 126 }, 137, 126],
  ])(
    "a worker's exit (%s) sets the lease program's exit code only if the program should end too",
    (_, phase, change, code, exitCode) => {
      expect(apply(stateIn(phase, change), { type: "child-exited", code })).toMatchObject({
        state: {
          phase: "killing",
          exitCode,
          reason: phase === "active" ? `the worker exited with code ${code}` : "earlier",
        },
        effects: phase === "killing" ? [] : [KILL],
      });
    },
  );

  test("a failed start kills any started processes once, and sets the exit code 126", () => {
    const change = { ...enters("killing", "the command cannot be started"), exitCode: 126 };
    expectStep(stateIn("active"), { type: "start-failed" }, change, KILL);
    expectStep(stateIn("killing"), { type: "start-failed" }, { exitCode: 126 });
  });
});

describe("after the worker has been killed", () => {
  test("the lock is released, and then the session is destroyed", () => {
    expectStep(stateIn("killing"), { type: "dead" }, { ...enters("releasing", "earlier"), running: false }, RELEASE);
    expectStep(stateIn("releasing"), { type: "released", session }, enters("destroying", "earlier"), DESTROY);
  });

  test("if releasing the lock fails, the Consul session is destroyed only when the lease program is exiting", () => {
    const event = { type: "release-failed", session } as const;
    expectStep(stateIn("releasing"), event, { ...ENDED, ...enters("standby", "earlier") });
    expectStep(stateIn("releasing", { exitCode: 0 }), event, enters("destroying", "earlier"), DESTROY);
  });

  test.each(["destroyed", "destroy-failed"] as const)(
    "the Consul session event %s returns the lease program to standby, or makes it exit if an exit code is set",
    (type) => {
      const drained = stateIn("destroying", { signalled: true, previousSession: "earlier" });
      expectStep(drained, { type, session }, { ...ENDED, ...enters("standby", "earlier") });
      const done = { ...ENDED, ...enters("done", "earlier") };
      expectStep({ ...drained, exitCode: 3 }, { type, session }, done, { type: "exit", code: 3 });
    },
  );
});

describe("a stop signal", () => {
  const stop = { type: "stop", signal: "SIGINT" } as const;
  const [reason, forward] = ["stopped by SIGINT", { type: "signal", signal: "SIGINT" } as const];

  test.each<[ProtocolPhase, Partial<ProtocolState>, ProtocolEffect[]]>([
    ["standby", { ...WITHOUT_SESSION, ...enters("done", reason) }, [{ type: "exit", code: 0 }]],
    ["acquiring", { reason }, []],
    ["active", { ...enters("draining", reason), signalled: true }, [forward]],
    ["draining", {}, [forward]],
    ["killing", {}, []],
    ["releasing", {}, []],
    ["destroying", {}, []],
  ])(
    "in the phase %s sets the exit code to 0, and is forwarded to the worker only if that is active or draining",
    (phase, change, effects) => expectStep(stateIn(phase), stop, { ...change, exitCode: 0 }, ...effects),
  );

  test("can set a custom exit code and reason, unless the program is already exiting", () => {
    const event = { ...stop, code: 75, why: "unlisted" };
    expectStep(stateIn("acquiring"), event, { exitCode: 75, reason: "unlisted" });
    expectStep(stateIn("killing", { exitCode: 3 }), event, {});
  });
});

test("the time left until the worker's kill deadline is never negative, and is null without a Consul session", () => {
  const states = [stateIn("active"), stateIn("active", { renewedAt: 0 }), stateIn("standby")];
  expect(states.map((state) => msUntilKillDeadline(SETTINGS, state, NOW))).toEqual([8_500, 0, null]);
});
