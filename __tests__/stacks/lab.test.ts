import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { App, type TerraformStack } from "cdktf";
import { loadEnvironment } from "../../environments/load";
import { lab as labInput } from "../../lab/environments/lab";
import { parseEnvironment } from "../../environments/parse";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { declareStacks, synthesizeGuarded } from "../../synth";
import { variantOfLab } from "../environments/support/variant";
import type { TerraformJson } from "./support/synthesized";

interface DockerContainer {
  readonly name: string;
  readonly entrypoint: readonly string[];
  readonly privileged?: boolean;
  readonly ports?: readonly { readonly ip: string; readonly external: number }[];
  readonly networks_advanced: readonly { readonly ipv4_address: string }[];
  readonly capabilities?: { readonly add: readonly string[] };
  readonly upload: readonly { readonly file: string; readonly permissions: string }[];
}

const environment = loadEnvironment("lab");
const app = new App({ outdir: mkdtempSync(join(tmpdir(), "gvfx-lab-")), stackTraces: false });
declareStacks(app, environment, UNPINNED_IMAGES);
synthesizeGuarded(app);
const read = (id: string) =>
  JSON.parse(readFileSync(join(app.outdir, "stacks", id, "cdk.tf.json"), "utf8")) as TerraformJson;
const [lab, foundation] = [read("lab"), read("foundation")];
const containers = Object.values(lab.resource?.docker_container ?? {}) as unknown as DockerContainer[];

afterAll(() => rmSync(app.outdir, { recursive: true }));

const names = (list: readonly DockerContainer[]): string[] =>
  list.map(({ name }) => name.replace("gvfx-lab-", "")).sort();
/** The nodes, which run tailscaled themselves, as in production. */
const NODES = ["server-1", "server-2", "witness"];
const MEMBERS = [
  "consul-1",
  "consul-2",
  "consul-3",
  "device",
  "exchange",
  "guest",
  "legacy",
  "openbao",
  "operator",
  "registry",
];

test("the lab stack declares a container for every expected machine, and each joins the tailnet itself or through a sidecar", () => {
  const beside = MEMBERS.map((name) => `${name}-tailnet`);
  expect(names(containers)).toEqual([...NODES, ...MEMBERS, ...beside, "control", "entrance"].sort());
  const inNetwork = containers.filter((c) => c.networks_advanced);
  expect(names(inNetwork)).toEqual([...NODES, ...beside, "control"].sort());
  for (const container of inNetwork) expect(container.networks_advanced[0].ipv4_address).toMatch(/^198\.18\.127\.\d+$/);
});

test("Terraform ignores the lab network's IPAM settings, so those that a restarted Docker daemon adds do not replace the network", () => {
  expect(lab.resource?.docker_network.network).toMatchObject({ lifecycle: { ignore_changes: ["ipam_config"] } });
});

test("no container is privileged; only the nodes and the tailnet sidecars have capabilities", () => {
  expect(containers.filter((c) => c.privileged)).toEqual([]);
  const able = containers.filter((c) => c.capabilities);
  expect(names(able)).toEqual([...NODES, ...MEMBERS.map((name) => `${name}-tailnet`)].sort());
  expect(able.filter((c) => c.capabilities!.add.includes("CAP_SYS_ADMIN")).map((c) => c.name)).toHaveLength(3);
});

test("in a lab without a tailnet, every container has an address in a Docker network that simulates the tailnet", () => {
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-lab-"));
  const plain = new App({ outdir, stackTraces: false });
  declareStacks(plain, variantOfLab("lab-without-tailnet"), UNPINNED_IMAGES);
  synthesizeGuarded(plain);
  const stack = (id: string) =>
    JSON.parse(readFileSync(join(outdir, "stacks", id, "cdk.tf.json"), "utf8")) as TerraformJson;
  const machines = Object.values(stack("lab").resource?.docker_container ?? {}) as unknown as DockerContainer[];
  expect(names(machines)).toEqual(
    [...NODES, ...MEMBERS.filter((name) => !["guest", "operator"].includes(name))].sort(),
  );
  for (const { networks_advanced } of machines) expect(networks_advanced[0].ipv4_address).toMatch(/^100\.127\.0\.\d+$/);
  expect(Object.keys(stack("foundation").resource ?? {}).filter((type) => type.startsWith("tailscale_"))).toEqual([]);
  rmSync(outdir, { recursive: true });
});

