/** `gvfx hcp move-state` against a double of the API, and the refusals that apply until the states are moved. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Environment } from "../../../environments/schema";
import { errorReply } from "../../../lab/doubles/hcp/protocol";
import { HcpDouble, type HcpFault } from "../../../lab/doubles/hcp/server";
import { HcpClient } from "../../../scripts/systems/hcp";
import { hcpCommand } from "../../../scripts/deploy/hcp/command";
import { requireExistingState } from "../../../constructs/state/former-states";
import { parsed } from "../../command/support/parsed";
import { problem } from "../../command/support/problem";
import { expectTranscript, type Said } from "../../command/support/transcript";
import { environment } from "../../jobs/support/example-environment";
import { EMPTY_STACKS } from "../support/manifest";

const STATES = join(".gvfx", "state", "production");
const env: Environment = {
  ...environment,
  name: "production",
  backend: {
    kind: "hcp",
    hostname: "app.terraform.io",
    organization: "example-org",
    project: "platform",
    workspacePrefix: "gvfx",
  },
};
const home = process.cwd();
let folder: string;
let double: HcpDouble;
beforeEach(async () => {
  double = await HcpDouble.start({ tls: false });
  folder = mkdtempSync(join(tmpdir(), "gvfx-move-"));
  process.chdir(folder);
  const client = new HcpClient(double.address, "example-org", double.token);
  for (const stack of ["foundation", "app"]) await client.createWorkspace({ name: `gvfx-${stack}` }, "prj-1");
  double.changes.length = 0;
});
afterEach(async () => {
  process.chdir(home);
  rmSync(folder, { recursive: true });
  await double.close();
});

const state = (changes: object = {}) =>
  JSON.stringify({
    version: 4,
    terraform_version: "1.11.4",
    serial: 7,
    lineage: "of-the-file",
    outputs: { token: { value: "hidden-value", type: "string", sensitive: true } },
    resources: [{ type: "nomad_job", name: "it" }],
    ...changes,
  });
const keep = (stack: string, text = state(), at = STATES) => {
  mkdirSync(at, { recursive: true });
  writeFileSync(join(at, `${stack}.tfstate`), text);
};
/** Puts a state in a workspace. */
const has = async (stack: string, text: string): Promise<void> =>
  double.states.saveState(double.organization.workspace(`gvfx-${stack}`)!, Buffer.from(text));

const appLock = (): Record<string, unknown> => double.organization.workspace("gvfx-app")!.attributes;
const OWN_LOCK = { locked: true, "locked-reason": "gvfx moves a state" };
const UNAVAILABLE = errorReply(503, "service unavailable");

async function move(args: readonly string[] = []): Promise<Said> {
  const [written, errorOutput]: string[][] = [[], []];
  const command = hcpCommand(() => env, {
    variables: { TFE_TOKEN: double.token },
    write: (text) => written.push(text),
    synthesize: async () => ({ stacks: EMPTY_STACKS }),
    client: (of, token) =>
      new HcpClient(double.address, of.organization, token, { beforeRetry: async () => undefined }),
  });
  await parsed(command, ["move-state", ...args], (text) => void errorOutput.push(text));
  const status = process.exitCode;
  process.exitCode = undefined;
  expect([...written, ...errorOutput].join("\n")).not.toContain("hidden-value");
  return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status };
}
const moves = async (scene: string, args: readonly string[] = []): Promise<void> =>
  expectTranscript("hcp move-state", args, await move(args), [], scene);

test("move-state uploads each stack's Terraform state unchanged, and lists the local state files for deletion", async () => {
  keep("foundation");
  keep("app", state({ lineage: "of-app" }));
  writeFileSync(join(STATES, "app.tfstate.backup"), state());
  const files = ["foundation", "app"].map((stack) => join(STATES, `${stack}.tfstate`));
  expect(() => requireExistingState(env)).toThrow(problem("former-states", { files }));
  await moves("");
  expect([double.states.current("gvfx-foundation"), double.states.current("gvfx-app")]).toEqual([
    state(),
    state({ lineage: "of-app" }),
  ]);
  expect(double.organization.workspaces.map(({ attributes }) => attributes.locked)).toEqual([false, false]);
  expect(() => requireExistingState(env)).not.toThrow();
  await moves("moved already");
});

test("move-state resumes when it is run again after an interruption at any request", async () => {
  for (const at of [1, 2, 3]) {
    keep("app", state({ serial: at, outputs: {}, resources: [{ at }] }));
    double.changes.length = 0;
    double.failAtChange = at;
    expect((await move()).errorOutput).toMatch(/\b500\b/);
    expect(existsSync(join(STATES, "app.tfstate"))).toBe(true);
    double.failAtChange = undefined;
    await move();
    expect(appLock().locked).toBe(false);
    expect([JSON.parse(double.states.current("gvfx-app")!), readdirSync(STATES)]).toEqual([
      expect.objectContaining({ resources: [{ at }] }),
      ["app.tfstate.moved"],
    ]);
  }
});

test("move-state takes over and releases a workspace lock left by its own killed run, and uploads the state", async () => {
  keep("app");
  Object.assign(appLock(), OWN_LOCK);
  await move();
  expect([double.states.current("gvfx-app"), double.organization.workspace("gvfx-app")!.attributes.locked]).toEqual([
    state(),
    false,
  ]);
});

