/** A temporary copy of a checkout, in which tests run against mutated code. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface TestRun {
  readonly timedOut: boolean;
  readonly durationMs: number;
  readonly skipped: number;
  readonly failures: readonly { title: string; message: string }[];
}

interface JestReport {
  numPendingTests: number;
  testResults: {
    status: string;
    message: string;
    assertionResults: { status: string; fullName: string; failureMessages: string[] }[];
  }[];
}

/** Mutated code may signal any process or connect to any address, so it gets its own processes and network. */
const UNSHARE = [
  ...["unshare", "--pid", "--net", "--mount-proc", "--kill-child"],
  ...(process.getuid?.() === 0 ? [] : ["--map-current-user", "--keep-caps"]),
  ...["sh", "-c", 'ip link set lo up && "$@"; exit $?', "sh"],
];

function listFailures({ testResults: [file] }: JestReport): TestRun["failures"] {
  const failed = file.assertionResults.filter(({ status }) => status === "failed");
  if (file.status === "failed" && failed.length === 0) return [{ title: "(the file)", message: file.message }];
  return failed.map(({ fullName, failureMessages }) => ({ title: fullName, message: failureMessages.join("\n") }));
}

export class Sandbox {
  private readonly folder = mkdtempSync(join(tmpdir(), "mut-"));
  private stopTest: (() => void) | undefined;
  readonly root = join(this.folder, "src");
  readonly isIsolated = spawnSync(UNSHARE[0], [...UNSHARE.slice(1), "true"]).status === 0;
  readonly files: readonly string[];

  constructor(checkout: string) {
    this.files = execFileSync("git", ["ls-files", "-z", "-co", "--exclude-standard"], { cwd: checkout })
      .toString()
      .split("\0")
      .filter((file) => file && existsSync(join(checkout, file)))
      .sort();
    for (const file of this.files) cpSync(join(checkout, file), join(this.root, file), { verbatimSymlinks: true });
    symlinkSync(join(checkout, "node_modules"), join(this.root, "node_modules"));
    mkdirSync(join(this.folder, "t"));
    // Under root, the tests run Postgres as another user.
    chmodSync(this.folder, 0o711);
    chmodSync(join(this.folder, "t"), 0o1777);
  }

  /** Runs one test file. Snapshots and transcripts are updated, so that a difference in them fails no test. */
  async runTest(file: string, timeoutMs: number, ignoredFailures?: RegExp): Promise<TestRun> {
    const report = join(this.folder, "report.json");
    rmSync(report, { force: true });
    const config = file.endsWith(".programs.test.ts")
      ? ["--config", "__tests__/jest/programs.cjs", "--env", join(__dirname, "first-failure.cjs")]
      : [];
    const [command, ...args] = [
      ...(this.isIsolated ? UNSHARE : []),
      ...[process.execPath, "node_modules/jest/bin/jest.js", ...config, "--runTestsByPath", file],
      ...["--runInBand", "--updateSnapshot", "--forceExit", "--json", "--outputFile", report],
    ];
    const env = { ...process.env, TMPDIR: join(this.folder, "t"), GVFX_IGNORED_FAILURES: ignoredFailures?.source };
    const startedAt = performance.now();
    const jest = spawn(command, args, { cwd: this.root, env, stdio: ["ignore", "ignore", "pipe"], detached: true });
    let errors = "";
    jest.stderr.on("data", (chunk: Buffer) => (errors = (errors + chunk).slice(-2_000)));
    this.stopTest = () => process.kill(-jest.pid!, "SIGKILL");
    const timer = setTimeout(this.stopTest, timeoutMs);
    const [code, signal] = await once(jest, "exit");
    clearTimeout(timer);
    this.stopTest = undefined;

    const durationMs = performance.now() - startedAt;
    const run = { timedOut: durationMs >= timeoutMs, durationMs, skipped: 0 };
    if (!existsSync(report))
      return { ...run, failures: [{ title: "(the file)", message: `Jest ended with ${code ?? signal}\n${errors}` }] };
    const result = JSON.parse(readFileSync(report, "utf8")) as JestReport;
    return { ...run, skipped: result.numPendingTests, failures: listFailures(result) };
  }

  remove(): void {
    this.stopTest?.();
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
