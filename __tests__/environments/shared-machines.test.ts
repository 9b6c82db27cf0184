/** Two environments of one checkout that name the same machine. */
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { production as example, staging as stagingExample } from "../../environments/example";
import { loadEnvironment, requireOwnMachines } from "../../environments/load";
import { EnvironmentError } from "../../environments/parse";
import { withRealMachines } from "./support/real-machines";

const root = process.cwd();
let folder: string;
beforeEach(() => process.chdir((folder = realpathSync(mkdtempSync(join(tmpdir(), "gvfx-machines-"))))));
afterEach(() => {
  process.chdir(root);
  rmSync(folder, { recursive: true });
});

const [production, staging] = [example, stagingExample].map((input) => {
  const { nomad: _nomad, backend: _backend, ...short } = withRealMachines(input);
  return short;
});

function write(file: string, text = ""): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}
const define = (name: string, content: object, file = `gvfx.${name}.ts`): void =>
  write(file, `export default ${JSON.stringify({ ...content, name })};`);
const markDeployed = (name: string): void => write(`environments/${name}.ca.pem`);

/** Returns the refused fields, each with the owner that its message names. */
function refusals(selector: string, purpose: "load" | "synth" = "load"): string[] {
  try {
    requireOwnMachines(loadEnvironment(selector), purpose);
    return [];
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    return error.findings.map(({ path, message }) => `${path} ${/"(.*?)"/.exec(message)?.[1]}`);
  }
}
const bothNodes = (owner: string): string[] => [0, 1].map((n) => `nodes[${n}].tailnetAddress ${owner}`);

test("a file that extends production is refused by name and by path, and production stays usable", () => {
  define("production", production);
  write(
    "gvfx.staging.ts",
    'import production from "./gvfx.production";\nexport default { ...production, name: "staging" };',
  );
  define("eu", production, "elsewhere/eu.ts");
  for (const selector of ["staging", "./gvfx.staging.ts", "elsewhere/eu.ts"])
    expect(refusals(selector)).toEqual(bothNodes("production"));
  expect(() => loadEnvironment("staging")).toThrow(/server-1.*"production" \(gvfx\.production\.ts\)/);
  expect(refusals("production", "synth")).toEqual([]);
});

const [first, second] = staging.nodes;
const { tailnetName, tailnetAddress } = production.nodes[1];
test.each([
  ["nodes[0].tailnetName", { nodes: [{ ...first, tailnetName: `${tailnetName.toUpperCase()}.` }, second] }],
  ["nodes[0].ssh.host", { nodes: [{ ...first, ssh: { ...first.ssh, host: tailnetAddress } }, second] }],
  [
    "witness.tailnetAddress",
    { vultr: { enabled: false, reason: "it exists" }, witness: { name: "third", tailnetAddress, ssh: first.ssh } },
  ],
])("a machine is recognized by %s", (path, change) => {
  define("production", production);
  define("staging", { ...staging, ...change });
  expect(refusals("staging")).toEqual([`${path} production`]);
});

test("an environment with its own machines is refused production's keys in Consul, by server or by address", () => {
  define("production", production);
  const { servers, address } = production.consul;
  for (const change of [{ servers }, { address }]) {
    const file = `${Object.keys(change)[0]}/staging.ts`;
    define("staging", { ...staging, consul: { ...staging.consul, ...change }, nomad: { namespace: "gvfx" } }, file);
    expect(refusals(file)).toEqual(["nomad.namespace production"]);
  }
  expect(refusals("production", "synth")).toEqual([]);
});

const tags = { server: "tag:nomad-server", client: "tag:nomad-client", app: "tag:gvfx-app", db: "tag:gvfx-db" };
test.each([
  [["tailnet.tagPrefix production"], { tagPrefix: "gvfx" }],
  [["tailnet.tags production"], { tags }],
  [["tailnet.tags production"], { tags, name: "-" }],
  [[], { tags, tagPrefix: "gvfx", name: "another.test" }],
])("only synth refuses production's tags, and only on its tailnet: %j for %j", (refused, change) => {
  define("production", { ...production, tailnet: { ...production.tailnet, tags } });
  define("staging", { ...staging, tailnet: { ...staging.tailnet, ...change } });
  expect([refusals("staging"), refusals("staging", "synth")]).toEqual([[], refused]);
});

