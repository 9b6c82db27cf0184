import { SECRETS } from "../../../contracts/secrets";
import { JOBS, listDeployedJobNames } from "../../../contracts/services";
import { tailnetPolicy, hasTailnet } from "../../../constructs/tailnet/policy";
import { parseEnvironment } from "../../../environments/parse";
import { production } from "../../../environments/example";
import { buildStackModels } from "../../../scripts/deploy/preview/model/stacks";
import type { SynthesizedStack } from "../../../scripts/systems/terraform/manifest";
import { STACK_IDS } from "../../../synth";
import { nonEmpty } from "../../support/non-empty";
import { LONG_NAMES, modelOf } from "./support/platform";

// Some tests synthesize all four stacks again, beside other suites on few cores.

const model = modelOf(production);
const job = (id: string) => model.jobs.find((candidate) => candidate.id === id)!;
const calls = (from: string, to: string) => model.flows.find((flow) => flow.from === from && flow.to === to);

describe("the stacks in the preview model", () => {
  test("are listed in deployment order, each depending on the previous one", () => {
    expect(model.stacks.map((stack) => stack.id)).toEqual([...STACK_IDS]);
    expect(model.stacks.map((stack) => stack.after)).toEqual([[], ["foundation"], ["data-plane"], ["app"]]);
  });

  test("count every resource once, by construct and by type", () => {
    for (const stack of model.stacks) {
      expect(stack.constructs.reduce((sum, construct) => sum + construct.resources, 0)).toBe(stack.resources);
      for (const construct of stack.constructs)
        expect(construct.types.reduce((sum, { count }) => sum + count, 0)).toBe(construct.resources);
    }
    expect(model.stacks.find((stack) => stack.id === "data-plane")).toMatchObject({ resources: 6, kept: 3 });
  });

  test("list each cross-stack value with its source and consumers", () => {
    for (const stack of model.stacks.filter(({ id }) => id !== "foundation")) {
      expect(stack.reads).toContainEqual({
        from: "foundation",
        value: expect.stringMatching(/^tls_[a-z_]+\..*pem$/),
        usedBy: expect.arrayContaining(["provider nomad"]),
      });
    }
    expect(model.stacks[0].reads).toEqual([]);
  });

  test("a stack's model omits transitive dependencies, and finds a cross-stack reference nested inside a resource", () => {
    const read = "${data.terraform_remote_state.cross-stack-reference-input-first.outputs.cross-stack-output-thing}";
    const stacks: Record<string, SynthesizedStack> = {
      third: {
        dependencies: ["first", "second"],
        terraform: {
          resource: {
            thing: {
              user: {
                "//": { metadata: { path: "third/users/user" } },
                settings: [{ key: read }],
                lifecycle: { prevent_destroy: true },
              },
            },
          },
          data: { terraform_remote_state: { first: {} }, lookup: { one: {} } },
        },
      },
      second: { dependencies: ["first"], terraform: {} },
      first: {
        dependencies: [],
        terraform: { output: { "cross-stack-output-thing": { value: "${thing.made.id}", sensitive: true } } },
      },
    };
    const [, , third] = buildStackModels(stacks);
    expect(third).toEqual({
      id: "third",
      after: ["second"],
      resources: 1,
      kept: 1,
      constructs: [{ id: "users", resources: 1, types: [{ type: "thing", count: 1 }] }],
      lookups: 1,
      reads: [{ from: "first", value: "thing.made.id", usedBy: ["thing.user"] }],
    });
  });
});

describe("the jobs in the preview model", () => {
  test("every job of the platform is deployed by a stack", () => {
    expect(model.jobs.map(({ id }) => id).sort()).toEqual([...listDeployedJobNames(production)].sort());
    expect(job(JOBS.worker).stack).toBe("app");
    expect(job(JOBS.postgres).stack).toBe("data-plane");
  });

  test("each job's model gives its replica count, placement and health checks", () => {
    expect(job(JOBS.worker)).toMatchObject({
      kind: "singleton",
      count: 1,
      nodes: ["server-1", "server-2"],
      kept: true,
      health: ["GET /healthz"],
    });
    expect(job(JOBS.api)).toMatchObject({
      kind: "replicated",
      count: 2,
      kept: false,
      health: ["GET /health"],
      checkedEvery: "1s",
    });
    expect(job(JOBS.gateway)).toMatchObject({
      kind: "system",
      count: 2,
    });
    expect(job(JOBS.postgres)).toMatchObject({
      nodes: ["server-1"],
      volume: JOBS.postgres,
      health: ["TCP"],
      ports: [{ label: "postgres", to: 5432, node: 5432 }],
    });
    expect(job(JOBS.backup)).toMatchObject({
      kind: "periodic",
      count: 1,
      nodes: ["server-1", "server-2"],
      kept: false,
      volume: JOBS.backup,
      health: [],
    });
    expect(job(JOBS.images)).toMatchObject({
      stack: "app",
      kind: "sysbatch",
      count: 2,
      nodes: ["server-1", "server-2"],
      kept: false,
      health: [],
    });
  });

  test("no job may run on the witness", () => {
    expect(model.jobs.flatMap(({ nodes }) => nodes)).not.toContain("witness");
  });
});

