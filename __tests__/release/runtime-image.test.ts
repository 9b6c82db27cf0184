/** A release changes the app stack alone, because the guardian and the backup have their own image. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { renderJob } from "../../constructs/nomad/render";
import { APP_IMAGE_ROLES, imageOfRole, parseImageLock, UNPINNED_IMAGES, type ImageLock } from "../../contracts/images";
import { readImageLock } from "../../environments/files";
import { insertLockFileDigestLookups, withDigestPlaceholders } from "../../scripts/deploy/render/hcl/lock-references";
import { renderJobHcl } from "../../scripts/deploy/render/hcl/job";
import { pinMissingImages } from "../../scripts/deploy/first-deploy/pin-images";
import { updateImageLock } from "../../scripts/systems/image-lock";
import { environment } from "../jobs/support/example-environment";
import { imagesOf } from "./support/platform-double";

const [OLD, NEW] = [imagesOf("a".repeat(40), "a".repeat(40)), imagesOf("b".repeat(40))];
const BUN = { digest: `sha256:${"1".repeat(64)}`, source: "1-debian" };
const { runtime: _, ...EARLIER_ROLES } = UNPINNED_IMAGES;
const IN_BACKEND = `${environment.images.backend}@${OLD.backend.digest}`;

let folder: string;
let lockFile: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-lock-"));
  lockFile = join(folder, "images.lock.json");
});
afterEach(() => rmSync(folder, { recursive: true }));

const jobsOf = (lock: ImageLock) => Object.values(JOB_BUILDERS).map((build) => renderJob(build(environment, lock)));
const jobFilesOf = (lock: ImageLock) =>
  jobsOf(withDigestPlaceholders(lock)).map((job) => insertLockFileDigestLookups(renderJobHcl(job), lockFile));

test.each([
  ["an earlier release's lock file", { ...EARLIER_ROLES, ...OLD }, IN_BACKEND],
  ["a lock file whose runtime is not pinned", { ...UNPINNED_IMAGES, ...OLD }, IN_BACKEND],
  ["a lock file with its own runtime", { ...UNPINNED_IMAGES, ...OLD, runtime: BUN }, `oven/bun@${BUN.digest}`],
])(
  "with %s, a release changes only the app stack's jobs, and leaves the runtime image and the generated job files unchanged",
  (_name, content, runtime) => {
    writeFileSync(lockFile, JSON.stringify(content));
    const before = readImageLock(lockFile);
    updateImageLock(lockFile, new Map(APP_IMAGE_ROLES.map((role) => [role, NEW[role]])));
    const after = readImageLock(lockFile);
    expect([before, after].map((lock) => imageOfRole(environment.images, lock, "runtime"))).toEqual([runtime, runtime]);
    const old = jobsOf(before);
    const changed = jobsOf(after).filter((job, at) => JSON.stringify(job) !== JSON.stringify(old[at]));
    expect(changed.map(({ ID }) => ID.replace("gvfx-", "")).sort()).toEqual([
      "api",
      "binance",
      "binance-backfill",
      "frontend",
      "images",
      "rl-service",
      "worker",
    ]);
    expect(jobFilesOf(after)).toEqual(jobFilesOf(before));
  },
);

test("once the lock file pins the runtime image, it is pulled from its own repository instead of the backend's", () => {
  writeFileSync(lockFile, JSON.stringify({ ...EARLIER_ROLES, ...OLD }));
  updateImageLock(lockFile, new Map([["runtime", BUN]]));
  const images = { ...environment.images, runtime: "registry.example.com/bun" };
  expect(imageOfRole(images, readImageLock(lockFile), "runtime")).toBe(`registry.example.com/bun@${BUN.digest}`);
});

test.each([
  [
    "the Bun runtime image's digest is looked up if the lock file lists that image",
    { ...UNPINNED_IMAGES, ...OLD },
    true,
  ],
  [
    "the Bun runtime image's digest is not looked up if an earlier release's lock file omits that image",
    { ...EARLIER_ROLES, ...OLD },
    false,
  ],
])("when missing images are pinned at the first deploy, %s", async (_name, content, requested) => {
  writeFileSync(lockFile, JSON.stringify(content));
  const resolved: string[] = [];
  await pinMissingImages({ ...environment, images: { ...environment.images, lockFile } }, () => ({
    digest: async (repository, tag) => (resolved.push(`${repository}:${tag}`), BUN.digest),
    platforms: async () => new Map([["linux/amd64", BUN.digest]]),
  }));
  expect(resolved.includes("oven/bun:1-debian")).toBe(requested);
});

test.each([
  ["runtime", "frontend"],
  ["postgres", "backend"],
])("the lock file is refused if the %s image is taken from the %s image's repository", (role, from) => {
  expect(() => parseImageLock({ ...UNPINNED_IMAGES, [role]: { ...BUN, from } })).toThrow(`${role}.from`);
});
