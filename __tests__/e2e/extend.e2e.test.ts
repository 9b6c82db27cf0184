/**
 * `npm run test:extend`: the guide to extending the platform, followed in a clone of HEAD. The app and Convex are
 * doubles, and so are the programs of the guide's backend service and HCL job.
 */
import { APP_IMAGE_ROLES } from "../../contracts/images";
import { JOBS } from "../../contracts/services";
import { readEnvironmentImageLock } from "../../environments/files";
import { lab } from "../../lab/environments/lab";
import { connect } from "../../scripts/systems/connect";
import { run } from "../../scripts/systems/run";
import { combineFields, HCL_JOB, writeCombinedMain } from "../jobs/support/extension-guide";
import { AppRepository } from "../release/support/app-repository";
import { describeUnless } from "../systems/terraform/support/terraform";
import { awaitHealthy, gvfx, interruptCommands, runCli } from "./support/lab-cli";
import { editLabEnvironment, workInClone } from "./support/lab-clone";
import {
  allocations,
  environment,
  eventually,
  inMachine,
  inTask,
  labMissing,
  namespace,
  nomadJson,
  requestNomad,
  running,
  setJobStopped,
} from "./support/lab-fixture";
import { expectAlert } from "./support/received-alerts";
import { Operator } from "./support/runbook";
import { GUIDE_PARTS } from "./support/runbook-parts";
import { commandsIn } from "./support/runbook-text";
import { check, step } from "./support/sequence";

const GUIDE = GUIDE_PARTS.extend(environment);
const [REDIS, SIGNALS] = ["gvfx-svc-redis", "gvfx-svc-signals"];
const REGISTRY = environment.images.registry.host;

/** Returns an image's name as this machine reaches the lab's registry. */
const fromHere = (image: string) => image.replace(REGISTRY, connect(environment, {}).translateAddress(REGISTRY));
const pinnedImage = (role: (typeof APP_IMAGE_ROLES)[number]) =>
  `${environment.images[role]}@${readEnvironmentImageLock(environment)[role].digest}`;

/** Writes the guide's fields, with the lab's registry, a program that the backend's double has, and a real device. */
function useGuide(edit: (fields: ReturnType<typeof combineFields>) => unknown = () => undefined): void {
  const fields = JSON.parse(JSON.stringify(combineFields()).replace('"/dev/dri"', '"/dev/zero"'));
  const { redis, signals } = fields.services;
  redis.image = `${REGISTRY}/${redis.image}`;
  signals.command = ["bun", "-e", "Bun.serve({ port: +process.env.SIGNAL_PORT, fetch: () => new Response('ok') })"];
  edit(fields);
  editLabEnvironment({ rollout: { ...lab.rollout, watch: "30s" }, ...fields });
}

const askRedis = async (command: string) =>
  (await inTask(REDIS, "redis", "sh", "-c", `REDISCLI_AUTH=$REDIS_PASSWORD redis-cli ${command}`)).output.trim();
const listReplicas = async (job: string) => (await running(job)).map(({ ID }) => ID).sort();
const readItems = async (path: string) =>
  (await nomadJson<{ Items: object }>(`/v1/var/${path}?namespace=${namespace}`)).Items;

async function expectAdditionsOfMain(): Promise<void> {
  expect(await readItems("own/flags")).toEqual({ darkMode: "on" });
  expect(await readItems("own/reports")).toEqual({ day: "monday" });
  expect(await listReplicas("whoami")).toHaveLength(1);
}

/** Whether a TCP connection from one of the lab's machines to the data node succeeds. */
async function reaches(machine: string, port: number): Promise<boolean> {
  const url = `http://${environment.nodes[0].tailnetAddress}:${port}`;
  const { output } = await inMachine(machine, "sh", "-c", `curl -so /dev/null -m 4 -w %{time_connect} ${url}; true`);
  expect(output).toMatch(/^\d+\.\d+$/);
  return Number(output) > 0;
}

async function runNow(job: string): Promise<void> {
  const listRuns = async () => (await allocations()).filter(({ JobID }) => JobID.startsWith(`${job}/`));
  await eventually(300, async () =>
    expect((await listRuns()).filter(({ ClientStatus }) => /pending|running/.test(ClientStatus))).toEqual([]),
  );
  const earlier = (await listRuns()).map(({ ID }) => ID);
  const forced = await requestNomad(`/v1/job/${job}/periodic/force?namespace=${namespace}`, { method: "POST" });
  expect(forced.status).toBe(200);
  let outcome: string | undefined;
  await eventually(300, async () => {
    outcome = (await listRuns()).find(({ ID }) => !earlier.includes(ID))?.ClientStatus;
    expect(outcome).toMatch(/complete|failed/);
  });
  expect(outcome).toBe("complete");
}

