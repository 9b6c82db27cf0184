/** The operator's own policy beside the platform's, on three existing machines, evaluated by Terraform. */
import { mergePlatformEntriesIntoPolicy } from "../../constructs/tailnet/candidate";
import { renderedPolicy, tailnetPolicy } from "../../constructs/tailnet/policy";
import { buildGrantsBeforeFirstDeploy } from "../../constructs/tailnet/ports";
import { describeUnless, hasTerraform, TerraformFolder } from "../systems/terraform/support/terraform";
import { COLOCATED, mergeModule, plannedOutputs, PRODUCTION } from "./support/stack";

const OPERATOR = "operator@example.com";
/** A double of the provider's `tailscale_devices`, with the attributes that are read. */
const DEVICES = [
  { addresses: ["100.64.0.11", "fd7a:115c:a1e0::11"], tags: ["tag:server"], user: OPERATOR },
  { addresses: ["100.64.0.12"], tags: null, user: OPERATOR },
  { addresses: ["100.64.0.13"], tags: [], user: OPERATOR },
  { addresses: ["100.64.0.50"], tags: ["tag:nas"], user: "mum@github" },
];

const acl = (dst: string, more: object = {}): object => ({
  acls: [{ action: "accept", src: ["autogroup:member"], dst: [dst], ...more }],
});
const grant = (src: string, dst: string, ...ip: string[]): object => ({ grants: [{ src: [src], dst: [dst], ip }] });

/** Policies by name, each with a part of what the refusal says. */
const REFUSED: Readonly<Record<string, readonly [object, string]>> = {
  "the old default": [{ ACLs: [{ Action: "accept", Users: ["*"], Ports: ["*:*"] }] }, "server-1, server-2, witness"],
  "a grant in capitals": [{ Grants: [{ Src: ["*"], DST: ["*"], IP: ["tcp:4646"] }] }, "opens tcp:4646 on"],
  "a tag that a node already has": [acl("tag:server:*"), "udp:8302 on server-1"],
  "a node's IPv6 address": [acl("[fd7a:115c:a1e0::11]:22"), "opens tcp:22 on server-1"],
  "a shared tag": [grant("autogroup:member", "tag:gvfx-db", "5432"), "opens tcp:5432 on server-1, server-2"],
  "one port of a list": [acl("*:80,443,8500"), "opens tcp:8500 on"],
  "a range of ports": [acl("100.64.0.13:1-1024"), "opens tcp:22 on witness"],
  "a port of the allocations": [grant("*", "100.64.0.12", "tcp:25565"), "opens tcp:20000-32000 on server-2"],
  "a protocol by its number": [grant("*", " 100.64.0.13", "17:4648"), "opens udp:4648 on witness"],
  "the operator to every port": [grant(OPERATOR, "tag:nomad-server", "*"), "tcp:5432"],
  "a group with somebody who is no operator": [
    { groups: { "group:admins": [OPERATOR, "mum@github"] }, ...grant("group:admins", "*", "tcp:22") },
    "opens tcp:22 on",
  ],
  "a tag of another device as the source": [grant("tag:nas", "tag:server", "tcp:8300"), "opens tcp:8300 on server-1"],
  "an empty group": [{ groups: { "group:admins": [] }, ...grant("group:admins", "*", "tcp:22") }, "opens tcp:22 on"],
};

