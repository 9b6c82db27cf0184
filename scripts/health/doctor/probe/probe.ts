/** Probes a node once over SSH. All of the node's checks share the resulting facts. */
import type { ClockOffset } from "../../../systems/http";
import { runScript, type RunScriptOptions, type SshTarget } from "../../../systems/ssh";
import type { NodeFacts } from "./facts";
import { parseProbedNodeFacts } from "./parse-facts";
import type { ProbePlan } from "./plan";
import { READY_FOR_CLOCK_SAMPLE_MARKER, buildProbeScript } from "./script";

/**
 * Runs the probe script on a node, and returns its facts and clock offset.
 * @throws SshFailure, IncompleteProbeOutput
 */
export async function probeNode(
  node: SshTarget,
  plan: ProbePlan,
  options: Pick<RunScriptOptions, "signal" | "variables">,
): Promise<NodeFacts> {
  let requestedAt = 0;
  let best: ClockOffset | undefined;
  let startupOutput: string | undefined;
  const lines = await runScript(node, buildProbeScript(plan), {
    ...options,
    onStartupOutput: (text) => (startupOutput = text),
    onLine: (line, answer) => {
      const now = preciseNow();
      if (line === READY_FOR_CLOCK_SAMPLE_MARKER) {
        requestedAt = now;
        answer("");
      } else if (line.startsWith("clock=") && requestedAt > 0) {
        const sample = estimateNodeClockOffset(line.slice("clock=".length), requestedAt, now);
        if (sample && (!best || sample.uncertainty < best.uncertainty)) best = sample;
        requestedAt = 0;
      }
    },
  });
  return { ...parseProbedNodeFacts(lines, best), startupOutput };
}

/** Returns epoch milliseconds with sub-millisecond precision. */
function preciseNow(): number {
  return performance.timeOrigin + performance.now();
}

/**
 * Computes a node's clock offset from one round trip. It assumes that the clock was read halfway, so the uncertainty is
 * half the round-trip time.
 * @param text epoch nanoseconds, or epoch seconds if the node's `date` lacks %N
 */
export function estimateNodeClockOffset(
  text: string,
  requestedAt: number,
  answeredAt: number,
): ClockOffset | undefined {
  const match = /^(\d{10})(\d{9})?/.exec(text);
  if (!match) return undefined;
  const [, seconds, nanoseconds] = match;
  const theirs = Number(seconds) * 1_000 + (nanoseconds === undefined ? 500 : Number(nanoseconds) / 1e6);
  return {
    milliseconds: theirs - (requestedAt + answeredAt) / 2,
    uncertainty: (answeredAt - requestedAt) / 2 + (nanoseconds === undefined ? 500 : 0),
  };
}