test.each([
  ["vault.kvMount", { vault: { ...staging.vault, kvMount: "gvfx" } }],
  ["vault.kvMount", { vault: { ...staging.vault, kvMount: "gvfx", address: "https://vault.gold.test:8200" } }],
  ["legacy.host", { legacy: { ...staging.legacy, host: production.legacy.host } }],
  ["legacy.convexUrl", { legacy: { ...staging.legacy, convexUrl: `${production.legacy.convexUrl}/` } }],
  ["dataMove.convexUrl", { dataMove: production.dataMove }],
])("every command refuses production's %s, and production stays usable", (path, change) => {
  define("production", production);
  define("staging", { ...staging, ...change });
  expect([refusals("staging"), refusals("production", "synth")]).toEqual([[`${path} production`], []]);
});

test.each([
  ["consul.domain", { domain: "consul" }],
  ["consul.servers", { servers: production.consul.servers.slice(1) }],
])("only synth refuses production's %s, so that a deployed staging can still halt trading", (path, change) => {
  define("production", production);
  define("staging", { ...staging, consul: { ...staging.consul, ...change } });
  expect([refusals("staging"), refusals("staging", "synth")]).toEqual([[], [`${path} production`]]);
});

test.each([
  ["Vault and the namespace", { nomad: { namespace: "gvfx" } }],
  ["the mount's name in another Vault namespace", { vault: { ...staging.vault, kvMount: "gvfx", namespace: "test" } }],
])("staging may share %s", (_, change) => {
  define("production", production);
  define("staging", { ...staging, ...change });
  expect(refusals("staging", "synth")).toEqual([]);
});

test("a retired legacy host is free for another environment", () => {
  define("production", { ...production, legacy: { ...production.legacy, retired: true } });
  define("staging", { ...staging, legacy: production.legacy });
  expect(refusals("staging", "synth")).toEqual([]);
});

test("machines behind different ports of one SSH host are different machines", () => {
  const forwarded = ({ nodes }: typeof staging, port: number) =>
    nodes.map((node, n) => ({ ...node, ssh: { ...node.ssh, host: "127.0.0.1", port: port + n } }));
  define("production", { ...production, nodes: forwarded(production, 2200) });
  define("staging", { ...staging, nodes: forwarded(staging, 2300) });
  expect(refusals("staging", "synth")).toEqual([]);
});

test.each([
  ["its CA file", () => markDeployed("eu")],
  ["its state", () => write(".gvfx/state/eu/foundation.tfstate", '{"resources":[{"name": "acl_bootstrap_22DF3AA0"}]}')],
])("an environment that %s shows to be deployed owns its machines, even against production", (_, deploy) => {
  define("production", production);
  define("eu", production);
  deploy();
  expect([refusals("production"), refusals("eu", "synth")]).toEqual([bothNodes("eu"), []]);
});

test("two environments with equal claims can be operated, but not synthesized", () => {
  for (const name of ["eu", "us"]) define(name, production);
  expect([refusals("eu"), refusals("eu", "synth"), refusals("us", "synth")]).toEqual([
    [],
    bothNodes("us"),
    bothNodes("eu"),
  ]);
});

test("a broken sibling blocks nobody, and one with an invalid field keeps its machines", () => {
  write("gvfx.throws.ts", 'throw new Error("no");');
  write("gvfx.syntax.ts", "export default {");
  write("gvfx.null.ts", "export default null;");
  define("staging", staging);
  define("production", { ...production, protect: "perhaps" });
  define("eu", production);
  expect([refusals("staging", "synth"), refusals("eu")]).toEqual([[], bothNodes("production")]);
});

test("a deployed production runs no sibling, and stays usable after another environment has used its state", () => {
  const backend = { folder: "state" };
  define("staging", { ...production, backend });
  loadEnvironment("staging");
  define("production", { ...production, backend });
  markDeployed("production");
  write("gvfx.eu.ts", 'require("node:fs").writeFileSync("ran", "");');
  expect([refusals("production", "synth"), existsSync("ran")]).toEqual([[], false]);
  expect([refusals("staging"), existsSync("ran")]).toEqual([bothNodes("production"), true]);
});

test("the shipped examples and the lab clash with no file", () => {
  define("eu", { ...production, nodes: stagingExample.nodes, dataPlane: staging.dataPlane });
  markDeployed("eu");
  for (const name of ["staging", "lab", "eu"]) expect(refusals(name, "synth")).toEqual([]);
});
