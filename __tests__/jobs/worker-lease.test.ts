import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "../support/properties";
import { workerJob } from "../../constructs/jobs/worker";
import { leaseSettings } from "../../constructs/jobs/worker-lease";
import { deployTimeout } from "../../constructs/nomad/job";
import { renderJob } from "../../constructs/nomad/render";
import { Duration } from "../../contracts/units";
import { loadEnvironment } from "../../environments/load";
import { parseEnvironment } from "../../environments/parse";
import { lab } from "../../lab/environments/lab";
import { production } from "../../environments/example";
import type { Environment, EnvironmentInput } from "../../environments/schema";
import { validateLeaseTimings } from "../../environments/singleton/inequalities";
import { findSettingsErrors } from "../../runtime/worker-lease/settings-checks";
import { environment, pinned, staging } from "./support/example-environment";

const [group] = renderJob(workerJob(environment, pinned)).TaskGroups;
const [task] = group.Tasks;
const file = (path: string) => task.Templates!.find(({ DestPath }) => DestPath === path)?.EmbeddedTmpl;
const withFallback = (
  input: EnvironmentInput,
  fallback: EnvironmentInput["lease"]["fallback"],
  consul: Partial<EnvironmentInput["consul"]> = {},
) =>
  parseEnvironment("other", { ...input, lease: { ...input.lease, fallback }, consul: { ...input.consul, ...consul } });

test("the worker task starts worker-lease.mjs, with the app's worker command as its child process", () => {
  expect(task.Config).toMatchObject({
    command: "bun",
    args: ["/local/worker-lease.mjs", "/local/worker-lease.json", "--", "bun", "run", "src/jobs/worker.ts"],
    init: true,
  });
  expect(file("local/worker-lease.mjs")).toBe(readFileSync("runtime/worker-lease.mjs", "utf8"));
});

test("the lease program gets its keys and durations from the environment, and node-specific values from Nomad", () => {
  expect(JSON.parse(file("local/worker-lease.json")!)).toEqual({
    owner: "nomad",
    keys: { owner: "gvfx/worker-owner", lease: "gvfx/worker-lease" },
    node: "{{ env `node.unique.name` }}",
    agents: ["http://{{ env `meta.tailnet_address` }}:8500"],
    servers: ["https://100.64.0.21:8501", "https://100.64.0.22:8501", "https://100.64.0.23:8501"],
    caFile: "/local/consul-ca.pem",
    tokenFile: "/secrets/consul-token",
    port: 9464,
    childMetricsUrl: "http://127.0.0.1:9465/metrics",
    containment: "container",
    fence: "kernel-timer",
    timing: {
      ttlMs: 10_000,
      lockDelayMs: 12_000,
      renewEveryMs: 1_000,
      requestTimeoutMs: 3_000,
      terminateAfterMs: 8_000,
      killAfterMs: 9_000,
      stopGraceMs: 20_000,
    },
  });
  const other = parseEnvironment("other", {
    ...production,
    nomad: { ...production.nomad, namespace: "other" },
    lease: { ...production.lease, stopGrace: "15s" },
  });
  expect(leaseSettings(other)).toMatchObject({
    keys: { owner: "other/worker-owner", lease: "other/worker-lease" },
    timing: { stopGraceMs: 15_000 },
  });
});

/** Returns the lease settings as Nomad renders them on a node. */
const rendered = (env: Environment): unknown =>
  JSON.parse(
    JSON.stringify(leaseSettings(env))
      .replaceAll("{{ env `node.unique.name` }}", "server-1")
      .replaceAll("{{ env `meta.tailnet_address` }}", "100.64.0.11"),
  );

test("the lease settings generated for production, staging and the lab pass the lease program's own validation", () => {
  expect(JSON.stringify(rendered(environment))).not.toContain("{{");
  for (const env of [environment, staging, loadEnvironment("lab")])
    expect([env.name, findSettingsErrors(rendered(env))]).toEqual([env.name, []]);
});

test("property: the lease program accepts all durations that are valid in an environment", () => {
  const from = (min: number, max: number) => fc.integer({ min, max });
  let taken = 0;
  fc.assert(
    // Generates the differences between the durations, so that many cases fall on each side of the validation limits.
    fc.property(
      from(7_800, 8_500),
      from(900, 1_500),
      from(900, 1_500),
      from(900, 1_500),
      from(900, 2_500),
      from(700, 2_500),
      from(2_500, 4_000),
      (terminate, kill, dead, ttlRoom, lockRoom, renew, request) => {
        const [terminateAfter, killAfter, deadAfter, ttl, lockDelay, renewEvery, requestTimeout] = [
          terminate,
          terminate + kill,
          terminate + kill + dead,
          terminate + kill + ttlRoom,
          terminate + kill + dead + lockRoom,
          renew,
          request,
        ].map((ms) => Duration.ms(ms));
        const env = {
          ...environment,
          lease: {
            ...environment.lease,
            ttl,
            lockDelay,
            renewEvery,
            requestTimeout,
            terminateAfter,
            killAfter,
            deadAfter,
          },
        };
        if (validateLeaseTimings(env).length > 0) return;
        taken += 1;
        expect(findSettingsErrors(rendered(env))).toEqual([]);
      },
    ),
    { numRuns: 2_000, seed: 5 },
  );
  expect(taken).toBeGreaterThan(100);
  expect(taken).toBeLessThan(1_900);
});

