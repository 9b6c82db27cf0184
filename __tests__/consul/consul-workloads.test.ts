import {
  consulPolicyText,
  cutoverOperatorRules,
  jobRules,
  listJobsUsingConsul,
} from "../../constructs/consul/consul-rules";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { renderJob } from "../../constructs/nomad/render";
import { PLATFORM_SERVICES } from "../../contracts/services";
import { kvPaths } from "../../contracts/kv";
import { JOB_KEYS, JOBS, listJobConsulServices } from "../../contracts/services";
import { all, named, production, staging, synthesize, type Resources } from "../access/support/identities";
import { labelled, readPolicy } from "../access/support/policy-reader";
import { pinned } from "../jobs/support/example-environment";
import { policiesOf, rights, writers } from "./support/rule-holders";

const CA = "-----BEGIN CERTIFICATE-----\nMA==\n-----END CERTIFICATE-----\n";
const { resource } = synthesize(production, CA);
const NODES = ["server-1", "server-2"];
const paths = kvPaths("gvfx");
const KEYS = JOB_KEYS.filter((key) => listJobsUsingConsul().includes(JOBS[key]));
const job = (key: (typeof JOB_KEYS)[number]) => renderJob(JOB_BUILDERS[key](production, pinned));
const policy = (name: string) => readPolicy(named(resource, "consul_acl_policy", name).rules as string);

/** All policies: the stack's, and those that another stack makes from the same rules. */
const everyPolicy = {
  ...policiesOf(resource),
  "cutover-operator": consulPolicyText(cutoverOperatorRules("gvfx", NODES)),
  "guardian-that-acts": consulPolicyText(jobRules("gvfx", JOBS.guardian, { leaseNodes: NODES, guardianMode: "act" })),
};

