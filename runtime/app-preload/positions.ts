/**
 * Serves the app's and the exchange's positions from the API's process, which has the same exchange key and network
 * path as the orders.
 *
 * Each replica thereby proves its own route and clock, whereas the worker runs on one node, and not before the cutover.
 * It reads on request and not on a timer, because a resume needs a reading from after the restore. It reads trades with
 * SQL, because the app's `/trades` is empty while Postgres is down, which would look like no position.
 */
import {
  POSITIONS_PATH,
  POSITIONS_TIMEOUT_MS,
  type AppTradingState,
  type PositionsReading,
  type ReadFailure,
} from "../../contracts/positions";
import type { RequestHandler } from "./api-handler";
import { ExchangeAccountReader } from "./exchange-account";
import { EXCHANGE_URL, ExchangeClient, ExchangeError } from "./exchange-client";
import { ExchangeCircuitBreaker } from "./exchange-gate";
import type { Fetch } from "./lock-tracker";

const EXCHANGE_TIMEOUT_MS = 5_000;
/** Clock skew that the exchange should tolerate, in milliseconds. The same as the app's default. */
const RECV_WINDOW = "5000";
const MAX_ERROR_LENGTH = 200;

export type PositionsReader = () => Promise<PositionsReading>;

/**
 * Returns a function that reads the app's and the exchange's positions, and never rejects. Concurrent calls share one
 * read, so that they cannot use up the rate limit that orders need.
 */
export function createPositionsReader(
  env: NodeJS.ProcessEnv,
  send: Fetch,
  readBooks: (url: string) => Promise<AppTradingState>,
  gate = new ExchangeCircuitBreaker(),
): PositionsReader {
  const { BINGX_API_KEY: apiKey, BINGX_SECRET_KEY: secretKey } = env;
  if (!apiKey || !secretKey) return async () => ({ hasKey: false });
  const client = new ExchangeClient(env.BINGX_BASE_URL ?? EXCHANGE_URL, send, gate, EXCHANGE_TIMEOUT_MS);
  const account = new ExchangeAccountReader(client, { apiKey, secretKey }, env.BINGX_RECV_WINDOW || RECV_WINDOW);

  // Redact the credentials, because the exchange or a proxy may quote the request in its error.
  const toFailure = (error: unknown): ReadFailure => ({
    error: (error instanceof Error ? error.message : String(error))
      .replaceAll(secretKey, "[secret]")
      .replaceAll(apiKey, "[key]")
      .replace(/[\da-f]{32,}/gi, "[signature]")
      .slice(0, MAX_ERROR_LENGTH),
    rejected: error instanceof ExchangeError ? error.refusal.rejected : undefined,
  });
  const tryBooks = (): Promise<AppTradingState | ReadFailure> => readBooks(env.TIMESCALE_URL ?? "").catch(toFailure);

  const read = async (): Promise<PositionsReading> => {
    const before = await tryBooks();
    const hasBothSides = "positions" in before && new Set(before.positions.map(({ side }) => side)).size > 1;
    const exchange = await account.read(hasBothSides).catch(toFailure);
    const reading = { hasKey: true, at: Date.now(), exchange } as const;
    if ("error" in before) return { ...reading, app: before };
    const after = await tryBooks();
    return { ...reading, app: "error" in after ? after : [before, after] };
  };
  let running: Promise<PositionsReading> | undefined;
  return () => (running ??= read().finally(() => (running = undefined)));
}

/** Adds the positions route to the API's handler. Like the app's routes, it requires the API token if one is set. */
export function servePositions(handle: RequestHandler, read: PositionsReader, token?: string): RequestHandler {
  return (request, server) => {
    if (request.method !== "GET" || !request.url.endsWith(POSITIONS_PATH)) return handle(request, server);
    if (token && request.headers.get("authorization") !== `Bearer ${token}`)
      return Response.json({ error: "Unauthorized" }, { status: 401 });
    // Extend the request's timeout, because Bun closes a connection that has been idle for 10 s.
    (server as { timeout(request: Request, seconds: number): void }).timeout(request, POSITIONS_TIMEOUT_MS / 1_000);
    return read().then((reading) => Response.json(reading));
  };
}
