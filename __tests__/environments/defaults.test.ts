import { production as example } from "../../environments/example";
import { ONLINE_LEARNING } from "../../environments/learning";
import { EnvironmentError, parseEnvironment } from "../../environments/parse";
import { environmentSchema, type EnvironmentFile } from "../../environments/schema";
import { withDefaults } from "../../environments/with-defaults";
import { replaceFormerFields } from "../../scripts/keys/kit/migrate-environment";
import first from "./releases/10bdb83.json";
import second from "./releases/6530c7e.json";

const ssh = { user: "deploy", hostKey: example.nodes[0].ssh.hostKey };
const machine = (name: string, last: number) => ({
  name,
  tailnetName: `${name}.gold.test`,
  tailnetAddress: `100.80.0.${last}`,
  ssh,
});
const shortest: EnvironmentFile = {
  name: "eu",
  versions: { nomad: { sha256: "5a".repeat(32) }, consul: { version: "1.20.1", sha256: "5a".repeat(32) } },
  nodes: [machine("a", 1), machine("b", 2)],
  witness: machine("c", 3),
  tailnet: { operators: ["operator@gold.test"] },
  consul: { servers: ["100.80.0.2"], domain: "eu.consul" },
  images: { registry: { host: "registry.gold.test" } },
  legacy: { host: { tailnetAddress: "100.80.0.9", ssh } },
};

function errorPaths(file: unknown): string[] {
  try {
    parseEnvironment("planted", file);
    return [];
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    return error.findings.map(({ path }) => path);
  }
}

// The JSON files hold what environments/production.ts, staging.ts and lab.ts exported in those releases.
test.each([
  ...first.map((file) => ["10bdb83", file.name, file] as const),
  ...second.map((file) => ["6530c7e", file.name, file] as const),
])(
  "applying today's defaults changes no value that release %s set in its %s environment file",
  (_release, name, file) => {
    const added = {
      baseEvery: "24h",
      keepWal: "7d",
      maxSlotWal: "4GiB",
      maxLag: "2m",
      rehearseS3Every: "7d",
      rehearsalCpuMhz: 500,
    };
    const expected = replaceFormerFields({
      ...file,
      dataPlane: { ...file.dataPlane, backup: { ...added, ...file.dataPlane.backup } },
    });
    const migrated = replaceFormerFields(file);
    expect(withDefaults(migrated as EnvironmentFile)).toStrictEqual(expected);
    expect(parseEnvironment(name, migrated)).toEqual(environmentSchema.parse(expected));
  },
);

test("default names, paths and addresses are derived from the environment's name, machines and other configured fields", () => {
  expect(parseEnvironment("eu", shortest)).toMatchObject({
    protect: true,
    versions: { consul: { url: "https://releases.hashicorp.com/consul/1.20.1/consul_1.20.1_linux_amd64.zip" } },
    vultr: { enabled: false },
    tailnet: { tagPrefix: "gvfx-eu", operatorGroup: "group:gvfx-eu-operators" },
    nomad: {
      address: "https://100.80.0.1:4646",
      namespace: "gvfx-eu",
      rotationFile: "environments/eu.rotation.json",
      caFile: "environments/eu.ca.pem",
    },
    consul: { address: "http://100.80.0.2:8500" },
    images: { backend: "registry.gold.test/tv-goldviewfx-backend" },
    tuning: { api: { CORS_ORIGIN: "http://gvfx-frontend.service.eu.consul:3000" } },
    dataPlane: { node: "a", initializeEmptyVolumes: false },
    backend: { kind: "local", folder: ".gvfx/state/eu" },
    legacy: { convexUrl: "http://100.80.0.9:3210" },
    dataMove: { convexUrl: "http://gvfx-convex.service.eu.consul:3210" },
  });
});

test("Vault, metrics, S3 backups, adopting an existing Nomad cluster and the data move's optional parts are off by default", () => {
  const { vault, metrics, nomad, dataMove, dataPlane } = withDefaults(shortest);
  expect([vault, metrics, nomad.adopt, dataMove.timescale, dataMove.app, dataPlane.backup.s3]).toEqual(
    Array(6).fill(undefined),
  );
  expect(withDefaults({ ...shortest, metrics: {} }).metrics).toEqual({ port: 9090, keep: "30d" });
});

test("a partly set object gets defaults for its required fields, a map is merged with its defaults, and a list replaces its default", () => {
  const { resources, tuning, markets } = withDefaults({
    ...shortest,
    resources: { api: { memory: "3GiB" } },
    tuning: { worker: { BINGX_WS_FLUSH_INTERVAL_MS: "250", SYNC_CONCURRENCY: "5" } },
    markets: { crypto: ["BTC-USDT"] },
  });
  expect(resources.api).toEqual({ cpuMhz: 1000, memory: "3GiB" });
  expect(resources.worker).toEqual({ cpuMhz: 1000, memory: "1GiB", memoryMax: "2GiB" });
  expect(tuning.worker).toEqual({
    BINGX_MARKET_DATA_INTERVAL_MIN: "1",
    BINGX_WS_FLUSH_INTERVAL_MS: "250",
    RL_SERVICE_TIMEOUT_MS: "1200000",
    SYNC_CONCURRENCY: "5",
  });
  expect(markets.crypto).toEqual(["BTC-USDT"]);
});

test("adding the online learning settings to tuning keeps the defaults of RL_SERVICE_TIMEOUT_MS and CORS_ORIGIN", () => {
  const { tuning } = parseEnvironment("eu", { ...shortest, tuning: { api: ONLINE_LEARNING, worker: ONLINE_LEARNING } });
  const expected = { ...ONLINE_LEARNING, RL_SERVICE_TIMEOUT_MS: "1200000" };
  expect(tuning).toMatchObject({
    api: { ...expected, CORS_ORIGIN: "http://gvfx-frontend.service.eu.consul:3000" },
    worker: expected,
  });
});

test("an HCP Terraform state backend gets the HCP defaults, and none of the local backend's", () => {
  const backend = { kind: "hcp", organization: "o", project: "p" } as const;
  expect(withDefaults({ ...shortest, backend }).backend).toEqual({
    ...backend,
    hostname: "app.terraform.io",
    workspacePrefix: "gvfx-eu",
  });
});

test("an invalid field gives one error, and no further errors for the defaults that are derived from it", () => {
  expect(errorPaths({ ...shortest, images: undefined })).toEqual(["images.registry.host"]);
  expect(errorPaths({ ...shortest, name: "E U" })).toEqual(["name"]);
  expect(errorPaths({ ...shortest, lease: null })).toEqual(["lease"]);
});

test("the Nomad and Consul download checksums have no default, so omitting them is an error", () => {
  expect(errorPaths({ ...shortest, versions: undefined })).toEqual(["versions.nomad.sha256", "versions.consul.sha256"]);
});

test("Vault's address loses its trailing slash", () => {
  const vault = { address: "https://100.80.0.5:8200/", servers: ["100.80.0.5"], kvMount: "team/kv" };
  expect(parseEnvironment("eu", { ...shortest, vault }).vault).toMatchObject({
    address: "https://100.80.0.5:8200",
    kvMount: "team/kv",
  });
});
