/** `gvfx release`, `release list` and `release roll-back`, with a double of the platform and a real Git repository. */
import { rmSync } from "node:fs";
import { hostname, userInfo } from "node:os";
import type { Environment } from "../../environments/schema";
import { createReleaseCommand, type ReleaseCommandDependencies } from "../../scripts/release/command";
import { parsed } from "../command/support/parsed";
import { expectTranscript, type Said } from "../command/support/transcript";
import { reportAt } from "../health/acceptance/support/worker-report";
import { environment } from "../jobs/support/example-environment";
import { AppRepository, GIT_VARIABLES } from "./support/app-repository";
import { imagesOf, NOW, PlatformDouble, type Defect } from "./support/platform-double";
import { InconclusiveResultError } from "../../scripts/procedure/observe";

let app: AppRepository;
let [first, second, third]: string[] = [];
let platform: PlatformDouble;
beforeAll(() => {
  app = new AppRepository();
  [first, second, third] = ["Start", "Add a route", "Change the schema"].map((subject) => app.commit(subject));
});
beforeEach(() => void (platform = new PlatformDouble(first)));
afterAll(() => rmSync(app.folder, { recursive: true }));

async function gvfx(
  args: readonly string[],
  io: ReleaseCommandDependencies = {},
  env: Environment = environment,
): Promise<Said> {
  const [written, errorOutput]: string[][] = [[], []];
  const command = createReleaseCommand(() => env, {
    variables: GIT_VARIABLES,
    write: (text) => written.push(text),
    logError: (text) => errorOutput.push(text),
    now: () => new Date("2026-03-01T12:00:00Z"),
    ask: undefined,
    createOperations: (_, { consent }) => platform.operations(consent.accepted ? undefined : consent.ask),
    ...io,
  });
  await parsed(command, args, (text) => void errorOutput.push(text));
  const status = process.exitCode;
  process.exitCode = undefined;
  return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status };
}
const release = (commit: string) => gvfx([commit, "--source", app.folder, "--yes"]);
const rollBack = (...args: string[]) => gvfx(["roll-back", ...args, "--yes"]);

async function scene(name: string, title: string, args: string[], io?: ReleaseCommandDependencies): Promise<void> {
  const changing = [
    [app.folder, "‹app›"],
    [/^\[ *\d+ s\] /gm, ""],
    [/ \([\d.]+ s\)$/gm, ""],
    [new RegExp(`${userInfo().username}@${hostname()} *`, "g"), "‹user@host› "],
    [/ by +subject/g, " by  subject"],
    [/\(git rev-parse: .*\)/g, "(‹git›)"],
  ] as const;
  const [, ...subcommand] = name.split(" ");
  expectTranscript(name, args, await gvfx([...subcommand, ...args], io), changing, title);
}

const serves = (commit: string) => {
  const digests = (images: object) => Object.values(images).map(({ digest }) => digest);
  const { lock, jobs, functions, history } = platform.state();
  expect({ lock: digests(lock), jobs: digests(jobs), functions, pending: history?.pending }).toEqual({
    lock: digests(imagesOf(commit)),
    jobs: digests(imagesOf(commit)),
    functions: commit,
    pending: undefined,
  });
};
const outcomes = () =>
  platform.state().history.releases.map(({ id, kind, outcome }: Record<string, string>) => `${id} ${kind} ${outcome}`);

/** Makes every operation from the named checkpoint on throw, as if the process had been killed there. */
function killAt(checkpoint: string): void {
  let dead = false;
  platform.checkpoint = (name) => {
    if ((dead ||= name === checkpoint)) throw new Error("killed");
  };
}
const revive = () => void (platform.checkpoint = () => undefined);

