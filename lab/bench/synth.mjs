// `npm run bench`: measures synthesis time, compares it with the setup of cdktf's project template, and measures how it
// and `npm start` grow with the environment. It empties the checkout's build caches.
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { performance } from "node:perf_hooks";
import { fileURLToPath } from "node:url";
import { require as requireSource } from "tsx/cjs/api";
import bundle from "../../scripts/bundle.cjs";

const root = resolve(dirname(fileURLToPath(import.meta.url)), "../..");
const outdir = mkdtempSync(join(tmpdir(), "gvfx-bench-"));
const projects = mkdtempSync(join(tmpdir(), "gvfx-bench-projects-"));
const load = (path) => requireSource(join(root, path), import.meta.url);
const { quoteIfNeeded } = load("contracts/shell.ts");
const cdktfSettings = JSON.parse(readFileSync(join(root, "cdktf.json"), "utf8"));
const env = { ...process.env, CDKTF_OUTDIR: outdir, CHECKPOINT_DISABLE: "1", CI: "1" };

function measureSeconds(command, args, options = { cwd: root, env }) {
  const start = performance.now();
  const result = spawnSync(command, args, { ...options, encoding: "utf8" });
  if (result.status !== 0) throw new Error(`${command} ${args.join(" ")} failed:\n${result.stdout}${result.stderr}`);
  return (performance.now() - start) / 1000;
}
/** Returns the seconds of the fastest of `n` runs. Slower runs reflect other load on the machine. */
const fastestRunSeconds = (n, ...run) => Math.min(...Array.from({ length: n }, () => measureSeconds(...run)));

function peakMemory(command, args) {
  // The child process prints its own `process.resourceUsage().maxRSS`, which is in KiB.
  const script = `process.on("exit", () => process.stderr.write("\\nmaxrss " + process.resourceUsage().maxRSS));`;
  const hook = `data:text/javascript,${encodeURIComponent(script)}`;
  const result = spawnSync(command, ["--import", hook, ...args], { cwd: root, env, encoding: "utf8" });
  return Number(/maxrss (\d+)/.exec(result.stderr)[1]) / 1024;
}

/** Returns the seconds of each npm command, in a temporary project that has only `environment`. */
function measureProject(folder, environment) {
  const cwd = join(projects, folder);
  const source = (path) => quoteIfNeeded(join(root, path));
  const scripts = {
    start: `node ${source("scripts/gvfx.mjs")} preview`,
    synth: `${source("node_modules/.bin/cdktf")} synth`,
  };
  const write = (file, content) => writeFileSync(join(cwd, file), content);
  mkdirSync(cwd);
  write("package.json", JSON.stringify({ scripts }));
  write("cdktf.json", JSON.stringify({ ...cdktfSettings, app: `node ${source("scripts/synth.cjs")}` }));
  write(`gvfx.${environment.name}.ts`, `export default ${JSON.stringify(environment)};`);
  const options = { cwd, env: { ...env, CDKTF_OUTDIR: undefined, GVFX_ENV: environment.name } };
  for (const cache of ["bundle", "runtime"]) rmSync(join(root, "dist", cache), { recursive: true, force: true });
  return {
    "npm start, cold cache": measureSeconds("npm", ["start"], options),
    "npm start": fastestRunSeconds(3, "npm", ["start"], options),
    "npm run synth": fastestRunSeconds(4, "npm", ["run", "synth"], options),
  };
}

/** Returns a row for each npm command, with the example environment and with ten times its pairs, jobs and services. */
function compareEnvironments() {
  const { production } = load("environments/example.ts");
  const base = { ...production, name: "bench", backend: { kind: "local", folder: ".gvfx/state/bench" } };
  const usual = measureProject("usual", base);
  const large = measureProject("large", load("lab/bench/large-environment.ts").largeEnvironment(base));
  return Object.keys(usual).map((command) => [
    command,
    `${usual[command].toFixed(2)} s, and ${large[command].toFixed(2)} s with the large environment`,
    large[command] <= 2 * usual[command],
  ]);
}

try {
  // Use the same command line as cdktf: the `app` setting of cdktf.json.
  const [, ...app] = cdktfSettings.app.split(" ");
  measureSeconds("node", app); // builds the bundle before the timed runs
  const ours = fastestRunSeconds(9, "node", app);
  const start = fastestRunSeconds(9, "node", ["-e", "0"]);
  const memory = peakMemory("node", app);
  const cdktf = join("node_modules", ".bin", "cdktf");
  const throughCdktf = fastestRunSeconds(3, cdktf, ["synth", "--output", outdir]);
  const template = fastestRunSeconds(3, cdktf, ["synth", "--app", "npx tsx main.ts", "--output", outdir]);
  const growth = JSON.parse(
    spawnSync("node", [bundle.freshBundle("lab/bench/growth.ts").file], { cwd: root, env, encoding: "utf8" }).stdout,
  );
  const rows = [
    ["synth of all four stacks, what cdktf.json runs", `${ours.toFixed(2)} s`, ours <= 0.5],
    ["that is", `${(ours / start).toFixed(1)} times the start of Node itself`, true],
    ["its peak memory", `${memory.toFixed(0)} MB`, memory < 150],
    ["cdktf synth", `${throughCdktf.toFixed(2)} s`, true],
    ["with tsx, as in cdktf's template, it takes", `${(template / throughCdktf).toFixed(1)} times as long`, true],
    [
      `10 times the services (${growth.jobs * 10} jobs) take`,
      `${(growth.x10 / growth.x1).toFixed(1)} times as long`,
      growth.x10 / growth.x1 <= 10,
    ],
    [
      `100 times the services (${growth.jobs * 100} jobs) take`,
      `${(growth.x100 / growth.x1).toFixed(1)} times as long`,
      growth.x100 / growth.x1 <= 100,
    ],
    ...compareEnvironments(),
  ];
  for (const [what, figure, held] of rows) console.log(`${held ? "ok  " : "FAIL"} ${what}: ${figure}`);
  if (rows.some(([, , held]) => !held)) process.exitCode = 1;
} finally {
  for (const folder of [outdir, projects]) rmSync(folder, { recursive: true, force: true });
}
