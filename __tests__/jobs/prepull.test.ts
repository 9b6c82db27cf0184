/** Every image of the platform is on every app node before it is needed. */
import { spawnSync } from "node:child_process";
import { jobViolations } from "../../constructs/guardrails/rules";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { imagePrepullJob } from "../../constructs/jobs/prepull";
import type { ApiJob } from "../../constructs/nomad/api";
import { deployTimeout } from "../../constructs/nomad/job";
import { renderJob, renderJobJson } from "../../constructs/nomad/render";
import type { SysbatchGroup } from "../../constructs/nomad/spec";
import { IMAGE_ROLES, type ImageLock } from "../../contracts/images";
import { JOB_KEYS } from "../../contracts/services";
import { parseEnvironment } from "../../environments/parse";
import { production } from "../../environments/example";
import { lab } from "../../lab/environments/lab";
import { environment, pinned, unpinned } from "./support/example-environment";

const imagesOf = ({ TaskGroups }: ApiJob): string[] =>
  TaskGroups.flatMap((group) => group.Tasks.map((task) => task.Config.image));
const job = renderJob(imagePrepullJob(environment, pinned));

/** Images that some job of the platform runs and that are not pulled ahead. */
function notPulled(pulled: ApiJob, env = environment, lock = pinned): string[] {
  const ahead = new Set(imagesOf(pulled));
  return [...new Set(JOB_KEYS.flatMap((key) => imagesOf(renderJob(JOB_BUILDERS[key](env, lock)))))].filter(
    (image) => !ahead.has(image),
  );
}

test("the pre-pull job pulls every image that any job uses, each exactly once", () => {
  expect(notPulled(job)).toEqual([]);
  expect(imagesOf(job)).toHaveLength(IMAGE_ROLES.length);
  expect(new Set(imagesOf(job)).size).toBe(IMAGE_ROLES.length);
});

test("control case: the test helper notPulled reports an image that is removed from the pre-pull job", () => {
  const without = { ...job, TaskGroups: job.TaskGroups.filter(({ Name }) => Name !== "rl-service") };
  expect(notPulled(without)).toEqual([
    expect.stringMatching(/^registry\.example\.com\/tv-goldviewfx-rl-service@sha256:/),
  ]);
});

test("control case: the test helper notPulled reports every image that the pre-pull job pulls at a different digest than the other jobs use", () => {
  const older = Object.fromEntries(
    IMAGE_ROLES.map((role) => [role, { digest: `sha256:${"f".repeat(64)}`, source: null }]),
  ) as unknown as ImageLock;
  expect(notPulled(renderJob(imagePrepullJob(environment, older)))).toHaveLength(IMAGE_ROLES.length);
});

test("the pre-pull job runs on every app node and never on the witness node, whichever server is the data node", () => {
  for (const node of ["server-1", "server-2"]) {
    const moved = parseEnvironment("moved", { ...production, dataPlane: { ...production.dataPlane, node } });
    const { Type, TaskGroups } = renderJob(imagePrepullJob(moved, pinned));
    expect(Type).toBe("sysbatch");
    for (const { Constraints } of TaskGroups)
      expect(Constraints).toEqual([{ LTarget: "${node.class}", Operand: "!=", RTarget: "witness" }]);
  }
});

test("a failed pull does not stop the others: each image has its own group", () => {
  expect(job.TaskGroups).toHaveLength(IMAGE_ROLES.length);
  expect(job.TaskGroups.map(({ Name }) => Name)).toEqual(expect.arrayContaining(["backend", "rl-service"]));
  for (const group of job.TaskGroups) expect(group.Tasks.map(({ Name }) => Name)).toEqual([group.Name]);
});

test("the pre-pull job is periodic (hourly), so it stays registered after a run, and its runs never overlap", () => {
  expect(job.Periodic).toEqual({
    Enabled: true,
    Specs: ["0 */1 * * *"],
    SpecType: "cron",
    ProhibitOverlap: true,
    TimeZone: "UTC",
  });
});

