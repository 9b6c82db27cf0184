/**
 * The migration on the real Convex backend with the app's functions, through the CLI: `npm run test:real-convex`.
 * The tests share only the lab, so on a kept lab `-t` can repeat one, or resume after a failure.
 */
import { setTimeout as pause } from "node:timers/promises";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import type { RestoreReport } from "../../scripts/data/restore/actions/report";
import { convexAddress } from "../../scripts/systems/convex/access";
import { connect } from "../../scripts/systems/connect";
import type { CutoverSide } from "../../scripts/systems/sides";
import { awaitStream, streamStatus } from "./support/backups";
import { expectRestartLosesNoWrite } from "./support/convex-restart";
import { callConvex, connectToConvex } from "./support/convex-writer";
import {
  awaitHealthy,
  expectHaltAndResume,
  followRollbackRunbook,
  gvfx,
  interruptCommands,
  listLegacyProcesses,
  readCutover,
  readKey,
  readSwitches,
  RECOVER_WITHIN_S,
  runCli,
} from "./support/lab-cli";
import { environment, eventually, inTask, namespace, onLegacy } from "./support/lab-fixture";
import { check, log, step } from "./support/sequence";
import { findModelUrl, readVerifiedModels, storeModel } from "./support/stored-models";

const SIDES = ["legacy", "nomad"] as const;
const MODEL_BYTES = 4 * 2 ** 20;
/** Allows for the base backup that follows a data move or a restore. */
const STREAM_WITHIN_S = 600;
/** Separates the restore's target time from the commits before and after it. */
const MARGIN_MS = 2_000;

const urlOf = (side: CutoverSide): string => convexAddress(connect(environment, {}), side);
const inConvex = async (script: string) => (await inTask(JOBS.convex, "convex", "sh", "-c", script)).output;

/** Waits until a worker starts an ingestion run in one side's Convex. */
async function awaitIngestion(side: CutoverSide): Promise<void> {
  const [since, url] = [Date.now(), urlOf(side)];
  await eventually(RECOVER_WITHIN_S, async () => {
    const args = { page_size: 1 };
    const { data } = await callConvex<{ data: { started_at: string }[] }>("query", "ingestion_runs:list", args, url);
    expect(Date.parse(data[0]?.started_at)).toBeGreaterThan(since);
  });
}

async function moveData(): Promise<void> {
  const model = await storeModel(urlOf("legacy"));
  const models = await readVerifiedModels(urlOf("legacy"));
  expect(models).toContainEqual(model);
  await gvfx("data move --replace-everything");
  expect(await readKey(`${kvPaths(namespace).evidence}/data-move`)).toBe("pass");
  expect(await readVerifiedModels()).toEqual(models);
  await awaitIngestion("nomad");
}

