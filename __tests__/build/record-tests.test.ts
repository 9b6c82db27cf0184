/** `npm run test:all` in a small git repository. npm, docker and gvfx are doubles, and the sets are made up. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { waitUntil } from "../support/wait";

const SETS = {
  commit: { quick: { script: "quick", checksManual: true } },
  scheduled: { first: { script: "first", lab: true }, second: { script: "second" } },
};
/** Runs a set by sourcing the file of its name, if a test has written one. */
const NPM = `case "$*" in ci*) exit ;; *--listTests*) echo '["__tests__/a.test.ts"]'; exit ;; esac
set=$3; echo "$set" >>"$STATE/ran"; while [ "$1" != --outputFile ]; do shift; done
echo '{"numPassedTests":1,"numFailedTests":0,"testResults":[]}' >"$2"
[ ! -f "$STATE/$set" ] || . "$STATE/$set"`;

let state: string;
const checkout = () => join(state, "checkout");
const read = (file: string) => (existsSync(join(state, file)) ? readFileSync(join(state, file), "utf8") : "");
const readResults = () => JSON.parse(read("checkout/.ci/test-results.json"));
const options = () => ({
  cwd: checkout(),
  env: { PATH: `${state}/bin:${process.env.PATH}`, TMPDIR: state, STATE: state },
});

function write(file: string, text: string): void {
  mkdirSync(dirname(join(state, file)), { recursive: true });
  writeFileSync(join(state, file), text, { mode: 0o755 });
}

function commit(source?: string): string {
  if (source) write("checkout/source", source);
  const script =
    "git add -A; git -c user.name=test -c user.email=test@test.internal commit -qm edit; git rev-parse --short=8 HEAD";
  return execFileSync("sh", ["-ec", script], { cwd: checkout(), encoding: "utf8" }).trim();
}

function record(...args: string[]) {
  write("ran", "");
  const { status, stderr } = spawnSync(process.execPath, [".ci/run-tests.cjs", "--record", ...args], options());
  return { status, ran: read("ran").split("\n").filter(Boolean), error: String(stderr) };
}

let candidate: string;
beforeEach(() => {
  state = mkdtempSync(join(tmpdir(), "gvfx-record-"));
  for (const path of [".ci", "__tests__/jest"]) cpSync(path, join(checkout(), path), { recursive: true });
  rmSync(join(checkout(), ".ci/test-results.json"));
  write("checkout/.ci/test-sets.cjs", `module.exports = ${JSON.stringify(SETS)};`);
  write("checkout/.gitignore", ".gvfx/");
  write("checkout/docs/reference/limits.md", "");
  write(
    "checkout/scripts/gvfx.mjs",
    'import { rmSync } from "node:fs"; rmSync(`${process.env.STATE}/lab`, { force: true });',
  );
  write("bin/npm", `#!/bin/sh\n${NPM}\n`);
  write("bin/docker", '#!/bin/sh\n[ "$1" != ps ] || cat "$STATE/lab" 2>/dev/null\n');
  execFileSync("git", ["init", "--quiet"], { cwd: checkout() });
  candidate = commit("one");
});
afterEach(() => rmSync(state, { recursive: true }));

test("--record runs each test set on the committed source, records the commit and duration, and reruns it only if the source changes", () => {
  write("checkout/source", "uncommitted");
  write("first", 'cp source "$STATE/tested"; mkdir .gvfx; echo its output');
  write("second", "[ ! -e .gvfx ]");
  expect(record()).toMatchObject({ status: 0, ran: ["first", "second", "quick"] });
  expect([read("tested"), read("checkout/.gvfx/test-logs/first.log")]).toEqual([
    "one",
    expect.stringContaining("its output"),
  ]);
  expect(readResults().first).toEqual({
    passed: { commit: candidate, date: expect.any(String), seconds: expect.any(Number), pages: [] },
  });
  expect(read("checkout/docs/reference/test-results.md")).toContain(`| \`second\` | \`${candidate}\`, `);
  commit("one");
  expect(record()).toMatchObject({ status: 0, ran: [] });
  commit("two");
  expect(record()).toMatchObject({ status: 0, ran: ["first", "second", "quick"] });
});

