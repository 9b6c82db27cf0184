/**
 * `npm run bench:data`: measures the speed and memory use of snapshot validation. Generates a data set of 1 GiB (or of
 * the given size: `npm run bench:data -- 256MiB`) in a temporary folder, then validates and compares it in child
 * processes. If bun is on PATH, also imports it into the Convex test double, exports it, and compares the two
 * snapshots.
 */
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { createReadStream, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { performance } from "node:perf_hooks";
import { Size } from "../../contracts/units";
import type { ConvexAdminAccess } from "../../scripts/systems/convex/access";
import { computeAdminKey, parseInstanceSecret } from "../../scripts/systems/convex/admin-key";
import { createConvexCli } from "../../scripts/systems/convex/cli";
import { exportSnapshot } from "../../migration/convex/export";
import { importSnapshot } from "../../migration/systems/convex-import";
import { ConvexTransferClient } from "../../migration/systems/convex-transfer";
import { writeDataset } from "../dataset/write";
import { createTerminalProgress } from "../../scripts/command/progress";
import { pollUntil } from "../../scripts/command/poll";
import { diffSnapshots } from "../../migration/snapshot/diff";
import { validateSnapshot } from "../../migration/snapshot/validate";
import { request } from "../../scripts/systems/http";

/** Minimum acceptable throughput of snapshot validation on two cores. */
const MIN_MB_PER_SECOND = 150;
/** Maximum acceptable peak memory of the platform's own process during a benchmark operation. */
const MAX_MEMORY_MB = 300;
const MB = 1e6;

interface Measurement {
  readonly seconds: number;
  /** CPU time summed over all threads. */
  readonly cpuSeconds: number;
  /** Uncompressed bytes read. */
  readonly bytes: number;
  readonly peakMb: number;
}

/** Settings of the Convex test double, which listens on loopback and stores its data in the benchmark's folder. */
const CONVEX_DOUBLE = {
  instance: "bench",
  secret: "0123456789abcdef".repeat(4),
  port: 23_210,
  startsWithinMs: 30_000,
} as const;

/** Returns the Convex test double's address and admin key, in the form that gvfx commands use. */
function convexDoubleAccess(): ConvexAdminAccess {
  const key = computeAdminKey(CONVEX_DOUBLE.instance, parseInstanceSecret(CONVEX_DOUBLE.secret));
  return {
    side: "nomad",
    address: `http://127.0.0.1:${CONVEX_DOUBLE.port}`,
    adminKey: () => Promise.resolve(key),
    instanceName: () => Promise.resolve(CONVEX_DOUBLE.instance),
  };
}

async function sha256(path: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(path, { highWaterMark: 1 << 20 })) hash.update(chunk as Buffer);
  return hash.digest("hex");
}

/**
 * Operations that a child process can run and measure. Each returns the bytes that it read, or 0 if it does not count
 * them.
 */
const OPERATIONS: Readonly<Record<string, (path: string) => Promise<number>>> = {
  validate: async (path) => {
    const { tables, files, problems } = await validateSnapshot(path);
    if (problems.length > 0) throw new Error(`the data set is invalid: ${JSON.stringify(problems[0])}`);
    return tables.reduce((sum, { bytes }) => sum + bytes, files?.bytes ?? 0);
  },
  import: async (path) => {
    await importSnapshot(
      new ConvexTransferClient(convexDoubleAccess()),
      { path, bytes: statSync(path).size, sha256: await sha256(path) },
      { recordFolder: join(dirname(path), "imports") },
    );
    return 0;
  },
  export: async (path) => {
    await exportSnapshot(
      new ConvexTransferClient(convexDoubleAccess()),
      createConvexCli(convexDoubleAccess(), { variables: process.env }),
      exportedSnapshotPath(path),
    );
    return 0;
  },
  compare: async (path) => {
    const different = (await diffSnapshots(path, exportedSnapshotPath(path))).filter(
      ({ table, added, removed, changed }) => table !== "_tables" && added + removed + changed > 0,
    );
    if (different.length > 0)
      throw new Error(`the export differs from the import: ${JSON.stringify(different.slice(0, 3))}`);
    return 0;
  },
  diff: async (path) => {
    const different = (await diffSnapshots(path, path)).filter(
      ({ added, removed, changed }) => added + removed + changed > 0,
    );
    if (different.length > 0) throw new Error("comparing a snapshot with itself reported differences");
    return 0;
  },
};

function exportedSnapshotPath(path: string): string {
  return join(dirname(path), "exported.zip");
}

async function runOperationAsChild(work: string, path: string): Promise<void> {
  const began = performance.now();
  const bytes = await OPERATIONS[work](path);
  const { user, system } = process.cpuUsage();
  const measured: Measurement = {
    seconds: (performance.now() - began) / 1_000,
    cpuSeconds: (user + system) / 1e6,
    bytes,
    peakMb: (process.resourceUsage().maxRSS * 1024) / MB,
  };
  process.stdout.write(JSON.stringify(measured));
}

