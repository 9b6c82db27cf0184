/**
 * Controls the processes on the real legacy host: the worker and the API through their pid files, and the frontend
 * through the environment's commands.
 */
import { LEASE_PROGRAM } from "../../../systems/legacy/connect";
import { legacyHost, type HostCommands } from "../../../systems/legacy/host";
import { reachScript, startScript } from "../../../systems/legacy/scripts";
import { checkoutRunner, type ScriptRunner } from "../../../systems/legacy/shell";
import type { Variables } from "../../../systems/legacy/settings/compare";
import type { HostProcess } from "../../../systems/legacy/types";
import { readLegacySettings } from "../../legacy-settings";
import type { Legacy, LegacyProcess } from "../world";

/** Timeout for the frontend to start or stop responding. Starting takes a few seconds, and longer on a busy host. */
const FRONTEND_WITHIN_MS = 60_000;
const LOOK_EVERY_MS = 1_000;

export interface LegacyOptions extends HostCommands {
  readonly startFrontend: string;
  readonly stopFrontend: string;
  /** The frontend's URL, as reached from the legacy host itself. */
  readonly frontendUrl: string;
  readonly run: ScriptRunner;
  readonly wait: (ms: number) => Promise<void>;
}

export function legacySide({
  run,
  startFrontend,
  stopFrontend,
  frontendUrl,
  wait,
  ...commands
}: LegacyOptions): Legacy & {
  checkReadiness(): Promise<readonly string[]>;
  readSettings(envFiles: readonly string[]): Promise<Variables>;
} {
  const host = legacyHost(commands, run);
  const there = checkoutRunner(run, commands.checkout);
  const answers = async (): Promise<boolean> => (await there(reachScript(frontendUrl))).includes("yes");
  const becomes = async (wanted: boolean): Promise<boolean> => {
    for (let left = FRONTEND_WITHIN_MS / LOOK_EVERY_MS; left > 0; left--) {
      if ((await answers()) === wanted) return true;
      await wait(LOOK_EVERY_MS);
    }
    return false;
  };
  const named = ({ pid, args, directoryUnknown }: HostProcess): string =>
    `process ${pid} (${args.trim()}${directoryUnknown ? "; its working directory cannot be seen" : ""})`;
  const frontend = {
    async start(): Promise<void> {
      if (await answers()) return;
      await there(startScript(startFrontend));
      if (!(await becomes(true)))
        throw new Error(
          `legacy's frontend was started ("${startFrontend}") but does not respond at ${frontendUrl} on its host after ${FRONTEND_WITHIN_MS / 1_000} s; check its log there`,
        );
    },
    async stop(): Promise<void> {
      if (!(await answers())) return;
      await there(startScript(stopFrontend));
      if (!(await becomes(false)))
        throw new Error(
          `legacy's frontend was stopped ("${stopFrontend}") but still responds at ${frontendUrl} on its host; check which process listens there`,
        );
    },
  };
  return {
    checkReadiness: () => host.checkReadiness({ commands: [startFrontend, stopFrontend] }),
    readSettings: (envFiles) => readLegacySettings(host, envFiles),
    async worker() {
      const { running, ours, strangers } = (await host.inspect()).writers.worker;
      return {
        running: running && named(running),
        ours,
        underLease: running?.args.includes(LEASE_PROGRAM) === true,
        strangers: strangers.map(named),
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
