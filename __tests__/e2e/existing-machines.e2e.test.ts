/**
 * The acceptance run, from three machines that run Consul and Nomad through docs/migrate.md and the eight
 * scenarios of docs/guides/acceptance.md: `npm run test:existing`, with the app's real images if GVFX_APP_SOURCE is set.
 * Every gvfx command is typed on the lab's laptop, in a fresh clone, with the environment file that `init` wrote.
 */
import { setTimeout as pause } from "node:timers/promises";
import { WATCHDOG_UNIT } from "../../constructs/cluster/adopt/switch";
import { ADOPTION_STATE_DIR } from "../../constructs/cluster/paths";
import { EXTRA_CLIENT_MACHINE, EXIT_NODE_TAG, DOWNLOAD_SERVER_MACHINE } from "../../lab/constructs/members";
import { containerName } from "../../lab/constructs/names";
import { NON_PLATFORM_SERVICE_PORT } from "../../lab/constructs/tailnet";
import { DAY_MS } from "../../contracts/candle-interval";
import { IMAGE_ROLES } from "../../contracts/images";
import { FEED_DEFINITIONS } from "../../contracts/markets";
import { PORT_GUARD_SERVICE } from "../../contracts/port-guard";
import { quoteShellWord } from "../../contracts/shell";
import { labExistingMachines as input } from "../../lab/environments/lab-existing";
import { LAB_S3 } from "../../lab/environments/lab-s3";
import type { RestoreReport } from "../../scripts/data/restore/actions/report";
import type { NeighbourResult } from "../../scripts/drill/access/neighbour";
import { findOverlaps } from "../../lab/drills/analysis-intervals";
import { readAppCheckoutSettings } from "../../lab/commands/app-source";
import { PREEXISTING_CONSUL_KV_PATH, SAMPLE_NOMAD_JOB_OUTPUT_FOLDER } from "../../lab/commands/existing-cluster";
import { readLabEndpointsAndCredentials } from "../../lab/systems/credentials";
import type { CutoverSide } from "../../scripts/systems/sides";
import { hostKeyFingerprint } from "../../scripts/systems/ssh";
import { fillInBucket, findStep, FIRST_DEPLOY_FILES, readChecklist } from "../build/docs/support/checklist-page";
import { readReadmeCommands } from "../build/docs/support/readme-commands";
import { describeUnless } from "../systems/terraform/support/terraform";
import {
  awaitHealthy,
  browseSections,
  drainOnBusyMachine,
  expectAllFeeds,
  GVFX,
  loseNode,
  loseNodeDuringTraining,
  RECOVER_WITHIN_S,
  restoreDatabaseAndFiles,
} from "./support/acceptance-scenarios";
import { configureExchange } from "./support/app-work";
import { follow, run } from "./support/checklist";
import { addExchangeKey } from "./support/exchange-account";
import { environment, eventually, gvfxLab, inMachine, lab, labMissing } from "./support/lab-fixture";
import { APP_CHECKOUT, onLaptop, prepareLaptop, type } from "./support/laptop";
import { expectLegacyWorkerRefused, expectNoWorkerGuard } from "./support/legacy-guard";
import { removeS3, S3_KEYS, startS3 } from "./support/off-site";
import { expectAlert } from "./support/received-alerts";
import { expectSecondEnvironmentsRefused } from "./support/second-environment";
import { check, log, secondsSince, step } from "./support/sequence";
import { sideOf, WorkerWatch } from "./support/worker-watch";

const NODES = ["server-1", "server-2", "witness"];
/** In /run, because the switch removes the drop-ins in /etc. */
const PLANTED = "/run/systemd/system/nomad.service.d";

let watch: Promise<WorkerWatch> | undefined;
const workers = (): Promise<WorkerWatch> => (watch ??= WorkerWatch.start());
const expectOneWorker = async (side: CutoverSide) => (await workers()).expectOneWorker(side);
const shell = async (machine: string, script: string) => (await inMachine(machine, "sh", "-ec", script)).output.trim();
const readCutoverState = async () =>
  JSON.parse((await onLaptop(`${GVFX} cutover status --json`, { accept: [0, 1] })).output).state;

