/** The whole command, against doubles of every service and two nodes on which the real probe script runs. */
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { requireTailnetEnvironment } from "../../../constructs/tailnet/policy";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { listDoctorChecks, doctorCommand, type DoctorDependencies } from "../../../scripts/health/doctor/command";
import type { CheckVerdict } from "../../../scripts/command/outcome";
import { expectTranscript } from "../../command/support/transcript";
import { pinned } from "../../jobs/support/example-environment";
import { nonEmpty } from "../../support/non-empty";
import { makeCertificates } from "./doubles/certificates";
import { doubledEnvironment } from "./doubles/environment";
import { FakeNetwork, fakeNodeState, OTHER_HOST_KEY, type FakeNodeState } from "./doubles/node";
import { startResolver, type Resolver } from "./doubles/resolver";
import { startDouble, type Double } from "./doubles/server";
import {
  consul,
  consulState,
  MINTED,
  registry,
  REGISTRY_USER,
  registryState,
  SECRETS,
  tailscale,
  tailscaleState,
  vault,
  vaultState,
  vultr,
  vultrState,
} from "./doubles/services";

const certificates = makeCertificates();
const files = mkdtempSync(join(tmpdir(), "gvfx-node-files-"));
const network = new FakeNetwork();
const asItShouldBe = () => ({
  consul: consulState(),
  vault: vaultState(),
  registry: registryState(),
  tailscale: tailscaleState(),
  vultr: vultrState(),
});
let states = asItShouldBe();
const doubles: Double[] = [];
let resolver: Resolver;
let env: Environment;
let apis: { tailscale: string; vultr: string };
let routes: Record<string, number>;

function place(path: string, content: string, mode: number): void {
  mkdirSync(dirname(files + path), { recursive: true });
  writeFileSync(files + path, content);
  chmodSync(files + path, mode);
}

beforeAll(async () => {
  const tls = { cert: certificates.cert, key: certificates.key };
  const start = async (respond: Parameters<typeof startDouble>[0], secure = true): Promise<Double> => {
    const double = await startDouble(respond, secure ? tls : undefined);
    doubles.push(double);
    return double;
  };
  const consulDouble = await start((request) => consul(states.consul)(request));
  const vaultDouble = await start((request) => vault(states.vault)(request));
  const registryDouble: Double = await start((request) => registry(states.registry, () => registryDouble.url)(request));
  const tailscaleDouble = await start((request) => tailscale(states.tailscale)(request), false);
  const vultrDouble = await start((request) => vultr(states.vultr)(request), false);
  resolver = await startResolver(0);
  const host = new URL(registryDouble.url).host;
  const doubled = requireTailnetEnvironment(
    doubledEnvironment({ consul: consulDouble.url, vault: vaultDouble.url, registry: host, files }),
  );
  env = { ...doubled, tailnet: { ...doubled.tailnet, oauthClientTag: "tag:automation" } };
  network.install("ssh-add", "echo a key");
  for (const binary of ["terraform", "tofu"]) network.install(binary, `echo '{"terraform_version": "1.11.0"}'`);
  apis = { tailscale: tailscaleDouble.url, vultr: vultrDouble.url };
  routes = { "100.100.100.100 53": resolver.port };
  for (const server of env.consul.servers)
    for (const port of [8300, 8301]) routes[`${server} ${port}`] = consulDouble.port;

  place("/images.lock.json", JSON.stringify(pinned), 0o644);
  place("/etc/consul.d/ca.pem", certificates.ca, 0o644);
  place("/etc/nomad.d/vault-ca.pem", certificates.ca, 0o644);
  place("/etc/consul.d/gossip.key", `${Buffer.alloc(32, 7).toString("base64")}\n`, 0o600);
  place("/etc/nomad.d/registry.json", JSON.stringify({ auths: { [host]: { auth: "c2VjcmV0" } } }), 0o600);
  mkdirSync(`${files}/srv/gvfx`, { recursive: true });
  writeFileSync(`${files}/authority.pem`, certificates.ca);
});

