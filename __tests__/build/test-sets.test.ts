/** Green CI means that the tests ran: every file is in a set, and skips fail or are reported. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "yaml";

const ROOT = join(__dirname, "../..");
const read = (file: string) => readFileSync(join(ROOT, file), "utf8");
const sources = readdirSync(join(ROOT, "__tests__"), { recursive: true, encoding: "utf8" })
  .filter((file) => /\.(ts|[cm]?js)$/.test(file))
  .map((file) => `__tests__/${file}`);

const runSets = (args: readonly string[], env = process.env) =>
  spawnSync(process.execPath, [".ci/run-tests.cjs", ...args], { cwd: ROOT, encoding: "utf8", env });
const listSets = (...names: string[]) =>
  Object.values(JSON.parse(runSets(["--list", ...names]).stdout) as Record<string, string[]>);

test("every test file is in exactly one test set that CI runs, and the safety-critical tests run on every commit", () => {
  const workflow = parse(read(".github/workflows/scheduled.yml")) as {
    jobs: { tests: { strategy: { matrix: { set: string[] } } } };
  };
  const commit = listSets();
  const all = [...commit, ...listSets(...workflow.jobs.tests.strategy.matrix.set)];
  const tests = sources.filter((file) => file.includes(".test."));
  expect(all).not.toContainEqual([]);
  expect(all.flat().sort()).toEqual(tests.sort());
  const safety = tests.filter((file) =>
    /^__tests__\/(lease|guardian|migration\/cutover|data\/restore|e2e\/lifecycle)/.test(file),
  );
  expect(commit.flat()).toEqual(expect.arrayContaining([...safety, "__tests__/e2e/lifecycle.e2e.test.ts"]));
});

test("the CI workflows install every program without which a test would be skipped", () => {
  const needed = sources
    .filter((file) => file.includes(".programs.test."))
    .flatMap((file) => [...read(file).matchAll(/(?<![.\w])(?:missingProgram|has)\("(\w+)"\)|"(\w+) is not on PATH"/g)])
    .map(([, called, named]) => called ?? named);
  const installed = ["set-up", "test-programs"].map((name) => read(`.github/actions/${name}/action.yml`)).join();
  expect(needed).toEqual(expect.arrayContaining(["vault", "zsh"]));
  expect(needed.filter((program) => !new RegExp(`\\b${program}\\b`).test(installed))).toEqual([]);
});

test("no test file enables automatic retries with jest.retryTimes", () => {
  expect(sources.filter((file) => /\.retryTimes\(/.test(read(file)))).toEqual([]);
});

describe("the CI test runner, with fake git, npm and docker commands", () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-sets-"));
    writeDouble("git", `printf '%s\\0' "${folder}"/checkout-*`);
  });
  afterEach(() => rmSync(folder, { recursive: true }));
  const writeDouble = (name: string, script: string) =>
    writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const run = (args: string, variables = {}) =>
    runSets(args.split(" "), { PATH: `${folder}:${process.env.PATH}`, TMPDIR: folder, ...variables });

  test.each([
    ["programs", ["passed"], 0],
    ["programs", ["passed", "pending"], 1],
    ["programs", ["passed", "todo"], 1],
    ["programs", [], 1],
    ["core-programs", ["passed", "pending"], 0],
    ["core-programs --fail-on-skip", ["passed", "pending"], 1],
    ["core-programs", ["passed", "failed"], 1],
  ])("given the test set %s with the test results %j, exits with %i", (set, results: string[], status) => {
    const count = (result: string) => results.filter((it) => it === result).length;
    const report = {
      numPassedTests: count("passed"),
      numFailedTests: count("failed"),
      testResults: [{ assertionResults: results.map((result) => ({ status: result, fullName: result })) }],
    };
    writeDouble(
      "npm",
      `case "$*" in *--listTests*) echo '["__tests__/lab/a.programs.test.ts", "__tests__/a.programs.test.ts"]'; exit;; esac
      while [ "$1" != --outputFile ]; do shift; done
      echo '${JSON.stringify(report)}' >"$2"; exit ${count("failed")}`,
    );
    expect(run(set)).toMatchObject({ status, stdout: expect.stringContaining(`${count("passed")} passed`) });
  });

  test("the summary at the end repeats the first failures with their messages, also of a file that did not load", () => {
    const failed = (fullName: string) => ({
      status: "failed",
      fullName,
      failureMessages: [`why ${fullName}`, "    at run (/node_modules/jest/run.js:1:1)"],
    });
    const testResults = [
      { name: "broken.test.ts", status: "failed", message: "Cannot find module", assertionResults: [] },
      { name: "steps.test.ts", status: "failed", assertionResults: [failed("halt"), failed("not reached")] },
    ];
    writeDouble(
      "npm",
      `case "$*" in *--listTests*) echo '["__tests__/lab/a.programs.test.ts"]'; exit;; esac
      while [ "$1" != --outputFile ]; do shift; done
      echo '${JSON.stringify({ numPassedTests: 0, numFailedTests: 2, testResults })}' >"$2"; exit 1`,
    );
    expect(run("programs").stdout.trimEnd().split("\n").slice(-4)).toEqual([
      "  failed: broken.test.ts",
      "    Cannot find module",
      "  failed: halt",
      "    why halt",
    ]);
  });

  test.each([
    ["leaves the checkout alone", ":", 0],
    ["edits a file and reverts it", "echo b >checkout-a; echo a >checkout-a", 1],
    ["deletes a file", "rm checkout-a", 1],
    ["creates a file", "touch checkout-b", 1],
  ])("fails a passing test set only if it modified the Git checkout, given a set that %s", (_, change, status) => {
    writeFileSync(join(folder, "checkout-a"), "a\n");
    utimesSync(join(folder, "checkout-a"), 0, 0);
    writeDouble(
      "npm",
      `case "$*" in *--listTests*) echo '["__tests__/lab/a.programs.test.ts", "__tests__/a.programs.test.ts"]'; exit;; esac
      while [ "$1" != --outputFile ]; do shift; done
      echo '{"numPassedTests":1,"numFailedTests":0,"testResults":[]}' >"$2"; cd "${folder}"; ${change}`,
    );
    const { status: actual, stdout } = run("programs");
    expect([actual, /the checkout changed.*checkout-[ab]/.test(stdout)]).toEqual([status, status === 1]);
  });

  test.each([
    ["lifecycle", "app= convex="],
    ["existing", "app=checkout convex="],
    ["real-convex", "app=checkout convex=image"],
  ])(
    "passes GVFX_APP_SOURCE and GVFX_LAB_CONVEX to the test set %s only if it needs the real app or the real Convex: %s",
    (set, variables) => {
      writeDouble(
        "npm",
        `case "$*" in *--listTests*) echo '["__tests__/a.e2e.test.ts"]';; *) echo "app=$GVFX_APP_SOURCE convex=$GVFX_LAB_CONVEX.";; esac`,
      );
      expect(run(set, { GVFX_APP_SOURCE: "checkout", GVFX_LAB_CONVEX: "image" }).stdout).toContain(`${variables}.`);
    },
  );

  test.each([
    [{}, 0],
    [{ GVFX_REQUIRE_LAB: "1" }, 1],
  ])(
    "without a Docker engine, reports that the lab tests did not run, and with the variables %j exits with %i",
    (variables, status) => {
      writeDouble("terraform", "exit 0");
      writeDouble("docker", "exit 1");
      expect(run("lifecycle", variables)).toMatchObject({
        status,
        stdout: expect.stringMatching(/no Docker engine answers[^]*THE LAB DID NOT RUN/),
      });
    },
  );

  test("fails if lab containers from an earlier run exist, and does not remove them", () => {
    writeDouble("terraform", "exit 0");
    writeDouble(
      "docker",
      `echo "$1" >>"${folder}/calls"; case "$1" in info) ;; ps) echo 0123abcd ;; *) exit 1 ;; esac`,
    );
    expect(run("lifecycle")).toMatchObject({ status: 1, stderr: expect.stringContaining("A lab already exists") });
    expect(readFileSync(join(folder, "calls"), "utf8")).toBe("info\nps\n");
  });
});
