/** The scenarios of docs/guides/acceptance.md that need a migrated platform. Each command is typed on the laptop. */
import { spawn } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import type { Route } from "playwright-core";
import { FRONTEND_PROXY_PREFIX } from "../../../contracts/http";
import { FEED_NAMES, MARKET_SECTIONS } from "../../../contracts/markets";
import { JOBS } from "../../../contracts/services";
import { launchChromium } from "../../../lab/screenshot/chromium";
import type { CoverageReport } from "../../../scripts/data/backfill/report";
import type { AcceptanceResult } from "../../../scripts/health/acceptance/result";
import { queryPostgres } from "./exchange-account";
import { environment, eventually, gvfxLab } from "./lab-fixture";
import { onLaptop, type } from "./laptop";
import { expectAlert } from "./received-alerts";
import { log } from "./sequence";
import { findModelUrl, readVerifiedModels, storeModel } from "./stored-models";
import type { WorkerWatch } from "./worker-watch";

export const GVFX = "npm run -s gvfx --";
export const RECOVER_WITHIN_S = 300;
const CONFIRM = "--confirm production";

export const awaitHealthy = () => eventually(RECOVER_WITHIN_S, async () => void (await onLaptop(`${GVFX} status`)));

/** Asserts that each of the seven feeds has the required rows for each of the six crypto pairs. */
export async function expectAllFeeds(): Promise<void> {
  const { output } = await onLaptop(`${GVFX} data coverage --wait 10m --json`, { accept: [0, 1] });
  const { cells }: CoverageReport = JSON.parse(output);
  const expected = environment.markets.crypto.flatMap((pair) => FEED_NAMES.map((feed) => `${pair} ${feed} pass`));
  expect(expected).toHaveLength(42);
  expect(cells.map(({ pair, feed, verdict, reasons }) => [pair, feed, verdict, ...reasons].join(" "))).toEqual(
    expected,
  );
}

async function nomad(command: string): Promise<string> {
  const token = "terraform -chdir=cdktf.out/stacks/foundation output -raw management-token";
  return (await onLaptop(`eval "$(${GVFX} open --env)"; NOMAD_TOKEN=$(${token}) nomad ${command}`)).output.trim();
}

/** Waits until the guardian has spread the replicas that a drain left on one node, as a drill requires. */
async function awaitSpreadReplicas(): Promise<void> {
  const template = `'{{range .}}{{if eq .DesiredStatus "run"}}{{.NodeName}}:{{.ClientStatus}} {{end}}{{end}}'`;
  await eventually(RECOVER_WITHIN_S, async () => {
    for (const job of [JOBS.api, JOBS.frontend, JOBS.rlService])
      expect((await nomad(`job allocs -t ${template} ${job}`)).split(" ").sort()).toEqual(
        environment.nodes.map(({ name }) => `${name}:running`),
      );
  });
  await awaitHealthy();
}

/** Runs the failover drill while a busy loop on this machine takes one core from the lab. */
export async function drainOnBusyMachine(): Promise<void> {
  await awaitSpreadReplicas();
  const busyLoop = spawn(process.execPath, ["--eval", "for (;;);"], { stdio: "ignore", timeout: 20 * 60_000 });
  try {
    await type(`${GVFX} drill failover ${CONFIRM}`);
    expect([busyLoop.exitCode, busyLoop.signalCode]).toEqual([null, null]);
  } finally {
    busyLoop.kill();
  }
  await awaitSpreadReplicas();
}

/** Makes a node's servers the leaders of Consul and Nomad, which is the worst case for its loss. */
async function makeLeader(node: string): Promise<void> {
  const consul = async (command: string) => (await onLaptop(`eval "$(${GVFX} open --env)"; consul ${command}`)).output;
  const readPeer = async (cli: typeof nomad): Promise<string> =>
    (await cli("operator raft list-peers")).split("\n").find((line) => line.startsWith(node))!;
  for (const [cli, transfer] of [
    [consul, "transfer-leader -id"],
    [nomad, "transfer-leadership -peer-id"],
  ] as const)
    await eventually(60, async () => {
      const peer = await readPeer(cli);
      if (!/ leader /.test(peer)) await cli(`operator raft ${transfer} ${peer.split(/ +/)[1]}`);
      expect(await readPeer(cli)).toMatch(/ leader /);
    });
  await awaitHealthy();
}

