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

/** Starts one backend process unless it runs, with the pid file and log that the app's own script uses. */
const startBackend = (entry: string, pidFile: string, log: string): string =>
  inBash(
    `if kill -0 "$(cat ${pidFile} 2>/dev/null)" 2>/dev/null; then exit 0; fi`,
    "command -v bun >/dev/null || { echo bun is not on the PATH of the login shell >&2; exit 1; }",
    "if [ -f backend/.env ]; then set -a; . backend/.env; set +a; fi",
    "mkdir -p .pids",
    `nohup bun run "$PWD/${entry}" >>${log} 2>&1 & echo $! >${pidFile}`,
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
    startWorker: startBackend("backend/src/jobs/worker.ts", LEGACY_PID_FILES.worker, "backend-jobs.log"),
    startApi: startBackend("backend/src/api/server.ts", LEGACY_PID_FILES.api, "backend-api.log"),
    startFrontend: inBash(
      "cd frontend || exit 1",
      // `next start` needs a build; a frontend without one was run by `next dev`.
      "if [ -f .next/BUILD_ID ]; then script=start; else script=dev; fi",
      `PORT=${frontendPort} nohup bun run $script >>../frontend.log 2>&1 &`,
    ),
    // A frontend that was started by hand has no pid file.
    stopFrontend: inBash(
      "command -v lsof >/dev/null || { echo lsof is not installed >&2; exit 1; }",
      `for pid in $(${listeners}); do kill $pid; done`,
    ),
    convexAdminKey: `docker compose --env-file ${compose}/.env -f ${compose}/docker-compose.yml exec -T convex-backend ./generate_admin_key.sh`,
  };
}
