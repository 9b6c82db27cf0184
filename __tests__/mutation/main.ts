/** `npm run test:mutation`: puts one bug at a time into a copy of the safety code, and reports those that no test catches. */
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { Argument, program } from "commander";
import { listMutants, sampleMutants, type Mutant } from "./mutants";
import { Sandbox } from "./sandbox";
import { SUBJECTS, type Subject } from "./subjects";

interface Options {
  readonly sample: string;
  readonly seed: string;
  readonly root: string;
  readonly only?: string;
}

/** The duration of each test file without a mutant, in milliseconds. */
type Baseline = ReadonlyMap<string, number>;
type Outcome = "caught" | "timeout" | "survived";

const JEST_TIMEOUT = /Exceeded timeout of \d+ ms/;
const BASELINE_TIMEOUT_MS = 20 * 60_000;
/** Allows for a machine that has become busier since the baseline. */
const timeoutFor = (baselineMs: number): number => 3 * baselineMs + 30_000;

async function runBaseline(sandbox: Sandbox, { tests }: Subject): Promise<Baseline> {
  const durations = new Map<string, number>();
  for (const file of sandbox.files) {
    if (!file.endsWith(".test.ts") || !tests.some((prefix) => file.startsWith(`__tests__/${prefix}`))) continue;
    const { failures, durationMs, skipped } = await sandbox.runTest(file, BASELINE_TIMEOUT_MS);
    if (failures.length > 0)
      throw new Error(`${file} fails without a mutant: ${failures[0].title}\n${failures[0].message}`);
    console.log(`baseline ${file}: ${Math.round(durationMs / 1000)} s, ${skipped} skipped`);
    durations.set(file, durationMs);
  }
  return durations;
}

/** Runs the test files until one fails. Those that are quick or import the mutated file run first. */
async function testMutant(
  sandbox: Sandbox,
  { ignoredFailures }: Subject,
  baseline: Baseline,
  mutant: Mutant,
): Promise<[Outcome, string]> {
  const importsMutant = (file: string): boolean =>
    readFileSync(join(sandbox.root, file), "utf8").includes(`/${basename(mutant.file, ".ts")}"`);
  const cost = ([file, ms]: [string, number]): number => (importsMutant(file) ? ms / 10 : ms);
  const path = join(sandbox.root, mutant.file);
  const original = readFileSync(path);
  writeFileSync(path, mutant.source);
  try {
    for (const [file, ms] of [...baseline].sort((a, b) => cost(a) - cost(b))) {
      const { timedOut, failures } = await sandbox.runTest(file, timeoutFor(ms), ignoredFailures);
      if (timedOut) return ["timeout", file];
      const failure = failures.find(({ title, message }) => !ignoredFailures?.test(`${title}\n${message}`));
      if (failure) return [JEST_TIMEOUT.test(failure.message) ? "timeout" : "caught", `${file}: ${failure.title}`];
    }
    return ["survived", ""];
  } finally {
    writeFileSync(path, original);
  }
}

/** Returns the subject's lines of the final report. */
async function measureSubject(sandbox: Sandbox, name: string, { sample, seed, only }: Options): Promise<string[]> {
  const subject = SUBJECTS[name];
  const all = sandbox.files
    .filter((file) => file.endsWith(".ts") && subject.sources.some((prefix) => file.startsWith(prefix)))
    .flatMap((file) => listMutants(file, readFileSync(join(sandbox.root, file), "utf8")))
    .filter(({ file, line }) => !only || new RegExp(only).test(`${file}:${line}`));
  const mutants = sampleMutants(all, Number(sample), seed);
  const baseline = await runBaseline(sandbox, subject);
  const lines: Record<Outcome, string[]> = { caught: [], timeout: [], survived: [] };
  for (const mutant of mutants) {
    const [outcome, test] = await testMutant(sandbox, subject, baseline, mutant);
    const line = `${outcome} ${mutant.file}:${mutant.line}: ${mutant.description}`;
    lines[outcome].push(`  ${line}`);
    console.log(test ? `${line}\n  by ${test}` : line);
  }
  const { caught, timeout, survived } = lines;
  return [
    `${name}: ${caught.length} caught, ${timeout.length} timed out, ${survived.length} survived ` +
      `(${mutants.length} of ${all.length} mutants, seed ${seed})`,
    ...timeout,
    ...survived,
  ];
}

async function measure(names: readonly string[], options: Options): Promise<void> {
  if (!/^[1-9]\d*$/.test(options.sample)) throw new Error("--sample must be a positive integer");
  const sandbox = new Sandbox(resolve(options.root));
  process.on("exit", () => sandbox.remove());
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
  if (!sandbox.isIsolated) console.warn("unshare or ip is unavailable: mutants share your processes and network");
  const report: string[] = [];
  for (const name of names.length > 0 ? names : Object.keys(SUBJECTS))
    report.push(...(await measureSubject(sandbox, name, options)));
  console.log(`\n${report.join("\n")}`);
}

program
  .name("npm run test:mutation --")
  .addArgument(new Argument("[subject...]", "all by default").choices(Object.keys(SUBJECTS)))
  .option("--sample <count>", "mutants for each subject", "20")
  .option("--seed <seed>", "selects the sample", "1")
  .option("--root <folder>", "the checkout to measure", ".")
  .option("--only <regexp>", "draw only mutants whose file:line matches")
  .action(measure)
  .parseAsync()
  .catch((error: Error) => program.error(error.message));
