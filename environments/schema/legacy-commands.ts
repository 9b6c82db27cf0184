/** Default commands for the legacy host. They run in its checkout, on macOS and Linux, and need no service manager. */
import { quoteShellWord, sh } from "../../contracts/shell";

const DAEMONIZE_SCRIPT = "scripts/daemonize-backend.sh";

export const LEGACY_PID_FILES = {
  api: ".pids/backend-api.pid",
  worker: ".pids/backend-jobs.pid",
};

/** Joins lines into a `bash -c` command. The login shell may be zsh or fish, but backend/.env is written for bash. */
const bashCommand = (...lines: readonly string[]): string => `bash -c ${quoteShellWord(lines.join("; "))}`;

/**
 * Shell code that ignores SIGHUP. Used instead of nohup, which fails on macOS in a session that launchd did not set up.
 */
const IGNORE_HANGUP = 'trap "" HUP';

/** Returns shell code that exports one variable from an env file, if the file sets it. */
const exportFromEnvFile = (file: string, key: string): string =>
  sh`value=$(unset ${key}; . ./${file} >/dev/null 2>&1; printf %s "$${key}"); [ -z "$value" ] || export ${key}="$value"`;

/**
 * Shell code that runs the worker under the Consul lease, if the app's own start script is set up to do so
 * (docs/guides/legacy.md).
 */
const WRAP_IN_LEASE_IF_CONFIGURED = `if grep -qs worker-lease.mjs ${DAEMONIZE_SCRIPT}; then set -- bun ~/worker-lease/worker-lease.mjs ~/worker-lease/settings.json --; fi`;

/**
 * Returns a command that starts a backend process unless it is already running. It uses the same PID file and log as
 * the app's own script.
 * @param wrap shell lines that may set "$@" to a wrapper program
 */
const startBackendCommand = (entry: string, pidFile: string, log: string, ...wrap: readonly string[]): string =>
  bashCommand(
    sh`if kill -0 "$(cat ${pidFile} 2>/dev/null)" 2>/dev/null; then exit 0; fi`,
    "command -v bun >/dev/null || { echo bun is not on the PATH of the login shell >&2; exit 1; }",
    // Export CONVEX_URL although Bun would load .env.local itself: the migration's checks can inspect only the
    // variables that a process starts with.
    exportFromEnvFile(".env.local", "CONVEX_URL"),
    "if [ -f backend/.env ]; then set -a; . backend/.env; set +a; fi",
    "mkdir -p .pids",
    ...wrap,
    IGNORE_HANGUP,
    sh`"$@" bun run "$PWD/${entry}" >>${log} 2>&1 & echo $! >${pidFile}`,
  );

type CommandName = "start" | "convexAdminKey";
type ProcessCommandName = "startWorker" | "startApi" | "startFrontend" | "stopFrontend";

export function legacyCommands(frontendPort: number): Record<CommandName | ProcessCommandName, string> {
  const listeners = `lsof -t -iTCP:${frontendPort} -sTCP:LISTEN`;
  const compose = "deploy/local/convex-selfhost";
  return {
    start: `${DAEMONIZE_SCRIPT} start`,
    startWorker: startBackendCommand(
      "backend/src/jobs/worker.ts",
      LEGACY_PID_FILES.worker,
      "backend-jobs.log",
      WRAP_IN_LEASE_IF_CONFIGURED,
    ),
    startApi: startBackendCommand("backend/src/api/server.ts", LEGACY_PID_FILES.api, "backend-api.log"),
    startFrontend: bashCommand(
      // The frontend's proxy adds API_TOKEN to each API request.
      exportFromEnvFile("backend/.env", "API_TOKEN"),
      "cd frontend || exit 1",
      // `next start` needs a build; a frontend without one was run by `next dev`.
      "if [ -f .next/BUILD_ID ]; then script=start; else script=dev; fi",
      IGNORE_HANGUP,
      `PORT=${frontendPort} bun run $script >>../frontend.log 2>&1 &`,
    ),
    // Finds the frontend by its port, because a manually started frontend has no PID file.
    stopFrontend: bashCommand(
      "command -v lsof >/dev/null || { echo lsof is not installed >&2; exit 1; }",
      `for pid in $(${listeners}); do kill $pid; done`,
    ),
    convexAdminKey: `docker compose --env-file ${compose}/.env -f ${compose}/docker-compose.yml exec -T convex-backend ./generate_admin_key.sh`,
  };
}
