/** `gvfx hcp init` against a double of the API. What the real service does with the same requests was not tried. */
import { parseEnvironment } from "../../../environments/parse";
import { production } from "../../../environments/example";
import { HcpClient } from "../../../scripts/systems/hcp";
import { hcpCommand } from "../../../scripts/deploy/hcp/command";
import { WORKSPACE_SETTINGS, desiredWorkspaces } from "../../../scripts/deploy/hcp/desired-workspaces";
import { formatRemainingSteps, type HcpSetupState } from "../../../scripts/deploy/hcp/remaining-steps";
import { STACK_IDS } from "../../../contracts/stacks";
import { parsed } from "../../command/support/parsed";
import { expectTranscript, type Said } from "../../command/support/transcript";
import { synthesizeStacks } from "../../stacks/support/synthesized";
import { synthesizeWithManifest } from "../support/manifest";
import { errorReply } from "../../../lab/doubles/hcp/protocol";
import { HcpDouble } from "../../../lab/doubles/hcp/server";
import type { Organization, Workspace } from "../../../lab/doubles/hcp/organization";

const backend = {
  kind: "hcp",
  hostname: "app.terraform.io",
  organization: "example-org",
  project: "tv-goldviewfx",
  workspacePrefix: "gvfx-production",
} as const;
const environment = parseEnvironment("production", { ...production, backend });
const CREDENTIALS = {
  VULTR_API_KEY: "vultr-value",
  TAILSCALE_OAUTH_CLIENT_ID: "id-value",
  TAILSCALE_OAUTH_CLIENT_SECRET: "secret-value",
  VAULT_TOKEN: "vault-value",
  CONSUL_HTTP_TOKEN: "consul-value",
  NOMAD_TOKEN: "of-the-shell-for-something-else",
  HCP_DATA_PLANE_NOMAD_TOKEN: "deployer-value",
  HCP_APP_NOMAD_TOKEN: "deployer-value",
  HCP_CUTOVER_NOMAD_TOKEN: "management-value",
};

const ROTATED = "rotated-value";

let double: HcpDouble;
let organization: Organization;
const start = async () => {
  double = await HcpDouble.start({ tls: false, pageSize: 2 });
  organization = double.organization;
};
beforeEach(start);
afterEach(() => double.close());
const workspace = (stack: string): Workspace => organization.workspace(`gvfx-production-${stack}`)!;

const ARGS = ["--agent-pool", "on-the-tailnet"];
async function init(
  args: readonly string[] = ARGS,
  variables: Readonly<Record<string, string | undefined>> = CREDENTIALS,
  env = environment,
): Promise<Said> {
  const [written, errorOutput]: string[][] = [[], []];
  const command = hcpCommand(() => env, {
    variables: { TFE_TOKEN: double.token, ...variables },
    write: (text) => written.push(text),
    synthesize: async () => ({ stacks: synthesizeWithManifest(env) }),
    client: (of, token) =>
      new HcpClient(double.address, of.organization, token, { beforeRetry: async () => undefined }),
  });
  await parsed(command, ["init", ...args], (text) => void errorOutput.push(text));
  const status = process.exitCode;
  process.exitCode = undefined;
  for (const value of [...Object.values(CREDENTIALS), ROTATED])
    expect([...written, ...errorOutput].join("\n")).not.toContain(value);
  return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status };
}
const inits = async (scene: string, ...run: Parameters<typeof init>): Promise<void> =>
  expectTranscript("hcp init", run[0] ?? ARGS, await init(...run), [], scene);

const names = (ids: readonly string[]) => ids.map((id) => organization.workspaceName(id));

test("hcp init creates a project and four agent-run workspaces, each with manual apply and its own credentials", async () => {
  expect((await init()).status).toBe(0);
  expect([...organization.projects.keys()]).toEqual(["tv-goldviewfx"]);
  expect(organization.workspaces.map(({ attributes }) => attributes.name)).toEqual(
    STACK_IDS.map((stack) => `gvfx-production-${stack}`),
  );
  for (const { attributes, variables, project } of organization.workspaces) {
    expect(attributes).toMatchObject({ ...WORKSPACE_SETTINGS, "agent-pool-id": "apool-1" });
    expect([project, variables.every(({ sensitive }) => sensitive)]).toEqual([
      organization.projects.get("tv-goldviewfx"),
      true,
    ]);
  }
  expect(
    Object.fromEntries(
      organization.workspaces.map(({ attributes, variables }) => [
        attributes.name,
        Object.fromEntries(variables.map(({ key, value }) => [key, value])),
      ]),
    ),
  ).toEqual({
    "gvfx-production-foundation": {
      VULTR_API_KEY: "vultr-value",
      TAILSCALE_OAUTH_CLIENT_ID: "id-value",
      TAILSCALE_OAUTH_CLIENT_SECRET: "secret-value",
      VAULT_TOKEN: "vault-value",
      CONSUL_HTTP_TOKEN: "consul-value",
    },
    "gvfx-production-data-plane": { NOMAD_TOKEN: "deployer-value" },
    "gvfx-production-app": { NOMAD_TOKEN: "deployer-value" },
    "gvfx-production-cutover": { NOMAD_TOKEN: "management-value", CONSUL_HTTP_TOKEN: "consul-value" },
  });
});

