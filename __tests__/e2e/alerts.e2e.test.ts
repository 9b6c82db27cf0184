/** Triggers the alerts that no other lab test does, and follows each to the double of the alert destination. */
import { guardianJob } from "../../constructs/jobs/guardian";
import { metricsJob } from "../../constructs/metrics/job";
import { renderJob } from "../../constructs/nomad/render";
import type { JobSpec } from "../../constructs/nomad/spec";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { readEnvironmentImageLock } from "../../environments/files";
import { describeUnless } from "../systems/terraform/support/terraform";
import { grantSwitches, loosenRules, shortenResolution } from "./support/alert-variants";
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
const originals = new Map<string, object>();

/** Deploys a variant of a job until these tests end. */
async function deployVariant(job: JobSpec, edit: (text: string) => string): Promise<void> {
  const Job = await readJob(job.id);
  originals.set(job.id, {
    Job,
    Submission: await nomadJson(`/v1/job/${job.id}/submission?namespace=${namespace}&version=${Job.Version}`),
  });
  const body = { Job: JSON.parse(edit(JSON.stringify(renderJob(job)))) };
  expect(await requestNomad("/v1/jobs", { method: "POST", body })).toMatchObject({ status: 200 });
  await eventually(180, async () => expect((await readJob(job.id)).Stable).toBe(true));
}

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

  async function restoreJob(id: string): Promise<void> {
    if (originals.has(id)) await requestNomad("/v1/jobs", { method: "POST", body: originals.get(id) });
    originals.delete(id);
    await eventually(180, async () => expect((await readJob(id)).Stable).toBe(true));
  }

  async function removeFaults(): Promise<void> {
    await requestApp("DELETE FROM trade_executions WHERE id = 'e'");
    await writeRetryQueue({ action: "delete", filters: [{ field: "job_type", op: "eq", value: "alerts" }] });
    await restoreJob(JOBS.metrics);
  }

  afterAll(async () => {
    await removeFaults();
    await restoreJob(JOBS.guardian);
    await setKey(traffic, trafficBefore);
    await setKey(workerOwner, "nomad");
  });

  step("Prometheus' rules fire on the real exporters' metrics", 6, async () => {
    const { cutover } = environment;
    const window = Duration.minutes(1);
    const rollback = {
      ...cutover.rollback,
      apiErrorRatio: { ...cutover.rollback.apiErrorRatio, window },
      rlErrorRatio: { ...cutover.rollback.rlErrorRatio, window },
    };
    const lock = readEnvironmentImageLock(environment);
    await Promise.all([
      deployVariant(
        guardianJob({ ...environment, cutover: { ...cutover, rollback, guardianMode: "act" } }, lock),
        shortenResolution,
      ),
      deployVariant(metricsJob(environment, lock), (job) => loosenRules(environment, job)),
    ]);
    await expectAlert(since, 240, { alert: "DiskFull", severity: "critical", node: expect.stringMatching(/^server-/) });
    await expectAlert(since, 240, { alert: "ConnectionsUsedUp", severity: "warning" });
    await expectAlert(since, 240, { page: "measured:CertificateEnds:witness", severity: "warning" });
    await expectAlert(since, 240, { page: "measured:FeedsSilent", severity: "critical" });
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
        await expectAlert(began, 0, { page: "measured:ErrorsForUsers", severity: "critical" });
      });
      await expectAlert(began, 120, { page: "measured:OrdersFailed", severity: "critical" });
      await expectAlert(began, 120, {
        page: "outage:kill-switch",
        severity: "critical",
        summary: expect.stringContaining("a test"),
      });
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
        await expectAlert(began, 90, { page: "verdict:unresolvedConvexWriteFailures", severity: "critical" });
        await expectAlert(began, 90, {
          page: "rollback-withheld",
          severity: "warning",
          summary: expect.stringContaining("legacy's API is down"),
        });
        for (const job of jobs) await setJobStopped(job, true);
        for (const trigger of ["apiErrorRatio", "rlErrorRatio"])
          await expectAlert(began, 210, { page: `verdict:${trigger}`, severity: "critical" });
        for (const service of ["api", "frontend", "rl-service"])
          await expectAlert(began, 210, {
            page: "outage",
            severity: "critical",
            symptoms: expect.stringContaining(service),
          });
        expect((await requestConsul(`/v1/kv/${traffic}?raw`)).text).toBe("nomad");
      } finally {
        await gvfxLab("heal");
        for (const job of jobs) await setJobStopped(job, false);
      }
      await expectAlert(began, 300, {
        page: "rollback-failed",
        severity: "critical",
        summary: expect.stringContaining("answered 403"),
      });
      // Grant the two keys, as a deploy of foundation does in this mode.
      const policy = JSON.parse((await requestConsul(`/v1/acl/policy/name/nomad-${namespace}-${JOBS.guardian}`)).text);
      const setRules = (Rules: string) =>
        requestConsul(`/v1/acl/policy/${policy.ID}`, { method: "PUT", body: JSON.stringify({ ...policy, Rules }) });
      await setRules(grantSwitches(environment, policy.Rules));
      try {
        await expectAlert(began, 360, { kind: "rollback", severity: "critical", key: workerOwner, to: "nobody" });
        await expectAlert(began, 360, { kind: "rollback", severity: "critical", key: traffic, to: "legacy" });
      } finally {
        await setRules(policy.Rules);
      }
    },
  );

  check(
    "after Prometheus is redeployed with its normal rules, the alerts that it no longer fires are resolved",
    10,
    async () => {
      await removeFaults();
      // The guardian gives a new Prometheus 90 s to find each fault again.
      await eventually(420, async () => {
        const changes = (await readAlerts(since)).flatMap(({ change, pages = [] }) =>
          pages.filter(({ id }) => id.startsWith("measured:")).map(({ id }) => [id, change]),
        );
        expect(new Set(Object.values(Object.fromEntries(changes)))).toEqual(new Set(["resolved"]));
      });
    },
  );
});
