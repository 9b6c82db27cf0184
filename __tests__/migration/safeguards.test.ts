/** The safeguards that the data move and the cutover require, unless the environment declines them. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { guardianJob } from "../../constructs/jobs/guardian";
import { renderJob } from "../../constructs/nomad/render";
import { BACKUP_STATUS_VARIABLE, type BackupStatus } from "../../contracts/backup";
import { JOBS } from "../../contracts/services";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { describeMissingSafeguard } from "../../environments/safeguards";
import type { Environment, EnvironmentInput } from "../../environments/schema";
import { withDryRun } from "../../scripts/command/write-guard";
import { createSafeguardChecks } from "../../scripts/health/doctor/checks/safeguards";
import { readFilesForRecoveryKit } from "../../scripts/keys/kit/files";
import { readSecrets } from "../../scripts/keys/kit/secrets";
import { saveRecoveryKitDigests } from "../../scripts/keys/kit/status";
import { findMissingSafeguards, type GuardedProcedure } from "../../migration/safeguards";
import type { Connection } from "../../scripts/systems/connection";
import { SecretAccessDenied, type SecretStore } from "../../scripts/systems/secret-store";
import { pinned } from "../jobs/support/example-environment";
import { FOUNDATION, put, stateText, useEmptyFolder } from "../keys/kit/support/fixture";
import { Operator as CutoverOperator } from "./cutover/support/operator";
import { Operator as MoveOperator } from "./data-move/support/operator";

const SAFE: EnvironmentInput = {
  ...production,
  backend: { kind: "local", folder: ".gvfx/state/production" },
  vault: undefined,
  alerts: { ...production.alerts, deadManUrl: { secret: "DEAD_MAN_URL" } },
  egress: { addresses: ["198.51.100.7"], addressServices: ["https://ip.gold.test"] },
};
const BARE: EnvironmentInput = {
  ...SAFE,
  dataPlane: { ...SAFE.dataPlane, backup: { ...SAFE.dataPlane.backup, s3: undefined } },
  alerts: { ...SAFE.alerts, deadManUrl: undefined },
  egress: undefined,
};
const DECLINED = { offSiteBackup: "a", deadManSwitch: "b", exchangeAllowlist: "c", recoveryKit: "d" };
const parse = (input: EnvironmentInput): Environment => parseEnvironment("production", input);
const [safe, bare] = [SAFE, BARE].map(parse);
const [guardianWithSwitch, guardianWithout] = [safe, bare].map((env) => renderJob(guardianJob(env, pinned)));
const minutesAgo = (minutes: number): string => new Date(Date.now() - minutes * 60_000).toISOString();

test.each([
  ["a blank reason", { ...BARE, declined: { offSiteBackup: " ", recoveryKit: "" } }, ["offSiteBackup", "recoveryKit"]],
  ["a configured safeguard", { ...SAFE, declined: DECLINED }, ["offSiteBackup", "deadManSwitch", "exchangeAllowlist"]],
])("an environment cannot decline with %s", (_, input, ids) => {
  const findings = ids.map((id) => expect.objectContaining({ path: `declined.${id}` }));
  expect(() => parse(input)).toThrow(expect.objectContaining({ findings }));
});

describe("on a double of the cluster", () => {
  useEmptyFolder();
  let cluster: {
    backup: BackupStatus;
    guardian: object;
    ledger: string[];
    pages: string[];
    secrets: Record<string, string> | Error;
    denied?: boolean;
    /** The secret variables that the token may list, with the minutes since their last write. */
    listed?: Record<string, number>;
  };

  /** A double of the Nomad endpoints that the checks read. */
  const nomad = createServer(({ url = "" }, response) => {
    const Ports = [{ HostIP: "127.0.0.1", Value: 1 }];
    const running = { DesiredStatus: "run", ClientStatus: "running", AllocatedResources: { Shared: { Ports } } };
    const body = {
      [`/v1/var/${BACKUP_STATUS_VARIABLE}`]: { Path: BACKUP_STATUS_VARIABLE, Items: cluster.backup, ModifyIndex: 1 },
      [`/v1/job/${JOBS.guardian}`]: cluster.guardian,
      "/v1/vars": url.includes("prefix=secrets/")
        ? Object.entries(cluster.listed ?? {}).map(([Path, age]) => ({
            Path,
            ModifyTime: Date.parse(minutesAgo(age)) * 1e6,
          }))
        : cluster.ledger.map((Path) => ({ Path, ModifyIndex: 1 })),
      "/v1/allocations": [{ JobID: JOBS.guardian, ...running }],
    }[url.split("?")[0]];
    if (cluster.denied) response.writeHead(403).end("Permission denied");
    else response.writeHead(body ? 200 : 404).end(JSON.stringify(body));
  });
  beforeAll(() => new Promise<void>((resolve) => nomad.listen(0, "127.0.0.1", resolve)));
  afterAll(() => void nomad.close());

  const store = {
    async read(path: string) {
      if (cluster.listed && path !== "ops/alert") throw new SecretAccessDenied({}, path, "read");
      if (cluster.secrets instanceof Error) throw cluster.secrets;
      return { fields: cluster.secrets, version: 1 };
    },
  } as unknown as SecretStore;
  const connect = (env: Environment) =>
    ({
      env,
      variables: {},
      nomad: () => ({
        addresses: [`http://127.0.0.1:${(nomad.address() as AddressInfo).port}`],
        namespace: env.nomad.namespace,
        token: "token",
      }),
      secrets: () => store,
      readAllocation: async () => ({
        isComplete: true,
        silences: [],
        pages: cluster.pages.map((id) => ({ id, severity: "warning", summary: "", conditions: {} })),
      }),
    }) as unknown as Connection;

  async function createKit(): Promise<void> {
    const { secrets } = await readSecrets(safe, store);
    const [files, createdAt] = [readFilesForRecoveryKit(safe), minutesAgo(0)];
    saveRecoveryKitDigests({ environment: safe.name, createdAt, files, secrets, cutover: { keys: {}, ledger: {} } });
  }
  const listMissing = async (procedure: GuardedProcedure, env = safe): Promise<string[]> =>
    (await withDryRun(() => findMissingSafeguards(connect(env), procedure))).map(({ id }) => id);

  beforeEach(() => {
    const secrets = { DEAD_MAN_URL: "https://ping.gold.test/key" };
    cluster = { backup: { copied: minutesAgo(5) }, guardian: guardianWithSwitch, ledger: [], pages: [], secrets };
    put(FOUNDATION, stateText(1));
  });

  test("an environment without safeguards lacks all of them at once, and the allowlist only for the cutover", async () => {
    expect(await listMissing("move", bare)).toEqual(["offSiteBackup", "deadManSwitch", "recoveryKit"]);
    expect(await listMissing("cutover", bare)).toEqual(Object.keys(DECLINED));
  });

  test.each(Object.keys(DECLINED))("a reason in declined.%s waives that safeguard, and no other", async (id) => {
    const others = Object.keys(DECLINED).filter((other) => other !== id);
    expect(await listMissing("cutover", parse({ ...BARE, declined: { [id]: "our reason" } }))).toEqual(others);
  });

  const KIT = ["recoveryKit"];
  test.each<[string, () => unknown, string[], string[]?]>([
    ["nothing changes", () => undefined, []],
    ["no off-site copy exists", () => (cluster.backup = { recoveryPoint: minutesAgo(1) }), ["offSiteBackup"]],
    ["the off-site copy is late", () => (cluster.backup = { copied: minutesAgo(31) }), ["offSiteBackup"]],
    ["the off-site copy is in the future", () => (cluster.backup = { copied: minutesAgo(-60) }), ["offSiteBackup"]],
    ["the switch is not deployed", () => (cluster.guardian = guardianWithout), ["deadManSwitch"]],
    ["the switch rejects heartbeats", () => (cluster.pages = ["heartbeat"]), ["deadManSwitch"]],
    ["the switch's URL is not stored", () => ((cluster.secrets = {}), createKit()), ["deadManSwitch"]],
    ["a secret changes", () => Object.assign(cluster.secrets, { BACKUP_KEY: "new" }), KIT],
    ["a state changes", () => put(FOUNDATION, stateText(2, "a", "two")), KIT],
    ["only a state's serial changes", () => put(FOUNDATION, stateText(2)), []],
    ["the baseline is recorded", () => put(".gvfx/production/perf-baseline.json", "{}"), [], KIT],
    ["a move begins", () => put(".gvfx/production/data/move/1/journal.jsonl", "{}"), [], KIT],
    ["a cutover fails a check", () => cluster.ledger.push("cutover/ledger/000001"), []],
    ["the secrets cannot be read", () => (cluster.secrets = new Error("403")), ["deadManSwitch", ...KIT]],
    ["the token only lists the secrets", () => (cluster.listed = { "secrets/ops/backup": 9 }), []],
    ["a listed secret is newer", () => (cluster.listed = { "secrets/ops/backup": 9, "secrets/app/x": -1 }), KIT],
    ["the token lists only some secrets", () => (cluster.listed = { "secrets/ops/alert": 9 }), KIT],
    ["Nomad refuses the token", () => (cluster.denied = true), ["offSiteBackup", "deadManSwitch", ...KIT]],
  ])("after a kit is created, when %s", async (_, change, forMove, ...[forCutover = forMove]) => {
    await createKit();
    await change();
    expect([await listMissing("move"), await listMissing("cutover")]).toEqual([forMove, forCutover]);
  });

  test("doctor fails without a bucket or a dead man's switch, and names a missing kit once deployed", async () => {
    const run = (env: Environment) =>
      Promise.all(
        createSafeguardChecks(env).map(async ({ id, run }) => `${id} ${(await run(undefined as never)).verdict}`),
      );
    expect(await run(bare)).toEqual([
      "environment.offSiteBackup fail",
      "environment.deadManSwitch fail",
      "environment.exchangeAllowlist pass",
    ]);
    put(safe.nomad.caFile, "");
    expect([await run(safe), await run(parse({ ...BARE, declined: DECLINED }))]).toEqual([
      ["environment.recoveryKit pass"],
      [],
    ]);
    await createKit();
    expect(await run(safe)).toEqual([]);
  });
});

