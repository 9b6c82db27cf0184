/** Checks of the tailnet, against a double of Tailscale's API. */
import { tailnetChecks } from "../../../scripts/health/doctor/checks/tailnet";
import { appNodeTags, hasTailnet } from "../../../constructs/tailnet/policy";
import type { TailnetEnvironment } from "../../../constructs/tailnet/policy-types";
import { listDoctorChecks } from "../../../scripts/health/doctor/command";
import type { TailscaleCredentials } from "../../../scripts/systems/tailscale";
import { mergePlatformEntriesIntoPolicy } from "../../../constructs/tailnet/candidate";
import { productionEnvironment } from "./doubles/environment";
import { runCheck } from "./doubles/run-check";
import { startDouble, type Double } from "./doubles/server";
import { device, SECRETS, tailscale, tailscaleState, type TailscaleState } from "./doubles/services";

const production = productionEnvironment();
const env = { ...production, vault: { ...production.vault, servers: ["127.0.0.1"] } };
if (!hasTailnet(env)) throw new Error("production has a tailnet");
const tailnetEnv: TailnetEnvironment = env;

let state: TailscaleState;
let double: Double;
const OAUTH: TailscaleCredentials = { clientId: "client", clientSecret: SECRETS.oauth };
const check = (id: string, credentials: TailscaleCredentials | undefined = { apiKey: SECRETS.tailscale }) =>
  runCheck(
    env,
    `tailnet.${id}`,
    { tailscale: credentials },
    { apis: { tailscale: double.url, vultr: "http://127.0.0.1:1" } },
  );
const ALL = listDoctorChecks(env)
  .filter((c) => c.target === "Tailnet")
  .map((c) => c.id.replace("tailnet.", ""));

beforeAll(async () => {
  double = await startDouble((request) => tailscale(state)(request));
});
beforeEach(() => {
  state = tailscaleState();
  double.requests.length = 0;
});
afterAll(() => double.close());

test.each(ALL)("the check %s passes in a tailnet that matches the environment", async (id) => {
  expect(await check(id)).toMatchObject({ verdict: "pass" });
});

test("the tailnet checks can authenticate with a Tailscale OAuth client instead of an API key", async () => {
  expect(await check("server-1.device", OAUTH)).toMatchObject({ verdict: "pass" });
  expect(double.requests[0]).toMatchObject({ method: "POST", path: "/api/v2/oauth/token" });
});

const find = (s: TailscaleState, hostname: string): TailscaleState["devices"][number] =>
  s.devices.find((d) => d.hostname === hostname)!;

const DEFECTS: readonly (readonly [string, (s: TailscaleState) => void, string, string, RegExp])[] = [
  [
    "a node that has not joined",
    (s) => {
      s.devices = s.devices.filter((d) => d.hostname !== "server-2");
    },
    "server-2.device",
    "fail",
    /tailscale up/,
  ],
  [
    "a node that has another address",
    (s) => {
      find(s, "server-1").addresses = ["100.64.0.77"];
    },
    "server-1.device",
    "fail",
    /nodes\[\]\.tailnetAddress .* to 100\.64\.0\.77/,
  ],
  [
    "a node that has another name",
    (s) => {
      find(s, "server-1").name = "other.example-tailnet.ts.net";
    },
    "server-1.device",
    "fail",
    /nodes\[\]\.tailnetName/,
  ],
  [
    "a node that waits for approval",
    (s) => {
      find(s, "server-1").authorized = false;
    },
    "server-1.device",
    "fail",
    /Machines/,
  ],
  [
    "a node whose key ends although foundation has tagged it",
    (s) => {
      Object.assign(find(s, "server-1"), {
        keyExpiryDisabled: false,
        expires: "2099-05-01T00:00:00Z",
        tags: appNodeTags(tailnetEnv, env.nodes[0]),
      });
    },
    "server-1.key",
    "fail",
    /Disable key expiry/,
  ],
  [
    "a Consul server whose key ends",
    (s) => {
      find(s, "consul-2").keyExpiryDisabled = false;
    },
    "consul.key",
    "fail",
    /Disable key expiry/,
  ],
  [
    "a Consul server without its tag",
    (s) => {
      find(s, "consul-3").tags = ["tag:other"];
    },
    "consul.tag",
    "fail",
    /Edit ACL tags/,
  ],
  [
    "a Vault server without any tag",
    (s) => {
      delete find(s, "vault-1").tags;
    },
    "vault.tag",
    "fail",
    /Edit ACL tags/,
  ],
  [
    "a Consul server that has not joined",
    (s) => {
      s.devices = s.devices.filter((d) => d.hostname !== "consul-1");
    },
    "consul.device",
    "fail",
    /tailscale up/,
  ],
  [
    "a Consul server that has not joined",
    (s) => {
      s.devices = s.devices.filter((d) => d.hostname !== "consul-1");
    },
    "consul.key",
    "fail",
    /tailnet\.consul\.device/,
  ],
  [
    "the legacy host's key ends",
    (s) => {
      find(s, "legacy").keyExpiryDisabled = false;
    },
    "legacy.key",
    "fail",
    /Disable key expiry/,
  ],
  [
    "a former witness whose key ends, beside the present one",
    (s) => {
      s.devices.push(device("witness-20260102030405", "100.64.0.13"), {
        ...device("witness", "100.64.0.14"),
        keyExpiryDisabled: false,
      });
    },
    "witness",
    "fail",
    /Machines/,
  ],
  [
    "a device with the witness's name that is not ours",
    (s) => {
      s.devices.push({ ...device("witness", "100.64.0.13"), keyExpiryDisabled: false });
    },
    "witness",
    "fail",
    /Machines/,
  ],
  [
    "a policy that Tailscale refuses",
    (s) => {
      s.fault = {
        message: "test(s) failed",
        data: [{ user: "tag:gvfx-stranger", errors: ['address "tag:gvfx-db:5432": want: Drop, got: Accept'] }],
      };
    },
    "policy",
    "fail",
    /tailnet\.consulTag/,
  ],
  [
    "a policy that allows all by saying nothing",
    (s) => {
      s.policy = {};
    },
    "policy",
    "fail",
    /"grants": \[\]/,
  ],
  [
    "split DNS that foundation has not set",
    (s) => {
      s.splitDns = { consul: ["100.64.0.21"] };
    },
    "split-dns",
    "fail",
    /consul\.domain/,
  ],
  [
    "a scope that is missing",
    (s) => {
      s.denied = ["devices"];
    },
    "server-1.device",
    "inconclusive",
    /devices:core/,
  ],
  [
    "a scope that is missing",
    (s) => {
      s.denied = ["acl"];
    },
    "policy",
    "inconclusive",
    /policy_file/,
  ],
  [
    "a scope that is missing",
    (s) => {
      s.denied = ["dns"];
    },
    "split-dns",
    "inconclusive",
    / dns/,
  ],
];