const KEPT: Readonly<Record<string, object>> = {
  "unrelated ports of every device": acl("*:80,443,8080-8090"),
  "an unrelated port of a shared tag": grant("autogroup:member", "tag:nomad-server", "tcp:9100"),
  "an unrelated port of one of the platform's own tags": grant(OPERATOR, "tag:gvfx-witness", "tcp:9100"),
  "an app port on the witness, which runs no app": acl("100.64.0.13:3000"),
  "UDP on a TCP port": acl("*:5432", { proto: "udp" }),
  ping: { ...acl("*:*", { proto: "icmp" }), ...grant("*", "*", "icmp:*") },
  "a tag of other devices": acl("tag:nas:*"),
  "cluster traffic by a tag that only nodes carry": grant("tag:server", "tag:server", "tcp:8300-8302", "tcp:4647"),
  "user to user": grant(OPERATOR, OPERATOR, "*"),
  "what the platform grants anyway": {
    groups: { "group:admins": ["Operator@example.com"] },
    hosts: { spare: "100.64.0.14/32" },
    grants: [
      { src: ["group:admins"], dst: ["tag:server"], ip: ["tcp:22", "tcp:4646"] },
      { src: ["tag:nomad-client", "spare"], dst: ["tag:nomad-server"], ip: ["tcp:4647"] },
    ],
  },
  "the grants that the refusal offers": { grants: buildGrantsBeforeFirstDeploy(COLOCATED, tailnetPolicy(COLOCATED)) },
};

const EXISTING = {
  TagOwners: { "tag:nomad-server": ["autogroup:admin"], "tag:nas": [] },
  Groups: { "group:home": [OPERATOR], "group:family": ["mum@github"] },
  AutoApprovers: { ExitNode: ["tag:nas"] },
  Grants: [
    { src: ["autogroup:member"], dst: ["autogroup:self"], ip: ["*"] },
    { src: ["group:home"], dst: ["tag:nas"], ip: ["tcp:445"] },
    { src: ["group:family"], dst: ["tag:nas"], ip: ["tcp:443"] },
    { src: ["tag:nomad-server"], dst: ["tag:nomad-server"], ip: ["tcp:4646-4648"] },
  ],
  ssh: [{ action: "check", src: ["autogroup:member"], dst: ["autogroup:self"], users: ["root"] }],
  Tests: [{ Src: "tag:nomad-server", Accept: ["tag:nomad-server:4647"] }],
};

interface Result {
  readonly policy: string;
  readonly wide: string[];
  readonly lapsing: string[];
}

