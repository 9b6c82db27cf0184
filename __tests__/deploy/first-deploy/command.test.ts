/** The first deploy, with doubles of Terraform, the registry, the secret store and the data node. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { UNPINNED_IMAGES } from "../../../contracts/images";
import { STACK_IDS } from "../../../contracts/stacks";
import { STATEFUL_JOBS } from "../../../contracts/volumes";
import { readImageLock } from "../../../environments/files";
import { parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import { deployCommand, type DeployCommandDependencies } from "../../../scripts/deploy/command";
import { selectImageTagToPin } from "../../../scripts/deploy/first-deploy/pin-images";
import type { Connection } from "../../../scripts/systems/connection";
import type { SecretStore, StoredSecret } from "../../../scripts/systems/secret-store";
import type { Terraform } from "../../../scripts/systems/terraform/terraform";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { colocated } from "../../environments/support/colocated";
import { withRealMachines } from "../../environments/support/real-machines";
import { ConsulDouble, TOKEN } from "../../worker/support/consul-double";
import { DataNodeDouble } from "./support/data-node";

const LOCK = "images.json";
const DIGEST = `sha256:${"a".repeat(64)}`;
const PUSHED = { digest: DIGEST, source: "1a".repeat(20) };
/** The lock file after `images push`. */
const BUILT = { ...UNPINNED_IMAGES, backend: PUSHED, frontend: PUSHED, rlService: PUSHED };
const CA = withRealMachines("-----BEGIN");
const ALERT_URL = "https://alerts.gold.test/secret-topic";
const WHOLE = ["foundation", "secrets", "pull", "data-plane", "app", "cutover", "health"];
let hasPulled: boolean;

const home = process.cwd();
let folder: string;
let consul: ConsulDouble;
let node: DataNodeDouble;
let env: Environment;
let stored: Map<string, StoredSecret>;
let applied: Set<string>;
let tainted: string[];
/** The changes made, in order. */
let events: string[];
let failAt: string | undefined;

