/** A verified folder is put in place using only its own record, because the node with the repository is lost. */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { findRestoreRecord, parseRestoreRecord } from "../../../scripts/data/restore/verify/record";
import type { RestorePointWithSource } from "../../../scripts/data/restore/types";
import { manifest, POINT } from "./support/facts";
import { twoNodes, type TwoNodes } from "./support/two-nodes";

let nodes: TwoNodes;
beforeEach(async () => {
  nodes = twoNodes();
  nodes.put("gvfx-postgres/old");
  nodes.put("gvfx-objectstore/old");
  await nodes.prove();
});
afterEach(() => nodes.remove());

const IN_PLACE = ["--in-place", "--snapshot", "01234567", "--confirm", "production"];

test("an in-place restore of already verified data needs neither the backup repository, nor its key, nor MinIO's credentials", async () => {
  expect(await nodes.gvfx("restore", ...IN_PLACE)).toMatchObject({
    code: 0,
    errorOutput: "",
    said: expect.stringMatching(
      /01234567 of 2026-11-26T03:00:10\.000Z .*server-2.*server-1.*17\.6 .*2026-11-26T03:00:00Z/s,
    ),
  });
  expect([
    existsSync(nodes.at("gvfx-postgres/new")),
    existsSync(nodes.at("gvfx-objectstore/new")),
    existsSync(nodes.at("gvfx-restore-01234567")),
  ]).toEqual([true, true, false]);
  expect(nodes.calls.slice(-3)).toEqual(["start gvfx-postgres", "start gvfx-objectstore", "start gvfx-convex"]);
});

const RELEASED_RECORD = { id: POINT.id, time: "2026-11-26T03:00:10.000Z", from: { kind: "local", node: "server-2" } };
const TO = "2026-11-26T04:00:00.000Z";
const RELEASED_REPLAY = { stream: "s1", base: "run", source: { kind: "live", node: "server-2" }, until: TO, to: TO };

test.each([
  ["10bdb83 and 6530c7e", "", RELEASED_RECORD, []],
  ["4f862bd", "-20261126T040000000Z", { ...RELEASED_RECORD, replay: RELEASED_REPLAY }, ["--time", TO]],
])(
  "an in-place restore accepts a verified folder whose point.json was written by release %s",
  async (_release, suffix, record, time) => {
    nodes.put("gvfx-restore-01234567/backup/point.json", JSON.stringify(record));
    renameSync(nodes.at("gvfx-restore-01234567"), nodes.at(`gvfx-restore-01234567${suffix}`));
    expect(await nodes.gvfx("restore", ...IN_PLACE, ...time)).toMatchObject({ code: 0, errorOutput: "" });
    expect(existsSync(nodes.at("gvfx-postgres/new"))).toBe(true);
  },
);

test("an in-place restore resumes an interrupted volume swap without access to the backup repository", async () => {
  writeFileSync(nodes.at("gvfx-restore-01234567/stamp"), "T1\n");
  expect(await nodes.gvfx("restore", ...IN_PLACE)).toMatchObject({ code: 0, errorOutput: "" });
  expect(existsSync(nodes.at("gvfx-postgres.before-restore-T1/old"))).toBe(true);
});

test.each([
  ["the newest without a repository", []],
  ["one of a moment without a repository", ["--at", "2026-11-26T03:30Z"]],
  ["fewer digits than a command prints, without a repository", ["--snapshot", "0123456"]],
])(
  "an in-place restore that needs the unavailable repository to select a backup is refused, and suggests --snapshot: %s",
  async (scene, which) => {
    await nodes.restores(scene, ["--in-place", ...which, "--confirm", "production"]);
    expect(nodes.calls).toEqual([]);
    expect(existsSync(nodes.at("gvfx-postgres/old"))).toBe(true);
  },
);

test.each([
  ["without a record", () => rmSync(nodes.at("gvfx-restore-01234567/backup/point.json"))],
  [
    "with the record of another backup",
    () =>
      writeFileSync(
        nodes.at("gvfx-restore-01234567/backup/point.json"),
        readFileSync(nodes.at("gvfx-restore-01234567/backup/point.json"), "utf8").replaceAll(
          "0123456789",
          "f123456789",
        ),
      ),
  ],
  ["whose manifest cannot be read", () => writeFileSync(nodes.at("gvfx-restore-01234567/backup/manifest.json"), "{}")],
  ["that is not proven", () => writeFileSync(nodes.at("gvfx-restore-01234567/gvfx-restore"), "unfinished\n")],
])(
  "when the backup repository is unavailable, an in-place restore refuses a restored folder %s",
  async (_name, damage) => {
    damage();
    await nodes.restores("neither a repository nor a record", IN_PLACE);
    expect(nodes.calls).toEqual([]);
  },
);

test("a restored folder's metadata (restore point, source, manifest) is parsed, and found by a snapshot id of at least eight digits", () => {
  const record: RestorePointWithSource = { point: POINT, from: { kind: "s3" }, manifest: manifest() };
  const base64 = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64");
  expect(
    parseRestoreRecord(
      "01234567",
      `${base64({ id: POINT.id, time: POINT.time, from: { kind: "s3" } })} ${base64(manifest())}`,
    ),
  ).toEqual(record);
  expect(parseRestoreRecord("01234567", undefined)).toBeUndefined();
  expect(findRestoreRecord([record], "012345678")).toBe(record);
  expect([
    findRestoreRecord([record], "0123456"),
    findRestoreRecord([record], "ffffffff"),
    findRestoreRecord([record], undefined),
  ]).toEqual([undefined, undefined, undefined]);
});
