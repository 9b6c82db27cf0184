import fc from "../support/properties";
import { loadEnvironment } from "../../environments/load";
import { production, staging } from "../../environments/example";
import { labWithoutTailnet } from "../../lab/environments/lab";
import { ONLINE_LEARNING } from "../../environments/learning";
import { EnvironmentError, parseEnvironment } from "../../environments/parse";
import type { EnvironmentInput } from "../../environments/schema";
import type { ValidationFinding } from "../../environments/schema/finding";
import { problem } from "../command/support/problem";
import { environment, staging as second } from "../jobs/support/example-environment";
import { edited } from "./support/edit";
import { expectRefused } from "./support/refused";

function findings(edits: Readonly<Record<string, unknown>>): readonly ValidationFinding[] {
  try {
    parseEnvironment("planted", edited(production, edits));
    return [];
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    return error.findings;
  }
}

test("the online learning settings pass validation as worker tuning", () => {
  const worker = { ...production.tuning.worker, ...ONLINE_LEARNING };
  expect(findings({ "tuning.worker": worker })).toEqual([]);
});

test("loading an unknown environment name fails with an error that lists the valid names", () => {
  for (const name of ["prod", "constructor"])
    expect(() => loadEnvironment(name)).toThrow(problem("no-environment", { name }));
});

test("staging shares production's tailnet, but no tag prefix, namespace, domain, Vault path, state or address", () => {
  const [p, s] = [environment, second];
  expect(s.tailnet.enabled && p.tailnet.enabled && s.tailnet.name).toBe(p.tailnet.enabled && p.tailnet.name);
  expect(s.tailnet.enabled && s.tailnet.tagPrefix).not.toBe(p.tailnet.enabled && p.tailnet.tagPrefix);
  expect(s.nomad.namespace).not.toBe(p.nomad.namespace);
  expect(s.consul.domain).not.toBe(p.consul.domain);
  expect(s.vault?.kvMount).not.toBe(p.vault?.kvMount);
  expect(s.vault?.authPath).not.toBe(p.vault?.authPath);
  expect(staging.backend).not.toEqual(production.backend);
  const addresses = [...p.nodes, ...s.nodes].map((n) => n.tailnetAddress);
  expect(new Set(addresses).size).toBe(addresses.length);
});

const EGRESS = { addresses: ["198.51.100.7"], addressServices: ["https://api.ipify.org"] };

test("egress.exitNodes is refused in an environment without a tailnet", () => {
  const egress = { ...EGRESS, exitNodes: ["witness"] };
  expect(findings({ egress })).toEqual([]);
  const lab = { ...labWithoutTailnet, egress } as EnvironmentInput;
  expect(() => parseEnvironment("planted", lab)).toThrow(/egress\.exitNodes/);
});

/** Invalid edits. The transcript of `gvfx preview` holds their errors in this order. */
const PLANTED: readonly (readonly [string, Record<string, unknown>])[] = [
  ["an address outside the tailnet", { "nodes.0.tailnetAddress": "192.168.1.10" }],
  ["a third app node", { nodes: [...production.nodes, production.nodes[0]] }],
  ["an exit node that no rule lets anybody use", { egress: { ...EGRESS, exitNodes: ["100.64.0.99"] } }],
  ["the screen on the API's port", { "metrics.port": 8787 }],
  ["an RL service on no app node", { rlServiceNode: "server-9" }],
  ["Binance's data beside a data move", { binance: { backfillEvery: "5m" } }],
  ["a trim beside a data move", { marketDataRetention: "30d" }],
  ["a retention of six minutes, meant as months", { marketDataRetention: "6m", "legacy.retired": true }],
  ["a backfill of Binance every seven minutes", { binance: { backfillEvery: "7m" }, "legacy.retired": true }],
  ["two nodes of one name", { "nodes.1.name": "server-1" }],
  ["two nodes of one address", { "nodes.1.tailnetAddress": "100.64.0.11" }],
  ["a misspelt field", { "nomad.adress": "x" }],
  ["a missing section", { witness: undefined }],
  ["an existing agent on no machine", { "consul.existingAgents": ["server-9"] }],
  ["a node among the adopted cluster's other clients", { "nomad.adopt": { clients: ["100.64.0.11"] } }],
  ["a device name for a machine that Vultr creates", { "witness.tailnetName": "witness.example-tailnet.ts.net" }],
  ["a Vault mount with a trailing slash", { "vault.kvMount": "team/kv/" }],
  ["a duration without unit", { "nomad.heartbeatGrace": "5" }],
  ["a decimal size", { "resources.api.memory": "1GB" }],
  ["a port out of range", { "ports.api": 70_000 }],
  ["a port used twice", { "ports.api": 3000 }],
  ["a port of Nomad", { "ports.postgres": 4646 }],
  ["Consul without ACLs", { "consul.aclsEnabled": false }],
  ["a data node that is none", { "dataPlane.node": "server-9" }],
  ["a legacy host that is none", { "legacy.host.node": "server-9" }],
  ["legacy on a node by another address", { "legacy.host.node": "server-1" }],
  [
    "legacy on a node's gateway port",
    {
      "legacy.host.node": "server-1",
      "legacy.host.tailnetAddress": "100.64.0.11",
      "legacy.ports": { frontend: 3000, api: 18_787, rlService: 19_101 },
    },
  ],
  ["too many connections", { "dataPlane.postgres.convexPool": 128 }],
  ["backups too often", { "dataPlane.backup.interval": "1m" }],
  ["backups at no round time", { "dataPlane.backup.interval": "25m" }],
  ["backups that reach back less than a day", { "dataPlane.backup.keepLast": 143 }],
  ["backups that lose more than a quarter of an hour", { "dataPlane.backup.interval": "15m" }],
  ["base backups more often than runs", { "dataPlane.backup.baseEvery": "5m" }],
  ["WAL kept for less than a base backup needs", { "dataPlane.backup.keepWal": "12h" }],
  ["a slot smaller than two segments", { "dataPlane.backup.maxSlotWal": "16MiB" }],
  ["a lag that one late report exceeds", { "dataPlane.backup.maxLag": "10s" }],
  ["memoryMax below memory", { "resources.api.memoryMax": "512MiB" }],
  ["renewal longer than validity", { "nomad.certificateRenewal": "400d" }],
  ["certificates that outlive their CA", { "nomad.caValidity": "365d" }],
  ["a pair in both sections", { "markets.gold": ["XAUTUSDT", "btcusdt"] }],
  ["no pair to learn of", { "markets.gold": ["PAXGUSDT"], "tuning.api": { RL_ONLINE_LEARNING_PAIR: "btc-usdt" } }],
  ["a pair twice", { "markets.crypto": ["BTC-USDT", "BTCUSDT"] }],
  ["a secret in tuning", { "tuning.api": { API_TOKEN: "x" } }],
  ["a worker key in the API", { "tuning.api": { BINGX_WS_ENABLED: "true" } }],
  ["a key of another service", { "tuning.frontend": { SYNC_CONCURRENCY: "3" } }],
  ["a key of nobody", { "tuning.worker": { NO_SUCH_KEY: "1" } }],
  ["a value of the wrong kind", { "tuning.api": { OPS_READ_TIMEOUT_MS: "4s" } }],
  ["a key that the platform sets", { "tuning.api": { CONVEX_URL: "http://x:1" } }],
  ["the forbidden key", { "tuning.frontend": { NEXT_PUBLIC_API_TOKEN: "x" } }],
  ["an image with a tag", { "images.backend": "registry.example.com/backend:latest" }],
  ["an address for a machine that Vultr makes", { "witness.tailnetAddress": "100.64.0.13" }],
  ["no witness at all", { vultr: { enabled: false, reason: "test" } }],
  ["Vultr without tailnet", { tailnet: { enabled: false, reason: "test" } }],
  ["unpinned images under protect", { requireImageDigests: false }],
  ["a Nomad address without TLS", { "nomad.address": "http://100.64.0.11:4646" }],
  ["an incomplete HCP backend", { backend: { kind: "hcp" } }],
];

