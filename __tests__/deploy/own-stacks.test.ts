/**
 * Every command takes the stacks and their order from the manifest. The project here has a stack before app, one after
 * it, and one that no other stack is related to, so a list of the platform's stacks fails these tests.
 */
import { cpSync, readFileSync, rmSync } from "node:fs";
import { AclPolicy } from "@cdktf/provider-nomad/lib/acl-policy";
import { NomadProvider } from "@cdktf/provider-nomad/lib/provider";
import { Variable } from "@cdktf/provider-nomad/lib/variable";
import { TerraformStack, type App } from "cdktf";
import { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import { declareStacks, ExtensionStack } from "../../index";
import { deployCommand } from "../../scripts/deploy/command";
import { checkStackDependencies } from "../../scripts/deploy/dependencies";
import { deployStack } from "../../scripts/deploy/deploy";
import { diffCommand } from "../../scripts/deploy/diff/command";
import { describeFailedPlan } from "../../scripts/deploy/diff/failed-plan";
import { desiredWorkspaces } from "../../scripts/deploy/hcp/desired-workspaces";
import { reviewCommand } from "../../scripts/deploy/review/command";
import { mergeDiffs } from "../../scripts/deploy/review/merge";
import { readFilesForRecoveryKit } from "../../scripts/keys/kit/files";
import { restoreFiles } from "../../scripts/keys/kit/restore-files";
import { listLabStacks } from "../../lab/commands/terraform";
import type { ProcedureClaim } from "../../scripts/procedure/claim-store";
import { doesRestoreClaimBlockDeploy } from "../../scripts/procedure/claims";
import { buildOperatorTerraformEnv } from "../../scripts/systems/operator/variables";
import { RunFailed } from "../../scripts/systems/run";
import { readSynthesizedStacks, type SynthesizedStack } from "../../scripts/systems/terraform/manifest";
import { ensureInitialized } from "../../scripts/systems/terraform/stack";
import type { Terraform } from "../../scripts/systems/terraform/terraform";
import { synthesize } from "../../synth";
import { parsed } from "../command/support/parsed";
import { environment } from "../jobs/support/example-environment";
import { NOW, put, stateText, useEmptyFolder } from "../keys/kit/support/fixture";
import { TerraformFolder } from "../systems/terraform/support/terraform";

const ORDER = ["foundation", "data-plane", "queue", "app", "cutover", "2nd", "extras", "other-cluster"];
const { namespace } = environment.nomad;
const STATES = ".gvfx/state/production";

function declare(app: App, env: Environment): void {
  const stacks = declareStacks(app, env);
  const mine = new Variable(stacks.app, "mine", { namespace, path: "team/notes", items: { a: "1" } });
  const queue = new ExtensionStack(new Construct(app, "nested"), "queue", { environment: env });
  new AclPolicy(queue, "policy", { name: "queue", rulesHcl: 'node { policy = "read" }' });
  stacks.app.addDependency(queue);
  const extras = new ExtensionStack(app, "extras", { environment: env });
  new Variable(extras, "copy", { path: "extras/copy", items: { from: mine.id } });
  new Variable(extras, "plain", { namespace, path: "extras/plain", items: { a: "1" } });
  const lifecycle = { ignoreChanges: ["items"] };
  new Variable(extras, "typed", { namespace, path: "extras/typed", items: { key: "set it in Nomad" }, lifecycle });
  new TerraformStack(app, "2nd");
  const other = new TerraformStack(app, "other-cluster");
  new NomadProvider(other, "nomad", { address: "https://nomad.invalid:4646" });
  new Variable(other, "foreign", { namespace, path: "foreign", items: { a: "1" } });
}

const project = new TerraformFolder();
let stacks: Record<string, SynthesizedStack>;
beforeAll(() => {
  synthesize(environment, project.path, declare);
  stacks = readSynthesizedStacks(project.path);
}, 120_000);
afterAll(() => project.remove());
useEmptyFolder();
beforeEach(() => cpSync(project.path, "cdktf.out", { recursive: true }));

const planOf = (...changes: readonly (readonly [address: string, action: string])[]) => ({
  format_version: "1.2",
  resource_changes: changes.map(([address, action]) => ({
    address,
    mode: "managed",
    type: address.split(".")[0],
    change: { actions: [action], before: {}, after: {} },
  })),
});

async function run(command: "deploy" | "diff" | "review", ...args: string[]) {
  const [planned, written, errors]: string[][] = [[], [], []];
  const plan = async (stack: string): Promise<undefined> => void planned.push(stack);
  const io = {
    variables: {},
    write: (text: string) => void written.push(text),
    logError: (text: string) => void errors.push(text),
    synthesize: async () => ({ stacks, held: 1 }),
    planner: () => plan,
    // A double of Terraform for a deployed platform without pending changes.
    terraform: () => ({ deployed: async () => ["nomad_namespace.x"], plan }) as unknown as Terraform,
    checkHealth: () => Promise.reject(new Error("only a first deploy checks the health")),
  };
  const create = { deploy: deployCommand, diff: diffCommand, review: reviewCommand }[command];
  await parsed(
    create(() => environment, io),
    args,
    io.logError,
  );
  const status = process.exitCode ?? 0;
  process.exitCode = undefined;
  return { status, planned, written: written.join("\n"), errors: errors.join("\n") };
}

describe("every stack is handled, in dependency order", () => {
  test.each([["diff"], ["deploy", "--yes"]] as const)("gvfx %s", async (command, ...args) => {
    expect(await run(command, ...args)).toMatchObject({ status: 0, planned: ORDER });
    expect((await run(command, "extras", "queue", ...args)).planned.filter((id) => /extras|queue/.test(id))).toEqual([
      "queue",
      "extras",
    ]);
    expect(await run(command, "constructor", ...args)).toMatchObject({
      status: 1,
      planned: [],
      errors: expect.stringContaining(ORDER.join(", ")),
    });
  });

  test("the list for the deploy workflow, the lab and a merged comment", async () => {
    expect(JSON.parse((await run("review", "touched")).written)).toEqual(ORDER);
    expect(listLabStacks("cdktf.out")).toEqual(ORDER);
    const merged = mergeDiffs([], { environment: "production", expected: ORDER, absent: "no plan" });
    expect(merged.stacks.map(({ stack }) => stack)).toEqual(ORDER);
  });

  test("HCP Terraform gets a workspace for each, with only the triggers, shared states and token that it needs", () => {
    const backend = {
      kind: "hcp",
      hostname: "hcp.invalid",
      organization: "o",
      project: "p",
      workspacePrefix: "w",
    } as const;
    const env = { ...environment, backend };
    synthesize(env, "hcp", declare);
    const workspaces = desiredWorkspaces(env, backend, readSynthesizedStacks("hcp"));
    expect(workspaces.map(({ stack }) => stack)).toEqual(ORDER);
    expect(Object.fromEntries(workspaces.map((workspace) => [workspace.stack, workspace]))).toMatchObject({
      app: { readers: ["w-extras"], triggeredBy: ["w-data-plane", "w-queue"] },
      cutover: { triggeredBy: [] },
      queue: { readers: [], variables: [{ purpose: expect.stringContaining("management-token") }] },
      extras: {
        triggeredBy: ["w-app"],
        variables: [{ from: ["HCP_EXTRAS_NOMAD_TOKEN"], purpose: "foundation's deployer-token" }],
      },
      "2nd": { triggeredBy: [], variables: [] },
      "other-cluster": { variables: [] },
    });
  }, 120_000);
});

describe("a stack that main.ts no longer declares", () => {
  test.each([["diff"], ["deploy", "--yes"]] as const)(
    "gvfx %s names it while its state has resources",
    async (command, ...args) => {
      put(`${STATES}/gone.tfstate`, stateText(1));
      put(`${STATES}/emptied.tfstate`, '{"resources":[]}');
      const { planned, errors } = await run(command, ...args);
      expect([planned, errors.match(/no stack \w+/g)]).toEqual([ORDER, ["no stack gone"]]);
      expect(readFileSync(`${STATES}/gone.tfstate`, "utf8")).toBe(stateText(1));
    },
  );

  test("the offline diff says that its resources stay", async () => {
    const manifest = JSON.parse(readFileSync("cdktf.out/manifest.json", "utf8")) as { stacks: { extras?: unknown } };
    delete manifest.stacks.extras;
    put("cdktf.out/manifest.json", JSON.stringify(manifest));
    expect(JSON.parse((await run("review", "diff", project.path, "--json")).written).stacks).toMatchObject([
      {
        stack: "extras",
        changes: ["copy", "plain", "typed"].map((name) => ({ what: `variable extras/${name}`, action: "forget" })),
        notes: [expect.any(String)],
      },
    ]);
  });
});

describe("Nomad's ACLs", () => {
  const rulesOf = (role: string): string =>
    String(
      Object.values(stacks.foundation.terraform.resource!.nomad_acl_policy).find(
        ({ name }) => name === `${namespace}-${role}`,
      )!.rules_hcl,
    );
  const grants = (role: string): Record<string, unknown> =>
    Object.fromEntries(
      [...rulesOf(role).matchAll(/path "((?:team|extras|foreign)[^"]*)" \{\s*capabilities = (.*)/g)].map(
        ([, path, capabilities]) => [path, JSON.parse(capabilities)],
      ),
    );

  test("the deployer may write exactly the declared variables, and the reader may read only those that reviewers can see anyway", () => {
    const all = ["read", "write", "destroy"];
    for (const role of ["deployer", "operator"])
      expect(grants(role)).toEqual({ "team/notes": all, "extras/copy": all, "extras/plain": all, "extras/typed": all });
    expect([grants("reader"), grants("guardian")]).toEqual([{ "team/notes": ["read"], "extras/plain": ["read"] }, {}]);
    expect(rulesOf("deployer")).toMatch(/namespace "default" \{\n {2}variables \{\n {4}path "extras\/copy"/);
  });

  describe("with local states", () => {
    const { NOMAD_TOKEN } = process.env;
    beforeEach(() => void delete process.env.NOMAD_TOKEN);
    afterAll(() => void Object.assign(process.env, NOMAD_TOKEN && { NOMAD_TOKEN }));
    const state = (type: string, attributes: object): string =>
      JSON.stringify({
        outputs: { "deployer-token": { value: "deployer" }, "management-token": { value: "management" } },
        resources: [{ type, instances: [{ attributes }] }],
      });
    const deployFoundation = (rules_hcl: string): void =>
      put(`${STATES}/foundation.tfstate`, state("nomad_acl_policy", { name: `${namespace}-deployer`, rules_hcl }));
    const tokenOf = (stack: string) => buildOperatorTerraformEnv(environment, stack).NOMAD_TOKEN;

    test("a stack gets the deployer's token unless it needs more, and none if it does not use this cluster", () => {
      deployFoundation(rulesOf("deployer"));
      expect(Object.fromEntries(ORDER.slice(1).map((stack) => [stack, tokenOf(stack)]))).toEqual({
        "data-plane": "deployer",
        queue: "management",
        app: "deployer",
        cutover: "management",
        "2nd": undefined,
        extras: "deployer",
        "other-cluster": undefined,
      });
      expect(buildOperatorTerraformEnv(environment, "extras")).toHaveProperty("NOMAD_CACERT", undefined);
      expect(buildOperatorTerraformEnv(environment, "other-cluster")).not.toHaveProperty("NOMAD_CACERT");
    });

    test("a variable can be created before foundation grants it, and deleted after foundation has stopped", () => {
      deployFoundation(rulesOf("deployer").replace("team/notes", "team/earlier"));
      expect([tokenOf("app"), tokenOf("extras")]).toEqual(["management", "deployer"]);
      put(`${STATES}/extras.tfstate`, state("nomad_variable", { namespace, path: "extras/copy" }));
      expect(tokenOf("extras")).toBe("management");
    });
  });

  test("a refusal names the way out", () => {
    const said =
      "Error: error checking for ACL policy: Unexpected response code: 403 (Permission denied)\n  with nomad_acl_policy.mine,";
    expect(describeFailedPlan("app", new RunFailed("terraform plan", 1, said), new Map())).toMatchObject({
      problem: expect.stringMatching(/\nFix: .*gvfx deploy foundation/),
    });
  });
});

test("a prerequisite without resources blocks a deploy only until it has published its cross-stack values", async () => {
  const check = (actions: string[]) =>
    checkStackDependencies(environment, ["extras"], {
      deployed: async () => [],
      plan: async () => ({ ...planOf(), output_changes: { "cross-stack-output-x": { actions } } }),
    });
  expect([(await check(["create"])).refused.length, (await check(["no-op"])).refused]).toEqual([1, []]);
});

test("an unfinished restore blocks an own stack as long as it blocks app", () => {
  const blocks = (deployable: string[]) =>
    doesRestoreClaimBlockDeploy({ kind: "restore", deployable } as unknown as ProcedureClaim, ["extras"]);
  expect([blocks(["data-plane"]), blocks(["data-plane", "app"])]).toEqual([true, false]);
});

test("an unconfirmed deploy applies only the selected changes, and names the others", async () => {
  const [targeted, said, applied]: unknown[][] = [[], [], []];
  await deployStack(environment, "extras", {
    terraform: {
      async plan(_, __, { targets } = {}) {
        targeted.push(targets);
        return planOf(
          ["terraform_data.wanted", "update"],
          ...(targets ? [] : [["nomad_variable.mine", "delete"] as const]),
        );
      },
      show: () => Promise.reject(new Error("no plan was saved")),
      applyPlan: async () => void applied.push(targeted.at(-1)),
    },
    only: ({ type }) => type === "terraform_data",
    say: (line) => said.push(line),
  });
  expect([applied, said]).toEqual([[["terraform_data.wanted"]], [expect.stringContaining("nomad_variable.mine")]]);
});

test("Terraform is initialized again when a stack gains a module, or a module's version changes", async () => {
  let runs = 0;
  const counts = [];
  for (const module of [
    undefined,
    { source: "a/b/c", version: "1" },
    { source: "a/b/c", version: "1", input: 2 },
    { source: "a/b/c", version: "2" },
  ]) {
    put("stack/cdk.tf.json", JSON.stringify({ terraform: {}, module: module && { m: module } }));
    await ensureInitialized("stack", async () => runs++);
    counts.push(runs);
  }
  expect(counts).toEqual([1, 2, 2, 3]);
});

test("a recovery kit holds the own stacks' states and the app's files, and restores them without overwriting any", () => {
  const files = {
    [`${STATES}/foundation.tfstate`]: stateText(1),
    [`${STATES}/extras.tfstate`]: stateText(2),
    [`${STATES}/gone.tfstate`]: stateText(3),
    "cdktf.json": '{ "app": "npx ts-node main.ts" }',
    "main.ts": 'import "./own/extras";',
    "own/extras.ts": 'new HclJob(stack, "whoami", { file: "jobs/whoami.nomad.hcl" });',
    "jobs/whoami.nomad.hcl": 'job "whoami" {}',
  };
  for (const [path, text] of Object.entries(files)) put(path, text);
  const kept = new Map([...readFilesForRecoveryKit(environment)].filter(([path]) => path in files));
  expect([...kept.keys()].sort()).toEqual(Object.keys(files).sort());

  for (const path of [".gvfx", "own", "jobs", "cdktf.out"]) rmSync(path, { recursive: true });
  put("main.ts", "// newer");
  const kit = {
    environment: "production",
    createdAt: NOW.toISOString(),
    files: kept,
    secrets: {},
    cutover: { keys: {}, ledger: {} },
  };
  expect(() => restoreFiles(kit, "refuse", () => environment, NOW)).toThrow(/main\.ts: differs/);
  expect(readFileSync("main.ts", "utf8")).toBe("// newer");
  expect(restoreFiles(kit, "overwrite", () => environment, NOW).join("\n")).not.toContain("not in use");
  for (const [path, text] of Object.entries(files)) expect(readFileSync(path, "utf8")).toBe(text);
});
