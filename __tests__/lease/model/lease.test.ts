/**
 * Tests the lease protocol under random fault schedules, in simulated time. GVFX_MODEL_RUNS sets the number of
 * schedules, and GVFX_MODEL_SEED the seed.
 */
import fc from "fast-check";
import type { Replacement } from "../support/planted-defects";
import { assertProperty, PROPERTIES, type PropertyName } from "./support/properties";
import { loadProtocol } from "./support/protocol-source";
import type { Schedule } from "./support/schedule";
import { Simulation, type Defects } from "./support/simulation";

const RUNS = Number(process.env.GVFX_MODEL_RUNS ?? 350);
const SEED = Number(process.env.GVFX_MODEL_SEED ?? 7);
/** Number of runs for properties whose schedules have one fault and little variation. */
const FEW_RUNS = Math.ceil(RUNS / 10);
const MINUTE_MS = 60_000;

const protocol = loadProtocol();

/** Matches the trace lines of routine polls and renewals, which failure reports omit. */
const ROUTINE_LINE = /standby \+ .*-> standby|active \+ .*"(tick|renewed)".*-> active/;

/** Formats a counterexample: the error, the schedule, and a trace of its events. */
function describeFailure(schedule: Schedule, defects: Defects, error: unknown): string {
  const traced = new Simulation(schedule, defects, { traced: true });
  traced.run();
  return [
    String(error),
    JSON.stringify(schedule),
    ...traced.lines.filter((line) => !ROUTINE_LINE.test(line)).slice(0, 150),
  ].join("\n");
}

function check(name: PropertyName, defects: Defects, numRuns: number, kind: RegExp, endOnFailure: boolean) {
  return fc.check(
    fc.property(PROPERTIES[name].schedules, (schedule) => assertProperty(name, schedule, defects, kind)),
    { numRuns, seed: SEED, endOnFailure },
  );
}

const PROPERTY_CASES: readonly [PropertyName, number, string, Partial<Defects>?][] = [
  ["always", RUNS, "never two, only under its owner, one again after the last fault, exit codes"],
  [
    "always",
    FEW_RUNS * 2,
    "the same without a fence, but for a worker that wakes before its wrapper",
    { fence: "none" },
  ],
  [
    "expiryAlone",
    FEW_RUNS * 2,
    "never two without any lock-delay, as long as sessions end by their TTL alone",
    { lockDelayMs: 0 },
  ],
  ["deletions", FEW_RUNS * 2, "the lease key deleted: two run until the holder's deadline at most"],
  [
    "deletionAlone",
    FEW_RUNS,
    "the lease key deleted and nothing else wrong: two run until the holder's next look at most",
  ],
  [
    "unseenPause",
    FEW_RUNS,
    "a machine stopped by its host, which no clock of it sees: two run until its next look, or its deadline, at most",
  ],
  ["handOver", FEW_RUNS, "a hand-over waits for no lock-delay"],
  ["unnoticed", FEW_RUNS, "a short interruption does not disturb the child"],
  ["returns", FEW_RUNS, "after Consul's return nobody waits for a session to end whose contender lives"],
  ["slowKills", FEW_RUNS, "the lock is kept while a kill takes longer than allowed for"],
];

test.each(PROPERTY_CASES)(
  "the lease protocol satisfies the property '%s' in %i simulated random fault schedules (%s)",
  (name, runs, _, more = {}) => {
    const defects = { protocol, ...more };
    const result = check(name, defects, runs, /./, false);
    if (result.failed)
      throw new Error(
        `seed ${SEED}, after ${result.numRuns} schedules, shrunk ${result.numShrinks} times: ${describeFailure(result.counterexample![0], defects, result.errorInstance)}`,
      );
    expect(result.numRuns).toBe(runs);
  },
  10 * MINUTE_MS,
);

interface PlantedDefect {
  readonly name: string;
  readonly found: PropertyName;
  readonly as: RegExp;
  readonly text?: Replacement;
  readonly around?: Partial<Defects>;
}

