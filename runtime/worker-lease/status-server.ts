/** The lease program's HTTP server for /healthz, /state, /metrics and, on Nomad, the task's work report. */
import { createServer, type Server } from "node:http";
import type { LeaseLoop } from "./loop";
import { msUntilKillDeadline } from "./protocol";
import { collectMetrics, type MetricsSnapshot } from "./metrics";
import type { LeaseSettings } from "./settings-types";
import type { FailureLog } from "./failure-log";
import { guardServer } from "../shared/browser-guard";
import { VERSION } from "../shared/version";
import { readAppStatusReport, APP_STATUS_DIR_ENV_VARIABLE, APP_STATUS_REPORT_HTTP_PATH } from "../shared/work-report";

function buildStateResponse(
  { owner, node }: LeaseSettings,
  { settings, state, child, publicAddress, fence, now }: LeaseLoop,
) {
  const at = now();
  const remaining = msUntilKillDeadline(settings, state, at);
  return {
    phase: state.phase,
    // For display only. No decision depends on the wall clock.
    since: new Date(Date.now() - (at - state.since)).toISOString(),
    reason: state.reason,
    session: state.session,
    remainingMs: remaining === null ? null : Math.round(remaining),
    owner,
    node,
    childPid: child?.pid ?? null,
    fence: fence?.state ?? "none",
    ...(publicAddress ? { publicAddress: publicAddress.address, publicAddressExpected: publicAddress.expected } : {}),
    version: VERSION,
  };
}

function buildMetricsSnapshot(
  { owner, node }: LeaseSettings,
  { settings, state, counts, publicAddress, fence, now }: LeaseLoop,
): MetricsSnapshot {
  const at = now();
  return {
    phase: state.phase,
    running: state.running,
    remainingMs: msUntilKillDeadline(settings, state, at),
    sinceRenewalMs: state.renewedAt === -Infinity ? null : at - state.renewedAt,
    counts,
    fenced: fence?.state === "armed",
    addressExpected: publicAddress?.expected ?? null,
    owner,
    node,
    version: VERSION,
  };
}

/** Starts the server. Resolves once it is listening, and rejects if it cannot listen. */
export function startStatusServer(settings: LeaseSettings, loop: LeaseLoop, failureLog: FailureLog): Promise<Server> {
  const json = (value: unknown) => ({ type: "application/json", text: `${JSON.stringify(value)}\n` });
  const workFolder = process.env[APP_STATUS_DIR_ENV_VARIABLE];
  const pages: Map<string, () => Promise<{ status: number; type: string; text: string }>> = new Map(
    Object.entries({
      "/healthz": async () => {
        const { ok, detail } = loop.health();
        return { status: ok ? 200 : 503, ...json({ status: ok ? "ok" : "ill", detail }) };
      },
      "/state": async () => ({ status: 200, ...json(buildStateResponse(settings, loop)) }),
      ...(workFolder && {
        [APP_STATUS_REPORT_HTTP_PATH]: async () => ({ status: 200, ...json(readAppStatusReport(workFolder)) }),
      }),
      "/metrics": async () => ({
        status: 200,
        type: "text/plain; version=0.0.4",
        text: await collectMetrics(() => buildMetricsSnapshot(settings, loop), {
          childUrl: settings.childMetricsUrl,
          failureLog,
        }),
      }),
    }),
  );
  const missing = async () => ({
    status: 404,
    type: "text/plain",
    text: `not found; there are ${[...pages.keys()].join(", ")}\n`,
  });
  const server = createServer((req, res) => {
    const page = pages.get((req.url ?? "/").split("?")[0]) ?? missing;
    page().then(
      ({ status, type, text }) => res.writeHead(status, { "content-type": type }).end(text),
      () => res.destroy(),
    );
  });
  guardServer(server);
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(settings.port, settings.address ?? "0.0.0.0", () => {
      // Later errors affect only a single connection, so ignore them.
      server.off("error", reject);
      server.on("error", () => undefined);
      resolve(server);
    });
  });
}
