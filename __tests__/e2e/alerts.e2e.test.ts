/** Triggers the alerts that no other lab test does, and follows each to the double of the alert destination. */
import { guardianJob } from "../../constructs/jobs/guardian";
import { metricsJob } from "../../constructs/metrics/job";
import { renderJob } from "../../constructs/nomad/render";
import type { JobSpec } from "../../constructs/nomad/spec";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { imageLock } from "../../environments/files";
import { describeUnless } from "../systems/terraform/support/terraform";
import {
  requestApp,
  requestConsul,
  requestNomad,
  CONVEX,
  dataTestsMissing,
  environment,
  eventually,
  gvfxLab,
  namespace,
  nomadJson,
  setJobStopped,
} from "./support/lab-fixture";
import { requestApi } from "./support/order-attempts";
import { expectAlert, readAlerts } from "./support/received-alerts";
import { check, step } from "./support/sequence";

const { traffic, workerOwner } = kvPaths(namespace);
const readJob = (id: string) => nomadJson<{ Version: number; Stable: boolean }>(`/v1/job/${id}?namespace=${namespace}`);
const originals: object[] = [];

/** Deploys a variant of a job until these tests end. */
async function deployVariant(job: JobSpec, edit = (text: string) => text): Promise<void> {
  const Job = await readJob(job.id);
  originals.push({
    Job,
    Submission: await nomadJson(`/v1/job/${job.id}/submission?namespace=${namespace}&version=${Job.Version}`),
  });
  const body = { Job: JSON.parse(edit(JSON.stringify(renderJob(job)))) };
  expect(await requestNomad("/v1/jobs", { method: "POST", body })).toMatchObject({ status: 200 });
  await eventually(180, async () => expect((await readJob(job.id)).Stable).toBe(true));
}

/** Shortens Prometheus' waits, and moves four thresholds so that a healthy lab exceeds them. */
const loosenRules = (text: string) =>
  text
    .replace(/(\\"for\\": \\")\w+/g, "$11s")
    .replace(/(\^30\)\)\)|gvfx_postgres_connections|feed_age_seconds\{[^}]*\}) > \d+/g, "$1 > 0")
    .replace(/expiration_seconds\) < \d+/g, "$&000");

async function writeRetryQueue(change: object): Promise<void> {
  const body = JSON.stringify({ path: "data:write", args: { table: "retry_queue", ...change }, format: "json" });
  const response = await fetch(`${CONVEX}/api/mutation`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body,
  });
  expect(await response.json()).toMatchObject({ status: "success" });
}