beforeEach(async () => {
  consul = await new ConsulDouble().start();
  process.chdir((folder = mkdtempSync(join(tmpdir(), "gvfx-first-"))));
  const input = { ...colocated, alerts: { ...colocated.alerts, destination: { secret: "ALERT_URL" } } };
  const base = parseEnvironment("production", input);
  env = { ...base, images: { ...base.images, lockFile: LOCK } };
  writeFileSync(LOCK, JSON.stringify(BUILT));
  hasPulled = false;
  node = new DataNodeDouble(join(folder, "volumes"));
  env = node.hosts(env);
  [stored, applied, tainted, events, failAt] = [new Map(), new Set(), [], [], undefined];
  writeFileSync(
    ".env",
    `\uFEFFALERT_URL=${ALERT_URL}\r\nCONSUL_SNAPSHOT_TOKEN=c\r\nBACKUP_S3_KEY_ID=i\r\nBACKUP_S3_SECRET_KEY=k\r\nAPI_TOKEN=legacys\r\n`,
  );
});
afterEach(async () => {
  await consul.close();
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

function happen(event: string): void {
  if (failAt === event) throw new Error(`${event} broke off`);
  if (events.at(-1) !== event) events.push(event);
}

const store: SecretStore = {
  list: () => Promise.reject(new Error("a deploy lists no secrets")),
  read: async (path) => stored.get(path),
  async write(path, fields, before) {
    happen("secrets");
    stored.set(path, { fields: { ...before?.fields, ...fields }, version: (before?.version ?? 0) + 1 });
  },
};

const terraform = {
  deployed: async (stack: string) => (applied.has(stack) ? ["nomad_namespace.x"] : []),
  outputs: async () => (applied.has("foundation") ? { "nomad-ca": CA, "management-token": "manager" } : {}),
  runReadOnly: async () => ({
    output: JSON.stringify({
      values: { root_module: { resources: tainted.map((address) => ({ address, tainted: true })) } },
    }),
  }),
  untaint: async (_: string, address: string) => void (tainted = tainted.filter((one) => one !== address)),
  async plan(stack: string) {
    if (tainted.includes("nomad_job.gvfx-postgres")) throw new Error("Instance cannot be destroyed");
    const change = { actions: ["create"], before: null, after: {} };
    const created = { address: "nomad_namespace.x", mode: "managed", type: "nomad_namespace", name: "x", change };
    return applied.has(stack) ? undefined : { format_version: "1.2", resource_changes: [created] };
  },
  async applyPlan(stack: string) {
    if (stack === "data-plane") {
      expect(node.permits()).toEqual(STATEFUL_JOBS);
      if (failAt === stack) tainted = ["nomad_job.gvfx-postgres", "nomad_job.gvfx-backup"];
    }
    happen(stack);
    if (stack === "data-plane") node.boot(...STATEFUL_JOBS);
    applied.add(stack);
    mkdirSync(".gvfx/state/production", { recursive: true });
    writeFileSync(`.gvfx/state/production/${stack}.tfstate`, '{"resources":[{}]}');
  },
} as unknown as Terraform;

async function deploy(
  args: readonly string[] = ["--yes", "--dotenv", ".env"],
  io: Partial<DeployCommandDependencies> = {},
) {
  const [written, errorOutput]: string[][] = [[], []];
  const logError = (text: string): void => void errorOutput.push(text);
  const nomad_job = { "gvfx-postgres": { lifecycle: { prevent_destroy: true } }, "gvfx-backup": {} };
  const stacks = STACK_IDS.map((id) => [id, { dependencies: [], terraform: { resource: { nomad_job } } }] as const);
  const command = deployCommand(() => env, {
    variables: { CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url },
    write: (text) => void written.push(text),
    logError,
    ask: undefined,
    prompt: undefined,
    terraform: () => terraform,
    synthesize: async () => ({ stacks: Object.fromEntries(stacks), held: 7 }),
    reviewFoundation: async () => "what the adoption changes",
    connect: (token) => ({ env, secrets: () => (expect(token).toBe("manager"), store) }) as unknown as Connection,
    openRegistry: () => ({ digest: async () => DIGEST, platforms: async () => new Map([["linux/amd64", DIGEST]]) }),
    volumes: () => node,
    async pullImages() {
      // The nodes keep the images, so a second pull transfers nothing.
      if (!hasPulled) happen("pull");
      hasPulled = true;
      return [];
    },
    checkHealth: async () => (happen("health"), "healthy"),
    ...io,
  });
  await parsed(command, args, logError);
  const status = process.exitCode;
  process.exitCode = undefined;
  return { status, written: written.join("\n"), errorOutput: errorOutput.join("\n") };
}

const storedValues = () =>
  Object.assign({}, ...[...stored.values()].map(({ fields }) => fields)) as Record<string, string>;

test("one command deploys everything, prints no secret, and changes nothing the second time", async () => {
  const said = await deploy();
  expect([said.status, said.errorOutput, events]).toEqual([0, "", WHOLE]);
  expect(readFileSync(env.nomad.caFile, "utf8")).toBe(CA);
  expect(storedValues()).toMatchObject({ ALERT_URL, API_TOKEN: "legacys", BACKUP_KEY: expect.any(String) });
  for (const value of Object.values(storedValues()).filter(({ length }) => length > 6))
    expect(said.written).not.toContain(value);
  const changing = [
    [/deployed in \d+ s/g, "deployed in ‹n› s"],
    [/\/\S+\/volumes\//g, "‹volumes›/"],
  ] as const;
  expectTranscript("deploy", ["--yes", "--dotenv", ".env"], said, changing, "the first deploy");
  expect([(await deploy()).status, events]).toEqual([0, WHOLE]);
});

test("the first deploy includes the stacks of main.ts, each after its dependencies", async () => {
  const dependencies = {
    foundation: ["dns"],
    "data-plane": [],
    app: ["queue"],
    cutover: [],
    dns: [],
    queue: [],
    extras: [],
  };
  const stacks = Object.fromEntries(
    Object.entries(dependencies).map(([id, before]) => [id, { dependencies: before, terraform: {} }]),
  );
  const { status } = await deploy(undefined, { synthesize: async () => ({ stacks, held: 7 }) });
  expect([status, events.join(" ")]).toEqual([
    0,
    "dns foundation secrets pull data-plane queue app cutover extras health",
  ]);
});

test("the first deploy lists the .env file's non-secret settings before it deploys anything", async () => {
  const settings = [
    "OPENAI_API_KEY=sk-or-v1-hunter2",
    "OPENAI_BASE_URL=https://openrouter.ai/api/v1",
    "ALL_PROXY=socks5://me:hunter2@proxy:1080",
    "MARKET_CRYPTO_PAIRS=BTC-USDT,ETH-USDT",
    "TZ=Asia/Dubai",
  ];
  writeFileSync(".env", settings.join("\r\n"), { flag: "a" });
  const said = await deploy();
  expect([said.status, events]).toEqual([0, WHOLE]);
  expect(said.written + said.errorOutput).not.toContain("hunter2");
  const steps = [[/^== 1\/[^]*(?=^Before the cutover)/gm, "…\n"]] as const;
  expectTranscript("deploy", ["--yes", "--dotenv", ".env"], said, steps, "settings that differ");
});

test.each(WHOLE)(
  "after the first deploy fails in its %s step, running the command again completes it",
  async (event) => {
    failAt = event;
    expect((await deploy()).status).toBe(1);
    const before = storedValues();
    failAt = undefined;
    expect([(await deploy()).status, events]).toEqual([0, WHOLE]);
    expect(storedValues()).toMatchObject(before);
    expect(tainted).toEqual(event === "data-plane" ? ["nomad_job.gvfx-backup"] : []);
  },
);

test("an image that the registry lacks stops the deploy before any change", async () => {
  const { status, errorOutput } = await deploy(undefined, {
    openRegistry: () => ({
      digest: async (repository) => (repository.endsWith("haproxy") ? undefined : DIGEST),
      platforms: async () => new Map([["linux/amd64", DIGEST]]),
    }),
  });
  expect([status, events, readImageLock(LOCK)]).toEqual([1, [], BUILT]);
  expect(errorOutput).toContain("haproxy:lts is not in its registry");
});

test("the app's images are never pinned from `latest`, even if the registry has that tag", async () => {
  rmSync(LOCK);
  const said = await deploy();
  expect([said.status, events, existsSync(LOCK)]).toEqual([1, [], false]);
  expectTranscript("deploy", ["--yes", "--dotenv", ".env"], said, [], "the app's images are not built");
});

test("the first deploy keeps an image digest that the lock file already pins, and pins the missing ones", async () => {
  const postgres = { digest: `sha256:${"b".repeat(64)}`, source: "17-bookworm" };
  writeFileSync(LOCK, JSON.stringify({ ...BUILT, postgres }));
  await deploy();
  expect(readImageLock(LOCK)).toMatchObject({ postgres, haproxy: { digest: DIGEST, source: "lts" } });
  expect(selectImageTagToPin("convex", UNPINNED_IMAGES)).toMatch(/^[0-9a-f]{40}$/);
});

test.each([
  ["a missing secret", "ALERT_TOKEN=t", "ALERT_URL"],
  ["a misspelled token, which would be generated anew", `ALERT_URL=${ALERT_URL}\napi_token=legacys`, "API_TOKEN"],
])("%s stops the deploy before any machine changes", async (_, content, field) => {
  writeFileSync(".env", `${content}\n`);
  const { status, errorOutput } = await deploy();
  expect([status, events]).toEqual([1, []]);
  expect(errorOutput).toContain(field);
});

test("secrets are prompted for before the foundation stack is applied, and not again once they are stored", async () => {
  const prompt = jest.fn(async () => (expect(events).toEqual([]), ALERT_URL));
  failAt = "app";
  await deploy(["--yes"], { prompt });
  expect(storedValues().ALERT_URL).toBe(ALERT_URL);
  failAt = undefined;
  prompt.mockClear();
  expect((await deploy(["--yes"], { prompt })).status).toBe(0);
  expect(prompt).not.toHaveBeenCalled();
});

test("the foundation stack's changes are shown before the confirmation prompt; a failed review or a 'no' stops the deploy", async () => {
  const order: string[] = [];
  const ask = async () => (order.push("asked"), "n");
  const write = (text: string): void => void (text === "what the adoption changes" && order.push("reviewed"));
  expect((await deploy(["--dotenv", ".env"], { ask, write })).status).toBe(1);
  expect((await deploy(undefined, { reviewFoundation: () => Promise.reject(new Error("refused")) })).status).toBe(1);
  expect([order, events]).toEqual([["reviewed", "asked"], []]);
});

test("if the data disk is lost partway through the first deploy, the rerun fails instead of initializing the empty volumes again", async () => {
  failAt = "app";
  await deploy();
  failAt = undefined;
  node.loseDisk();
  expect([(await deploy()).status, node.permits(), events.at(-1)]).toEqual([1, [], "data-plane"]);
});

test("the first deploy resumes even if an earlier attempt registered the Convex job before Postgres had ever started", async () => {
  failAt = "data-plane";
  await deploy();
  node.jobs = [...STATEFUL_JOBS, "gvfx-convex"];
  failAt = undefined;
  expect([(await deploy()).status, events]).toEqual([0, WHOLE]);
});

describe("gvfx deploy data-plane", () => {
  const change = { actions: ["create"], before: null, after: {} };
  const job = { address: "nomad_job.gvfx-postgres", mode: "managed", type: "nomad_job", name: "gvfx-postgres", change };
  const deployNamed = (answer: string) =>
    deploy(["data-plane"], {
      ask: async () => answer,
      lackedSecrets: async () => [],
      terraform: () =>
        ({
          ...terraform,
          plan: async () => ({ format_version: "1.2", resource_changes: [job] }),
          applyPlan: async () => happen("data-plane"),
        }) as unknown as Terraform,
    });

  test("writes the permit files that let empty volumes be initialized, but only after the operator confirms", async () => {
    expect([(await deployNamed("n")).status, node.permits()]).toEqual([1, []]);
    expect([(await deployNamed("y")).status, node.permits()]).toEqual([0, STATEFUL_JOBS]);
  });

  test("refuses to initialize empty volumes when the Terraform state is lost but Nomad shows that the platform has run", async () => {
    node.jobs = ["gvfx-convex"];
    expect([(await deployNamed("y")).status, node.permits(), events]).toEqual([1, [], []]);
  });

  test("succeeds without SSH access to the data node, but writes no permit to initialize its empty volumes", async () => {
    node.onDataNode = () => Promise.reject(new Error("permission denied"));
    expect([(await deployNamed("y")).status, node.permits(), events]).toEqual([0, [], ["data-plane"]]);
  });
});
