/**
 * `gvfx release` with the real app, under load and on an idle platform. Runs when
 * GVFX_APP_SOURCE names a checkout, which the test clones. Convex is the lab's double, which records the deployed
 * modules and does not run them.
 */
import { randomBytes } from "node:crypto";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FRONTEND_PROXY_PREFIX } from "../../contracts/http";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import { readAppCheckoutSettings } from "../../lab/commands/app-source";
import { startLoadTest } from "../../lab/commands/load/generator";
import { formatLoadTestResult } from "../../lab/commands/load/tally";
import { connect } from "../../scripts/systems/connect";
import { createConvexAccess } from "../../scripts/systems/convex/access";
import { request } from "../../scripts/systems/http";
import { describeUnless } from "../systems/terraform/support/terraform";
import { AppClone, findMissingAppImages } from "./support/app-clone";
import { carriedRate, loadMissing } from "./support/sustainable-rate";
import { interruptCommands, runCli } from "./support/lab-cli";
import {
  apiToken,
  requestConsul,
  CONVEX,
  environment,
  eventually,
  inMachine,
  namespace,
  running,
} from "./support/lab-fixture";
import { check, log, secondsSince, step } from "./support/sequence";
import { sampleWorkerProcesses } from "./support/worker-processes";

const API = "http://127.0.0.1:18787";
const TRAFFIC = `/v1/kv/${kvPaths(namespace).traffic}`;
const SERVER = "backend/src/api/server.ts";
const PULL = /Pull the images onto the nodes/;
const WATCH = /Watch the error rate and the worker \.\.\./;
const FAILS_HALF = 'process.uptime() > 20 && Math.random() < 0.5 && !request.url.endsWith("/health")';

