import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PINNED_VERSIONS } from "../../../contracts/versions";
import { production as example } from "../../../environments/example";
import { validateLocalEnvironmentFile } from "../../../environments/load";
import { readEnvironmentFile } from "../../../environments/from-file";
import type { Environment } from "../../../environments/schema";
import { initCommand, type InitCommandDependencies } from "../../../scripts/deploy/init/command";
import { INIT_QUESTIONS } from "../../../scripts/deploy/init/questions";
import { hostKeyFingerprint, SshFailure } from "../../../scripts/systems/ssh";
import { synthesize } from "../../../synth";
import { parsed } from "../../command/support/parsed";
import { expectTranscript, type Said } from "../../command/support/transcript";
import {
  CHECKSUM,
  consulAnswers,
  existingMachines,
  hostKey,
  nomadAnswers,
  sourcesFor,
  TOKEN,
  write,
  type Machine,
} from "./support/machines";

const root = process.cwd();
const NOMAD = PINNED_VERSIONS.nomad;
const FILE = "gvfx.production.ts";
const TEST = "__tests__/gvfx.production.test.ts";
const MACHINES = "--nodes one,two --witness three --legacy laptop --ssh-user deploy --registry ghcr.io/gold".split(" ");
const ALL = [...MACHINES, "--accept-host-keys", "--adopt-nomad"];
let folder: string;
let checkout: string;
let machines: Machine[];
let logins: string[];

beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), "gvfx-init-")));
  checkout = join(folder, "home", "My Code", "tv-goldviewfx");
  write(join(checkout, "scripts", "daemonize-backend.sh"), "");
  mkdirSync(join(folder, "work"));
  process.chdir(join(folder, "work"));
  machines = existingMachines();
  logins = [];
});
afterEach(() => {
  process.chdir(root);
  rmSync(folder, { recursive: true });
});

async function init(
  args: readonly string[],
  more: InitCommandDependencies = {},
): Promise<Said & { errorOutput: string }> {
  const [written, errorOutput]: string[][] = [[], []];
  const logError = (text: string): void => void errorOutput.push(text);
  const command = initCommand({
    ...sourcesFor(machines, join(folder, "home"), logins),
    variables: { CONSUL_HTTP_TOKEN: TOKEN, USER: "trader" },
    write: (text) => written.push(text),
    logError,
    run: async (program) => ({
      stdout: '"terraform_version": "1.11.0"',
      failure: program === "ssh-add" ? "no key" : undefined,
    }),
    // Simulates a closed terminal, even when the tests run in an open one.
    prompt: async () => "",
    ...more,
  });
  await parsed(command, args, logError);
  const status = process.exitCode ?? 0;
  process.exitCode = undefined;
  return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status };
}

async function initialized(
  args: readonly string[],
  more?: InitCommandDependencies,
  name = "production",
): Promise<Environment> {
  expect(await init(args, more)).toMatchObject({ status: 0 });
  return validateLocalEnvironmentFile(name, readEnvironmentFile(join(folder, "work", `gvfx.${name}.ts`)));
}

async function expectRefused(scene: string, args: readonly string[], more?: InitCommandDependencies): Promise<void> {
  const said = await init(args, more);
  expect(said.status).toBe(1);
  expect([FILE, TEST].filter((file) => existsSync(file))).toEqual([]);
  const hostKeys = [/^2> Host keys\.[^]*?laptop .*\n/gm, "2> ‹host keys›\n"] as const;
  expectTranscript("init", args, said, [[folder, ""], hostKeys], scene);
}