test("foundation's state is shared with the other stacks; run triggers chain foundation, data-plane and app, but not cutover", async () => {
  await init();
  expect(names(workspace("foundation").readers)).toEqual([
    "gvfx-production-data-plane",
    "gvfx-production-app",
    "gvfx-production-cutover",
  ]);
  for (const stack of ["data-plane", "app", "cutover"]) expect(workspace(stack).readers).toEqual([]);
  expect(organization.workspaces.map(({ triggers }) => names(triggers.map(({ source }) => source)))).toEqual([
    [],
    ["gvfx-production-foundation"],
    ["gvfx-production-data-plane"],
    [],
  ]);
});

test("each workspace shares its state with exactly the stacks that read it through terraform_remote_state", () => {
  const stacks = synthesizeStacks(environment);
  for (const { name, readers } of desiredWorkspaces(environment, backend, synthesizeWithManifest(environment))) {
    const found = STACK_IDS.filter((stack) =>
      Object.values(stacks[stack].data?.terraform_remote_state ?? {}).some(
        ({ config }) => (config as { workspaces: { name: string } }).workspaces.name === name,
      ),
    );
    expect([name, readers]).toEqual([name, found.map((stack) => `gvfx-production-${stack}`)]);
  }
});

test.each<[Partial<HcpSetupState>, string[]]>([
  [{}, []],
  [{ hasLocalStates: true }, ["hcp move-state"]],
  [{ missingKeys: ["VAULT_TOKEN"] }, ["hcp init"]],
  [{ missingKeys: ["NOMAD_TOKEN"] }, ["deploy foundation", "hcp init"]],
  [{ missingCaFile: "ca.pem" }, ["deploy foundation", "ca", "hcp init"]],
  [
    { hasLocalStates: true, missingKeys: ["VAULT_TOKEN", "NOMAD_TOKEN"], missingCaFile: "ca.pem" },
    ["hcp move-state", "hcp init", "deploy foundation", "ca", "hcp init"],
  ],
])("in the setup state %j, the commands listed as still needed before the deploy are %j", (state, commands) => {
  const done = { hasLocalStates: false, missingKeys: [], missingCaFile: undefined };
  const steps = formatRemainingSteps({ environment: "production", agentPool: "pool", ...done, ...state });
  expect(steps.match(/(?<=gvfx (-- )?)(hcp [\w-]+|deploy( foundation)?|ca|diff)/g)).toEqual([
    ...commands,
    "diff",
    "deploy",
  ]);
});

test("running hcp init a second time changes nothing", async () => {
  await init();
  const before = double.changes.length;
  await inits("again");
  expect(double.changes).toHaveLength(before);
});

test("hcp init --plan prints the changes that it would make, and makes none", async () => {
  await inits("planned", [...ARGS, "--plan"]);
  expect(double.changes).toEqual([]);
  await init();
  expect((await init([...ARGS, "--plan"])).status).toBe(0);
});

test("after an interruption at any point, the same command resumes to the same result", async () => {
  await init();
  const whole = double.changes.length;
  for (let failsAt = 1; failsAt <= whole; failsAt++) {
    await double.close();
    await start();
    double.failAtChange = failsAt;
    expect((await init()).errorOutput).toMatch(/\b500\b/);
    double.failAtChange = undefined;
    double.changes.length = failsAt - 1;
    await init();
    expect([failsAt, double.changes.length]).toEqual([failsAt, whole]);
    await inits("again");
  }
});

test("reverts forbidden manual settings: auto-apply, a run trigger for cutover, global state sharing", async () => {
  await init();
  const cutover = workspace("cutover");
  cutover.attributes["auto-apply"] = true;
  cutover.triggers.push({ id: "rt-by-hand", source: workspace("app").id });
  workspace("app").readers.push(cutover.id);
  workspace("foundation").attributes["global-remote-state"] = true;
  await inits("set by hand");
  expect([
    cutover.attributes["auto-apply"],
    cutover.triggers,
    workspace("app").readers,
    workspace("foundation").attributes["global-remote-state"],
  ]).toEqual([false, [], [], false]);
});

test("hcp init keeps a workspace variable that is already set, and for a missing one says where its value comes from", async () => {
  await inits("", ARGS, { ...CREDENTIALS, HCP_APP_NOMAD_TOKEN: undefined });
  workspace("app").variables.push({ key: "NOMAD_TOKEN", value: "given by hand", sensitive: true });
  expect((await init(ARGS, { ...CREDENTIALS, HCP_APP_NOMAD_TOKEN: undefined })).status).toBe(0);
  expect(workspace("app").variables).toEqual([{ key: "NOMAD_TOKEN", value: "given by hand", sensitive: true }]);
});

