/** The real Nomad, with its client, starts in the deploy's sandbox. The node and its running agent are doubles. */
import { execFileSync, spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Duration } from "../../contracts/units";
import { makeCertificates } from "../health/doctor/doubles/certificates";
import { missingProgram } from "../keys/secrets/support/dev-servers";
import { describeUnless } from "../systems/terraform/support/terraform";
import { FormerAgentDouble } from "./support/former-agent-double";
import { NodeDouble, NOMAD_PROGRAM } from "./support/node-double";

const missing = (): string | undefined =>
  missingProgram("nomad") ??
  (spawnSync("unshare", ["--net", "--mount", "true"]).status === 0 ? undefined : "namespaces cannot be created");

const ADOPTED_FILE = "etc/nomad.d/adopted/101-nomad.hcl";
const OWNER = "var/lib/gvfx-rollout/owner";
const VAULT_CA = "etc/nomad.d/vault-ca.pem";

const nodes: NodeDouble[] = [];
afterEach(() => nodes.splice(0).forEach((node) => node.remove()));

/** Runs the apply script with the real Nomad and unshare, and with a bundle that Nomad can load. */
async function deploy(node: NodeDouble, mode: "prepare" | "turn", { vaultCa = true } = {}) {
  nodes.push(node);
  const nomad = execFileSync("sh", ["-c", "command -v nomad"], { encoding: "utf8" }).trim();
  const program = NOMAD_PROGRAM.replace("\n", `\n[ "$1" = version ] || exec '${nomad}' "$@"\n`);
  node.write("usr/local/bin/nomad", program, 0o755);
  node.delete("bin/unshare");
  const { ca, cert, key } = makeCertificates();
  // The bundle has a real certificate in place of the CA's double, so the node must know that too.
  if (node.has(OWNER)) node.write(OWNER, node.read(OWNER) + cert);
  if (vaultCa) node.write(VAULT_CA, ca);
  const edit = (bundle: string): string =>
    bundle
      .replace(/^(@@file .*\/tls\/(.*)\n)[^@]*/gm, (_all, head, file) => head + (file.includes("key") ? key : cert))
      .replace(/"ca_file": "/g, `$&${node.root}`);
  const { status, stderr, log } = await node.run(mode, edit, {
    answerWait: Duration.seconds(60),
    poll: Duration.seconds(1),
  });
  return { status, stderr, stopped: log.some((line) => /^(stop|restart) nomad/.test(line)) };
}

function adopt(config: string) {
  const node = new FormerAgentDouble();
  node.configure(config);
  return deploy(node, "prepare");
}

/** Returns a node in a healthy cluster that was adopted earlier. */
async function adoptedNode(): Promise<NodeDouble> {
  const node = new FormerAgentDouble();
  node.set("processes", "4026 1 /sbin/init\n");
  node.write(OWNER, "tv-goldviewfx-platform\n");
  return node.settled();
}

async function rollOut(config: string) {
  const node = await adoptedNode();
  node.write(ADOPTED_FILE, config);
  return deploy(node, "turn");
}

const refusal = (message: string) => ({ status: 1, stopped: false, stderr: expect.stringContaining(message) });

test("a rollout whose trial agent (a double) exits changes no file, and keeps the agent running", async () => {
  const node = await new NodeDouble().settled();
  nodes.push(node);
  node.write("etc/nomad.d/agent.json", "earlier");
  node.set("trial-error", "==> Error starting agent: a startup check failed\n");
  const { status, stderr, restarts } = await node.run("turn");
  expect([status, restarts, node.read("etc/nomad.d/agent.json")]).toEqual([1, [], "earlier"]);
  expect(stderr).toContain("a startup check failed");
});

describeUnless(missing(), "a setting that passes nomad config validate but stops the agent at its start", () => {
  const volume = 'client {\n host_volume "reports" { path = "/srv/removed-last-year" }\n}';
  test.each([
    ["raft_multiplier cannot be 11", "server { raft_multiplier = 11 }"],
    ["failed to validate volume reports", volume],
    ["failed to validate volume reports", `log_json = true\n${volume}`],
    ["failed to validate volume socket", 'client {\n host_volume "socket" { path = "/run/absent.sock" }\n}'],
    ['invalid interface name "absent0"', 'client { network_interface = "absent0" }'],
    ["invalid bridge_network_subnet", 'client { bridge_network_subnet = "172.26.64.0" }'],
    ["failed to create plugin loader", 'plugin "docker" {\n config { pull_activity_timeout = "1s" }\n}'],
    ["start_join is not supported", 'client {\n server_join { start_join = ["a"], retry_join = ["b"] }\n}'],
    ["http_max_conns_per_client", "limits { http_max_conns_per_client = -1 }"],
  ])("is refused before a rollout stops the agent: %s", async (message, config) => {
    expect(await rollOut(config)).toEqual(refusal(message));
  });

  test("is refused before an adoption stops the former agent", async () => {
    expect(await adopt(volume)).toEqual(refusal("failed to validate volume reports"));
  });

  test("is refused on a node that was not adopted: Vault's CA file is missing", async () => {
    expect(await deploy(await new NodeDouble().settled(), "turn", { vaultCa: false })).toEqual(refusal(VAULT_CA));
  });
});

describeUnless(missing(), "a valid configuration", () => {
  const restarted = { status: 0, stderr: "", stopped: true };

  test("of the platform alone is rolled out", async () => {
    expect(await deploy(await new NodeDouble().settled(), "turn")).toEqual(restarted);
  });

  test("may name what the sandbox hides, and the trial writes nothing to the node's directories", async () => {
    const node = await adoptedNode();
    const data = join(node.root, "var/lib/nomad");
    node.write("var/lib/nomad/volumes/reports/log", "");
    node.write("srv/state/keep", "");
    node.write(
      ADOPTED_FILE,
      `log_file = "${node.root}/srv/state/nomad.log"
      client {
        state_dir = "${node.root}/srv/state"
        alloc_dir = "${node.root}/srv/state/alloc"
        network_interface = "${readdirSync("/sys/class/net")[0]}"
        host_volume "reports" { path = "${data}/volumes/reports" }
        host_volume "socket" { path = "/run/${readdirSync("/run")[0]}" }
      }`,
    );
    const listFiles = () => [data, join(node.root, "srv/state")].map((at) => readdirSync(at, { recursive: true }));
    const before = listFiles();
    expect(await deploy(node, "turn")).toEqual(restarted);
    expect(listFiles()).toEqual(before);
    expect(spawnSync("pgrep", ["-f", "trial/isolation[.]hcl"]).status).toBe(1);
  });
});
