/** Runs gvfx commands for the tests that follow an operator's procedure, and reads the state of the migration. */
import { kvPaths } from "../../../contracts/kv";
import type { CutoverStatus } from "../../../migration/cutover/format";
import { run, type RunOptions } from "../../../scripts/systems/run";
import { requestConsul, environment, eventually, GVFX_LAB, LAB, namespace, onLegacy } from "./lab-fixture";
import { readRunbook } from "./runbook-parts";
import { GVFX } from "./runbook-text";
import { log } from "./sequence";

export const RECOVER_WITHIN_S = 180;
const KEYS = kvPaths(namespace);

let selected = LAB;
const ended = new AbortController();

/** Sets GVFX_ENV for later commands, as when the operator edits the environment after a node loss. */
export const selectEnvironment = (selector: string): void => void (selected = selector);
/** Interrupts the commands that a timed-out test left running. */
export const interruptCommands = (): void => ended.abort();

/** Runs gvfx with these arguments, or a command line from a runbook. */
export const runCli = (command: string, options: RunOptions = {}) =>
  run(process.execPath, ["scripts/gvfx.mjs", ...command.replace(`${GVFX} `, "").split(" ")], {
    env: { ...GVFX_LAB, GVFX_ENV: selected },
    signal: ended.signal,
    ...options,
  });

/** Runs a command and logs its output. @throws RunFailed unless it exits with 0, or with a status in `accept` */
export async function gvfx(command: string, options: RunOptions = {}): Promise<string> {
  log(`$ gvfx ${command.replace(`${GVFX} `, "")}`);
  const lines: string[] = [];
  await runCli(command, {
    ...options,
    onLine: (line) => {
      log(`  ${line}`);
      lines.push(line);
      options.onLine?.(line);
    },
  });
  return lines.join("\n");
}

export const readCutover = async () =>
  JSON.parse((await runCli("cutover status --json", { accept: [0, 1] })).output) as CutoverStatus;
export const readKey = async (key: string) => (await requestConsul(`/v1/kv/${key}?raw`)).text;
export const readSwitches = () => Promise.all([KEYS.workerOwner, KEYS.traffic, KEYS.sections].map(readKey));
export const awaitHealthy = () => eventually(RECOVER_WITHIN_S, async () => void (await runCli("lab status")));

/** Asserts that a rewind of the trades has left a halt, and ends it. */
export async function expectHaltAndResume(): Promise<void> {
  const readTrading = async () => JSON.parse((await runCli("trading status --json")).output);
  await eventually(60, async () => expect((await readTrading()).verdict).toBe("halted"));
  await gvfx("trading resume --accept-unmatched-positions");
  expect((await readTrading()).verdict).toBe("open");
}

/** Ends any halt that a cleanup's undo has left, whichever state a failed test left the lab in. */
export const clearHalt = () => runCli("trading resume --accept-unmatched-positions", { accept: [0, 1, 3, 4] });

export async function listLegacyProcesses(): Promise<string[]> {
  const names = ["api", "frontend", "worker"];
  const { output } = await onLegacy(...names.map((name) => `scripts/one-process.sh status ${name}`));
  return names.filter((name) => output.includes(`${name} running`));
}

/** Runs the rollback, and then each check of its runbook once. */
export async function followRollbackRunbook(): Promise<void> {
  const { run: rollBack, commands } = readRunbook("roll-back", environment);
  for (const command of new Set([rollBack, ...commands])) await gvfx(command);
}
