/** No order passes a halt, through each fault. With GVFX_APP_SOURCE, the API and the frontend are the app's own. */
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import { getBackupNode } from "../../environments/schema";
import { request } from "../../scripts/systems/http";
import { describeUnless } from "../systems/terraform/support/terraform";
import { awaitStream } from "./support/backups";
import { expectEqualBooks, flattenBooks } from "./support/exchange-account";
import { HaltScenario } from "./support/halt-scenario";
import {
  requestConsul,
  dataTestsMissing,
  environment,
  eventually,
  gvfxLab,
  LAB,
  namespace,
  setJobStopped,
} from "./support/lab-fixture";
import { requestApi } from "./support/order-attempts";
import { restoreOperator } from "./support/runbook-data-node";
import { step } from "./support/sequence";

const LEGACY_API = "http://127.0.0.1:18788";
const PROMETHEUS = "http://127.0.0.1:29090";
const TRAFFIC = `/v1/kv/${kvPaths(namespace).traffic}`;

describeUnless(dataTestsMissing(), "a trading halt", () => {
  const scenario = new HaltScenario();
  const awaitHealthy = () => eventually(300, async () => void (await scenario.gvfx("lab status")));
  let traffic: string;
  let beforeHalt: Date;

  afterAll(async () => {
    await scenario.attempts?.stop();
    await flattenBooks();
    // Turns the worker double's orders on again.
    await request("http://127.0.0.1:18080/lab/reset", { method: "POST" });
    await requestConsul(TRAFFIC, { method: "PUT", body: traffic });
  });

  step("setup: before any halt, an order sent to the app reaches the exchange", 6, async () => {
    traffic = (await requestConsul(`${TRAFFIC}?raw`)).text;
    await requestConsul(TRAFFIC, { method: "PUT", body: "nomad" });
    await scenario.start();
    await awaitStream();
    beforeHalt = new Date();
    await awaitStream();
  });

  step(
    "blocks orders at the gateways, sets the platform's and legacy's kill switches, shows in status and metrics, and lets a position be closed",
    3,
    async () => {
      expect(await scenario.halt("first")).toMatchObject({ exit: 0, verdict: "halted" });
      expect((await requestApi("/agent/config", "GET", undefined, LEGACY_API)).body.kill_switch).toBe(true);
      expect((await scenario.gvfx("status", [0, 1, 3])).output).toMatch(/^TRADING IS HALTED since .* UTC: first$/m);
      await eventually(60, async () =>
        expect((await request(`${PROMETHEUS}/api/v1/query?query=gvfx_guardian_trading_halted`)).text).toContain(
          '"reason":"first"',
        ),
      );
      await scenario.closePosition();
      await scenario.expectNoOrders();
      await expectEqualBooks();
    },
  );

  step(
    "keeps blocking orders after a save from a stale dashboard, the app's circuit breaker, a gateway restart and a deploy",
    10,
    async () => {
      await scenario.saveStaleDashboard();
      await scenario.tripCircuitBreaker();
      await scenario.restartGateways("first");
      await scenario.gvfx("deploy app cutover --yes");
      await scenario.gvfx(`secrets restart ${JOBS.api}`);
      await scenario.expectNoOrders();
    },
  );

  step("survives a restore to a time before the halt; the halt and the resume send one alert each", 15, async () => {
    await scenario.gvfx(`data restore --in-place --time ${beforeHalt.toISOString()} --confirm ${environment.name}`);
    expect((await scenario.trading("status")).killSwitches[0]).toMatchObject({ database: "platform", state: "off" });
    await scenario.gvfx("data restore --start");
    await flattenBooks();
    await scenario.resume();
    await scenario.expectTwoAlerts(beforeHalt);
    await awaitHealthy();
  });

  step(
    "with Postgres down, blocks orders at the gateways, and the guardian sets the kill switch later",
    8,
    async () => {
      scenario.attempts.bypassGateway = false;
      await setJobStopped(JOBS.postgres, true);
      await eventually(120, async () => expect((await requestApi("/agent/config")).body.id).toBe("local-fallback"));
      const { exit, gateways, killSwitches } = await scenario.halt("no-postgres");
      await setJobStopped(JOBS.postgres, false);
      expect([exit, gateways, killSwitches[0]]).toMatchObject([
        4,
        [{ state: "halted" }, { state: "halted" }],
        { state: "unknown" },
      ]);
      await scenario.awaitBothLayers("no-postgres");
      await flattenBooks();
      scenario.attempts.bypassGateway = true;
      await scenario.resume();
    },
  );

  step(
    "with Consul down, sets the app's kill switch, and the guardian blocks orders at the gateways once Consul is back",
    8,
    async () => {
      await gvfxLab("break", "stop", "consul");
      const { exit, consul, killSwitches } = await scenario.halt("no-consul");
      await gvfxLab("heal");
      expect([exit, consul, killSwitches[0]]).toMatchObject([4, { state: "unknown" }, { state: "on" }]);
      await scenario.awaitBothLayers("no-consul");
      await flattenBooks();
      await scenario.resume();
      await awaitHealthy();
    },
  );

  step("can be started and ended by following the stop-trading runbook with the operator's tokens", 3, async () => {
    const operator = await restoreOperator(LAB);
    const { halt, verification, resume } = operator.read("stop-trading");
    await operator.follow(halt);
    expect(await operator.follow(verification)).toContain("TRADING IS HALTED");
    await operator.follow(resume);
    await scenario.awaitOrder();
  });

  step("succeeds while a node is down, and stays in force through the failover and the node's return", 12, async () => {
    await gvfxLab("break", "kill", getBackupNode(environment).name);
    const report = await scenario.halt("node-down");
    await eventually(180, async () => void (await scenario.gvfx("lease status")));
    await gvfxLab("heal");
    expect(report).toMatchObject({ exit: 0, gateways: [{ state: "halted" }, { state: "down" }] });
    await scenario.awaitBothLayers("node-down");
    await flattenBooks();
    await awaitHealthy();
    await scenario.resume();
  });
});