describe("the network flows in the preview model", () => {
  test("the network flows between jobs are derived from their environment variables and templates", () => {
    expect(calls(JOBS.frontend, JOBS.gateway)?.ports).toEqual(["8787"]);
    expect(calls(JOBS.worker, JOBS.convex)?.ports).toEqual(["3210"]);
    expect(calls(JOBS.convex, JOBS.postgres)?.ports).toEqual(["5432"]);
    expect(calls(JOBS.convex, JOBS.objectstore)?.ports).toEqual(["9000"]);
    expect(calls(JOBS.gateway, JOBS.api)).toMatchObject({ ports: [], what: "as gvfx-api-alloc" });
    expect(calls(JOBS.gateway, "legacy")?.ports).toEqual(["3000", "8787", "9101"]);
    expect(calls(JOBS.rlService, JOBS.postgres)).toBeUndefined();
    expect(calls(JOBS.backup, JOBS.postgres)?.ports).toEqual(["5432"]);
    expect(calls(JOBS.backup, JOBS.objectstore)?.ports).toEqual(["9000"]);
  });

  test("network flows include those implied by the secrets that a job may read, such as the worker's to Postgres and the exchanges", () => {
    expect(calls(JOBS.worker, JOBS.postgres)?.ports).toEqual(["5432"]);
    expect(calls(JOBS.worker, "exchanges")?.ports).toEqual(["443"]);
    expect(calls(JOBS.rlService, "exchanges")).toBeUndefined();
    expect(calls(JOBS.rlService, "vault")).toBeUndefined();
  });

  test("users and operators have network flows only to the ports that the tailnet policy grants them", () => {
    expect(calls("users", JOBS.gateway)?.ports).toEqual(["3000", "8787"]);
    expect(calls("users", JOBS.postgres)).toBeUndefined();
    expect(calls("users", "nomad")).toBeUndefined();
    expect(calls("operators", "nomad")?.ports).toEqual(["4646"]);
  });

  test("no network flow goes to the legacy host once the environment marks it as retired", () => {
    const retired = modelOf({ ...production, legacy: { ...production.legacy, retired: true } });
    expect(retired.flows.filter(({ to }) => to === "legacy")).toEqual([]);
    expect(retired.parties.map(({ id }) => id)).not.toContain("legacy");
  });

  test("network flows use the environment's custom ports, and are still found with a custom Consul domain", () => {
    const moved = modelOf({
      ...production,
      ports: { ...production.ports, postgres: 15432, convex: 13210 },
      consul: { ...production.consul, domain: "east.consul" },
    });
    expect(moved.flows.find((flow) => flow.from === JOBS.convex && flow.to === JOBS.postgres)?.ports).toEqual([
      "15432",
    ]);
    expect(moved.flows.find((flow) => flow.from === JOBS.api && flow.to === JOBS.convex)?.ports).toEqual(["13210"]);
  });

  test("every flow's source and destination is a participant that the model lists", () => {
    const parties = model.parties.map(({ id }) => id);
    for (const { from, to } of model.flows) expect(parties).toEqual(expect.arrayContaining([from, to]));
  });
});

test("the access model lists exactly the grants of the tailnet's policy", () => {
  const environment = parseEnvironment("production", production);
  if (!hasTailnet(environment) || !model.access.enabled) throw new Error("production has a tailnet");
  const policy = tailnetPolicy(environment);
  expect(model.access.grants.map(({ from, to, purpose }) => ({ from, to, purpose }))).toEqual(
    policy.grants.map(({ src, dst, purpose }) => ({ from: src, to: dst, purpose })),
  );
  expect(model.access.grants[0].ports).toBe("tcp 3000 8787 53, udp 53");
  expect(model.access.tests).toBe(policy.tests.length);
});

test("in the access model, a grant that routes through an exit node names that exit node's tag", () => {
  const { access } = modelOf(LONG_NAMES);
  expect(access.enabled && access.grants.filter(({ via }) => via.length > 0)).toMatchObject([
    { to: ["autogroup:internet"], ports: "every port", via: [expect.stringMatching(/^tag:exit-/)] },
  ]);
});

test("for an environment with the tailnet disabled, the access model holds the configured reason instead of grants", () => {
  const without = modelOf({
    ...production,
    tailnet: { enabled: false, reason: "the network is another" },
    vultr: { enabled: false, reason: "the machine exists" },
    witness: {
      ...production.witness,
      tailnetAddress: "100.64.0.13",
      ssh: { ...production.witness.ssh, hostKey: production.nodes[0].ssh.hostKey },
    },
  });
  expect(without.access).toEqual({ enabled: false, reason: "the network is another" });
  expect(without.parties.filter(({ kind }) => kind === "people")).toEqual([]);
  expect(without.nodes.at(-1)).toMatchObject({ name: "witness", address: "100.64.0.13", machine: "exists already" });
});

test("the model lists each secret with its path under the KV mount, the jobs that read it and its origin", () => {
  const fields = model.secrets.flatMap(({ path, readers, fields: entries }) =>
    entries.map(({ field, origin, required }) => ({ path, readers, field, origin, required })),
  );
  expect(fields).toHaveLength(SECRETS.length);
  // No job waits for the registry's login; the example's backups and alerts need these.
  const supplied = ["BACKUP_S3_KEY_ID", "BACKUP_S3_SECRET_KEY", "ALERT_TOKEN"];
  for (const { path, readers, field, origin, ...secret } of SECRETS) {
    const required = origin === "operator" ? supplied.includes(field) : secret.required;
    const deployed = readers.filter((job) => listDeployedJobNames(production).includes(job));
    expect(fields).toContainEqual({ path: `gvfx/${path}`, readers: deployed, field, origin, required });
  }
});

test("the model lists, for each image, the jobs that run it", () => {
  expect(model.images.find(({ role }) => role === "backend")?.jobs).toEqual(
    expect.arrayContaining([JOBS.api, JOBS.worker]),
  );
  expect(nonEmpty(model.images).every(({ jobs }) => jobs.length > 0)).toBe(true);
});
