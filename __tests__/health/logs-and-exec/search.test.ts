/** `gvfx logs --since --grep`, with doubles of Nomad, SSH, Docker and journalctl. search.programs.test.ts has Nomad. */
import { install, type Clock } from "@sinonjs/fake-timers";
import type { LogsAndExecDependencies } from "../../../scripts/health/logs-and-exec/command";
import { parsePattern, parseSince } from "../../../scripts/health/logs-and-exec/options";
import { parseLineTime } from "../../../scripts/health/logs-and-exec/search/line-time";
import { MatchingLogLineBuffer } from "../../../scripts/health/logs-and-exec/search/selection";
import { LogsUnavailable, type StartedTask } from "../../../scripts/systems/nomad/task-logs";
import { expectTranscript } from "../../command/support/transcript";
import { runLogs } from "./support/run-logs";

const at = (clock: string): number => Date.parse(`2026-03-01T${clock}:00Z`);
const stamped = (clock: string, text: string): string => `2026-03-01T${clock}:00.000000000Z ${text}`;

let clock: Clock;
beforeEach(() => void (clock = install({ now: at("12:00"), toFake: ["Date"] })));
afterEach(() => void clock.uninstall());

interface TaskDouble extends StartedTask {
  /** The content of Nomad's file for standard output, or Nomad's refusal. */
  readonly stored: string | LogsUnavailable;
  /** The output of `docker logs --timestamps`. */
  readonly docker?: readonly string[];
}

function task(allocation: string, node: string, more: Partial<TaskDouble>): TaskDouble {
  const running = more.docker !== undefined;
  const status = running ? "running" : "complete";
  return { allocation, node, name: "api", status, running, createdAt: at("09:00"), stored: "", ...more };
}

function createDoubles(tasks: readonly TaskDouble[]): LogsAndExecDependencies {
  const find = (text: string): TaskDouble => tasks.find(({ allocation }) => text.includes(allocation))!;
  return {
    taskLogs: () => ({
      tasks: async () => [...tasks],
      async files({ allocation, finishedAt = Date.now() }) {
        const { stored } = find(allocation);
        if (typeof stored !== "string") throw stored;
        return [{ stream: "stdout", path: allocation, bytes: Buffer.byteLength(stored), modifiedAt: finishedAt }];
      },
      async read({ path }, onData) {
        for (const byte of Buffer.from(find(path).stored as string)) onData(Buffer.of(byte));
      },
    }),
    script: async (_node, text, onLine) => find(text).docker?.forEach((line) => onLine(line)),
  };
}

test.each([
  ["JSON", '{"time":"2026-03-01T12:00:00.250Z","message":"x"}'],
  ["JSON with epoch milliseconds", `{"timestamp":${at("12:00") + 250}}`],
  ["JSON with epoch seconds", `{"ts":${at("12:00") / 1_000 + 0.25}}`],
  ["Python", "2026-03-01 12:00:00,250 INFO rl-service started"],
  ["Postgres", "2026-03-01 12:00:00.250 UTC [7] LOG:  checkpoint starting"],
  ["HAProxy", '100.64.0.9:4711 [01/Mar/2026:12:00:00.250] api api/s1 0/0/1/2/3 200 "GET / HTTP/1.1"'],
  ["logfmt with a zone", "time=2026-03-01T19:00:00.250+07:00 level=INFO"],
  ["colours", "\u001b[2m2026-03-01T12:00:00.250000Z\u001b[0m INFO"],
])("parses the timestamp of a log line in the format: %s", (_, line) =>
  expect(parseLineTime(line)).toBe(at("12:00") + 250),
);

test.each(["no candle at 2026-03-01T12:00:00Z", '{"candle":{"time":1772366400}}', '{"time":', "2026-13-45 12:00:00"])(
  "finds no timestamp in the log line: %s",
  (line) => expect(parseLineTime(line)).toBeUndefined(),
);

test("a line without a time is dropped only when it is known to be older than --since", () => {
  const selection = new MatchingLogLineBuffer({ since: at("11:00"), tail: 10 });
  selection.add("banner");
  selection.add("old error", at("10:00"));
  selection.add("    at old.ts:1");
  selection.add("of unknown age");
  selection.add("new", at("11:30"));
  expect(selection.lines.map(({ text }) => text)).toEqual(["of unknown age", "new"]);
});

test("a log search merges Docker's timestamped lines with a replaced allocation's log files, and notes missing logs and uncertain times", async () => {
  const args = ["api", "--since", "1h", "--grep", "order"];
  const { lines, notes, status } = await runLogs(
    args,
    createDoubles([
      task("0000", "server-1", { finishedAt: at("10:00"), stored: new LogsUnavailable("collected", "") }),
      task("1111", "server-1", { finishedAt: at("11:05"), stored: new LogsUnavailable("collected", "") }),
      task("2222", "server-2", { status: "lost", stored: new LogsUnavailable("unreachable", "No path to node") }),
      task("3333", "server-1", { finishedAt: at("11:10"), stored: "order of 5 € failed\n    at send.ts:7\nbye" }),
      task("aaaa", "server-1", { docker: [stamped("10:30", "order 0"), stamped("11:40", "order 2")] }),
      task("bbbb", "server-2", { docker: [stamped("11:20", "order 1"), stamped("11:50", "order 3")] }),
    ]),
  );
  expect(status).toBe(1);
  expectTranscript("logs", args, { written: lines.join("\n"), errorOutput: notes.join("\n"), status }, [], "a search");
});

