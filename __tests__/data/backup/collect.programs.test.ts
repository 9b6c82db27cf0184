/**
 * Tests the bundled `collect` task (object copies and cluster snapshots) against doubles of MinIO, Nomad, Consul and
 * Vault.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import fc from "../../support/properties";
import {
  BACKUP_PATHS,
  inventoryLineSchema,
  parseBackupManifest,
  BACKUP_RUN_DATA_FOLDER,
} from "../../../contracts/backup";
import { findUnsafeKeyReason, selectVersionToBackUp } from "../../../runtime/backup/objects";
import type { BackupSettings } from "../../../runtime/backup/run";
import { parseVersionListing, type ListedObjectVersion } from "../../../runtime/backup/s3";
import { writeDumpResult, runStep, SECRETS, testSettings } from "./support/bundled-program";
import { RunFolder } from "./support/run-folder";
import { ServicesDouble } from "./support/services-double";

// A snapshot that fails is retried for three seconds.
jest.setTimeout(30_000);

const sha256 = (text: string) => createHash("sha256").update(text).digest("hex");
const BEFORE_DUMP = "2026-01-01T11:00:00.000Z";
const DURING_DUMP = "2026-01-01T12:00:05.000Z";

let services: ServicesDouble;
let folder: RunFolder;
beforeEach(async () => {
  services = new ServicesDouble();
  await services.start();
  services.buckets.set("convex-modules", []);
  services.buckets.set("convex-files", []);
  folder = new RunFolder();
  writeDumpResult(folder);
  writePlan("base");
});
afterEach(async () => {
  folder.remove();
  await services.stop();
});

const writePlan = (backup: string, reserveMib = 0) =>
  folder.write("steps/plan", `backup=${backup}\nreserveMib=${reserveMib}\n`);
const collect = (changes: Partial<BackupSettings> = {}, env: Readonly<Record<string, string>> = {}) =>
  runStep("collect", folder, testSettings(services.url, changes), env);
const localPath = (path: string) => join(folder.data, path.slice(BACKUP_RUN_DATA_FOLDER.length + 1));
const manifest = () => parseBackupManifest(readFileSync(localPath(BACKUP_PATHS.manifest), "utf8"));
const objectPath = (bucket: string, key: string) => join(localPath(BACKUP_PATHS.objects), bucket, key);

test("a Consul snapshot request whose connection is reset once is retried, and causes no backup warning", async () => {
  services.consulResets = 1;
  await collect();
  expect([manifest().cluster.consul.taken, folder.readStep("warnings")]).toEqual([true, ""]);
});

test("the backup manifest records the Postgres image and collation version if the database dump reports them", async () => {
  const dumped = folder.readStep("dumped")!.trim();
  folder.write("steps/dumped", `${dumped}\nimage=postgres@sha256:ab\ncollation=glibc 2.36\n`);
  expect((await collect()).status).toBe(0);
  expect(manifest().postgres).toMatchObject({ image: "postgres@sha256:ab", collation: "glibc 2.36" });
  folder.write("steps/dumped", `${dumped}\nimage=\n`);
  expect((await collect()).status).toBe(0);
  expect(manifest().postgres).not.toHaveProperty("image");
});

test("the collect task copies current objects and those deleted during the Postgres dump, across paginated listings", async () => {
  services.buckets.set("convex-files", [
    { key: "replaced", id: "1", at: BEFORE_DUMP, body: "old" },
    { key: "replaced", id: "2", at: BEFORE_DUMP, body: "new", type: "text/plain" },
    { key: "gone-before", id: "3", at: BEFORE_DUMP, body: "nobody names it" },
    { key: "gone-before", id: "4", at: BEFORE_DUMP },
    { key: "gone-during", id: "5", at: BEFORE_DUMP, body: "a row names it" },
    { key: "gone-during", id: "6", at: DURING_DUMP },
    { key: "back-again", id: "7", at: BEFORE_DUMP, body: "one" },
    { key: "back-again", id: "8", at: BEFORE_DUMP },
    { key: "back-again", id: "9", at: DURING_DUMP, body: "two" },
    { key: "prefix/ünd +&'(%).bin", id: "10", at: BEFORE_DUMP, body: "" },
  ]);
  services.buckets.set("convex-modules", [{ key: "m", id: "1", at: BEFORE_DUMP, body: "code" }]);
  const { status, output } = await collect();
  expect([status, output]).toEqual([
    0,
    expect.stringContaining("convex-files: 4 objects, 20 bytes, 1 of them deleted since the dump began"),
  ]);
  for (const secret of Object.values(SECRETS)) expect(output).not.toContain(secret);

  expect(readFileSync(objectPath("convex-files", "replaced"), "utf8")).toBe("new");
  expect(readFileSync(objectPath("convex-files", "gone-during"), "utf8")).toBe("a row names it");
  expect(readFileSync(objectPath("convex-files", "back-again"), "utf8")).toBe("two");
  expect(existsSync(objectPath("convex-files", "gone-before"))).toBe(false);

  const text = readFileSync(localPath(BACKUP_PATHS.inventory), "utf8");
  const lines = text
    .trim()
    .split("\n")
    .map((line) => inventoryLineSchema.parse(JSON.parse(line)));
  expect(lines).toEqual([
    { bucket: "convex-files", key: "back-again", size: 3, sha256: sha256("two") },
    { bucket: "convex-files", key: "gone-during", size: 14, sha256: sha256("a row names it"), deleted: true },
    { bucket: "convex-files", key: "prefix/ünd +&'(%).bin", size: 0, sha256: sha256("") },
    { bucket: "convex-files", key: "replaced", size: 3, sha256: sha256("new"), contentType: "text/plain" },
    { bucket: "convex-modules", key: "m", size: 4, sha256: sha256("code") },
  ]);
  expect(manifest()).toMatchObject({
    environment: "test",
    run: "b4d6",
    startedAt: "2026-01-01T12:00:00Z",
    postgres: { version: "17.6", timeline: 1, checkpointLsn: "0/2000060", files: 971 },
    objects: {
      "convex-files": {
        objects: 4,
        bytes: 20,
        deletedSinceStart: 1,
        digest: sha256(
          text
            .split("\n")
            .slice(0, 4)
            .map((line) => `${line}\n`)
            .join(""),
        ),
      },
      "convex-modules": { objects: 1, bytes: 4, deletedSinceStart: 0 },
    },
    cluster: { nomad: { taken: true }, consul: { taken: true }, vault: { taken: true } },
  });
  expect(folder.readStep("warnings")).toBe("");
});

test("a backup run that takes no Postgres base backup still saves the cluster snapshots, and does not list the object store's buckets", async () => {
  writePlan("stream");
  expect((await collect()).status).toBe(0);
  expect([existsSync(join(localPath(BACKUP_PATHS.cluster), "nomad.snap")), folder.readStep("cluster")]).toEqual([
    true,
    "",
  ]);
  expect([services.requests.filter((path) => path.includes("convex-")), folder.readStep("collected")]).toEqual([
    [],
    undefined,
  ]);
});

test("the collect task fails for lack of disk space if the backup run's plan file reserves more space than is free", async () => {
  writePlan("base", 2 ** 40);
  expect(await collect()).toMatchObject({ status: 1, output: expect.stringContaining("not enough disk space") });
});

test("the collect task times out if the Postgres dump never appears, and the error points to the database task's log", async () => {
  folder.remove();
  folder = new RunFolder();
  writePlan("base");
  const { status, output } = await collect({ stepMs: 600 });
  expect([status, output]).toEqual([
    1,
    expect.stringMatching(/no dump of Postgres after 0\.6 s.*see the log of .*"database" task/),
  ]);
  expect(services.requests.filter((path) => path.includes("convex-"))).toEqual([]);
  expect(folder.readStep("failed")).toContain("no dump of Postgres");
});

test("retries a failed download, and fails on a truncated object", async () => {
  services.buckets.set("convex-files", [{ key: "a", id: "1", at: BEFORE_DUMP, body: "abc" }]);
  services.failuresByKey.set("a", 1);
  expect(await collect()).toMatchObject({
    status: 0,
    output: expect.stringContaining("answered 503 (SlowDown: later); retrying"),
  });
  services.truncatedBytes.set("a", 1);
  const { status, output } = await collect();
  expect([status, output]).toEqual([1, expect.stringContaining("size as 3 bytes, but sent 2 bytes")]);
  expect(folder.readStep("failed")).toContain("size as 3 bytes, but sent 2 bytes");
});

test("an unversioned bucket causes a warning that names it", async () => {
  services.unversioned.add("convex-modules");
  expect((await collect()).status).toBe(0);
  expect(folder.readStep("warnings")).toMatch(/^the bucket convex-modules is not versioned: .*\n$/);
});

test("objects that would fill the disk are not copied, and the error gives the fix", async () => {
  services.buckets.set("convex-files", [{ key: "a", id: "1", at: BEFORE_DUMP, body: "abc" }]);
  expect(await collect({ reserveBytes: 2 ** 60 })).toMatchObject({
    status: 1,
    output: expect.stringMatching(
      /not enough disk space for the next objects .* are reserved for the Nomad and Consul servers.*free disk space on this node/,
    ),
  });
  expect(existsSync(objectPath("convex-files", "a"))).toBe(false);
});

test("an object key such as ../../escape, which would leave the backup folder, fails the backup with an error that names it", async () => {
  services.buckets.set("convex-files", [{ key: "../../escape", id: "1", at: BEFORE_DUMP, body: "x" }]);
  expect(await collect()).toMatchObject({
    status: 1,
    output: expect.stringContaining('the object "../../escape" of convex-files cannot be backed up as a file'),
  });
});

test("reports a wrong access key with the object store's error code", async () => {
  expect(await collect({}, { BACKUP_STORE_KEY_ID: "OTHER" })).toMatchObject({
    status: 1,
    output: expect.stringContaining("answered 403 (AccessDenied: no signature)"),
  });
  expect(await collect({}, { BACKUP_STORE_KEY_ID: "" })).toMatchObject({
    status: 1,
    output: expect.stringContaining("BACKUP_STORE_KEY_ID is not set"),
  });
});

describe("cluster snapshots", () => {
  test("a Consul or Vault snapshot that the settings disable is not requested, and the backup manifest names the setting", async () => {
    await collect({
      clusterSnapshots: {
        consul: { permitted: false, reason: "it could do anything" },
        vault: { permitted: false, reason: "no storage of its own" },
      },
    });
    expect(manifest().cluster).toMatchObject({
      nomad: { taken: true },
      consul: {
        taken: false,
        reason: expect.stringContaining("dataPlane.backup.clusterSnapshots.consul): it could do anything"),
      },
      vault: { taken: false },
    });
    expect(services.requests.filter((path) => /\/v1\/(snapshot|sys)/.test(path))).toEqual([]);
    expect(folder.readStep("warnings")).toBe("");
  });

  test.each<[string, () => void, RegExp]>([
    [
      "one that is refused",
      () => (services.snapshot.status = 403),
      /Consul gave no snapshot: the server answered 403: the token may not take snapshots; see docs\/guides\/backup\.md/,
    ],
    [
      "one that is cut off",
      () => (services.snapshot.vault = services.snapshot.vault.subarray(0, 12)),
      /Vault gave no snapshot: the server sent an incomplete snapshot archive/,
    ],
    [
      "one that arrives otherwise than it was sent",
      () => (services.snapshot.nomad = Buffer.from("another")),
      /Nomad gave no snapshot: .*does not match the digest in the response header/,
    ],
  ])("a failed snapshot (%s) causes a warning, but does not fail the data backup", async (_what, arrange, expected) => {
    arrange();
    expect((await collect()).status).toBe(0);
    expect(folder.readStep("warnings")).toMatch(expected);
    expect(Object.values(manifest().cluster).some((snapshot) => !snapshot.taken)).toBe(true);
    for (const [name, snapshot] of Object.entries(manifest().cluster))
      expect(existsSync(join(localPath(BACKUP_PATHS.cluster), `${name}.snap`))).toBe(snapshot.taken);
  });

  test("without Vault, no Vault snapshot is requested, and there is no warning", async () => {
    expect((await collect({ clusterSnapshots: { consul: { permitted: true } } }, { VAULT_TOKEN: "" })).status).toBe(0);
    expect(manifest().cluster).toMatchObject({
      nomad: { taken: true },
      consul: { taken: true },
      vault: { taken: false },
    });
    expect(services.requests.filter((path) => path.includes("/v1/sys"))).toEqual([]);
    expect(folder.readStep("warnings")).toBe("");
  });

  test.each([
    ["a standby's redirect is followed", "/standby", true],
    ["a trailing slash in Vault's address is ignored", "/", true],
    ["a redirect loop ends with a warning", "/standby/standby/standby", false],
  ])("when requesting Vault's snapshot, %s", async (_what, suffix, taken) => {
    const vault = { permitted: true, address: `${services.url}${suffix}` };
    expect((await collect({ clusterSnapshots: { consul: { permitted: true }, vault } })).status).toBe(0);
    expect([manifest().cluster.vault.taken, folder.readStep("warnings") === ""]).toEqual([taken, taken]);
  });

  test("if CONSUL_SNAPSHOT_TOKEN is not set, the backup manifest records the Consul snapshot as not taken and names the variable", async () => {
    await collect({}, { CONSUL_SNAPSHOT_TOKEN: "" });
    expect(manifest().cluster.consul).toEqual({
      taken: false,
      reason: "Consul gave no snapshot: CONSUL_SNAPSHOT_TOKEN is not set (ops/backup-access)",
    });
  });
});

/** Generates the versions and delete markers of one object key, newest first. */
const versionHistory = fc
  .array(fc.record({ marker: fc.boolean(), gap: fc.integer({ min: 1, max: 100 }) }), { minLength: 1, maxLength: 8 })
  .map((steps) => {
    let modified = 0;
    return steps
      .map(({ marker, gap }, i): ListedObjectVersion => ({
        key: "k",
        versionId: String(i),
        latest: i === steps.length - 1,
        marker,
        modified: (modified += gap),
        size: 1,
      }))
      .reverse();
  });

