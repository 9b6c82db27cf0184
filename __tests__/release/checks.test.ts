/** Checks of the running images by a release and by `gvfx status`, with doubles of Nomad's jobs. */
import { UNPINNED_IMAGES } from "../../contracts/images";
import { failedOutcome, inconclusiveOutcome, passedOutcome } from "../../scripts/command/outcome";
import { assessRelease, findReleaseProblems, formatReleaseSection } from "../../scripts/health/status/release";
import { allowForRestart, waitUntilAllocationsRunImages, waitForSmokeChecks } from "../../scripts/release/checks";
import { findRegressions, listPreReleaseFailingCheckIds } from "../../scripts/release/market-data-checks";
import {
  createReleaseHistoryStore,
  parseCommitFromImageSource,
  type ReleaseHistory,
} from "../../scripts/systems/app/release-history";
import type { AppJobImages } from "../../scripts/systems/nomad/app-images";
import { problem } from "../command/support/problem";
import { environment } from "../jobs/support/example-environment";
import { imagesOf } from "./support/platform-double";

const [OLD, NEW] = ["a".repeat(40), "b".repeat(40)];
const allocation = (commit: string, healthy = true) => ({ digest: imagesOf(commit).backend.digest, healthy });
const api = (changes: Partial<AppJobImages> = {}): AppJobImages => ({
  job: "gvfx-api",
  role: "backend",
  registered: imagesOf(NEW).backend.digest,
  deploying: false,
  allocations: [allocation(NEW), allocation(NEW)],
  ...changes,
});
let now: number;
const clock = { now: () => now, wait: async (ms: number) => void (now += ms) };
beforeEach(() => void (now = 0));

describe("waiting until the allocations run a release's images", () => {
  test("waits for a Nomad deployment that an interrupted Terraform apply left running", async () => {
    const read = async () => [now < 600_000 ? api({ deploying: true, allocations: [allocation(OLD)] }) : api()];
    await waitUntilAllocationsRunImages(read, imagesOf(NEW), { clock });
    expect(now).toBe(600_000);
  });

  test("fails at once if Nomad has reverted a job", async () => {
    const read = async () => [api({ registered: imagesOf(OLD).backend.digest, deploying: true })];
    await expect(waitUntilAllocationsRunImages(read, imagesOf(NEW), { clock })).rejects.toThrow(
      "gvfx-api is registered with another image",
    );
    expect(now).toBe(0);
  });

  test.each([
    ["no allocation", { allocations: [] }],
    ["an old allocation", { allocations: [allocation(NEW), allocation(OLD)] }],
    ["an unhealthy allocation", { allocations: [allocation(NEW, false)] }],
    ["a deployment that never ends", { deploying: true }],
  ])("fails for a job with %s", async (_, changes) => {
    await expect(waitUntilAllocationsRunImages(async () => [api(changes)], imagesOf(NEW), { clock })).rejects.toThrow(
      "gvfx-api",
    );
  });
});

test.each([
  ["waits for a feed after the worker's restart", "fresh", [], 20_000],
  ["does not wait for a check that failed before", "fresh", ["fresh"], 0],
  ["never repeats the check that found two workers", "one-worker", [], 0],
])("the smoke test after a release %s", async (_, id, failing, waited) => {
  await waitForSmokeChecks(
    async () => [{ id, title: id, outcome: now < 20_000 ? failedOutcome("", "") : passedOutcome("") }],
    failing,
    {
      clock,
    },
  );
  expect(now).toBe(waited);
});

test.each([
  [`gvfx-${NEW}-0123456789ab`, NEW],
  [NEW, NEW],
  [`${OLD} ${NEW}`, NEW],
  [`tv-goldviewfx-backend:app-source sha256:${"c".repeat(64)} ${NEW}`, NEW],
  [`gvfx-lab/backend:lab sha256:${"c".repeat(64)}`, null],
  [`${NEW}-dirty-20260101120000`, null],
  ["latest", null],
  [null, null],
])("parseCommitFromImageSource maps an image's source field %s to the commit %s", (source, commit) =>
  expect(parseCommitFromImageSource(source)).toBe(commit),
);

