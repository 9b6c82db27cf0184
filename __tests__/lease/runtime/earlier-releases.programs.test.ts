/**
 * Runs the lease program of each earlier release against the current one, on a real Consul. They meet during an
 * upgrade, and on a legacy host that keeps an old copy of the program.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildSync } from "esbuild";
import type { LeaseSettings, LeaseTimingSettings } from "../../../runtime/worker-lease/settings-types";
import { historySkipReason, RELEASES } from "../../support/releases";
import { describeEachRuntime, describeOnLinux } from "../containment/support/programs";
import { OWNER_KEY } from "./support/consul-double";
import { CONSUL_SKIP_REASON, LEASE_RULES, RealConsul } from "./support/real-consul";
import { Testbed, until, type Wrapper } from "./support/wrapper";

const ROOT = join(__dirname, "../../..");

/**
 * Polls often, so the test is fast, but has long deadlines, so a slow machine does not lose the lease. The lock-delay
 * exceeds the 30 s for which the test waits, so a hand-over passes only if the holder released the lock.
 */
const LONG_DEADLINES: LeaseTimingSettings = {
  ttlMs: 60_000,
  lockDelayMs: 60_000,
  renewEveryMs: 100,
  requestTimeoutMs: 20_000,
  terminateAfterMs: 50_000,
  killAfterMs: 55_000,
  stopGraceMs: 20_000,
};

const git = (...args: string[]) => execFileSync("git", args, { cwd: ROOT, encoding: "utf8" });

/** Returns the text of a release's lease program: its committed bundle, or else a bundle of its sources. */
function releasedProgram(release: string): string {
  const bundle = "runtime/worker-lease.mjs";
  if (git("ls-tree", release, bundle) !== "") return git("show", `${release}:${bundle}`);
  const folder = mkdtempSync(join(tmpdir(), "gvfx-release-"));
  try {
    execFileSync("sh", ["-ec", 'git archive "$0" runtime contracts tsconfig.json | tar -x -C "$1"', release, folder], {
      cwd: ROOT,
    });
    const entries = ["start.ts", "start.mjs"].map((name) => join(folder, "runtime/worker-lease", name));
    return buildSync({
      entryPoints: [entries.find(existsSync)!],
      bundle: true,
      platform: "node",
      format: "esm",
      target: "node20",
      write: false,
    }).outputFiles[0].text;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const readState = async (lease: Wrapper) =>
  JSON.parse((await lease.get("/state")).text) as { phase: string; session: string | null; version: string };

(CONSUL_SKIP_REASON ? describe.skip : describe)(`against a real Consul${CONSUL_SKIP_REASON}`, () => {
  const consul = new RealConsul();
  let testbed: Testbed;
  beforeAll(() => consul.start());
  afterAll(() => consul.stop());
  beforeEach(async () => {
    testbed = new Testbed();
    testbed.writeToken(await consul.createToken(LEASE_RULES));
    await consul.request("PUT", `/v1/kv/${OWNER_KEY}`, "nomad");
  });
  afterEach(async () => {
    await testbed.end();
    await consul.resetLease();
  });

  /** Waits until as many workers have run as there are names, and checks their order and that none overlapped. */
  async function expectWorkers(...names: string[]): Promise<void> {
    await until(
      () => testbed.runs().length >= names.length,
      () => `workers ${names.join(", ")}; there were ${JSON.stringify(testbed.runs())}`,
    );
    expect(testbed.assertSequentialRuns()).toEqual(names);
  }

  /** Waits until `contender` has seen the lock of `holder`, and checks that it stays in standby. */
  async function expectExcluded(contender: Wrapper, holder: Wrapper): Promise<void> {
    const held = await readState(holder);
    await until(
      () => contender.output.includes(`held by session ${held.session}`),
      () => `standby behind session ${held.session}; the log is\n${contender.output}`,
    );
    const waiting = await readState(contender);
    expect([held.phase, waiting.phase]).toEqual(["active", "standby"]);
    expect(contender.phases()).toEqual([]);
    expect(waiting.version).not.toBe(held.version);
    expect((await consul.readLease())?.Session).toBe(held.session);
  }

  describeOnLinux("the current lease program", "user namespaces", () => {
    describeEachRuntime((runtime) => {
      for (const release of RELEASES) {
        const skipReason = historySkipReason(release);
        (skipReason ? test.skip : test)(
          `and that of ${release} exclude each other, and hand over in both directions${skipReason}`,
          async () => {
            const released = releasedProgram(release);
            const start = (name: "earlier" | "current", owner: LeaseSettings["owner"] = "nomad") =>
              testbed.wrapper({
                runtime,
                endpoints: [consul],
                name,
                settings: { owner, timing: LONG_DEADLINES },
                program: name === "earlier" ? () => released : undefined,
              });

            // An upgrade: both have the same owner, so only the lock separates them.
            const earlier = start("earlier");
            await expectWorkers("earlier");
            const current = start("current");
            await expectExcluded(current, earlier);
            expect(await earlier.signal("SIGTERM").ended).toBe(7);
            await expectWorkers("earlier", "current");

            // A rollback of the upgrade.
            await expectExcluded(start("earlier"), current);
            expect(await current.signal("SIGTERM").ended).toBe(7);
            await expectWorkers("earlier", "current", "earlier");

            // A cutover and its rollback: the owner key moves the worker, and both programs keep running.
            start("current", "legacy");
            await consul.request("PUT", `/v1/kv/${OWNER_KEY}`, "legacy");
            await expectWorkers("earlier", "current", "earlier", "current");
            await consul.request("PUT", `/v1/kv/${OWNER_KEY}`, "nomad");
            await expectWorkers("earlier", "current", "earlier", "current", "earlier");
          },
        );
      }
    });
  });
});
