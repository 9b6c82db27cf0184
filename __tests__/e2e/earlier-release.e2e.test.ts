/**
 * Upgrades a release's lab to HEAD as CHANGELOG.md says, with that release's environment file, state, lock file,
 * data, open page and silence: `npm run test:earlier-release`. The API, the worker and the frontend are that release's doubles.
 */
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROLLOUT_STATE_DIR } from "../../constructs/cluster/paths";
import { containerName } from "../../lab/constructs/names";
import { FORMER_DEFAULT_VERSIONS } from "../../contracts/versions";
import { request } from "../../scripts/systems/http";
import { readLabEndpointsAndCredentials } from "../../lab/systems/credentials";
import { run } from "../../scripts/systems/run";
import { describeUnless } from "../systems/terraform/support/terraform";
import {
  expectRunning,
  listDeploysFrom,
  NODES,
  provideArchives,
  upgradeImageMissing,
  withBinary,
} from "./support/agent-versions";
import { insertRow, readRows } from "./support/convex-writer";
import { queryPostgres } from "./support/exchange-account";
import { environment, eventually, inMachine, labMissing } from "./support/lab-fixture";
import { awaitAlert, readAlerts, type ReceivedAlert } from "./support/received-alerts";
import { check, log, step } from "./support/sequence";
import { readVerifiedModels, storeModel, type StoredModel } from "./support/stored-models";

const RELEASE = process.env.GVFX_E2E_RELEASE ?? "267237fa";
const RELEASED_ENVIRONMENT_FILE = "environments/lab.ts";
const ENVIRONMENT_FILE = "lab/environments/lab.ts";
const LOCK_FILE = ".gvfx/lab/images.lock.json";
const SILENCED_PAGE = `node:${environment.witness.name}`;
const SECRET = "REPORT_KEY";
/** A job that shows whether it received its secret, without logging the value. */
const APP = {
  secrets: { [SECRET]: { required: true } },
  jobs: {
    report: {
      command: ["sh", "-c", `test "$${SECRET}" = stored-before && echo report has its secret`],
      memory: "256MiB",
      every: "1m",
      secrets: [SECRET],
    },
  },
};

const isAboutKillSwitch = ({ kind, pages }: ReceivedAlert) =>
  kind === "kill-switch" || Boolean(pages?.some(({ id }) => id === "outage:kill-switch"));
const setKillSwitch = (isOn: boolean) =>
  queryPostgres(environment.dataPlane.node, `UPDATE agent_configurations SET kill_switch = ${isOn}`);

/** Upgrades the lab's Consul servers one at a time, as the runbook tells the operator to. */
const upgradeConsulServers = (clone: string, version: string): Promise<void> =>
  withBinary("consul", version, async (binary) => {
    // The lab's states are in the clone.
    const backend = { kind: "local", folder: join(clone, ".gvfx/state/lab") } as const;
    const { address, caPem, token } = readLabEndpointsAndCredentials({ ...environment, backend }).consul;
    const readHealth = () =>
      request(`${address}/v1/operator/autopilot/health`, { ca: caPem, headers: { "x-consul-token": token } });
    for (const at of environment.consul.servers.keys()) {
      const name = `consul-${at + 1}`;
      await run("docker", ["stop", containerName(name)]);
      await run("docker", ["cp", binary, `${containerName(name)}:/bin/consul`]);
      await run("docker", ["start", containerName(name)]);
      await eventually(120, async () => {
        expect(JSON.parse((await readHealth()).text)).toMatchObject({
          FailureTolerance: 1,
          Servers: expect.arrayContaining([expect.objectContaining({ Name: name, Version: version, Voter: true })]),
        });
      });
    }
  });

