import { isDeepStrictEqual } from "node:util";
import { mergePlatformEntriesIntoPolicy } from "../../constructs/tailnet/candidate";
import { renderedPolicy, tailnetPolicy } from "../../constructs/tailnet/policy";
import { mergeModule, plannedOutputs, PRODUCTION, productionWith, STAGING } from "./support/stack";
import { describeUnless, hasTerraform, TerraformFolder } from "../systems/terraform/support/terraform";

const OPERATORS_OWN = {
  acls: [{ action: "accept", src: ["group:family"], dst: ["tag:nas:443,445", "nas-box:22"] }],
  groups: { "group:family": ["mum@example.com"], "group:gvfx-users": ["former@example.com"] },
  hosts: { "nas-box": "100.64.9.1" },
  tagOwners: {
    "tag:nas": ["autogroup:admin"],
    "tag:gvfx-other": ["autogroup:admin"],
    "tag:gvfx-app": ["former@example.com"],
  },
  ssh: [{ action: "check", src: ["autogroup:member"], dst: ["autogroup:self"], users: ["autogroup:nonroot"] }],
  nodeAttrs: [{ target: ["autogroup:member"], attr: ["funnel"] }],
  autoApprovers: { exitNode: ["tag:nas"] },
  postures: { "posture:recent": ["node:tsVersion >= '1.80'"] },
  somethingNew: { deep: [1, 2.5, null, true] },
  grants: [
    { src: ["group:family"], dst: ["tag:nas"], ip: ["tcp:443"] },
    { src: ["tag:gvfx-app"], dst: ["tag:registry"], ip: ["tcp:5000"] },
    { src: ["autogroup:member"], dst: ["tag:gvfx-db"], ip: ["*"] },
    { src: ["autogroup:member"], dst: ["tag:gvfx-other"], ip: ["tcp:80"], srcPosture: ["posture:recent"] },
    { src: ["autogroup:admin"], dst: ["*"], app: { "example.com/cap/admin": [{ level: 1 }] } },
  ],
  tests: [
    { src: "mum@example.com", accept: ["tag:nas:443"] },
    { src: "mum@example.com", accept: ["tag:gvfx-app:9999"] },
    { src: "tag:gvfx-app", accept: ["tag:registry:5000"] },
  ],
};