test("uses Nomad's files for a running task only when Docker's log does not reach back far enough", async () => {
  const doubles = createDoubles([
    task("aaaa", "server-1", { stored: "one\ntwo\n", docker: [stamped("11:30", "two")] }),
  ]);
  expect((await runLogs(["api", "--since", "2h"], doubles)).texts).toEqual(["one", "two"]);
  expect((await runLogs(["api", "--since", "30m"], doubles)).texts).toEqual(["two"]);
});

test("with a token that may not read Nomad's logs, the search prints Docker's log, and exits with 1 if that starts later than --since", async () => {
  const stored = new LogsUnavailable("denied", "");
  const doubles = createDoubles([task("aaaa", "server-1", { stored, docker: [stamped("11:30", "two")] })]);
  expect(await runLogs(["api", "--since", "30m"], doubles)).toMatchObject({ texts: ["two"], notes: [], status: 0 });
  expect(await runLogs(["api", "--since", "2h"], doubles)).toMatchObject({ texts: ["two"], status: 1 });
});

test("--tail counts the matching lines, and a note says that there are more", async () => {
  const stored = Array.from({ length: 50 }, (_, index) => `line ${index}\n`).join("");
  const doubles = createDoubles([task("aaaa", "server-1", { stored })]);
  expect(await runLogs(["api", "--grep", "7$", "-n", "2"], doubles)).toMatchObject({
    texts: ["line 37", "line 47"],
    notes: [expect.stringContaining("raise --tail")],
  });
});

test("--follow prints no line twice, and switches to the new allocation when the followed one is replaced", async () => {
  const history = [stamped("11:00", "order 1")];
  const tasks = [task("aaaa", "server-1", { docker: history })];
  const { texts, notes, status } = await runLogs(["api", "--grep", "order", "-f"], {
    ...createDoubles(tasks),
    async script(_node, text, onLine) {
      if (text.includes("api-bbbb")) {
        onLine(stamped("12:02", "order 3"));
        return process.emit("SIGINT");
      }
      history.forEach((line) => onLine(line));
      if (!text.includes("'--follow' '--since' '2026-03-01T11:00:00.000000000Z'")) return;
      onLine(stamped("12:01", "order 2"));
      onLine(stamped("12:01", "other"));
      tasks[0] = task("bbbb", "server-2", { docker: [] });
    },
  });
  expect([texts, notes, status]).toEqual([["order 1", "order 2", "order 3"], [], 0]);
});

test("a node's journal is searched from --since, and followed from where the search ended", async () => {
  const commands: string[] = [];
  const { lines } = await runLogs(["server-1", "--since", "1h", "--grep", "lost", "-f"], {
    async script(_node, text, onLine) {
      commands.push(/'nomad' (.*) 2>/.exec(text)![1]);
      for (const line of commands.length === 1 ? ["lost 1", "other"] : ["other", "lost 2"]) onLine(line);
    },
  });
  expect(lines).toEqual(["lost 1", "lost 2"]);
  expect(commands).toEqual([
    `'--since=@${at("11:00") / 1_000}' '--until=@${at("12:00") / 1_000}'`,
    `'--since=@${at("12:00") / 1_000}' '--follow' '--no-tail'`,
  ]);
});

test("an invalid duration or pattern is refused with a fix", () => {
  for (const text of ["", "5", "-5m", "yesterday"]) expect(() => parseSince(text)).toThrow("Fix:");
  expect(() => parsePattern("order(")).toThrow(/Unterminated group[^]*Fix:/);
});

test("gvfx logs without search options says so when Nomad returns no log for a failed allocation", async () => {
  const tasks = [{ name: "api", state: "dead", failed: true, restarts: 0, lastEvent: "Terminated" }] as const;
  const failed = { id: "cccc", jobId: "gvfx-api", group: "api", version: 0, node: "server-1", desired: "run" };
  const allocations = async () => [{ ...failed, status: "failed", createdAt: 1, tasks }];
  const { texts } = await runLogs(["api"], { nomad: () => ({ allocations, taskLog: async () => undefined }) });
  expect(texts).toEqual(["Terminated", expect.stringContaining("Nomad returned no log")]);
});

const TRACEBACK = [
  "Traceback (most recent call last):",
  '  File "a.py", line 1',
  "    1 / 0",
  "ZeroDivisionError: division by zero",
];

test.each<[string, Partial<TaskDouble>]>([
  ["Docker's log", { docker: [...TRACEBACK, "next"].map((line) => stamped("11:00", line)) }],
  ["Nomad's files", { stored: [...TRACEBACK, "next"].join("\n") }],
])(
  "a --grep match on a Python traceback in %s prints the traceback through its exception line, and nothing after it",
  async (_, log) => {
    const { texts } = await runLogs(["api", "--grep", "Traceback"], createDoubles([task("aaaa", "server-1", log)]));
    expect(texts).toEqual(TRACEBACK);
  },
);

test("a line over 16 KiB that Docker split is reassembled, and --grep matches across the parts", async () => {
  const parts = ["a".repeat(16_384), "b".repeat(16_384), "c"];
  const docker = [parts.map((part) => stamped("11:00", part)).join("")];
  const { texts } = await runLogs(["api", "--grep", "ab"], createDoubles([task("aaaa", "server-1", { docker })]));
  expect(texts).toEqual([parts.join("")]);
});
