/** Counts each client's refused requests by endpoint, and bans the endpoint after too many. */
import type { ExchangeBehavior } from "./behavior";
import { errorEnvelope, type ResponseEnvelope } from "./rest";

const WINDOW_MS = 900_000;

export class RepeatedErrorBanTracker {
  /** Number of bans that errors have started. */
  started = 0;
  private readonly endpoints = new Map<string, { times: number[]; bannedUntil: number; code: number }>();

  /** Returns the ban's reply while the endpoint is banned, and otherwise `answer`, which it counts if it is an error. */
  check(
    source: string,
    path: string,
    nowMs: number,
    { errorLimit }: ExchangeBehavior,
    answer: ResponseEnvelope,
  ): ResponseEnvelope {
    if (errorLimit === null) return answer;
    const endpoint = this.endpoints.get(`${source} ${path}`) ?? { times: [], bannedUntil: 0, code: 0 };
    this.endpoints.set(`${source} ${path}`, endpoint);
    if (nowMs < endpoint.bannedUntil)
      return errorEnvelope(
        109429,
        `over ${errorLimit} error code:${endpoint.code} requests within ${WINDOW_MS} ms for this api, ` +
          `please verify and fix it ,can retry after time: ${endpoint.bannedUntil}`,
      );
    if (answer.code === 0) return answer;
    endpoint.times = [...endpoint.times.filter((time) => time > nowMs - WINDOW_MS), nowMs];
    if (endpoint.times.length >= errorLimit) {
      Object.assign(endpoint, { bannedUntil: endpoint.times[0] + WINDOW_MS, code: answer.code });
      this.started += 1;
    }
    return answer;
  }

  reset(): void {
    this.endpoints.clear();
    this.started = 0;
  }
}
