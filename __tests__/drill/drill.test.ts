/** A whole drill: its order, its saved results, and resuming after an interrupt. */
import { Command } from "commander";
import { mkdtempSync, rmSync, writeFileSync, existsSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadEnvironment } from "../../environments/load";
import { DRILL_CASES, findCasesById } from "../../lab/drills/cases";
import { addLabDrills } from "../../lab/drills/command";
import { runDrill } from "../../lab/drills/drill";
import { install } from "@sinonjs/fake-timers";
import { createDrillProgressDisplay } from "../../lab/drills/progress";
import { hasRunPassed, type DrillReport } from "../../lab/drills/result";
import { ResultFolder } from "../../lab/drills/result-folder";
import { runSingletonDrill } from "../../lab/drills/singleton";
import { parsed } from "../command/support/parsed";
import { problem } from "../command/support/problem";
import { expectTranscript } from "../command/support/transcript";
import { SceneDouble } from "./support/scene-double";

const env = loadEnvironment("lab");
const cases = findCasesById(["node-killed", "redeploy"]);
const empty: DrillReport = {
  createdAt: "2026-01-01T00:00:00.000Z",
  commit: "c",
  settings: { environment: "lab", cases: cases.map(({ id }) => id), repetitions: 2, values: {} },
  machine: { cores: 2, memoryBytes: 1, kernel: "k", engine: "e" },
  runs: [],
  notRun: [],
};

function drill(scene: SceneDouble, begun = empty) {
  const kept: DrillReport[] = [];
  const lines: string[] = [];
  const progress = createDrillProgressDisplay({
    terminal: false,
    write: (line) => lines.push(line),
    clock: () => scene.time,
  });
  return {
    kept,
    lines,
    done: runDrill(begun, {
      cases,
      repetitions: 2,
      scene,
      progress,
      keep: (report) => kept.push(report),
      today: () => new Date(0),
    }),
  };
}
const order = ({ runs }: DrillReport) => runs.map(({ caseId, repetition }) => `${caseId} ${repetition}`);
const scene = () => Object.assign(new SceneDouble(), { replacedAfterMs: 2_000 });

