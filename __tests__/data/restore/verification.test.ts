import { createHash } from "node:crypto";
import {
  findObjectInventoryProblems,
  parseManifestHashAlgorithm,
  findRestoredObjectProblems,
  parseHashes,
  parseObjectInventory,
  findPostgresFileProblems,
  type FolderFileHashes,
} from "../../../runtime/restore/files";
import { findDanglingReferences, type ObjectStoreReference } from "../../../runtime/restore/object-references";
import { parseFingerprint } from "../../../runtime/restore/fingerprint";
import { parseManifests } from "../../../scripts/data/restore/select/points-listing";
import { parseNodeFacts } from "../../../scripts/data/restore/plan/node-facts";
import { formatDockerEnvFile, wrapRemoteShellScript } from "../../../scripts/data/restore/node/shell";
import { problem } from "../../command/support/problem";
import { manifest } from "./support/facts";

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");
const FILES = [
  { path: "base/1/1", content: "one" },
  { path: "PG_VERSION", content: "17\n" },
];

/** Returns a backup manifest in pg_basebackup's format, including its own checksum. */
function backupManifest(files = FILES, algorithm = "SHA256"): string {
  const lines = files.map(
    ({ path, content }) =>
      `{ "Path": "${path}", "Size": ${content.length}, "Last-Modified": "2026-11-26 03:00:00 GMT", "Checksum-Algorithm": "${algorithm}", "Checksum": "${sha256(content)}" }`,
  );
  const text =
    `{ "PostgreSQL-Backup-Manifest-Version": 2,\n"System-Identifier": 7712350902180618115,\n"Files": [\n` +
    `${lines.join(",\n")}\n],\n` +
    `"WAL-Ranges": [\n{ "Timeline": 1, "Start-LSN": "0/2000028", "End-LSN": "0/2000138" }\n],\n`;
  return `${text}"Manifest-Checksum": "${sha256(text)}"}\n`;
}

const found = (files = FILES): FolderFileHashes => ({
  files: files.map(({ path, content }) => ({ path, size: content.length, hash: sha256(content) })),
  others: [],
});
const manifestFacts = (text: string, files = FILES) => ({
  postgres: {
    ...manifest().postgres,
    manifestSha256: sha256(text),
    files: files.length,
    bytes: files.reduce((sum, { content }) => sum + content.length, 0),
  },
});

describe("restored Postgres files", () => {
  const text = backupManifest();

  test("pass verification if they match the backup manifests; WAL and files written after the backup need not be listed", () => {
    expect(findPostgresFileProblems(text, found(), manifestFacts(text))).toEqual([]);
    const more = [
      ...FILES,
      { path: "backup_manifest", content: text },
      { path: "pg_wal/000000010000000000000002", content: "wal" },
      { path: "postgresql.auto.conf", content: "x" },
    ];
    expect(findPostgresFileProblems(text, found(more), manifestFacts(text, more))).toEqual([]);
  });

  const changed = (change: (files: typeof FILES) => typeof FILES): string =>
    findPostgresFileProblems(text, found(change([...FILES])), manifestFacts(text)).join("\n");
  test.each([
    [
      "a flipped byte",
      () => [{ path: "base/1/1", content: "onf" }, FILES[1]],
      new RegExp(`postgres/base/1/1 .*${sha256("onf")}.*${sha256("one")}`),
    ],
    ["a missing file", () => [FILES[1]], /postgres\/base\/1\/1 /],
    ["a cut file", () => [{ path: "base/1/1", content: "on" }, FILES[1]], /base\/1\/1 .*\b2\b.*\b3\b/],
    ["a file too many", () => [...FILES, { path: "base/1/2", content: "two" }], /base\/1\/2 /],
  ] as const)("fail verification with an error that names the file: %s", (_name, change, message) =>
    expect(changed(() => [...change()])).toMatch(message),
  );

  test("fail verification if backup_manifest was modified, uses weak checksums or is invalid", () => {
    const tampered = text.replace(sha256("one"), sha256("two"));
    expect(
      findPostgresFileProblems(tampered, found([{ path: "base/1/1", content: "two" }, FILES[1]]), manifestFacts(text)),
    ).toEqual([
      expect.stringMatching(new RegExp(`${sha256(tampered)}.*${sha256(text)}`)),
      expect.stringContaining("backup_manifest"),
    ]);
    expect(parseManifestHashAlgorithm(text)).toBe("sha256");
    expect(() => parseManifestHashAlgorithm(backupManifest(FILES, "CRC32C"))).toThrow(
      /crc32c.*--manifest-checksums=SHA256/,
    );
    expect(() => parseManifestHashAlgorithm("{}")).toThrow(problem("no-postgres-manifest"));
  });

  test("fail verification if the backup contains an entry that is not a regular file, such as a tablespace link", () => {
    expect(
      findPostgresFileProblems(text, { ...found(), others: ["pg_tblspc/16384"] }, manifestFacts(text)).join("\n"),
    ).toContain("pg_tblspc/16384");
  });
});

