/** The stored forms of a halt, and the verdicts and exit codes that follow from the state of its layers. */
import {
  findActiveHalt,
  formatKillSwitchReason,
  parseHaltRecord,
  parseKillSwitchReason,
} from "../../runtime/guardian/halt-record";
import {
  haltExitCode,
  judgeTradingHalt,
  resumeExitCode,
  statusExitCode,
  type TradingHaltState,
} from "../../scripts/trading/state";

const HALT = { since: "2026-11-26T03:00:00.000Z", reason: "bad fills: two\nlines" };

test.each([
  [undefined, undefined],
  [" \n", undefined],
  ["stop\n", { state: "halted", since: "", reason: "stop" }],
  ["null", { state: "halted", since: "", reason: "null" }],
  ['{"since":7,"reason":"why"}', { state: "halted", since: "", reason: "why" }],
  // The gateway's template recognizes a resume only by its prefix.
  ['{"reason":"why","state":"resumed"}', { state: "halted", since: "", reason: "why" }],
  [
    '{"state":"resumed","reason":"why","resumedAt":"T"}',
    { state: "resumed", since: "", reason: "why", resumedAt: "T" },
  ],
])("the halt key's value %j is parsed as %j", (value, record) => expect(parseHaltRecord(value)).toEqual(record));

test("a kill switch's reason is parsed as a halt only if it has exactly the format that a halt writes", () => {
  const reason = formatKillSwitchReason(HALT);
  expect([reason, `see ${reason}`, null].map(parseKillSwitchReason)).toEqual([HALT, undefined, undefined]);
});

test.each([
  ["2026-11-26T02:59:59.999Z", HALT],
  [HALT.since, undefined],
  ["2026-11-26T04:00:00.000Z", undefined],
])(
  "a halt recorded in the kill switch's reason is active only if it is newer than the last resume (resumed at: %s, active halt: %j)",
  (resumedAt, active) => {
    const record = { state: "resumed", since: "", reason: "earlier", resumedAt } as const;
    expect(findActiveHalt(record, ["set in the app", formatKillSwitchReason(HALT)])).toEqual(active);
  },
);

test.each<[string, string, string, boolean, string, number[]]>([
  // Consul, gateways, kill switches, whether a halt is recorded; verdict, and exit codes of halt, resume and status.
  ["halted", "halted halted", "on on", true, "halted", [0, 4, 0]],
  ["halted", "halted down", "on unused", true, "halted", [0, 4, 0]],
  ["halted", "halted halted", "on busy", true, "halted", [3, 4, 0]],
  ["halted", "halted open", "on", true, "partial", [4, 4, 4]],
  ["halted", "halted unknown", "on", true, "partial", [4, 4, 4]],
  ["halted", "open open", "off", true, "partial", [4, 4, 4]],
  ["unknown", "halted down", "on", true, "partial", [4, 4, 4]],
  ["open", "open open", "on", false, "partial", [4, 4, 4]],
  ["open", "open open", "on off", false, "partial", [4, 4, 4]],
  ["open", "open down", "off unused", false, "open", [1, 0, 0]],
  ["open", "open unknown", "off", false, "unknown", [1, 3, 3]],
  ["open", "open open", "off unknown", false, "unknown", [1, 3, 3]],
])(
  "with Consul '%s', gateways '%s' and kill switches '%s' (halt recorded: %s), the trading halt's verdict is %s",
  (consul, gateways, switches, isRecorded, verdict, codes) => {
    const state = {
      halt: isRecorded ? HALT : undefined,
      consul: { state: consul },
      gateways: gateways.split(" ").map((it) => ({ state: it, inFlight: 1 })),
      killSwitches: switches
        .split(" ")
        .map((it) => (it === "busy" ? { state: "on", inFlight: 1 } : { state: it, inFlight: 0 })),
    } as unknown as TradingHaltState;
    expect(judgeTradingHalt(state)).toBe(verdict);
    expect([haltExitCode(state), resumeExitCode(state), statusExitCode(state)]).toEqual(codes);
  },
);
