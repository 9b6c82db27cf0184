/**
 * Collects samples for the rollback triggers by probing the API and the RL service, and by reading ingestion runs and
 * the retry queue.
 */
import { sendHttpRequest, tryParseJson, type HttpResponse } from "../shared/http";
import { describeError } from "../shared/errors";
import type { Clocks } from "./clock-and-logger";
import { DuplicateWorkerDetector, type MarketDataSourceStatus } from "./monitor-passes";
import {
  findFailedIngestionRunIds,
  MarketDataFreshness,
  findUnresolvedRetryQueueItemIds,
  type RetryQueueItem,
  type IngestionRun,
} from "./ingestion-runs";
import { EventAges } from "./timestamp-ages";
import type { RollbackTriggerSample } from "./verdict";

export interface SamplerSettings {
  /** Base URL of the API, through the gateway. */
  api: string;
  /** Base URL of the RL service, through the gateway. */
  rlService: string;
  probeTimeoutMs: number;
  readTimeoutMs: number;
  /** The app's timeout after which an unfinished ingestion run is abandoned. */
  runTimeoutMs: number;
  /** How long a permanently failed write counts as unresolved. */
  lookBackMs: number;
  /** Interval of the worker's data source monitor. Defaults to the app's default interval. */
  monitorIntervalMs?: number;
}

/**
 * The API's maximum page size for ingestion runs. At most `MAX_PAGES` pages are read, because no worker starts 1,000
 * runs within a rollback trigger's time window.
 */
const PAGE_SIZE = 250;
const MAX_PAGES = 4;

/** Error codes of a failing DNS resolver on this node, which do not indicate whether the probed service is healthy. */
const DNS_RESOLVER_ERROR_CODES = new Set([
  "EAI_AGAIN",
  "EAI_FAIL",
  "ESERVFAIL",
  "EREFUSED",
  "DNS_EAI_AGAIN",
  "DNS_ESERVFAIL",
]);

/**
 * Converts a probe's outcome to a sample. A 2xx status is a success. A 5xx status, a timeout or a refused connection is
 * an error. Any other status concerns the request rather than the service's health, and counts as missing data.
 */
export async function convertProbeToRollbackTriggerSample(
  answer: Promise<HttpResponse>,
  steadyNow: () => number,
): Promise<{ sample: RollbackTriggerSample; text: string | undefined }> {
  try {
    const { status, text } = await answer;
    const at = steadyNow();
    if (status >= 200 && status < 300) return { sample: { at, error: false }, text };
    if (status >= 500) return { sample: { at, error: true }, text: undefined };
    return { sample: { at, missing: `answered ${status}, which says nothing of its health` }, text: undefined };
  } catch (error) {
    const code = String((error as { code?: string }).code);
    const at = steadyNow();
    return {
      sample: DNS_RESOLVER_ERROR_CODES.has(code)
        ? { at, missing: `its name cannot be resolved here (${code})` }
        : { at, error: true },
      text: undefined,
    };
  }
}

export class RollbackTriggerSampler {
  private readonly authorization: { authorization: string };
  private readonly passes: DuplicateWorkerDetector;
  private readonly freshness: MarketDataFreshness;
  private readonly retryAges: EventAges;
  private statusUnreadable = false;

  constructor(
    private readonly settings: SamplerSettings,
    secrets: { apiToken: string },
    private readonly clocks: Clocks,
  ) {
    this.authorization = { authorization: `Bearer ${secrets.apiToken}` };
    this.passes = new DuplicateWorkerDetector(settings.monitorIntervalMs);
    this.freshness = new MarketDataFreshness(clocks);
    this.retryAges = new EventAges(clocks);
  }

  /** Probes two endpoints of the app's API: /health, and /data-sources/status, which reads from the database. */
  async probeApi(): Promise<{ samples: RollbackTriggerSample[]; fresh: boolean }> {
    const { api, probeTimeoutMs, readTimeoutMs } = this.settings;
    const [health, status] = await Promise.all([
      convertProbeToRollbackTriggerSample(
        sendHttpRequest(`${api}/health`, { timeoutMs: probeTimeoutMs }),
        this.clocks.steadyNow,
      ),
      convertProbeToRollbackTriggerSample(
        sendHttpRequest(`${api}/data-sources/status`, { headers: this.authorization, timeoutMs: readTimeoutMs }),
        this.clocks.steadyNow,
      ),
    ]);
    const rows = tryParseJson<(MarketDataSourceStatus | null)[]>(status.text ?? "");
    this.statusUnreadable = !Array.isArray(rows);
    if (Array.isArray(rows)) this.passes.observe(rows, this.clocks.steadyNow());
    return { samples: [health.sample, status.sample], fresh: this.freshness.check(rows) };
  }