test("the pre-pull job runs only daily in the lab environment, because each run slows down the host that the lab's nodes share", () => {
  expect(renderJob(imagePrepullJob(parseEnvironment("lab", lab), pinned)).Periodic?.Specs).toEqual(["0 0 * * *"]);
});

test("pulls time out after 30 minutes and are retried at most twice", () => {
  for (const {
    RestartPolicy,
    Tasks: [task],
  } of job.TaskGroups) {
    expect(RestartPolicy).toMatchObject({ Mode: "fail", Attempts: 2 });
    expect(task.Config.image_pull_timeout).toBe("30m");
  }
});

test("the pre-pull job's tasks run only a no-op shell command, get no secrets, and reserve little CPU and memory", () => {
  for (const {
    Tasks: [task],
    Services,
    Volumes,
  } of job.TaskGroups) {
    const [shell, ...args] = [...(task.Config.entrypoint as string[]), ...(task.Config.args as string[])];
    expect(spawnSync(shell, args)).toMatchObject({ status: 0 });
    for (const field of ["Vault", "Consul", "Identity", "Env", "Templates", "VolumeMounts"])
      expect(task).not.toHaveProperty(field);
    expect(task.Resources).toEqual({ CPU: 20, MemoryMB: 32 });
    expect(Services).toEqual([]);
    expect(Volumes).toBeUndefined();
  }
});

test("the pre-pull job has none of the policies that Nomad refuses in a sysbatch job, and passes every guardrail", () => {
  for (const group of job.TaskGroups)
    for (const field of [
      "Count",
      "Update",
      "ReschedulePolicy",
      "Migrate",
      "Disconnect",
      "Scaling",
      "Spreads",
      "ShutdownDelay",
    ])
      expect(group).not.toHaveProperty(field);
  expect(jobViolations(job)).toEqual([]);
});

test("the pre-pull job cannot be given a volume, a service or a count", () => {
  const group = imagePrepullJob(environment, pinned).group as SysbatchGroup;
  // @ts-expect-error a host volume is on one node only
  const volume: SysbatchGroup = { ...group, volume: { name: "data", source: "gvfx-postgres" } };
  // @ts-expect-error what ends is not called
  const service: SysbatchGroup = { ...group, services: [{ name: "images", port: "http" }] };
  // @ts-expect-error one on each node, neither more nor fewer
  const count: SysbatchGroup = { ...group, count: 2 };
  expect([volume, service, count].map(({ kind }) => kind)).toEqual(["sysbatch", "sysbatch", "sysbatch"]);
});

test("the pre-pull job changes with an image's digest, but not with replicas or tuning", () => {
  const text = renderJobJson(imagePrepullJob(environment, pinned));
  const newer = { ...pinned, convex: { digest: `sha256:${"e".repeat(64)}`, source: null } };
  expect(renderJobJson(imagePrepullJob(environment, newer))).not.toBe(text);
  const retuned = parseEnvironment("retuned", {
    ...production,
    replicas: { api: 1, frontend: 1, rlService: 1 },
    tuning: { ...production.tuning, worker: {} },
  });
  expect(renderJobJson(imagePrepullJob(retuned, pinned))).toBe(text);
});

test("an image that is configured for both the MinIO server and the MinIO client is pulled only once", () => {
  const shared = parseEnvironment("shared", {
    ...production,
    images: { ...production.images, minioClient: production.images.minio },
  });
  const lock = { ...pinned, minioClient: pinned.minio };
  expect(imagesOf(renderJob(imagePrepullJob(shared, lock)))).toHaveLength(IMAGE_ROLES.length - 1);
  expect(notPulled(renderJob(imagePrepullJob(shared, lock)), shared, lock)).toEqual([]);
});

test("the pre-pull job has only the 5-minute base timeout in terraform apply, which does not wait for image pulls", () => {
  expect(deployTimeout(imagePrepullJob(environment, pinned)).toString()).toBe("5m");
  // The object store's server and client share one image.
  expect(imagesOf(renderJob(imagePrepullJob(environment, unpinned)))).toHaveLength(IMAGE_ROLES.length - 1);
});
