/** A kit of real Nomad and Consul dev agents with foundation's policies, opened by the real age and unzip. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { readEnvironmentFile } from "../../../environments/from-file";
import { parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import { restoreCutoverStateFromKit } from "../../../scripts/keys/kit/cutover";
import { readSecrets } from "../../../scripts/keys/kit/secrets";
import { readRecoveryKitStatus } from "../../../scripts/keys/kit/status";
import { fillMissingSecrets } from "../../../scripts/keys/secrets/fill";
import { connectToProcedureClaimStore } from "../../../scripts/procedure/open-claims";
import { connect } from "../../../scripts/systems/connect";
import { ConsulCluster } from "../../../scripts/systems/consul/cluster";
import { request, requireStatus200 } from "../../../scripts/systems/http";
import { NomadVariablesClient } from "../../../scripts/systems/nomad/variables";
import { expectTranscript } from "../../command/support/transcript";
import { colocated } from "../../environments/support/colocated";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { gvfxSecrets, missingProgram, startConsul, startNomad, type DevServer } from "../secrets/support/dev-servers";
import { nomadPolicies } from "../secrets/support/nomad-policies";
import { FOUNDATION, gvfxKit, put, stateText, useEmptyFolder } from "./support/fixture";

const PASSPHRASE = "correct horse battery staple";
const LEDGER_ENTRY = "gvfx/cutover/000001";
const withoutAge = spawnSync("age", ["--version"]).status === 0 ? undefined : "age is not on PATH";

describeUnless(missingProgram("nomad") ?? missingProgram("consul"), "the recovery kit", () => {
  const declared = parseEnvironment("production", colocated);
  const policies = nomadPolicies(declared);
  const tokens: Record<string, string> = {};
  let nomad: DevServer;
  let consul: DevServer;
  let env: Environment;
  let kv: ConsulCluster;
  let recipient: string;

  const variablesOf = (role: string) => ({
    NOMAD_TOKEN: tokens[role],
    CONSUL_HTTP_ADDR: consul.address,
    CONSUL_HTTP_TOKEN: "any",
    // The dev agent has no TLS.
    NOMAD_CACERT: __filename,
  });
  const as = (role: string) => connect(env, variablesOf(role));
  const kit = (args: readonly string[], role = "operator", io = {}) =>
    gvfxKit(() => env, args, { variables: variablesOf(role), ...io });
  const create = (role?: string) => kit(["create", "../kit.age", "--recipient", recipient], role);
  const stored = async () => (await readSecrets(env, as("operator").secrets(""))).secrets;

  async function wipe(): Promise<void> {
    const variables = new NomadVariablesClient(as("management").nomad("management"));
    for (const path of await variables.list()) await variables.remove(path);
    await kv.writeAll("gvfx", { "worker-owner": undefined, traffic: undefined, "evidence/watch": undefined });
  }

  beforeAll(async () => {
    [nomad, consul] = await Promise.all([startNomad(), startConsul()]);
    const send = async (path: string, body?: unknown): Promise<string> => {
      const headers: Record<string, string> = tokens.management ? { "x-nomad-token": tokens.management } : {};
      const response = await request(`${nomad.address}/v1/${path}`, {
        method: "PUT",
        headers,
        body: JSON.stringify(body),
      });
      return requireStatus200(response, path).text;
    };
    const secretId = (text: string): string => (JSON.parse(text) as { SecretID: string }).SecretID;
    tokens.management = secretId(await send("acl/bootstrap"));
    await send("namespace/gvfx", { Name: "gvfx" });
    for (const role of ["operator", "reader"]) {
      const policy = policies.find(({ Name }) => Name === `gvfx-${role}`)!;
      await send(`acl/policy/${policy.Name}`, policy);
      tokens[role] = secretId(await send("acl/token", { Type: "client", Policies: [policy.Name] }));
    }
    env = { ...declared, nodes: [], nomad: { ...declared.nomad, address: nomad.address } } as unknown as Environment;
    kv = new ConsulCluster([consul.address], "any");
  });
  afterAll(() => Promise.all([nomad?.stop(), consul?.stop()]));

  useEmptyFolder();
  beforeEach(async () => {
    const age = await import("age-encryption");
    const identity = await age.generateIdentity();
    recipient = await age.identityToRecipient(identity);
    put("../key.txt", identity);
    put(FOUNDATION, stateText(7));
    await wipe();
    await fillMissingSecrets(env, as("operator").secrets(""), async ({ origin }, required) =>
      required && origin === "operator" ? "given" : undefined,
    );
    await kv.writeAll("gvfx", { "worker-owner": "nomad", traffic: "nomad", "evidence/watch": "pass" });
    await new NomadVariablesClient(as("management").nomad("management")).create(LEDGER_ENTRY, { entry: "finished" });
  });

  test('restores secrets and cutover records into an empty cluster, and sets worker-owner to "nobody" so that no worker trades', async () => {
    await gvfxSecrets(env, ["put", "BACKUP_KEY", "--file", "-", "--overwrite"], {
      variables: variablesOf("operator"),
      readInput: () => "the next backup key",
    });
    const secrets = await stored();
    expect(Object.keys(secrets["ops/backup"]).sort()).toEqual(["BACKUP_KEY", "BACKUP_KEY_BEFORE"]);
    const args = ["../kit.age", "--recipient", recipient];
    expectTranscript("kit create", args, await create(), [
      [recipient, "age1…"],
      [/\d+ secrets/g, "‹n› secrets"],
    ]);
    expect(readdirSync("..").sort()).toEqual(["clone", "key.txt", "kit.age"]);

    await wipe();
    const restore = () => kit(["restore", "../kit.age", "--identity", "../key.txt", "--secrets"], "management");
    expect(await restore()).toMatchObject({ status: 0 });
    expect(await stored()).toEqual(secrets);
    const values = await kv.readAll("gvfx/worker-owner", "gvfx/traffic", "gvfx/evidence/watch");
    expect(values.map(({ Value }) => Value)).toEqual(["nobody", "nomad", "pass"]);
    expect(await new NomadVariablesClient(as("reader").nomad("reader")).read(LEDGER_ENTRY)).toEqual({
      entry: "finished",
    });

    await kv.set("gvfx/worker-owner", "legacy");
    expect(await restore()).toMatchObject({ status: 0 });
    expect((await kv.read("gvfx/worker-owner"))?.value).toBe("legacy");
  });

  // Each release's `kit create` wrote its kit, from real agents. The environment file is that release's production.ts,
  // which re-exports "#former-production". That of 4f862bd also sets `nomad.authorityFile`.
  test.each([
    ["4f862bd", "environments/mine.ca.pem"],
    ["267237fa", "environments/production.ca.pem"],
  ])("of release %s restores its files, secrets and cutover records", async (release, caFile) => {
    await wipe();
    rmSync(FOUNDATION);
    const releases = join(__dirname, "releases");
    const args = ["restore", join(releases, `${release}.kit`), "--identity", join(releases, "identity.txt")];
    const load = () => parseEnvironment("production", readEnvironmentFile(resolve("environments/production.ts")));
    expect(await gvfxKit(load, args)).toMatchObject({ status: 0, written: expect.stringContaining("migrated") });
    expect([load().nomad.caFile, existsSync(caFile)]).toEqual([caFile, true]);
    expect(readFileSync(FOUNDATION, "utf8")).toBe(stateText(7));

    const restored = { ...load(), nodes: env.nodes, nomad: { ...load().nomad, address: nomad.address } };
    const variables = variablesOf("management");
    expect(await gvfxKit(() => restored, [...args, "--secrets"], { variables })).toMatchObject({ status: 0 });
    const { secrets, lacking } = await readSecrets(restored, as("operator").secrets(""));
    expect([lacking, Object.values(secrets).flatMap(Object.keys).length]).toEqual([[], 19]);
    expect(secrets["ops/backup"].BACKUP_KEY).toBe("the next backup key");
    const values = await kv.readAll("gvfx/worker-owner", "gvfx/traffic", "gvfx/evidence/watch");
    expect(values.map(({ Value }) => Value)).toEqual(["nobody", "nomad", "pass"]);
    expect(await new NomadVariablesClient(as("reader").nomad("reader")).read(LEDGER_ENTRY)).toEqual({
      entry: "finished",
    });
  });

  test("restores the worker-owner and traffic keys under the new prefix after the namespace has changed", async () => {
    const keys = { "former/worker-owner": "nomad", "former/traffic": "nomad" };
    await wipe();
    expect((await restoreCutoverStateFromKit(as("management"), { keys, ledger: {} })).failures).toEqual([]);
    const values = await kv.readAll("gvfx/worker-owner", "gvfx/traffic");
    expect(values.map(({ Value }) => Value)).toEqual(["nobody", "nomad"]);
  });

  test("is reported as stale when the Terraform state, the secrets or the cutover ledger change after its creation", async () => {
    const status = (role = "operator") => readRecoveryKitStatus(as(role));
    expect(await status()).toMatchObject({ state: "missing", fix: expect.stringContaining("kit create") });
    await create();
    put(FOUNDATION, stateText(8));
    const variables = new NomadVariablesClient(as("management").nomad("management"));
    await variables.create("gvfx/cutover/guardian/1", { entry: "seen" });
    expect(await status()).toMatchObject({ state: "current" });
    expect(await status("reader")).toMatchObject({ state: "unknown", unchecked: expect.stringMatching(/^secrets/) });

    put(FOUNDATION, stateText(9, "a", "another"));
    put(env.nomad.rotationFile, "{}");
    expect(await status("reader")).toMatchObject({ state: "stale", changed: [FOUNDATION, env.nomad.rotationFile] });
    const store = as("operator").secrets("");
    await store.write("app/trading", { BINGX_API_KEY: "new" }, await store.read("app/trading"));
    await variables.create("gvfx/cutover/000002", { entry: "plan" });
    expect((await status()).changed.slice(2)).toEqual(["secrets", "cutover ledger"]);
  });

  test("the passphrase is prompted for twice, and only the right one opens the kit", async () => {
    const typed = (...answers: string[]) => ({ prompt: async () => answers.shift()! });
    for (const answers of [["short"], [PASSPHRASE, "correct horse battery"]])
      expect(await kit(["create", "../kit.age"], "operator", typed(...answers))).toMatchObject({ status: 1 });
    expect(await kit(["create", "../kit.age"], "operator", typed(PASSPHRASE, PASSPHRASE))).toMatchObject({ status: 0 });
    rmSync(".gvfx", { recursive: true });
    expect((await kit(["restore", "../kit.age"], "operator", typed("wrong"))).errorOutput).toContain("does not open");
    await kit(["restore", "../kit.age"], "operator", { variables: { GVFX_KIT_PASSPHRASE: PASSPHRASE } });
    expect(readFileSync(FOUNDATION, "utf8")).toBe(stateText(7));
  });

  test.each<[string, () => unknown, string, string]>([
    ["without foundation's state", () => rmSync(FOUNDATION), "operator", "missing or empty"],
    ["with a damaged state", () => put(FOUNDATION, "{"), "operator", "not a Terraform state"],
    ["while Terraform runs", () => put(".gvfx/state/production/.app.tfstate.lock.info", "{}"), "operator", "locked"],
    ["from an empty store", wipe, "operator", "BACKUP_KEY"],
    ["with the reader's token", () => undefined, "reader", "may not read"],
  ])("no kit is written %s", async (_, prepare, role, reason) => {
    await prepare();
    expect(await create(role)).toMatchObject({
      status: role === "reader" ? 2 : 1,
      errorOutput: expect.stringContaining(reason),
    });
    expect([existsSync("../kit.age"), (await readRecoveryKitStatus(as("operator"))).state]).toEqual([false, "missing"]);
  });

  test("no kit is written while a deploy is running, or if the output file already exists", async () => {
    const deploy = await connectToProcedureClaimStore(as("operator")).takeForDeploy(["foundation"]);
    const refused = await create().finally(() => deploy.release());
    expect([refused.status, refused.errorOutput]).toEqual([1, expect.stringContaining("a deploy")]);
    put("../kit.age", "an earlier kit");
    expect([(await create()).status, readFileSync("../kit.age", "utf8")]).toEqual([1, "an earlier kit"]);
  });

  describeUnless(withoutAge, "without the gvfx CLI", () =>
    test("the age and unzip programs can open the kit", async () => {
      await create();
      execFileSync("age", ["--decrypt", "--identity", "../key.txt", "--output", "kit.zip", "../kit.age"]);
      const unzip = (entry: string): string => execFileSync("unzip", ["-p", "kit.zip", entry], { encoding: "utf8" });
      expect(unzip(`files/${FOUNDATION}`)).toBe(stateText(7));
      expect(JSON.parse(unzip("secrets.json"))).toEqual(await stored());
    }),
  );
});