test.each(PLANTED)("validation rejects an environment with this mistake: %s", (_name, edits) =>
  expect(findings(edits)).not.toEqual([]),
);

test("each validation error gives the field's path, the problem and an example value", async () => {
  const found = PLANTED.flatMap(([, edits]) => findings(edits));
  const once = new Map(found.map((finding) => [`${finding.path} ${finding.message}`, finding]));
  await expectRefused("every error of an environment", () => {
    throw new EnvironmentError("planted", [...once.values()]);
  });
});

test("validation lists all errors at once, both those of single fields and conflicts between sections", () => {
  const found = findings({
    "nodes.0.tailnetAddress": "10.0.0.1",
    "ports.api": 3000,
    "consul.aclsEnabled": false,
    "vault.servers": undefined,
    "tuning.api": { FOO: "1" },
  });
  expect(found.map(({ path }) => path).sort()).toEqual([
    "consul.aclsEnabled",
    "nodes[0].tailnetAddress",
    "ports.api",
    "tuning.api.FOO",
    "vault.servers",
  ]);
});

test("the error for an invalid address or duration suggests a valid example value", () => {
  const found = findings({ "nodes.0.tailnetAddress": "10.0.0.1", "nomad.heartbeatGrace": "5" });
  expect(found.map(({ example }) => example)).toEqual(["100.64.0.11", "6s"]);
});

test("an environment whose value is not an object is refused with an EnvironmentError", () => {
  for (const input of [null, undefined, 3, "x", []])
    expect(() => parseEnvironment("planted", input)).toThrow(EnvironmentError);
});

test("property: with any value in any one field, parsing either succeeds or throws an EnvironmentError", () => {
  const paths: string[] = [];
  const walk = (value: unknown, path: string): void => {
    if (path) paths.push(path);
    if (value && typeof value === "object")
      for (const [key, child] of Object.entries(value)) walk(child, path ? `${path}.${key}` : key);
  };
  walk(production, "");
  fc.assert(
    fc.property(
      fc.constantFrom(...paths),
      fc.oneof(fc.anything(), fc.string(), fc.integer(), fc.constant(undefined)),
      (path, value) => {
        try {
          parseEnvironment("planted", edited(production, { [path]: value }));
        } catch (error) {
          expect(error).toBeInstanceOf(EnvironmentError);
          expect((error as EnvironmentError).findings.length).toBeGreaterThan(0);
        }
      },
    ),
    { numRuns: 400 },
  );
});

test("trading pair names are normalized to the exchange's spelling, whatever their letter case", () => {
  const edits = { "markets.gold": ["gold-usdt", "xautusdt"], "markets.crypto": ["btc-usdt", "Eth-Usdt"] };
  expect(parseEnvironment("production", edited(production, edits)).markets).toMatchObject({
    gold: ["Gold-USDT", "XAUTUSDT"],
    crypto: ["BTC-USDT", "ETH-USDT"],
  });
});

test("an environment file parses to the same result whatever the order of its keys", () => {
  const shuffled = (value: unknown): unknown =>
    value && typeof value === "object" && !Array.isArray(value)
      ? Object.fromEntries(
          Object.entries(value)
            .reverse()
            .map(([k, v]) => [k, shuffled(v)]),
        )
      : value;
  expect(parseEnvironment("a", shuffled(production))).toEqual(parseEnvironment("a", production));
});