describeUnless(findMissingAppImages() ?? loadMissing(), "releases of the real app", () => {
  let app: AppClone;
  let traffic: string;
  let original: Awaited<ReturnType<typeof observe>>;
  let released: typeof original;

  const failRequests = (fault: string) =>
    app.edit(
      SERVER,
      "app.fetch",
      `((request) => (${fault} ? new Response(null, { status: 500 }) : app.fetch(request)))`,
    );

  beforeAll(async () => {
    app = new AppClone(readAppCheckoutSettings(process.env)!);
    traffic = (await requestConsul(`${TRAFFIC}?raw`)).text;
    await requestConsul(TRAFFIC, { method: "PUT", body: "nomad" });
    // A new lab's worker is still ingesting its first rows.
    await eventually(240, async () => void (await runCli("smoke")));
    original = await observe();
    expect(original.commits).toEqual([app.git("rev-parse", "HEAD")]);
  }, 360_000);
  afterAll(async () => {
    interruptCommands();
    await requestConsul(TRAFFIC, { method: "PUT", body: traffic });
    app.remove();
  });

  step("a one-line change is released without a failed request", 30, async () => {
    app.changeOneLine();
    const stored = await measureRegistry();
    const { status, failed, workers } = await runUnderLoad(app.releaseCommand(), PULL);
    expect({ status, failed }).toEqual({ status: 0, failed: 0 });
    expect(workers).toHaveLength(2);
    const pushed = (await measureRegistry()) - stored;
    log(`pushed ${pushed} KiB`);
    expect(pushed * 1_024).toBeLessThan(10e6);
    released = await observe();
    expect(released).toMatchObject({ health: { edited: true }, commits: [app.git("rev-parse", "HEAD")], pinned: true });
    expect(released.modules.map(({ path }) => path)).toContain("data.js");
    expect(released.untouched).toEqual(original.untouched);
    // No stack has a pending change: neither the app, nor the guardian or the backup.
    const { output } = await runCli("deploy data-plane app cutover --yes");
    expect(output.match(/no change/g)).toHaveLength(3);
  });

  step("a release that is healthy for 20 s and then fails half of its requests rolls itself back", 30, async () => {
    failRequests(FAILS_HALF);
    appendFileSync(join(app.folder, "convex/data.ts"), "\nexport const addedByBadRelease = 1;\n");
    app.commit("Fail half of the requests");
    let modulesMeanwhile: Promise<unknown> | undefined;
    const { status, output } = await runUnderLoad(app.releaseCommand(), PULL, (line) => {
      if (WATCH.test(line)) modulesMeanwhile = readConvexModules();
    });
    expect(status).toBe(1);
    expect(output).toMatch(/The release failed and was rolled back: \d+ of \d+ requests to api failed/);
    expect(await modulesMeanwhile).toEqual(expect.not.arrayContaining(released.modules));
    expect(await observe()).toEqual(released);
  });

  step("a manual rollback needs no checkout, and fails no request", 15, async () => {
    const { status, failed, workers } = await runUnderLoad("release roll-back --yes");
    expect({ status, failed }).toEqual({ status: 0, failed: 0 });
    expect(workers).toHaveLength(2);
    const { output } = await runCli("deploy data-plane app cutover --yes");
    expect(output.match(/no change/g)).toHaveLength(3);
    const { health, commits, pinned, untouched } = original;
    expect(await observe()).toEqual({
      health,
      commits,
      pinned,
      untouched,
      modules: released.modules,
      images: original.images,
    });
  });

  check(
    "release list shows a good release, a failed one and a rollback, and gvfx logs includes the allocations that they replaced",
    3,
    async () => {
      const { releases } = JSON.parse((await runCli("release list --json")).output);
      expect(releases.slice(-3).map(({ kind, outcome }: Record<string, string>) => `${kind} ${outcome}`)).toEqual([
        "release deployed",
        "release failed",
        "rollback deployed",
      ]);
      log((await runCli("release list")).output);
      const { output } = await runCli(`logs ${JOBS.api} --since 2h --grep API.server.started`);
      log(output);
      // Two replicas each of the original, the good, the bad, the restored good and the restored original release.
      expect(output.trim().split("\n").length).toBeGreaterThanOrEqual(10);
    },
  );

  step(
    "on an idle platform, a release is not rolled back for an image pull that outlasts Nomad's healthy deadline, or for one failing page load",
    30,
    async () => {
      app.git("reset", "--quiet", "--hard", original.commits[0]);
      failRequests('request.url.includes("/broken")');
      // At 1 Mbit/s, the two nodes need a little more than the deadline for this file.
      const deadline = environment.rollout.healthyDeadline.milliseconds / 1_000;
      writeFileSync(join(app.folder, "backend/src/ballast.bin"), randomBytes(deadline * 64_000));
      app.commit("Break one page");
      const shape = (line: string) => inMachine("registry-tailnet", "tc", "qdisc", ...line.split(" "));
      await shape("replace dev tailscale0 root tbf rate 1mbit burst 128kb latency 2s");
      let page: Promise<{ status: number }[]> | undefined;
      const { status, output } = await runLogged(app.releaseCommand(), (line) => {
        if (/api 0 of \d+ failed/.test(line))
          page ??= Promise.all(
            [1, 2, 3, 4, 5, 6].map((id) => request(`http://127.0.0.1:13000${FRONTEND_PROXY_PREFIX}/broken/${id}`)),
          );
      }).finally(() => shape("del dev tailscale0 root"));
      expect(Number(/Pull the images onto the nodes \(([\d.]+) s/.exec(output)![1])).toBeGreaterThan(deadline);
      expect((await page!).filter((response) => response.status >= 500)).toHaveLength(6);
      expect(status).toBe(0);
    },
  );

  check("idle: a release whose worker crashes every minute is rolled back, even without user traffic", 20, async () => {
    const before = await observe();
    app.git("reset", "--quiet", "--hard", original.commits[0]);
    appendFileSync(join(app.folder, "backend/src/jobs/worker.ts"), "setTimeout(() => process.exit(1), 58_000);\n");
    app.commit("Crash the worker");
    const { status, output } = await runLogged(app.releaseCommand());
    expect([status, output]).toEqual([1, expect.stringContaining("rolled back: the worker crashed")]);
    expect(await observe()).toEqual(before);
  });

  check(
    "on an idle platform, a faulty release that follows an interrupted faulty release is rolled back to the last good one",
    30,
    async () => {
      const before = await observe();
      app.git("reset", "--quiet", "--hard", original.commits[0]);
      failRequests(FAILS_HALF);
      app.commit("Fail half of the requests");
      const interrupt = new AbortController();
      const onLine = (line: string) => void (WATCH.test(line) && interrupt.abort());
      await runCli(app.releaseCommand(), { signal: interrupt.signal, onLine, accept: [130] });
      appendFileSync(join(app.folder, "README.md"), "No fix.\n");
      app.commit("Fix nothing");
      const { status, output } = await runLogged(app.releaseCommand());
      expect([status, output]).toEqual([1, expect.stringMatching(/rolled back: \d+ of \d+ requests to api failed/)]);
      expect(await observe()).toEqual(before);
    },
  );
});

/** Returns the size of the registry's storage in KiB. */
async function measureRegistry(): Promise<number> {
  return parseInt((await inMachine("registry", "du", "-sk", "/var/lib/registry")).output);
}

function runLogged(command: string, onLine: (line: string) => void = () => undefined) {
  log(`$ gvfx ${command}`);
  return runCli(command, {
    env: { GVFX_ENV: process.env.GVFX_E2E_LAB ?? "lab", GVFX_APP_SOURCE: undefined },
    accept: [0, 1, 3],
    onLine(line) {
      log(`  ${line}`);
      onLine(line);
    },
  });
}

async function readConvexModules(): Promise<{ path: string; hash: string }[]> {
  const adminKey = await createConvexAccess(connect(environment, {}), "nomad").adminKey();
  const { text } = await request(`${CONVEX}/api/get_config_hashes`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ adminKey }),
  });
  return JSON.parse(text).moduleHashes;
}

