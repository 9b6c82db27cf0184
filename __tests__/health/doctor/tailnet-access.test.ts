/** The tailnet of three existing machines and a laptop before the first deploy, against a double of Tailscale's API. */
import { requireTailnetEnvironment } from "../../../constructs/tailnet/policy";
import type { TailnetEnvironment } from "../../../constructs/tailnet/policy-types";
import { parseEnvironment } from "../../../environments/parse";
import { checkTailscaleSshLockout } from "../../../scripts/health/doctor/checks/tailnet-access";
import { listDoctorChecks } from "../../../scripts/health/doctor/command";
import { colocated } from "../../environments/support/colocated";
import { runCheck } from "./doubles/run-check";
import { startDouble, type Double } from "./doubles/server";
import { device, SECRETS, tailscale, tailscaleState, type TailscaleState } from "./doubles/services";

const parsed = requireTailnetEnvironment(parseEnvironment("production", colocated));
const withTailnet = (change: Partial<TailnetEnvironment["tailnet"]>): TailnetEnvironment => ({
  ...parsed,
  tailnet: { ...parsed.tailnet, oauthClientTag: "tag:automation", ...change },
});
const env = withTailnet({});
const inDays = (days: number): string => new Date(Date.now() + days * 86_400_000).toISOString();

let state: TailscaleState;
let double: Double;
const check = (id: string, environment = env) =>
  runCheck(
    environment,
    `tailnet.${id}`,
    { tailscale: { clientId: "client", clientSecret: SECRETS.oauth } },
    { apis: { tailscale: double.url, vultr: "http://127.0.0.1:1" } },
  );

beforeAll(async () => {
  double = await startDouble((request) => tailscale(state)(request));
});
beforeEach(() => {
  const devices = [...env.nodes, env.witness, { name: "laptop", ...env.legacy.host }].map(
    ({ name, tailnetAddress }) => ({
      ...device(name, tailnetAddress!),
      keyExpiryDisabled: false,
      expires: inDays(90),
    }),
  );
  state = { ...tailscaleState(), devices, scopes: ["policy_file", "devices:core", "dns"] };
});
afterAll(() => double.close());

const ids = listDoctorChecks(env, { forDeploy: true }).map(({ id }) => id);

test("for an environment on existing machines, doctor has no checks for Vault, a gossip key or Consul's CA", () => {
  expect(ids.filter((id) => /vault|gossip|consul-authority|tailnet\.consul/.test(id))).toEqual([]);
});

test.each(ids.flatMap((id) => /^tailnet\.(?!ssh)(.+)/.exec(id)?.[1] ?? []))(
  "the tailnet check %s passes when the existing devices have no tags and their keys have an expiry date",
  async (id) => expect(await check(id)).toMatchObject({ verdict: "pass" }),
);

test.each<[string, string, (s: TailscaleState) => unknown, RegExp]>([
  [
    "a read-only scope",
    "scopes",
    (s) => (s.scopes = ["policy_file:read", "devices:core", "dns"]),
    /lacks policy_file$/,
  ],
  ["a client with another tag", "client-tag", (s) => (s.clientTags = ["tag:ci"]), /does not have tag:automation/],
  ["a node's tag of another owner", "client-tag", (s) => (s.devices[0].tags = ["tag:media"]), /not own tag:media/],
  ["a tagged laptop", "legacy.tag", (s) => (s.devices[3].tags = ["tag:media"]), /no user identity/],
  ["a laptop whose key expires soon", "legacy.key", (s) => (s.devices[3].expires = inDays(3)), /expires/],
  ["a node whose key has expired", "witness.key", (s) => (s.devices[2].expires = inDays(-1)), /expires/],
  ["the default policy", "policy", (s) => (s.policy = { ACLs: [{ Src: ["*"], Dst: ["*:*"] }] }), /every device/],
])("doctor's tailnet checks fail on %s", async (_what, id, plant, detail) => {
  plant(state);
  expect(await check(id)).toMatchObject({ verdict: "fail", detail: expect.stringMatching(detail) });
});

test("a headscale policy is parsed as HuJSON, and headscale's key expiry of 0001-01-01 means that the key does not expire", async () => {
  state.policy =
    '{ // "grants"\r\n "note": "a, } // b", /* c, */ "acls": [{ "src": ["*"], "dst": ["*:*"], }, // d\n ], }';
  expect(await check("policy")).toMatchObject({
    verdict: "fail",
    detail: expect.stringContaining("has an allow-all rule"),
  });
  state.devices[3].expires = "0001-01-01T00:00:00Z";
  expect(await check("legacy.key")).toEqual({ verdict: "pass", detail: "does not expire" });
});

test("the client-tag check fails if a Tailscale OAuth client is used and the environment does not set oauthClientTag", async () => {
  expect(await check("client-tag", withTailnet({ oauthClientTag: undefined }))).toMatchObject({ verdict: "fail" });
});

test("without witness.tailnetName, the witness node must already be tagged, and the OAuth client needs the auth_keys scope", async () => {
  const unnamed = { ...env, witness: { ...env.witness, tailnetName: undefined } };
  expect(await check("witness.tag", unnamed)).toMatchObject({ fix: expect.stringContaining("witness.tailnetName") });
  expect(await check("scopes", unnamed)).toMatchObject({
    verdict: "fail",
    detail: expect.stringContaining("auth_keys"),
  });
});

test("an untagged legacy host passes the tag check until the tailnet policy defines tag:gvfx-legacy, and then fails it", async () => {
  const tagged = withTailnet({ legacyIdentity: "tag" });
  expect(await check("legacy.tag", tagged)).toMatchObject({ verdict: "pass" });
  state.policy = { grants: [], tagOwners: { "tag:gvfx-legacy": [] } };
  expect(await check("legacy.tag", tagged)).toMatchObject({ verdict: "fail" });
});

test.each([
  [[], "autogroup:self", "pass"],
  [["server-1"], "autogroup:self", "fail"],
  [["server-1"], "tag:nomad-server", "pass"],
])(
  "with Tailscale SSH enabled on the nodes %j and an SSH rule for %s, the check against locking the operator out has the verdict %s",
  (serving, dst, verdict) => {
    expect(checkTailscaleSshLockout(env, serving, state.devices, { SSH: [{ Dst: [dst] }] }).verdict).toBe(verdict);
  },
);