afterAll(async () => {
  await Promise.all(doubles.map((double) => double.close()));
  await resolver.close();
  network.remove();
  rmSync(files, { recursive: true });
});

beforeEach(() => {
  states = asItShouldBe();
});

const credentials = () => ({
  CONSUL_HTTP_TOKEN: SECRETS.consul,
  CONSUL_CACERT: `${files}/authority.pem`,
  VAULT_TOKEN: SECRETS.vault,
  VAULT_CACERT: `${files}/authority.pem`,
  REGISTRY_USERNAME: REGISTRY_USER,
  REGISTRY_PASSWORD: SECRETS.registry,
  REGISTRY_CACERT: `${files}/authority.pem`,
  TAILSCALE_OAUTH_CLIENT_ID: "client",
  TAILSCALE_OAUTH_CLIENT_SECRET: SECRETS.oauth,
  VULTR_API_KEY: SECRETS.vultr,
});

function nodes(change: (state: FakeNodeState, number: number) => unknown = () => undefined): void {
  for (const number of [1, 2]) {
    const state = { ...fakeNodeState(number), routes };
    change(state, number);
    network.node(`server-${number}`, state);
  }
}

/** Makes the login fail, for tests that do not concern the nodes. */
const notLoggedIn = (state: FakeNodeState): void => {
  state.sshFailure = "deploy@server: Permission denied (publickey).";
};

async function run(
  args: string[] = [],
  { variables, ...io }: DoctorDependencies = {},
): Promise<{ text: string; status: number | undefined }> {
  let text = "";
  const before = process.exitCode;
  await doctorCommand({
    environment: () => env,
    variables: { PATH: network.path, HOME: files, ...(variables ?? credentials()) },
    // The doubles answer for the worked example.
    toFillIn: () => [],
    apis,
    write: (part) => (text += part),
    terminal: false,
    ...io,
  }).parseAsync(args, { from: "user" });
  const status = process.exitCode as number | undefined;
  process.exitCode = before;
  return { text, status };
}

interface JsonCheck {
  id: string;
  target: string;
  title: string;
  needs: string[];
  verdict: CheckVerdict;
  detail: string;
  fix?: string;
}
interface JsonReport {
  environment: string;
  verdict: CheckVerdict;
  counts: Record<CheckVerdict, number>;
  checks: JsonCheck[];
  notChecked: { title: string; why: string; how: string }[];
}

async function json(io: DoctorDependencies = {}): Promise<JsonReport & { status: number | undefined }> {
  const { text, status } = await run(["--json"], io);
  return { ...(JSON.parse(text) as JsonReport), status };
}

const notPassed = (report: JsonReport): string[] =>
  report.checks
    .filter((check) => check.verdict !== "pass")
    .map((check) => `${check.id}: ${check.verdict}: ${check.detail}`);

/**
 * Secrets that must never be printed: credentials, the tokens that the doubles issue for them, and the content of the
 * nodes' files.
 */
const PLANTED = [
  ...Object.values(SECRETS),
  ...Object.values(MINTED),
  Buffer.alloc(32, 7).toString("base64"),
  "c2VjcmV0",
];

test("doctor fails and lists the placeholder values left from the example environment, without contacting any address", async () => {
  const before = doubles.map(({ requests }) => requests.length);
  const report = await json({
    toFillIn: () => [{ path: "nodes[0].tailnetName", value: "server-1.example-tailnet.ts.net" }],
  });
  expect(report).toMatchObject({ verdict: "fail", status: 1, notChecked: [] });
  expect(report.checks).toMatchObject([
    {
      id: "environment.nodes[0].tailnetName",
      target: "environments/production.ts",
      detail: expect.stringContaining("server-1.example-tailnet.ts.net"),
      fix: expect.stringContaining("environments/production.ts"),
    },
  ]);
  expect(doubles.map(({ requests }) => requests.length)).toEqual(before);
});