test("every lab container uses a DNS server inside the lab, not the host's resolver", () => {
  for (const container of containers.filter((c) => c.networks_advanced))
    expect(container).toMatchObject({
      dns: expect.arrayContaining([expect.stringMatching(/^(100\.127\.0|198\.18\.127)\./)]),
    });
});

test("ports are published on loopback only, each once", () => {
  const published = containers.flatMap((c) => c.ports ?? []);
  expect(published).toHaveLength(environment.lab!.published.length);
  expect(new Set(published.map((p) => p.ip))).toEqual(new Set(["127.0.0.1"]));
  expect(new Set(published.map((p) => p.external)).size).toBe(published.length);
});

test("key files that are uploaded to the lab's containers have mode 0600", () => {
  const keys = containers
    .flatMap((c) => c.upload ?? [])
    .filter(({ file }) => /key|gossip|server\.(json|hcl)$/.test(file));
  expect(keys.length).toBeGreaterThan(10);
  expect(new Set(keys.map((k) => k.permissions))).toEqual(new Set(["0600"]));
});

test("the foundation stack depends on the lab stack, connects with the lab's SSH key, and pins each node's host key", () => {
  expect((app.node.findChild("foundation") as TerraformStack).dependencies).toContain(app.node.findChild("lab"));
  const text = JSON.stringify(foundation);
  for (const machine of ["server-1", "server-2", "witness"])
    expect(text).toContain(`"host_key":"\${local.host-key-${machine}}"`);
  expect(text).toContain('"private_key":"${local.lab-ssh-key}"');
  expect(text).not.toContain('"agent":"true"');
});

test("the lab's foundation stack omits only the Vultr resources and split DNS, which headscale configures itself", () => {
  const types = Object.keys(foundation.resource ?? {});
  expect(types.filter((type) => /^(vultr|tailscale)_/.test(type)).sort()).toEqual([
    "tailscale_acl",
    "tailscale_device_key",
    "tailscale_device_tags",
    "tailscale_tailnet_key",
  ]);
  expect(types).toEqual(
    expect.arrayContaining([
      "nomad_acl_policy",
      "vault_jwt_auth_backend_role",
      "consul_acl_auth_method",
      "tls_locally_signed_cert",
      "terraform_data",
    ]),
  );
});

test.each([
  ["protect", { protect: true }, "protect"],
  [
    "containers in the range that is the tailnet's",
    { lab: { ...labInput.lab!, network: { name: "gvfx-lab", subnet: "100.127.0.0/24" } } },
    "lab.network.subnet",
  ],
  ["no host keys and no lab", { lab: undefined }, "nodes[0].ssh.hostKey"],
  [
    "alerts in the clear outside the tailnet",
    { alerts: { ...labInput.alerts, destination: "http://192.0.2.1/alerts" } },
    "alerts.destination",
  ],
])("an invalid lab environment is refused with the field's path: %s", (_what, change, path) => {
  expect(() => parseEnvironment("lab", { ...labInput, ...change })).toThrow(`\n  ${path}: `);
});

test("no machine mounts a host folder, which Docker Desktop would have to share", () => {
  const mounts = (containers as { volumes?: object[]; mounts?: object[] }[]).flatMap((one) => [
    one.volumes,
    one.mounts,
  ]);
  expect(JSON.stringify(mounts)).toContain("volume_name");
  expect(JSON.stringify(mounts)).not.toMatch(/host_path|"bind"/);
});

test("the lab's server containers are health-checked by a provisioner at deploy time, and have no recurring Docker healthcheck", () => {
  const checked = ["consul-1", "consul-2", "consul-3", "entrance", "openbao", ...NODES];
  expect(names(containers.filter((one) => "provisioner" in one && "labels" in one))).toEqual(checked);
  expect(names(containers.filter((one) => "healthcheck" in one))).toEqual([]);
});

test("published ports are forwarded only once the operator's device has its final tailnet address", () => {
  const { entrypoint } = containers.find(({ name }) => name.endsWith("-entrance"))!;
  expect(entrypoint.join(" ")).toMatch(new RegExp(`until .* ${environment.lab!.tailnet!.operator} .*done.* haproxy `));
});

test("Terraform ignores log options and ulimits on every lab container, so the Docker daemon's defaults cause no replacement", () => {
  expect(containers.some(({ name }) => name.endsWith("-tailnet"))).toBe(true);
  for (const { lifecycle } of containers as { lifecycle?: { ignore_changes: unknown } }[])
    if (lifecycle?.ignore_changes !== "all")
      expect(lifecycle?.ignore_changes).toEqual(expect.arrayContaining(["log_opts", "ulimit"]));
});
