"use strict";
/** `run-tests.cjs --record`: runs the sets that have not passed yet in a clone of HEAD, and records their results. */
const { execFileSync, spawn, spawnSync } = require("node:child_process");
const { once } = require("node:events");
const { chmodSync, closeSync, mkdirSync, openSync, readFileSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { setTimeout: pause } = require("node:timers/promises");
const { createTemporaryFolder } = require("../__tests__/jest/temporary-folder.cjs");
const { readResults, RESULTS_FILE, RESULTS_PAGE, writeResults } = require("./test-results.cjs");
const { commit, scheduled } = require("./test-sets.cjs");

const ROOT = join(__dirname, "..");
const LOGS = ".gvfx/test-logs";
/** The sets of every commit come last, because each fix for another set outdates their results. */
const SETS = { ...scheduled, ...commit };
/** Git pathspecs of everything that a result can depend on. */
const SOURCE = ["--", ".", `:!${RESULTS_FILE}`, `:!${RESULTS_PAGE}`];
/** Pathspecs of what every result depends on. A page of the manual counts only for the sets that read it. */
const CODE = [...SOURCE, ":!*.md"];
/** The S3 server of the disaster tests, which `lab down` leaves. */
const S3_CONTAINER = "gvfx-offsite-s3";
/** How long an interrupted set may take to exit, before it is killed. */
const EXIT_WITHIN_MS = 20_000;

const git = (cwd, ...args) => execFileSync("git", args, { cwd, encoding: "utf8" }).trim();
const gitSucceeds = (...args) => spawnSync("git", args, { cwd: ROOT, stdio: "ignore" }).status === 0;

/** @returns {string[]} the ids of the containers of any lab; none without a Docker engine */
function listLabContainers() {
  const args = ["ps", "--all", "--quiet", "--filter", "name=^gvfx-lab-", "--filter", `name=^${S3_CONTAINER}$`];
  return spawnSync("docker", args, { encoding: "utf8" }).stdout?.split("\n").filter(Boolean) ?? [];
}

/** @param {string} clone @throws Error if a container remains */
function removeLab(clone) {
  const options = { cwd: clone, stdio: "ignore", env: { ...process.env, GVFX_ENV: "lab" } };
  spawnSync("docker", ["rm", "--force", "--volumes", S3_CONTAINER], options);
  spawnSync(process.execPath, ["scripts/gvfx.mjs", "lab", "down"], options);
  if (listLabContainers().length > 0) throw new Error("The lab was not removed.\nFix: npm run gvfx -- lab down");
}

/**
 * Judges a set's recorded result.
 * @param {string} name
 * @param {{ head: string, since?: string }} commits
 * @returns {"passed" | "failed" | "exempt" | "pending"}
 */
function judge(name, { head, since }) {
  const { passed, failed, exception } = readResults()[name] ?? {};
  const isUnchanged = (run, paths) => gitSucceeds("diff", "--quiet", run.commit, head, ...paths);
  const hasSamePages = (run) =>
    run.pages?.length === 0 || isUnchanged(run, ["--", ...(run.pages ?? ["*.md"]), `:!${RESULTS_PAGE}`]);
  const hasSameSource = (run) => run !== undefined && isUnchanged(run, CODE) && hasSamePages(run);
  const isAncestor = (older, newer) => gitSucceeds("merge-base", "--is-ancestor", older, newer);
  const isRecent = (run) => run && since && isAncestor(since, run.commit) && isAncestor(run.commit, head);
  if (!failed && (hasSameSource(passed) || (name in scheduled && isRecent(passed) && hasSamePages(passed))))
    return "passed";
  if (exception) return "exempt";
  return hasSameSource(failed) ? "failed" : "pending";
}

/** @param {string} head @returns {string} the folder of a clone with its packages installed */
function createClone(head) {
  const parent = createTemporaryFolder();
  // The containment tests run programs from the clone as "nobody".
  chmodSync(parent, 0o755);
  const clone = join(parent, "clone");
  git(ROOT, "clone", "--quiet", "--no-checkout", ".", clone);
  git(clone, "checkout", "--quiet", "-B", "main", head);
  execFileSync("npm", ["ci", "--no-audit", "--no-fund"], { cwd: clone, stdio: ["ignore", "ignore", "inherit"] });
  return clone;
}

/** @param {string} clone @returns {string} the file in which page-reads.cjs logs the pages that a set reads */
const getPageLog = (clone) => join(clone, "../page-reads");

/** @param {string} clone @returns {string[]} the pages that the last set read, in the clone or in a copy of it */
function listReadPages(clone) {
  const read = readFileSync(getPageLog(clone), "utf8").split("\n");
  const pages = git(clone, "ls-files", "*.md").split("\n");
  // The longest match, so that docs/README.md does not count as README.md.
  const longestFirst = pages.toSorted((a, b) => b.length - a.length);
  const found = new Set(read.map((file) => longestFirst.find((page) => file.endsWith(`/${page}`))));
  return pages.filter((page) => found.has(page));
}

/** @param {number} group @param {NodeJS.Signals | 0} signal @returns {boolean} whether the group has a process */
function signalGroup(group, signal) {
  try {
    return process.kill(-group, signal);
  } catch {
    return false;
  }
}

/**
 * Runs one set, with its output in a log file, and ends every process that it leaves.
 * @param {string} name @param {string} clone @param {AbortSignal} signal
 * @returns {Promise<boolean>} whether it passed
 */
async function runInClone(name, clone, signal) {
  writeFileSync(getPageLog(clone), "");
  mkdirSync(join(ROOT, LOGS), { recursive: true });
  const log = openSync(join(ROOT, LOGS, `${name}.log`), "w", 0o600);
  // These would select other tests or another lab, or keep the lab.
  const inherited = Object.entries(process.env).filter(([key]) => !/^GVFX_(ENV|E2E(_KEEP|_REUSE|_LAB)?)$/.test(key));
  const child = spawn(process.execPath, [".ci/run-tests.cjs", "--fail-on-skip", name], {
    cwd: clone,
    detached: true,
    stdio: ["ignore", log, log],
    env: {
      ...Object.fromEntries(inherited),
      CI: "true",
      GVFX_MODEL_RUNS: "2000",
      GVFX_ORDERS: "1000",
      GVFX_PAGE_READS: getPageLog(clone),
      NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ""} --require ${JSON.stringify(join(clone, ".ci/page-reads.cjs"))}`,
    },
  });
  closeSync(log);
  const [status] = await once(child, "exit", { signal }).catch(() => []);
  const deadline = Date.now() + EXIT_WITHIN_MS;
  for (let isAlive = signalGroup(child.pid, "SIGTERM"); isAlive && Date.now() < deadline; await pause(200))
    isAlive = signalGroup(child.pid, 0);
  signalGroup(child.pid, "SIGKILL");
  return status === 0;
}

/** @param {string} name @param {string} clone @param {string} head @param {AbortSignal} signal */
async function runAndRecord(name, clone, head, signal) {
  if (listLabContainers().length > 0)
    throw new Error(
      "A lab exists on this machine, and another run may be using it.\n" +
        `Fix: wait for that run, or remove the lab: npm run gvfx -- lab down; docker rm --force ${S3_CONTAINER}`,
    );
  console.log(`${name}: running, with its output in ${LOGS}/${name}.log`);
  const began = Date.now();
  const hasPassed = await runInClone(name, clone, signal);
  const run = {
    commit: head,
    date: new Date().toJSON().slice(0, 10),
    seconds: Math.round((Date.now() - began) / 1e3),
    ...(!SETS[name].checksManual && { pages: listReadPages(clone) }),
  };
  const isFinished = hasPassed || !signal.aborted;
  if (isFinished) {
    const results = readResults();
    writeResults({ ...results, [name]: hasPassed ? { passed: run } : { ...results[name], failed: run } });
  }
  console.log(`${name}: ${hasPassed ? "passed" : isFinished ? "FAILED" : "stopped"} after ${run.seconds} s`);
  if (SETS[name].lab) removeLab(clone);
  git(clone, "reset", "--quiet", "--hard");
  git(clone, "clean", "-qdffx", "--exclude=/node_modules");
}

/**
 * @param {readonly string[]} names sets to run whatever their results; none selects every pending set
 * @param {{ minutes?: string, since?: string }} options
 * @returns {Promise<number>} the exit status: 0 if each selected set has passed or is exempt, 1 if one failed, else 3
 */
exports.recordSets = async (names, { minutes, since }) => {
  // The upper limit is that of a timer.
  if (minutes !== undefined && !(Number(minutes) > 0 && Number(minutes) < 35_000))
    throw new Error(`--minutes is "${minutes}", which is no time limit.\nFix: give a number, such as --minutes 120`);
  const head = git(ROOT, "rev-parse", "--short=8", "HEAD");
  if (since !== undefined && !gitSucceeds("merge-base", "--is-ancestor", since, head))
    throw new Error(`--since is "${since}", which is not in the history of HEAD.\nFix: name the release candidate`);
  if (git(ROOT, "status", "--porcelain", ...SOURCE)) console.log(`Uncommitted changes are not tested, only ${head}.`);

  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => stop.abort());
  const deadline = Date.now() + Number(minutes ?? Infinity) * 60_000;
  if (minutes) setTimeout(() => stop.abort(), deadline - Date.now()).unref();

  const selected = names.length > 0 ? names : Object.keys(SETS);
  const waiting = new Set(selected.filter((name) => names.length > 0 || judge(name, { head, since }) === "pending"));
  writeResults(readResults());
  let clone;
  for (const name of waiting) {
    const { passed } = readResults()[name] ?? {};
    if (stop.signal.aborted || Date.now() + (passed?.seconds ?? 0) * 1_000 > deadline) continue;
    if (SETS[name].app && !process.env.GVFX_APP_SOURCE) {
      console.log(`${name}: not run, because it needs the app.\nFix: set GVFX_APP_SOURCE to its checkout`);
      continue;
    }
    await runAndRecord(name, (clone ??= createClone(head)), head, stop.signal);
    if (!stop.signal.aborted) waiting.delete(name);
  }

  const states = selected.map((name) => [name, waiting.has(name) ? "pending" : judge(name, { head, since })]);
  const list = (state) => states.flatMap(([name, actual]) => (actual === state ? name : [])).join(" ");
  console.log(`\n== summary of ${head}`);
  for (const state of ["passed", "exempt", "pending", "failed"])
    if (list(state)) console.log(`${state}: ${list(state)}`);
  if (list("failed")) console.log(`Fix: find the cause in ${LOGS}. Commit its fix, or name the set to run it again`);
  return list("failed") ? 1 : list("pending") ? 3 : 0;
};