describe("restored object store files", () => {
  const lines = [
    { bucket: "convex-files", key: "i/u-1", size: 3, sha256: sha256("one") },
    { bucket: "convex-files", key: "i/u-2", size: 3, sha256: sha256("two"), deleted: true },
  ].map((line) => JSON.stringify(line));
  const inventory = parseObjectInventory(lines);
  const buckets = {
    "convex-files": {
      objects: 2,
      bytes: 6,
      deletedSinceStart: 1,
      digest: sha256(lines.map((line) => `${line}\n`).join("")),
    },
    "convex-search": { objects: 0, bytes: 0, deletedSinceStart: 0, digest: sha256("") },
  };
  const there = (contents: readonly (readonly [string, string])[]): FolderFileHashes => ({
    files: contents.map(([path, content]) => ({ path, size: content.length, hash: sha256(content) })),
    others: [],
  });

  test("restored objects pass verification if they match the backup's object inventory and manifest", () => {
    expect(findObjectInventoryProblems(inventory, buckets)).toEqual([]);
    expect(
      findRestoredObjectProblems(
        inventory.lines,
        there([
          ["convex-files/i/u-1", "one"],
          ["convex-files/i/u-2", "two"],
        ]),
        "objects",
      ),
    ).toEqual([]);
  });

  test("verification names each changed, extra or missing object, and reports an inventory that differs from the manifest", () => {
    const problems = findRestoredObjectProblems(
      inventory.lines,
      there([
        ["convex-files/i/u-1", "onf"],
        ["convex-files/x", "x"],
      ]),
      "objects",
    );
    expect(problems).toEqual([
      expect.stringMatching(new RegExp(`objects/convex-files/i/u-1 .*${sha256("onf")}`)),
      expect.stringContaining("objects/convex-files/x "),
      expect.stringContaining("objects/convex-files/i/u-2 "),
    ]);
    expect(findObjectInventoryProblems(parseObjectInventory(lines.slice(1)), buckets).join()).toMatch(
      /\b1\b.*\b3\b.*convex-files.*\b2\b.*\b6\b/,
    );
    expect(
      findObjectInventoryProblems(parseObjectInventory([lines[0], lines[1].replace("u-2", "u-3")]), buckets),
    ).toEqual([expect.stringContaining("convex-files")]);
    expect(() => parseObjectInventory([lines[0], '{"bucket":1}'])).toThrow(/objects\.jsonl line 2/);
  });

  test("a row's reference to a stored object is matched by key suffix, size and hash, or by key alone if the row has no size or hash", () => {
    const reference = (changes: Partial<ObjectStoreReference>): ObjectStoreReference => ({
      table: "_storage",
      id: "k",
      bucket: "convex-files",
      key: "u-1",
      sha256: sha256("one"),
      size: 3,
      ...changes,
    });
    expect(
      findDanglingReferences(
        [reference({}), reference({ key: "i/u-1" }), reference({ sha256: undefined, size: undefined, key: "u-2" })],
        inventory.lines,
      ),
    ).toEqual([]);
    const dangling = findDanglingReferences(
      [
        reference({ key: "1" }),
        reference({ key: "" }),
        reference({ sha256: sha256("x") }),
        reference({ bucket: "convex-modules" }),
      ],
      inventory.lines,
    );
    expect(dangling).toEqual([
      expect.stringMatching(/convex-files\/1\b/),
      expect.stringMatching(/\bk\b.*_storage/),
      expect.stringContaining(sha256("x")),
      expect.stringMatching(/convex-modules\/u-1/),
    ]);
  });
});

