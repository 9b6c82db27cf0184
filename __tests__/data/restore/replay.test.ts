import { selectObjectVersions, mergeObjectVersionsIntoInventory } from "../../../runtime/restore/object-overlay";
import { planRestore } from "../../../scripts/data/restore/plan/plan";
import type { BackupStreamReplayRange } from "../../../runtime/restore/restore-point";
import { inPlaceRestoreCommandLine, type RestorePlan } from "../../../scripts/data/restore/types";
import { parseBackupStreamPosition, parseReplayEnd } from "../../../runtime/restore/wal-replay";
import { facts, FOLDER, manifest, node, POINT, request } from "./support/facts";

const TO = new Date("2026-11-26T04:00:00Z");
const REPLAY: BackupStreamReplayRange = {
  stream: "s1",
  base: "run",
  source: { kind: "live", node: "server-2" },
  until: TO,
  to: TO,
};
const { postgres } = manifest();

describe("a WAL stream", () => {
  const identity = { version: 1, id: "s1", systemIdentifier: postgres.systemIdentifier, timeline: 1, startLsn: "0/0" };
  const mark = { time: TO.toISOString(), lsn: "0/3000000" };
  const parse = (identityChanges: object, markChanges: object): unknown =>
    parseBackupStreamPosition(
      {
        identity: JSON.stringify({ ...identity, ...identityChanges }),
        mark: JSON.stringify({ ...mark, ...markChanges }),
      },
      REPLAY,
      postgres,
    );

  test("is accepted for replay only if it has the base backup's cluster and timeline, and reaches the target time", () => {
    expect(parse({}, {})).toEqual(mark);
    expect(() => parse({ timeline: 2 }, {})).toThrow(/timeline 2/);
    expect(() => parse({ systemIdentifier: "1" }, {})).toThrow(/cluster 1,/);
    expect(() => parse({}, { time: "2026-11-26T03:59:59Z" })).toThrow(/ends at 2026-11-26T03:59:59Z/);
    expect(() => parse({}, { lsn: "0/2000100" })).toThrow(/before its base backup/);
    expect(() => parse({}, { lsn: 5 })).toThrow(/mark.json is damaged/);
  });

  test("is refused for replay if scanning it did not finish, or the base backup has a commit after the target time", () => {
    expect(() => parseReplayEnd([], postgres, mark, TO)).toThrow(/missing or corrupt/);
    expect(() => parseReplayEnd(["next 0/02000100 2026-11-26T04:00:00.000001Z"], postgres, mark, TO)).toThrow(
      /base backup holds a commit/,
    );
  });
});

describe("restoring objects from the object store's mirror", () => {
  const version = (offset: number, digit: string, key = "i/a") => {
    const modified = new Date(TO.getTime() + offset);
    const name = `${modified.getTime()}-${digit}`;
    const sha256 = digit.repeat(64);
    const text = JSON.stringify({ bucket: "convex-files", key, versionId: digit, modified, size: 1, sha256 }, null, 2);
    return {
      lines: text.split("\n").map((line) => `./${name}.json:${line}`),
      files: [`${name}.json`, name].map((path) => ({ path, size: 1, hash: sha256 })),
    };
  };
  const choose = (...versions: ReturnType<typeof version>[]): ReturnType<typeof selectObjectVersions> =>
    selectObjectVersions(
      versions.flatMap(({ lines }) => lines),
      { files: versions.flatMap(({ files }) => files), others: [] },
      TO,
    );

  test("the newest mirrored version of an object up to the target time replaces the version in the base backup", () => {
    const old = { bucket: "convex-files", size: 1, sha256: "0".repeat(64) };
    const chosen = choose(version(0, "b"), version(-1, "a"), version(1, "c"), version(1, "d", "i/later"));
    expect(
      mergeObjectVersionsIntoInventory(
        [
          { ...old, key: "i/a" },
          { ...old, key: "i/b" },
        ],
        chosen.versions,
      ),
    ).toMatchObject([
      { key: "i/a", sha256: "b".repeat(64) },
      { key: "i/b", sha256: "0".repeat(64) },
    ]);
  });

  test("an object is reported as a problem if its file is missing or changed, its metadata is missing, or its key points outside the bucket", () => {
    const { lines, files } = version(0, "a");
    expect(choose({ lines, files: [files[0]] }).problems).toEqual([
      expect.stringMatching(/convex-files\/i\/a is missing/),
    ]);
    expect(choose({ lines, files: [files[0], { ...files[1], hash: "f" }] }).problems).toEqual([
      expect.stringMatching(/SHA-256 f,/),
    ]);
    expect(choose({ lines: [], files }).problems).toEqual([expect.stringMatching(/damaged/)]);
    expect(choose(version(0, "a", "../a")).problems).toEqual([expect.stringMatching(/damaged/)]);
  });
});

test("a point-in-time restore includes the target time in its folder name and in the suggested --in-place command", () => {
  const requested = request({ point: { ...POINT, replay: REPLAY } });
  const { plan } = planRestore(facts(), requested) as { plan: RestorePlan };
  expect(plan.folder).toBe(`${FOLDER}-20261126T040000000Z`);
  expect(inPlaceRestoreCommandLine("gvfx", "production", requested)).toContain(
    "--snapshot 01234567 --time 2026-11-26T04:00:00.000Z",
  );
});

test("the restore plan treats the former data node as lost only if it is unreachable", () => {
  const stop = (former: ReturnType<typeof facts>["nodes"][number]): unknown => {
    const moved = facts({ dataNode: "server-2", nodes: [former, node("server-2")] });
    const { plan } = planRestore(moved, request({ mode: "in-place", target: "server-2" })) as { plan: RestorePlan };
    return plan.steps.find((step) => step.kind === "stop-jobs")?.lostNode;
  };
  expect(stop({ name: "server-1", silent: "timed out" })).toBe("server-1");
  expect(stop(node("server-1"))).toBeUndefined();
});
