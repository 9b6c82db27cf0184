/** Pages, silences and undelivered alerts on real Nomad and Prometheus. The app and the destination are doubles. */
import { setTimeout as pause } from "node:timers/promises";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import { getBackupNode } from "../../environments/schema";
import type { PlatformStatus } from "../../scripts/health/status/platform-status";
import { request } from "../../scripts/systems/http";
import { run } from "../../scripts/systems/run";
import { describeUnless } from "../systems/terraform/support/terraform";
import { changeAccount } from "./support/exchange-account";
import { awaitHealthy, gvfx, runCli } from "./support/lab-cli";
import {
  requestApp,
  requestConsul,
  dataTestsMissing,
  environment,
  eventually,
  namespace,
  running,
} from "./support/lab-fixture";
import { awaitAlert, readAlerts, setDestinationStatus, type ReceivedAlert } from "./support/received-alerts";
import { Operator } from "./support/runbook";
import { commandsIn } from "./support/runbook-text";
import { check, log, secondsSince, step } from "./support/sequence";

const PROMETHEUS = "http://127.0.0.1:29090";
const BOOKS = "positions:books";
const ORDERS = "measured:OrdersFailed";
const LONG = { symbol: "XAUT-USDT", side: "long", size: 0.01 } as const;

const readStatus = async (): Promise<PlatformStatus> =>
  JSON.parse((await runCli("status --json", { accept: [0, 1, 3] })).output);

async function expectChange(since: Date, seconds: number, change: string, id: string): Promise<ReceivedAlert> {
  const matches = (alert: ReceivedAlert) => alert.change === change && Boolean(alert.pages?.some((it) => it.id === id));
  const alerts = (await awaitAlert(since, seconds, matches)).filter(matches);
  expect(alerts).toHaveLength(1);
  log(`  ${change} ${id} after ${alerts[0].afterSeconds} s: ${alerts[0].summary}`);
  return alerts[0];
}

describeUnless(dataTestsMissing(), "paging", () => {
  step("setup: traffic is routed to Nomad, and the platform is healthy", 6, async () => {
    await requestConsul(`/v1/kv/${kvPaths(namespace).traffic}`, { method: "PUT", body: "nomad" });
    await awaitHealthy();
  });

  check(
    "a second mismatch between the app's and the exchange's positions in one symbol pages, although the alert for the first is silenced",
    8,
    async () => {
      const began = new Date();
      await changeAccount({ positions: [LONG] });
      await expectChange(began, 150, "new", BOOKS);
      await gvfx(`alerts silence ${BOOKS} --for 1h`);
      expect(await gvfx("alerts silence")).toContain(BOOKS);
      expect(await gvfx("status", { accept: [1] })).toMatch(/positions:books +critical +silenced until/);
      await eventually(45, async () => {
        const { text } = await request(`${PROMETHEUS}/api/v1/query?query=gvfx_guardian_page`);
        expect(text).toMatch(/"id":"positions:books".*"silenced_until"/);
      });
      const since = new Date();
      await changeAccount({ positions: [LONG, { ...LONG, side: "short", size: 50 }] });
      expect((await expectChange(since, 150, "worse", BOOKS)).summary).toContain("XAUT-USDT short is 50");
      await gvfx(`alerts silence ${BOOKS} --end`);
      await changeAccount({ positions: [] });
      await expectChange(since, 240, "resolved", BOOKS);
      expect((await readStatus()).silences).toEqual([]);
    },
  );

  check(
    "an alert queued while the alert destination is down is still delivered after the guardian's node is killed",
    12,
    async () => {
      const since = new Date();
      const [{ NodeName: node }] = await running(JOBS.guardian);
      const awaitUndelivered = (isOpen: boolean) =>
        eventually(150, async () => {
          const { pages, undeliveredAlerts } = await readStatus();
          expect(["value" in pages && pages.value.some(({ id }) => id === ORDERS), undeliveredAlerts?.count]).toEqual([
            isOpen,
            1,
          ]);
        });
      await setDestinationStatus(503);
      try {
        await requestApp("INSERT INTO trade_executions (id, status) VALUES ('paging', 'failed')");
        await awaitUndelivered(true);
        // The fault ends, so the next guardian can know of it only from the stored alerts.
        await requestApp("DELETE FROM trade_executions WHERE id = 'paging'");
        await awaitUndelivered(false);
        await gvfx(`lab break kill ${node}`);
        await setDestinationStatus(202);
        const ended = await expectChange(since, 600, "resolved", ORDERS);
        expect(ended).toMatchObject({ kind: "summary", severity: "warning" });
        expect(ended.summary).toContain("Failed orders");
        await expectChange(since, 600, "new", "outage");
      } finally {
        await setDestinationStatus(202);
        await gvfx("lab heal");
      }
      await awaitHealthy();
    },
  );

  for (const node of [getBackupNode(environment).name, environment.dataPlane.node])
    check(`patch day: the reboot of ${node} sends no critical page, and loses no data`, 12, async () => {
      const operator = new Operator(environment.name);
      const {
        check: checks,
        halt,
        silence,
        reboot,
        wait,
        endSilence,
        resume,
        verify,
      } = await operator.open("patch-day");
      await operator.awaitChecks(checks, 300);
      await requestApp("DROP TABLE IF EXISTS kept; CREATE TABLE kept AS SELECT generate_series(1, 1000) AS n");
      const since = new Date();
      // The lab's nodes cannot upgrade packages, so that step is left out.
      await operator.follow(halt);
      await operator.follow(silence, { values: { NAME: node } });
      await operator.follow(reboot, { on: node, accept: [0, 255] });
      // A container exits instead of rebooting. It stays down for longer than an outage needs to page.
      await run("docker", ["wait", `gvfx-lab-${node}`]);
      await pause(45_000);
      const bootedAt = Date.now();
      await run("docker", ["start", `gvfx-lab-${node}`]);
      await operator.awaitChecks(commandsIn(wait), 300);
      log(`  status is healthy ${secondsSince(bootedAt)} s after the boot began`);
      await operator.follow(endSilence, { values: { NAME: node } });
      await operator.follow(resume);
      await operator.awaitChecks(verify, 120);
      expect(await requestApp("SELECT count(*) FROM kept")).toEqual(["1000"]);
      const alerts = await readAlerts(since);
      for (const { severity, summary } of alerts) log(`  ${severity} ${summary}`);
      expect(alerts.filter(({ severity }) => severity === "critical")).toEqual([]);
    });
});