describe("real Convex", () => {
  afterAll(interruptCommands);

  step("deploy: the legacy worker writes to legacy's Convex", 45, async () => {
    await gvfx("lab up --owner legacy --timings");
    await awaitHealthy();
    await awaitIngestion("legacy");
  });

  step(
    "the legacy host and the platform both run the real Convex backend with the app's functions, not the test double",
    3,
    async () => {
      for (const side of SIDES) {
        const convex = connectToConvex(side);
        log(`  ${side}: version ${await convex.version()}`);
        expect(await convex.call("query", "e2e:ping", {})).toMatchObject({ ok: true });
        // Only the double has this function.
        await expect(convex.call("mutation", "storage:generateUploadUrl", {})).rejects.toMatchObject({
          reason: "no-function",
        });
      }
      // Prints only the matching arguments, because the command lines contain secrets. The brackets keep the pattern
      // from matching the search's own command line.
      const search =
        "cat /proc/[0-9]*/cmdline | grep -aoE 'convex-local-backen[d]|sqlite[3]|postgres-v[5]|s3-storag[e]'";
      const [onPlatform, onLegacyHost] = [await inConvex(search), (await onLegacy(search)).output];
      expect(onPlatform.split("\n")).toEqual(
        expect.arrayContaining(["convex-local-backend", "postgres-v5", "s3-storage"]),
      );
      expect(onLegacyHost.split("\n")).toEqual(expect.arrayContaining(["convex-local-backend", "sqlite3"]));
    },
  );

  step(
    "move: data move copies the legacy host's rows and files to the platform's Convex, and the legacy worker then writes there",
    20,
    moveData,
  );

  step(
    "undo: after data move undo, the legacy worker writes to its own Convex again, whose data is intact",
    15,
    async () => {
      const models = await readVerifiedModels(urlOf("legacy"));
      expect(models).not.toEqual([]);
      await gvfx("data move undo --give-up-new-writes");
      expect(await readKey(`${kvPaths(namespace).evidence}/data-move`)).not.toBe("pass");
      expect(await readVerifiedModels(urlOf("legacy"))).toEqual(models);
      await awaitIngestion("legacy");
      await expectHaltAndResume();
    },
  );

  step(
    "second move: a data move after an undo replaces the data that the first move left on the platform",
    20,
    moveData,
  );

  step("cutover: the platform gets the worker and the traffic", 20, async () => {
    // The move's downtime may still be a gap in the feeds: coverage waits until it has left the window.
    // Gaps that only Nomad's worker fills give status 1. The cutover's gates judge the data.
    await gvfx("data backfill --gold --fresh --wait 4m", { accept: [0, 1] });
    await gvfx("cutover run");
    expect((await readCutover()).state).toBe("done");
    expect(await readSwitches()).toEqual(["nomad", "nomad", "open"]);
    expect(await listLegacyProcesses()).toEqual([]);
    await awaitIngestion("nomad");
  });

  check("restart: restarting the Convex job under API load loses no acknowledged write", 10, () =>
    expectRestartLosesNoWrite(() => gvfx(`secrets restart ${JOBS.convex}`)),
  );

  check("kill: SIGKILL under API load loses no acknowledged write", 10, async () => {
    try {
      await expectRestartLosesNoWrite(() => gvfx(`lab break kill ${JOBS.convex}`));
    } finally {
      await gvfx("lab heal");
    }
  });

  check(
    "model file: Convex stores an uploaded model in the object store, and the API can download it from Convex's URL",
    3,
    async () => {
      const model = await storeModel(urlOf("nomad"), MODEL_BYTES);
      expect(await readVerifiedModels()).toContainEqual(model);
      const download = `const response = await fetch(${JSON.stringify(await findModelUrl(model))});
      console.log(new Bun.CryptoHasher("sha256").update(await response.arrayBuffer()).digest("hex"));`;
      expect((await inTask(JOBS.api, "api", "bun", "-e", download)).output.trim()).toBe(model.sha256);
      // Without S3, Convex would silently store it here.
      expect(await inConvex("find /convex/data/storage -type f")).toBe("");
    },
  );

  check("restore: rows and files from before the target time exist, and later ones do not", 30, async () => {
    await awaitHealthy();
    await awaitStream({ seconds: STREAM_WITHIN_S });
    const { stream } = await streamStatus();
    const earlier = await storeModel();
    const models = await readVerifiedModels();
    await pause(MARGIN_MS);
    const target = new Date().toISOString();
    await pause(MARGIN_MS);
    const later = await storeModel();
    expect((await readVerifiedModels()).slice(-2)).toEqual([earlier, later]);
    await awaitStream();

    const confirm = `--confirm ${environment.name}`;
    const { output } = await runCli(`data restore --in-place --time ${target} ${confirm} --json`, { accept: [0, 1] });
    const report = JSON.parse(output) as RestoreReport;
    log(`  restore ${report.recoverySeconds} s: ${report.steps.map((it) => `${it.step} ${it.seconds}`).join(", ")}`);
    expect(report).toMatchObject({ verdict: "proven", problems: [], layout: "backend" });
    expect(report.references).toBeGreaterThanOrEqual(models.length);
    await gvfx("data restore --start");
    await gvfx("trading resume --accept-unmatched-positions");
    expect(await readVerifiedModels()).toEqual(models);
    expect(await findModelUrl(later)).toBeNull();

    await gvfx(`data restore --discard-old ${confirm}`);
    await awaitIngestion("nomad");
    await awaitStream({ seconds: STREAM_WITHIN_S, other: stream });
  });

  check(
    "rotation: after Convex's secrets are rotated, data and files stay readable, and the old admin key is refused",
    15,
    async () => {
      await awaitHealthy();
      await storeModel();
      const models = await readVerifiedModels();
      const withOldKey = connectToConvex("nomad");
      const tables = await withOldKey.tables();
      await gvfx("secrets rotate INSTANCE_SECRET CONVEX_DB_PASSWORD AWS_SECRET_ACCESS_KEY");
      await awaitHealthy();
      await expect(withOldKey.tables()).rejects.toMatchObject({ reason: "key-refused" });
      expect(await connectToConvex("nomad").tables()).toEqual(expect.arrayContaining(tables));
      const added = await storeModel();
      expect(await readVerifiedModels()).toEqual([...models, added]);
      await awaitIngestion("nomad");
    },
  );

  check(
    "rollback: the runbook returns the worker and traffic to the legacy host, which keeps using the platform's Convex data",
    10,
    async () => {
      await awaitHealthy();
      await storeModel();
      const models = await readVerifiedModels();
      await followRollbackRunbook();
      expect((await readCutover()).state).toBe("back");
      expect(await readSwitches()).toEqual(["legacy", "legacy", "closed"]);
      expect(await listLegacyProcesses()).toEqual(["api", "frontend", "worker"]);
      expect(await readVerifiedModels()).toEqual(models);
      await awaitIngestion("nomad");
    },
  );
});