describe("release", () => {
  test("deploys HEAD's Convex functions, then its images, and pins the images in the lock file", async () => {
    await scene("release", "", ["--source", app.folder, "--yes"]);
    serves(third);
    expect(platform.changes).toEqual([`functions ${third}`, `images gvfx-${third}-0123456789ab`]);
    expect(outcomes()).toEqual(["1 deploy deployed", "2 release deployed"]);
  });

  test("pins the new images in the lock file only after the last check has passed", async () => {
    const pinnedAt: string[] = [];
    platform.checkpoint = (name) => void (platform.lock.backend.source !== first && pinnedAt.push(name));
    await release(second);
    expect(pinnedAt).toEqual(["after pin", "before read", "after read", "before write", "after write"]);
  });

  test("reviews the functions while it checks the platform, and reports the platform's fault if both fail", async () => {
    let failCheck: (error: Error) => void;
    const checkPlatform = () => new Promise<void>((_, reject) => (failCheck = reject));
    const reviewFunctions = async (): Promise<string[]> => {
      setImmediate(() => failCheck(new Error("a restore is unfinished")));
      throw new Error("Convex does not answer");
    };
    const createOperations = () => ({ ...platform.operations(), checkPlatform, reviewFunctions });
    const { status, errorOutput } = await gvfx([second, "--source", app.folder, "--yes"], { createOperations });
    expect([status, platform.builds]).toEqual([2, 0]);
    expect(errorOutput).toContain("a restore is unfinished");
    expect(errorOutput).not.toContain("Convex does not answer");
  });

  test("reads the checkout path from GVFX_APP_SOURCE, and adds no history entry when the deployed commit is released again", async () => {
    await release(third);
    const before = platform.state();
    platform.functions = "as restored from a backup";
    expect((await gvfx(["--yes"], { variables: { ...GIT_VARIABLES, GVFX_APP_SOURCE: app.folder } })).status).toBe(0);
    expect(platform.state()).toEqual(before);
  });

  test.each<Defect>(["never healthy", "fails requests", "fails a smoke check", "functions refused"])(
    "leaves the previous release running and pinned when the new release has the defect '%s'",
    async (defect) => {
      await release(second);
      platform.defects.set(third, defect);
      expect((await release(third)).status).toBe(1);
      serves(second);
      expect(outcomes().at(-1)).toBe("3 release failed");
    },
  );

  test("rolls a failed first release back to the images and Convex functions that were deployed before any release", async () => {
    platform.defects.set(third, "fails requests");
    platform.schemaChanges = ["the Convex schema differs"];
    await scene("release", "rolled back", [third, "--source", app.folder, "--yes"]);
    serves(first);
    expect(platform.lock.backend.source).toBe(first);
  });

  test("is refused if the running images' tags name no commit, unless the Convex functions deployed by the data move are known", async () => {
    platform.lock = platform.jobs = imagesOf(first, "latest");
    platform.defects.set(third, "fails requests");
    await scene("release", "unknown functions", [third, "--source", app.folder, "--yes"]);
    expect([platform.builds, platform.changes]).toEqual([0, []]);
    platform.dataMoveFunctions = first;
    await release(third);
    serves(first);
  });

  const SHIFTED = reportAt(NOW, ["BTC-USDT 1h", "ETH-USDT 4h"]);
  const UNCOMPARED = { ...reportAt(NOW), comparison: undefined };
  const lacking = (...missing: string[]) => ({ ...reportAt(NOW), missing });
  test.each([
    ["shifts candles", reportAt(NOW), SHIFTED, 1],
    ["shifts candles, and the previous worker had no report", new Error("no report"), SHIFTED, 1],
    ["shifts candles, and the previous worker had no comparison", UNCOMPARED, SHIFTED, 1],
    ["fixes a difference", SHIFTED, reportAt(NOW), 0],
    ["leaves a difference", SHIFTED, SHIFTED, 3],
    ["removes a function while rows differ", SHIFTED, { ...SHIFTED, missing: ["a"] }, 1],
    ["removes a second function", lacking("a"), lacking("a", "b"), 1],
    ["leaves a function missing", lacking("a"), lacking("a"), 3],
    ["restores a function", lacking("a"), reportAt(NOW), 0],
    ["finds the feed paused", reportAt(NOW), { ...reportAt(NOW), isPaused: true }, 3],
    ["meets a ban", reportAt(NOW), { ...UNCOMPARED, comparisonError: "the exchange has banned this address" }, 3],
    ["has a worker without a report", reportAt(NOW), new Error("no report"), 3],
    ["has no worker on Nomad", undefined, undefined, 3],
  ])(
    "the market data checks decide the exit status and the rollback of a release that %s",
    async (_, before, after, status) => {
      platform.reports.set(first, before).set(second, after);
      expect((await release(second)).status).toBe(status);
      serves(status === 1 ? first : second);
    },
  );

  test("reports the missing app function and the differing candle series when the market data checks fail", async () => {
    platform.reports.set(second, { ...SHIFTED, missing: ["runBingxMarketDataIngest in src/services/ingest"] });
    await scene("release", "wrong market data", [second, "--source", app.folder, "--yes"]);
  });

  test("can be rolled back to an earlier release whose market data differs from the exchange's", async () => {
    platform.reports.set(first, SHIFTED);
    await release(second);
    expect((await rollBack()).status).toBe(0);
    serves(first);
  });

  test("is not rolled back for a check that already failed before the release, but is not reported as a success either", async () => {
    platform.brokenChecks.push("fresh");
    platform.unreadableGateway = true;
    await scene("release", "unhealthy before", [second, "--source", app.folder, "--yes"]);
    serves(second);
  });

  test.each([
    ["release", () => release(second)],
    ["rollback of that release", () => release(second).then(() => (killAt("before apply"), rollBack()))],
  ])(
    "rolls back to the last good release if it fails while superseding an interrupted operation (%s)",
    async (_, interrupted) => {
      platform.defects.set(second, "fails requests").set(third, "fails requests");
      killAt("before watch");
      await interrupted();
      revive();
      expect((await release(third)).status).toBe(1);
      serves(first);
    },
  );

  test.each([
    ["review", 0],
    ["pull", 1],
  ])("changes nothing on the platform if its %s step fails", async (operation, builds) => {
    const before = platform.state();
    killAt(`before ${operation}`);
    expect((await release(second)).status).toBe(2);
    expect([platform.state(), platform.changes, platform.builds]).toEqual([before, [], builds]);
  });

  test("changes nothing if the operator declines the Terraform plan", async () => {
    const before = platform.state();
    await scene("release", "declined", [second, "--source", app.folder], { ask: async () => "n" });
    expect([platform.state(), platform.changes]).toEqual([before, []]);
  });

  test("starts no rollback if the Terraform plan fails, because a rollback would apply unapproved changes", async () => {
    const before = platform.state();
    platform.checkpoint = (name) => {
      if (name === "before plan") throw new Error("the plan failed");
    };
    expect(await release(second)).toMatchObject({ status: 2, errorOutput: expect.not.stringContaining("unfinished") });
    expect([platform.state(), platform.changes]).toEqual([before, []]);
  });

  test("rolls a failing release back even if Consul is down and the release history cannot be written", async () => {
    platform.defects.set(second, "fails requests");
    let down = false;
    platform.checkpoint = (name) => {
      down ||= name === "after watch";
      if (down && name === "before read") throw new Error("Consul is down");
    };
    expect((await release(second)).status).toBe(2);
    expect([platform.jobs, platform.lock, platform.functions]).toEqual([
      imagesOf(first, first),
      imagesOf(first, first),
      first,
    ]);
  });

  test("stays unfinished until the next release if Convex rejects the previous functions during the rollback", async () => {
    platform.defects.set(second, "fails requests").set(first, "functions refused");
    await scene("release", "schema cannot be restored", [second, "--source", app.folder, "--yes"]);
    expect([platform.jobs, platform.lock, platform.functions]).toEqual([
      imagesOf(first, first),
      imagesOf(first, first),
      second,
    ]);
    expect((await release(third)).status).toBe(0);
    serves(third);
    expect(outcomes()).toEqual(["1 deploy deployed", "2 release failed", "3 release deployed"]);
  });

  test("is refused before the build if there is no checkout, an unknown commit, no terminal to confirm in, or uncommitted changes", async () => {
    await scene("release", "no checkout", ["--yes"]);
    await scene("release", "unknown commit", ["v9", "--source", app.folder, "--yes"]);
    await scene("release", "no terminal", ["--source", app.folder]);
    app.write({ "convex/data.ts": "edited" });
    await scene("release", "uncommitted changes", ["--source", app.folder, "--yes"]).finally(() =>
      app.git("checkout", "--quiet", "."),
    );
    expect(platform.builds).toBe(0);
  });

  test("is refused if the release history has an unknown format version, and leaves that history unchanged", async () => {
    platform.history = '{"version":2}';
    await scene("release", "unreadable history", [second, "--source", app.folder, "--yes"]);
    expect(platform.history).toBe('{"version":2}');
  });

  test("Ctrl-C rolls nothing back, and the release resumes without a checkout or a build", async () => {
    platform.checkpoint = (name) => void (name === "after watch" && process.emit("SIGINT"));
    await scene("release", "interrupted", [second, "--source", app.folder, "--yes"]);
    expect([platform.functions, platform.lock.backend.source]).toEqual([second, first]);
    revive();
    await scene("release", "resumed", [second.slice(0, 12), "--yes"]);
    serves(second);
    expect(platform.builds).toBe(1);
  });

  test("trims the history to 50 entries, but keeps the deployed release and its predecessor however many releases fail", async () => {
    await release(second);
    platform.defects.set(third, "fails requests");
    await release(third);
    const history = JSON.parse(platform.history!);
    history.releases.push(...Array.from({ length: 60 }, (_, at) => ({ ...history.releases[2], id: 4 + at })));
    platform.history = JSON.stringify(history);
    await release(third);
    expect(outcomes()).toHaveLength(52);
    await rollBack();
    serves(first);
  });
});

