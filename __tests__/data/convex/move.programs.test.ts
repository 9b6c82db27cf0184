/** Round-trips data byte for byte through the Convex double, using the real CLI and this repository's client. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { Duration } from "../../../contracts/units";
import { diffSnapshotWithInstanceExport, compareSnapshotWithInstance } from "../../../migration/convex/comparison";
import { convexCommands } from "../../../migration/convex/command";
import { createConvexCli } from "../../../scripts/systems/convex/cli";
import { exportSnapshot } from "../../../migration/convex/export";
import { importSnapshotWithCli, importSnapshot } from "../../../migration/systems/convex-import";
import { ConvexTransferClient } from "../../../migration/systems/convex-transfer";
import { writeDataset } from "../../../lab/dataset/write";
import { diffSnapshots } from "../../../migration/snapshot/diff";
import { openSnapshot } from "../../../migration/snapshot/open";
import { validateSnapshot } from "../../../migration/snapshot/validate";
import { silentProgress } from "../../../scripts/command/progress";
import { environment } from "../../jobs/support/example-environment";
import { DoubleProcess, HAS_BUN } from "./support/double-process";
import { closeRunningIngestionRuns } from "../../../scripts/data/convex/runs";

jest.setTimeout(180_000);
const withBun = HAS_BUN ? describe : describe.skip;

withBun("two doubles (skipped without bun: set GVFX_BUN)", () => {
  const legacy = new DoubleProcess("legacy");
  const nomad = new DoubleProcess("tv-goldviewfx");
  let folder: string;
  const file = (name: string): string => join(folder, name);
  const at = (double: DoubleProcess, side: "legacy" | "nomad", signal?: AbortSignal) =>
    new ConvexTransferClient(double.access(side), { signal });
  const cliOf = (double: DoubleProcess, side: "legacy" | "nomad") =>
    createConvexCli(double.access(side), { variables: process.env });
  const whole = (diffs: readonly { added: number; removed: number; changed: number }[]) =>
    diffs.every(({ added, removed, changed }) => added + removed + changed === 0);

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-move-"));
    await Promise.all([legacy.start(), nomad.start()]);
    await writeDataset(file("set.zip"), { seed: 7, bytes: 3 * 2 ** 20, files: 12 });
  });
  afterAll(async () => {
    await Promise.all([legacy.close(), nomad.close()]);
    rmSync(folder, { recursive: true, force: true });
  });

  test("a data set with every value type is unchanged after gvfx imports it, and it is exported and imported again with the Convex CLI", async () => {
    const set = await validateSnapshot(file("set.zip"));
    expect(set.problems).toEqual([]);
    const { written } = await importSnapshot(at(legacy, "legacy"), set, { recordFolder: file("imports") });
    expect(written).toBe(set.tables.reduce((sum, { documents }) => sum + documents, 0));

    await exportSnapshot(at(legacy, "legacy"), cliOf(legacy, "legacy"), file("there.zip"));
    await importSnapshotWithCli(at(nomad, "nomad"), cliOf(nomad, "nomad"), file("there.zip"), {});
    await exportSnapshot(at(nomad, "nomad"), cliOf(nomad, "nomad"), file("back.zip"));

    const diffs = await diffSnapshots(file("set.zip"), file("back.zip"));
    expect(diffs.map(({ table }) => table)).toEqual(expect.arrayContaining(["_storage", "set_kinds"]));
    expect(whole(diffs)).toBe(true);
    const [there, back] = [await validateSnapshot(file("there.zip")), await validateSnapshot(file("back.zip"))];
    expect(back.tables.map(({ name, documents, digest }) => [name, documents, digest])).toEqual(
      there.tables.map(({ name, documents, digest }) => [name, documents, digest]),
    );
    expect(back.files).toEqual(there.files);
  });

  test("the export command's output matches its transcript", async () => {
    const [written, errorOutput]: [string[], string[]] = [[], []];
    const command = convexCommands(() => environment, {
      variables: process.env,
      access: () => legacy.access("legacy"),
      progress: silentProgress,
      write: (text) => void written.push(text),
      logError: (text) => void errorOutput.push(text),
    }).find((it) => it.name() === "export")!;
    const out = file("said.zip");
    await parsed(command, ["--from", "legacy", "--out", out], (text) => void errorOutput.push(text));
    const status = process.exitCode;
    process.exitCode = undefined;
    expectTranscript(
      "data export",
      ["--from", "legacy", "--out", "monday.zip"],
      { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status },
      [
        [out, "monday.zip"],
        [/[\d,]+ bytes, SHA-256 \w{64}/g, "‹bytes› bytes, SHA-256 ‹hash›"],
        [/(?<=timestamp )\d+/g, "‹time›"],
      ],
    );
  });

  test("comparing a snapshot with the Convex that imported it finds no difference, and finds exactly the new row after one insert", async () => {
    const report = await validateSnapshot(file("there.zip"));
    const snapshot = await openSnapshot(file("there.zip"));
    const check = () => compareSnapshotWithInstance(report, snapshot, at(nomad, "nomad"), { samples: 5 });
    expect((await check()).problems).toEqual([]);
    expect(
      whole(
        await diffSnapshotWithInstanceExport(file("there.zip"), at(nomad, "nomad"), cliOf(nomad, "nomad"), { folder }),
      ),
    ).toBe(true);

    await at(nomad, "nomad").call("mutation", "data:write", {
      table: "set_ticks",
      action: "insert",
      payload: { pair: "new" },
    });
    expect((await check()).problems.map(({ place }) => place)).toEqual(expect.arrayContaining(["set_ticks"]));
    expect(
      (
        await diffSnapshotWithInstanceExport(file("there.zip"), at(nomad, "nomad"), cliOf(nomad, "nomad"), { folder })
      ).filter(({ added, removed, changed }) => added + removed + changed > 0),
    ).toMatchObject([{ table: "set_ticks", added: 1, removed: 0, changed: 0 }]);
    await snapshot.close();
  });

  test("ingestion runs imported with the status running are closed through the app's mutation, and all other data matches the snapshot", async () => {
    const there = at(legacy, "legacy");
    await there.call("mutation", "ingestion_runs:create", {
      source_type: "bingx",
      feed: "candles",
      trigger: "schedule",
      status: "running",
      new_count: 3,
    });
    await exportSnapshot(there, cliOf(legacy, "legacy"), file("running.zip"));
    const report = await validateSnapshot(file("running.zip"));
    await importSnapshot(at(nomad, "nomad"), report, { recordFolder: file("imports") });
    expect(await closeRunningIngestionRuns(at(nomad, "nomad"))).toEqual({ closed: 1, withoutId: [] });
    const snapshot = await openSnapshot(file("running.zip"));
    expect(await compareSnapshotWithInstance(report, snapshot, at(nomad, "nomad"))).toMatchObject({
      closedRuns: 1,
      problems: [],
    });
    await snapshot.close();
    // With no run in progress, the app may start a new one.
    expect(
      await at(nomad, "nomad").call("mutation", "ingestion_runs:startIfIdle", {
        source_type: "bingx",
        feed: "candles",
        trigger: "schedule",
        timeout_minutes: 30,
      }),
    ).toMatchObject({ created: true });
  });

  test("after the backend is killed during an upload, the next run resumes it and all data arrives", async () => {
    const report = await validateSnapshot(file("there.zip"));
    const stop = new AbortController();
    let parts = 0;
    const progress = {
      step: (what: string) => ({
        advance: () => void (what.startsWith("upload") && ++parts === 4 && stop.abort()),
        done: () => undefined,
        failed: () => undefined,
      }),
    };
    await expect(
      importSnapshot(at(nomad, "nomad", stop.signal), report, {
        recordFolder: file("imports"),
        partBytes: 100_000,
        signal: stop.signal,
        progress,
      }),
    ).rejects.toThrow();
    await nomad.kill();
    await nomad.start();
    const { resumedParts } = await importSnapshot(at(nomad, "nomad"), report, {
      recordFolder: file("imports"),
      partBytes: 100_000,
      retryTimeout: Duration.seconds(20),
    });
    expect(resumedParts).toBeGreaterThanOrEqual(2);
    expect(
      whole(
        await diffSnapshotWithInstanceExport(file("there.zip"), at(nomad, "nomad"), cliOf(nomad, "nomad"), { folder }),
      ),
    ).toBe(true);
  });
});
