/**
 * `npm run test:changes`: an archiving data move and the cutover from a double of a Mac, and the guide to changing the
 * app. Each procedure is suspended while a newer command runs. The app and Convex are doubles.
 * The commands run in a clone of HEAD, because the tests edit the lab's environment file.
 */
import { spawnSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { APP_IMAGE_ROLES } from "../../contracts/images";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import { readEnvironmentImageLock } from "../../environments/files";
import { lab } from "../../lab/environments/lab";
import { getDataMovesFolder } from "../../migration/data-move/journal";
import { connect } from "../../scripts/systems/connect";
import { run } from "../../scripts/systems/run";
import { DECLARATIONS, evaluate } from "../jobs/support/guide-example";
import { AppRepository } from "../release/support/app-repository";
import { describeUnless } from "../systems/terraform/support/terraform";
import { connectToConvex, insertRow, readRows } from "./support/convex-writer";
import { changeAccount } from "./support/exchange-account";
import {
  awaitHealthy,
  expectHaltAndResume,
  gvfx,
  interruptCommands,
  readCutover,
  readKey,
  runCli,
} from "./support/lab-cli";
import { editLabEnvironment, workInClone } from "./support/lab-clone";
import {
  allocations,
  requestApp,
  CONVEX,
  environment,
  eventually,
  inMachine,
  inTask,
  labMissing,
  namespace,
  nomadJson,
  onLegacy,
  running,
} from "./support/lab-fixture";
import { expectOvertaken, sleepThrough } from "./support/suspended-command";
import { expectAlert } from "./support/received-alerts";
import { Operator } from "./support/runbook";
import { restoreOperator } from "./support/runbook-data-node";
import { GUIDE_PARTS } from "./support/runbook-parts";
import { commandsIn, GVFX } from "./support/runbook-text";
import { check, log, step } from "./support/sequence";

const JOB = "gvfx-job-summary";
const SECRET = "WEBHOOK_SIGNING_KEY";

const GUIDE = GUIDE_PARTS.app(environment);

/** @returns the value of GVFX_ENV */
function useEnvironment(fields: object): string {
  editLabEnvironment({ rollout: { ...lab.rollout, watch: "30s" }, ...fields });
  return lab.name;
}

function useGuideExample(age = "30"): string {
  const { app } = evaluate(DECLARATIONS);
  // The app's double has no trading summary, and these tests need a run that lasts.
  Object.assign(app.jobs.summary, {
    command: ["bun", "run", "scripts/bingx-full-backfill.ts"],
    timeout: "24h",
    tuning: { BINGX_FULL_BACKFILL_ENABLED: "true" },
  });
  const tuning = { ...lab.tuning, api: { ...lab.tuning.api, SIGNAL_MAX_AGE_MIN: age } };
  const acceptedDifferences = [...(lab.legacy.acceptedDifferences ?? []), "SIGNAL_MAX_AGE_MIN"];
  return useEnvironment({ app, tuning, legacy: { ...lab.legacy, acceptedDifferences } });
}

const restartGuardian = () => gvfx(`secrets restart ${JOBS.guardian}`);
const listRuns = async () =>
  (await allocations()).filter(({ JobID, ClientStatus }) => JobID.startsWith(`${JOB}/`) && ClientStatus === "running");
const inRun = async (...command: string[]) =>
  (await inTask(encodeURIComponent((await listRuns())[0].JobID), "run", ...command)).output.trim();
const signalScript = (signal: string) =>
  inRun(
    "sh",
    "-c",
    `for p in /proc/[0-9]*; do [ "$(cut -d '' -f 3 $p/cmdline)" != scripts/bingx-full-backfill.ts ] || exec sh -c "kill -${signal} \${p#/proc/}"; done; exit 1`,
  );

async function startRun(): Promise<void> {
  const operator = await restoreOperator(useGuideExample());
  await operator.follow(GUIDE.forceRun);
  await eventually(90, async () => void (await signalScript("0")));
  expect(await operator.follow(GUIDE.readLogs)).toContain("double of the full backfill: XAUTUSDT");
}

describeUnless(labMissing(), "changes", () => {
  workInClone();
  afterAll(interruptCommands);

  step("setup: the lab starts healthy, with the worker running on the legacy host", 20, async () => {
    rmSync(getDataMovesFolder(environment.name), { recursive: true, force: true });
    await gvfx("lab up --owner legacy");
    await awaitHealthy();
  });

  step("setup: the legacy host gets macOS's shell and awk, if they are installed on the test machine", 1, async () => {
    for (const program of ["bash-3.2", "original-awk"]) {
      const path = spawnSync("which", [program], { encoding: "utf8" }).stdout.trim();
      if (path) await run("docker", ["cp", "-L", path, `gvfx-lab-legacy:/usr/local/bin/${program}`]);
    }
    await inMachine("legacy", "/usr/local/lib/legacy/become-macos.sh", environment.legacy.host.ssh.user);
    await inMachine("legacy", "pkill", "-HUP", "-o", "-x", "sshd");
    log((await inMachine("legacy", "/opt/macos/bin/sh", "-c", "echo sh is bash $BASH_VERSION")).output);
  });

  // The lab sets no archiveMarketData, so the move decides to archive the row that the next step inserts.
  const useArchive = () => useEnvironment({});

  step("data move: prompts about open positions before it halts trading", 5, async () => {
    const [selector, { address }] = [useArchive(), connectToConvex("legacy").access];
    await insertRow(
      "bingx_tickers",
      { pair: "XAUTUSDT", captured_at: new Date().toISOString(), last_price: 2_600.5 },
      address,
    );
    const position =
      "(id, instrument, side, quantity, status, mode) VALUES ('t', 'XAUTUSDT', 'long', 2, 'filled', 'live')";
    await onLegacy(". backend/.env", `psql "$TIMESCALE_URL" -c "INSERT INTO trades ${position}"`);
    await changeAccount({ positions: [{ symbol: "XAUT-USDT", side: "long", size: 2 }] });
    expect(await new Operator(selector).run(`${GVFX} data move`, { accept: [1] })).toMatch(
      /XAUTUSDT long 2[^]*declined/,
    );
  });

  step(
    "undoing a data move that archived the market data points the legacy app back at its own, unchanged data",
    15,
    async () => {
      useArchive();
      const readLegacy = async () => [
        (await onLegacy("grep -E '^(CONVEX|TIMESCALE)_URL=' backend/.env")).output,
        await readRows("bingx_tickers", connectToConvex("legacy").access.address),
      ];
      const before = await readLegacy();
      expect(await gvfx("data move --resume --accept-open-positions")).toContain("XAUTUSDT long 2");
      expect(await readLegacy()).not.toEqual(before);
      await gvfx("data move undo --give-up-new-writes");
      expect(await readLegacy()).toEqual(before);
      expect(await readKey(`${kvPaths(namespace).evidence}/data-move`)).not.toBe("pass");
      expect(await requestApp("SHOW max_wal_size")).toEqual(["1GB"]);
      await expectHaltAndResume();
    },
  );

  step(
    "a data move that is suspended while a newer command runs stops after its import when it wakes, and --resume completes it",
    15,
    async () => {
      await expectOvertaken(
        { selector: useArchive(), command: "data move --accept-open-positions", at: /Validate the platform's Convex/ },
        restartGuardian,
      );
      expect(await gvfx("data move --resume --accept-open-positions")).not.toMatch(/Warning: (Postgres|the import)/);
    },
  );

  check(
    "both nodes keep a copy of the data move's market data archive, and loading a table from it works once and fails the second time",
    15,
    async () => {
      const operator = new Operator(useArchive());
      expect([await readRows("bingx_tickers"), await requestApp("SHOW max_wal_size; SHOW wal_compression")]).toEqual([
        [],
        ["1GB", "lz4"],
      ]);
      const { archive } = JSON.parse(await readKey(`${kvPaths(namespace).evidence}/data-move.record`));
      expect(archive.copies).toHaveLength(2);
      const values = { ARCHIVE: ".gvfx/lab/archive.zip", bingx_candles: "bingx_tickers" };
      await run("docker", ["cp", `gvfx-lab-${archive.copies[1]}`, values.ARCHIVE]);
      const access = GUIDE.openConvex.replace("http://CONVEX_ADDRESS", CONVEX);
      const load = `export CI=1; ${access}${GUIDE_PARTS["data-move"](environment).load}`;
      expect(await operator.run(load, { values })).toContain("coverage_pct");
      await operator.run(load, { values, accept: [1] });
      for (const path of ["table.zip", "bingx_tickers"]) rmSync(path, { recursive: true, force: true });
      const rows = await readRows("bingx_tickers", connectToConvex("legacy").access.address);
      expect(rows).not.toEqual([]);
      expect(await readRows("bingx_tickers")).toEqual(rows);
    },
  );

  step(
    "the commands in the guide to changing the app add a setting, a secret and a job, and open psql",
    15,
    async () => {
      const operator = new Operator(useGuideExample());
      await operator.follow(GUIDE.grant);
      await operator.run(`printf first | ${commandsIn(GUIDE.putSecret)[0]} --file -`);
      await operator.follow(GUIDE.deploy);
      expect(await operator.follow(GUIDE.printSetting)).toMatch(/^30$/m);
      expect(await operator.run(`${GUIDE.psql} -P pager=off -c '\\dt'`)).toContain("bingx_candles");
    },
  );

  step(
    "a cutover that is suspended while watching for rollback triggers stops if a newer command ran meanwhile, and a rerun completes it",
    20,
    async () => {
      const selector = useGuideExample();
      // Gaps that only Nomad's worker fills give status 1. The cutover's gates judge the data.
      await runCli("data backfill --gold --fresh --wait 4m", { accept: [0, 1] });
      await expectOvertaken({ selector, command: "cutover run", at: /^\d+\/\d+ no rollback trigger/ }, restartGuardian);
      await gvfx("cutover run");
      expect((await readCutover()).state).toBe("done");
    },
  );

  check(
    "a job declared in the environment file runs with its secret and setting, and sends an alert when it is killed",
    5,
    async () => {
      await startRun();
      expect(await inRun("printenv", SECRET, "SIGNAL_MAX_AGE_MIN")).toBe("first\n30");
      const since = new Date();
      await signalScript("KILL");
      await expectAlert(since, 120, {
        kind: "failed-run",
        severity: "warning",
        job: JOB,
        summary: expect.stringContaining("was killed"),
      });
    },
  );

  check(
    "a suspended secret rotation does not overwrite a newer one, whose value reaches the API and the next run of a periodic job",
    10,
    async () => {
      const command = `secrets rotate ${SECRET} --file -`;
      const listReplicas = async () => (await running(JOBS.api)).map(({ ID }) => ID).sort();
      let replicas: unknown;
      await expectOvertaken(
        { selector: useGuideExample(), command, input: "older", at: /replica 1 of 2 restarted/ },
        async () => {
          await eventually(120, async () => void (await gvfx(command, { input: "newer" })));
          replicas = await listReplicas();
        },
      );
      expect(await listReplicas()).toEqual(replicas);
      expect((await inTask(JOBS.api, "api", "printenv", SECRET)).output.trim()).toBe("newer");
      await startRun();
      expect(await inRun("printenv", SECRET)).toBe("newer");
    },
  );

  check(
    "an in-place restore blocks a concurrent deploy, and keeps a user-declared job stopped until gvfx data restore --start",
    15,
    async () => {
      const isStopped = async () => (await nomadJson<{ Stop: boolean }>(`/v1/job/${JOB}?namespace=${namespace}`)).Stop;
      if ((await listRuns()).length === 0) await startRun();
      const restore = {
        selector: useGuideExample(),
        command: "data restore --in-place --confirm lab",
        at: /stop the app and the data plane \.\.\./,
      };
      const { status } = await sleepThrough(restore, async () => {
        expect(await gvfx("deploy app --alone --yes", { accept: [1] })).toContain("a restore in place");
      });
      expect([status, await isStopped(), await listRuns()]).toEqual([0, true, []]);
      await gvfx("data restore --start");
      expect(await isStopped()).toBe(false);
      await gvfx("trading resume --accept-unmatched-positions");
      await awaitHealthy();
    },
  );

  check("deploy: suspended during its apply, it holds the state lock, and a newer deploy is refused", 10, async () => {
    const command = "deploy app --alone --yes";
    await sleepThrough({ selector: useGuideExample("31"), command, at: /app apply: running for/ }, async () => {
      useGuideExample();
      expect(await gvfx(command, { accept: [1, 2] })).toMatch(/state lock[^]*Fix: let that run finish/);
    });
    await gvfx(command);
    expect((await inTask(JOBS.api, "api", "printenv", "SIGNAL_MAX_AGE_MIN")).output.trim()).toBe("30");
  });

  check(
    "a release that is suspended while watching the error rate stops if a newer release ran meanwhile, and the newer one stays deployed",
    20,
    async () => {
      const app = new AppRepository();
      await run("cp", ["-R", "lab/convex-app/.", app.folder]);
      const commits = ["older", "newer"].map((name) =>
        app.commit(name, { [`convex/${name}.ts`]: "export const added = 1;" }),
      );
      const tag = commits.map((commit) => commit.slice(0, 7)).join("-");
      for (const role of APP_IMAGE_ROLES) {
        const { host } = environment.images.registry;
        const image = environment.images[role].replace(host, connect(environment, {}).translateAddress(host));
        const pinned = `${image}@${readEnvironmentImageLock(environment)[role].digest}`;
        await run("sh", [
          "-ec",
          `docker pull ${pinned}; docker tag ${pinned} "$0"; docker push "$0"; docker rmi "$0"`,
          `${image}:${tag}`,
        ]);
      }
      // runCli splits at spaces, and the repository's folder has one.
      const source = ".gvfx/lab/e2e-app";
      await run("sh", ["-ec", `rm -rf ${source}; mv "$0" ${source}`, app.folder]);
      const [older, newer] = commits.map((commit) => `release ${commit} --yes --source ${source} --image-tag ${tag}`);
      await expectOvertaken({ selector: useGuideExample(), command: older, at: /Watch the error rate/ }, () =>
        gvfx(newer, { accept: [0, 3] }),
      );
      const { releases } = JSON.parse((await runCli("release list --json")).output);
      expect(releases.at(-1)).toMatchObject({ commit: commits[1], outcome: "deployed" });
      expect(readFileSync(environment.images.lockFile!, "utf8")).toContain(commits[1]);
    },
  );
});