describeUnless(
  hasTerraform ? undefined : "terraform is not on PATH",
  "the operator's own rules in the tailnet policy",
  () => {
    const withClient = { ...COLOCATED, tailnet: { ...COLOCATED.tailnet, oauthClientTag: "tag:automation" } };
    const retired = { ...withClient, legacy: { ...COLOCATED.legacy, retired: true } };
    const unlisted = { ...COLOCATED, tailnet: { ...COLOCATED.tailnet, userGroupMembers: [] } };
    const WITH_USERS = { grants: [], groups: { "group:gvfx-users": ["mum@github"] } };
    let folder: TerraformFolder;
    let results: Record<string, Result>;
    const policy = (name: string): Record<string, unknown[]> => JSON.parse(results[name].policy) as never;

    beforeAll(async () => {
      folder = new TerraformFolder();
      for (const [name, environment] of Object.entries({
        colocated: withClient,
        retired,
        unlisted,
        production: PRODUCTION,
      }))
        folder.write(`${name}/main.tf.json`, mergeModule(environment));
      const call = (live: object | string, source = "colocated", devices: readonly object[] = DEVICES): object => {
        const json = typeof live === "string" ? live : JSON.stringify(live);
        return { source: `./${source}`, json, hujson: json, devices };
      };
      const tagged = DEVICES.map((device) => ({ ...device, tags: ["tag:nomad-server"] }));
      const modules = {
        once: call(EXISTING),
        twice: call("${module.once.policy}", "colocated", tagged),
        retired: call("${module.once.policy}", "retired"),
        nobody: call({ grants: [] }, "unlisted"),
        somebody: call(WITH_USERS, "unlisted"),
        derived: call(grant("group:gvfx-operators", "tag:gvfx-server", "tcp:9100"), "production"),
        ...Object.fromEntries(Object.values(REFUSED).map(([live], i) => [`refused${i}`, call(live)])),
        ...Object.fromEntries(Object.values(KEPT).map((live, i) => [`kept${i}`, call(live)])),
      };
      folder.write("main.tf.json", {
        module: modules,
        output: Object.fromEntries(Object.keys(modules).map((name) => [name, { value: `\${module.${name}}` }])),
      });
      results = (await plannedOutputs(folder)) as Record<string, Result>;
    });
    afterAll(() => folder.remove());

    test.each(Object.entries(REFUSED).map(([name, [, said]], i) => [name, said, i] as const))(
      "are refused if they give access to the platform's ports on its nodes: %s",
      (_name, said, i) => expect(results[`refused${i}`].wide).toEqual([expect.stringContaining(said)]),
    );

    test.each(Object.entries(KEPT).map(([name, live], i) => [name, live, i] as const))(
      "are kept unchanged if they give no extra access to the platform's ports: %s",
      (_name, live, i) => {
        expect(results[`kept${i}`].wide).toEqual([]);
        const { acls, grants = [] } = live as { acls?: object[]; grants?: object[] };
        expect(policy(`kept${i}`).acls).toEqual(acls);
        expect(policy(`kept${i}`).grants.slice(0, grants.length)).toEqual(grants);
        expect(mergePlatformEntriesIntoPolicy(withClient, { ...live })).toEqual(policy(`kept${i}`));
      },
    );

    test("keep a grant for an unrelated port on a platform tag when the environment uses the default tag names", () => {
      expect(policy("derived").grants[0]).toMatchObject({ dst: ["tag:gvfx-server"], ip: ["tcp:9100"] });
    });

    test("keep the owners, grants and tests of a tag shared with the platform, and the OAuth client is added as an owner", () => {
      const ours = renderedPolicy(tailnetPolicy(withClient));
      expect(results.once.wide).toEqual([]);
      expect(policy("once")).toMatchObject({
        tagOwners: {
          "tag:nomad-server": ["autogroup:admin", "tag:automation"],
          "tag:gvfx-db": ["group:gvfx-operators", "tag:automation"],
        },
        autoApprovers: { exitNode: ["tag:nas"] },
        grants: [...EXISTING.Grants, ...ours.grants],
        tests: [...EXISTING.Tests, ...ours.tests],
      });
      expect(mergePlatformEntriesIntoPolicy(withClient, EXISTING)).toEqual(policy("once"));
    });

    test("keep their group:gvfx-users if the environment lists no users; if they lack that group, it is added empty and gets no policy test", () => {
      const asksForUsers = (name: string): boolean => JSON.stringify(policy(name).tests).includes("group:gvfx-users");
      expect(policy("nobody").groups).toMatchObject({ "group:gvfx-users": [] });
      expect(policy("somebody").groups).toMatchObject(WITH_USERS.groups);
      expect([asksForUsers("nobody"), asksForUsers("somebody")]).toEqual([false, true]);
      expect(mergePlatformEntriesIntoPolicy(unlisted, { grants: [] })).toEqual(policy("nobody"));
      expect(mergePlatformEntriesIntoPolicy(unlisted, WITH_USERS)).toEqual(policy("somebody"));
    });

    test("give the same policy when the platform's rules are merged into them a second time", () =>
      expect(results.twice.policy).toBe(results.once.policy));

    test("no longer include the grants to the legacy laptop's IP address once legacy is retired", () => {
      expect(results.once.policy).toContain("100.64.0.31");
      expect(results.retired.policy).not.toContain("100.64.0.31");
      expect(mergePlatformEntriesIntoPolicy(retired, policy("once"))).toEqual(policy("retired"));
    });

    test("are reported if they match a node by its user identity, until that node is tagged", () => {
      expect(results.once.lapsing.map((text) => JSON.parse(text) as unknown)).toEqual([
        ...EXISTING.Grants.slice(0, 2),
        ...EXISTING.ssh,
      ]);
      expect(results.twice.lapsing).toEqual([]);
    });
  },
);
