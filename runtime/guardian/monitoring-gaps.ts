/**
 * Reports monitoring gaps: periods in which no guardian ran. No alert can be sent during a gap, so an outage may begin
 * and end unnoticed. The guardian stores a timestamp (checkpoint) with its open alerts, and the next guardian measures
 * the gap from it.
 */
import { readFileSync } from "node:fs";
import { uptime } from "node:os";
import { describeError } from "../shared/errors";
import { formatDuration } from "../shared/format";
import type { ClockAndLogger } from "./clock-and-logger";
import { OUTAGE_PAGE_ID } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import { parseStoredCheckpoint, type GuardianCheckpoint, type NodeBootInfo } from "./state-format";

/**
 * Interval between the guardian's stored liveness checkpoints. Each costs a Raft write, and the start of a monitoring
 * gap is known only to within this interval.
 */
const CHECKPOINT_INTERVAL_MS = 60_000;
/** Longest monitoring gap that is not reported: one checkpoint interval, plus 30 s for a restart or a deploy. */
const MAX_ORDINARY_GAP_MS = CHECKPOINT_INTERVAL_MS + 30_000;
/** Longest monitoring gap that a node-down alert accounts for. Includes the time Nomad needs to detect the loss. */
const MAX_FAILOVER_GAP_MS = 180_000;
/**
 * How long the guardian waits after a failover for the node-down alert. That alert fires after at most 20 s of failed
 * health checks.
 */
const FAILOVER_PAGE_WAIT_MS = 40_000;

export interface MonitoringGapDependencies {
  readNode(): NodeBootInfo;
  /** Returns the stored state, or undefined before the first guardian has written it. */
  readStoredState(): Promise<string | undefined>;
  findDowntimeEnd(): number | undefined;
}

export function createNodeBootInfoReader(node: string): () => NodeBootInfo {
  let bootId: string | undefined;
  try {
    bootId = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  } catch {
    // Gaps are then measured by the clock alone.
  }
  return () => ({ node, bootId, uptimeMs: Math.round(uptime() * 1_000) });
}

export class MonitoringGapMonitor {
  /**
   * The liveness checkpoint to persist. It is updated only after the last monitoring gap is evaluated, so that another
   * restart cannot hide that gap.
   */
  checkpoint: GuardianCheckpoint | undefined;
  /** Whether the stored checkpoint has been read, and may therefore be overwritten. */
  hasRead = false;
  /** When this guardian started, or resumed after a suspension. Undefined once the preceding gap is evaluated. */
  private resumed: GuardianCheckpoint | undefined;
  private lastCheck: GuardianCheckpoint;
  private isReading = false;
  private readError = "";

  constructor(
    private readonly sources: MonitoringGapDependencies,
    private readonly runtime: ClockAndLogger,
    private readonly pages: Pick<PageStore, "notify" | "listOpenKeys" | "hasSilence">,
  ) {
    this.resumed = this.lastCheck = this.sample();
  }

  /**
   * Loads the stored liveness checkpoint if it has not been loaded yet. Otherwise evaluates the last monitoring gap,
   * and renews the checkpoint.
   */
  async check(): Promise<void> {
    const current = this.sample();
    // After this process was suspended, reload the stored checkpoint: another guardian may have run meanwhile.
    if (current.uptimeMs - this.lastCheck.uptimeMs > MAX_ORDINARY_GAP_MS)
      [this.resumed, this.hasRead] = [current, false];
    this.lastCheck = current;
    if (!this.hasRead) return this.readCheckpoint();
    const stored = this.checkpoint;
    if (this.resumed) {
      if (stored && !this.judgeGap(stored, this.resumed, current.uptimeMs - this.resumed.uptimeMs)) return;
      [this.resumed, this.checkpoint] = [undefined, current];
    } else if (!stored || isOutdated(stored, current)) this.checkpoint = current;
  }

  /** Takes a final checkpoint at shutdown, so that the next guardian knows exactly when the gap began. */
  stop(): void {
    if (!this.resumed) this.checkpoint = { ...this.sample(), stopped: true };
  }

  private sample(): GuardianCheckpoint {
    return { ...this.sources.readNode(), at: this.runtime.now(), downtimeUntil: this.sources.findDowntimeEnd() };
  }