/**
 * The answers to init's questions, and the settings of the doubles: small, and quick enough for a test. `rollout` keeps
 * its default, because the lab's shorter deadline leaves no time for the first deploy's image pulls.
 */
function initFlags(): string {
  const { images, resources, tuning, coverage, alerts, dataMove, cutover, dataPlane, legacy, egress } = input;
  const { app: _app, timescale: _timescale, ...moveSettings } = dataMove;
  // The real worker polls these feeds on a one-minute tick, and skips the tick after each poll. Its period is three
  // minutes once a poll takes two ticks, so it gets an operator's limits, and a window that exceeds them.
  const polled = { trades: FEED_DEFINITIONS.trades.silence, open_interest: FEED_DEFINITIONS.open_interest.silence };
  const settings = {
    ...Object.fromEntries(IMAGE_ROLES.map((role) => [`images.${role}`, images[role]])),
    "images.expectedSize": images.expectedSize,
    "dataPlane.expectedSize": dataPlane.expectedSize,
    "dataPlane.backup.maxSlotWal": dataPlane.backup.maxSlotWal,
    ...Object.fromEntries(input.nodes.map(({ reserved }, n) => [`nodes[${n}].reserved.disk`, reserved.disk])),
    "dataPlane.postgres": dataPlane.postgres,
    "nomad.maxSyncLatency": input.nomad.maxSyncLatency,
    "declined.nomadRpcTls": input.declined!.nomadRpcTls,
    "legacy.commands": legacy.commands,
    "legacy.acceptedDifferences": legacy.acceptedDifferences,
    "tailnet.exitNodeTag": EXIT_NODE_TAG,
    egress,
    resources,
    tuning,
    coverage: { ...coverage, live: "6m", maxSilence: { ...coverage.maxSilence, ...polled } },
    "alerts.deadManInterval": alerts.deadManInterval,
    ...Object.fromEntries(Object.entries(moveSettings).map(([name, value]) => [`dataMove.${name}`, value])),
    // The baseline comes from legacy's double, which does none of the real app's work.
    cutover: { ...cutover, ...(readAppCheckoutSettings(process.env) && { perfAtMostRatio: 20 }) },
  };
  return [
    "--nodes server-1,server-2 --witness witness --ssh-user root --legacy trader@legacy --adopt-nomad",
    `--host-keys ${Object.values(readLabEndpointsAndCredentials(environment).hostKeys).map(hostKeyFingerprint).join(",")}`,
    `--registry ${images.registry.host} --releases http://${lab.existing!.releases}`,
    ...Object.entries(settings).map(([path, value]) => `--set ${quoteShellWord(`${path}=${JSON.stringify(value)}`)}`),
  ].join(" ");
}

async function readDoctorsFindings(): Promise<{ id: string; verdict: string; fix?: string }[]> {
  const { checks } = JSON.parse((await onLaptop(`${GVFX} doctor --json`, { accept: [0, 1, 3] })).output);
  return checks.filter(({ verdict }: { verdict: string }) => verdict !== "pass");
}

/** Runs on each node the script that doctor prints for it. @returns the number of nodes */
async function applyDoctorsFixes(suffix: string): Promise<number> {
  const failed = (await readDoctorsFindings()).filter(({ id, verdict }) => id.endsWith(suffix) && verdict === "fail");
  for (const { id, fix } of failed) {
    const script = fix!.slice(fix!.indexOf("\n") + 1);
    log(`${id}: ${fix}`);
    await shell(
      NODES.find((node) => id.startsWith(node)) ?? NODES[0],
      `export CONSUL_HTTP_TOKEN=${readLabEndpointsAndCredentials(environment).consul.token}\n${script}`,
    );
  }
  return failed.length;
}

/**
 * Reads the state that must not change: the processes of the operator's jobs, and Consul's processes, files and data.
 */
async function readTheirs(): Promise<string[]> {
  const token = `CONSUL_HTTP_TOKEN=${readLabEndpointsAndCredentials(environment).consul.token}`;
  const consul =
    "systemctl show --property MainPID consul; find /etc/consul.d /usr/bin/consul -type f -exec cksum {} + | sort";
  return Promise.all([
    shell("server-2", `pgrep -of ${quoteShellWord("^/bin/sh -c while .*/reports/log")}`),
    shell(EXTRA_CLIENT_MACHINE, "pgrep -fx '/bin/sleep infinity'"),
    shell("witness", `${token} consul kv get ${PREEXISTING_CONSUL_KV_PATH}`),
    ...NODES.map((node) => shell(node, consul)),
  ]);
}

