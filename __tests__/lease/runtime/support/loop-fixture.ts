/** Runs the real loop and protocol with a fake containment, Consul client and clock that the test controls. */
import type { LeaseRequest, ProtocolEventWithoutTimestamp } from "../../../../runtime/worker-lease/consul";
import type { StartedWorker } from "../../../../runtime/worker-lease/containment-types";
import { LeaseLoop } from "../../../../runtime/worker-lease/loop";
import { recordingLog, settingsWith } from "./program";

type Responder<Request> = (request: Request) => ProtocolEventWithoutTimestamp | undefined;
type Responders = { [Request in LeaseRequest as Request["type"]]: Responder<Request> };

export const flushPromises = async () => {
  for (let i = 0; i < 20; i += 1) await Promise.resolve();
};

export function createLoopFixture({ fenced = false }: { readonly fenced?: boolean } = {}) {
  jest.useFakeTimers();
  let at = 0;
  const { log, lines } = recordingLog();
  const actions: string[] = [];
  const exits: number[] = [];
  const requests: LeaseRequest[] = [];
  /** Consul's outcome for each request type. Returning undefined leaves the request pending. */
  const answers: Responders = {
    observe: () => ({ type: "observed", owner: "nomad", ownerIndex: 7, holder: null }),
    "create-session": () => ({ type: "session-created", session: "s1", sentAt: at }),
    acquire: ({ session }) => ({ type: "acquired", session }),
    renew: ({ session }) => ({ type: "renewed", session, sentAt: at, owner: "nomad" }),
    release: ({ session }) => ({ type: "released", session }),
    destroy: ({ session }) => ({ type: "destroyed", session }),
  };
  let end: (code: number) => void = () => undefined;
  const containment = {
    problem: () => undefined,
    start: (command: readonly string[], environment: Readonly<Record<string, string | undefined>>): StartedWorker => {
      actions.push(`start ${command.join(" ")} ${JSON.stringify(environment)}`);
      return { pid: 42, exited: new Promise((resolve) => (end = (code) => resolve({ code }))) };
    },
    signal: (name: string) => void actions.push(`signal ${name}`),
    killAll: () => {
      actions.push("kill");
      end(137);
      return Promise.resolve();
    },
  };
  const consul = {
    perform: (effect: LeaseRequest) => {
      requests.push(effect);
      const outcome = (answers[effect.type] as Responder<LeaseRequest>)(effect);
      return outcome !== undefined
        ? Promise.resolve(outcome)
        : new Promise<ProtocolEventWithoutTimestamp>(() => undefined);
    },
  };
  let unarmed: (why: string) => void = () => undefined;
  const fence = {
    state: "armed" as const,
    environment: (environment: Readonly<Record<string, string>>) => ({ ...environment, FENCE: "1" }),
    guard: (_: StartedWorker, deadline: number, call: (why: string) => void) => {
      actions.push(`fence at ${deadline}`);
      unarmed = call;
    },
    renew: (deadline: number) => void actions.push(`fence at ${deadline}`),
  };
  const loop = new LeaseLoop({
    settings: settingsWith(),
    command: ["bun", "worker.ts"],
    environment: { A: "1" },
    consul,
    containment,
    ...(fenced ? { fence } : {}),
    now: () => at,
    log,
    exit: (code) => exits.push(code),
  });
  return {
    loop,
    lines,
    actions,
    exits,
    requests,
    answers,
    containment,
    unarmed: async (why: string) => {
      unarmed(why);
      await flushPromises();
    },
    exitWorker: async (code: number) => {
      end(code);
      await flushPromises();
    },
    /** Advances both the clock and the timers. */
    advance: async (ms: number) => {
      for (let left = ms; left > 0; left -= 100) {
        at += Math.min(100, left);
        jest.advanceTimersByTime(Math.min(100, left));
        await flushPromises();
      }
    },
    /** Simulates a suspend: advances the suspend-aware clock, but not the timers. */
    suspend: (ms: number) => (at += ms),
    async startUntilActive() {
      loop.run();
      await flushPromises();
      expect(loop.state.phase).toBe("active");
    },
  };
}
