/**
 * A trading halt under continuous attempts to order, and the faults that it must survive. Works with the doubles and
 * with the app.
 */
import { setTimeout as pause } from "node:timers/promises";
import { JOBS } from "../../../contracts/services";
import { TRADING_HALTED_HTTP_STATUS } from "../../../contracts/trading";
import { CIRCUIT_BREAKER_KILL_SWITCH_REASON } from "../../../runtime/guardian/halt-record";
import { run } from "../../../scripts/systems/run";
import type { TradingHaltState } from "../../../scripts/trading/state";
import { requestApp, eventually, GVFX_LAB, gvfxLab, LAB } from "./lab-fixture";
import { armAgent, requestApi, liftRiskLimits, OrderAttempts, readOrders, stopWorkerOrders } from "./order-attempts";
import { readAlerts } from "./received-alerts";
import { log } from "./sequence";

const RECOVER_WITHIN_S = 180;
/** Long enough for several order attempts by every route. */
const OBSERVE_MS = 4_000;

type Report = TradingHaltState & { readonly verdict: string; readonly exit: number };

export class HaltScenario {
  /** Value of GVFX_ENV. */
  selected = LAB;
  attempts!: OrderAttempts;
  private ordersAtHalt = NaN;
  private answeredAtHalt = NaN;

  gvfx(command: string, accept = [0]) {
    const env = { ...GVFX_LAB, GVFX_ENV: this.selected };
    return run(process.execPath, ["scripts/gvfx.mjs", ...command.split(" ")], { env, accept });
  }

  async trading(command: string): Promise<Report> {
    const { status, output } = await this.gvfx(`trading ${command} --json`, [0, 1, 3, 4]);
    return { ...JSON.parse(output), exit: status };
  }

  /** Starts the attempts, and waits until the exchange accepts one. */
  async start(): Promise<void> {
    await stopWorkerOrders();
    await armAgent();
    await requestApi("/agent/enable", "POST");
    await liftRiskLimits();
    this.attempts = await OrderAttempts.start();
    await this.awaitOrder();
  }

  async awaitOrder(): Promise<void> {
    const before = (await readOrders()).length;
    await eventually(RECOVER_WITHIN_S, async () =>
      expect((await readOrders()).slice(before)).toContainEqual(
        expect.objectContaining({ reduceOnly: false, status: "FILLED" }),
      ),
    );
  }

  /** Halts trading. Orders are counted from the moment the command returns. */
  async halt(reason: string): Promise<Report> {
    const began = Date.now();
    const report = await this.trading(`halt --reason ${reason}`);
    const [orders, returned] = [await this.countOrdersFromNow(), Date.now()];
    const last = Math.max(began, Date.parse(orders.at(-1)!.receivedAt));
    log(`  halt (${reason}): last order after ${last - began} ms, exit ${report.exit} after ${returned - began} ms`);
    return report;
  }

  async countOrdersFromNow() {
    const orders = await readOrders();
    [this.ordersAtHalt, this.answeredAtHalt] = [orders.length, this.attempts.answered];
    return orders;
  }

  /** Asserts that no order has passed the halt, not even one that the exchange refused. */
  async expectNoOrders(): Promise<void> {
    await pause(OBSERVE_MS);
    const opening = (await readOrders()).slice(this.ordersAtHalt).filter(({ reduceOnly }) => !reduceOnly);
    log(`  ${opening.length} orders of ${this.attempts.answered - this.answeredAtHalt} answered attempts`);
    expect(opening).toEqual([]);
    expect(this.attempts.answered).toBeGreaterThan(this.answeredAtHalt);
  }

  /** Waits until both layers are in effect on every node. The guardian, not a second halt, must bring that about. */
  async awaitBothLayers(reason: string): Promise<void> {
    await eventually(RECOVER_WITHIN_S, async () =>
      expect(await this.trading("status")).toMatchObject({
        exit: 0,
        halt: { reason },
        consul: { state: "halted" },
        gateways: [{ state: "halted" }, { state: "halted" }],
      }),
    );
  }

  async resume(): Promise<void> {
    await this.expectNoOrders();
    expect(await this.trading("resume --accept-unmatched-positions")).toMatchObject({ exit: 0, verdict: "open" });
    await this.awaitOrder();
  }

  /** Waits for the resume's alert. Asserts that it and the halt's are the only ones on the subject. */
  async expectTwoAlerts(since: Date): Promise<void> {
    const read = async () => (await readAlerts(since)).filter(({ kind }) => /trading-halt|kill-switch/.test(kind));
    await eventually(60, async () => expect((await read()).at(-1)?.severity).toBe("info"));
    expect((await read()).map(({ kind, severity }) => `${kind} ${severity}`)).toEqual([
      "trading-halt warning",
      "trading-halt info",
    ]);
  }

  async closePosition(): Promise<void> {
    const [{ id }] = (await requestApi("/trades?status=filled")).body.data;
    expect((await requestApi(`/trades/${id}/close`, "POST", {})).status).toBe(200);
    expect((await readOrders()).slice(this.ordersAtHalt)).toMatchObject([{ reduceOnly: true, status: "FILLED" }]);
  }

  async saveStaleDashboard(): Promise<void> {
    expect((await requestApi("/agent/config", "PUT", { enabled: true, kill_switch: false })).status).toBe(
      TRADING_HALTED_HTTP_STATUS,
    );
  }

  /**
   * Writes what the app's circuit breaker writes when it trips, and then when its cooldown of at least a minute ends.
   */
  async tripCircuitBreaker(): Promise<void> {
    await requestApp(
      `UPDATE agent_configurations SET kill_switch = true, kill_switch_reason = '${CIRCUIT_BREAKER_KILL_SWITCH_REASON}'`,
    );
    await eventually(60, async () =>
      expect(await requestApp("SELECT kill_switch_reason FROM agent_configurations")).not.toContain(
        CIRCUIT_BREAKER_KILL_SWITCH_REASON,
      ),
    );
    await requestApp(
      `UPDATE agent_configurations SET kill_switch = false WHERE kill_switch_reason = '${CIRCUIT_BREAKER_KILL_SWITCH_REASON}'`,
    );
  }

  async restartGateways(reason: string): Promise<void> {
    await gvfxLab("break", "kill", JOBS.gateway);
    await this.awaitBothLayers(reason);
    await gvfxLab("heal");
  }
}
