/**
 * Controls the processes on the real legacy host: the worker and the API through their pid files, and the frontend
 * through the environment's commands.
 */
import { WORKER_LEASE_WRAPPER_NAME } from "../../../scripts/systems/legacy/connect";
import { createLegacyHostClient, type LegacyProcessSettings } from "../../systems/legacy-host";
import { buildCheckUrlScript, buildStartProcessScript } from "../../systems/legacy-scripts";
import { createCheckoutScriptRunner, type ScriptRunner } from "../../../scripts/systems/legacy/shell";
import type { AppEnvVariables } from "../../../scripts/systems/legacy/settings/compare";
import type { HostProcess } from "../../../scripts/systems/legacy/types";
import { readLegacySettings } from "../../legacy-settings";
import type { LegacyProcessControl, LegacyProcess } from "../clients";

/** Timeout for the frontend to start or stop responding. Starting takes a few seconds, and longer on a busy host. */
const FRONTEND_TIMEOUT_MS = 60_000;
const POLL_INTERVAL_MS = 1_000;

interface LegacyProcessOptions extends LegacyProcessSettings {
  readonly startFrontend: string;
  readonly stopFrontend: string;
  /** The frontend's URL, as reached from the legacy host itself. */
  readonly frontendUrl: string;
  readonly run: ScriptRunner;
  readonly wait: (ms: number) => Promise<void>;
}

export function createLegacyProcessControl({
  run,
  startFrontend,
  stopFrontend,
  frontendUrl,
  wait,
  ...commands
}: LegacyProcessOptions): LegacyProcessControl & {
  checkReadiness(): Promise<readonly string[]>;
  readSettings(envFiles: readonly string[]): Promise<AppEnvVariables>;
} {
  const host = createLegacyHostClient(commands, run);
  const runInCheckout = createCheckoutScriptRunner(run, commands.checkout);
  // A frontend that times out or answers with an error is neither up nor stopped.
  const readFrontend = async (): Promise<"up" | "failing" | "stopped"> => {
    const lines = await runInCheckout(buildCheckUrlScript(frontendUrl));
    return lines.includes("yes") ? "up" : lines.includes("failing") ? "failing" : "stopped";
  };
  const waitForFrontend = async (wanted: "up" | "stopped"): Promise<boolean> => {
    for (let left = FRONTEND_TIMEOUT_MS / POLL_INTERVAL_MS; left > 0; left--) {
      if ((await readFrontend()) === wanted) return true;
      await wait(POLL_INTERVAL_MS);
    }
    return false;
  };
  const describeProcess = ({ pid, args, directoryUnknown }: HostProcess): string =>
    `process ${pid} (${args.trim()}${directoryUnknown ? "; its working directory cannot be seen" : ""})`;
  const frontend = {
    async start(): Promise<void> {
      if ((await readFrontend()) === "up") return;
      await runInCheckout(buildStartProcessScript(startFrontend));
      if (!(await waitForFrontend("up")))
        throw new Error(
          `legacy's frontend was started ("${startFrontend}") but does not respond at ${frontendUrl} on its host after ${FRONTEND_TIMEOUT_MS / 1_000} s; check its log there`,
        );
    },
    async stop(): Promise<void> {
      if ((await readFrontend()) === "stopped") return;
      await runInCheckout(buildStartProcessScript(stopFrontend));
      if (!(await waitForFrontend("stopped")))
        throw new Error(
          `legacy's frontend was stopped ("${stopFrontend}") but still responds at ${frontendUrl} on its host; check which process listens there`,
        );
    },
  };
  return {
    checkReadiness: () => host.checkReadiness({ commands: [startFrontend, stopFrontend] }),
    readSettings: (envFiles) => readLegacySettings(host, envFiles),
    async worker() {
      const { running, ours, foreign } = (await host.inspect()).writers.worker;
      return {
        running: running && describeProcess(running),
        ours,
        underLease: running?.args.includes(WORKER_LEASE_WRAPPER_NAME) === true,
        foreign: foreign.map(describeProcess),
      };
    },
    stop: (process: LegacyProcess) => (process === "frontend" ? frontend.stop() : host.stop(process)),
    start: (process: LegacyProcess) => (process === "frontend" ? frontend.start() : host.start([process])),
    async convexUrls() {
      const { writers } = await host.inspect();
      return new Map(
        Object.entries(writers).flatMap(([process, { running, convexUrl }]) =>
          running ? [[process, convexUrl ?? "unknown"] as const] : [],
        ),
      );
    },
  };
}