test("the database fingerprint output is parsed into tables and object references, with or without sizes and hashes; other output is an error", () => {
  const base64 = createHash("sha256").update("one").digest("base64");
  const line = (value: object): string => JSON.stringify(value);
  const fingerprint = parseFingerprint([
    line({ kind: "server", version: "17.6", systemIdentifier: "1", databases: ["postgres"] }),
    line({ kind: "table", database: "d", table: "public.t", rows: 2, hash: "h" }),
    line({ kind: "layout", layout: "backend" }),
    line({ kind: "convex", table: "users", rows: 1, hash: "h" }),
    line({
      kind: "reference",
      table: "_file_storage",
      id: "1",
      bucket: "convex-files",
      key: "k",
      sha256: base64,
      size: "AwAAAAAAAAA=",
    }),
    line({
      kind: "reference",
      table: "_source_packages",
      id: "2",
      bucket: "convex-modules",
      key: "k",
      sha256: null,
      size: null,
    }),
  ]);
  expect(fingerprint.references).toEqual([
    expect.objectContaining({ sha256: sha256("one"), size: 3 }),
    expect.objectContaining({ sha256: undefined, size: undefined }),
  ]);
  expect(fingerprint.tables).toEqual([{ name: "d.public.t", rows: 2, hash: "h" }]);
  expect(() => parseFingerprint(["FATAL: no"])).toThrow(/FATAL: no/);
  expect(() => parseFingerprint([])).toThrow(problem("no-fingerprint"));
});

test("the output of the remote scripts is parsed into a node's state, the manifests of several backups, and file hashes", () => {
  const check = parseNodeFacts("server-1", "/srv/gvfx", [
    "missing docker",
    "free 1000",
    "repository",
    "volume gvfx-postgres filled",
    "mounted gvfx-postgres",
    "user gvfx-postgres container x",
    "volume gvfx-objectstore missing",
    "image a@sha256:1",
    "restored proven /srv/gvfx/gvfx-restore-01234567",
    "restored foreign /srv/gvfx/gvfx-restore-mine",
    "aside /srv/gvfx/gvfx-postgres.before-restore-1",
    "owner aaaaaaaaaaaa laptop 2026-11-26T02:00:00.000Z",
    "owned z",
    "restoring y",
    "restoring z",
  ]);
  expect(check).toMatchObject({
    freeBytes: 1000,
    hasRepository: true,
    missingPrograms: ["docker"],
    missingImages: ["a@sha256:1"],
    keptAside: ["/srv/gvfx/gvfx-postgres.before-restore-1"],
    restoreContainers: ["y"],
    owner: { run: "aaaaaaaaaaaa", host: "laptop", since: "2026-11-26T02:00:00.000Z" },
  });
  expect(check.volumes).toEqual([
    {
      name: "gvfx-postgres",
      path: "/srv/gvfx/gvfx-postgres",
      state: "filled",
      mountPoint: true,
      usedBy: ["container x"],
    },
    { name: "gvfx-objectstore", path: "/srv/gvfx/gvfx-objectstore", state: "missing", mountPoint: false, usedBy: [] },
  ]);
  expect(check.restored).toEqual([
    { path: "/srv/gvfx/gvfx-restore-01234567", shortId: "01234567", state: "proven", begun: false },
  ]);
  expect(
    parseNodeFacts("server-1", "/srv/gvfx", [
      "free 1",
      "restored proven /srv/gvfx/gvfx-restore-01234567",
      "begun /srv/gvfx/gvfx-restore-01234567",
      "undoing",
    ]),
  ).toMatchObject({ undoing: true, owner: undefined, restored: [{ begun: true }] });
  expect(() => parseNodeFacts("server-1", "/srv/gvfx", ["motd"])).toThrow(/server-1.*motd/);
  const manifests = parseManifests([
    `point ${"a".repeat(64)}`,
    ...JSON.stringify(manifest(), null, 1).split("\n"),
    `none ${"b".repeat(64)}`,
    `point ${"c".repeat(64)}`,
    "{}",
  ]);
  expect([...manifests.values()]).toEqual([manifest(), null, null]);
  expect(parseHashes(["file\t3\tabc\ta b", "other\t./link", "noise"])).toEqual({
    files: [{ path: "a b", size: 3, hash: "abc" }],
    others: ["link"],
  });
});

test("no remote restore script contains a secret verbatim, and a Docker env file value with a newline is refused", () => {
  expect(wrapRemoteShellScript("true", { key: "GVFX_END_OF_SECRET\nrm -rf /" })).not.toMatch(/rm -rf \/\n/);
  expect(() => formatDockerEnvFile({ MINIO_ROOT_PASSWORD: "a\nB=c" })).toThrow(/MINIO_ROOT_PASSWORD/);
});