describe("a release command that is killed before or after any operation reaches the same result when it is run again", () => {
  test.each<[string, Defect | undefined, () => Promise<Said>]>([
    ["a good release", undefined, () => release(third)],
    ["a release that fails requests", "fails requests", () => release(third)],
    ["a release that is never healthy", "never healthy", () => release(third)],
    ["a rollback", undefined, () => rollBack()],
  ])("during %s", async (_, defect, command) => {
    await release(second);
    const { history, lock, jobs, functions } = platform;
    const reset = () => {
      platform = Object.assign(new PlatformDouble(first), { history, lock, jobs, functions });
      if (defect) platform.defects.set(third, defect);
    };
    reset();
    const checkpoints: string[] = [];
    platform.checkpoint = (name) => void checkpoints.push(name);
    const { status } = await command();
    const expected = platform.state();
    expect(checkpoints.length).toBeGreaterThan(20);
    // After the last write, the command has finished.
    for (const at of checkpoints.slice(0, -1).keys()) {
      reset();
      let count = 0;
      platform.checkpoint = () => {
        if (count++ >= at) throw new Error("killed");
      };
      expect((await command()).status).toBe(2);
      if (defect) expect(platform.lock).toEqual(lock);
      revive();
      const resumed = await command();
      expect({ killed: checkpoints[at], status: resumed.status, ...platform.state() }).toEqual({
        killed: checkpoints[at],
        status,
        ...expected,
      });
    }
  });
});

