/** Default commands for the legacy host. They run in its checkout, on macOS and Linux, and need no service manager. */
import { quoted } from "../../contracts/shell";

const DAEMONIZE = "scripts/daemonize-backend.sh";

export const LEGACY_PID_FILES = {
  api: ".pids/backend-api.pid",
  worker: ".pids/backend-jobs.pid",
  rlService: ".pids/rl-service.pid",
};

/** The login shell may be zsh or fish, and backend/.env is written for bash. */
const inBash = (...lines: readonly string[]): string => `bash -c ${quoted(lines.join("; "))}`;

/** In place of nohup, which on macOS fails in a session that launchd did not set up. */
const IGNORE_HANGUP = 'trap "" HUP';

/** Exports one variable of an env file, where the file sets it. */
const exportFrom = (file: string, key: string): string =>
  `value=$(unset ${key}; . ./${file} >/dev/null 2>&1; printf %s "$${key}"); [ -z "$value" ] || export ${key}="$value"`;

/** Once the app's script starts the worker under the lease (docs/guides/legacy-lease.md), so does every restart. */
const KEEP_LEASE = `if grep -qs worker-lease.mjs ${DAEMONIZE}; then set -- bun ~/worker-lease/worker-lease.mjs ~/worker-lease/settings.json --; fi`;

/**
 * Starts one backend process unless it runs, with the pid file and log that the app's own script uses.
 * @param wrap lines that may set "$@" to a program that starts it
 */
const startBackend = (entry: string, pidFile: string, log: string, ...wrap: readonly string[]): string =>
  inBash(
    `if kill -0 "$(cat ${pidFile} 2>/dev/null)" 2>/dev/null; then exit 0; fi`,
    "command -v bun >/dev/null || { echo bun is not on the PATH of the login shell >&2; exit 1; }",
    // Bun would read it too, but the gates see only the environment that a process starts with.
    exportFrom(".env.local", "CONVEX_URL"),
    "if [ -f backend/.env ]; then set -a; . backend/.env; set +a; fi",
    "mkdir -p .pids",
    ...wrap,
    IGNORE_HANGUP,
    `"$@" bun run "$PWD/${entry}" >>${log} 2>&1 & echo $! >${pidFile}`,
  );

type CommandName = "start" | "stop" | "restart" | "status" | "convexAdminKey";
type ProcessCommandName = "startWorker" | "startApi" | "startFrontend" | "stopFrontend";

export function legacyCommands(frontendPort: number): Record<CommandName | ProcessCommandName, string> {
  const listeners = `lsof -t -iTCP:${frontendPort} -sTCP:LISTEN`;
  const compose = "deploy/local/convex-selfhost";
  return {
    start: `${DAEMONIZE} start`,
    stop: `${DAEMONIZE} stop`,
    restart: `${DAEMONIZE} restart`,
    status: `${DAEMONIZE} status`,
    startWorker: startBackend("backend/src/jobs/worker.ts", LEGACY_PID_FILES.worker, "backend-jobs.log", KEEP_LEASE),
    startApi: startBackend("backend/src/api/server.ts", LEGACY_PID_FILES.api, "backend-api.log"),
    startFrontend: inBash(
      // The frontend's proxy adds it to each request to the API.
      exportFrom("backend/.env", "API_TOKEN"),
      "cd frontend || exit 1",
      // `next start` needs a build; a frontend without one was run by `next dev`.
      "if [ -f .next/BUILD_ID ]; then script=start; else script=dev; fi",
      IGNORE_HANGUP,
      `PORT=${frontendPort} bun run $script >>../frontend.log 2>&1 &`,
    ),
    // A frontend that was started by hand has no pid file.
    stopFrontend: inBash(
      "command -v lsof >/dev/null || { echo lsof is not installed >&2; exit 1; }",
      `for pid in $(${listeners}); do kill $pid; done`,
    ),
    convexAdminKey: `docker compose --env-file ${compose}/.env -f ${compose}/docker-compose.yml exec -T convex-backend ./generate_admin_key.sh`,
  };
}
