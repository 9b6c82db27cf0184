import { Command } from "commander";
import { declareExitCodes } from "../../../scripts/command/exit-codes";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { Duration } from "../../../contracts/units";
import { loadEnvironment } from "../../../environments/load";
import type { LoadTestResult } from "../../../lab/commands/load/tally";
import { registerOutagesCommand } from "../../../lab/commands/outages/command";
import {
  formatOutageTable,
  hasOutageTestPassed,
  runOutageTest,
  type OutageTarget,
  type OutageTestOperations,
} from "../../../lab/commands/outages/outage";
import { parseGoDurationMs, findLastTemplateRetryTime } from "../../../lab/commands/outages/template-retries";
import type { LabStatus } from "../../../lab/commands/status/report";

const env = loadEnvironment("lab");
const load: LoadTestResult = {
  run: "load-1",
  seconds: 1,
  rate: 5,
  sent: 10,
  ok: 9,
  failed: 1,
  late: 0,
  byMethod: { GET: { sent: 10, ok: 9, failed: 1 }, POST: { sent: 0, ok: 0, failed: 0 } },
  byKind: { connection: 1, timeout: 0, status: 0 },
  latency: undefined,
  firstFailures: [],
};

/** A lab double whose time passes only during a wait. Times are in seconds since its start. */
class LabDouble implements OutageTestOperations {
  seconds = 0;
  readonly events: string[] = [];
  readonly lines: string[] = [];
  /** Returns whether Nomad and Consul report the lab as healthy at the given time. */
  healthy: (seconds: number) => boolean = () => !this.away;
  restartsAt = Infinity;
  retryUntil: number | undefined;
  private away = false;

  readonly now = () => this.seconds * 1_000;
  readonly write = (line: string) => void this.lines.push(line);
  readonly wait = async (time: Duration) => void (this.seconds += time.seconds);
  readonly status = async () =>
    ({
      problems: this.healthy(this.seconds) ? [] : [{ what: "gvfx-api: 1 of 2 healthy", help: "" }],
    }) as unknown as LabStatus;
  readonly tasks = async () => [
    { name: "gvfx-api on server-1: api", id: "a" },
    { name: "gvfx-worker on server-2: worker", id: "b" },
  ];
  readonly running = async () => new Set(this.seconds >= this.restartsAt ? ["a", "c"] : ["a", "b"]);
  readonly lastTemplateRetry = async () => (this.retryUntil === undefined ? undefined : this.retryUntil * 1_000);
  readonly traffic = (signal: AbortSignal) =>
    new Promise<LoadTestResult[]>((done) => signal.addEventListener("abort", () => done([load, load])));
  readonly startOutage = async (outage: OutageTarget) => {
    this.away = true;
    this.events.push(`away ${outage} ${this.seconds}`);
  };
  readonly endOutage = async (outage: OutageTarget) => {
    this.away = false;
    this.events.push(`back ${outage} ${this.seconds}`);
  };
}

test("an outage test passes if no task restarted and the lab is healthy afterwards, and it reports the number of failed requests", async () => {
  const lab = new LabDouble();
  const result = await runOutageTest("consul", Duration.minutes(10), lab);
  expect(lab.events).toEqual(["away consul 0", "back consul 600"]);
  expect(result).toMatchObject({
    minutes: 10,
    tasks: 2,
    restarted: [],
    requests: { sent: 20, failed: 2 },
    secondsUntilHealthy: 0,
    problems: [],
  });
  expect(hasOutageTestPassed(result)).toBe(true);
});

test("a task that restarts during an outage fails the outage test and is reported with its time, and the outage runs its full length", async () => {
  const lab = new LabDouble();
  lab.restartsAt = 300;
  const result = await runOutageTest("openbao", Duration.minutes(10), lab);
  expect(result.restarted).toEqual([{ task: "gvfx-worker on server-2: worker", afterSeconds: 300 }]);
  expect(lab.events.at(-1)).toBe("back openbao 600");
  expect(hasOutageTestPassed(result)).toBe(false);
});

test("an outage test also fails if a task restarts just after the service is restored", async () => {
  const lab = new LabDouble();
  lab.restartsAt = 605;
  expect(hasOutageTestPassed(await runOutageTest("openbao", Duration.minutes(10), lab))).toBe(false);
});

test("if the lab turns unhealthy again after an outage, the recovery time is measured until it stays healthy", async () => {
  const lab = new LabDouble();
  lab.healthy = (seconds) => seconds === 0 || (seconds >= 603 && seconds < 608) || seconds >= 620;
  expect((await runOutageTest("nomad-servers", Duration.minutes(10), lab)).secondsUntilHealthy).toBe(20);
});

test("after an outage, the lab does not count as recovered while a Nomad template is still waiting for its next retry", async () => {
  const lab = new LabDouble();
  lab.retryUntil = 650;
  const result = await runOutageTest("openbao", Duration.minutes(10), lab);
  expect(result.secondsUntilHealthy).toBe(50);
  expect(hasOutageTestPassed(result)).toBe(true);
});