  private async readCheckpoint(): Promise<void> {
    if (this.isReading) return;
    this.isReading = true;
    try {
      this.checkpoint = parseStoredCheckpoint(await this.sources.readStoredState());
      this.hasRead = true;
    } catch (error) {
      if (describeError(error) !== this.readError)
        this.runtime.log("warning", `the last guardian's checkpoint cannot be read: ${describeError(error)}`);
      this.readError = describeError(error);
    } finally {
      this.isReading = false;
    }
  }

  /**
   * Reports a monitoring gap unless it is short or has a known cause. Returns false to postpone the decision, because a
   * node-down alert may still explain the gap.
   */
  private judgeGap(before: GuardianCheckpoint, after: GuardianCheckpoint, waitedMs: number): boolean {
    const { gapMs, rebooted } = measureGap(before, after);
    const isPatched = before.node === after.node && this.pages.hasSilence(`${OUTAGE_PAGE_ID}:node:${after.node}`);
    if (rebooted && isPatched) return true;
    if (!rebooted) {
      const plannedMs = Math.max(0, (before.downtimeUntil ?? before.at) - before.at);
      if (gapMs - plannedMs <= MAX_ORDINARY_GAP_MS) return true;
      if (before.node !== after.node && gapMs <= MAX_FAILOVER_GAP_MS) {
        if (this.pages.listOpenKeys(OUTAGE_PAGE_ID).includes(`node:${before.node}`)) return true;
        if (waitedMs < FAILOVER_PAGE_WAIT_MS) return false;
      }
    }
    const [from, to] = [after.at - gapMs, after.at];
    const cause = rebooted ? "reboot" : before.stopped ? "stopped" : "unknown";
    const causes = {
      reboot: `Node ${after.node} booted at ${formatTime(to - after.uptimeMs)}, after a ${before.stopped ? "shutdown" : "power loss, crash or reboot"}`,
      stopped: `The guardian was stopped on ${before.node}, and started on ${after.node}`,
      unknown: `The guardian on ${before.node} got no stop signal, as in a power loss, a crash or a suspended machine`,
    };
    const [bound, startBound] = before.stopped ? ["", ""] : ["up to ", "its last checkpoint at "];
    const summary =
      `No guardian ran for ${bound}${formatDuration(gapMs)}, from ${startBound}${formatTime(from)} to ${formatTime(to)}. ` +
      `${causes[cause]}. Ingestion and trading may have stopped without an alert. ` +
      "Fix: run gvfx status, and check that the trading agent runs and that the positions match the exchange's.";
    const facts = { from: new Date(from).toISOString(), to: new Date(to).toISOString(), cause };
    this.pages.notify({ kind: "monitoring-gap", severity: "warning", summary, facts });
    return true;
  }
}

/**
 * Returns whether the stored liveness checkpoint must be renewed. That includes after a jump of the system clock, which
 * a guardian on another node would mistake for a monitoring gap.
 */
function isOutdated(stored: GuardianCheckpoint, current: GuardianCheckpoint): boolean {
  const ages = [current.uptimeMs - stored.uptimeMs, Math.abs(current.at - stored.at)];
  // A downtime's end is converted from the steady clock, so it varies by milliseconds between two readings.
  const hasNewDowntime = Math.abs((stored.downtimeUntil ?? 0) - (current.downtimeUntil ?? 0)) >= 1_000;
  return Math.max(...ages) >= CHECKPOINT_INTERVAL_MS || hasNewDowntime;
}

/**
 * Measures the gap between two checkpoints: by uptime within one boot, and otherwise by the wall clock. `rebooted`
 * refers to the node of `after`.
 */
function measureGap(before: GuardianCheckpoint, after: GuardianCheckpoint): { gapMs: number; rebooted: boolean } {
  if (after.bootId !== undefined && before.bootId === after.bootId)
    return { gapMs: after.uptimeMs - before.uptimeMs, rebooted: false };
  const gapMs = after.at - before.at;
  // After a reboot the wall clock may be behind, so count at least the node's uptime as the monitoring gap.
  if (after.bootId !== undefined && before.node === after.node)
    return { gapMs: Math.max(gapMs, after.uptimeMs), rebooted: true };
  return { gapMs, rebooted: after.uptimeMs < gapMs };
}

function formatTime(at: number): string {
  return `${new Date(at).toISOString().slice(0, 19).replace("T", " ")} UTC`;
}
