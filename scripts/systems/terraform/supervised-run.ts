/** Runs Terraform under supervisor.cjs, so that it saves its state after gvfx is killed, or on a full disk. */
import { statSync } from "node:fs";
import { join, resolve } from "node:path";
import { STACK_FILES } from "../../../constructs/state/stack-guard";
import { ERRORED_STATE_FILE } from "../../../constructs/state/unsaved-state";
import { SOURCE_ROOT } from "../../../environments/source-root";
import { run, RunFailed, type RunOptions, type RunResult } from "../run";

/** The supervisor's argument. Paths are absolute. */
export interface SupervisorSettings {
  readonly program: string;
  readonly args: readonly string[];
  /** gvfx's process ID. When that process is gone, Terraform is interrupted, unless `finish` is set. */
  readonly parent: number;
  readonly finish: boolean;
  readonly log?: string;
  /** The local state file; undefined with HCP Terraform. */
  readonly state?: string;
  readonly errored: string;
  /** Disk space to hold for the state while Terraform runs. */
  readonly reserveBytes: number;
  /** Starts the supervisor's own lines. */
  readonly noticePrefix: string;
}

export interface Supervision {
  /** The local state file; undefined with HCP Terraform. */
  readonly state: string | undefined;
  /** Whether Terraform runs to its end after gvfx is killed. */
  readonly finish: boolean;
  /** Receives what became of a state that Terraform could not save. */
  readonly notify: (line: string) => void;
}

const NOTICE_PREFIX = "gvfx: ";
/** Allowance for what only providers compute, such as keys and certificates. */
const COMPUTED_VALUES_BYTES = 256 * 1024;

/** Like {@link run}, in the stack's folder `cwd`. The supervisor has its own process group, and so has Terraform. */
export async function runSupervised(
  program: string,
  args: readonly string[],
  { log, onLine, ...options }: RunOptions & { readonly cwd: string },
  { state, finish, notify }: Supervision,
): Promise<RunResult> {
  const size = (file: string): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  // A state holds the configured values, and a job a second time as Nomad parsed it.
  const estimate = (file: string): number =>
    Math.max(2 * size(file), 3 * size(join(options.cwd, STACK_FILES.stack))) + COMPUTED_VALUES_BYTES;
  const settings: SupervisorSettings = {
    program,
    args,
    parent: process.pid,
    finish,
    log: log && resolve(log),
    state: state && resolve(state),
    errored: resolve(options.cwd, ERRORED_STATE_FILE),
    reserveBytes: state && args[0] !== "plan" ? estimate(state) : 0,
    noticePrefix: NOTICE_PREFIX,
  };
  const supervisor = join(SOURCE_ROOT, "scripts", "systems", "terraform", "supervisor.cjs");
  try {
    return await run(process.execPath, [supervisor, JSON.stringify(settings)], {
      ...options,
      ownGroup: true,
      onLine: (line) => (line.startsWith(NOTICE_PREFIX) ? notify(line.slice(NOTICE_PREFIX.length)) : onLine?.(line)),
    });
  } catch (error) {
    if (!(error instanceof RunFailed)) throw error;
    throw new RunFailed([program, ...args].slice(0, 6).join(" "), error.status, error.transcript, log);
  }
}
