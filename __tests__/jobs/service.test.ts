/** The job, image and permissions that follow from a block of `services`. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { imagePrepullJob } from "../../constructs/jobs/prepull";
import { serviceJobs } from "../../constructs/jobs/service";
import type { ApiGroup } from "../../constructs/nomad/api";
import { renderJob } from "../../constructs/nomad/render";
import { parseImageLock, UNPINNED_DIGEST, type ImageLock } from "../../contracts/images";
import { buildSecretCatalog, listJobSecrets } from "../../contracts/secrets";
import { EGRESS_NETWORK, listAppDataWriterJobs } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { planAppMemoryLimits } from "../../scripts/systems/app/memory-limits";
import { synthesize } from "../../synth";
import { environment, pinned } from "./support/example-environment";
import { SERVICES, withServices } from "./support/service-examples";

const DIGEST = `sha256:${"ab".repeat(32)}`;
const env = withServices(SERVICES);
const groupOf = (name: string, of: Environment = env, lock: ImageLock = pinned): ApiGroup =>
  renderJob(serviceJobs(of, lock).find(({ id }) => id === `gvfx-svc-${name}`)!).TaskGroups[0];

describe("the job of a service", () => {
  test("with a volume is one allocation on the data node, which is never replaced while it may run", () => {
    expect(groupOf("redis")).toMatchObject({
      Count: 1,
      Scaling: { Max: 1 },
      Disconnect: { Replace: false },
      Update: { Canary: 0 },
      Constraints: [{ RTarget: "witness", Operand: "!=" }, { RTarget: env.dataPlane.node }],
      Volumes: { data: { Source: "gvfx-svc-redis" } },
      Services: [{ Name: "gvfx-svc-redis", Checks: [{ Type: "tcp" }] }],
    });
    expect(groupOf("redis").Tasks[0].VolumeMounts).toMatchObject([{ Destination: "/data" }]);
  });

  test("with a replica on each node is updated without a canary, for which no port would be free", () => {
    expect(groupOf("whoami")).toMatchObject({
      Count: 2,
      Update: { Canary: 0, AutoPromote: false, MaxParallel: 1 },
      Networks: [{ ReservedPorts: [{ To: 80, Value: 8081, HostNetwork: "tailnet" }] }],
      Services: [{ Checks: [{ Type: "http", Path: "/health" }] }],
    });
  });

  test("keeps the image's entrypoint, and its command and settings are not interpolated", () => {
    const [{ Config, Env, Templates }] = groupOf("analytics").Tasks;
    expect(Config).not.toHaveProperty("entrypoint");
    expect(Config.args).toEqual(["-c", "log_line_prefix=$${node.class} %%{x}"]);
    expect(Env).toEqual({ "discovery.type": "single-node" });
    expect(JSON.parse(Templates![0].EmbeddedTmpl.replace("GREETING=", ""))).toBe(SERVICES.analytics.settings.GREETING);
    expect(Templates![0].EmbeddedTmpl).not.toContain("{");
  });

  test("from the backend image has the app's database, and a preload that refuses the worker", () => {
    const [{ Config, Env, Templates }] = groupOf("bot").Tasks;
    expect(Config.image).toBe(`${env.images.backend}@${pinned.backend.digest}`);
    expect(Env).toMatchObject({ GVFX_JOB: "gvfx-svc-bot", BUN_OPTIONS: expect.stringContaining("app-preload") });
    expect(Templates![0].EmbeddedTmpl).toContain("TIMESCALE_URL=");
  });

  test("with the exchange's key takes the egress route, and is not replaced while its node may still trade", () => {
    const trader = withServices({ trader: { image: "example/trader:1", secrets: ["KEY:BINGX_API_KEY"] } });
    const egress = { exitNodes: ["witness"] } as unknown as Environment["egress"];
    expect(groupOf("trader", { ...trader, egress })).toMatchObject({
      Disconnect: { Replace: false },
      Tasks: [{ Config: { network_mode: EGRESS_NETWORK } }],
    });
    expect(groupOf("analytics", { ...env, egress }).Tasks[0].Config).not.toHaveProperty("network_mode");
    expect(groupOf("analytics").Disconnect).toMatchObject({ Replace: true });
  });
});

describe("the image of a service", () => {
  const lock = parseImageLock({ ...pinned, "svc-redis": { digest: DIGEST, source: "redis:8" } });
  const imageOf = (image: string): unknown =>
    groupOf("redis", withServices({ redis: { image } }), lock).Tasks[0].Config.image;

  test.each([
    ["redis:8", `redis@${DIGEST}`],
    ["redis:7", `redis@${UNPINNED_DIGEST}`],
    ["valkey/valkey:8", `valkey/valkey@${UNPINNED_DIGEST}`],
    [`localhost:5000/redis:9@sha256:${"c".repeat(64)}`, `localhost:5000/redis@sha256:${"c".repeat(64)}`],
  ])("%s, with a pin of redis:8, is %s", (image, deployed) => expect(imageOf(image)).toBe(deployed));

  test("is pulled ahead without a shell, which it may lack", () => {
    const { tasks } = imagePrepullJob(env, lock).group;
    expect(tasks.find(({ name }) => name === "svc-redis")).toMatchObject({
      image: `redis@${DIGEST}`,
      init: true,
      entrypoint: ["/sbin/docker-init"],
    });
  });

  test("may be left in the lock, as may that of a container record of 1.3.0", () => {
    const left = { "svc-gone": { digest: DIGEST, source: "gone:1" }, blackbox: { digest: DIGEST, source: "v0.27.0" } };
    expect(parseImageLock({ ...pinned, ...left })).toMatchObject(left);
    expect(() => parseImageLock({ ...pinned, "svc-gone": { digest: "8", source: null } })).toThrow("svc-gone.digest");
  });
});

test("a secret under another name is a new one, and gives no access to the platform's secret of that name", () => {
  expect(listJobSecrets("gvfx-svc-analytics", buildSecretCatalog(env))).toMatchObject([
    { field: "ANALYTICS_PASSWORD", path: "app/declared/ANALYTICS_PASSWORD", required: true, origin: "operator" },
  ]);
  expect(groupOf("analytics").Tasks[0].Templates![1].EmbeddedTmpl).toContain(
    "POSTGRES_PASSWORD={{ .Data.data.ANALYTICS_PASSWORD | toJSON }}",
  );
});

test.each([
  ["vault", "vault_policy"],
  ["variables", "nomad_acl_policy"],
] as const)("with secrets in %s, the services pass the guardrails, and each may use only its own", (store, policy) => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-services-"));
  synthesize(withServices(SERVICES, store), folder);
  const find = (stack: string, type: string, text: string): string[] =>
    Object.entries(JSON.parse(readFileSync(join(folder, "stacks", stack, "cdk.tf.json"), "utf8")).resource[type])
      .filter(([, block]) => JSON.stringify(block).includes(text))
      .map(([name]) => /gvfx-[a-z-]+|operator|server-\d|witness/.exec(name)![0])
      .sort();
  expect(find("app", "nomad_job", "REDIS_PASSWORD={{")).toEqual(["gvfx-svc-redis"]);
  expect(find("foundation", policy, "REDIS_PASSWORD")).toEqual(["gvfx-svc-redis", "operator"]);
  expect(find("foundation", "consul_acl_policy", 'service \\"gvfx-svc-redis\\"')).toEqual(["gvfx-svc-redis"]);
  expect(find("foundation", "consul_acl_policy", "gvfx-svc-bot")).toEqual([]);
  // The Nomad clients deregister the services. Those of an adopted cluster may already write every name.
  if (store === "vault")
    expect(find("foundation", "consul_acl_policy", 'service_prefix \\"gvfx-svc-\\"')).toEqual(
      expect.arrayContaining(["server-1", "server-2"]),
    );
  rmSync(folder, { recursive: true });
});

test("a restore stops the services that have the app's database", () => {
  const etl = { image: "example/etl:1", secrets: ["DATABASE_URL:TIMESCALE_URL"] };
  const stopped = listAppDataWriterJobs(withServices({ ...SERVICES, etl }));
  expect(stopped.filter((job) => job.startsWith("gvfx-svc-"))).toEqual(["gvfx-svc-bot", "gvfx-svc-etl"]);
});

test("a service's memory counts on each node that may run it", () => {
  const needed = (of: Environment): number[] => planAppMemoryLimits(of, [1, 1]).smallNodes.map((it) => it.neededMib);
  const large = withServices({ redis: { ...SERVICES.redis, memory: "1GiB" }, bot: { ...SERVICES.bot, replicas: 2 } });
  expect(needed(large).map((mib, node) => mib - needed(environment)[node])).toEqual([1_024 + 512, 512]);
});