describe.each<[string, Omit<HcpFault, "request" | "times">]>([
  ["503", { reply: UNAVAILABLE }],
  ["429", { reply: errorReply(429, "too many requests") }],
  ["a closed connection", { reply: "reset" }],
  ["503 after taking effect", { reply: UNAVAILABLE, takesEffect: true }],
  ["a closed connection after taking effect", { reply: "reset", takesEffect: true }],
])("when a request twice ends in %s", (_name, fault) => {
  test.each([
    /gvfx-app$/,
    /\/lock$/,
    /state-versions$/,
    /unlock$/,
    /current-state-version$/,
    /hosted_state$/,
    /state$/,
  ])("one move-state uploads the state and releases the lock: %s", async (request) => {
    keep("app");
    double.faults.push({ ...fault, request, times: 2 });
    expect(await move()).toMatchObject({ status: 0, errorOutput: "" });
    expect([double.states.current("gvfx-app"), appLock().locked, double.faults[0].times]).toEqual([state(), false, 0]);
  });
});

test("move-state repeats the unlock while HCP Terraform is processing the state", async () => {
  keep("app");
  const reply = errorReply(400, "bad request", "The latest state version is still pending");
  double.faults.push({ request: /unlock$/, reply, times: 2 });
  expect([(await move()).status, appLock().locked]).toEqual([0, false]);
});

test.each([
  ["the unlock ends in 503", 503],
  ["the unlock ends in 409", 409],
  ["the unlock ends in 403", 403],
])("move-state fails on every run until its lock is released: %s", async (scene, status) => {
  keep("app");
  double.faults.push({ request: /unlock$/, reply: errorReply(status, "refused"), times: Infinity });
  expect((await move()).status).toBe(1);
  await moves(scene);
  expect([appLock().locked, readdirSync(STATES)]).toEqual([true, ["app.tfstate"]]);
  double.faults.length = 0;
  expect([(await move()).status, appLock().locked, readdirSync(STATES)]).toEqual([0, false, ["app.tfstate.moved"]]);
});

test("move-state releases its own lock when no state file is left", async () => {
  Object.assign(appLock(), OWN_LOCK);
  expect([(await move()).status, appLock().locked]).toEqual([0, false]);
});

test.each(["Locked by Terraform", null])("move-state keeps the same user's lock with the reason %s", async (reason) => {
  await has("app", state());
  Object.assign(appLock(), { locked: true, "locked-reason": reason });
  keep("app");
  expect((await move()).status).toBe(0);
  keep("app", state({ serial: 8, resources: [] }));
  expect([(await move()).status, appLock().locked, double.states.current("gvfx-app")]).toEqual([1, true, state()]);
});

test("move-state uploads nothing to a workspace that another user has locked, and keeps the local state file", async () => {
  keep("app");
  Object.assign(double.organization.workspace("gvfx-app")!, { lockedByOther: true }).attributes.locked = true;
  await moves("locked by somebody else");
  expect([double.states.current("gvfx-app"), existsSync(join(STATES, "app.tfstate"))]).toEqual([undefined, true]);
});

test.each([
  ["moved by Terraform's own migration", { lineage: "another", serial: 1 }],
  ["deployed from since", { serial: 9, resources: [] }],
])(
  "if the workspace's state was %s, it is not overwritten, and the local state file is renamed to .moved",
  async (scene, changes) => {
    await has("app", state(changes));
    keep("app");
    await moves(scene);
    expect([double.states.current("gvfx-app"), readdirSync(STATES)]).toEqual([state(changes), ["app.tfstate.moved"]]);
  },
);

test.each([
  ["another state", () => has("app", state({ lineage: "another", resources: [] }))],
  ["the same serial with other contents", () => has("app", state({ resources: [] }))],
  ["no workspace", () => keep("cutover")],
  ["a deploy under way", () => writeFileSync(join(STATES, ".app.tfstate.lock.info"), "{}")],
  ["half a file", () => keep("app", state().slice(0, 99))],
])("move-state uploads no stack's state if any one stack has this problem: %s", async (scene, arrange) => {
  keep("foundation");
  keep("app");
  await arrange();
  double.changes.length = 0;
  await moves(scene);
  expect([double.changes, existsSync(join(STATES, "foundation.tfstate"))]).toEqual([[], true]);
});

test("local state files to migrate are found through Terraform's recorded backend path, or in the folder given with --from", async () => {
  keep("app", state(), "of-old");
  expect(() => requireExistingState(env)).not.toThrow();
  const initialized = join("cdktf.out", "stacks", "app", ".terraform");
  mkdirSync(initialized, { recursive: true });
  writeFileSync(
    join(initialized, "terraform.tfstate"),
    JSON.stringify({ version: 3, backend: { type: "local", config: { path: "../../../of-old/app.tfstate" } } }),
  );
  expect(() => requireExistingState(env, "app")).toThrow(
    problem("former-states", { files: [join("of-old", "app.tfstate")] }),
  );
  expect(() => requireExistingState(env, "foundation")).not.toThrow();
  rmSync(initialized, { recursive: true });
  await moves("from a folder", ["--from", "of-old"]);
  expect(readFileSync(join("of-old", "app.tfstate.moved"), "utf8")).toBe(state());
});

test("no state migration is demanded for a destroyed stack's empty state file, or when the environment uses a local backend", () => {
  keep("app", state({ resources: [], outputs: {} }));
  expect(() => requireExistingState(env)).not.toThrow();
  keep("app");
  expect(() => requireExistingState({ ...env, backend: { kind: "local", folder: STATES } })).not.toThrow();
});