test("writing the release history is refused if another process has changed it since it was read", async () => {
  let value = JSON.stringify({ version: 1, releases: [] });
  const kv = {
    read: async () => ({ value, index: 1 }),
    write: async (_: string, next: string) => Boolean((value = next)),
  };
  const store = createReleaseHistoryStore(kv, "key");
  const history = await store.read();
  value = "another";
  await expect(store.write(history)).rejects.toThrow(problem("release-history-changed"));
  expect(value).toBe("another");
});

describe("the release shown by gvfx status", () => {
  const lockOf = (commit: string) => ({ ...UNPINNED_IMAGES, ...imagesOf(commit) });
  const entry = {
    id: 2,
    kind: "release",
    commit: NEW,
    subject: "Add a route",
    images: imagesOf(NEW),
    functions: NEW,
    previous: 1,
    at: "",
    by: "",
  } as const;

  test("shows the running commit from the image lock file when the release history is unavailable", () => {
    expect(formatReleaseSection(assessRelease([api()], lockOf(NEW), undefined, "gvfx"))).toEqual([
      "",
      "App",
      "  commit  bbbbbbbbbbbb",
    ]);
  });

  test("reports the commit of the running images, not the commit that an outdated image lock file pins", () => {
    const history: ReleaseHistory = { version: 1, releases: [{ ...entry, outcome: "deployed" }] };
    const running = [{ commit: NEW, subject: "Add a route", jobs: ["gvfx-api"] }];
    expect(assessRelease([api()], lockOf(OLD), history, "gvfx")).toEqual({ running, pinned: false });
    expect(assessRelease([api()], lockOf(OLD), undefined, "gvfx").running).toEqual([
      { commit: null, jobs: ["gvfx-api"] },
    ]);
  });

  test("attributes an image that two releases share to the deployed release's commit, not to the failed release's or the lock file's", () => {
    const images = imagesOf(NEW, OLD);
    const failed = { ...entry, id: 3, commit: OLD, images, outcome: "failed" } as const;
    const history: ReleaseHistory = { version: 1, releases: [{ ...entry, outcome: "deployed" }, failed] };
    expect(assessRelease([api()], { ...UNPINNED_IMAGES, ...images }, history, "gvfx").running).toMatchObject([
      { commit: NEW },
    ]);
  });

  test("shows the old and new commits during an unfinished release, and reports a problem once the release's process has exited", () => {
    const jobs = [api({ allocations: [allocation(OLD), allocation(NEW)] })];
    const status = assessRelease(jobs, lockOf(OLD), { version: 1, releases: [], pending: entry }, "gvfx");
    expect(status.running.map(({ commit }) => commit)).toEqual([OLD, NEW]);
    const claim = { kind: "deploy", id: "", by: "", since: "", run: "", beat: 1 } as const;
    expect(findReleaseProblems(status, { value: [{ ...claim, state: "running" }] })).toEqual([]);
    expect(findReleaseProblems(status, { value: [{ ...claim, state: "stale" }] })).toEqual([
      { what: "release 2 (bbbbbbbbbbbb) is unfinished", help: expect.stringContaining("gvfx release bbbbbbbbbbbb") },
    ]);
  });
});

test.each([
  ["inconclusive", "fail", 1],
  ["inconclusive", "inconclusive", 0],
  ["fail", "fail", 0],
  ["fail", "inconclusive", 0],
] as const)(
  "a smoke check with the verdict %s before a release and %s after it counts as %d regressions",
  (before, after, count) => {
    const checks = (verdict: typeof before) => [
      {
        id: "one-worker",
        title: "",
        outcome: { fail: failedOutcome, inconclusive: inconclusiveOutcome }[verdict]("", ""),
      },
    ];
    expect(findRegressions(checks(after), listPreReleaseFailingCheckIds(checks(before)))).toHaveLength(count);
  },
);

test("after a rollback, only the polled feeds get time for the worker's restart", () => {
  const { maxSilence } = environment.coverage;
  const extended = Object.entries(allowForRestart(maxSilence)).flatMap(([feed, limit]) => {
    const added = limit.seconds - maxSilence[feed as keyof typeof maxSilence].seconds;
    return added === 0 ? [] : [[feed, added]];
  });
  expect(Object.fromEntries(extended)).toEqual({ trades: 300, open_interest: 300, mark_index: 300 });
});