test("an outage test fails and lists the remaining problems if the lab is not healthy within three minutes after the outage", async () => {
  const lab = new LabDouble();
  lab.healthy = (seconds) => seconds === 0;
  const result = await runOutageTest("consul", Duration.minutes(1), lab);
  expect(result).toMatchObject({ secondsUntilHealthy: undefined, problems: ["gvfx-api: 1 of 2 healthy"] });
  expect(hasOutageTestPassed(result)).toBe(false);
  expect(formatOutageTable([result])).toContain("| consul | 1.0 | 0 of 2 | 2 of 20 | not within 180 |");
});

test("an outage test refuses to start, and stops no service, if the lab is already unhealthy", async () => {
  const lab = new LabDouble();
  lab.healthy = () => false;
  await expect(runOutageTest("consul", Duration.minutes(1), lab)).rejects.toThrow(
    /: gvfx-api: 1 of 2 healthy\.\nFix: .* lab status$/,
  );
  expect(lab.events).toEqual([]);
});

test("an outage test restores the service that it stopped, even when it fails with an error or is interrupted", async () => {
  const lab = Object.assign(new LabDouble(), { running: async () => Promise.reject(new Error("no engine")) });
  await expect(runOutageTest("consul", Duration.minutes(1), lab)).rejects.toThrow("no engine");
  expect(lab.events.at(-1)).toMatch("back consul");
  const interrupted = new LabDouble();
  const stop = new AbortController();
  const result = await runOutageTest(
    "consul",
    Duration.minutes(10),
    Object.assign(interrupted, { wait: async () => (interrupted.seconds++, stop.abort()) }),
    stop.signal,
  );
  expect(interrupted.events).toEqual(["away consul 0", "back consul 1"]);
  expect(hasOutageTestPassed(result)).toBe(false);
});

describe("Nomad template retries in the agent's log", () => {
  const line = (time: string, text: string) =>
    `2026-11-24T${time}+0000 server-1 nomad: 2026-11-24T${time}.123Z [WARN]  agent: ${text}`;
  test("the time of the next retry is the timestamp of the last retry message plus the delay that it announces", () => {
    expect(
      findLastTemplateRetryTime([
        line(
          "21:00:00",
          '(view) vault.read(kv/data/app): vault.read(kv/data/app): dial tcp: connection refused (retry attempt 7 after "16s")',
        ),
        line("21:00:05", '* Vault is sealed (retry attempt 8 after "1m0s")'),
        line("21:09:00", "something else"),
      ]),
    ).toBe(Date.parse("2026-11-24T21:01:05Z"));
    expect(findLastTemplateRetryTime(["", "something else"])).toBeUndefined();
  });
  test("retry delays in Go's duration format, such as 1m0s or 250ms, are parsed into milliseconds", () => {
    expect(["1m0s", "250ms", "1.5s", "1h2m3s"].map(parseGoDurationMs)).toEqual([60_000, 250, 1_500, 3_723_000]);
  });
});

describe("lab outages", () => {
  afterEach(() => void (process.exitCode = undefined));
  const run = async (lab: OutageTestOperations, ...args: string[]) => {
    const lines: string[] = [];
    const root = declareExitCodes(new Command("lab"), { onError: 1 });
    registerOutagesCommand(root, () => env, {
      write: (text) => void lines.push(text),
      sources: async (_env, _lab, write) => Object.assign(lab, { write }),
    });
    root.commands.forEach((sub) => sub.exitOverride().configureOutput({ writeErr: () => undefined }));
    await parsed(root, ["outages", ...args], (text) => void lines.push(text));
    return lines.join("\n");
  };

  test("takes down and restores Consul, OpenBao and the Nomad servers one after the other, and prints a table of results", async () => {
    const lab = new LabDouble();
    const text = await run(lab, "--minutes", "1");
    expect(lab.events.map((event) => event.split(" ").slice(0, 2).join(" "))).toEqual([
      "away consul",
      "back consul",
      "away openbao",
      "back openbao",
      "away nomad-servers",
      "back nomad-servers",
    ]);
    expect(process.exitCode).toBe(0);
    expectTranscript("lab outages", ["--minutes", "1"], { written: text, status: process.exitCode }, [
      [/^\[ +\d+ s\]/gm, "[‹time›]"],
    ]);
  });

  test("exits 1 when a task was restarted, and the JSON names it", async () => {
    const lab = new LabDouble();
    lab.restartsAt = 10;
    const result = JSON.parse(await run(lab, "--minutes", "1", "--only", "openbao", "--json")) as {
      passed: boolean;
      results: { restarted: unknown[] }[];
    };
    expect([result.passed, result.results[0].restarted.length, process.exitCode]).toEqual([false, 1, 1]);
  });

  test("refuses an unknown service name", async () => {
    await expect(run(new LabDouble(), "--only", "postgres")).rejects.toMatchObject({
      code: "commander.invalidArgument",
      message: expect.stringMatching(/--only .* postgres; /),
    });
  });
});