describe("when everything matches the environment", () => {
  beforeEach(() => void (env = { ...env, declined: { exchangeAllowlist: "the key has none" } }));
  afterEach(() => void (env = { ...env, declined: undefined }));

  test("every check passes, and doctor exits with 0", async () => {
    nodes();
    const report = await json();
    expect(notPassed(report)).toEqual([]);
    expect(report).toMatchObject({
      environment: "production",
      verdict: "pass",
      status: 0,
      counts: { fail: 0, inconclusive: 0, pass: listDoctorChecks(env, { forDeploy: true }).length },
    });
    expect(report.checks.map((check) => check.id)).toEqual(
      listDoctorChecks(env, { forDeploy: true }).map((check) => check.id),
    );
    // The file used to time the disk was removed.
    expect(execFileSync("find", [files, "-name", ".gvfx-doctor*"], { encoding: "utf8" })).toBe("");
  });

  test("the text report has a line for each check under the name of the checked system, and says what doctor does not check", async () => {
    nodes();
    const { text, status } = await run();
    const lines = text.split("\n");
    for (const { title, target } of listDoctorChecks(env, { forDeploy: true })) {
      const from = lines.indexOf(target);
      expect(from).toBeGreaterThan(0);
      expect(lines.slice(from).find((line) => line.startsWith("  ✓ pass") && line.includes(title))).toBeDefined();
    }
    expect(text).not.toContain("Fix:");
    for (const secret of PLANTED) expect(text).not.toContain(secret);
    expect(text).toContain("getent hosts http.nomad.service.consul");
    expect(status).toBe(0);
  });
});

describe("no secret is printed", () => {
  test.each([
    [
      "when everything is refused",
      () => {
        states.consul.tokenKnown = false;
        states.vault.tokenKnown = false;
        states.vultr.keyAccepted = false;
        states.registry.repositories = [];
        states.tailscale.denied = ["devices", "acl", "dns"];
      },
    ],
    [
      "when a service repeats it",
      () => {
        states.tailscale.fault = { message: `policy refused for ${SECRETS.oauth}` };
        states.consul.datacenters = [SECRETS.consul];
      },
    ],
  ])("in text or JSON output %s", async (_when, change) => {
    change();
    nodes(notLoggedIn);
    const outputs = [(await run()).text, (await run(["--json"])).text];
    for (const secret of PLANTED) for (const output of outputs) expect(output).not.toContain(secret);
  });

  test("a secret that a service echoes is shown as redacted", async () => {
    states.consul.datacenters = [SECRETS.consul];
    nodes(notLoggedIn);
    const { text } = await run();
    expect(text).toMatch(/\(secret\).* dc1/);
  });

  test("ssh is given the operator's environment without the credentials", async () => {
    nodes(notLoggedIn);
    await run();
    const environment = readFileSync(join(network.folder, "environment"), "utf8");
    expect(environment).toContain(`HOME=${files}`);
    expect(environment).toContain("VAULT_CACERT=");
    for (const secret of Object.values(SECRETS)) expect(environment).not.toContain(secret);
  });
});

test("without credentials, doctor exits with 3, and the checks that need them are inconclusive and name the variable to export", async () => {
  nodes();
  const { CONSUL_CACERT, VAULT_CACERT, REGISTRY_CACERT } = credentials();
  const report = await json({ variables: { CONSUL_CACERT, VAULT_CACERT, REGISTRY_CACERT } });
  expect(report.status).toBe(3);
  expect(report.counts.fail).toBe(0);
  const unseen = report.checks.filter((check) => check.verdict === "inconclusive");
  expect(unseen.map((check) => check.id)).toEqual(
    [...listDoctorChecks(env, { forDeploy: true })]
      .filter((check) => check.needs.some((need) => /TOKEN|KEY|PASSWORD/.test(need)))
      .map((check) => check.id),
  );
  for (const check of unseen) expect(check.fix).toMatch(/export [A-Z_]+=/);
});

