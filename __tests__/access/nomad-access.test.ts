import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { renderJob } from "../../constructs/nomad/render";
import {
  cutoverOperatorRules,
  deployerRules,
  guardianJobRules,
  nomadPolicyText,
  type NomadRules,
} from "../../constructs/access/nomad-rules";
import { NOMAD_ACL_ROLE_KINDS } from "../../contracts/identity";
import { JOB_NAME_BY_APP_SERVICE, APP_SERVICES, JOB_KEYS } from "../../contracts/services";
import { pinned } from "../jobs/support/example-environment";
import { all, named, production, staging, synthesize } from "./support/identities";
import { labelled, only, readPolicy, type PolicyBlock } from "./support/policy-reader";

const { resource, text } = synthesize(production);
const rules = (name: string) => readPolicy(named(resource, "nomad_acl_policy", name).rules_hcl as string);
const namespaceOf = (blocks: readonly PolicyBlock[]) => only(blocks, "namespace");
const capabilities = (name: string) => namespaceOf(rules(name)).fields.capabilities as string[];
const variables = (blocks: readonly PolicyBlock[]) =>
  labelled(only(namespaceOf(blocks).blocks, "variables").blocks, "path", "capabilities");

describe("namespace and scheduler", () => {
  test("the Nomad namespace allows only the Docker task driver, and has prevent_destroy set", () => {
    expect(named(resource, "nomad_namespace", "gvfx")).toMatchObject({
      capabilities: { enabled_task_drivers: ["docker"] },
      lifecycle: { prevent_destroy: true },
    });
  });

  test("with protect = false in the environment, the Nomad namespace does not set prevent_destroy", () => {
    const lab = synthesize({ ...production, protect: false });
    expect(named(lab.resource, "nomad_namespace", "gvfx").lifecycle).toEqual({ prevent_destroy: false });
  });

  test("no scheduler preempts: a preempted worker would run beside its replacement", () => {
    const [scheduler, ...more] = all(resource, "nomad_scheduler_config");
    expect(more).toEqual([]);
    expect(scheduler.preemption_config).toEqual({
      service_scheduler_enabled: false,
      batch_scheduler_enabled: false,
      system_scheduler_enabled: false,
      sysbatch_scheduler_enabled: false,
    });
    expect(scheduler).toMatchObject({ memory_oversubscription_enabled: true, scheduler_algorithm: "spread" });
  });

  test("every Nomad resource in Terraform depends on the cluster being ready", () => {
    for (const type of ["nomad_namespace", "nomad_scheduler_config"])
      for (const r of all(resource, type)) expect(r.depends_on).toEqual(["terraform_data.ready"]);
    for (const policy of all(resource, "nomad_acl_policy")) expect(policy.depends_on).toHaveLength(1);
  });
});