describeUnless(labMissing(), "the guide to extending the platform", () => {
  workInClone();
  afterAll(interruptCommands);

  step("setup: the lab starts healthy, and its registry has Redis", 20, async () => {
    await gvfx("lab up");
    await awaitHealthy();
    const script = 'docker image inspect "$0" >/dev/null || docker pull "$0"; docker tag "$0" "$1"; docker push "$1"';
    const { image } = combineFields().services.redis;
    await run("sh", ["-ec", `${script}; docker rmi "$1"`, image, fromHere(`${REGISTRY}/${image}`)]);
  });

  step("the guide's commands deploy every example", 25, async () => {
    useGuide();
    const job = HCL_JOB.replace("traefik/whoami@sha256:DIGEST", pinnedImage("rlService"));
    writeCombinedMain(".", job.replace("to = 80", "to = 9101"));
    const operator = new Operator(lab.name);
    await operator.follow(GUIDE.pin);
    await operator.follow(GUIDE.grant);
    await operator.run(`printf 'a "quoted" $word' | ${commandsIn(GUIDE.putSecret)[0]} --file -`);
    await operator.follow(GUIDE.deploy);
    expect(await operator.follow(GUIDE.readLog)).toContain("Ready to accept connections");
    expect(await askRedis("set price 2600")).toBe("OK");
    expect(await listReplicas(SIGNALS)).toHaveLength(2);
    await expectAdditionsOfMain();
    await eventually(180, async () => expect((await runCli("status")).output).toMatch(/redis[^]*signals/));
  });

  check("the patched containers have the shared memory and the device", 1, async () => {
    expect((await inTask(JOBS.frontend, "frontend", "df", "-B1", "/dev/shm")).output).toContain("268435456");
    expect((await inTask(JOBS.rlService, "rl-service", "stat", "-c", "%F", "/dev/dri")).output).toContain("character");
  });

  check("each service is reachable only as declared", 3, async () => {
    const seen: Record<string, boolean[]> = {};
    for (const machine of ["server-2", "operator", "device", "guest", "witness", "legacy"])
      seen[machine] = [await reaches(machine, 6379), await reaches(machine, 8090)];
    expect(seen).toEqual({
      "server-2": [true, true],
      operator: [true, false],
      device: [false, false],
      guest: [false, false],
      witness: [false, false],
      legacy: [false, false],
    });
    const ping = `redis-cli -h ${REDIS}.service.consul ping`;
    expect((await inTask(REDIS, "redis", "sh", "-c", ping)).output).toContain("NOAUTH");
    const { neighbours } = JSON.parse((await runCli("drill access --json")).output);
    expect(neighbours[0].closed).toContain(`${environment.nodes[0].tailnetAddress}:6379`);
  });

  step(
    "cdktf diff and gvfx diff agree before and after a redeploy, across which Redis keeps its data",
    10,
    async () => {
      const readPlans = async () => {
        const script = 'eval "$(npm run -s gvfx -- open --env)"; npx --no-install cdktf diff app --skip-provider-lock';
        return [await new Operator(lab.name).run(script), await gvfx("diff app", { accept: [0, 2] })];
      };
      const before = await listReplicas(REDIS);
      useGuide(({ services }) => (services.redis.memory = "200MiB"));
      expect(await readPlans()).toEqual([
        expect.stringMatching(/nomad_job\.gvfx-svc-redis[^]*0 to add, 1 to change, 0 to destroy/),
        expect.stringContaining(`app: 1 changed\n~ job ${REDIS}`),
      ]);
      await gvfx("deploy --yes");
      expect(await readPlans()).toEqual([expect.stringContaining("No changes"), expect.stringContaining("no change")]);
      expect(await listReplicas(REDIS)).not.toEqual(before);
      expect(await askRedis("get price")).toBe("2600");
      await expectAdditionsOfMain();
    },
  );

  check("a service that is down pages, and fails gvfx status", 5, async () => {
    const since = new Date();
    await setJobStopped(REDIS, true);
    try {
      await expectAlert(since, 90, { page: "service:redis", severity: "critical" });
      expect(await runCli("status", { accept: [1] })).toMatchObject({ output: expect.stringContaining("redis") });
    } finally {
      await setJobStopped(REDIS, false);
    }
    await eventually(180, async () => void (await runCli("status")));
  });

  check("the volume is backed up, and a restore brings back its content", 15, async () => {
    await askRedis("save");
    await runNow("gvfx-volume-backup");
    await runNow(JOBS.backup);
    expect(await gvfx("data backups")).toContain("redis");
    await askRedis("set price 0");
    await gvfx("data restore --volume redis --confirm lab");
    expect(await askRedis("get price")).toBe("2600");
  });

  check("a release updates the backend service, and keeps the own resource, stack and job", 20, async () => {
    const app = new AppRepository();
    await run("cp", ["-R", "lab/convex-app/.", app.folder]);
    const commit = app.commit("a change", { "convex/added.ts": "export const added = 1;" });
    for (const role of APP_IMAGE_ROLES) {
      const input = `FROM ${fromHere(pinnedImage(role))}\n${role === "backend" ? `ENV RELEASED=${commit}` : ""}`;
      const image = fromHere(`${environment.images[role]}:${commit}`);
      await run("sh", ["-ec", 'docker build -t "$0" -; docker push "$0"; docker rmi "$0"', image], { input });
    }
    // runCli splits at spaces, and the repository's folder has one.
    const source = ".gvfx/lab/e2e-app";
    await run("sh", ["-ec", `rm -rf ${source}; mv "$0" ${source}`, app.folder]);
    await gvfx(`release ${commit} --yes --source ${source} --image-tag ${commit}`, { accept: [0, 3] });
    expect((await inTask(SIGNALS, "signals", "printenv", "RELEASED")).output.trim()).toBe(commit);
    await expectAdditionsOfMain();
    expect(await gvfx("diff")).toContain("reports: no change");
  });

  check("removing a service's block deletes no data", 25, async () => {
    await askRedis("set price 2700");
    useGuide(({ services }) => delete services.redis);
    await gvfx("deploy --yes");
    expect(await listReplicas(REDIS)).toEqual([]);
    useGuide();
    await gvfx("deploy --yes");
    expect(await askRedis("get price")).toBe("2700");
  });
});
