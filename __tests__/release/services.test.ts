/** How a release sees and judges the services that run an app image. Nomad is a double. */
import { runAcceptanceChecks } from "../../scripts/health/acceptance/result";
import { waitUntilAllocationsRunImages } from "../../scripts/release/checks";
import { findCheckedJob } from "../../scripts/release/failure";
import { listServiceChecks } from "../../scripts/release/service-checks";
import { readAppJobImages } from "../../scripts/systems/nomad/app-images";
import type { AllocationListEntry } from "../../scripts/systems/nomad/schemas";
import { imagesOf } from "./support/platform-double";

const BOT = "gvfx-svc-bot";
const env = { services: { bot: { appImage: "backend" as const }, redis: { image: "redis:8" } } };
const [OLD, NEW] = ["a", "b"].map((letter) => imagesOf(letter.repeat(40)));
const running = { JobVersion: 0, DesiredStatus: "run", ClientStatus: "running" } as AllocationListEntry;

/** @param digests overrides a job's image. Null stands for a job that is not registered */
function readJobs(digests: Record<string, string | null>) {
  const read = async (path: string) => {
    const job = path.split("/")[3];
    const role = job === "gvfx-frontend" ? "frontend" : job === "gvfx-rl-service" ? "rlService" : "backend";
    const hook = { Lifecycle: { Hook: "prestart" }, Config: { image: "restic@sha256:0" } };
    const Tasks = [hook, { Config: { image: `app@${digests[job] ?? NEW[role].digest}` } }];
    return digests[job] === null ? undefined : { Version: 0, TaskGroups: [{ Tasks }] };
  };
  return readAppJobImages({ read, allocations: async () => [running], latestDeployment: async () => undefined }, env);
}

test("an allocation of an earlier job version has that version's image, or none if Nomad has discarded the version", async () => {
  const version = (Version: number) => ({
    Version,
    TaskGroups: [{ Tasks: [{ Config: { image: `app@v${Version}` } }] }],
  });
  const nomad = {
    read: async (path: string) => (path.includes("/versions") ? { Versions: [version(2), version(1)] } : version(2)),
    allocations: async () => [2, 1, 0].map((JobVersion) => ({ ...running, JobVersion })),
    latestDeployment: async () => undefined,
  };
  const [{ registered, allocations }] = (await readAppJobImages(nomad, env))!;
  expect([registered, ...allocations.map(({ digest }) => digest)]).toEqual(["v2", "v2", "v1", undefined]);
});

test("a release waits for a service with an app image, and fails if Nomad has reverted it", async () => {
  const wait = (digests: Record<string, string>) =>
    waitUntilAllocationsRunImages(async () => (await readJobs(digests))!, NEW, {});
  expect(await wait({})).toBe("5 run the images");
  await expect(wait({ [BOT]: OLD.backend.digest })).rejects.toMatchObject({ job: BOT });
});

test("a service that is not deployed yet does not make the app count as undeployed", async () => {
  expect(await readJobs({ [BOT]: null })).toHaveLength(4);
  expect(await readJobs({ "gvfx-api": null })).toBeUndefined();
});

test.each([
  ["one crash", [5], "pass"],
  ["a crash loop", [15, 5], "fail"],
  ["crashes before the release", [90, 80], "pass"],
])("after a release, a service with %s (%j s ago) has the verdict %s", async (_, secondsAgo, verdict) => {
  const Events = secondsAgo.flatMap((ago) =>
    ["Terminated", "Restarting", "Started"].map((Type) => ({ Type, Time: (Date.now() - ago * 1_000) * 1e6 })),
  );
  const read = async () => [
    { ...running, TaskStates: { bot: { State: "running", Failed: false, Restarts: 1, Events } } },
  ];
  const checks = listServiceChecks(env, read, Date.now() - 60_000);
  const results = await runAcceptanceChecks(checks, new AbortController().signal);
  expect(results.map(({ id, outcome }) => [findCheckedJob(id), outcome.verdict])).toEqual([[BOT, verdict]]);
});
