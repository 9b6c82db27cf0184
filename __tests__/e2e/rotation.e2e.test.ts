/** Certificates, keys, tokens and secrets are rotated for real, under 200 requests a second through both gateways. */
import { existsSync, readFileSync } from "node:fs";
import { COOKIES_PATH } from "../../constructs/jobs/app-environment";
import { kvPaths } from "../../contracts/kv";
import { INITIAL_KEY_ROTATION_STATE, parseRotation, type Rotation } from "../../contracts/rotation";
import { NOMAD_ACL_ROLE_KINDS } from "../../contracts/identity";
import { JOBS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { request, Unreachable } from "../../scripts/systems/http";
import { readStackOutputs } from "../../scripts/systems/terraform/state-outputs";
import { run } from "../../scripts/systems/run";
import { listLabStacks, LAB_SYNTH_OUTPUT_FOLDER, synthesizeLab } from "../../lab/commands/terraform";
import { Terraform } from "../../scripts/systems/terraform/terraform";
import { applyFolder } from "../systems/terraform/support/apply-folder";
import { ROTATABLE_SECRETS } from "../../scripts/keys/secrets/rotate";
import { synthesize } from "../../synth";
import { LAB_EXCHANGE_KEY } from "../../lab/doubles/exchange/lab-key";
import { describeUnderLoad } from "./support/sustainable-rate";
import { addExchangeKey } from "./support/exchange-account";
import {
  access,
  apiToken,
  requestConsul,
  requestNomad,
  environment,
  eventually,
  GVFX_LAB,
  gvfxData,
  gvfxLease,
  inMachine,
  inTask,
  namespace,
} from "./support/lab-fixture";
import { createSecretValues, formatDotenv } from "./support/rotation-values";
import { underLoad, type Measured } from "./support/under-load";

const NODES = [...environment.nodes.map(({ name }) => name), environment.witness.name];
/** No rotation may fail, lose or repeat a request, or run two workers. */
const NOTHING_LOST = { failed: { GET: 0, POST: 0 }, lost: 0, repeated: 0, overlaps: 0 };
/** Time allowed for an election, given the servers' timings and a busy machine. */
const LEADERLESS_MS = 15_000;
/** Longest tolerated gap for an uninterrupted worker. It writes every 100 ms, but a busy machine may delay it. */
const QUIET_MS = 5_000;

/** Secrets that a separate test below rotates. All others are rotated together. */
const DATA_PLANE = [
  "POSTGRES_PASSWORD",
  "CONVEX_DB_PASSWORD",
  "APP_DB_PASSWORD",
  "BACKUP_DB_PASSWORD",
  "MINIO_ROOT_PASSWORD",
  "AWS_SECRET_ACCESS_KEY",
  "BACKUP_STORE_SECRET",
  "INSTANCE_SECRET",
  "BACKUP_KEY",
];
const OTHERS = ROTATABLE_SECRETS.filter(({ field }) => ![...DATA_PLANE, "BINGX_API_KEY", "API_TOKEN"].includes(field));
const NEW_API_KEY = "another-key";

const gvfx = (...args: string[]) => run(process.execPath, ["scripts/gvfx.mjs", ...args], { env: GVFX_LAB });
/** Returns the serial and issuer of a node's certificate, and how many CAs the node trusts. */
const certificateOf = async (node: string): Promise<string> =>
  (
    await inMachine(
      node,
      "sh",
      "-c",
      "openssl x509 -in /etc/nomad.d/tls/agent.pem -noout -serial -issuer; grep -c BEGIN /etc/nomad.d/tls/ca.pem",
    )
  ).output;
const keyringOf = async (node: string): Promise<string> =>
  (await inMachine(node, "cat", "/var/lib/nomad/server/serf.keyring")).output;
const onEachNode = <T>(ask: (node: string) => Promise<T>): Promise<T[]> => Promise.all(NODES.map(ask));
const rotation = (): Rotation =>
  existsSync(environment.nomad.rotationFile)
    ? parseRotation(readFileSync(environment.nomad.rotationFile, "utf8"), environment.nomad.rotationFile)
    : INITIAL_KEY_ROTATION_STATE;
/** Runs `gvfx secrets`, and passes `values` as KEY=value lines on standard input. */
const gvfxSecrets = (
  args: readonly string[],
  values: Readonly<Record<string, string>>,
  accept: readonly number[] = [0],
) =>
  run(process.execPath, ["scripts/gvfx.mjs", "secrets", ...args, "--dotenv", "-"], {
    env: GVFX_LAB,
    accept,
    input: formatDotenv(values),
  });
/** Returns values for the other secrets. Consul itself must create the snapshot token. */
async function valuesOfOthers(): Promise<Readonly<Record<string, string>>> {
  const made = await requestConsul("/v1/acl/token", {
    method: "PUT",
    body: JSON.stringify({
      Description: "gvfx-backup: snapshots of Consul, rotated",
      Policies: [{ Name: "global-management" }],
    }),
  });
  const snapshots = (JSON.parse(made.text) as { SecretID: string }).SecretID;
  return { ...createSecretValues(OTHERS.map(({ field }) => field)), CONSUL_SNAPSHOT_TOKEN: snapshots };
}
const holds = async (token: string): Promise<boolean> =>
  (await requestNomad("/v1/acl/token/self", { headers: { "x-nomad-token": token } })).status === 200;
const outputOf = (stack: string, name: string): string => String(readStackOutputs(environment, stack)![name]!.value);

function quiet({ longestGapMs, leaderlessMs, smallestQuorum, ...measured }: Measured): void {
  expect(measured).toMatchObject(NOTHING_LOST);
  // A server that restarts between two polls is never seen down.
  expect(smallestQuorum).toBeGreaterThanOrEqual(2);
  expect(longestGapMs).toBeLessThan(QUIET_MS);
  expect(leaderlessMs).toBeLessThan(LEADERLESS_MS);
}

describeUnderLoad("rotation, under load", () => {
  const terraform = new Terraform(environment);

  beforeAll(async () => {
    expect((await requestConsul(`/v1/kv/${kvPaths(namespace).traffic}`, { method: "PUT", body: "nomad" })).status).toBe(
      200,
    );
    await eventually(90, async () => expect((await gvfxLease<{ healthy: boolean }>("status")).healthy).toBe(true));
    // Earlier tests may have deployed only some stacks. A rotation refuses to deploy such pending changes.
    await synthesizeLab();
    for (const stack of listLabStacks()) await applyFolder(terraform, stack);
    // Lets the machine settle after the earlier work.
    await new Promise((done) => setTimeout(done, 5_000));
  }, 240_000);
  afterAll(async () => {
    await synthesizeLab();
  });

  test("certificates near expiry are renewed by an ordinary deploy, one server at a time", async () => {
    const before = await onEachNode(certificateOf);
    // Simulates ageing: with a renewal period as long as the validity, every certificate is due.
    const near: Environment = {
      ...environment,
      nomad: { ...environment.nomad, certificateRenewal: environment.nomad.certificateValidity },
    };
    synthesize(near, LAB_SYNTH_OUTPUT_FOLDER);
    try {
      quiet(await underLoad("certificates, by a deploy", () => applyFolder(terraform, "foundation")));
    } finally {
      await synthesizeLab();
      await applyFolder(terraform, "foundation");
    }
    const after = await onEachNode(certificateOf);
    for (const [index, text] of after.entries()) expect(text).not.toBe(before[index]);
  }, 480_000);

  test("gvfx rotate ca gossip-key certificates: afterwards the old CA no longer verifies Nomad, and the old gossip key is removed", async () => {
    const [oldCa, oldKeys] = [access().nomad.caPem, await onEachNode(keyringOf)];
    const before = rotation();
    quiet(
      await underLoad("authority, gossip key, certificates", () => gvfx("rotate", "ca", "gossip-key", "certificates")),
    );
    expect(rotation()).toMatchObject({
      authority: { used: before.authority.used + 1 },
      gossipKey: { used: before.gossipKey.used + 1 },
    });
    for (const text of await onEachNode(certificateOf))
      expect(text).toMatch(new RegExp(`cluster authority ${before.authority.used + 1}\\n1\\n$`));
    const keys = await onEachNode(keyringOf);
    expect(new Set(keys).size).toBe(1);
    expect(JSON.parse(keys[0])).toHaveLength(1);
    expect(keys[0]).not.toBe(oldKeys[0]);
    await expect(request(`${access().nomad.address}/v1/status/leader`, { ca: oldCa })).rejects.toThrow(Unreachable);
    expect((await requestNomad("/v1/status/leader")).status).toBe(200);
  }, 900_000);

  test("gvfx rotate of every token: the old ones are revoked, the new ones work, and users notice nothing", async () => {
    const roles = NOMAD_ACL_ROLE_KINDS.map((role) => [role, outputOf("foundation", `${role}-token`)] as const);
    const old = [
      ...roles.map(([, token]) => token),
      outputOf("foundation", "management-token"),
      outputOf("cutover", "operator-nomad-token"),
    ];
    quiet(
      await underLoad("tokens of Nomad, and of the nodes' Consul agents", () =>
        gvfx("rotate", "consul-agents", "cutover-operator", "management-token", ...NOMAD_ACL_ROLE_KINDS),
      ),
    );
    const now = [
      ...roles.map(([role]) => outputOf("foundation", `${role}-token`)),
      outputOf("foundation", "management-token"),
      outputOf("cutover", "operator-nomad-token"),
    ];
    expect(await Promise.all(old.map(holds))).toEqual(old.map(() => false));
    expect(await Promise.all(now.map(holds))).toEqual(now.map(() => true));
  }, 900_000);

  test("rotating the exchange's API key under load fails no request, and never runs two workers at once", async () => {
    await addExchangeKey({ ...LAB_EXCHANGE_KEY, apiKey: NEW_API_KEY });
    const measured = await underLoad("the exchange's keys", async () => {
      await run(process.execPath, ["scripts/gvfx.mjs", "secrets", "rotate", "BINGX_API_KEY", "--file", "-"], {
        env: GVFX_LAB,
        input: NEW_API_KEY,
      });
    });
    expect(measured).toMatchObject({ ...NOTHING_LOST, smallestQuorum: 3 });
    // The gap covers the old worker's stop, the lease handover and the new worker's first rows.
    expect(measured.longestGapMs).toBeLessThan(30_000);
  }, 300_000);

  test("gvfx secrets rotate of the API's token: reads continue, and the old token is refused", async () => {
    const old = await apiToken();
    const measured = await underLoad("API_TOKEN", () => gvfx("secrets", "rotate", "API_TOKEN"));
    expect(measured).toMatchObject({ failed: { GET: 0 }, lost: 0, repeated: 0, overlaps: 0, smallestQuorum: 3 });
    const requested = async (token: string): Promise<number> =>
      (
        await request("http://127.0.0.1:18787/lab/echo", {
          method: "POST",
          headers: { "content-type": "application/json", authorization: `Bearer ${token}` },
          body: JSON.stringify({ id: `rotation-${Date.now()}` }),
        })
      ).status;
    expect([await requested(old), await requested(await apiToken())]).toEqual([401, 200]);
  }, 300_000);

  test("rotating the secrets that have no rotation test of their own gives the API, worker and guardian the new values, and fails no request", async () => {
    // Initializes the secrets that the lab normally omits.
    await gvfxSecrets(["init"], await valuesOfOthers(), [0, 1]);
    const values = await valuesOfOthers();
    await addExchangeKey({ apiKey: NEW_API_KEY, secretKey: values.BINGX_SECRET_KEY });
    const measured = await underLoad(`${OTHERS.length} other secrets`, () =>
      gvfxSecrets(["rotate", ...OTHERS.map(({ field }) => field)], values),
    );
    expect(measured).toMatchObject({ ...NOTHING_LOST, smallestQuorum: 3 });
    expect(measured.longestGapMs).toBeLessThan(30_000);
    const [cookie] = JSON.parse(values.TRADINGVIEW_COOKIES) as { value: string }[];
    const expected: typeof values = { ...values, TRADINGVIEW_COOKIES: cookie.value };
    for (const [job, task] of [
      [JOBS.api, "api"],
      [JOBS.worker, "worker"],
      [JOBS.guardian, "guardian"],
    ] as const) {
      const fields = OTHERS.filter(({ readers }) => readers.includes(job)).map(({ field }) => field);
      expect(fields).not.toEqual([]);
      // The cookies arrive as a file, in Playwright's format.
      const script = `const env = { ...process.env }, cookies = Bun.file("/${COOKIES_PATH}");
        if (await cookies.exists()) env.TRADINGVIEW_COOKIES = (await cookies.json())[0].value;
        for (const field of ${JSON.stringify(fields)}) console.log(field + "=" + env[field])`;
      const seen = (await inTask(job, task, "bun", "-e", script)).output;
      expect([job, seen.trim().split("\n")]).toEqual([job, fields.map((field) => `${field}=${expected[field]}`)]);
    }
  }, 300_000);

  test("after all data plane secrets are rotated, the worker recovers from the restarts and the backups open with the new key", async () => {
    const measured = await underLoad("passwords of Postgres and MinIO, Convex's secret, the backups' key", () =>
      gvfx("secrets", "rotate", ...DATA_PLANE),
    );
    expect(measured).toMatchObject({ overlaps: 0, repeated: 0, smallestQuorum: 3 });
    await eventually(90, async () => expect((await gvfxLease<{ healthy: boolean }>("status")).healthy).toBe(true));
    // The repository opens with the key in Vault, and contains the backup that the rotation made.
    expect((await gvfxData(["backups"])).said).toMatch(/\d{4}-\d\d-\d\d/);
  }, 600_000);

  test("after all rotations a deploy would change nothing", async () => {
    await synthesizeLab();
    for (const stack of listLabStacks()) expect([stack, await terraform.hasChanges(stack)]).toEqual([stack, false]);
  }, 180_000);
});
