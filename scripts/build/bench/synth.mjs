// `npm run bench`: measures synthesis time, compares it with the setup of cdktf's project template, and measures how it
// grows with the number of jobs.
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { performance } from "node:perf_hooks";
import { fileURLToPath } from "node:url";
import bundle from "../../bundle.cjs";

const root = resolve(dirname(fileURLToPath(import.meta.url)), "../../..");
const outdir = mkdtempSync(join(tmpdir(), "gvfx-bench-"));
const env = { ...process.env, CDKTF_OUTDIR: outdir, CHECKPOINT_DISABLE: "1", CI: "1" };

function measureSeconds(command, args) {
  const start = performance.now();
  const result = spawnSync(command, args, { cwd: root, env, encoding: "utf8" });
  if (result.status !== 0) throw new Error(`${command} ${args.join(" ")} failed:\n${result.stdout}${result.stderr}`);
  return (performance.now() - start) / 1000;
}
/** Returns the seconds of the fastest of `n` runs. Slower runs reflect other load on the machine. */
const fastestRunSeconds = (n, command, args) =>
  Math.min(...Array.from({ length: n }, () => measureSeconds(command, args)));

function peakMemory(command, args) {
  // The child process prints its own `process.resourceUsage().maxRSS`, which is in KiB.
  const script = `process.on("exit", () => process.stderr.write("\\nmaxrss " + process.resourceUsage().maxRSS));`;
  const hook = `data:text/javascript,${encodeURIComponent(script)}`;
  const result = spawnSync(command, ["--import", hook, ...args], { cwd: root, env, encoding: "utf8" });
  return Number(/maxrss (\d+)/.exec(result.stderr)[1]) / 1024;
}

try {
  // Use the same command line as cdktf: the `app` setting of cdktf.json.
  const [, ...app] = JSON.parse(readFileSync(join(root, "cdktf.json"), "utf8")).app.split(" ");
  measureSeconds("node", app); // builds the bundle before the timed runs
  const ours = fastestRunSeconds(9, "node", app);
  const start = fastestRunSeconds(9, "node", ["-e", "0"]);
  const memory = peakMemory("node", app);
  const cdktf = join("node_modules", ".bin", "cdktf");
  const throughCdktf = fastestRunSeconds(3, cdktf, ["synth", "--output", outdir]);
  const template = fastestRunSeconds(3, cdktf, ["synth", "--app", "npx tsx main.ts", "--output", outdir]);
  const growth = JSON.parse(
    spawnSync("node", [bundle.freshBundle("scripts/build/bench/growth.ts").file], { cwd: root, env, encoding: "utf8" })
      .stdout,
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
  ];
  for (const [what, figure, held] of rows) console.log(`${held ? "ok  " : "FAIL"} ${what}: ${figure}`);
  if (rows.some(([, , held]) => !held)) process.exitCode = 1;
} finally {
  rmSync(outdir, { recursive: true, force: true });
}
