/** Signed endpoints of the exchange double: one account, whose market orders are filled at once. */
import {
  DEFAULT_ACCOUNT_BEHAVIOR,
  type AccountChanges,
  type AccountPosition,
  type AccountBehavior,
  type ApiKey,
} from "./account-switches";
import { checkAuthentication, IP_NOT_ALLOWED_ERROR_CODE, type SignedRequest } from "./authentication";
import { LAB_EXCHANGE_KEY } from "./lab-key";
import { OrderLog, readClientOrderId, serializeOrder, type Order } from "./orders";
import { checkOrderParameters, Positions } from "./positions";
import { RequestCounts } from "./request-counts";
import { errorEnvelope, successEnvelope, type ResponseEnvelope } from "./rest";

const ORDER_PATH = "/openApi/swap/v2/trade/order";
const MAX_SIGNATURES = 200;
const DROPPED_ORDER_WAIT_MS = 60_000;
const NO_SUCH_ORDER = errorEnvelope(109421, "order not exist");

/** The key defaults to {@link LAB_EXCHANGE_KEY}. */
export type AccountOptions = Partial<ApiKey> & AccountChanges;

export interface AccountReport extends AccountBehavior {
  readonly positions: AccountPosition[];
  /** Number of signed requests, by method and path. */
  readonly requests: Record<string, number>;
  readonly signatures: readonly string[];
}

export class Account {
  readonly orders = new OrderLog();
  readonly switches: AccountBehavior = { ...DEFAULT_ACCOUNT_BEHAVIOR };
  private readonly keys: ApiKey[];
  private readonly positions = new Positions();
  private readonly requests = new RequestCounts();
  private signatures: string[] = [];

  constructor({
    apiKey = LAB_EXCHANGE_KEY.apiKey,
    secretKey = LAB_EXCHANGE_KEY.secretKey,
    ...changes
  }: AccountOptions) {
    this.keys = [{ apiKey, secretKey }];
    this.configure(changes);
  }

  configure({ positions, ...switches }: AccountChanges): void {
    Object.assign(this.switches, switches);
    if (positions) this.positions.replace(positions);
  }

  /** Adds a key to the account. Earlier keys stay valid. */
  addKey(key: ApiKey): void {
    this.keys.push(key);
  }

  report(): AccountReport {
    const { switches, signatures } = this;
    return { ...switches, positions: this.positions.list(), requests: this.requests.report(), signatures };
  }

  /** Clears what was recorded. Positions, keys and switches remain. */
  reset(): void {
    this.orders.reset();
    this.requests.reset();
    this.signatures = [];
  }

  /** Records a request that has a signature, whichever path it is for. */
  recordSignature(method: string, path: string, signature: string): void {
    this.requests.add(method, path);
    this.signatures = [...this.signatures, signature].slice(-MAX_SIGNATURES);
  }

  /** @returns "timeout" if a gateway would respond with HTTP 504, and undefined for a route that is not the account's */
  async handle(request: SignedRequest, nowMs: number): Promise<ResponseEnvelope | "timeout" | undefined> {
    const { route, params } = request;
    const read = (respond: () => ResponseEnvelope): ResponseEnvelope => this.authenticate(request, nowMs) ?? respond();
    switch (route) {
      case `POST ${ORDER_PATH}`:
        return this.placeOrder(request, nowMs);
      case `POST ${ORDER_PATH}/test`: {
        const order = this.orders.add(request, this.switches.lenient, nowMs);
        return this.settle(order, "TESTED", this.checkOrder(order, request, nowMs));
      }
      case `GET ${ORDER_PATH}`:
        return read(() => {
          const order = this.orders.findFilled(params.get("orderId"), readClientOrderId(params));
          return order ? successEnvelope({ order: serializeOrder(order) }) : NO_SUCH_ORDER;
        });
      // Every order is filled at once, so none is open, and none can be cancelled.
      case `DELETE ${ORDER_PATH}`:
        return read(() => NO_SUCH_ORDER);
      case "GET /openApi/swap/v2/trade/openOrders":
        return read(() => successEnvelope({ orders: [] }));
      case "GET /openApi/swap/v2/user/positions":
        return read(() => successEnvelope(this.positions.serialize(params.get("symbol"), this.switches, nowMs)));
      case "GET /openApi/swap/v1/positionSide/dual":
        return read(() => successEnvelope({ dualSidePosition: String(this.switches.mode === "hedge") }));
      default:
        return undefined;
    }
  }

  private authenticate(request: SignedRequest, nowMs: number): ResponseEnvelope | undefined {
    const refusal = checkAuthentication(request, this.keys, this.switches, nowMs);
    if (refusal?.code === IP_NOT_ALLOWED_ERROR_CODE) this.orders.countUnlistedAddress(request.source);
    return refusal;
  }

  private checkOrder(order: Order, request: SignedRequest, nowMs: number): ResponseEnvelope | undefined {
    const refusal = this.authenticate(request, nowMs) ?? checkOrderParameters(order, this.switches);
    if (refusal || !this.orders.findFilled(null, order.clientOrderId)) return refusal;
    return errorEnvelope(101400, "clientOrderID unique check failed");
  }

  private async placeOrder(request: SignedRequest, nowMs: number): Promise<ResponseEnvelope | "timeout"> {
    const { switches } = this;
    const order = this.orders.add(request, switches.lenient, nowMs);
    if (switches.dropOrders > 0) {
      switches.dropOrders -= 1;
      await wait(DROPPED_ORDER_WAIT_MS, request.signal);
      return "timeout";
    }
    const refusal = this.checkOrder(order, request, nowMs) ?? this.positions.fill(order, switches);
    const reply = this.settle(order, "FILLED", refusal);
    const isLost = !refusal && switches.loseReplies > 0;
    if (isLost) switches.loseReplies -= 1;
    if (switches.replyDelayMs > 0) await wait(switches.replyDelayMs, request.signal);
    return isLost ? "timeout" : reply;
  }

  /** Records an order's result, and returns the reply. */
  private settle(order: Order, status: "FILLED" | "TESTED", refusal?: ResponseEnvelope): ResponseEnvelope {
    order.status = refusal ? "REFUSED" : status;
    order.code = refusal?.code ?? 0;
    if (refusal) return refusal;
    const { orderId, clientOrderId } = order;
    const ids = { orderID: orderId, clientOrderID: clientOrderId ?? "" };
    return successEnvelope({ order: status === "FILLED" ? { ...serializeOrder(order), ...ids } : {} });
  }
}

/** Waits until the time has passed or the client gives up. Uses the global timer, which a simulated clock can replace. */
function wait(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    signal.addEventListener("abort", () => {
      clearTimeout(timer);
      resolve();
    });
  });
}