const OVERLAP_VIOLATION = /ran at once/;
const DEFECTS: readonly PlantedDefect[] = [
  {
    name: "the deadline counts from the answer",
    found: "always",
    as: OVERLAP_VIOLATION,
    text: { text: "Math.max(state.renewedAt, event.sentAt)", by: "Math.max(state.renewedAt, at)" },
    around: { fence: "none" },
  },
  {
    name: "the lock is released without waiting for the kill",
    found: "always",
    as: OVERLAP_VIOLATION,
    text: {
      text: 'enterPhase("killing", reason, { type: "kill" })',
      by: '(effects.push({ type: "kill" }), release(reason))',
    },
  },
  {
    name: "the lock is released while the child is asked to end",
    found: "always",
    as: OVERLAP_VIOLATION,
    text: {
      text: 'enterPhase("draining", reason, { type: "signal", signal })',
      by: 'enterPhase("draining", reason, { type: "signal", signal }, { type: "release", session: state.session })',
    },
  },
  { name: "no lock-delay", found: "always", as: OVERLAP_VIOLATION, around: { lockDelayMs: 0 } },
  {
    name: "no kill at the deadline",
    found: "always",
    as: OVERLAP_VIOLATION,
    text: { text: "if (sinceRenewalMs >= timing.killAfterMs) kill(", by: "if (false) kill(" },
    around: { fence: "none" },
  },
  {
    name: "no timer in the kernel ends a worker that wakes before its wrapper",
    found: "always",
    as: OVERLAP_VIOLATION,
    around: { fence: "broken" },
  },
  {
    name: "the end by that timer is taken for the worker's own",
    found: "always",
    as: /exits with 137, not at all/,
    text: { text: "!state.signalled && !killedByFence(event.code)", by: "!state.signalled" },
  },
  {
    name: "what the child started is left alive",
    found: "always",
    as: OVERLAP_VIOLATION,
    text: {
      text: "if (holding) kill(state.reason ?? `the worker exited with code ${event.code}`)",
      by: "if (holding) release(null)",
    },
  },
  {
    name: "no renewals while a kill lasts",
    found: "slowKills",
    as: OVERLAP_VIOLATION,
    text: { text: 'const renewing = holding || state.phase === "killing"', by: "const renewing = holding" },
  },
  {
    name: "a renewal is trusted without a consistent read",
    found: "deletions",
    as: OVERLAP_VIOLATION,
    around: { trustsRenewals: true },
  },
  {
    name: "a lost lease does not kill",
    found: "deletionAlone",
    as: OVERLAP_VIOLATION,
    text: { text: 'if (holding && isOwnSession) kill("the lease was lost")', by: "" },
  },
  {
    name: "the lease is taken under any owner",
    found: "always",
    as: /got the lease, the owner is/,
    text: { text: "if (event.owner !== settings.owner) state.reason", by: "if (false) state.reason" },
  },
  {
    name: "the owner key's index is not checked with the lock",
    found: "always",
    as: /got the lease, the owner is/,
    around: { ignoresIndex: true },
  },
  {
    name: "a changed owner is not heeded",
    found: "always",
    as: /outlived its owner key/,
    text: { text: 'state.phase === "active" && event.owner !== settings.owner', by: "false" },
  },
  {
    name: "a child that does not end is waited for",
    found: "always",
    as: /outlived its owner key/,
    text: { text: "at - state.since >= timing.stopGraceMs", by: "false" },
  },
  {
    name: "the end of the child does not end the program",
    found: "always",
    as: /starts a child, and was to exit/,
    text: {
      text: "if ( state.exitCode === null ? holding && !state.signalled && !killedByFence(event.code) : state.exitCode !== EXIT_CANNOT_START ) state.exitCode = event.code",
      by: "if (state.exitCode !== null) state.exitCode = event.code",
    },
  },
  {
    name: "the child's code is not passed on after a stop",
    found: "always",
    as: /exits with 0, not/,
    text: {
      text: "if ( state.exitCode === null ? holding && !state.signalled && !killedByFence(event.code) : state.exitCode !== EXIT_CANNOT_START ) state.exitCode = event.code",
      by: "if (holding && !state.signalled && !killedByFence(event.code)) state.exitCode = event.code",
    },
  },
  {
    name: "a command that cannot be started ends with 0",
    found: "always",
    as: /exits with 0, not 126/,
    text: { text: "state.exitCode = EXIT_CANNOT_START", by: "state.exitCode = 0" },
  },
  {
    name: "a refused lease is never asked for again",
    found: "always",
    as: /children run \d+ ms after the last fault/,
    text: { text: 'case "acquire-refused":', by: 'case "acquire-refused-never":' },
  },
  {
    name: "the session is destroyed before the lock is released",
    found: "handOver",
    as: /the hand-over took/,
    text: {
      text: 'enterPhase("releasing", reason, { type: "release", session: state.session })',
      by: 'enterPhase("destroying", reason, { type: "destroy", session: state.session })',
    },
  },
  {
    name: "a renewal that fails counts as a lost lease",
    found: "unnoticed",
    as: /the child ended/,
    text: { text: 'case "renew-failed":', by: 'case "renew-failed": if (holding && isOwnSession) kill("failed");' },
  },
  {
    name: "a release that failed is followed by a destroy",
    found: "returns",
    as: /after Consul's return/,
    text: { text: "if (state.exitCode === null) standby(state.reason)", by: "if (false) standby(state.reason)" },
  },
  {
    name: "a session that could not be given back is left to end",
    found: "returns",
    as: /after Consul's return/,
    text: { text: "event.holder !== null && event.holder === state.previousSession", by: "false" },
  },
];

test.each(DEFECTS)(
  "the simulation's check of the property $found fails when the lease protocol has this deliberate defect: $name",
  ({ found, as, text, around }) => {
    const defects = { protocol: text ? loadProtocol(text) : protocol, ...around };
    const runs = PROPERTY_CASES.find(([property]) => property === found)![1];
    const { failed, numRuns } = check(found, defects, runs, as, true);
    if (!failed) throw new Error(`not found by ${numRuns} schedules of seed ${SEED}`);
  },
  10 * MINUTE_MS,
);