test("gvfx init inspects three existing machines and writes an environment file from which the Terraform stacks synthesize", async () => {
  const git = (...args: string[]): string => execFileSync("git", args, { cwd: checkout, encoding: "utf8" }).trim();
  git("init", "-q");
  git(
    "-c",
    "user.name=t",
    "-c",
    "user.email=t@gold.test",
    "-c",
    "commit.gpgsign=false",
    "commit",
    "-qm.",
    "--allow-empty",
  );
  git("remote", "add", "origin", "https://me:git-secret@git.gold.test/app.git");
  write(
    join(checkout, "backend", ".env"),
    'TIMESCALE_URL="postgres://u:db@secret@localhost:5433/gold?sslmode=disable"\r\n',
  );

  const said = await init(ALL);
  expectTranscript("init", ALL, said, [[folder, ""]]);
  const source = readFileSync(FILE, "utf8");
  expect(source + said.written + said.errorOutput).not.toMatch(new RegExp(`[-@]secret|${TOKEN}`));
  expect(source.split("\n").length).toBeLessThanOrEqual(90);
  const env = validateLocalEnvironmentFile("production", readEnvironmentFile(join(folder, "work", FILE)));
  expect(env).toMatchObject({
    versions: { nomad: { version: NOMAD, sha256: CHECKSUM }, consul: { version: "1.20.6", sha256: CHECKSUM } },
    nodes: [
      {
        name: "box-one",
        tailnetName: "one.tail1234.ts.net",
        ssh: { user: "deploy", hostKey: hostKey("ecdsa-sha2-nistp256", "one") },
      },
      { name: "box-two", tailnetAddress: "100.80.0.2" },
    ],
    witness: { name: "box-three", tailnetName: "three.tail1234.ts.net", tailnetAddress: "100.80.0.3" },
    vultr: { enabled: false },
    tailnet: { operators: ["operator@gold.test"], tags: { server: "tag:nomad-server" }, legacyIdentity: "user" },
    consul: {
      address: "http://100.80.0.1:8500",
      servers: ["100.80.0.1", "100.80.0.2", "100.80.0.3"],
      datacenter: "home",
      domain: "consul",
    },
    nomad: { region: "eu", datacenter: "home", dataDir: "/opt/nomad/data", adopt: { clients: ["100.80.0.4"] } },
    images: { registry: { host: "ghcr.io" }, backend: "ghcr.io/gold/tv-goldviewfx-backend" },
    backend: { folder: ".gvfx/state/production" },
    legacy: { checkout, host: { ssh: { user: "trader", hostKey: hostKey("ssh-ed25519", "laptop") } } },
    dataMove: {
      app: { repository: "https://git.gold.test/app.git", revision: git("rev-parse", "HEAD") },
      timescale: { host: "localhost", port: 5433, database: "gold" },
    },
  });
  expect([env.vault, env.declined]).toEqual([undefined, undefined]);
  synthesize(env, join(folder, "out"));
  expect(existsSync(join(folder, "out", "stacks", "app", "cdk.tf.json"))).toBe(true);
  expect(readFileSync(join(folder, "out", "stacks", "foundation", "cdk.tf.json"), "utf8")).not.toMatch(
    /rpc_upgrade_mode\W+true/,
  );
});

test("gvfx init has at most ten questions, and they can be answered interactively instead of with flags", async () => {
  expect(Object.keys(INIT_QUESTIONS).length).toBeLessThanOrEqual(10);
  const answers = ["root@one:2222, two", "three", "laptop", "deploy", "100.80.0.9:5000", "y", "yes"];
  const env = await initialized([], { prompt: async () => answers.shift()! });
  expect(answers).toEqual([]);
  expect(env.nodes.map(({ ssh }) => `${ssh.user}:${ssh.port}`)).toEqual(["root:2222", "deploy:22"]);
  expect(env.nomad.adopt).toBeDefined();
});