  async probeRlService(): Promise<RollbackTriggerSample> {
    return (
      await convertProbeToRollbackTriggerSample(
        sendHttpRequest(`${this.settings.rlService}/health`, { timeoutMs: this.settings.probeTimeoutMs }),
        this.clocks.steadyNow,
      )
    ).sample;
  }

  /**
   * Returns a sample for each of two rollback triggers, duplicate workers and unresolved write failures, from the app's
   * ingestion runs and retry queue. The app returns both as an empty list with status 200 when its store fails, so an
   * empty list counts as missing data unless another read proves that market data is arriving.
   */
  async readIngestion(
    windowsMs: { duplicates: number; failures: number },
    fresh: boolean,
  ): Promise<{ duplicates: RollbackTriggerSample; failures: RollbackTriggerSample }> {
    const [runs, retries] = await Promise.all([
      this.readRuns(Math.max(windowsMs.duplicates, windowsMs.failures)),
      this.readRetries(),
    ]);
    const [now, at] = [this.freshness.readWorkerClock(), this.clocks.steadyNow()];
    const proven =
      fresh || ("rows" in runs && runs.rows.some((run) => Date.parse(run.started_at) > now - windowsMs.duplicates));
    const runsMissing: string | undefined =
      "missing" in runs
        ? runs.missing
        : runs.rows.length === 0 && !fresh
          ? "GET /ops/ingestion/runs gave an empty list, which it also does when its store fails, and no other read shows fresh data"
          : undefined;
    const retriesMissing =
      "missing" in retries
        ? retries.missing
        : retries.rows.length === 0 && !proven
          ? "GET /ops/retry-queue gave an empty list, and no other read shows fresh data"
          : undefined;
    const rows = "rows" in runs ? runs.rows : [];
    const items = "rows" in retries ? retries.rows : [];
    const missing = runsMissing ?? retriesMissing;
    const count = this.passes.countInterleaved(windowsMs.duplicates, at);
    const duplicatesMissing = this.statusUnreadable ? "GET /data-sources/status gave no list of sources" : runsMissing;
    return {
      duplicates: count === 0 && duplicatesMissing ? { at, missing: duplicatesMissing } : { at, count },
      failures: missing
        ? { at, missing }
        : {
            at,
            count:
              findUnresolvedRetryQueueItemIds(items, {
                now,
                ageOf: this.retryAges.observe(items.map(({ created_at }) => Date.parse(created_at ?? ""))),
                windowMs: windowsMs.failures,
                lookBackMs: this.settings.lookBackMs,
              }).length +
              findFailedIngestionRunIds(rows, {
                now,
                windowMs: windowsMs.failures,
                timeoutMs: this.settings.runTimeoutMs,
              }).length,
          },
    };
  }

  /**
   * Reads ingestion runs, newest first, far enough back to include every run that could have been active within the
   * window.
   */
  private async readRuns(windowMs: number): Promise<{ rows: IngestionRun[] } | { missing: string }> {
    const from = this.freshness.readWorkerClock() - windowMs - this.settings.runTimeoutMs;
    const rows: IngestionRun[] = [];
    for (let page = 1; page <= MAX_PAGES; page += 1) {
      const answer = await this.read<{ data?: IngestionRun[] }>(
        `/ops/ingestion/runs?page=${page}&page_size=${PAGE_SIZE}`,
      );
      if ("missing" in answer) return answer;
      if (!Array.isArray(answer.body?.data))
        return { missing: "GET /ops/ingestion/runs answered without a list of runs" };
      const data = answer.body.data;
      rows.push(...data);
      if (data.length < PAGE_SIZE || data.some((run) => Date.parse(run.started_at) < from)) return { rows };
    }
    // The page limit was reached. The result is still usable if the ingestion runs read so far reach back to the start
    // of the trigger's window.
    const coversWindow = rows.some((run) => Date.parse(run.started_at) <= from + this.settings.runTimeoutMs);
    return coversWindow
      ? { rows }
      : {
          missing: `GET /ops/ingestion/runs gave ${rows.length} runs, and they do not reach back to the start of the window`,
        };
  }

  private async readRetries(): Promise<{ rows: RetryQueueItem[] } | { missing: string }> {
    const answer = await this.read<RetryQueueItem[]>(`/ops/retry-queue?limit=${PAGE_SIZE}`);
    if ("missing" in answer) return answer;
    return Array.isArray(answer.body)
      ? { rows: answer.body }
      : { missing: "GET /ops/retry-queue answered without a list" };
  }

  private async read<T>(path: string): Promise<{ body: T | undefined } | { missing: string }> {
    const name = `GET ${path.split("?")[0]}`;
    try {
      const { status, text } = await sendHttpRequest(`${this.settings.api}${path}`, {
        headers: this.authorization,
        timeoutMs: this.settings.readTimeoutMs,
      });
      return status === 200 ? { body: tryParseJson<T>(text) } : { missing: `${name} answered ${status}` };
    } catch (error) {
      return { missing: `${name} failed (${describeError(error)})` };
    }
  }
}
