/** Derives the cutover's timings, thresholds and suggested command lines from the environment. */
import { guardianSummaryInterval } from "../../constructs/jobs/guardian-settings";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { buildDataMoveSettings } from "../data-move/settings";
import { gvfxInvocation } from "../../scripts/command/invocation";
import { createCommandHints } from "../../scripts/systems/connect";
import { buildLeaseCommandHints } from "../../scripts/worker/lease-access";
import { WORKER_DOWNTIME_BUDGET } from "./watch-progress";

/**
 * Number of consecutive periodic summaries that the guardian (the monitoring job) may fail to log before it counts as
 * down. A restart of the guardian can skip one.
 */
const MAX_MISSED_SUMMARIES = 3;
/**
 * Time allowed for a worker handover, in addition to the stop grace period: waiting for the lease (60 s), starting a
 * process (30 s) and slow SSH logins.
 */
const HANDOVER_ALLOWANCE = Duration.minutes(2);
const MAX_WATCH_POLL_INTERVAL = Duration.minutes(1);

export interface CutoverSettings {
  readonly environment: string;
  /** The app's checkout on the legacy host. */
  readonly legacyCheckout: string;
  /** How long the platform must stay healthy after the traffic switch before legacy may be retired. */
  readonly watch: Duration;
  /**
   * How often the event log of the guardian (the monitoring job) is polled during the monitoring period after the
   * traffic switch.
   */
  readonly watchPollInterval: Duration;
  /** How long the guardian (the monitoring job) may write nothing to its event log before it counts as down. */
  readonly guardianSilentAfter: Duration;
  /** Names of the rollback triggers. */
  readonly triggers: readonly string[];
  /** Measurement window of each rollback trigger, by name. A trigger evaluates only the samples within it. */
  readonly triggerWindows: Readonly<Record<string, Duration>>;
  /**
   * How long a rollback trigger may stay inconclusive before it is considered to receive no data. Long enough to
   * collect a full measurement window of samples, even after a worker failover.
   */
  readonly triggerVerdictTimeout: Duration;
  /** Longest planned downtime of one step that stops or starts a worker. */
  readonly handoverDowntime: Duration;
  /** Number of test requests sent through the gateways to verify a traffic switch. */
  readonly trafficRequests: number;
  readonly commands: CutoverCommandHints;
}

/** Command lines to suggest to the operator, written for the selected environment. */
interface CutoverCommandHints {
  readonly plan: string;
  readonly run: string;
  readonly rollBack: string;
  readonly status: string;
  readonly move: string;
  readonly moveStatus: string;
  readonly resumeTrading: string;
  readonly doctor: string;
  readonly why: string;
  readonly lease: string;
  readonly smoke: string;
  readonly coverage: string;
  readonly backfill: string;
  readonly sections: string;
  /** Returns the command that shows a stack's pending changes. */
  diff(stack: string): string;
  deploy(stack: string): string;
  /** The command that shows which worker runs on the legacy host. */
  readonly seeLegacyWorker: string;
}

export function buildCutoverSettings(env: Environment): CutoverSettings {
  const gvfx = gvfxInvocation(env.name);
  const lease = buildLeaseCommandHints(env);
  const cutover = `${gvfx} cutover`;
  const summaries = guardianSummaryInterval(env);
  return {
    environment: env.name,
    legacyCheckout: env.legacy.checkout,
    watch: env.cutover.watch,
    watchPollInterval:
      summaries.milliseconds < MAX_WATCH_POLL_INTERVAL.milliseconds ? summaries : MAX_WATCH_POLL_INTERVAL,
    guardianSilentAfter: Duration.ms(MAX_MISSED_SUMMARIES * summaries.milliseconds),
    triggers: Object.keys(env.cutover.rollback),
    triggerWindows: Object.fromEntries(
      Object.entries(env.cutover.rollback).map(([name, { window }]) => [name, window]),
    ),
    triggerVerdictTimeout: Duration.ms(
      Math.max(...Object.values(env.cutover.rollback).map(({ window }) => window.milliseconds)),
    ).plus(WORKER_DOWNTIME_BUDGET),
    handoverDowntime: env.dataMove.stopGrace.plus(HANDOVER_ALLOWANCE),
    trafficRequests: env.cutover.trafficRequests,
    commands: {
      plan: `${cutover} plan`,
      run: `${cutover} run`,
      rollBack: `${cutover} roll-back`,
      status: `${cutover} status`,
      move: buildDataMoveSettings(env).commands.move,
      resumeTrading: buildDataMoveSettings(env).commands.resumeTrading,
      moveStatus: `${buildDataMoveSettings(env).commands.move} status`,
      doctor: `${gvfx} doctor`,
      why: lease.why,
      lease: lease.status,
      smoke: `${gvfx} smoke`,
      coverage: `${gvfx} data coverage --gold`,
      backfill: `${gvfx} data backfill --gold`,
      sections: `${gvfx} sections`,
      diff: createCommandHints(env).diffStack,
      deploy: createCommandHints(env).deployStack,
      seeLegacyWorker: lease.listLegacyWorkers,
    },
  };
}