describe("safeguards", () => {
  /** Answers the questions in order, and fails on one more. */
  const typing = (...answers: string[]): InitCommandDependencies => ({
    prompt: async (question) => answers.shift() ?? Promise.reject(new Error(`unexpected question: ${question}`)),
  });
  const BUCKET = "https://s3.gold.test/backups/production";
  const PING = "https://ping.gold.test/private-key";

  test("typed answers configure them, an invalid answer is asked again, and the switch's URL is not written", async () => {
    const answers = ["backups", BUCKET, "eu-west-1", PING, "10.0.0.0/8", "198.51.100.7, 198.51.100.8"];
    expect(await initialized(ALL, typing(...answers))).toMatchObject({
      dataPlane: { backup: { s3: { repository: `s3:${BUCKET}`, region: "eu-west-1" } } },
      alerts: { deadManUrl: { secret: "DEAD_MAN_URL" } },
      egress: { addresses: ["198.51.100.7", "198.51.100.8"], addressServices: { length: 3 } },
    });
    expect(readFileSync(FILE, "utf8")).not.toMatch(/private-key|declined/);
  });

  test("declining takes a reason, which is written as text", async () => {
    const reason = 'it\'s "${x}" {{ soon }}';
    const env = await initialized(ALL, typing("", reason, "no", PING, "a monitor", "", "true"));
    expect(env.declined).toEqual({ offSiteBackup: reason, deadManSwitch: "a monitor", exchangeAllowlist: "true" });
  });

  test.each([
    ["without a terminal", { prompt: undefined }],
    ["with empty answers", { prompt: async () => " " }],
  ])("%s, none is declined, and init lists all three as open, and the choice about TLS", async (_, more) => {
    const { status, written } = await init(ALL, more);
    expect([status, written.match(/declined\.\w+/g)?.length]).toEqual([0, 4]);
    expect(readFileSync(FILE, "utf8")).not.toContain("declined");
  });

  test("--set answers a question, only the rest is asked, and the switch's URL is not written", async () => {
    const fields = [
      `dataPlane.backup.s3.repository=s3:${BUCKET}`,
      `alerts.deadManUrl=${PING}`,
      "declined.exchangeAllowlist=dynamic addresses",
    ];
    const env = await initialized([...ALL, ...fields.flatMap((field) => ["--set", field])], typing("eu-west-1"));
    expect([env.dataPlane.backup.s3?.region, env.alerts.deadManUrl]).toEqual(["eu-west-1", { secret: "DEAD_MAN_URL" }]);
  });

  test("a webhook's URL becomes a secret, and any other URL with a credential is refused", async () => {
    const { status, errorOutput } = await init([...ALL, "--set", "legacy.convexUrl=http://private-key@100.80.0.31"]);
    expect([status, errorOutput]).toEqual([1, expect.stringContaining("legacy.convexUrl")]);
    expect(errorOutput).not.toContain("private-key");
    const fields = ["alerts.destination=https://ntfy.sh/private-key", `dataPlane.backup.deadManUrl=${PING}`];
    const env = await initialized([...ALL, ...fields.flatMap((field) => ["--set", field])], { prompt: undefined });
    expect(env.alerts.destination).toEqual({ secret: "ALERT_URL" });
    expect(readFileSync(FILE, "utf8")).not.toContain("private-key");
  });

  test("after a failure, the printed flags repeat the answers, without the switch's URL", async () => {
    const { errorOutput } = await init([...ALL, "--set", "replicas.api=none"], typing(BUCKET, "eu", PING, "", "none"));
    expect(errorOutput).toMatch(/--set .*s3\.repository=.* --set .*DEAD_MAN_URL.* --set .*exchangeAllowlist/);
    expect(errorOutput).not.toContain("private-key");
  });
});

describe("SSH host keys", () => {
  const shown = (): string[] =>
    machines.map(({ name, keyTypes }) => hostKeyFingerprint(hostKey(keyTypes.at(-1)!, name)));

  test("gvfx init logs in to no machine until the operator confirms the SSH host keys", async () => {
    await expectRefused("host keys that are not confirmed", MACHINES);
    expect(logins).toEqual([]);
  });

  test("one unconfirmed host key prevents the login to every machine", async () => {
    await expectRefused("another host key", [...MACHINES, "--host-keys", shown().slice(1).join(",")]);
    expect(logins).toEqual([]);
  });

  test("an RSA host key is preferred to an Ed25519 one, as Terraform prefers it", async () => {
    machines[0].keyTypes = ["ssh-ed25519", "ssh-rsa"];
    const env = await initialized([...MACHINES, "--adopt-nomad", "--host-keys", shown().join(",")]);
    expect(env.nodes[0].ssh.hostKey).toBe(hostKey("ssh-rsa", "one"));
  });
});

test.each<[string, () => unknown, string[]?, InitCommandDependencies?]>([
  ["Nomad without consent", () => undefined, [...MACHINES, "--accept-host-keys"]],
  ["an unknown machine", () => undefined, [...ALL, "--witness", "four"]],
  ["one machine twice", () => undefined, [...ALL, "--witness", "100.80.0.1"]],
  ["a laptop without Remote Login", () => (machines[3].keyTypes = [])],
  ["two architectures", () => (machines[2].architecture = "aarch64")],
  ["two data directories", () => Object.assign(machines[1].answers, nomadAnswers("2.0.5", "/srv/nomad"))],
  [
    "an agent that does not answer",
    () => Object.assign(machines[2], { answers: {}, processes: ["/usr/bin/consul agent -server"] }),
  ],
  ["no Consul token", () => undefined, ALL, { variables: { USER: "trader" } }],
  ["no checksum", () => undefined, ALL, { download: async () => "<html>Sign in</html>" }],
  ["a misspelt field", () => undefined, [...ALL, "--set", "replicas.apii=1"]],
  ["a folder that does not exist", () => undefined, [...ALL, "--legacy-checkout", "/nowhere"]],
  [
    "a node that denies the login",
    () => undefined,
    ALL,
    { script: () => Promise.reject(new SshFailure("denied", "Permission denied (publickey).")) },
  ],
  ["a folder that is no checkout", () => undefined, [...ALL, "--legacy-checkout", "~/My Code"]],
])("gvfx init fails and writes no environment file given %s", async (scene, arrange, args = ALL, more = {}) => {
  arrange();
  await expectRefused(scene, args, more);
});