const WIDE = {
  "every device, as grant": { grants: [{ src: ["*"], dst: ["*"], ip: ["*"] }] },
  "every device, as ACL": { acls: [{ action: "accept", src: ["*"], dst: ["*:*"] }] },
  "every device, in old words and capitals": { ACLs: [{ action: "accept", users: ["*"], ports: ["*:*"] }] },
  "all tagged devices": { grants: [{ src: ["autogroup:member"], dst: ["autogroup:tagged"], ip: ["tcp:22"] }] },
  "a range around a node": { acls: [{ action: "accept", src: ["group:family"], dst: ["100.64.0.0/16:5432"] }] },
  "the tailnet's IPv6 range": {
    acls: [{ action: "accept", src: ["group:family"], dst: ["[fd7a:115c:a1e0::/48]:5432"] }],
  },
  "a node by its address": { grants: [{ src: ["group:family"], dst: ["100.64.0.12"], ip: ["tcp:5432"] }] },
  "a node by a host name": {
    hosts: { box: "100.64.0.11" },
    acls: [{ action: "accept", src: ["group:family"], dst: ["box:5432"] }],
  },
  "a node in an IP set": {
    ipsets: { "ipset:lan": ["add 100.64.0.0/24"] },
    grants: [{ src: ["group:family"], dst: ["ipset:lan"], ip: ["tcp:22"] }],
  },
  "a node in an IP set within an IP set": {
    ipsets: { "ipset:lan": ["add ipset:nodes"], "ipset:nodes": ["100.64.0.0/24"] },
    grants: [{ src: ["group:family"], dst: ["ipset:lan"], ip: ["tcp:5432"] }],
  },
  "a node by a host name in an IP set": {
    hosts: { box: "100.64.0.11" },
    ipsets: { "ipset:lan": ["add host:box"] },
    acls: [{ action: "accept", src: ["group:family"], dst: ["ipset:lan:5432"] }],
  },
  "a node that an IP set takes out and in again": {
    ipsets: { "ipset:lan": ["add 100.64.0.0/10", "remove 100.64.0.0/24", "add 100.64.0.11"] },
    grants: [{ src: ["*"], dst: ["ipset:lan"], ip: ["*"] }],
  },
  "a node in a set that is taken out less another": {
    ipsets: {
      "ipset:lan": ["add 100.64.0.0/10", "remove ipset:rest"],
      "ipset:rest": ["add 100.64.0.0/24", "remove 100.64.0.12"],
    },
    grants: [{ src: ["*"], dst: ["ipset:lan"], ip: ["*"] }],
  },
  "a node between two addresses": { grants: [{ src: ["*"], dst: ["100.64.0.2-100.64.0.11"], ip: ["*"] }] },
  "the tailnet's IPv6 range in an IP set": {
    ipsets: { "ipset:six": ["fd7a:115c:a1e0::/48"] },
    grants: [{ src: ["*"], dst: ["ipset:six"], ip: ["*"] }],
  },
  "IP sets nested deeper than anybody follows": {
    ipsets: Object.fromEntries(
      [...Array(9).keys()].map((i) => [`ipset:${i}`, [i === 8 ? "100.64.0.0/24" : `ipset:${i + 1}`]]),
    ),
    grants: [{ src: ["*"], dst: ["ipset:0"], ip: ["*"] }],
  },
  "one of our tags, as ACL": { acls: [{ action: "accept", src: ["group:family"], dst: ["tag:gvfx-db:5432"] }] },
  "one of our tags beside another": {
    grants: [{ src: ["group:family"], dst: ["tag:nas", "tag:gvfx-db"], ip: ["tcp:5432"] }],
  },
} as const;

const HARMLESS = {
  "nothing at all": { grants: [] },
  "the operator's own": OPERATORS_OWN,
  "ranges beside the nodes": {
    acls: [{ action: "accept", src: ["*"], dst: ["10.0.0.0/8:*", "100.64.9.0/24:*", "fd7a:115c:a1e0::1:22"] }],
  },
  "an IP set that takes the nodes out": {
    ipsets: { "ipset:rest": ["remove 100.64.0.0/24", "add 10.0.0.0/8"] },
    grants: [{ src: ["*"], dst: ["ipset:rest"], ip: ["*"] }],
  },
  "an IP set without the nodes, which another one names": {
    ipsets: {
      "ipset:all": ["add 100.64.0.0/10", "remove ipset:nodes"],
      "ipset:nodes": ["100.64.0.0/24"],
      "ipset:rest": ["ipset:all"],
    },
    grants: [{ src: ["*"], dst: ["ipset:rest"], ip: ["*"] }],
  },
  "IP sets in a circle, with nothing in them": {
    ipsets: { "ipset:a": ["add ipset:b"], "ipset:b": ["add ipset:a"] },
    grants: [{ src: ["*"], dst: ["ipset:a"], ip: ["*"] }],
  },
  "addresses from one to another beside the nodes": {
    grants: [{ src: ["*"], dst: ["100.64.1.0-100.64.9.255"], ip: ["*"] }],
  },
  "exit nodes and own devices": {
    grants: [{ src: ["autogroup:member"], dst: ["autogroup:internet", "autogroup:self"], ip: ["*"] }],
  },
  "tags whose names begin like ours": { grants: [{ src: ["*"], dst: ["tag:gvfx-app-old", "tag:gvfx"], ip: ["*"] }] },
} as const;

type Json = Record<string, unknown>;
interface Policy extends Json {
  readonly grants: Json[];
  readonly tests: Json[];
  readonly groups: Json;
  readonly tagOwners: Json;
}

