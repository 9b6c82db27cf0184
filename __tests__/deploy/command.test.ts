/**
 * `gvfx deploy` with a double of Terraform: prompts, refusals, applies and output. The lab tests use the real
 * Terraform.
 */
import { createWriteStream, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { ZipFile } from "yazl";
import { postgresJob } from "../../constructs/jobs/postgres";
import { renderJobJson } from "../../constructs/nomad/render";
import { deployCommand } from "../../scripts/deploy/command";
import type { VolumeInitializationClients } from "../../scripts/deploy/first-deploy/volumes";
import { createHcpRunWaitReasonLogger } from "../../scripts/systems/terraform/hcp-run-waits";
import { RunFailed } from "../../scripts/systems/run";
import type { Terraform } from "../../scripts/systems/terraform/terraform";
import { connectToProcedureClaimStore } from "../../scripts/procedure/open-claims";
import { connect } from "../../scripts/systems/connect";
import { createConsulHaltStore } from "../../scripts/trading/halt-store";
import { parsed } from "../command/support/parsed";
import { expectTranscript } from "../command/support/transcript";
import { ConsulDouble, TOKEN } from "../worker/support/consul-double";
import { environment, pinned } from "../jobs/support/example-environment";

const ORDER = ["foundation", "data-plane", "app", "cutover"];
const STACKS = Object.fromEntries(ORDER.map((id, at) => [id, { dependencies: ORDER.slice(0, at), terraform: {} }]));

const home = process.cwd();
let folder: string;
let consul: ConsulDouble;
const withConsul = () => ({ CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url });
const claims = () => connectToProcedureClaimStore(connect(environment, withConsul(), () => ""));
beforeEach(async () => {
  consul = await new ConsulDouble().start();
  folder = mkdtempSync(join(tmpdir(), "gvfx-deploy-"));
  process.chdir(folder);
});
afterEach(async () => {
  await consul.close();
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

const change = (type: string, name: string, action: string) => ({
  format_version: "1.2",
  resource_changes: [
    {
      address: `${type}.${name}`,
      mode: "managed",
      type,
      name,
      change: {
        actions: [action],
        before: action === "create" ? null : { a: 1 },
        after: action === "delete" ? null : { a: 2 },
        after_unknown: {},
        before_sensitive: {},
        after_sensitive: {},
      },
    },
  ],
});
const NAMESPACE = change("nomad_namespace", "x", "create");
const ROLLOUT = change("nomad_job", "gvfx-postgres", "update");
const IDENTITY = change("vault_policy", "app", "update");

interface Fixture {
  /** Each stack's plan. @default no changes */
  readonly plans?: Readonly<Record<string, unknown>>;
  /** Stacks that have no state. @default none */
  readonly absent?: readonly string[];
  /** The reply to the prompt. @default no terminal */
  readonly answer?: string;
  readonly planning?: (stack: string) => Promise<void>;
  readonly applying?: (stack: string, say: (line: string) => void) => Promise<void>;
  /** Secrets that are missing from Vault. @default none */
  readonly lacked?: readonly string[];
  /** Output lines of a script on the data node. @default none */
  readonly dataNode?: readonly string[];
  /** The shell's environment variables. @default those of the Consul double */
  readonly variables?: Readonly<Record<string, string>>;
}

async function deploy(
  args: readonly string[],
  {
    plans = {},
    absent = [],
    answer,
    planning = async () => undefined,
    applying = async () => undefined,
    lacked = [],
    dataNode = [],
    variables = withConsul(),
  }: Fixture = {},
) {
  const [written, errorOutput, did]: string[][] = [[], [], []];
  const terraform = {
    folder: (stack: string) => join("cdktf.out", "stacks", stack),
    deployed: async (stack: string) => (absent.includes(stack) ? [] : ["nomad_namespace.x"]),
    plan: async (stack: string, file: string) => {
      await planning(stack);
      mkdirSync(join(file, ".."), { recursive: true });
      writeFileSync(file, stack);
      if (plans[stack] instanceof Error) throw plans[stack];
      return plans[stack];
    },
    show: async (stack: string) => plans[stack],
    applyPlan: async (stack: string, file: string, { say }: { readonly say: (line: string) => void }) => {
      did.push(`apply ${basename(file)}`);
      await applying(stack, say);
    },
  } as unknown as Terraform;
  process.exitCode = undefined;
  const ask = answer === undefined ? undefined : async (question: string) => (written.push(question), answer);
  const logError = (text: string): void => void errorOutput.push(text);
  const command = deployCommand(() => environment, {
    variables,
    write: (text) => written.push(text),
    logError,
    ask,
    terraform: () => terraform,
    synthesize: async () => ({ stacks: STACKS, held: 7 }),
    lackedSecrets: async () => lacked,
    volumes: () => ({ onDataNode: async () => dataNode }) as unknown as VolumeInitializationClients,
    reviewFoundation: async () => undefined,
    checkHealth: () => Promise.reject(new Error("only a first deploy checks the health")),
  });
  await parsed(command, args, logError);
  const status = process.exitCode;
  process.exitCode = undefined;
  return { did, status, written: written.join("\n"), errorOutput: errorOutput.join("\n") };
}

/** Runs a deploy and compares its output with the transcript's scene. @returns the actions performed */
async function deploys(scene: string, args: readonly string[], fixture?: Fixture): Promise<readonly string[]> {
  const { did, ...said } = await deploy(args, fixture);
  const changing = [
    [/deployed in \d+ s/g, "deployed in ‹n› s"],
    [/\[ +\d+ s\]/g, "[‹n› s]"],
    [/of \S+@\S+, since .* UTC/g, "of ‹somebody›, since ‹then›"],
  ] as const;
  expectTranscript("deploy", args, said, changing, scene);
  return did;
}

const PLANS = join(".gvfx", "plans", environment.name);

test("deploy applies the saved Terraform plan once the operator confirms it, and then deletes the plan file", async () => {
  const { did, status } = await deploy(["app"], { plans: { app: NAMESPACE }, answer: "y" });
  expect([did, status, readdirSync(PLANS)]).toEqual([["apply app.tfplan"], 0, []]);
});

test.each([["n"], [""], ["app"]])(
  "answering %j at the confirmation prompt deploys nothing and exits with 1",
  async (answer) => {
    expect(await deploys("not confirmed", ["app"], { plans: { app: NAMESPACE }, answer })).toEqual([]);
  },
);

test("jobs are not deployed during an unfinished restore in place", async () => {
  const restore = await claims().take("restore", "restore");
  const plans = { app: NAMESPACE, foundation: NAMESPACE };
  expect(await deploys("during a restore", ["app", "--yes"], { plans })).toEqual([]);
  await restore.suspend();
  expect((await deploy(["app", "--yes", "--alone"], { plans })).did).toEqual([]);
  expect((await deploy(["foundation", "--yes"], { plans })).did).toEqual(["apply foundation.tfplan"]);
  await restore.release();
  expect((await deploy(["app", "--yes", "--alone"], { plans })).did).toEqual(["apply app.tfplan"]);
});

test.each([0, 1])(
  "deploy holds the Consul lock during terraform apply, and has released it when it exits with status %d",
  async (code) => {
    let during: unknown;
    const applying = async () => {
      during = await claims().all();
      if (code) throw new Error("apply failed");
    };
    expect((await deploy(["app", "--yes"], { plans: { app: NAMESPACE }, applying })).status).toBe(code);
    expect(during).toMatchObject([{ kind: "deploy" }]);
    expect(await claims().all()).toEqual([]);
  },
);

test.each([
  ["another major version of Postgres", ["18", "glibc 2.36"]],
  ["another collation version of Postgres", ["17", "glibc 2.41"]],
])("%s is refused before the apply, even with --yes", async (scene, planned) => {
  const job = (image: string) => ({
    jobspec: JSON.stringify({ TaskGroups: [{ Name: "postgres", Tasks: [{ Name: "postgres", Config: { image } }] }] }),
  });
  const plan = structuredClone(ROLLOUT);
  Object.assign(plan.resource_changes[0].change, {
    before: job("postgres@sha256:aa"),
    after: job("postgres@sha256:bb"),
  });
  const fixture = { plans: { "data-plane": plan }, dataNode: ["17", "glibc 2.36", ...planned] };
  expect(await deploys(scene, ["data-plane", "--yes"], fixture)).toEqual([]);
});

describe("a plan that moves Postgres to another node", () => {
  const rendered = renderJobJson(postgresJob(environment, pinned));
  const planOf = (from: string, to: string) => {
    const plan = structuredClone(ROLLOUT);
    const [before, after] = [from, to].map((node) => ({ jobspec: rendered.replaceAll("server-1", node) }));
    Object.assign(plan.resource_changes[0].change, { before, after });
    return { "data-plane": plan };
  };
  const plans = planOf("server-2", "server-1");
  const args = ["data-plane", "--alone"];
  const applied = ["apply data-plane.tfplan"];
  const haltTrading = () =>
    createConsulHaltStore(connect(environment, withConsul(), () => "")).update(() => ({
      state: "halted",
      since: "2026-11-26T03:00:00.000Z",
      reason: "a test",
    }));

  test.each(["data-plane", "server-1"])(
    "is refused without a restore, with --yes and the answer %s",
    async (answer) => {
      expect(await deploy([...args, "--yes"], { plans, answer })).toMatchObject({
        did: [],
        status: 1,
        errorOutput: expect.stringMatching(/from server-2 to server-1[^]*Fix: .*data restore --in-place/),
      });
    },
  );

  test("needs only the usual confirmation after a restore in place", async () => {
    await (await claims().take("restore", "restore")).suspend({ deployable: ["data-plane"] });
    expect((await deploy(args, { plans, answer: "data-plane" })).did).toEqual(applied);
    expect((await deploy([...args, "--yes"], { plans })).did).toEqual(applied);
  });

  test.each(["trading is halted", "Consul cannot be read"])(
    "needs the node's name, which --yes does not replace, if %s",
    async (state) => {
      if (state === "trading is halted") await haltTrading();
      const variables = state === "trading is halted" ? withConsul() : {};
      const attempt = (answer?: string) => deploy([...args, "--yes"], { plans, variables, answer });
      for (const answer of [undefined, "y", "data-plane"]) expect((await attempt(answer)).did).toEqual([]);
      expect((await attempt("server-1")).did).toEqual(applied);
    },
  );

  test("is not mistaken for one that keeps the node", async () => {
    expect((await deploy([...args, "--yes"], { plans: planOf("server-2", "server-2") })).did).toEqual(applied);
  });
});

test("a destructive change must be confirmed by typing the stack's name instead of y", async () => {
  const plans = { app: change("nomad_namespace", "x", "delete") };
  expect((await deploy(["app"], { plans, answer: "y" })).did).toEqual([]);
  expect((await deploy(["app"], { plans, answer: "app" })).did).toEqual(["apply app.tfplan"]);
});

test("without a terminal, deploy is refused before planning; with --yes it runs without prompting", async () => {
  expect(await deploys("nobody can be asked", ["app"], { plans: { app: NAMESPACE } })).toEqual([]);
  expect((await deploy(["app", "--yes"], { plans: { app: NAMESPACE } })).did).toHaveLength(1);
});

test("deploy without a stack name deploys all stacks in dependency order, and skips stacks without changes", async () => {
  const plans = { "data-plane": ROLLOUT, app: NAMESPACE };
  expect(await deploys("all stacks", ["--yes"], { plans })).toEqual(["apply data-plane.tfplan", "apply app.tfplan"]);
});

describe("the check of the stacks that a deployed stack depends on", () => {
  const unseen = new RunFailed("terraform plan", 1, "│ Error: no VAULT_TOKEN");
  test.each<[string, Fixture, number]>([
    ["what comes before is not deployed", { absent: ["data-plane"] }, 0],
    ["what comes before has changes that the stack may need", { plans: { foundation: IDENTITY, app: NAMESPACE } }, 0],
    ["what comes before gets its new version later", { plans: { "data-plane": ROLLOUT, app: NAMESPACE } }, 1],
    ["what comes before cannot be seen", { plans: { foundation: unseen, app: NAMESPACE } }, 1],
  ])(
    "blocks the deploy only if one is not deployed, or has unapplied changes that may be needed: %s",
    async (scene, fixture, applied) => {
      expect(await deploys(scene, ["app", "--yes"], fixture)).toEqual(["apply app.tfplan"].slice(0, applied));
    },
  );

  test.each([
    ["has changes", NAMESPACE],
    ["is empty", undefined],
    ["fails", unseen],
  ])("overlaps the stack's own plan, and its later refusal still holds if that plan %s", async (_, app) => {
    let release!: () => void;
    const appPlanned = new Promise<void>((resolve) => (release = resolve));
    const planning = async (stack: string) => (stack === "app" ? void setTimeout(release, 50) : appPlanned);
    const result = await deploy(["app", "--yes"], { plans: { foundation: IDENTITY, app }, planning });
    expect(result).toMatchObject({ did: [], status: 1, written: "" });
    expect(result.errorOutput).toContain("foundation has changes that must be deployed first");
  });

  test("is skipped with --alone, or when the same command also deploys those stacks", async () => {
    const plans = { foundation: IDENTITY, app: NAMESPACE };
    expect((await deploy(["app", "--yes", "--alone"], { plans })).did).toHaveLength(1);
    expect((await deploy(["foundation", "app", "--yes"], { plans })).did).toHaveLength(2);
  });
});

test("the first deploy of the foundation stack prints the next manual steps, and stops before deploying any other stack", async () => {
  const plans = { foundation: NAMESPACE, "data-plane": NAMESPACE };
  expect(await deploys("", ["foundation", "data-plane"], { absent: ["foundation"], plans, answer: "y" })).toHaveLength(
    1,
  );
});

test("the manual steps that follow a stack's first deploy are printed at the end, and do not block stacks that do not need them", async () => {
  const fixture = { absent: ["cutover"], plans: { "data-plane": NAMESPACE, cutover: NAMESPACE } };
  expect(await deploys("first of the last stack", ["data-plane", "app", "cutover", "--yes"], fixture)).toHaveLength(2);
});

test("deploy is refused before the confirmation prompt if a job needs a secret that is missing", async () => {
  const fixture = { plans: { app: NAMESPACE }, answer: "y", lacked: ["gvfx-worker lacks BINGX_API_KEY"] };
  expect(await deploys("a secret is lacking", ["app"], fixture)).toEqual([]);
});

test("a failed plan shows Terraform's error as gvfx diff does, and the next stack does not start", async () => {
  const foundation = new RunFailed("terraform plan", 1, "Refreshing…\n╷\n│ Error: Unauthorized\n╵\n");
  expect(await deploys("no plan", ["--yes"], { plans: { foundation, app: NAMESPACE } })).toEqual([]);
});

test("Ctrl-C lets the current stack finish, and the next one does not start", async () => {
  const applying = async () => void process.emit("SIGINT");
  const plans = { foundation: NAMESPACE, app: NAMESPACE };
  expect(await deploys("interrupted", ["--yes"], { plans, applying })).toHaveLength(1);
});

// The lines are those of Terraform 1.11: internal/cloud/backend_common.go and backend_plan.go.
test("deploy explains why an HCP Terraform run is waiting and where to check it, each time Terraform prints a waiting message", async () => {
  const applying: Fixture["applying"] = async (stack, say) => {
    const waits = createHcpRunWaitReasonLogger(stack, say);
    for (const line of [
      "Waiting for the plan to start...",
      "To view this run in a browser, visit:",
      "https://tfe.example.com/app/example-org/gvfx-app/runs/run-1",
      "Waiting for 1 run(s) to finish before being queued...",
      "Waiting for the manually locked workspace to be unlocked... (30s elapsed)",
      "Waiting for 2 queued run(s) to finish before starting... (1m0s elapsed)",
      "Waiting for the plan to start... (1m30s elapsed)",
      "Plan: 1 to add, 0 to change, 0 to destroy.",
    ]) {
      say(line);
      waits(line);
    }
  };
  expect(await deploys("a run waits", ["app", "--yes"], { plans: { app: NAMESPACE }, applying })).toHaveLength(1);
});

describe("deploy --plan", () => {
  /** Writes a plan file in Terraform's format: a zip that contains the planned configuration. */
  const kept = async (configuration: string): Promise<string> => {
    const zip = new ZipFile();
    zip.addBuffer(Buffer.from("plan"), "tfplan");
    zip.addBuffer(Buffer.from(configuration), "tfconfig/m-/cdk.tf.json");
    zip.end();
    await pipeline(zip.outputStream, createWriteStream("reviewed.tfplan"));
    return "reviewed.tfplan";
  };
  beforeEach(() => {
    mkdirSync(join("cdktf.out", "stacks", "app"), { recursive: true });
    writeFileSync(join("cdktf.out", "stacks", "app", "cdk.tf.json"), "text of now");
  });

  test("applies a reviewed plan without prompting, and keeps the file", async () => {
    const args = ["app", "--plan", await kept("text of now")];
    expect(await deploys("a given plan", args, { plans: { app: NAMESPACE } })).toEqual(["apply reviewed.tfplan"]);
    expect(existsSync("reviewed.tfplan")).toBe(true);
  });

  test.each<[string[], string | undefined, number]>([
    [[], undefined, 1],
    [[], "", 1],
    [[], "y", 0],
    [["--yes"], undefined, 0],
  ])(
    "if the Consul locks cannot be read, deploy warns and asks to confirm: with flags %j and answer %j it exits with %d",
    async (flags, answer, status) => {
      const args = ["app", "--plan", await kept("text of now"), ...flags];
      expect(await deploy(args, { plans: { app: NAMESPACE }, variables: {}, answer })).toMatchObject({
        status,
        did: status === 0 ? ["apply reviewed.tfplan"] : [],
        errorOutput: expect.stringContaining("claims cannot be read"),
      });
    },
  );

  test("refuses a plan file made from a different Terraform configuration, a file that is not a plan, and a call without a stack name", async () => {
    const file = await kept("text of before");
    const plans = { app: NAMESPACE };
    expect(await deploys("a plan of another text", ["app", "--plan", file], { plans })).toEqual([]);
    writeFileSync(file, "no zip");
    expect(await deploys("a plan that is none", ["app", "--plan", file], { plans })).toEqual([]);
    expect(await deploys("a plan of no named stack", ["--plan", file], { plans })).toEqual([]);
  });
});