const LACKING = [describeMissingSafeguard("recoveryKit", "there is no kit", "create one")];
const NAMES_IT = expect.stringContaining("declined.recoveryKit");

describe("without a safeguard", () => {
  test("the move and its dry run refuse, and change nothing", async () => {
    const operator = new MoveOperator();
    operator.clients.lacking = LACKING;
    const before = structuredClone(operator.clients.state);
    expect(await operator.types("move", "--dry-run")).toMatchObject({ code: 1, out: NAMES_IT });
    expect(await operator.types("move")).toMatchObject({ code: 1, said: NAMES_IT });
    expect(operator.clients.state).toEqual(before);
  });

  test.each(["--resume", "undo"])("a move that has halted trading continues with %s", async (argument) => {
    const operator = new MoveOperator();
    const { clients } = operator;
    const { snapshots } = clients;
    Object.assign(clients, { snapshots: { ...snapshots, diff: () => Promise.reject(new Error("lost")) } });
    await operator.types("move");
    Object.assign(clients, { snapshots, lacking: LACKING });
    expect(JSON.parse((await operator.types("move", "status", "--json")).out).now.halted).toBe(true);
    expect((await operator.types("move", argument)).code).toBe(0);
  });

  test("the cutover, its plan and a saved plan refuse, and change nothing", async () => {
    const operator = new CutoverOperator();
    const folder = new MoveOperator().folder;
    expect((await operator.types("plan", "--save", `${folder}/plan.json`)).status).toBe(0);
    operator.lacking = LACKING;
    for (const args of [["plan"], ["run"], ["run", "--plan", `${folder}/plan.json`]])
      expect(await operator.types(...args)).toMatchObject({ status: 1, err: NAMES_IT });
    expect([operator.ledger.texts, operator.clients.changes]).toEqual([[], []]);
  });

  test("a cutover that has only run checks is refused when it resumes", async () => {
    const operator = new CutoverOperator();
    operator.clients.planted.smoke = { verdict: "fail", detail: "a stale feed", fix: "wait" };
    await operator.types("run");
    operator.lacking = LACKING;
    expect(await operator.types("run")).toMatchObject({ status: 1, err: NAMES_IT });
  });

  test.each(["run", "roll-back"])("a half-done handover continues with %s", async (command) => {
    const operator = new CutoverOperator();
    operator.clients.planted.notTaken = true;
    expect((await operator.types("run")).status).not.toBe(0);
    operator.clients.planted.notTaken = false;
    operator.lacking = LACKING;
    expect((await operator.types(command)).status).toBe(0);
  });
});
