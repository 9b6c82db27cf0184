/**
 * The worker guard: keeps a worker without the lease from starting in legacy's checkout while Nomad owns the worker. It
 * needs no network, and changes no file that Git tracks (docs/decisions/0004-singleton-worker.md#untracked-files-guard-legacys-worker).
 *
 * It has two parts, because Bun reads bunfig.toml only in its working directory, and the start script runs from any.
 * BUN_OPTIONS in backend/.env would make a running process keep naming the preload after its removal. Installing the
 * lease would need a token, Consul's network and PID namespaces, and retirement ends that access.
 */
import { loadShellScript } from "../../../constructs/shell-script";
import { BASE_SHELL_FUNCTIONS, LOGIN_ENVIRONMENT_SCRIPT, type ScriptRunner } from "./shell";
import { DATABASE_WRITER_ENTRY_FILES } from "./types";

const FOLDER = ".gvfx-worker-guard";
const START_SCRIPT = "scripts/daemonize-backend.sh";
/** EX_CONFIG of sysexits.h. */
const REFUSED_STATUS = 78;
/** Matches bunfig.toml. Git's exclude file has no trailing comments, so this spelling identifies the guard's line. */
const EXCLUDE_PATTERN = "bunfig.tom[l]";

/** The guard's additions to the checkout, by path. */
export const WORKER_GUARD_FILES: Readonly<Record<string, string>> = {
  "backend/.env": `one line, with which ${START_SCRIPT} skips the worker`,
  "bunfig.toml": "unless it exists, so that Bun refuses the worker",
  "backend/bunfig.toml": "the same",
  ".git/info/exclude": "one line, for those two files",
  [`${FOLDER}/`]: "the guard's scripts",
};

/** An assignment to dotenv parsers, and a command to bash. It does nothing once the guard's folder is gone. */
const ENV_LINE = `WORKER_LEASE_GUARD=on; if [ -f "$\{ROOT_DIR-}/${FOLDER}/start-script.bash" ]; then . "$ROOT_DIR/${FOLDER}/start-script.bash"; fi`;

/** The start script sources backend/.env after it defines its functions, so this one replaces the script's own. */
const START_SCRIPT_HOOK = `case $(declare -f start_jobs) in
  "" | *worker-lease.mjs*) ;;
  *) start_jobs() { cat "$ROOT_DIR/${FOLDER}/refusal.txt" >&2; } ;;
esac`;

/**
 * Bun runs this before any program that starts in the checkout's root or in backend/. A worker under the lease program
 * passes: runtime/worker-lease sets WORKER_LEASE_RUN on macOS, and names the worker's parent "worker-lease" on Linux.
 * A bunfig.toml's preload replaces those of the command line, such as the lease program's fence, so this one loads them.
 */
const PRELOAD = `import { existsSync, readFileSync, writeSync } from "node:fs";
function isUnderLease() {
  if (process.env.WORKER_LEASE_RUN) return true;
  if (!existsSync("/proc/self/status")) return false;
  const parent = "/proc/" + /^PPid:\\s*(\\d+)/m.exec(readFileSync("/proc/self/status", "utf8"))[1] + "/cmdline";
  return existsSync(parent) && readFileSync(parent, "utf8").split("\\0")[3] === "worker-lease";
}
if (Bun.main.endsWith("/${DATABASE_WRITER_ENTRY_FILES.worker}") && !isUnderLease()) {
  writeSync(2, readFileSync(import.meta.dir + "/refusal.txt"));
  process.exit(${REFUSED_STATUS});
}
const options = process.execArgv.join(" ") + " " + (process.env.BUN_OPTIONS ?? "");
for (const [, file] of options.matchAll(/--preload[= ](\\S+)/g)) await import(Bun.resolveSync(file, process.cwd()));`;

const describeBunGap = (directory: string, bunfig: string): string =>
  `Bun in ${directory} does not refuse the worker: ${bunfig} is your own, or the login shell does not find bun`;

const GAPS: Readonly<Record<string, string>> = {
  "start-script": `${START_SCRIPT} may still start a worker: it starts one outside start_jobs(), or cannot source backend/.env`,
  ".": describeBunGap("the checkout's root", "bunfig.toml"),
  backend: describeBunGap("backend/", "backend/bunfig.toml"),
};

export interface WorkerGuard {
  /**
   * Installs the guard, and tests it. Idempotent. A running worker is not affected.
   * @returns a description of each kind of start that is not refused
   */
  install(): Promise<readonly string[]>;
  /** Removes whatever part of the guard exists, and keeps the operator's edits. Idempotent. */
  remove(): Promise<void>;
}

export const buildRemoveWorkerGuardScript = (): string =>
  `${BASE_SHELL_FUNCTIONS}\n${loadShellScript("scripts/systems/legacy/worker-guard-remove.sh", {
    FOLDER,
    EXCLUDE_PATTERN,
  })}`;

/**
 * @param runInCheckout runs a script in legacy's checkout
 * @param gvfx the command line that runs gvfx for this environment
 */
export function createWorkerGuard(runInCheckout: ScriptRunner, gvfx: string): WorkerGuard {
  const refusal = [
    "Worker NOT started: it was handed over to Nomad, and a second one would ingest and reconcile twice.",
    `Fix: to run it here again, roll back from the platform's repository: ${gvfx} cutover roll-back`,
    `  or hand over only the worker: ${gvfx} lease give legacy`,
    `  or, only if Nomad's worker cannot run, remove this guard: sh ${FOLDER}/remove.sh`,
  ].join("\n");
  const texts = {
    START_SCRIPT,
    START_SCRIPT_HOOK,
    PRELOAD,
    ENV_LINE,
    EXCLUDE_PATTERN,
    REFUSAL: refusal,
    REMOVE_SCRIPT: `cd "$(dirname "$0")/.." || exit 1\n${buildRemoveWorkerGuardScript()}`,
  };
  return {
    async install() {
      const script = loadShellScript("scripts/systems/legacy/worker-guard-install.sh", {
        FOLDER,
        REFUSED_STATUS,
        ...texts,
      });
      const lines = await runInCheckout([BASE_SHELL_FUNCTIONS, LOGIN_ENVIRONMENT_SCRIPT, script].join("\n"));
      if (!lines.includes("checked")) throw new Error("the legacy host did not finish testing the worker guard");
      return Object.entries(GAPS).flatMap(([name, gap]) => (lines.includes(`gap ${name}`) ? [gap] : []));
    },
    remove: async () => void (await runInCheckout(buildRemoveWorkerGuardScript())),
  };
}