/** Measures one benchmark operation in a child process, so that its peak memory is isolated from other operations. */
function operationMeasurement(work: string, path: string): Measurement {
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [...process.execArgv, process.argv[1], "--child", work, path],
    { encoding: "utf8" },
  );
  if (status !== 0) throw new Error(`${work} failed: ${stderr}`);
  return JSON.parse(stdout) as Measurement;
}

/** Returns the seconds that a plain SHA-256 of the file takes: the lower bound for reading and hashing it. */
async function measureSha256Seconds(path: string): Promise<number> {
  const began = performance.now();
  await sha256(path);
  return (performance.now() - began) / 1_000;
}

async function main(size: Size): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-bench-data-"));
  try {
    const path = join(folder, "snapshot.zip");
    await writeDataset(path, { seed: 1, bytes: size.bytes, progress: createTerminalProgress(process.stderr) });
    const hash = await measureSha256Seconds(path);
    // Keep the faster of two runs: the slower one reflects other load on the machine.
    const [validated] = [operationMeasurement("validate", path), operationMeasurement("validate", path)].sort(
      (a, b) => a.seconds - b.seconds,
    );
    const compared = operationMeasurement("diff", path);
    const speed = validated.bytes / MB / validated.seconds;
    const rows: readonly (readonly [string, string, boolean])[] = [
      [`checking ${size}`, `${validated.seconds.toFixed(1)} s, ${speed.toFixed(0)} MB/s`, speed >= MIN_MB_PER_SECOND],
      [
        "that is",
        `${(validated.seconds / hash).toFixed(1)} times a plain SHA-256 of the zip file, and ${validated.cpuSeconds.toFixed(1)} s of processor time`,
        true,
      ],
      ["its peak memory", `${validated.peakMb.toFixed(0)} MB`, validated.peakMb < MAX_MEMORY_MB],
      ["comparing it with itself", `${compared.seconds.toFixed(1)} s`, true],
      ["its peak memory", `${compared.peakMb.toFixed(0)} MB`, compared.peakMb < MAX_MEMORY_MB],
    ];
    printResults(rows);
    await measureConvexRoundTrip(path, folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function printResults(rows: readonly (readonly [what: string, figure: string, held: boolean])[]): void {
  for (const [what, figure, held] of rows) console.log(`${held ? "ok  " : "FAIL"} ${what}: ${figure}`);
  if (rows.some(([, , held]) => !held)) process.exitCode = 1;
}

/**
 * Measures an import into the Convex test double and an export from it, using the commands' own code. The memory of the
 * test double and of the Convex CLI is not counted.
 */
async function measureConvexRoundTrip(path: string, folder: string): Promise<void> {
  if (
    (spawnSync("bun", ["--version"], { stdio: "ignore" }).error as NodeJS.ErrnoException | undefined)?.code === "ENOENT"
  ) {
    console.log("not measured: import and export (bun, which runs the double of Convex, is not on PATH)");
    return;
  }
  const convex = spawn("bun", ["lab/doubles/convex/main.ts"], {
    env: {
      PATH: process.env.PATH,
      INSTANCE_NAME: CONVEX_DOUBLE.instance,
      INSTANCE_SECRET: CONVEX_DOUBLE.secret,
      CONVEX_CLOUD_ORIGIN: convexDoubleAccess().address,
      DOUBLE_API_PORT: String(CONVEX_DOUBLE.port),
      DOUBLE_SITE_PORT: String(CONVEX_DOUBLE.port + 1),
      DOUBLE_DATA_FOLDER: join(folder, "convex"),
    },
    stdio: ["ignore", "ignore", "inherit"],
  });
  try {
    const { address } = convexDoubleAccess();
    const probe = () => request(`${address}/version`).catch(() => undefined);
    const limits = { ms: CONVEX_DOUBLE.startsWithinMs, everyMs: 200 };
    const answer = await pollUntil(probe, (it) => it?.status === 200 || convex.exitCode !== null, limits);
    if (answer?.status !== 200)
      throw new Error(`the Convex test double does not respond at ${address}; its output is above. Is the port free?`);
    const [imported, exported] = [operationMeasurement("import", path), operationMeasurement("export", path)];
    operationMeasurement("compare", path);
    printResults([
      ["importing it into the double of Convex", `${imported.seconds.toFixed(1)} s`, true],
      ["our peak memory", `${imported.peakMb.toFixed(0)} MB`, imported.peakMb < MAX_MEMORY_MB],
      ["exporting it again, by the real CLI", `${exported.seconds.toFixed(1)} s`, true],
      ["our peak memory", `${exported.peakMb.toFixed(0)} MB`, exported.peakMb < MAX_MEMORY_MB],
      ["round trip", "every document and file is unchanged", true],
    ]);
  } finally {
    convex.kill("SIGINT");
    await new Promise((done) =>
      convex.exitCode === null && convex.signalCode === null ? convex.once("close", done) : done(undefined),
    );
  }
}

const [first, work, path] = process.argv.slice(2);
(first === "--child" ? runOperationAsChild(work, path) : main(Size.parse(first ?? "1GiB"))).catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
