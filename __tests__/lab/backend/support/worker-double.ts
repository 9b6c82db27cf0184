/** Runs the worker double's ingestion in-process, on a simulated clock. */
import { BingxClient } from "../../../../lab/doubles/backend/bingx";
import { IngestionWriter } from "../../../../lab/doubles/backend/jobs/ingestion";
import { RestFeedPoller } from "../../../../lab/doubles/backend/jobs/rest-cycle";
import { MarketStreamParser } from "../../../../lab/doubles/backend/jobs/stream";
import { readBackendSettings, type BackendSettings } from "../../../../lab/doubles/backend/settings";
import { ExchangeDouble } from "../../../../lab/doubles/exchange/app";
import { parseTopic } from "../../../../lab/doubles/exchange/stream";
import { MINIMAL_ENV } from "./api-double";
import type { MemoryStore } from "./store-double";

export const settings = readBackendSettings("worker", MINIMAL_ENV);
export const RUN_TIMEOUT_MS = 30 * 60_000;

/** A worker with its clock, and the exchange's double for REST. */
export class Worker {
  readonly ingestion: IngestionWriter;
  readonly cycle: RestFeedPoller;
  readonly log: string[] = [];
  /** If true, rows arrive even when the worker may not poll for them, as they do from the stream. */
  listens = false;
  readonly requests: URL[] = [];
  /** Changes a request on its way to the exchange. */
  redirect = (url: URL): URL => url;
  private readonly parser: MarketStreamParser;

  constructor(
    readonly store: MemoryStore,
    instance: string,
    private readonly clock: { now: number },
    { pairs, intervals, backfill }: BackendSettings = settings,
  ) {
    const exchange = new ExchangeDouble(() => []);
    const fetcher = async (url: string): Promise<Response> => {
      this.requests.push(new URL(url));
      return exchange.handle(new Request(this.redirect(new URL(url))), "worker", clock.now);
    };
    this.parser = new MarketStreamParser(pairs, () => undefined);
    this.cycle = new RestFeedPoller(
      new BingxClient(settings.exchange, fetcher),
      pairs,
      intervals,
      backfill,
      () => clock.now,
    );
    this.ingestion = new IngestionWriter(
      store,
      instance,
      pairs,
      (from) => this.cycle.prepare(from),
      () => clock.now,
      (message) => this.log.push(message),
      RUN_TIMEOUT_MS,
    );
  }

  /** Passes a topic's current frame to the worker. */
  receive(dataType: string): void {
    const arrived = this.parser.read(JSON.stringify(parseTopic(dataType)!.message(this.clock.now)));
    if (arrived?.feed === "candles") this.cycle.recordCandles(arrived.rows);
    if (arrived) this.ingestion.bufferRows(arrived.feed, arrived.rows);
  }

  /** Advances the worker in steps of 100 ms, with a flush every second. */
  async run(seconds: number): Promise<void> {
    for (let i = 0; i < seconds * 10; i++) {
      this.clock.now += 100;
      if (this.ingestion.mayPoll || this.listens) {
        const { feed, rows } = await this.cycle.step();
        this.ingestion.bufferRows(feed, rows);
      }
      this.ingestion.tick();
      if (i % 10 === 9) await this.ingestion.flush();
    }
  }
}