test.each(DEFECTS)(
  "reports a tailnet defect with its verdict and fix: %s (%#)",
  async (_defect, plant, id, verdict, fix) => {
    plant(state);
    expect(await check(id)).toMatchObject({ verdict, fix: expect.stringMatching(fix) });
  },
);

test.each<[string, (s: TailscaleState) => void, string]>([
  [
    "a witness that has joined",
    (s) => {
      s.devices.push(device("witness", "100.64.0.13"));
    },
    "witness",
  ],
  [
    "split DNS that foundation has set",
    (s) => {
      s.splitDns = { consul: ["100.64.0.11", "100.64.0.12"] };
    },
    "split-dns",
  ],
  [
    "split DNS of another domain",
    (s) => {
      s.splitDns = { "corp.example.com": ["192.0.2.1"] };
    },
    "split-dns",
  ],
])("doctor's tailnet check passes with %s", async (_what, change, id) => {
  change(state);
  expect(await check(id)).toMatchObject({ verdict: "pass" });
});

test("credentials that Tailscale rejects make the check inconclusive, and do not appear in its result", async () => {
  const outcome = await check("server-1.device", { clientId: "client", clientSecret: "tskey-client-wrong" });
  expect(outcome).toMatchObject({ verdict: "inconclusive", fix: expect.stringContaining("TAILSCALE_API_KEY=") });
  expect(JSON.stringify(outcome)).not.toContain("tskey-client-wrong");
});

test("without Tailscale credentials, the tailnet checks send no request", async () => {
  for (const id of ALL)
    expect(
      await runCheck(env, `tailnet.${id}`, {}, { apis: { tailscale: double.url, vultr: double.url } }),
    ).toMatchObject({ verdict: "inconclusive" });
  expect(double.requests).toEqual([]);
});

test("shows Tailscale's validation errors, with the source of each failed policy test", async () => {
  state.fault = {
    message: "test(s) failed",
    data: [{ user: "tag:gvfx-stranger", errors: ["want: Drop, got: Accept"] }],
  };
  expect(await check("policy")).toMatchObject({
    detail: expect.stringContaining("test(s) failed; tag:gvfx-stranger: want: Drop, got: Accept"),
  });
});

test("the checks only read, except to request an OAuth token and to validate a policy", async () => {
  for (const id of ALL) await check(id, OAUTH);
  const posts = double.requests.filter(({ method }) => method !== "GET").map(({ path }) => path);
  expect([...new Set(posts)].sort()).toEqual(["/api/v2/oauth/token", "/api/v2/tailnet/example.com/acl/validate"]);
});

test("an environment without a tailnet has no tailnet or key expiry checks", () => {
  const lab = { ...env, tailnet: { enabled: false as const, reason: "a container network" } };
  expect(listDoctorChecks(lab).filter((c) => c.target === "Tailnet" || c.id.endsWith("key-expiry"))).toEqual([]);
});

test("the policy check sends Tailscale the current tailnet policy merged with the platform's rules for validation", async () => {
  const live = { Groups: { "group:family": ["a@example.com"] }, grants: [] };
  state.policy = live;
  await check("policy");
  const posted = double.requests.find(({ path }) => path.endsWith("acl/validate"));
  expect(JSON.parse(posted?.body ?? "")).toEqual(
    JSON.parse(JSON.stringify(mergePlatformEntriesIntoPolicy(tailnetEnv, live))),
  );
});

test("with a headscale control server, the split DNS check is omitted, because headscale sets split DNS in its configuration file", () => {
  const own = { ...tailnetEnv, tailnet: { ...tailnetEnv.tailnet, controlServer: "https://headscale.example.com" } };
  const ids = (env: typeof tailnetEnv) => tailnetChecks(env).map(({ id }) => id);
  expect(ids(tailnetEnv).filter((id) => !ids(own).includes(id))).toEqual(["tailnet.split-dns"]);
  expect(tailnetChecks(own)[0].needs).toContain("https://headscale.example.com");
});