describeUnless(labMissing() ?? upgradeImageMissing(FORMER_DEFAULT_VERSIONS), `the upgrade from ${RELEASE}`, () => {
  let clone: string;
  let lock: string;
  let model: StoredModel;
  let backup: string;
  let pagedAt: Date;
  let silences: object[];

  const inClone = (line: string, quiet = false) => {
    const [program, ...args] = line.split(" ");
    if (!quiet) log(`$ ${line}`);
    const onLine = quiet ? undefined : (text: string) => log(`  ${text}`);
    return run(program, args, { cwd: clone, env: { GVFX_ENV: "lab", CI: "true" }, onLine });
  };
  const gvfx = (command: string, quiet = false) => inClone(`node scripts/gvfx.mjs ${command}`, quiet);
  const readJson = async (command: string) => JSON.parse((await gvfx(`${command} --json`, true)).output);
  const pin = (versions: object): void =>
    appendFileSync(join(clone, ENVIRONMENT_FILE), `Object.assign(lab.versions, ${JSON.stringify(versions)});\n`);
  /** The jobs start Convex and the RL service by their real commands, which the earlier doubles lack. */
  const replaceStartedDoubles = async () => {
    await inClone("node lab/commands/images.mjs convex rl-service", true);
    const push = `const env = require("./environments/load").loadEnvironment("lab");
      new (require("./lab/commands/registry").LabRegistry)(env, env.lab).distribute(console.log)`;
    await run("npx", ["tsx", "--eval", push], { cwd: clone, env: { GVFX_ENV: "lab", CI: "true" } });
    lock = readFileSync(join(clone, LOCK_FILE), "utf8");
  };
  const awaitHealthy = () => eventually(420, async () => void (await gvfx("status", true)));
  const expectData = async () => {
    expect(await readRows("e2e_upgrade")).toEqual([expect.objectContaining({ written: "before" })]);
    expect(await readVerifiedModels()).toEqual([model]);
  };
  const readChanges = async () => (await readAlerts(pagedAt)).filter(isAboutKillSwitch).map(({ change }) => change);
  const openPage = async () => {
    pagedAt = new Date();
    await setKillSwitch(true);
    expect((await awaitAlert(pagedAt, 90, isAboutKillSwitch)).filter(isAboutKillSwitch)).toMatchObject([
      { severity: "critical" },
    ]);
  };
  const awaitRun = async () => {
    const since = Date.now();
    await eventually(240, async () => {
      const seconds = Math.ceil((Date.now() - since) / 1_000);
      expect((await gvfx(`logs gvfx-job-report --since ${seconds}s`, true)).output).toContain("report has its secret");
    });
  };

  beforeAll(() => void (clone = mkdtempSync(join(tmpdir(), "gvfx-upgrade-"))));
  afterAll(async () => {
    if (process.env.GVFX_E2E_KEEP) return log(`the lab's checkout is ${clone}`);
    if (existsSync(join(clone, ".gvfx/lab"))) await gvfx("lab down");
    rmSync(clone, { recursive: true, force: true });
  }, 300_000);

  step(
    "the earlier release deploys its lab, stores data, backs it up, sends a page and sets a silence",
    35,
    async () => {
      await run("git", ["clone", "--quiet", ".", clone]);
      await inClone(`git checkout --quiet ${RELEASE}`);
      await inClone("npm ci --no-audit --no-fund", true);
      await gvfx("lab up");
      appendFileSync(join(clone, RELEASED_ENVIRONMENT_FILE), `Object.assign(lab, ${JSON.stringify({ app: APP })});\n`);
      writeFileSync(join(clone, ".gvfx/lab/report-key"), "stored-before");
      await gvfx("deploy foundation --yes");
      await gvfx(`secrets put ${SECRET} --file .gvfx/lab/report-key`);
      await gvfx("deploy --yes");
      await awaitRun();
      await insertRow("e2e_upgrade", { written: "before" });
      model = await storeModel();
      await awaitHealthy();
      await eventually(300, async () => void (backup = (await readJson("data backups")).points[0].id));
      await openPage();
      await gvfx(`alerts silence ${SILENCED_PAGE} --for 24h`);
      ({ silences } = await readJson("alerts silence"));
      expect(silences).toMatchObject([{ id: SILENCED_PAGE }]);
    },
  );

  step("HEAD deploys every stack, and the data is still there", 30, async () => {
    // The file has moved, so its imports change.
    const settings = readFileSync(join(clone, RELEASED_ENVIRONMENT_FILE), "utf8")
      .replaceAll('from "../', 'from "../../')
      .replaceAll('from "./', 'from "../../environments/')
      .replace("../../environments/schema/lab", "./schema");
    await inClone("git checkout --quiet --force -");
    writeFileSync(join(clone, ENVIRONMENT_FILE), settings);
    await inClone("npm ci --no-audit --no-fund", true);
    // The release's file has checksums but no versions.
    await expect(gvfx("deploy --yes")).rejects.toThrow("has a checksum but no version");
    pin(await provideArchives(FORMER_DEFAULT_VERSIONS));
    await replaceStartedDoubles();
    await gvfx("deploy foundation data-plane app --yes");
    await expectRunning(FORMER_DEFAULT_VERSIONS);
    const ca = (await inClone("terraform -chdir=cdktf.out.lab/stacks/foundation output -raw nomad-ca", true)).output;
    for (const node of NODES) {
      const { output } = await inMachine(node, "cat", `${ROLLOUT_STATE_DIR}/owner`);
      expect([node, output.trim()]).toEqual([node, `tv-goldviewfx-platform\nenvironment=lab\n${ca.trim()}`]);
    }
    // The release's guardian still resolves and opens pages while the other three stacks are upgraded.
    await setKillSwitch(false);
    await eventually(90, async () => {
      expect((await readAlerts(pagedAt)).findLast(isAboutKillSwitch)).toMatchObject({ severity: "info" });
    });
    await openPage();
    await gvfx("deploy --yes");
    await eventually(120, expectData);
    await awaitRun();
  });

  step("after the upgrade, an alert that the earlier release opened is taken over and then resolved", 5, async () => {
    await eventually(90, async () => expect(await readChanges()).toEqual(["new"]));
    await setKillSwitch(false);
    await eventually(90, async () => expect(await readChanges()).toEqual(["new", "resolved"]));
  });

  check("after the upgrade, the earlier release's silence still holds, and can be ended", 3, async () => {
    expect((await readJson("alerts silence")).silences).toMatchObject(silences);
    expect(await readJson(`alerts silence ${SILENCED_PAGE} --end`)).toMatchObject({ until: null, isConfirmed: true });
  });

  check("after the upgrade, gvfx diff shows no changes, and the image lock file is unchanged", 5, async () => {
    await gvfx("diff");
    expect(readFileSync(join(clone, LOCK_FILE), "utf8")).toBe(lock);
  });

  step("status names the old Nomad and Consul, until they are upgraded in the runbook's steps", 25, async () => {
    const readUntrusted = async (): Promise<unknown> => {
      const options = { cwd: clone, env: { GVFX_ENV: "lab", CI: "true" }, accept: [0, 1, 3] };
      return JSON.parse((await run("node", ["scripts/gvfx.mjs", "status", "--json"], options)).output)
        .untrustedVersions;
    };
    expect(await readUntrusted()).toMatchObject([
      { program: "nomad", version: FORMER_DEFAULT_VERSIONS.nomad },
      { program: "consul", version: FORMER_DEFAULT_VERSIONS.consul },
    ]);
    for (const versions of listDeploysFrom(FORMER_DEFAULT_VERSIONS)) {
      await upgradeConsulServers(clone, versions.consul);
      pin(await provideArchives(versions));
      await gvfx("deploy foundation --yes");
      await expectRunning(versions);
    }
    await eventually(120, expectData);
    expect(await readUntrusted()).toBeUndefined();
  });

  // An earlier double of the app lacks functions that the real app has, and that the preload calls.
  step(
    "after the lab's simulated services are upgraded to HEAD too, the lab is healthy, keeps its data and passes the smoke test",
    20,
    async () => {
      await gvfx("lab up");
      await awaitHealthy();
      await expectData();
      await eventually(120, async () => void (await gvfx("smoke")));
    },
  );

  check("the earlier release's backup can be restored, and so can the newest recovery point", 15, async () => {
    expect(await readJson(`data restore --snapshot ${backup}`)).toMatchObject({ verdict: "proven", problems: [] });
    expect(await readJson("data restore --rehearse")).toMatchObject({ verdict: "proven", problems: [] });
  });
});
