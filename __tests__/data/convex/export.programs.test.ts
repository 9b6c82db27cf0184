/** An export that the Convex double retries forever, with the real CLI. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { exportSnapshot } from "../../../migration/convex/export";
import { createConvexCli } from "../../../scripts/systems/convex/cli";
import { ConvexTransferClient } from "../../../migration/systems/convex-transfer";
import { waitUntil } from "../../support/wait";
import { DoubleProcess, HAS_BUN } from "./support/double-process";

jest.setTimeout(120_000);

(HAS_BUN ? describe : describe.skip)("a Convex that has lost a stored file (skipped without bun: set GVFX_BUN)", () => {
  const double = new DoubleProcess("legacy");
  beforeAll(() => double.start());
  afterAll(() => double.close());

  test("interrupting a stuck export cancels it in Convex, so that the next export can run", async () => {
    const access = double.access("legacy");
    const instance = new ConvexTransferClient(access);
    const run = (includeFiles: boolean, signal?: AbortSignal) =>
      exportSnapshot(
        instance,
        createConvexCli(access, { variables: process.env, signal }),
        join(double.folder, "out.zip"),
        {
          includeFiles,
          signal,
        },
      );
    await instance.call("action", "storage:storeTextFile", { content: "weights", contentType: "text/plain" });
    rmSync(join(double.folder, "data/storage/files"), { recursive: true });

    const interrupt = new AbortController();
    const outcome = run(true, interrupt.signal).catch((error: Error) => error.message);
    const isActive = async () => (await instance.latestExport())?.isActive === true;
    await waitUntil(isActive, "the export runs", { ms: 60_000, everyMs: 100 });
    // Only an export that several polls have shown counts as the command's own.
    await wait(6_000);
    interrupt.abort();
    expect(await outcome).toMatch(/interrupted/);
    expect((await instance.latestExport())?.state).toBe("canceled");
    expect(await run(false)).toBeGreaterThan(0);
  });
});