/** Makes Nomad place the worker on the app node without data, whose loss the worker can survive. */
async function moveWorkerOffDataNode(workers: WorkerWatch): Promise<void> {
  const { node } = environment.dataPlane;
  if ((await workers.expectOneWorker("nomad")).machine !== node) return;
  const id = await nomad(`node status -t '{{range .}}{{if eq .Name "${node}"}}{{.ID}}{{end}}{{end}}'`);
  await nomad(`node eligibility -disable ${id}`);
  try {
    await nomad(`job restart -yes -reschedule ${JOBS.worker}`);
    await eventually(120, () => expect(workers.list().at(-1)?.machine).not.toBe(node));
  } finally {
    await nomad(`node eligibility -enable ${id}`);
  }
  await awaitHealthy();
}

/** Kills a node with its Consul and Nomad servers, and asserts the page, the worker's failover and the recovery. */
export async function loseNode(node: string, workers: WorkerWatch): Promise<void> {
  const isSpareNode = node !== environment.dataPlane.node && node !== environment.witness.name;
  if (isSpareNode) await moveWorkerOffDataNode(workers);
  await makeLeader(node);
  const before = await workers.expectOneWorker("nomad");
  if (isSpareNode) expect(before.machine).toBe(node);
  const since = new Date();
  await gvfxLab("break", "kill", node);
  try {
    // The next leaders are elected, and the survivors know of the loss.
    await eventually(RECOVER_WITHIN_S, async () => {
      const { output } = await onLaptop(`${GVFX} status`, { accept: [1] });
      expect(output).toMatch(new RegExp(`Consul +leader 100.*${node} unhealthy[^]*${node} not alive`));
      expect(output).toMatch(/gvfx-worker +service +1 +1 +1 /);
    });
    await expectAlert(since, 120, { severity: "critical", summary: expect.stringContaining(node) });
    // A worker does not start without its stores.
    if (node !== environment.dataPlane.node) {
      expect((await workers.expectOneWorker("nomad")).machine).not.toBe(node);
      await eventually(120, async () => {
        const { checks }: AcceptanceResult = JSON.parse(
          (await onLaptop(`${GVFX} smoke --json`, { accept: [0, 1, 2, 3] })).output,
        );
        expect(checks.find(({ id }) => id === "alive")).toMatchObject({ outcome: { verdict: "pass" } });
        // A poll also writes order books, but only the stream keeps those of all pairs fresh.
        expect(checks.find(({ id }) => id === "fresh")!.outcome.detail).not.toContain("orderbook");
      });
    }
  } finally {
    await gvfxLab("heal");
  }
  await awaitHealthy();
  await workers.expectOneWorker("nomad");
  const after = workers.list().filter(({ from }) => from >= before.from);
  const pauses = after.slice(1).map(({ from }, index) => `${((from - after[index].to) / 1_000).toFixed(1)} s`);
  log(`  the worker was on ${before.machine}; pauses without a worker: ${pauses.join(", ") || "none"}`);
}

/** Runs the inference drill, and cuts and restores the node's power when the drill asks for that. */
export async function loseNodeDuringTraining(): Promise<void> {
  const spare = environment.nodes.find(({ name }) => name !== environment.dataPlane.node)!.name;
  await makeLeader(spare);
  let switched: Promise<unknown> = Promise.resolve();
  const onLine = (line: string): void => {
    const node = /Cut the power of (\S+) now/.exec(line)?.[1];
    if (node) switched = gvfxLab("break", "kill", node);
    if (/Power \S+ on again/.test(line)) switched = switched.then(() => gvfxLab("heal"));
  };
  try {
    expect(await type(`${GVFX} drill inference ${CONFIRM}`, { onLine })).toContain(`Cut the power of ${spare} now`);
  } finally {
    await switched.finally(() => gvfxLab("heal"));
  }
  await awaitHealthy();
}