describeUnless(dataTestsMissing(), "alerts", () => {
  const since = new Date();
  const setKey = (key: string, body: string) => requestConsul(`/v1/kv/${key}`, { method: "PUT", body });
  let trafficBefore: string;

  beforeAll(async () => {
    trafficBefore = (await requestConsul(`/v1/kv/${traffic}?raw`)).text;
    await setKey(traffic, "nomad");
  });

  async function restoreLab(): Promise<void> {
    for (const body of originals.splice(0)) await requestNomad("/v1/jobs", { method: "POST", body });
    await requestApp("DELETE FROM trade_executions WHERE id = 'e'");
    await writeRetryQueue({ action: "delete", filters: [{ field: "job_type", op: "eq", value: "alerts" }] });
    await eventually(180, async () => expect((await readJob(JOBS.guardian)).Stable).toBe(true));
    await setKey(traffic, trafficBefore);
    await setKey(workerOwner, "nomad");
  }

  afterAll(restoreLab);

  step("Prometheus' rules fire on the real exporters' metrics", 6, async () => {
    const { cutover } = environment;
    const window = Duration.minutes(1);
    const rollback = {
      ...cutover.rollback,
      apiErrorRatio: { ...cutover.rollback.apiErrorRatio, window },
      rlErrorRatio: { ...cutover.rollback.rlErrorRatio, window },
    };
    const lock = imageLock(environment);
    await Promise.all([
      deployVariant(guardianJob({ ...environment, cutover: { ...cutover, rollback, guardianMode: "act" } }, lock)),
      deployVariant(metricsJob(environment, lock), loosenRules),
    ]);
    await expectAlert(since, 240, /^critical \S+ on server-\d is \d+ % full/);
    await expectAlert(since, 240, /^warning \d+ of Postgres' \d+ connections/);
    await expectAlert(since, 240, /^warning Nomad's certificate on witness expires in 36\dd/);
    await expectAlert(since, 240, /^critical Stale feeds/);
  });

  check("the trading kill switch, a failed order and failing API requests each send a critical alert", 4, async () => {
    const began = new Date();
    await requestApi("/agent/config", "PUT", { kill_switch: true, kill_switch_reason: "a test" });
    await requestApp(
      "INSERT INTO trade_executions (id, status) VALUES ('e', 'failed'); ALTER TABLE trades RENAME TO hidden",
    );
    try {
      await eventually(120, async () => {
        await Promise.all(Array.from({ length: 10 }, () => requestApi("/trades/none/cancel", "POST", {})));
        await expectAlert(began, 0, /^critical [\d.]+% of user requests fail/);
      });
      await expectAlert(began, 120, /^critical Failed orders in the last 10 minutes: 1/);
      await expectAlert(began, 120, /^critical .*kill switch is on \(a test\)/);
    } finally {
      await requestApp("ALTER TABLE hidden RENAME TO trades");
      await requestApi("/agent/config", "PUT", { kill_switch: false });
    }
  });

  check(
    "failing rollback triggers send critical alerts; the guardian job rolls back only once legacy is up and its Consul ACL allows it",
    8,
    async () => {
      const began = new Date();
      const jobs = [JOBS.api, JOBS.frontend, JOBS.rlService];
      await gvfxLab("break", "pause", "legacy");
      try {
        const payload = { job_type: "alerts", status: "pending", created_at: "2020-01-01T00:00:00Z" };
        for (let n = 0; n < 6; n++) await writeRetryQueue({ action: "insert", payload });
        await expectAlert(began, 90, /^critical unresolvedConvexWriteFailures is fail/);
        await expectAlert(began, 90, /^warning The guardian does not roll back, because legacy's API is down/);
        for (const job of jobs) await setJobStopped(job, true);
        for (const text of [
          "apiErrorRatio is fail",
          "rlErrorRatio is fail",
          "API is down",
          "frontend is down",
          "RL service is down",
        ])
          await expectAlert(began, 210, new RegExp(`^critical .*${text}`));
        expect((await requestConsul(`/v1/kv/${traffic}?raw`)).text).toBe("nomad");
      } finally {
        await gvfxLab("heal");
        for (const job of jobs) await setJobStopped(job, false);
      }
      await expectAlert(began, 300, /^critical The guardian's rollback failed.*answered 403/);
      // Grant the two keys, as a deploy of foundation does in this mode.
      const policy = JSON.parse((await requestConsul(`/v1/acl/policy/name/nomad-${namespace}-${JOBS.guardian}`)).text);
      const setRules = (Rules: string) =>
        requestConsul(`/v1/acl/policy/${policy.ID}`, { method: "PUT", body: JSON.stringify({ ...policy, Rules }) });
      await setRules(
        policy.Rules.replace(new RegExp(`("(?:${traffic}|${workerOwner})"[^"]*)"read"`, "g"), '$1"write"'),
      );
      try {
        await expectAlert(began, 360, /^critical .* was moved from nomad to nobody/);
        await expectAlert(began, 360, /^critical .* was moved from nomad to legacy/);
      } finally {
        await setRules(policy.Rules);
      }
    },
  );

  check(
    "after Prometheus is redeployed with its normal rules, the alerts that it no longer fires are resolved",
    28,
    async () => {
      await restoreLab();
      // ConnectionsUsedUp is absent after five minutes, and its resolution waits another 15.
      await eventually(1_380, async () => {
        const changes = (await readAlerts(since)).flatMap(({ change, pages = [] }) =>
          pages.filter(({ id }) => /^measured:(Disk|Certificate|Connections)/.test(id)).map(({ id }) => [id, change]),
        );
        expect(new Set(Object.values(Object.fromEntries(changes)))).toEqual(new Set(["resolved"]));
      });
    },
  );
});
