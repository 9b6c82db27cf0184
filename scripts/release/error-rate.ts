/** Measures the share of requests that fail behind the gateways, and decides whether a release has raised it. */
import { JOBS, type GatewayService } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { errorMessage } from "../command/format";
import { failedOutcome, inconclusiveOutcome, passedOutcome } from "../command/outcome";
import { pollUntil, type PollOptions } from "../command/poll";
import type { RequestCounts, RequestCountsByService } from "../systems/app/gateway";
import type { ErrorRateOutcome, StepProgressCallback } from "./operations";
import { InconclusiveResultError } from "../procedure/observe";

const SERVICES: readonly GatewayService[] = ["api", "frontend", "rl-service"];
const SAMPLE_INTERVAL = Duration.seconds(2);
/**
 * Length of the sliding window whose error rate is checked in addition to the overall rate, so that early successes do
 * not hide later failures.
 */
const RECENT_WINDOW = Duration.seconds(30);
/**
 * Number of sampling rounds that must contain failed requests before a release fails. One failed page load, with the
 * frontend proxy's retries, would otherwise exceed the error rate limit on an idle platform.
 */
const MIN_FAILING_ROUNDS = 5;
/**
 * Upper bound on a release's allowed error rate, which is the configured limit plus the error rate from before the
 * release.
 */
const MAX_INHERITED_LIMIT = 0.5;
/** Minimum number of requests to a service that is needed to conclude that it works. */
const MIN_ATTEMPTS = 10;
/** Longest expected gap between two samples of the gateways. A longer gap means that this computer slept. */
const MAX_ROUND = Duration.seconds(30);
/** Monitoring of the error rate gives up once no gateway has been readable for this long. */
const MAX_OFFLINE = Duration.minutes(5);

export interface GatewayErrorRateSource {
  readonly name: string;
  /** Sends one GET request to each service, so that the gateway's counters have data even on an idle platform. */
  probe(): Promise<void>;
  readCounts(): Promise<RequestCountsByService>;
}

interface ErrorRateOptions extends Pick<PollOptions, "signal" | "clock"> {
  readonly gateways: readonly GatewayErrorRateSource[];
  readonly duration: Duration;
}

/** The requests of one service through one gateway, between two reads of its counters. */
interface Sample extends RequestCounts {
  readonly at: number;
  readonly round: number;
  readonly service: GatewayService;
}

class RequestSampler {
  private readonly samples: Sample[] = [];
  private round = 0;
  /** Total time for which at least one gateway was readable. Used instead of the wall clock to time samples. */
  private observedMs = 0;
  private offlineMs = 0;
  private readonly latest = new Map<GatewayErrorRateSource, RequestCountsByService>();
  /** The error of each gateway's last failed read, by gateway name. */
  private readonly errors = new Map<string, string>();

  constructor(private readonly options: ErrorRateOptions) {}

  /** Samples the gateways' request counters for `options.duration`, or until `findFailure` returns a failure. */
  async run(findFailure?: () => Promise<string | undefined>): Promise<string | undefined> {
    const { gateways, duration, signal, clock } = this.options;
    const patience = findFailure ? MAX_OFFLINE : duration;
    let roundAt = this.now();
    const sampleAll = async (): Promise<string | undefined> => {
      this.round++;
      await Promise.all(gateways.map((gateway) => this.sample(gateway)));
      const elapsed = this.now() - roundAt;
      roundAt += elapsed;
      const awake = elapsed > MAX_ROUND.milliseconds ? SAMPLE_INTERVAL.milliseconds : elapsed;
      if (this.isOffline()) this.offlineMs += awake;
      else [this.observedMs, this.offlineMs] = [this.observedMs + awake, 0];
      return findFailure?.();
    };
    const poll = ({ milliseconds: ms }: Duration): Promise<string | undefined> => {
      const end = this.observedMs + ms;
      const isDone = (failure: string | undefined): boolean =>
        Boolean(failure) || this.observedMs >= end || this.offlineMs >= patience.milliseconds;
      return pollUntil(sampleAll, isDone, { ms: Infinity, everyMs: SAMPLE_INTERVAL.milliseconds, signal, clock });
    };
    const failure = await poll(duration);
    // If requests failed in the last sampling round, keep sampling long enough for a new fault to be seen in
    // MIN_FAILING_ROUNDS rounds.
    const isFailing = this.samples.some(({ round, failures }) => round === this.round && failures > 0);
    return failure ?? (findFailure && isFailing ? poll(SAMPLE_INTERVAL.times(MIN_FAILING_ROUNDS)) : undefined);
  }

  /** Sums a service's requests over the recent `window`, by default over all samples. */
  total(service: GatewayService, window?: Duration): RequestCounts & { readonly failingRounds: number } {
    const since = window ? this.observedMs - window.milliseconds : -Infinity;
    const samples = this.samples.filter((sample) => sample.service === service && sample.at >= since);
    const sum = (field: keyof RequestCounts): number => samples.reduce((total, sample) => total + sample[field], 0);
    const failingRounds = new Set(samples.flatMap(({ round, failures }) => (failures > 0 ? [round] : []))).size;
    return { attempts: sum("attempts"), failures: sum("failures"), failingRounds };
  }