test("runs one repetition of all cases before the next, saves each run immediately, and prints its time", async () => {
  const { kept, lines, done } = drill(scene());
  expect(order(await done)).toEqual(["node-killed 1", "redeploy 1", "node-killed 2", "redeploy 2"]);
  expect(kept.slice(0, 2).map(({ runs }) => runs.length)).toEqual([1, 2]);
  expect(lines[0]).toMatch(/^\[ +0 s\] 1\/4 node-killed \(1 of 2\): worker's node killed \.\.\.$/);
  expect(lines.filter((line) => line.includes("] passed "))).toHaveLength(4);
});

test("a drill that is interrupted in its second run lists the remaining runs, and resumes with them", async () => {
  const lab = scene();
  lab.interruptedAt = lab.time + 20_000;
  const broken = await drill(lab).done;
  expect(order(broken)).toEqual(["node-killed 1"]);
  expect(broken.notRun).toHaveLength(3);
  const whole = await drill(lab, broken).done;
  expect(order(whole)).toEqual(["node-killed 1", "redeploy 1", "node-killed 2", "redeploy 2"]);
  expect(whole.notRun).toEqual([]);
});

test("a run that aborts with an error is reported, does not end the drill, and is repeated when the drill resumes", async () => {
  const lab = scene();
  lab.failsIn = "observe";
  const { done, lines } = drill(lab);
  const first = await done;
  expect(first.runs.map(({ error }) => error)).toEqual(["no token", "no token", "no token", "no token"]);
  expect(lines.join("\n")).toContain("FAILED 1/4 node-killed");
  lab.failsIn = undefined;
  const second = await drill(lab, first).done;
  expect([second.runs.length, second.runs.every(hasRunPassed)]).toEqual([4, true]);
  // Aborted runs stay on record, and accumulate.
  expect(second.brokeOff!.map(({ caseId, repetition, error }) => `${caseId} ${repetition}: ${error}`)).toEqual(
    ["node-killed 1", "redeploy 1", "node-killed 2", "redeploy 2"].map((run) => `${run}: no token`),
  );
  const third = await drill(lab, {
    ...second,
    runs: [{ ...second.runs[0], error: "no engine" }, ...second.runs.slice(1)],
  }).done;
  expect(third.brokeOff!.map(({ error }) => error)).toEqual([
    "no token",
    "no token",
    "no token",
    "no token",
    "no engine",
  ]);
});

test("on a terminal, a live last line shows the latest event, and is cleared at the end", () => {
  const raw: string[] = [];
  const lines: string[] = [];
  let now = 0;
  const progress = createDrillProgressDisplay({
    terminal: true,
    write: (line) => lines.push(line),
    writeRaw: (text) => raw.push(text),
    columns: 60,
    clock: () => now,
  });
  progress.begin("1/4 node-killed");
  now = 5_000;
  progress.say("server-1: killed");
  expect(raw.at(-1)).toBe("\r\u001b[2K[    5 s] 1/4 node-killed, 5 s: server-1: killed");
  progress.end("lease", false);
  expect(lines).toEqual(["[    5 s] FAILED 1/4 node-killed (5 s)\n          lease"]);
  progress.close();
  expect(raw.at(-1)).toBe("\r\u001b[2K");
});

test("without a terminal, the progress display prints 'still waiting' with the last event after every 30 s of silence", () => {
  const clock = install({ toFake: ["Date", "setInterval", "clearInterval"] });
  const lines: string[] = [];
  const progress = createDrillProgressDisplay({ terminal: false, write: (line) => lines.push(line) });
  try {
    progress.begin("1/4 node-killed");
    progress.say("server-1: killed");
    clock.tick(65_000);
    expect(lines.slice(2)).toEqual([30, 60].map((at) => `[   ${at} s]   still waiting, after: server-1: killed`));
  } finally {
    progress.close();
    clock.uninstall();
  }
});

describe("saved drill results", () => {
  let parent: string;
  beforeEach(() => (parent = mkdtempSync(join(tmpdir(), "gvfx-drill-"))));
  afterEach(() => rmSync(parent, { recursive: true }));

  test("a half-written result file does not affect the saved results, and the most recently started drill is the one found for resuming", () => {
    expect(() => ResultFolder.newest(parent)).toThrow(problem("no-drill", { folder: parent }));
    const [first, second] = ["2026-01-01T10:00:00.000Z", "2026-01-02T09:00:00.000Z"].map((at) =>
      ResultFolder.create(at, parent),
    );
    second.write({ ...empty, commit: "two" });
    first.write(empty);
    writeFileSync(join(first.path, "result.json.new"), "{ half of a");
    expect(first.read().commit).toBe("c");
    expect(ResultFolder.newest(parent).read().commit).toBe("two");
    expect(() => new ResultFolder(parent).read()).toThrow(problem("no-drill", { folder: parent }));
  });

  test("an interrupted drill releases the lab, resumes with its original cases, and writes the HTML and JSON reports", async () => {
    const lab = scene();
    lab.interruptedAt = lab.time + 20_000;
    let closed = 0;
    const open = async () => ({ scene: lab, close: async () => void (closed += 1), engineVersion: "28" });
    const progress = createDrillProgressDisplay({ terminal: false, write: () => undefined });
    const options = { cases, repetitions: 1, progress, signal: new AbortController().signal, open, parent };
    const begun = await runSingletonDrill(env, env.lab!, options);
    expect([begun.report.runs.length, begun.report.notRun.length, closed]).toEqual([1, 1, 1]);
    expect(begun.report.settings.values).toMatchObject({ "lease.ttl": "10s", "nomad.minHeartbeatTtl": "5s" });
    const whole = await runSingletonDrill(env, env.lab!, { ...options, cases: DRILL_CASES, resume: "its" });
    expect([whole.folder, order(whole.report), closed]).toEqual([begun.folder, ["node-killed 1", "redeploy 1"], 2]);
    expect(readFileSync(join(whole.folder, "report.html"), "utf8")).toContain("worker&#39;s node killed");
    expect(existsSync(join(whole.folder, "report.json"))).toBe(true);
    // Adds repetitions of one case to the existing results.
    const more = await runSingletonDrill(env, env.lab!, {
      ...options,
      cases: findCasesById(["redeploy"]),
      repetitions: 3,
      resume: "these",
    });
    expect([more.folder, order(more.report), more.report.settings.repetitions]).toEqual([
      begun.folder,
      ["node-killed 1", "redeploy 1", "redeploy 2", "redeploy 3"],
      1,
    ]);
  });

  test("an unavailable lab ends the drill before anything is written", async () => {
    const progress = createDrillProgressDisplay({ terminal: false, write: () => undefined });
    const open = async () => Promise.reject(new Error("the lab is not up"));
    await expect(
      runSingletonDrill(env, env.lab!, {
        cases,
        repetitions: 1,
        progress,
        signal: new AbortController().signal,
        open,
        parent,
      }),
    ).rejects.toThrow("the lab is not up");
    expect(() => ResultFolder.newest(parent)).toThrow();
  });
});

describe("the drill command", () => {
  const finished =
    (runs: DrillReport["runs"], more: Partial<DrillReport> = {}) =>
    async (..._args: Parameters<typeof runSingletonDrill>) => ({ report: { ...empty, runs, ...more }, folder: "f" });
  async function call(args: string[], done: typeof runSingletonDrill, name = "singleton") {
    const [written, errorOutput]: string[][] = [[], []];
    const before = process.exitCode;
    const command = addLabDrills(new Command("drill"), {
      variables: { CI: "1" },
      write: (text) => written.push(text),
      logError: (text) => errorOutput.push(text),
      terminal: false,
      drill: done,
    });
    for (const one of [command, ...command.commands]) one.exitOverride().configureOutput({ writeErr: () => undefined });
    try {
      await parsed(command, [name, ...args], (text) => errorOutput.push(text));
      return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status: process.exitCode };
    } finally {
      process.exitCode = before;
    }
  }

  test("exits with 0 only if there was at least one run and every run passed", async () => {
    const { runs } = await drill(scene()).done;
    const [{ caseId, title, repetition, startedAt }] = runs;
    const brokeOff = [{ caseId, title, repetition, startedAt, error: "x" }];
    expectTranscript("drill singleton", [], await call([], finished(runs, { brokeOff })), [], "one broke off before");
    expect((await call([], finished(runs))).status).toBe(0);
    expect((await call([], finished([]))).status).toBe(1);
    expect((await call([], finished([{ ...runs[0], error: "x" }, runs[1]]))).status).toBe(1);
  });

  test("prints each run's result, and gvfx drill report regenerates the report from the saved results", async () => {
    const parent = mkdtempSync(join(tmpdir(), "gvfx-drill-"));
    const open = async () => ({ scene: scene(), close: async () => undefined, engineVersion: "28" });
    try {
      const given = ["--cases", "node-killed,redeploy", "--repeat", "1"];
      const ran = await call(given, (inEnv, lab, options) =>
        runSingletonDrill(inEnv, lab, { ...options, open, parent }),
      );
      const { path } = ResultFolder.newest(parent);
      const steady: [string | RegExp, string][] = [
        [path, ".gvfx/lab/drill/‹time›"],
        [/\[ +\d+ s\]|\(\d+ s\)/g, "‹time›"],
      ];
      expectTranscript("drill singleton", given, ran, steady);
      expectTranscript("drill report", [path], await call([path], runSingletonDrill, "report"), steady);
    } finally {
      rmSync(parent, { recursive: true });
    }
  });

  test("--cases selects cases, --skip-long records the long ones as left out, and an unknown or empty selection is refused", async () => {
    const requested: string[][] = [];
    const note = async (...[, , options]: Parameters<typeof runSingletonDrill>) => {
      requested.push(
        options.cases.map(({ id }) => id),
        (options.leftOut ?? []).map(({ id }) => id),
      );
      return { report: empty, folder: "f" };
    };
    await call(["--cases", "partition-90,drain", "--skip-long"], note);
    expect(requested).toEqual([["drain"], ["partition-90"]]);
    for (const [scene, ...args] of [
      ["no such case", "--cases", "drain,nothing"],
      ["all cases are long", "--cases", "partition-300", "--skip-long"],
    ])
      expectTranscript("drill singleton", args, await call(args, note), [], scene);
    expect(requested).toHaveLength(2);
    await expect(call(["--repeat", "0"], note)).rejects.toMatchObject({
      code: "commander.invalidArgument",
      message: expect.stringContaining("--repeat"),
    });
  });
});