/** Restores to a moment between two writes, each of a row in Postgres and a file in Convex. */
export async function restoreDatabaseAndFiles(): Promise<void> {
  const query = (sql: string) => queryPostgres(environment.dataPlane.node, sql);
  await query("DROP TABLE IF EXISTS e2e_marks; CREATE TABLE e2e_marks AS SELECT 'before' AS mark");
  const kept = await storeModel();
  await pause(1_000);
  const recoveryPoint = new Date().toISOString();
  await pause(1_000);
  await query("UPDATE e2e_marks SET mark = 'after'");
  const lost = await storeModel();
  const writtenAt = Date.now();
  await eventually(RECOVER_WITHIN_S, async () => {
    const { continuousBackup } = JSON.parse((await onLaptop(`${GVFX} status --json`, { accept: [0, 1, 3] })).output);
    expect(Date.parse(continuousBackup.value.range.until)).toBeGreaterThan(writtenAt);
  });

  await type(`${GVFX} data restore --in-place --time ${recoveryPoint} ${CONFIRM}`);
  await type(`${GVFX} data restore --start`);
  expect(await query("SELECT mark FROM e2e_marks")).toBe("before");
  expect((await readVerifiedModels()).at(-1)).toEqual(kept);
  expect(await findModelUrl(lost)).toBeNull();
  expect(await type(`${GVFX} trading resume`)).toContain("Positions are flat in the app and at the exchange");
  await awaitHealthy();
}

/** A double of the frontend's route that asks BingX itself. The API's candles have the same form, and a lower limit. */
function redirectToStoredCandles(route: Route): Promise<void> {
  const url = new URL(route.request().url());
  url.pathname = `${FRONTEND_PROXY_PREFIX}/bingx/market-data/candles`;
  url.searchParams.set("limit", String(Math.min(5_000, Number(url.searchParams.get("limit")))));
  return route.continue({ url: url.href });
}

/** Opens each section in Chromium, and selects each of its pairs, which must then show its own candles. */
export async function browseSections(): Promise<void> {
  // The frontend's name leads to a published port of the lab. No other name resolves.
  const browser = await launchChromium(["--host-resolver-rules=MAP *:3000 127.0.0.1:23000,MAP * ~NOTFOUND"]);
  try {
    for (const section of MARKET_SECTIONS) {
      const pairs = environment.markets[section];
      const page = await browser.newPage();
      page.setDefaultTimeout(60_000);
      await page.route(/\/api\/bingx\/candles/, redirectToStoredCandles);
      const errors: Error[] = [];
      page.on("pageerror", (error) => errors.push(error));
      const response = await page.goto(`http://${JOBS.frontend}.service.consul:3000/${section}`);
      expect(response?.status()).toBe(200);
      const panel = page.locator(".chart-panel").first();
      const selector = panel.locator("label", { hasText: "Pair" }).locator("select");
      await selector.waitFor();
      expect(await selector.locator("option").allTextContents()).toEqual(pairs);
      const counts = panel.getByText(/^[1-9]\d* candles/);
      await counts.waitFor();
      // The first pair is selected already, so it comes last.
      for (const pair of pairs.toReversed()) {
        const loaded = page.waitForResponse(async (it) => {
          if (!/\/candles\?/.test(it.url()) || new URL(it.url()).searchParams.get("pair") !== pair) return false;
          return it.ok() && (await it.text()).includes("open_time");
        });
        await selector.selectOption(pair);
        await loaded;
        await counts.waitFor();
        expect([await selector.inputValue(), await panel.locator(".chart-error").count()]).toEqual([pair, 0]);
      }
      expect(errors).toEqual([]);
      await page.close();
    }
  } finally {
    await browser.close();
  }
}
