/**
 * Nomad's HTTP API. Every request of ours goes through here: any of several servers may answer it, and while they elect
 * a leader it is sent again. A POST is not: what it asks for may have been done already.
 */
import { setTimeout as pause } from "node:timers/promises";
import { Duration } from "../../../contracts/units";
import { json, request, UnexpectedResponse, Unreachable, type HttpResponse, type TransportOptions } from "../http";

export interface NomadEndpoint {
  /** Of several servers, or one; each request goes to the first that answers. */
  readonly addresses: readonly string[];
  readonly namespace: string;
  readonly token: string;
  readonly transport?: TransportOptions;
  /** How long a request waits for a leader. @default not at all */
  readonly patience?: Duration;
}

export interface NomadRequest {
  /** PUT says how something is to be, and may be sent twice; Nomad takes it wherever it takes a POST. @default "GET" */
  readonly method?: "GET" | "PUT" | "POST" | "DELETE";
  readonly body?: unknown;
}

/** A server that does not answer is passed over soon: the next one may. */
const TRY_NEXT_AFTER = Duration.seconds(3);
const AGAIN_AFTER = Duration.ms(500);
/** A server that found no leader has done nothing. */
const NOTHING_DONE = /no cluster leader|no path to region|connection refused/i;
/** One that lost the leader in the middle does not know. */
const LEADERLESS =
  /no cluster leader|no path to region|leadership|connection refused|i\/o timeout|rpc error: (EOF|stream closed|session shutdown)/i;

export class NomadApi {
  constructor(readonly endpoint: NomadEndpoint) {}

  /**
   * What is at a path.
   * @param what it is, for the error: "Nomad's jobs"
   * @returns undefined when nothing is there
   * @throws UnexpectedResponse, for example to a token that may not read it
   */
  async read(path: string, what: string): Promise<unknown> {
    const answer = await this.send(path);
    if (answer.status === 404) return undefined;
    if (answer.status !== 200) throw new UnexpectedResponse(answer.status, what);
    return answer.text === "" ? undefined : json(answer, what);
  }

  /** @throws Unreachable when no server answers */
  async send(path: string, asked: NomadRequest = {}): Promise<HttpResponse> {
    const end = Date.now() + (this.endpoint.patience?.milliseconds ?? 0);
    const once = asked.method === "POST";
    for (;;) {
      const answer = await this.toAny(path, asked).catch((error: unknown) => {
        if (mayBeSentAgain(error, once) && Date.now() < end) return undefined;
        throw error;
      });
      const leaderless = answer?.status === 500 && (once ? NOTHING_DONE : LEADERLESS).test(answer.text);
      if (answer && (!leaderless || Date.now() >= end)) return answer;
      await pause(AGAIN_AFTER.milliseconds);
    }
  }

  private async toAny(path: string, { method = "GET", body }: NomadRequest): Promise<HttpResponse> {
    const { addresses, namespace, token, transport } = this.endpoint;
    let first: unknown;
    for (const address of addresses) {
      try {
        return await request(
          `${address.replace(/\/$/, "")}${path}${path.includes("?") ? "&" : "?"}namespace=${namespace}`,
          {
            ...(addresses.length > 1 ? { connectTimeout: TRY_NEXT_AFTER } : {}),
            ...transport,
            method,
            headers: { "x-nomad-token": token },
            ...(body === undefined ? {} : { body: JSON.stringify(body) }),
          },
        );
      } catch (error) {
        if (!mayBeSentAgain(error, method === "POST")) throw error;
        // The first address is the one that people know.
        first ??= error;
      }
    }
    throw first ?? new Unreachable("other", "no address of Nomad is known");
  }
}

function mayBeSentAgain(error: unknown, once: boolean): boolean {
  return error instanceof Unreachable && error.reason !== "interrupted" && !(once && error.heard);
}