test("if the environment file already exists, gvfx init fails without overwriting it or logging in to any machine", async () => {
  writeFileSync(FILE, "mine");
  expect(await init(ALL)).toMatchObject({ status: 1 });
  expect([readFileSync(FILE, "utf8"), logins]).toEqual(["mine", []]);
});

test("gvfx init writes a snapshot test of the environment, but keeps one that exists", async () => {
  await init(ALL);
  expect(readFileSync(TEST, "utf8")).toContain('synthesizeEnvironment("production")');
  rmSync(FILE);
  writeFileSync(TEST, "mine");
  expect(await init(ALL)).toMatchObject({ status: 0, written: expect.stringContaining(`Kept ${TEST}`) });
  expect(readFileSync(TEST, "utf8")).toBe("mine");
});

test("without answers, gvfx init adds only the missing test to an environment that exists", async () => {
  writeFileSync(FILE, "mine");
  expect(await init([])).toMatchObject({ status: 0, written: expect.stringContaining(`npx jest ${TEST} -u`) });
  expect([readFileSync(FILE, "utf8"), existsSync(TEST), logins]).toEqual(["mine", true, []]);
  expect(await init([])).toMatchObject({ status: 1 });
});

test("gvfx init does not overwrite an environment file that is created while it is running", async () => {
  const prompt = async (): Promise<string> => (writeFileSync(FILE, "mine"), "y");
  expect((await init([...MACHINES, "--accept-host-keys"], { prompt })).status).not.toBe(0);
  expect(readFileSync(FILE, "utf8")).toBe("mine");
});

test("for machines without Nomad, init configures the given external Consul servers over TLS, and adopts no existing Nomad cluster", async () => {
  const server = "100.80.0.5";
  machines.push({ ...machines[0], name: "consul", address: server });
  const tls = { HTTPSPort: 8501, AutoEncryptAllowTLS: true };
  for (const machine of machines)
    Object.assign(machine, {
      architecture: "aarch64",
      answers: consulAnswers(`https://${server}:8501`, "c", server, [server], tls),
    });
  const { pem } = (example.lease.fallback as { ca: { pem: string } }).ca;
  const own = pem.replace("MIIB", "MIIC");
  const env = await initialized([...ALL, "--consul-servers", "consul", "--releases", "https://mirror.gold.test/hc/"], {
    variables: { CONSUL_HTTP_TOKEN: TOKEN, CONSUL_CACERT: "ca.pem" },
    readFile: () => own.replaceAll("\n", "\r\n"),
  });
  expect(env).toMatchObject({
    nodes: [{ name: "one" }, { name: "two" }],
    consul: { address: `https://${server}:8501`, servers: [server], autoEncrypt: true },
    lease: { fallback: { ca: { pem: own } } },
    versions: { nomad: { url: `https://mirror.gold.test/hc/nomad/${NOMAD}/nomad_${NOMAD}_linux_arm64.zip` } },
  });
  expect(env.nomad.adopt).toBeUndefined();
});

test("init records an existing Consul client agent, keeps an installed newer Nomad version, and accepts Consul without ACLs", async () => {
  const open = { ACLsEnabled: false };
  for (const [i, machine] of machines.slice(0, 3).entries())
    machine.answers = {
      ...consulAnswers("http://127.0.0.1:8500", machine.name, machine.address, ["100.80.0.1", "100.80.0.2"], open),
      ...nomadAnswers(i === 1 ? "2.1.12" : "2.1.5"),
    };
  const env = await initialized(ALL);
  expect(env.consul).toMatchObject({ servers: ["100.80.0.1", "100.80.0.2"], existingAgents: ["three"] });
  expect(env.versions.nomad.version).toBe("2.1.12");
});

