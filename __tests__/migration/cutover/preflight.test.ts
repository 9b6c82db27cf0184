import { NomadApi } from "../../../scripts/systems/nomad/api";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { runPreflightChecks, type PreflightOptions } from "../../../migration/cutover/adapters/preflight";
import type { LegacyWorkerStatus } from "../../../migration/cutover/clients";
import { NODE } from "../../systems/support/nomad-doubles";

const READY = ["server-1", "server-2"].map((Name) => ({ ...NODE, Name }));
const WORKER = { side: "legacy", where: "legacy, process 12", exchangeSockets: 1 } as const;
let answers: Record<string, unknown>;
let server: Server;
let url: string;
let legacy: () => Promise<LegacyWorkerStatus>;
beforeEach(async () => {
  answers = { "/v1/status/leader": "100.64.0.21:4647", "/v1/status/peers": ["a", "b", "c"], "/v1/nodes": READY };
  legacy = () =>
    Promise.resolve({
      running: "process 12 (bun run src/jobs/worker.ts)",
      ours: true,
      underLease: false,
      foreign: [],
    });
  server = createServer((request, response) =>
    response.end(JSON.stringify(answers[request.url!.split("?")[0]])),
  ).listen(0, "127.0.0.1");
  await new Promise((resolve) => server.once("listening", resolve));
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterEach(() => {
  server.closeAllConnections();
  server.close();
});

const checks = async (egress?: PreflightOptions["egress"], planted: Partial<PreflightOptions> = {}) =>
  Object.fromEntries(
    (
      await runPreflightChecks({
        nomad: new NomadApi({ addresses: [url], namespace: "gvfx", token: "t" }),
        servers: 3,
        appNodes: ["server-1", "server-2"],
        legacy: { worker: () => legacy(), checkReadiness: async () => [] },
        workers: async () => ({ seen: [WORKER], hidden: [] }),
        unwritableKeys: async () => [],
        settingDifferences: async () => [],
        ...planted,
        ...(egress ? { egress } : {}),
        seeLegacy: "ssh legacy",
      })
    ).map(({ id, outcome }) => [id, `${outcome.verdict}: ${outcome.detail}`]),
  );

test("the preflight passes only if the legacy host's public IP address is on the exchange API key's configured allowlist", async () => {
  const from = async (address: string | undefined) =>
    (await checks({ addresses: ["198.51.100.7"], legacy: async () => address }))["legacy-address"];
  expect(await from("198.51.100.7")).toMatch(/^pass/);
  expect(await from("203.0.113.9")).toMatch(/^fail: legacy trades from 203\.0\.113\.9/);
  expect(await from(undefined)).toMatch(/^inconclusive/);
});

test("the preflight passes when Nomad has a quorum, both app nodes are ready and the legacy host is reachable", async () => {
  expect(await checks()).toEqual({
    "nomad-quorum": expect.stringMatching(/^pass: 3 .*100\.64\.0\.21:4647/),
    "nomad-nodes": "pass: server-1, server-2",
    legacy: "pass: process 12 (bun run src/jobs/worker.ts)",
    "legacy-commands": expect.stringMatching(/^pass/),
    "legacy-settings": expect.stringMatching(/^pass/),
    "worker-inspection": "pass: legacy, process 12",
    "consul-rights": expect.stringMatching(/^pass/),
  });
});

test.each<[string, RegExp, Partial<PreflightOptions>]>([
  ["legacy-commands", /^fail: no bun/, { legacy: { worker: () => legacy(), checkReadiness: async () => ["no bun"] } }],
  [
    "worker-inspection",
    /^inconclusive: .*server-2/,
    { workers: async () => ({ seen: [WORKER], hidden: ["server-2"] }) },
  ],
  [
    "worker-inspection",
    /^inconclusive: .*connections/,
    { workers: async () => ({ seen: [{ ...WORKER, exchangeSockets: undefined }], hidden: [] }) },
  ],
  [
    "foreign-app",
    /^inconclusive: default\/worker/,
    { requireNoForeignApp: () => Promise.reject(new Error("default/worker")) },
  ],
  [
    "legacy-settings",
    /^fail: .*OPENAI_BASE_URL/,
    { settingDifferences: async () => [{ key: "OPENAI_BASE_URL", fields: ["tuning.api"], obstacle: "secret" }] },
  ],
  [
    "legacy-settings",
    /^inconclusive: unreadable/,
    { settingDifferences: () => Promise.reject(new Error("unreadable")) },
  ],
  ["consul-rights", /^fail: .*gvfx\/traffic/, { unwritableKeys: async () => ["gvfx/traffic"] }],
])("a missing prerequisite makes the check %s report %s", async (id, outcome, planted) => {
  expect((await checks(undefined, planted))[id]).toMatch(outcome);
});

test("the preflight detects a missing Nomad leader or voter, a drained or unknown node, and an unreachable legacy host", async () => {
  answers["/v1/status/leader"] = "";
  answers["/v1/nodes"] = [{ ...READY[0], SchedulingEligibility: "ineligible" }];
  legacy = () => Promise.reject(new Error("nobody there"));
  expect(await checks()).toMatchObject({
    "nomad-quorum": expect.stringMatching(/^fail: /),
    "nomad-nodes": expect.stringMatching(/^fail: server-1 .*ineligible.*server-2/),
    legacy: "inconclusive: nobody there",
  });
  answers["/v1/status/leader"] = "a";
  answers["/v1/status/peers"] = ["a", "b"];
  expect((await checks())["nomad-quorum"]).toMatch(/^fail: 2 .*\b3\b/);
});