describeUnless(
  hasTerraform ? undefined : "terraform is not on PATH",
  "merging the platform's rules into an existing tailnet policy, evaluated by Terraform",
  () => {
    let folder: TerraformFolder;
    let outputs: Record<string, unknown>;
    const policy = (name: string): Policy => JSON.parse(outputs[name] as string) as Policy;

    beforeAll(async () => {
      folder = new TerraformFolder();
      const older = productionWith(
        { userGroup: "group:gvfx-users", userGroupMembers: ["trader@example.com"], exitNodeTag: "tag:exit-frankfurt" },
        { ports: { ...PRODUCTION.ports, postgres: 5433 } },
      );
      folder.write("production/main.tf.json", mergeModule(PRODUCTION));
      folder.write("older/main.tf.json", mergeModule(older));
      const egress = {
        exitNodes: ["witness" as const],
        addresses: ["198.51.100.7"],
        addressServices: ["https://api.ipify.org"],
      };
      folder.write("leaving/main.tf.json", mergeModule(productionWith({}, { egress })));
      folder.write("staging/main.tf.json", mergeModule(STAGING));
      const call = (source: string, json: string, hujson = json): Json => ({ source: `./${source}`, json, hujson });
      const cases = (prefix: string, lives: Readonly<Record<string, unknown>>): Record<string, Json> =>
        Object.fromEntries(
          Object.values(lives).map((live, i) => [`${prefix}${i}`, call("production", JSON.stringify(live))]),
        );
      const modules: Record<string, Json> = {
        once: call("production", JSON.stringify(OPERATORS_OWN)),
        twice: call("production", "${module.once.policy}"),
        commented: call("production", "${module.once.policy}", "${module.once.policy} // reviewed\n"),
        production_staging: call("staging", "${module.once.policy}"),
        production_staging_production: call("production", "${module.production_staging.policy}"),
        staging: call("staging", JSON.stringify(OPERATORS_OWN)),
        staging_production: call("production", "${module.staging.policy}"),
        staging_production_staging: call("staging", "${module.staging_production.policy}"),
        older: call("older", JSON.stringify(OPERATORS_OWN)),
        leaving: call("leaving", JSON.stringify(OPERATORS_OWN)),
        leaving_twice: call("leaving", "${module.leaving.policy}"),
        left_no_more: call("production", "${module.leaving.policy}"),
        leaving_first: call("leaving", JSON.stringify({ grants: [] })),
        upgraded: call("production", "${module.older.policy}"),
        ...cases("wide", WIDE),
        ...cases("harmless", HARMLESS),
      };
      folder.write("main.tf.json", {
        module: modules,
        output: Object.fromEntries(
          Object.keys(modules).flatMap((name) => [
            [name, { value: `\${module.${name}.policy}` }],
            [`${name}_wide`, { value: `\${module.${name}.wide}` }],
          ]),
        ),
      });
      outputs = await plannedOutputs(folder);
    });
    afterAll(() => folder.remove());

    test("leaves sections such as acls, hosts and ssh unchanged", () => {
      const merged = policy("once");
      const others = Object.keys(OPERATORS_OWN).filter(
        (section) => !["grants", "tests", "groups", "tagOwners"].includes(section),
      ) as (keyof typeof OPERATORS_OWN)[];
      expect(others).toEqual(["acls", "hosts", "ssh", "nodeAttrs", "autoApprovers", "postures", "somethingNew"]);
      for (const section of others) expect(merged[section]).toEqual(OPERATORS_OWN[section]);
    });

    test("keeps the grants, tests, groups and tag owners that the platform does not own, even if their tags share its prefix", () => {
      const { grants, tests, groups, tagOwners } = policy("once");
      expect(grants.slice(0, 4)).toEqual([0, 1, 3, 4].map((i) => OPERATORS_OWN.grants[i]));
      expect(tests.slice(0, 2)).toEqual([0, 2].map((i) => OPERATORS_OWN.tests[i]));
      expect(groups["group:family"]).toEqual(["mum@example.com"]);
      expect(tagOwners).toMatchObject({ "tag:nas": ["autogroup:admin"], "tag:gvfx-other": ["autogroup:admin"] });
    });

    test("adds the platform's grants, tests, groups and tag owners once, replacing earlier ones for the platform's tags", () => {
      const ours = renderedPolicy(tailnetPolicy(PRODUCTION));
      const { grants, tests, groups, tagOwners } = policy("once");
      expect(grants.slice(4)).toEqual(ours.grants);
      expect(tests.slice(2)).toEqual(ours.tests);
      expect(groups).toMatchObject(ours.groups);
      expect(tagOwners).toMatchObject(ours.tagOwners);
    });

    test("adds the witness to the auto-approved exit nodes only while it is an exit node, and keeps the existing ones", () => {
      const nodes = (name: string) => (policy(name).autoApprovers as { exitNode: string[] } | undefined)?.exitNode;
      expect([nodes("leaving"), nodes("leaving_first")]).toEqual([
        ["tag:nas", "tag:gvfx-witness"],
        ["tag:gvfx-witness"],
      ]);
      expect(outputs.leaving_twice).toBe(outputs.leaving);
      expect([nodes("left_no_more"), nodes("harmless0")]).toEqual([["tag:nas"], undefined]);
    });

    test("gives the same policy as the one that `gvfx doctor` computes for validation", () => {
      expect(mergePlatformEntriesIntoPolicy(PRODUCTION, OPERATORS_OWN)).toEqual(policy("once"));
      expect(mergePlatformEntriesIntoPolicy(PRODUCTION, policy("older"))).toEqual(policy("upgraded"));
    });

    test("merging twice changes nothing", () => {
      expect(outputs.twice).toBe(outputs.once);
    });

    test("removes grants to the platform's tags that an earlier merge added and the environment no longer needs", () => {
      expect(policy("older").grants).toContainEqual({
        src: ["tag:gvfx-app"],
        dst: ["tag:gvfx-db"],
        ip: ["tcp:5433", "tcp:9000"],
      });
      expect(JSON.stringify(policy("upgraded"))).not.toContain("5433");
    });

    test.each(["production_staging", "staging_production"])(
      "merging in the order %s keeps the entries of both environments and of the operator",
      (name) => {
        for (const section of ["grants", "tests"] as const) {
          const both = [PRODUCTION, STAGING].flatMap(
            (environment): readonly unknown[] => renderedPolicy(tailnetPolicy(environment))[section],
          );
          const kept = OPERATORS_OWN[section].filter((entry) =>
            policy("once")[section].some((other) => isDeepStrictEqual(other, entry)),
          );
          expect(policy(name)[section]).toHaveLength(both.length + kept.length);
          expect(policy(name)[section]).toEqual(expect.arrayContaining([...both, ...kept]));
        }
        expect(policy(name).tagOwners).toMatchObject({
          ...tailnetPolicy(PRODUCTION).tagOwners,
          ...tailnetPolicy(STAGING).tagOwners,
        });
        expect(policy(name).groups).toMatchObject({
          ...tailnetPolicy(PRODUCTION).groups,
          ...tailnetPolicy(STAGING).groups,
        });
      },
    );

    test("changes nothing when repeated for one environment after another environment has merged its rules", () => {
      expect(outputs.production_staging_production).toBe(outputs.production_staging);
      expect(outputs.staging_production_staging).toBe(outputs.staging_production);
    });

    test("a policy that needs no change keeps its author's text, comments included", () => {
      expect(outputs.commented).toBe(`${outputs.once as string} // reviewed\n`);
    });

    test.each(Object.keys(WIDE).map((name, i) => [name, i] as const))(
      "reports an existing rule that gives access to the platform's nodes: %s",
      (_name, i) => {
        expect(outputs[`wide${i}_wide`]).toHaveLength(1);
      },
    );

    test.each(Object.keys(HARMLESS).map((name, i) => [name, i] as const))(
      "does not report an existing rule that gives no access to the platform's nodes: %s",
      (_name, i) => {
        expect(outputs[`harmless${i}_wide`]).toEqual([]);
      },
    );
  },
);