  isOffline(): boolean {
    return this.errors.size === this.options.gateways.length;
  }

  formatErrors(): string {
    return [...this.errors].map(([name, error]) => `the gateway on ${name} cannot be read (${error})`).join("; ");
  }

  private async sample(gateway: GatewayErrorRateSource): Promise<void> {
    try {
      await gateway.probe();
      const [before, counts] = [this.latest.get(gateway), await gateway.readCounts()];
      this.latest.set(gateway, counts);
      this.errors.delete(gateway.name);
      if (before)
        this.samples.push(
          ...SERVICES.map((service) => ({
            at: this.observedMs,
            round: this.round,
            service,
            ...subtract(counts[service], before[service]),
          })),
        );
    } catch (error) {
      this.errors.set(gateway.name, errorMessage(error).split("\n")[0]);
    }
  }

  private now(): number {
    return Number(this.options.clock?.now() ?? performance.now());
  }
}

/** Returns the increase in a gateway's request counters, allowing for their reset to zero when it restarts. */
function subtract(now: RequestCounts, before: RequestCounts): RequestCounts {
  if (now.attempts < before.attempts || now.failures < before.failures) return now;
  return { attempts: now.attempts - before.attempts, failures: now.failures - before.failures };
}

const rateOf = ({ attempts, failures }: RequestCounts): number => (attempts === 0 ? 0 : failures / attempts);
const percent = (share: number): string => `${Number((share * 100).toFixed(1))} %`;

/**
 * Returns each service's share of failed requests.
 * @throws Error if no gateway can be read, because a release could then not be watched
 */
export async function measureErrorRates(options: ErrorRateOptions): Promise<Record<string, number>> {
  const sampler = new RequestSampler(options);
  await sampler.run();
  if (sampler.isOffline())
    throw new Error(
      `${sampler.formatErrors()}\nWithout a gateway's error rates, a faulty release would go unnoticed. Nothing was changed.\nFix: see which gateways run with gvfx status`,
    );
  return Object.fromEntries(SERVICES.map((service) => [service, rateOf(sampler.total(service))]));
}

interface ErrorRateLimits {
  readonly maxErrorRate: number;
  /**
   * Each service's error rate before the release. It is added to `maxErrorRate`, so that a release that only reduces
   * existing errors still passes.
   */
  readonly before: Readonly<Record<string, number>>;
  /** Check of the worker that runs after each sampling round. If it returns a message, the release fails. */
  readonly findWorkerFailure?: () => Promise<string | undefined>;
}

/**
 * Monitors a release's error rates. Fails as soon as a service exceeds its limit, or at the end if one did not respond.
 * @throws InconclusiveResultError if the gateways stay unreadable
 */
export async function watchErrorRate(
  options: ErrorRateOptions,
  { maxErrorRate, before, findWorkerFailure }: ErrorRateLimits,
  report: StepProgressCallback,
): Promise<ErrorRateOutcome> {
  const sampler = new RequestSampler(options);
  const logs = "read the service's log with gvfx logs";
  const summarize = (): string =>
    SERVICES.map(
      (service) => `${service} ${sampler.total(service).failures} of ${sampler.total(service).attempts} failed`,
    ).join(", ");
  const findExcess = (limitOf: (service: GatewayService) => number): { job: string; detail: string } | undefined => {
    for (const service of SERVICES)
      for (const counts of [sampler.total(service, RECENT_WINDOW), sampler.total(service)])
        if (counts.failingRounds >= MIN_FAILING_ROUNDS && rateOf(counts) > limitOf(service))
          return {
            job: `gvfx-${service}`,
            detail:
              `${counts.failures} of ${counts.attempts} requests to ${service} failed (${percent(rateOf(counts))}); ` +
              `rollout.maxErrorRate is ${percent(maxErrorRate)}, and ${percent(before[service] ?? 0)} failed before the release`,
          };
    return undefined;
  };
  const inheritedLimit = (service: GatewayService): number =>
    Math.max(maxErrorRate, Math.min(maxErrorRate + (before[service] ?? 0), MAX_INHERITED_LIMIT));
  let job: string | undefined;
  const regression = await sampler.run(async () => {
    report(summarize());
    const excess = findExcess(inheritedLimit);
    job = excess?.job ?? JOBS.worker;
    return excess?.detail ?? findWorkerFailure?.();
  });
  if (regression) return { ...failedOutcome(regression, logs), job };
  if (sampler.isOffline())
    throw new InconclusiveResultError(`the release's error rate could not be monitored: ${sampler.formatErrors()}`);
  const unobserved = SERVICES.filter(
    (service) => sampler.total(service).attempts < MIN_ATTEMPTS || sampler.total(service, RECENT_WINDOW).attempts === 0,
  );
  const unreadable = sampler.formatErrors();
  if (unobserved.length > 0)
    return {
      ...failedOutcome(
        `too few responses from ${unobserved.join(", ")} to measure an error rate: ${unreadable || summarize()}`,
        logs,
      ),
      job: `gvfx-${unobserved[0]}`,
    };
  const doubt = findExcess(() => maxErrorRate)?.detail ?? unreadable;
  return doubt ? inconclusiveOutcome(doubt, logs) : passedOutcome(summarize());
}