/** Returns what serves, what the lock file pins, and the allocations that a release must not replace. */
async function observe() {
  const { release } = JSON.parse((await runCli("status --json", { accept: [0, 1, 3] })).output);
  const untouched = (
    await Promise.all([JOBS.guardian, JOBS.backupStream, JOBS.frontend, JOBS.rlService].map(running))
  ).flat();
  expect(untouched).toHaveLength(2 + environment.replicas.frontend + environment.replicas.rlService);
  expect(release.pending).toBeUndefined();
  return {
    health: JSON.parse((await request(`${API}/health`, { headers: { "x-gvfx-side": "nomad" } })).text),
    commits: release.running.map(({ commit }: { commit: string }) => commit),
    pinned: release.pinned,
    images: JSON.parse(readFileSync(environment.images.lockFile!, "utf8")),
    modules: await readConvexModules(),
    untouched: untouched.map(({ ID, JobVersion }) => ({ ID, JobVersion })),
  };
}

/**
 * Runs a command under load, and asserts that no two workers overlap.
 * @param loadFrom the step at which the load starts. The build before it uses every core of the lab's host
 */
async function runUnderLoad(command: string, loadFrom?: RegExp, onLine: (line: string) => void = () => undefined) {
  const [token, stop, began] = [await apiToken(), new AbortController(), Date.now()];
  const start = () => ({
    workers: sampleWorkerProcesses(),
    load: startLoadTest({
      url: API,
      rate: carriedRate(),
      reads: ["/health", "/risk-limits"],
      // The gateway never retries a write, so it shows every request that a replica drops.
      write: { path: "/idea-notes/load", share: 0.1, body: (id) => ({ note: id }) },
      token,
      signal: stop.signal,
    }),
  });
  let started = loadFrom ? undefined : start();
  const { status, output } = await runLogged(command, (line) => {
    if (loadFrom?.test(line)) started ??= start();
    onLine(line);
  }).finally(() => stop.abort());
  const seconds = secondsSince(began);
  if (!started) throw new Error(`the command ended before ${loadFrom}`);
  const [load, { workers, overlaps }] = [await started.load.done, await started.workers()];
  log(
    `exit ${status} after ${seconds} s; ${workers.length} workers, ${overlaps.length} overlaps\n${formatLoadTestResult(load)}`,
  );
  expect(overlaps).toEqual([]);
  expect(load.byMethod.POST.sent).toBeGreaterThan(100);
  return { status, output, workers, failed: load.failed };
}