test("hcp init replaces a rotated token once, and --plan reports it without replacing it", async () => {
  await init();
  const rotated = { ...CREDENTIALS, HCP_APP_NOMAD_TOKEN: ROTATED };
  expect((await init([...ARGS, "--plan"], rotated)).status).toBe(2);
  expect(workspace("app").variables).toMatchObject([{ value: "deployer-value" }]);
  double.changes.length = 0;
  await inits("a rotated token", ARGS, rotated);
  await init(ARGS, rotated);
  expect(double.changes).toEqual([`PATCH /workspaces/${workspace("app").id}/vars/var-0`]);
  expect(workspace("app").variables).toMatchObject([{ key: "NOMAD_TOKEN", value: ROTATED, sensitive: true }]);
  expect(workspace("app").variables[0].description).not.toContain(ROTATED);
});

test("hcp init replaces a variable that has no fingerprint, and makes it sensitive", async () => {
  await init();
  workspace("app").variables = [{ key: "NOMAD_TOKEN", value: "revoked", sensitive: false }];
  await init();
  expect(workspace("app").variables).toMatchObject([{ value: "deployer-value", sensitive: true }]);
});

test("the shell's own credential never replaces a workspace's, which is then not reported as up to date", async () => {
  await init();
  double.changes.length = 0;
  await inits("another token in the shell", ARGS, { ...CREDENTIALS, CONSUL_HTTP_TOKEN: ROTATED });
  expect(double.changes).toEqual([]);
});

test("hcp init fails if a new value cannot replace one that comes from a variable set", async () => {
  await init();
  const app = workspace("app");
  const variables = app.variables.splice(0);
  organization.variableSets.push({
    id: "vs",
    name: "vs",
    global: false,
    projects: [],
    workspaces: [app.id],
    variables,
  });
  await inits("a rotated token in a variable set", ARGS, { ...CREDENTIALS, HCP_APP_NOMAD_TOKEN: ROTATED });
  expect(app.variables).toEqual([]);
});

test.each([/^GET/, /^POST/])("one hcp init completes although three requests %s end in 503", async (request) => {
  double.faults.push({ request, reply: errorReply(503, "service unavailable"), times: 3 });
  expect((await init()).status).toBe(0);
  await inits("again");
});

test("a create request whose response was lost makes no duplicate, and hcp init says to run it again", async () => {
  double.faults.push({ request: /^POST .*workspaces$/, reply: "reset", times: 1, takesEffect: true });
  await inits("a lost response");
  expect([(await init()).status, organization.workspaces.length]).toEqual([0, 4]);
});

test("an environment variable from a global, project or workspace variable set counts as present; a Terraform-category variable does not", async () => {
  await init();
  for (const each of organization.workspaces) each.variables = [];
  const variable = (key: string, category: "env" | "terraform" = "env") => ({
    key,
    value: "of the set",
    sensitive: true,
    category,
  });
  const set = (
    id: string,
    variables: ReturnType<typeof variable>[],
    to: { global?: boolean; projects?: string[]; workspaces?: string[] },
  ) => organization.variableSets.push({ id, name: id, global: false, projects: [], workspaces: [], ...to, variables });
  set("varset-all", [variable("CONSUL_HTTP_TOKEN"), variable("VAULT_TOKEN", "terraform")], { global: true });
  set(
    "varset-project",
    [variable("VULTR_API_KEY"), variable("TAILSCALE_OAUTH_CLIENT_ID"), variable("TAILSCALE_OAUTH_CLIENT_SECRET")],
    { projects: [organization.projects.get("tv-goldviewfx")!] },
  );
  set("varset-app", [variable("NOMAD_TOKEN")], { workspaces: [workspace("app").id, workspace("data-plane").id] });
  await inits("with variable sets", ARGS, {});
  expect(organization.workspaces.flatMap(({ variables }) => variables)).toEqual([]);
});

test("project-wide state sharing is kept on a workspace whose state other stacks read, and turned off on one whose state none reads", async () => {
  await init();
  for (const stack of ["foundation", "app"]) workspace(stack).attributes["project-remote-state"] = true;
  workspace("foundation").readers = [];
  await inits("shared with the project");
  expect(["foundation", "app"].map((stack) => workspace(stack).attributes["project-remote-state"])).toEqual([
    true,
    false,
  ]);
});

test("when HCP Terraform rejects a variable, the error shows its message with the variable's value redacted", async () => {
  const client = new HcpClient(double.address, "example-org", double.token);
  await init();
  await expect(
    client.createVariable(workspace("app").id, "NOMAD_TOKEN", "Key", "a secret that the answer repeats"),
  ).rejects.toThrow(/422: \(its value\) has already been taken/);
});

test.each<[string, ...Parameters<typeof init>]>([
  ["states in files", ARGS, CREDENTIALS, parseEnvironment("production", production)],
  ["no token", ARGS, { ...CREDENTIALS, TFE_TOKEN: "" }],
  ["a token that is not known", ARGS, { ...CREDENTIALS, TFE_TOKEN: "another" }],
  ["no such agent pool", ["--agent-pool", "nobody"]],
])("hcp init fails and changes nothing in HCP Terraform given: %s", async (scene, ...run) => {
  await inits(scene, ...run);
  expect(double.changes).toEqual([]);
});