test("the lease program gets its Consul token in a file that the container's user can read", () => {
  expect(task.Consul).toEqual({});
  expect(task.Templates).toContainEqual(
    expect.objectContaining({
      DestPath: "secrets/consul-token",
      EmbeddedTmpl: "{{ env `CONSUL_HTTP_TOKEN` }}\n",
      Perms: "0644",
      Envvars: false,
    }),
  );
});

test("the lease program listens on the port that Nomad publishes, and the worker on the next port", () => {
  expect(group.Networks).toEqual([{ DynamicPorts: [{ Label: "metrics", To: 9464, HostNetwork: "tailnet" }] }]);
  expect(group.Services[0].Checks).toMatchObject([{ Type: "http", Path: "/healthz" }]);
  expect(task.Env).toMatchObject({ METRICS_PORT: "9465" });
});

test("the worker task has a 28 s kill timeout, 1 s shutdown and restart delays, and unlimited rescheduling after 5 s", () => {
  expect(task).toMatchObject({ KillSignal: "SIGTERM", KillTimeout: 28_000_000_000 });
  expect(group.ShutdownDelay).toBe(1_000_000_000);
  expect(group.RestartPolicy).toEqual({ Attempts: 5, Interval: 60_000_000_000, Delay: 1_000_000_000, Mode: "fail" });
  expect(group.ReschedulePolicy).toMatchObject({ Unlimited: true, Delay: 5_000_000_000, DelayFunction: "constant" });
  expect(deployTimeout(workerJob(environment, pinned)).seconds).toBe(28 + 1 + 300 + 300);
});

describe("Consul's servers", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-authority-"));
  const made = join(folder, "ca.pem");
  const pem = "-----BEGIN CERTIFICATE-----\nMA==\n-----END CERTIFICATE-----\n";
  writeFileSync(made, pem);
  afterAll(() => rmSync(folder, { recursive: true }));
  const delivered = (fallback: EnvironmentInput["lease"]["fallback"], input: EnvironmentInput = production) =>
    workerJob(withFallback(input, fallback), pinned).group.tasks[0].templates;

  test("the lease program is given the environment's CA certificate to verify the Consul servers", () => {
    expect(new X509Certificate(file("local/consul-ca.pem")!).ca).toBe(true);
    expect(delivered({ enabled: true, ca: { pem } })).toContainEqual({
      data: pem,
      destination: "local/consul-ca.pem",
    });
  });

  test("in a lab, the lease program falls back to the Consul servers only once the lab's CA file exists", () => {
    const before = withFallback(lab, { enabled: true, ca: { file: join(folder, "none.pem") } });
    expect(leaseSettings(before)).toMatchObject({ servers: [] });
    expect(leaseSettings(before)).not.toHaveProperty("caFile");
    expect(delivered({ enabled: true, ca: { file: made } }, lab)).toContainEqual({
      data: pem,
      destination: "local/consul-ca.pem",
    });
  });

  test("in the lab, the lease program uses the Consul servers' internal port, not the port published for the operator", () => {
    expect(loadEnvironment("lab").consul.address).toBe("https://127.0.0.1:18501");
    expect(leaseSettings(withFallback(lab, { enabled: true, ca: { file: made } })).servers).toEqual([
      "https://100.127.0.21:8501",
      "https://100.127.0.22:8501",
      "https://100.127.0.23:8501",
    ]);
  });

  test("the lease program needs no CA for Consul servers that use plain HTTP, and keeps their configured port", () => {
    expect(
      leaseSettings(
        withFallback(production, { enabled: true }, { address: "http://100.64.0.21:8599", servers: ["100.64.0.21"] }),
      ),
    ).toMatchObject({ servers: ["http://100.64.0.21:8599"] });
  });

  test("the lease program uses only the local Consul agent when the environment disables the fallback to the servers", () => {
    const settings = leaseSettings(withFallback(production, { enabled: false, reason: "closed to the nodes" }));
    expect(settings.servers).toEqual([]);
    expect(settings.agents).toHaveLength(1);
  });
});
