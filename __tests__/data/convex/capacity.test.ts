/** The disk space that an import needs, and the backup that follows it. */
import { findCapacityProblems, estimateImportDiskSpace } from "../../../migration/convex/capacity";
import { backUpAfterImport } from "../../../migration/convex/import-backup";
import { StorageDouble } from "./support/storage-double";

const GB = 1e9;
const candles = (gigabytes: number) => ({
  convexBytes: gigabytes * GB,
  fileBytes: 0,
  documents: gigabytes * 3e6,
  indexEntries: gigabytes * 9e6,
});
const needs = (...args: Parameters<typeof estimateImportDiskSpace>): number[] =>
  estimateImportDiskSpace(...args).fileSystems.map(({ neededBytes }) => neededBytes);

test("the import's disk space check fails if volumes that would each fit on their own share one file system that is too small for all", async () => {
  const usage = await new StorageDouble().usage();
  const place = (fileSystem: (path: string) => string, freeBytes: number) => ({
    ...usage,
    disks: Object.fromEntries(
      Object.entries(usage.disks).map(([name, disk]) => [
        name,
        { ...disk, fileSystem: fileSystem(disk.path), freeBytes },
      ]),
    ) as typeof usage.disks,
  });
  const largest = Math.max(
    ...needs(
      candles(5),
      place((path) => path, 0),
    ),
  );
  const problems = (fileSystem: (path: string) => string) =>
    findCapacityProblems(estimateImportDiskSpace(candles(5), place(fileSystem, largest)));
  expect(problems((path) => path)).toEqual([]);
  expect(problems(() => "sda1")).toEqual([expect.stringContaining("/srv/backup and /nomad/alloc")]);
});

test("the disk space needed for an import includes the app's Postgres data and existing Convex data, minus what erasing Convex frees", async () => {
  const usage = await new StorageDouble().usage();
  const [data, backup] = needs(candles(1), usage);
  const [dataWithCopy, backupWithCopy] = needs({ ...candles(1), postgresBytes: GB }, usage);
  expect(Math.min(dataWithCopy - data, backupWithCopy - backup)).toBeGreaterThan(GB);
  const rehearsed = await Object.assign(new StorageDouble(), { convexDatabaseBytes: 5 * GB }).usage();
  expect(needs(candles(1), rehearsed)[1]).toBeGreaterThan(backup + 5 * GB);
  expect(needs(candles(1), rehearsed, true)[0]).toBeCloseTo(data - 5 * GB, -1);
});

test("the capacity plan warns that an import of 5 GB may break the backup's WAL chain, but not an import of 0.1 GB", async () => {
  const usage = await new StorageDouble().usage();
  expect([5, 0.1].map((size) => estimateImportDiskSpace(candles(size), usage).mayBreakWalChain)).toEqual([true, false]);
});

test.each([
  // On the real Convex.
  [0.1, 0.78 * GB],
  [1, 7.2 * GB],
])("the predicted WAL size for an import of %d GB is 0 to 30 %% above the measured size", async (scale, measured) => {
  const size = {
    convexBytes: scale * GB,
    fileBytes: scale * 0.2 * GB,
    documents: scale * 2.23e6,
    indexEntries: scale * 6.83e6,
  };
  const { walBytes } = estimateImportDiskSpace(size, await new StorageDouble().usage());
  expect(walBytes).toBeGreaterThanOrEqual(measured);
  expect(walBytes).toBeLessThan(1.3 * measured);
});

describe("the backup status after a Convex import", () => {
  function backUp(storage: StorageDouble) {
    let now = 0;
    return backUpAfterImport(storage, "s1", { clock: { now: () => now, wait: async (ms) => void (now += ms) } });
  }

  test.each([
    ["intact", {}],
    ["broken", { stream: "s2" }],
    ["broken", { stream: undefined }],
    ["unknown", { recoveryPoint: "2026-02-01T12:59:00Z" }],
  ])("the WAL chain is reported as %s when the backup state has %j", async (walChain, change) => {
    const storage = new StorageDouble();
    storage.backup = { ...storage.backup, ...change };
    expect(await backUp(storage)).toEqual({ walChain, baseBackup: storage.backup.now });
  });

  test.each(["fails", "hangs", "forbidden"] as const)(
    "a base backup from before the import is not reported as containing the import (backup run: %s)",
    async (run) => {
      expect(await backUp(Object.assign(new StorageDouble(), { run }))).toMatchObject({ baseBackup: null });
    },
  );
});