describe("the Consul login of Nomad workloads", () => {
  const login = named(resource, "consul_acl_auth_method", "nomad-workloads");

  test("the Consul auth method fetches Nomad's JWKS through Consul DNS, trusts Nomad's CA, and has prevent_destroy set", () => {
    expect(login).toMatchObject({
      type: "jwt",
      token_locality: "local",
      lifecycle: { prevent_destroy: true },
      depends_on: ["terraform_data.ready"],
    });
    const config = login.config_json as string;
    expect(config).toMatch(/^\$\{jsonencode\(/);
    expect(config).toContain('"JWKSURL" = "https://http.nomad.service.consul:4646/.well-known/jwks.json"');
    expect(config).toContain('"BoundAudiences" = ["consul.io"]');
    expect(config).toContain('"JWTSupportedAlgs" = ["RS256"]');
    for (const claim of ["nomad_namespace", "nomad_job_id", "nomad_task", "nomad_service"])
      expect(config).toContain(`"${claim}" = "${claim}"`);
    expect(config).toContain("BEGIN CERTIFICATE");
    expect(
      named(synthesize(production).resource, "consul_acl_auth_method", "nomad-workloads").config_json,
    ).not.toContain("JWKSCACert");
  });

  test("issues tokens that never expire, because Nomad logs in once per allocation and never renews", () => {
    expect(login).not.toHaveProperty("max_token_ttl");
  });
});

describe("the Consul ACLs of Nomad jobs", () => {
  test.each(KEYS)(
    "the job %s has one Consul policy, one role, and one binding rule that covers both its tasks and its services",
    (key) => {
      const name = `nomad-gvfx-${JOBS[key]}`;
      expect(named(resource, "consul_acl_role", name).policies).toHaveLength(1);
      const bindings = all(resource, "consul_acl_binding_rule").filter((rule) =>
        (rule.selector as string).includes(`"${JOBS[key]}"`),
      );
      expect(bindings).toHaveLength(1);
      expect(bindings[0]).toMatchObject({
        bind_type: "role",
        selector: `value.nomad_namespace == "gvfx" and value.nomad_job_id == "${JOBS[key]}"`,
        bind_name: expect.stringMatching(new RegExp(`consul_acl_role\\.consul-workloads_${JOBS[key]}_role_`)),
      });
    },
  );

  test("each job that uses Consul has exactly one binding rule, with its own role, and no other job has one", () => {
    const bindings = all(resource, "consul_acl_binding_rule");
    expect(bindings).toHaveLength(KEYS.length);
    expect(new Set(bindings.map((rule) => rule.bind_name)).size).toBe(KEYS.length);
  });

  test.each(KEYS)(
    "the Consul policy of the job %s allows registering exactly the services that the job declares",
    (key) => {
      const registered = job(key)
        .TaskGroups[0].Services.map((service) => service.Name)
        .sort();
      expect([...listJobConsulServices(JOBS[key])].sort()).toEqual(registered);
      const rights = Object.entries(labelled(policy(`nomad-gvfx-${JOBS[key]}`), "service", "policy"));
      expect(rights.flatMap(([name, access]) => (access === "read" ? [] : [name])).sort()).toEqual(registered);
    },
  );

  test.each(KEYS)("the templates of the job %s read only Consul keys that the job's policy grants", (key) => {
    const read = [...JSON.stringify(job(key)).matchAll(/\{\{[^}]*\bkey(?:OrDefault)? \\+"([^"\\]+)\\+"/g)].map(
      ([, path]) => path,
    );
    expect(read.length > 0).toBe(key === "gateway");
    expect(Object.keys(labelled(policy(`nomad-gvfx-${JOBS[key]}`), "key", "policy"))).toEqual(
      expect.arrayContaining(read),
    );
  });

  test("a job without a role never logs in to Consul: it has no service, key or identity", () => {
    const without = JOB_KEYS.filter((key) => !KEYS.includes(key));
    expect(without).toEqual(["backup", "backupStream", "backupRehearsal", "images", "trim", "binanceBackfill"]);
    for (const group of without.flatMap((key) => job(key).TaskGroups)) {
      expect(group.Services).toEqual([]);
      for (const task of group.Tasks) {
        expect(task.Consul).toBeUndefined();
        expect(JSON.stringify(task.Templates ?? [])).not.toMatch(/\{\{[^}]*\b(?:key|ls|service)/);
      }
    }
    expect(JSON.stringify(resource)).not.toContain(JOBS.images);
  });

  test.each(PLATFORM_SERVICES)(
    "the Consul service %s is writable only by one job's policy and by the app nodes' Nomad agents",
    (service) => {
      expect(writers(policiesOf(resource), "service", service)).toEqual([
        expect.stringMatching(/^nomad-gvfx-/),
        "server-1-nomad",
        "server-2-nomad",
      ]);
    },
  );
});

describe("write access to the worker lease in Consul", () => {
  const HOLDERS = ["gvfx-legacy-lease", "nomad-gvfx-gvfx-worker"];

  test("only the Nomad worker's and the legacy worker's policies may write the worker lease key or create sessions", () => {
    expect(writers(everyPolicy, "key", paths.workerLease)).toEqual(HOLDERS);
    for (const node of NODES) expect(writers(everyPolicy, "session", node)).toEqual(HOLDERS);
  });

  test("the policies that may hold the worker lease cannot write the worker-owner key, which decides who may take the lease", () => {
    expect(writers(everyPolicy, "key", paths.workerOwner)).toEqual(["cutover-operator", "guardian-that-acts"]);
  });

  test("only the Nomad worker's policy may write the worker lease key once the legacy deployment is retired", () => {
    const retired = synthesize({ ...production, legacy: { ...production.legacy, retired: true } });
    expect(writers(policiesOf(retired.resource), "key", paths.workerLease)).toEqual(["nomad-gvfx-gvfx-worker"]);
    expect(JSON.stringify(retired)).not.toContain("legacy-lease");
  });

  test.each([
    ["its own rule", 'key "gvfx/worker-lease" {\n  policy = "write"\n}\n'],
    ["the folder", 'key_prefix "gvfx/" {\n  policy = "write"\n}\n'],
    ["everything", 'key_prefix "" {\n  policy = "write"\n}\n'],
    ["a part of the name", 'key_prefix "gvfx/worker-l" {\n  policy = "write"\n}\n'],
  ])(
    "the test's search for writers of the worker lease key detects a policy that grants write access through %s",
    (_, planted) => {
      expect(writers({ ...everyPolicy, planted }, "key", paths.workerLease)).toContain("planted");
    },
  );

  test("the test's policy analysis throws on rules that allow creating tokens, destroying any session or changing operator settings", () => {
    expect(() => rights({ planted: 'acl = "write"\n' })).toThrow();
    expect(() => rights({ planted: 'session_prefix "" {\n  policy = "write"\n}\n' })).toThrow(
      /a rule of kind session_prefix/,
    );
    expect(() => rights({ planted: 'operator {\n  policy = "write"\n}\n' })).toThrow(
      /planted: a rule of kind operator/,
    );
  });
});

describe("access to the cutover's control keys in Consul KV", () => {
  test("the gateway reads the routing keys; the cutover operator may write them, and a guardian in act mode only the traffic key", () => {
    expect(labelled(policy("nomad-gvfx-gvfx-gateway"), "key", "policy")).toEqual({
      [paths.traffic]: "read",
      [paths.sections]: "read",
      [paths.tradingHalt]: "read",
    });
    expect(writers(everyPolicy, "key", paths.traffic)).toEqual(["cutover-operator", "guardian-that-acts"]);
    expect(writers(everyPolicy, "key", paths.sections)).toEqual(["cutover-operator"]);
  });

  test("in advise mode, the guardian's Consul policy may write only the trading halt key", () => {
    expect(production.cutover.guardianMode).toBe("advise");
    expect(labelled(policy("nomad-gvfx-gvfx-guardian"), "key", "policy")).toEqual({
      [paths.workerOwner]: "read",
      [paths.workerLease]: "read",
      [paths.traffic]: "read",
      [paths.claims]: "read",
      [paths.dataMove]: "read",
      [paths.tradingHalt]: "write",
    });
  });

  test("only the cutover operator, and never the guardian, may write the keys that store the cutover's check results", () => {
    expect(writers(everyPolicy, "key", `${paths.evidence}/watch`)).toEqual(["cutover-operator"]);
  });
});

test("staging has its own Consul auth method, policies, roles and KV prefix, and cannot write production's worker lease", () => {
  const other = synthesize(staging).resource;
  expect(all(other, "consul_acl_auth_method").map((method) => method.name)).toEqual(["nomad-workloads-gvfx-staging"]);
  expect(writers(policiesOf(other), "key", paths.workerLease)).toEqual([]);
  expect(writers(policiesOf(other), "key", "gvfx-staging/worker-lease")).toEqual([
    "gvfx-staging-legacy-lease",
    "nomad-gvfx-staging-gvfx-worker",
  ]);
  const names = (r: Resources) =>
    ["consul_acl_policy", "consul_acl_role"].flatMap((type) => all(r, type).map((x) => x.name));
  expect(names(resource).filter((name) => names(other).includes(name))).toEqual([]);
});
