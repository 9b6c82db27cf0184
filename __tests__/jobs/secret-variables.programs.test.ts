/**
 * The jobs' own secret templates and ACL policies on a real Nomad. A shell that saves what it gets stands in for each
 * container.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { TerraformStack, Testing } from "cdktf";
import { NomadAccess } from "../../constructs/access/nomad-access";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import type { ApiTask } from "../../constructs/nomad/api";
import { renderJob } from "../../constructs/nomad/render";
import { VariableWorkloads } from "../../constructs/secrets/variable-workloads";
import { jobsWithSecrets, SECRETS, secretPathsFor, getSecretVariablePath } from "../../contracts/secrets";
import { JOB_KEYS, JOBS } from "../../contracts/services";
import { describeUnless } from "../systems/terraform/support/terraform";
import { NomadAgent, waitFor } from "./support/nomad-agent";
import { pinned, withoutVault } from "./support/example-environment";

const missing = spawnSync("nomad", ["version"], { stdio: "ignore" }).status === 0 ? undefined : "nomad is not on PATH";
const { namespace } = withoutVault.nomad;
const JOBS_WITH_SECRETS = JOB_KEYS.filter((key) => jobsWithSecrets().includes(JOBS[key])).map((key) =>
  renderJob(JOB_BUILDERS[key](withoutVault, pinned)),
);
const PATHS = [...new Set(SECRETS.map(({ path }) => path))];
const ABSENT_PATH = "ops/alert";
const ABSENT_FIELD = "BACKUP_S3_KEY_ID";
const EMPTY_FIELD = "BINGX_SECRET_KEY";

const awkward = (field: string): string =>
  ` ${field} "double" 'single' #hash $HOME \${NOMAD_JOB_ID} \\n\\ {{ 1 }} <&> =%+@/\nsecond\r\n\t\u0007é😀\u2028\\`;
const secretTemplates = (task: ApiTask) =>
  (task.Templates ?? []).filter(({ DestPath }) => DestPath.startsWith("secrets/"));

interface Policy {
  readonly name: string;
  readonly rules_hcl: string;
  readonly job_acl?: { readonly namespace: string; readonly job_id: string };
}

function foundationPolicies(): Policy[] {
  const stack = new TerraformStack(Testing.app(), "policies");
  new NomadAccess(stack, "access", { namespace, protect: false });
  new VariableWorkloads(stack, "secrets", { namespace });
  return Object.values(
    (JSON.parse(Testing.synth(stack)) as { resource: { nomad_acl_policy: Record<string, Policy> } }).resource
      .nomad_acl_policy,
  );
}

describeUnless(missing, "secrets in Nomad Variables", () => {
  const nomad = new NomadAgent(namespace);
  const saved = (job: string, task: string, what: string): string =>
    readFileSync(join(nomad.folder, `${job}.${task}.${what}`), "utf8");
  const environmentOf = async (job: string, task: string): Promise<Record<string, string>> => {
    const text = await waitFor(`${job} ${task}`, () => saved(job, task, "env"));
    return Object.fromEntries(text.split("\0").map((entry) => entry.split(/=(.*)/s, 2))) as Record<string, string>;
  };
  const standIn = (job: string, task: ApiTask): object => ({
    Name: task.Name,
    Driver: "raw_exec",
    Env: { OUT: join(nomad.folder, `${job}.${task.Name}`) },
    Config: {
      command: "/bin/sh",
      args: [
        "-c",
        'echo "$NOMAD_SECRETS_DIR" >"$OUT.dir"; env -0 >"$OUT.new"; mv "$OUT.new" "$OUT.env"; exec sleep 300',
      ],
    },
    Templates: secretTemplates(task),
    Identity: { Name: "default", Env: true },
    Resources: { CPU: 10, MemoryMB: 32 },
    LogConfig: { Disabled: true },
  });
  const register = (id: string, tasks: readonly ApiTask[], periodic?: unknown): Promise<unknown> =>
    nomad.call("POST", "jobs", {
      Job: {
        ID: id,
        Type: "batch",
        // A schedule that is not due during the test.
        Periodic: periodic && { Enabled: true, SpecType: "cron", Spec: "0 0 1 1 * 2099" },
        TaskGroups: [{ Name: "group", Tasks: tasks.map((task) => standIn(id, task)) }],
      },
    });
  const readingTasks = (id: string): ApiTask[] =>
    JOBS_WITH_SECRETS.find(({ ID }) => ID === id)!
      .TaskGroups.flatMap(({ Tasks }) => Tasks)
      .filter((task) => secretTemplates(task).length > 0);

  beforeAll(async () => {
    await nomad.start();
    for (const { name, rules_hcl: Rules, job_acl: job } of foundationPolicies())
      await nomad.call("POST", `acl/policy/${name}`, {
        Name: name,
        Rules,
        JobACL: job && { Namespace: job.namespace, JobID: job.job_id },
      });
    for (const path of PATHS.filter((it) => it !== ABSENT_PATH)) {
      const fields = SECRETS.filter((secret) => secret.path === path && secret.field !== ABSENT_FIELD);
      const Items = Object.fromEntries(fields.map(({ field }) => [field, field === EMPTY_FIELD ? "" : awkward(field)]));
      await nomad.call("PUT", `var/${getSecretVariablePath(path)}`, { Items });
    }
    for (const { ID, Periodic } of JOBS_WITH_SECRETS) {
      await register(ID, readingTasks(ID), Periodic);
      if (Periodic) await nomad.call("POST", `job/${ID}/periodic/force`);
    }
  }, 120_000);
  afterAll(() => nomad.stop(), 60_000);

  test.each(jobsWithSecrets())(
    "the job %s receives each secret unchanged, and no environment variable for an absent or empty secret",
    async (job) => {
      for (const task of readingTasks(job)) {
        const environment = await environmentOf(job, task.Name);
        const text = secretTemplates(task)
          .map(({ EmbeddedTmpl }) => EmbeddedTmpl)
          .join();
        const expected = SECRETS.filter(
          ({ field, path }) =>
            new RegExp(`\\b${field}=\\{`).test(text) &&
            path !== ABSENT_PATH &&
            ![ABSENT_FIELD, EMPTY_FIELD].includes(field),
        ).map(({ field }) => [field, awkward(field)]);
        // A URL that the template builds has a test of its own.
        const received = SECRETS.filter(
          ({ field }) => field in environment && !text.includes(`${field}=postgres:`),
        ).map(({ field }) => [field, environment[field]]);
        expect(received).toEqual(expected);
      }
    },
    90_000,
  );

  test.each(jobsWithSecrets())(
    "the workload identity of %s can read its own secret paths, and is denied all other secret paths and every write",
    async (job) => {
      const { NOMAD_TOKEN: token } = await environmentOf(job, readingTasks(job)[0].Name);
      const own = secretPathsFor(job);
      for (const path of PATHS) {
        const read = await nomad.request("GET", `var/${getSecretVariablePath(path)}`, token);
        const write = await nomad.request("PUT", `var/${getSecretVariablePath(path)}`, token, { Items: { A: "b" } });
        const permitted = path === ABSENT_PATH ? 404 : 200;
        expect([path, read.status, write.status]).toEqual([path, own.includes(path) ? permitted : 403, 403]);
      }
    },
    90_000,
  );

  test.each([
    [JOBS.convex, "POSTGRES_URL", "CONVEX_DB_PASSWORD"],
    [JOBS.metrics, "DATA_SOURCE_NAME", "APP_DB_PASSWORD"],
    [JOBS.binanceBackfill, "TIMESCALE_URL", "APP_DB_PASSWORD"],
  ])(
    "the job %s receives its database password URL-encoded in the connection URL %s",
    async (job, variable, field) => {
      const environment = await environmentOf(job, readingTasks(job)[0].Name);
      // urlquery writes a space as a plus sign.
      expect(decodeURIComponent(new URL(environment[variable]).password.replaceAll("+", " "))).toBe(awkward(field));
    },
    90_000,
  );

  test("a rotated backup key and the earlier keys reach their files, and nothing restarts", async () => {
    const { NOMAD_ALLOC_ID: id } = await environmentOf(JOBS.backup, "restic");
    const file = (name: string): string => readFileSync(join(saved(JOBS.backup, "restic", "dir").trim(), name), "utf8");
    expect([file("backup-key"), file("backup-key-before")]).toEqual([`${awkward("BACKUP_KEY")}\n`, "\n"]);
    await nomad.call("PUT", "var/secrets/ops/backup", { Items: { BACKUP_KEY: "new", BACKUP_KEY_BEFORE: "b\na" } });
    await waitFor("the new keys", () => file("backup-key") === "new\n" && file("backup-key-before") === "b\na\n");
    expect(await nomad.call("GET", `allocation/${id}`)).toMatchObject({
      TaskStates: { restic: { State: "running", Restarts: 0 } },
    });
  }, 90_000);

  test("a task waits while a required Nomad variable is absent, and fails if the variable lacks a required field", async () => {
    const events = async (): Promise<string> =>
      JSON.stringify(await nomad.call("GET", `job/${JOBS.postgres}/allocations`));
    await nomad.call("DELETE", "var/secrets/data/postgres");
    await register(JOBS.postgres, [{ ...readingTasks(JOBS.postgres)[0], Name: "incomplete" }]);
    await waitFor("the wait", async () => (await events()).includes("Missing: nomad.var.block(secrets/data/postgres@"));
    await nomad.call("PUT", "var/secrets/data/postgres", { Items: { PLACEHOLDER: "empty" } });
    await waitFor("the failure", async () => /no entry for key \W+POSTGRES_PASSWORD/.test(await events()));
    expect(() => saved(JOBS.postgres, "incomplete", "env")).toThrow(/ENOENT/);
  }, 150_000);
});