describe("Nomad ACL roles, policies and tokens", () => {
  test.each(NOMAD_ACL_ROLE_KINDS)(
    "the Nomad role %s has one ACL policy, one ACL role and one client token that never expires",
    (role) => {
      const name = `gvfx-${role}`;
      named(resource, "nomad_acl_policy", name);
      expect(named(resource, "nomad_acl_role", name).policy).toEqual([
        { name: expect.stringMatching(/^\$\{nomad_acl_policy\.access_policy-/) },
      ]);
      const token = named(resource, "nomad_acl_token", name);
      expect(token).toMatchObject({
        type: "client",
        role: [{ id: expect.stringMatching(/^\$\{nomad_acl_role\.access_role-/) }],
      });
      expect(Object.keys(token)).not.toContain("expiration_ttl");
      expect(Object.keys(token)).not.toContain("policies");
    },
  );

  test("the stack creates exactly one Nomad ACL token per role, and no others", () => {
    expect(all(resource, "nomad_acl_token")).toHaveLength(NOMAD_ACL_ROLE_KINDS.length);
  });

  test("the deployer's Nomad policy allows managing jobs and writing the market and tuning variables, and no other variables", () => {
    expect(capabilities("gvfx-deployer")).toEqual([
      "list-jobs",
      "read-job",
      "plan-job",
      "register-job",
      "deregister-job",
      "purge-job",
    ]);
    expect(variables(rules("gvfx-deployer"))).toEqual(
      Object.fromEntries(
        ["gvfx/market", ...APP_SERVICES.map((service) => `gvfx/tuning/${service}`)].map((path) => [
          path,
          ["read", "write", "destroy"],
        ]),
      ),
    );
    expect(new Set(rules("gvfx-deployer").map((block) => block.type))).toEqual(new Set(["namespace", "host_volume"]));
  });

  test("the deployer may mount exactly the host volumes that jobs mount", () => {
    const mounted = JOB_KEYS.flatMap((key) =>
      Object.values(renderJob(JOB_BUILDERS[key](production, pinned)).TaskGroups[0].Volumes ?? {}).map(
        (volume) => volume.Source,
      ),
    );
    expect(Object.keys(labelled(rules("gvfx-deployer"), "host_volume", "capabilities")).sort()).toEqual(
      [...new Set(mounted)].sort(),
    );
  });

  test("the operator's Nomad policy adds node drains, logs, exec and restarts to the deployer's, and only reads cutover and backup variables", () => {
    expect(capabilities("gvfx-operator")).toEqual(
      expect.arrayContaining([
        ...capabilities("gvfx-deployer"),
        "alloc-exec",
        "alloc-lifecycle",
        "read-logs",
        "read-fs",
        "revert-job",
      ]),
    );
    expect(only(rules("gvfx-operator"), "node").fields).toEqual({ policy: "write" });
    expect(only(rules("gvfx-operator"), "operator").fields).toEqual({
      policy: "read",
      capabilities: ["snapshot-save"],
    });
    expect(variables(rules("gvfx-operator"))).toEqual({
      ...variables(rules("gvfx-deployer")),
      "gvfx/cutover/*": ["read"],
      "gvfx/guardian/silences": ["read", "write"],
      "gvfx/backup/status": ["read"],
      "gvfx/backup/stream": ["read"],
      "gvfx/backup/rehearsal": ["read"],
      "gvfx/backup/disks": ["read"],
    });
  });

  test("the Nomad policy of the guardian's token allows reading jobs, and writing only the variables under gvfx/cutover/", () => {
    expect(rules("gvfx-guardian")).toHaveLength(1);
    expect(capabilities("gvfx-guardian")).toEqual(["list-jobs", "read-job"]);
    expect(variables(rules("gvfx-guardian"))).toEqual({ "gvfx/cutover/*": ["read", "write"] });
  });

  test("the policy bound to the guardian's job allows writing its own variables and reverting jobs, but not registering jobs", () => {
    const policy = named(resource, "nomad_acl_policy", "gvfx-ledger-guardian");
    expect(policy.job_acl).toEqual({ namespace: "gvfx", job_id: "gvfx-guardian" });
    const granted = rules("gvfx-ledger-guardian");
    expect(capabilities("gvfx-ledger-guardian")).toEqual([
      "read-job",
      "evaluate-job",
      "revert-job",
      "tag-job-version",
      "alloc-lifecycle",
      "deregister-job",
    ]);
    expect(variables(granted)).toEqual({
      "gvfx/guardian/runs": ["read", "write"],
      "gvfx/cutover/guardian/*": ["read", "write", "destroy"],
      "gvfx/guardian/incidents": ["read", "write"],
      "gvfx/guardian/silences": ["read"],
      "gvfx/backup/status": ["read"],
      "gvfx/backup/stream": ["read"],
      "gvfx/backup/rehearsal": ["read"],
      "gvfx/backup/disks": ["read"],
    });
    expect(only(granted, "node").fields).toEqual({ policy: "read" });
    expect(new Set(granted.map(({ type }) => type))).toEqual(new Set(["namespace", "host_volume", "node"]));
    expect([...new Set(writes(granted))]).toEqual([
      "mount-readwrite",
      "evaluate-job",
      "revert-job",
      "tag-job-version",
      "alloc-lifecycle",
      "deregister-job",
      "write gvfx/cutover/guardian/*",
      "destroy gvfx/cutover/guardian/*",
      "write gvfx/guardian/incidents",
      "write gvfx/guardian/runs",
    ]);
  });

  test("the backup stream job's policy allows only writing its status variables, listing jobs and forcing periodic jobs", () => {
    const name = "gvfx-status-backup-stream";
    expect(named(resource, "nomad_acl_policy", name).job_acl).toEqual({
      namespace: "gvfx",
      job_id: "gvfx-backup-stream",
    });
    expect(rules(name)).toHaveLength(1);
    expect(capabilities(name)).toEqual(["list-jobs", "force-periodic-job"]);
    expect(variables(rules(name))).toEqual({
      "gvfx/backup/stream": ["read", "write"],
      "gvfx/backup/disks": ["read", "write"],
    });
  });

  test("the backup rehearsal job's policy allows writing only its own status variable", () => {
    expect(writes(rules("gvfx-status-backup-rehearsal"))).toEqual(["write gvfx/backup/rehearsal"]);
  });

  test.each<[string, NomadRules, string]>([
    [
      "submitting jobs",
      { namespace: { gvfx: { capabilities: ["read-job", "evaluate-job", "register-job"] } } },
      "register-job",
    ],
    ["draining nodes", { ...guardianJobRules("gvfx"), node: { policy: "write" } }, 'policy "write"'],
  ])(
    "negative control: the check for write permissions flags a guardian policy that allows %s",
    (_, planted, finding) => {
      expect(writes(readPolicy(nomadPolicyText(planted)))).toContain(finding);
    },
  );

  test("the cutover operator's policy allows writing the variables under gvfx/cutover/, but not deleting them or submitting jobs", () => {
    const cutover = readPolicy(nomadPolicyText(cutoverOperatorRules("gvfx")));
    expect(variables(cutover)["gvfx/cutover/*"]).toEqual(["read", "write"]);
    expect(writes(cutover)).toEqual(["write gvfx/cutover/*"]);
  });
});

describe("the Nomad ACL policy of the reader role", () => {
  test("grants only list, read and plan capabilities, and no write permission", () => {
    expect(capabilities("gvfx-reader")).toEqual(["list-jobs", "read-job", "plan-job"]);
    expect(writes(rules("gvfx-reader"))).toEqual([]);
  });

  test.each([
    [
      "a capability that submits",
      'namespace "gvfx" {\n  capabilities = ["read-job", "register-job"]\n}\n',
      "register-job",
    ],
    ["a shorthand", 'namespace "gvfx" {\n  policy = "write"\n}\n', 'policy "write"'],
    [
      "a variable",
      'namespace "gvfx" {\n  variables {\n    path "gvfx/market" {\n      capabilities = ["write"]\n    }\n  }\n}\n',
      "write gvfx/market",
    ],
    ["a node", 'node {\n  policy = "write"\n}\n', 'policy "write"'],
  ])("the policy check detects a write permission granted through %s", (_, policy, finding) => {
    expect(writes(readPolicy(policy))).toEqual([finding]);
  });
});

describe("jobs' access to Nomad variables", () => {
  test.each(APP_SERVICES)(
    "the job of the service %s may read its own Nomad variables, and no other service's",
    (service) => {
      const policy = named(resource, "nomad_acl_policy", `gvfx-variables-${service}`);
      expect(policy.job_acl).toEqual({ namespace: "gvfx", job_id: JOB_NAME_BY_APP_SERVICE[service] });
      const read = service === "rl-service" ? {} : { "gvfx/market": ["read"] };
      expect(variables(readPolicy(policy.rules_hcl as string))).toEqual({
        ...read,
        [`gvfx/tuning/${service}`]: ["read"],
      });
    },
  );

  test.each(JOB_KEYS)(
    "the templates of the job %s read only Nomad variables that the job's ACL policy grants",
    (key) => {
      const job = renderJob(JOB_BUILDERS[key](production, pinned));
      const used = [...JSON.stringify(job).matchAll(/nomadVar \\+"([^"\\]+)\\+"/g)].map(([, path]) => path);
      const policy = all(resource, "nomad_acl_policy").find(
        (p) => (p.job_acl as { job_id?: string } | undefined)?.job_id === job.ID,
      );
      const granted = policy ? Object.keys(variables(readPolicy(policy.rules_hcl as string))) : [];
      expect(used.length > 0).toBe(Object.values<string>(JOB_NAME_BY_APP_SERVICE).includes(job.ID));
      expect(granted).toEqual(expect.arrayContaining(used));
    },
  );
});

test("no Nomad policy grants access outside the environment's namespace, and only the cutover variable paths use a wildcard", () => {
  expect(
    reaches(
      all(resource, "nomad_acl_policy").map((p) => p.rules_hcl as string),
      "gvfx",
    ),
  ).toEqual([]);
  expect(reaches([nomadPolicyText(deployerRules("*"))], "gvfx")).not.toEqual([]);
  expect(
    reaches(
      [nomadPolicyText({ ...deployerRules("gvfx"), host_volume: { "*": { capabilities: ["mount-readwrite"] } } })],
      "gvfx",
    ),
  ).toEqual(['host_volume "*"']);
});

test("production and staging share no Nomad namespace, policy, role or token name", () => {
  const names = (r: typeof resource) =>
    ["nomad_namespace", "nomad_acl_policy", "nomad_acl_role", "nomad_acl_token"].flatMap((type) =>
      all(r, type).map((x) => x.name),
    );
  const other = new Set(names(synthesize(staging).resource));
  expect(names(resource).filter((name) => other.has(name))).toEqual([]);
});

test("synth is deterministic and contains no secret id", () => {
  expect(synthesize(production).text).toBe(text);
  expect(text).not.toMatch(/[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/);
});

/** Returns a policy's write permissions. */
function writes(blocks: readonly PolicyBlock[]): string[] {
  const harmless = new Set(["list-jobs", "read-job", "plan-job", "read-logs", "read-fs", "read", "list"]);
  return blocks.flatMap(({ type, label, fields, blocks: inner }) => [
    ...(fields.policy && fields.policy !== "read" ? [`policy "${fields.policy as string}"`] : []),
    ...((fields.capabilities as string[] | undefined) ?? [])
      .filter((c) => !harmless.has(c))
      .map((c) => (type === "path" ? `${c} ${label}` : c)),
    ...writes(inner),
  ]);
}

/** Returns the policy labels that match names outside the namespace. */
function reaches(policies: readonly string[], namespace: string): string[] {
  const outside = ({ type, label, blocks }: PolicyBlock): string[] => [
    ...(type === "namespace" && label !== namespace ? [`namespace "${label}"`] : []),
    ...(label?.includes("*") && !["gvfx/cutover/*", "gvfx/cutover/guardian/*"].includes(label)
      ? [`${type} "${label}"`]
      : []),
    ...blocks.flatMap(outside),
  ];
  return policies.flatMap((policy) => readPolicy(policy).flatMap(outside));
}