test("a changed page outdates only the sets that read it and those that check the whole manual, also with --since", () => {
  for (const page of ["README.md", "docs/README.md", "docs/runbook.md"]) write(`checkout/${page}`, "one");
  write("first", `node -e 'require("fs").readFileSync("docs/README.md")'`);
  write("second", `node --input-type=module -e 'import { readFile } from "fs/promises"; readFile("docs/runbook.md")'`);
  const since = commit();
  expect(record().ran).toEqual(["first", "second", "quick"]);
  expect(readResults().first.passed.pages).toEqual(["docs/README.md"]);
  const recordAfterEditing = (page: string, ...args: string[]) => {
    write(`checkout/${page}`, "two");
    commit();
    return record(...args).ran;
  };
  expect(recordAfterEditing("README.md")).toEqual(["quick"]);
  expect(recordAfterEditing("docs/new.md")).toEqual(["quick"]);
  expect(recordAfterEditing("docs/runbook.md")).toEqual(["second", "quick"]);
  expect(recordAfterEditing("docs/README.md", "--since", since)).toEqual(["first", "quick"]);
});

test("a failed set does not stop the others, and runs again only when it is named or the source has changed", () => {
  write("first", "exit 1");
  expect(record()).toMatchObject({ status: 1, ran: ["first", "second", "quick"] });
  expect(record()).toMatchObject({ status: 1, ran: [] });
  expect(record("first")).toMatchObject({ status: 1, ran: ["first"] });
  expect(read("checkout/docs/reference/test-results.md")).toContain(`**Failed** on \`${candidate}\``);
  write("first", ":");
  const fix = commit("two");
  expect(record("--since", candidate)).toMatchObject({ status: 0, ran: ["first", "quick"] });
  expect(readResults()).toMatchObject({
    first: { passed: { commit: fix } },
    second: { passed: { commit: candidate } },
  });
  expect(record("--since", fix).ran).toEqual(["second"]);
});

test("a failure outweighs an earlier pass of the same source, and a skipped test is a failure", () => {
  expect(record("quick").status).toBe(0);
  write("quick", `echo '{"numPassedTests":1,"testResults":[{"assertionResults":[{"status":"pending"}]}]}' >"$2"`);
  expect(record("quick").status).toBe(1);
  expect(record()).toMatchObject({ status: 1, ran: ["first", "second"] });
});

test("a test set marked as exempt in test-results.json runs only when requested by name, and passing removes the exemption", () => {
  write("checkout/.ci/test-results.json", `\uFEFF${JSON.stringify({ first: { exception: "No image." } })}\r\n`);
  expect(record()).toMatchObject({ status: 0, ran: ["second", "quick"] });
  expect(read("checkout/docs/reference/test-results.md")).toContain("| No image. |");
  record("first");
  expect(Object.keys(readResults().first)).toEqual(["passed"]);
});

test("with a time limit, a test set is not started if its last recorded duration exceeds the remaining time", () => {
  write("checkout/.ci/test-results.json", JSON.stringify({ first: { passed: { commit: "unknown", seconds: 3_600 } } }));
  expect(record("--minutes", "30")).toMatchObject({ status: 3, ran: ["second", "quick"] });
});

test.each(["the time limit", "SIGINT"])(
  "%s ends the running set and removes its lab, and the next run resumes",
  async (cause) => {
    write("first", 'echo $$ >"$STATE/pid"; echo container >"$STATE/lab"; exec sleep 600');
    const limit = cause === "SIGINT" ? [] : ["--minutes", "0.1"];
    const child = spawn(process.execPath, [".ci/run-tests.cjs", "--record", ...limit], options());
    const exited = once(child, "exit");
    await waitUntil(() => read("lab"), "the lab", { ms: 30_000, everyMs: 50 });
    if (cause === "SIGINT") child.kill(cause);
    expect([(await exited)[0], read("lab"), read("ran"), readResults()]).toEqual([3, "", "first\n", {}]);
    expect(spawnSync("ps", ["-o", "stat=", "-p", read("pid").trim()], { encoding: "utf8" }).stdout).toMatch(
      /^\s*(Z|$)/,
    );
    write("first", ":");
    expect(record()).toMatchObject({ status: 0, ran: ["first", "second", "quick"] });
  },
);

test("a lab that existed before the run is refused, and not removed", () => {
  write("lab", "container");
  expect(record()).toEqual({ status: 2, ran: [], error: expect.stringContaining("Fix:") });
  expect(read("lab")).toBe("container");
});

test.each(["--minutes soon", "--minutes 0", "--since unknown", "third"])(
  "refuses the arguments %s before it runs a set",
  (args) => expect(record(...args.split(" "))).toEqual({ status: 2, ran: [], error: expect.stringContaining("Fix:") }),
);