describe("release roll-back", () => {
  beforeEach(async () => {
    await release(second);
    await release(third);
    platform.changes.length = 0;
  });

  test("restores the previous images, then the Convex functions, without a build, and lists the schema changes that it cannot undo", async () => {
    platform.schemaChanges = ["the Convex schema differs"];
    await scene("release roll-back", "", ["--yes"]);
    serves(second);
    expect(platform.changes).toEqual([`images gvfx-${second}-0123456789ab`, `functions ${second}`]);
    expect(platform.builds).toBe(2);
  });

  test("goes back one more release each time it is run, and can return to a later release by its id", async () => {
    await rollBack();
    await rollBack();
    serves(first);
    await scene("release roll-back", "no earlier release", ["--yes"]);
    await rollBack("3");
    serves(third);
  });

  test("undoes an unfinished release", async () => {
    killAt("before watch");
    await release(first);
    revive();
    expect((await rollBack()).status).toBe(0);
    serves(third);
    expect(outcomes().at(-1)).toBe("4 release abandoned");
  });

  test("returns to the last release if `gvfx deploy` has started other images since then", async () => {
    platform.lock = platform.jobs = imagesOf(first, first);
    await rollBack();
    serves(third);
  });

  test("refuses to roll back to a failed release or to an unknown release id", async () => {
    platform.defects.set(first, "fails requests");
    await release(first);
    await scene("release roll-back", "a failed release", ["4", "--yes"]);
    await scene("release roll-back", "an unknown release", ["9", "--yes"]);
    serves(third);
  });

  test("continues with a warning if the pre-release review or the image pull fails, since the nodes may already have the images", async () => {
    platform.schemaChanges = ["the Convex schema differs"];
    platform.checkpoint = (name) => {
      if (/before (review|pull)/.test(name)) throw new Error("unreachable");
    };
    expect(await rollBack()).toMatchObject({ status: 0, written: expect.stringContaining("Warning: unreachable") });
    serves(second);
  });

  test("changes nothing if the operator declines the confirmation prompt", async () => {
    const before = platform.state();
    expect((await gvfx(["roll-back"], { ask: async () => "n" })).status).toBe(1);
    expect(platform.state()).toEqual(before);
  });

  test("exits 3 and stays rolled back if a smoke check fails after the rollback", async () => {
    platform.brokenChecks.push("fresh");
    expect((await rollBack()).status).toBe(3);
    serves(second);
  });
});