/** Runs a shell command before the platform's agent starts, and not before the former one. */
async function plantAtSwitch(node: string, command: string): Promise<void> {
  const script = `[ -e /etc/nomad.d/agent.json ] || exit 0\n${command}`;
  const dropIn = `[Service]\nExecStartPre=/bin/sh ${PLANTED}/fault`;
  await shell(
    node,
    `mkdir -p ${PLANTED}; cd ${PLANTED}; echo ${quoteShellWord(script)} >fault; echo ${quoteShellWord(dropIn)} >fault.conf; systemctl daemon-reload`,
  );
}

/** When a node's switch began, and when its rollback had written to the former cluster's leader, in seconds. */
async function readSwitchTimes(node: string): Promise<number[]> {
  const script = `cd ${ADOPTION_STATE_DIR}; grep -q 'rolled back;' rollback.log; stat -c %Y watchdog rollback.log`;
  return (await shell(node, script)).split("\n").map(Number);
}

const queryFormerCluster = (command: string) =>
  shell("server-2", `NOMAD_ADDR=http://${environment.nodes[1].tailnetAddress}:4646 nomad ${command}`);

describeUnless(labMissing(), "existing machines", () => {
  let theirs: string[];
  let began: number;

  afterAll(async () => {
    (await watch)?.stop();
    if (!process.env.GVFX_E2E_KEEP) await removeS3();
  });

  step("the machines run the operator's Consul, Nomad, jobs and firewall", 40, async () => {
    await gvfxLab("up");
    await prepareLaptop();
    // The bucket shares the address of a machine that stands for the internet.
    await startS3("--network", `container:${containerName(DOWNLOAD_SERVER_MACHINE)}`);
    await expectOneWorker("legacy");
    // Without a limit, the real worker would backfill years of candles.
    await configureExchange({ latencyMs: 300, exclusiveEndTime: true, candlesFrom: Date.now() - 2 * DAY_MS });
    for (const node of NODES)
      expect(await shell(node, "ufw allow 22/tcp; ufw --force enable; ufw status verbose")).toMatch(
        /Default: deny \(incoming\)/,
      );
    for (const { name } of environment.nodes)
      expect(await shell(name, "docker info")).toMatch(/Server Version: 29[^]*io.containerd.snapshotter/);
  });

  step("init writes the environment file", 3, async () => {
    began = Date.now();
    const bucket = `http://${lab.existing!.releases}:${LAB_S3.port}/${LAB_S3.bucket}/production`;
    await follow("init", {
      fillIn: (line) => `${fillInBucket(line, bucket)} ${initFlags()}`,
    });
  });

  step("the registry has none of the app's images, until they are built and pushed", 15, async () => {
    const listRepositories = async () => (await onLaptop(`curl -fsS ${input.images.registry.host}/v2/_catalog`)).output;
    expect(await listRepositories()).not.toContain("tv-goldviewfx");
    await follow("images build");
    expect((await listRepositories()).match(/tv-goldviewfx/g)).toHaveLength(3);
  });

  step("doctor finds no fault once its printed fixes are applied to Consul and the firewall", 10, async () => {
    await run(findStep("doctor"), { accept: [1] });
    expect(await applyDoctorsFixes(".consul-settings")).toBe(3);
    expect(await applyDoctorsFixes(".consul-tokens")).toBe(3);
    expect(await applyDoctorsFixes(".autopilot")).toBe(1);
    expect(await applyDoctorsFixes(".firewall")).toBe(2);
    // Only foundation selects an exit node, so the public address cannot be checked yet.
    await follow("doctor", { accept: [3] });
    const open = (await readDoctorsFindings()).filter(({ verdict }) => ["fail", "inconclusive"].includes(verdict));
    expect(open.map(({ id }) => id)).toEqual(["server-1.public-address", "server-2.public-address"]);
  });

  step(
    "a failed adoption of the existing Nomad cluster is rolled back, even on a node whose SSH session is lost",
    10,
    async () => {
      theirs = await readTheirs();
      await addExchangeKey({ apiKey: "lab-key", secretKey: "lab-secret" });
      // The file also holds the answers to the deploy's prompts.
      const { destination: ALERT_URL, deadManUrl: DEAD_MAN_URL } = input.alerts;
      const values = {
        BINGX_API_KEY: "lab-key",
        BINGX_SECRET_KEY: "lab-secret",
        ALERT_TOKEN: "lab-token",
        ALERT_URL,
        DEAD_MAN_URL,
        ...S3_KEYS,
      };
      const secrets = Object.entries(values)
        .map(([key, value]) => `${key}=${value}\n`)
        .join("");
      await onLaptop(`cat >${APP_CHECKOUT}/backend/.env`, { input: secrets });
      await plantAtSwitch("server-2", "exit 1");
      await plantAtSwitch("server-1", 'for pid in $(pgrep -f "[.]gvfx-rollout/apply-"); do kill -KILL $pid; done');

      const attemptBegan = Date.now();
      const output = await run(findStep("deploy"), { accept: [1] });
      expect(output).toMatch(/server\.server_join\.start_join = .* is removed[^]*the switch failed/);
      await eventually(90, async () => {
        for (const node of NODES) await shell(node, `test ! -e /etc/systemd/system/${WATCHDOG_UNIT}`);
      });
      const times = await Promise.all(NODES.map(readSwitchTimes));
      const downSeconds =
        Math.max(...times.map(([, restored]) => restored)) - Math.min(...times.map(([armed]) => armed));
      log(`  the former cluster served ${downSeconds} s after the switch began`);
      expect(downSeconds).toBeLessThanOrEqual(90);
      await eventually(60, async () => {
        await queryFormerCluster("operator autopilot health");
        expect(await queryFormerCluster("node status -t '{{range .}}{{.Status}} {{end}}'")).toBe("ready ready ready");
      });
      expect(
        await queryFormerCluster("job allocs -t '{{range .}}{{.DesiredStatus}} {{.ClientStatus}}{{end}}' reports"),
      ).toBe("run running");
      expect(await readTheirs()).toEqual(theirs);
      for (const node of NODES) await shell(node, `rm -rf ${PLANTED}; systemctl daemon-reload`);
      began += Date.now() - attemptBegan;
    },
  );

  step("deploy reaches a healthy platform", 30, async () => {
    const output = await follow("deploy");
    log(`  init, doctor and deploy took ${secondsSince(began)} s`);
    expect(output).toMatch(/reports[^]*client-1|client-1[^]*reports/);
    await awaitHealthy();
    await onLaptop(`${GVFX} doctor`);
    const commit = (await onLaptop(`git -C ${APP_CHECKOUT} rev-parse --short=7 HEAD`)).output.trim();
    expect(await type(`${GVFX} status`)).toMatch(
      new RegExp(`commit +${commit}[^]*Next: step ${findStep("kit create").number} `),
    );
    const written = await onLaptop("git ls-files --modified --others --exclude-standard | sort");
    expect(written.output.trim().split("\n")).toEqual(FIRST_DEPLOY_FILES);
    await expectOneWorker("legacy");
  });

  check("the operator's jobs, Consul and tailnet rule are untouched", 3, async () => {
    expect(await readTheirs()).toEqual(theirs);
    expect(await shell("server-2", `find ${SAMPLE_NOMAD_JOB_OUTPUT_FOLDER}/log -newermt '-10 seconds'`)).not.toBe("");
    await shell(
      "server-1",
      `systemd-run --collect timeout 60 python3 -m http.server --directory /var/empty ${NON_PLATFORM_SERVICE_PORT}`,
    );
    const url = `http://${environment.nodes[0].tailnetAddress}:${NON_PLATFORM_SERVICE_PORT}`;
    await eventually(30, async () => void (await shell("guest", `curl --silent --max-time 3 ${url}`)));
  });

  check("a LAN neighbour reaches no port after ufw is reloaded and the guard's rules are deleted", 3, async () => {
    for (const node of NODES) await shell(node, `ufw reload; nft delete table inet ${PORT_GUARD_SERVICE}`);
    await eventually(30, async () => {
      for (const node of NODES) await shell(node, `${PORT_GUARD_SERVICE} check`);
    });
    // The exit status also depends on the tailnet's policy, which has the operator's own rules here.
    const { output } = await onLaptop(`${GVFX} drill access --json`, { accept: [0, 1] });
    const { neighbours }: { neighbours: NeighbourResult[] } = JSON.parse(output);
    expect(neighbours).toMatchObject(NODES.map((node) => ({ node, verdict: "pass" })));
    expect(neighbours[0].closed).toContain(`${environment.nodes[0].tailnetAddress}:${environment.ports.frontend}`);
  });

  check("cdktf diff app is empty, and a second deploy changes nothing", 6, async () => {
    const [, prepareShell, diff] = readReadmeCommands("## With cdktf alone", "docs/guides/deploy.md");
    expect(await type(`${prepareShell}; ${diff} --skip-provider-lock`)).toContain("No changes.");
    expect(await type(`${prepareShell}; nomad job status`)).toContain("gvfx-api");
    const leftovers = "TF_WORKSPACE=other TF_CLI_ARGS_plan=-destroy TF_DATA_DIR=/tmp/other";
    expect(await type(`${prepareShell}; ${leftovers} ${GVFX} deploy --yes`)).not.toContain("Apply complete");
    expect(await type(`${prepareShell}; ${leftovers} ${GVFX} diff`)).toContain("app: no change");
  });

  check("a second environment's deploy leaves the nodes untouched", 10, async () => {
    await expectSecondEnvironmentsRefused(NODES);
    await awaitHealthy();
  });

  check(
    "no app secret is in the Terraform state, and the reader role's Nomad token cannot read secrets",
    2,
    async () => {
      await onLaptop("grep -rq management-token .gvfx/state");
      await onLaptop("! grep -rqF -e lab-secret -e lab-token .gvfx cdktf.out");
      const read = async (role: string) =>
        (
          await onLaptop(
            `curl --silent --output /dev/null --write-out '%{http_code}' --cacert "$(find . -name production.ca.pem)" ` +
              `--header "X-Nomad-Token: $(terraform -chdir=cdktf.out/stacks/foundation output -raw ${role}-token)" ` +
              `'https://${environment.nodes[0].tailnetAddress}:4646/v1/var/secrets/app/trading?namespace=gvfx'`,
          )
        ).output;
      expect([await read("operator"), await read("reader")]).toEqual(["200", "403"]);
    },
  );

  check(
    "without Vault, a restore rehearsal replays the continuous backup to within 10 s of the rehearsal's start",
    8,
    async () => {
      await eventually(RECOVER_WITHIN_S, async () =>
        expect((await onLaptop(`${GVFX} status`)).output).toMatch(/^ +lag +(\d+\.\d s|1 min( \d+ s)?)$/m),
      );
      const report = JSON.parse((await onLaptop(`${GVFX} data restore --rehearse --json`)).output) as RestoreReport;
      expect(report).toMatchObject({ verdict: "proven", problems: [], replay: { stream: expect.any(String) } });
      expect(Date.parse(report.startedAt) - Date.parse(report.recoveryPoint!)).toBeLessThan(10_000);
    },
  );

  step("a recovery kit is created, a test alert arrives, and legacy's latency is recorded", 5, async () => {
    const refusal = await type(`${GVFX} data move --app-source ${APP_CHECKOUT} --dry-run`, { accept: [1] });
    expect(refusal).toMatch(/recovery kit[^]*kit create/);
    await follow("kit create");
    const since = new Date();
    await follow("alerts test");
    await expectAlert(since, 30, { kind: "test", severity: "critical" });
    await follow("perf --side legacy --record");
  });

  step("the off-site backup has a recovery point", 15, async () => {
    // The page allows ten minutes.
    await eventually(600, async () => void (await follow("data backups")));
  });

  step(
    "gvfx data move succeeds from a legacy host that reports itself as macOS, and leaves one worker running there",
    20,
    async () => {
      const ssh = `ssh -o StrictHostKeyChecking=accept-new trader@${environment.legacy.host.tailnetAddress}`;
      expect((await onLaptop(`${ssh} uname`)).output).toContain("Darwin");
      await follow("data move");
      await expectOneWorker("legacy");
      await follow("data backfill", { accept: [0, 1] });
    },
  );

  step("the cutover refuses with the kit from before the move, and then plans its changes on legacy", 5, async () => {
    expect(await run(findStep("cutover run"), { accept: [1] })).toMatch(/recovery kit[^]*kit create/);
    await expectOneWorker("legacy");
    await expectNoWorkerGuard();
    await follow("secrets check");
    const token = "NOMAD_TOKEN=$(terraform -chdir=cdktf.out/stacks/cutover output -raw operator-nomad-token)";
    expect(await type(`${token} ${GVFX} cutover plan`)).toMatch(/\.gvfx-worker-guard[^]*bingx_funding/);
  });

  const cutover = (title: string, action: () => Promise<string>, state: string, side: CutoverSide): void =>
    step(`${title} leaves one worker, on ${side}`, 25, async () => {
      await expectOneWorker(side === "nomad" ? "legacy" : "nomad");
      expect(await action()).not.toContain("Warning: on this machine");
      expect(await readCutoverState()).toBe(state);
      await expectOneWorker(side);
      if (side === "legacy") await expectNoWorkerGuard();
    });

  cutover("the cutover", () => follow("cutover run"), "done", "nomad");

  check("after the cutover, legacy's start script starts no worker", 3, async () => {
    await (await workers()).expectRefused(expectLegacyWorkerRefused);
    await expectOneWorker("nomad");
  });

  check(
    "after the cutover, the smoke test and the checks of the worker lease, market pages, data coverage and latency pass",
    25,
    async () => void (await follow("smoke")),
  );

  check(
    "the node drain and data-plane restart drills pass under load, and the platform is healthy afterwards",
    20,
    async () => {
      await follow("drill failover");
      await awaitHealthy();
    },
  );

  check("the node drain drill also passes while another process saturates one core", 25, drainOnBusyMachine);

  check("all seven market data feeds are complete for each of the six crypto pairs", 12, expectAllFeeds);

  describeUnless(readAppCheckoutSettings(process.env) ? undefined : "GVFX_APP_SOURCE is not set", "browser", () => {
    check("sections: the Gold and Crypto routes and pair selectors work in Chromium", 5, browseSections);
  });

  check(
    "the RL inference and training drill passes when the node with the Consul and Nomad leaders is killed",
    20,
    loseNodeDuringTraining,
  );

  for (const node of [...NODES].reverse())
    step(`ingestion recovers with one worker after ${node} is killed while it leads Consul and Nomad`, 15, async () =>
      loseNode(node, await workers()),
    );

  check("restore: Postgres and Convex's files return to a chosen moment", 20, restoreDatabaseAndFiles);

  check("all market data feeds are complete again after the node failures and the restore", 12, expectAllFeeds);

  cutover("the cutover's undo", () => type(`${GVFX} ${findStep("cutover run").undo}`), "back", "legacy");

  step(
    "a cutover that is blocked by a recent failure succeeds after the wait that its error message specifies",
    35,
    async () => {
      const step = findStep("cutover run");
      const output = await run(step, { accept: [0, 1] });
      const minutes = /wait (\d+)m for the failure/.exec(output)?.[1];
      if (minutes) await pause(Number(minutes) * 60_000).then(() => run(step));
      expect(await readCutoverState()).toBe("done");
      await expectOneWorker("nomad");
    },
  );

  check(
    "the migration checklist's last step retires the legacy host, and the platform is then healthy",
    10,
    async () => {
      const step = readChecklist().at(-1)!;
      const [, field, parent, file] = /add `(.+?)` to `(.+?)` in `(.+?)`/.exec(step.text)!;
      await onLaptop(`sed -i 's/^  ${parent}: {/& ${field},/' ${file}`);
      expect(await follow(step)).toMatch(/Healthy\.\s*$/);
    },
  );

  check("two workers never ran at the same time during the whole migration", 1, async () => {
    const processes = (await workers()).list();
    log(`  ${processes.length} worker processes: ${processes.map(({ machine }) => machine).join(", ")}`);
    expect(findOverlaps(processes)).toEqual([]);
    const handovers = processes.map(sideOf).filter((side, index, all) => side !== all[index - 1]);
    expect(handovers).toEqual(["legacy", "nomad", "legacy", "nomad"]);
  });
});