test("init pins a Nomad that the running one reaches in one step, and the version of the operator's Consul", async () => {
  for (const machine of machines.slice(0, 3)) Object.assign(machine.answers, nomadAnswers("1.10.5"));
  const { versions } = await initialized(ALL);
  expect([versions.nomad.version, versions.consul.version]).toEqual(["2.0.7", "1.20.6"]);
});

test("init of a second environment gives it its own tailnet tags, state folder and headscale server, without an app checkout or a download", async () => {
  rmSync(checkout, { recursive: true });
  const sets = [
    `versions.nomad.sha256=${"1".repeat(64)}`,
    `versions.consul.sha256=${CHECKSUM}`,
    "tailnet.controlServer=https://headscale.gold.test",
    "metrics=null",
  ];
  const download = (): Promise<string> => Promise.reject(new Error("no download was expected"));
  const env = await initialized(
    [...ALL, "--name", "staging", ...sets.flatMap((set) => ["--set", set])],
    { download },
    "staging",
  );
  expect(env).toMatchObject({
    versions: { nomad: { sha256: "1".repeat(64) } },
    tailnet: { tagPrefix: "gvfx-staging", controlServer: "https://headscale.gold.test" },
    backend: { folder: ".gvfx/state/staging" },
  });
  expect([env.metrics, env.dataMove.app, env.tailnet.enabled && env.tailnet.tags]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
});

test("gvfx init still writes the environment file when the legacy host denies the SSH login", async () => {
  const { script } = sourcesFor(machines, join(folder, "home"), logins);
  const denied = new SshFailure("denied", "Permission denied (publickey).");
  const env = await initialized([...ALL, "--legacy-checkout", "~/app"], {
    script: (target, text) => (target.name === "laptop" ? Promise.reject(denied) : script(target, text)),
  });
  expect([env.legacy.checkout, env.dataMove.app]).toEqual(["app", undefined]);
});

test.each([
  ["both large", [64_000, 64_000], [], ["4GiB", "32GiB"]],
  ["a smaller data node", [32_000, 64_000], [], ["4GiB", "15GiB"]],
  ["a smaller second node", [64_000, 32_000], [], ["4GiB", "21GiB"]],
  ["both small", [16_000, 16_000], [], ["2GiB", "8GiB"]],
  ["one unreadable", [64_000, 0], [], ["2GiB", "8GiB"]],
  ["a limit given with --set", [64_000, 64_000], ["--set", "resources.rlService.memoryMax=6GiB"], ["4GiB", "6GiB"]],
])(
  "init sizes the API's and the RL service's memory limits to the app nodes' memory: %s",
  async (_title, totals, flags, limits) => {
    for (const [i, total] of totals.entries()) machines[i].memoryMib = total;
    const { api, rlService } = (await initialized([...ALL, ...flags])).resources;
    expect([api.memoryMax, rlService.memoryMax].map(String)).toEqual(limits);
    expect([api.memory, rlService.memory].map(String)).toEqual(["1GiB", "4GiB"]);
  },
);

test("init keeps the cluster's existing node, datacenter and region names, and memory reservations larger than the default", async () => {
  const names = ["Box_One", "two.lan", "3rd"];
  for (const [i, { answers }] of machines.slice(0, 3).entries()) {
    const { Config } = answers["http://127.0.0.1:8500/v1/agent/self"] as { Config: object };
    Object.assign(Config, { Datacenter: "home_lab", NodeName: names[i] });
    const { config } = answers["http://127.0.0.1:4646/v1/agent/self"] as { config: object };
    const Reserved = { CPU: 0, MemoryMB: i === 0 ? 4_096 : 256, DiskMB: 0 };
    Object.assign(config, { Datacenter: "Cluster2", Region: "EU_west", Client: { Reserved } });
  }
  const env = await initialized(ALL);
  expect(env).toMatchObject({
    nomad: { datacenter: "Cluster2", region: "EU_west" },
    consul: { datacenter: "home_lab" },
  });
  expect([...env.nodes, env.witness].map(({ name }) => name)).toEqual(names);
  expect(env.nodes.map(({ reserved }) => [reserved.cpuMhz, reserved.memory.mib])).toEqual([
    [1_000, 4_096],
    [1_000, 1_024],
  ]);
  synthesize({ ...env, requireImageDigests: false }, join(folder, "out"));
  const { resource } = JSON.parse(readFileSync(join(folder, "out/stacks/foundation/cdk.tf.json"), "utf8"));
  for (const { name } of Object.values<{ name: string }>(resource.consul_acl_policy)) expect(name).toMatch(/^[\w-]+$/);
});