test("property: an object that existed at any moment since the dump began is in the backup, and none that did not", () => {
  fc.assert(
    fc.property(versionHistory, fc.integer({ min: 0, max: 900 }), (versions, began) => {
      const oldestFirst = [...versions].reverse();
      const aliveWhenItBegan = oldestFirst.filter(({ modified }) => modified < began).at(-1)?.marker === false;
      const chosen = selectVersionToBackUp(versions, began);
      const current = versions[0];
      if (!current.marker) expect(chosen).toEqual({ version: current, deleted: false });
      else if (aliveWhenItBegan) expect(chosen).toMatchObject({ deleted: true, version: { marker: false } });
      else if (current.modified < began) expect(chosen).toBeUndefined();
    }),
  );
});

test.each(["", "a//b", "/a", "a/", ".", "a/../b", `a/${"x".repeat(256)}`, "a\0b"])(
  "the object key %j is rejected as unsafe to use as a file path in the backup",
  (key) => expect(findUnsafeKeyReason(key)).toBeDefined(),
);
test.each(["a", "a/b.c", "..a", "ü", "a b", "019c-7"])(
  "the object key %j is accepted as safe to use as a file path in the backup",
  (key) => expect(findUnsafeKeyReason(key)).toBeUndefined(),
);

test("an object key in an S3 version listing is URL-decoded only if the listing's EncodingType is url", () => {
  const page = (encoding: string, key: string) =>
    parseVersionListing(
      `<ListVersionsResult>${encoding}<IsTruncated>false</IsTruncated><Version><Key>${key}</Key>` +
        `<LastModified>2026-01-01T00:00:00Z</LastModified><Size>1</Size><VersionId>1</VersionId>` +
        `<IsLatest>true</IsLatest></Version></ListVersionsResult>`,
    ).versions[0].key;
  expect(page("<EncodingType>url</EncodingType>", "a+b%2B%C3%BC/c")).toBe("a b+ü/c");
  expect(page("", "a+b%2B &amp;&#x27;&#252;")).toBe("a+b%2B &'ü");
});

test("parseVersionListing throws for a response that is not an S3 version listing, or is truncated without a continuation marker", () => {
  expect(() => parseVersionListing("<html>proxy</html>")).toThrow("invalid version listing");
  expect(() => parseVersionListing("<ListVersionsResult><IsTruncated>true</IsTruncated></ListVersionsResult>")).toThrow(
    "without a continuation marker",
  );
});

test("the collect task fails at once, instead of waiting, if the status file of the Postgres dump exists but cannot be read", async () => {
  rmSync(join(folder.data, "steps", "dumped"));
  mkdirSync(join(folder.data, "steps", "dumped"), { recursive: true });
  const { status, output } = await collect();
  expect([status, output]).toEqual([1, expect.stringContaining("EISDIR")]);
});