test("doctor passes with OpenTofu instead of Terraform, and with a docker login instead of the registry credential variables", async () => {
  nodes();
  const auth = Buffer.from(`${REGISTRY_USER}:${SECRETS.registry}`).toString("base64");
  place("/docker/config.json", JSON.stringify({ auths: { [env.images.registry.host]: { auth } } }), 0o600);
  const { REGISTRY_USERNAME: _user, REGISTRY_PASSWORD: _password, ...rest } = credentials();
  const report = await json({
    variables: { ...rest, DOCKER_CONFIG: `${files}/docker`, TERRAFORM_BINARY_NAME: "tofu" },
  });
  expect(notPassed(report)).toEqual([]);
  expect(report.checks).toContainEqual(expect.objectContaining({ id: "here.terraform", detail: "tofu 1.11.0" }));
});

describe("nodes that cannot be logged in to", () => {
  test("a different host key fails with a command to compare it, makes the node's other checks inconclusive, and exits with 1", async () => {
    nodes((state, number) => {
      if (number === 1) state.hostKey = OTHER_HOST_KEY;
    });
    const report = await json();
    const [ssh, ...rest] = report.checks.filter((check) => check.target === "server-1");
    expect(ssh).toMatchObject({ id: "server-1.ssh", verdict: "fail" });
    expect(ssh.detail).toMatch(/server-1 .*SHA256:9Mc\+\/f4oH.* SHA256:AKaVJcgr/);
    expect(ssh.fix).toContain("cat /etc/ssh/ssh_host_ecdsa_key.pub");
    expect(rest.length).toBeGreaterThan(10);
    expect(new Set(rest.map((check) => check.verdict))).toEqual(new Set(["inconclusive"]));
    expect(
      notPassed(report).filter((line) => !/^(server-1|tailnet\.ssh|app\.memory: inconclusive)\b/.test(line)),
    ).toEqual([]);
    expect(report.status).toBe(1);
  });

  test("the text report prints a fix only once when consecutive checks share it", async () => {
    nodes((state, number) => number === 1 && notLoggedIn(state));
    const { text, status } = await run();
    expectTranscript("doctor", [], { written: text, status }, [
      [files, "‹files›"],
      // The doubled nodes show the host keys of the machine that runs the test.
      [/, before the others/g, ""],
      [/\b[\d.]+ ms\b|(?<=machine within |±)\d\.\d s|\b\d\.\d s(?= behind| ahead)/g, "‹n› ms"],
      // The clocks are real: a reading can be just outside its uncertainty, and still pass.
      [/‹n› ms (behind|ahead of) this machine \(±‹n› ms\)/g, "matches this machine within ‹n› ms"],
      [/\b[\d.]+ [GT]iB are free\b/g, "‹n› GiB are free"],
      [/\b20\d\d-\d\d-\d\d\b/g, "‹day›"],
    ]);
  });

  test("when doctor reaches its time limit, the checks that still wait for SSH are inconclusive and the exit status is 3", async () => {
    nodes((state) => {
      state.sshDelaySeconds = 30;
    });
    const report = await json({ limit: Duration.seconds(4) });
    expect(report.checks.filter((check) => check.target === "server-1").map((check) => check.verdict)).toEqual(
      expect.arrayContaining(["inconclusive"]),
    );
    expect(report.checks.some((check) => check.target === "server-1" && check.verdict === "pass")).toBe(false);
    expect(
      nonEmpty(report.checks.filter((check) => check.target === "Consul")).every((check) => check.verdict === "pass"),
    ).toBe(true);
    expect(report.status).toBe(3);
  });

  test("an interrupt reports the results so far, with the interrupt's exit status", async () => {
    nodes((state) => {
      state.sshDelaySeconds = 30;
    });
    const listeners = process.listenerCount("SIGINT");
    setTimeout(() => process.emit("SIGINT"), 1_500);
    const report = await json();
    expect(report.status).toBe(130);
    expect(report.counts.pass).toBeGreaterThan(20);
    expect(process.listenerCount("SIGINT")).toBe(listeners);
  });
});

test("a variable that names a missing file is reported before any request", async () => {
  await expect(run([], { variables: { CONSUL_CACERT: "/nowhere/ca.pem" } })).rejects.toThrow(
    /^CONSUL_CACERT .*\/nowhere\/ca\.pem/,
  );
});