test("`release list` shows deploys, releases and rollbacks with their outcomes, including failed and unfinished ones", async () => {
  await scene("release list", "no release yet", []);
  await release(second);
  platform.defects.set(third, "fails requests");
  await release(third);
  await rollBack();
  await scene("release list", "", []);
  killAt("before watch");
  await release(second);
  revive();
  await scene("release list", "an unfinished release", []);
  expect(JSON.parse((await gvfx(["list", "--json"])).written)).toEqual(JSON.parse(platform.history!));
});

describe("a release whose computer sleeps while it monitors the error rate", () => {
  const releaseWith = (during: () => Promise<unknown>) =>
    gvfx([second, "--source", app.folder, "--yes"], {
      createOperations: () => {
        const operations = platform.operations();
        return { ...operations, watchErrorRate: (...args) => operations.watchErrorRate(...args).finally(during) };
      },
    });

  test.each(["passes", "fails"])(
    "does not overwrite a newer release that was deployed meanwhile, when its own error rate check %s",
    async (result) => {
      if (result === "fails") platform.defects.set(second, "fails requests");
      const { status, errorOutput } = await releaseWith(() => release(third));
      expect([status, errorOutput]).toEqual([2, expect.stringContaining("another process has changed")]);
      expect(errorOutput).not.toContain("unfinished");
      serves(third);
    },
  );

  test("is not rolled back when the measurement is inconclusive, and can be resumed", async () => {
    const { status, errorOutput } = await releaseWith(() => Promise.reject(new InconclusiveResultError("offline")));
    expect([status, errorOutput, platform.jobs]).toEqual([2, expect.stringContaining("unfinished"), imagesOf(second)]);
    await release(second);
    serves(second);
  });
});
