/**
 * `npm run bench:sqlite -- IMAGE 15MiB 30MiB`: for each size, imports that amount of candle data into a Convex
 * container backed by SQLite. It then exports the data twice, with the default page size and as a single page, and
 * prints the figures that calibrate SQLITE_LOAD_TIME_AND_MEMORY_PER_ROW in migration/convex/reference-figures.ts.
 */
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Size } from "../../contracts/units";
import { errorMessage, formatBytes, formatColumns } from "../../scripts/command/format";
import { pollUntil } from "../../scripts/command/poll";
import { exportSnapshot } from "../../migration/convex/export";
import { APP_TABLES } from "../dataset/app-tables";
import { writeDataset } from "../dataset/write";
import { validateSnapshot } from "../../migration/snapshot/validate";
import { computeAdminKey } from "../../scripts/systems/convex/admin-key";
import { createConvexCli } from "../../scripts/systems/convex/cli";
import { importSnapshot } from "../../migration/systems/convex-import";
import { ConvexTransferClient } from "../../migration/systems/convex-transfer";
import { DockerClient } from "../../scripts/systems/docker";
import { EXPORT_PAGE_SIZE_VARIABLE } from "../../migration/systems/legacy-convex-backend";

/** Name of the container, its volume and its Convex instance. */
const NAME = `gvfx-bench-sqlite-${process.pid}`;
const SECRET = randomBytes(32);
const START_TIMEOUT_MS = 300_000;
const docker = new DockerClient();

/**
 * Runs the callback `use` against a newly started Convex container, so that earlier operations do not affect the
 * container's peak memory.
 */
async function withBackend<T>(
  image: string,
  pageSize: number,
  use: (instance: ConvexTransferClient) => Promise<T>,
): Promise<T> {
  const variables = {
    INSTANCE_NAME: NAME,
    INSTANCE_SECRET: SECRET.toString("hex"),
    DISABLE_BEACON: "true",
    [EXPORT_PAGE_SIZE_VARIABLE]: pageSize,
  };
  try {
    await docker.text([
      ...["run", "--detach", "--name", NAME, "--publish", "127.0.0.1::3210", "--volume", `${NAME}:/convex/data`],
      ...Object.entries(variables).flatMap(([name, value]) => ["--env", `${name}=${value}`]),
      image,
    ]);
    const instance = new ConvexTransferClient({
      side: "legacy",
      address: `http://${(await docker.text(["port", NAME, "3210"])).trim()}`,
      adminKey: async () => computeAdminKey(NAME, SECRET),
      instanceName: async () => NAME,
    });
    await pollUntil(() => instance.version().catch(() => ""), Boolean, { ms: START_TIMEOUT_MS, everyMs: 500 });
    await instance.counts();
    return await use(instance);
  } finally {
    await docker.text(["rm", "--force", NAME]);
  }
}

async function readPeakMemory(): Promise<string> {
  const status = await docker.text(["exec", NAME, "cat", "/proc/1/status"]);
  return formatBytes(1_024 * Number(/^VmHWM:\s*(\d+)/m.exec(status)![1]));
}

/** Imports `size` of candles into Convex, and measures one export per page size. Returns the result table's rows. */
async function measureExports(image: string, size: Size, folder: string): Promise<string[][]> {
  const tables = [{ ...APP_TABLES[0], share: 1 }];
  const set = await writeDataset(join(folder, "set.zip"), { seed: 1, tables, bytes: size.bytes, fileShare: 0 });
  const candles = set.documents[tables[0].name];
  const report = await validateSnapshot(set.path, { filesRequired: false });
  await withBackend(image, 1_000, (instance) => importSnapshot(instance, report, { recordFolder: folder }));
  const rows: string[][] = [];
  for (const pageSize of [1_000, 2 * candles])
    await withBackend(image, pageSize, async (instance) => {
      const [before, began] = [await readPeakMemory(), Date.now()];
      const cli = createConvexCli(instance.access, { variables: process.env });
      await exportSnapshot(instance, cli, join(folder, `${pageSize}.zip`));
      const seconds = ((Date.now() - began) / 1_000).toFixed(1);
      rows.push([formatBytes(set.bytes), `${candles}`, `${pageSize}`, seconds, before, await readPeakMemory()]);
    });
  return rows;
}

async function main([image, ...sizes]: readonly string[]): Promise<void> {
  if (sizes.length === 0) throw new Error("No size was given. Fix: npm run bench:sqlite -- IMAGE 15MiB 30MiB");
  const rows = [["exported", "candles", "page size", "seconds", "peak memory before", "after"]];
  for (const size of sizes.map((text) => Size.parse(text))) {
    const folder = mkdtempSync(join(tmpdir(), `${NAME}-`));
    try {
      rows.push(...(await measureExports(image, size, folder)));
    } finally {
      rmSync(folder, { recursive: true, force: true });
      await docker.text(["volume", "rm", "--force", NAME]);
    }
  }
  console.log(formatColumns(rows, () => true).join("\n"));
}

main(process.argv.slice(2)).catch((error: unknown) => {
  console.error(errorMessage(error));
  process.exitCode = 1;
});
