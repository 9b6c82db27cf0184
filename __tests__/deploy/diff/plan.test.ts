/** How plans are described: real Terraform plans, and constructed ones that would need a provider. */
import { readPlan } from "../../../scripts/deploy/diff/plan";
import { planAndDescribeStack } from "../../../scripts/deploy/diff/planner";
import {
  formatDiffComment,
  formatDiffText,
  diffExitCode,
  type EnvironmentDiff,
} from "../../../scripts/deploy/diff/report";
import type { StackId } from "../../../scripts/systems/terraform/terraform";
import { expectTranscript } from "../../command/support/transcript";
import { planOf, PLANS } from "./support/terraform-plans";

/** Plans, each with a name that serves as its stack id. */
type Plans = readonly (readonly [string, unknown])[];

const diffOf = async (plans: Plans): Promise<EnvironmentDiff> => ({
  environment: "test",
  stacks: await Promise.all(
    plans.map(([stack, plan]) =>
      planAndDescribeStack(stack as StackId, { dependencies: [], terraform: {} }, async () => plan, ""),
    ),
  ),
  guardrails: { held: 7 },
});

async function renderDiff(plan: unknown): Promise<{ readonly status: number; readonly text: string }> {
  const diff = await diffOf([["app", plan]]);
  return { status: diffExitCode(diff), text: formatDiffText(diff) + formatDiffComment(diff) + JSON.stringify(diff) };
}

/** Compares the description of the plans, as stacks of one diff, with the transcript's scene. */
async function expectDiffTranscript(scene: string, plans: Plans): Promise<void> {
  const diff = await diffOf(plans);
  expectTranscript("diff", [], { written: formatDiffText(diff), status: diffExitCode(diff) }, [], scene);
}

test.each(Object.entries(PLANS))(
  "the diff of a recorded Terraform plan has the expected exit status and shows no secret: %s",
  async (name, { status }) => {
    const diff = await renderDiff(planOf(name));
    expect(diff.status).toBe(status);
    expect(diff.text).not.toMatch(/hunter|the-id-may-be-its-value/);
  },
);

test("the diffs of the recorded Terraform plans match the transcript", () =>
  expectDiffTranscript(
    "what Terraform plans",
    Object.keys(PLANS).map((name) => [name, planOf(name)]),
  ));

/** A change in the form of `terraform show -json`. */
const change = (
  type: string,
  actions: readonly string[],
  before: object | null,
  after: object | null,
  { of = {}, ...more }: { readonly of?: object } & Readonly<Record<string, unknown>> = {},
) => ({
  address: `${type}.it`,
  mode: "managed",
  type,
  name: "it",
  ...more,
  change: { actions, before, after, after_unknown: {}, before_sensitive: {}, after_sensitive: {}, ...of },
});
const planWith = (resource: object, more: object = {}) => ({
  format_version: "1.2",
  resource_changes: [resource],
  ...more,
});

const CHANGES: Plans = [
  ["the old one is left as it is", planWith(change("terraform_data", ["create", "forget"], {}, {}))],
  [
    "a tainted one",
    planWith(change("terraform_data", ["delete", "create"], {}, {}, { action_reason: "replace_because_tainted" })),
  ],
  ["what a replacement left behind", planWith(change("terraform_data", ["delete"], {}, null, { deposed: "0abc" }))],
  [
    "what was changed by hand, and is changed again",
    planWith(change("consul_keys", ["update"], { value: "legacy" }, { value: "nomad" }), {
      resource_drift: [change("consul_keys", ["update"], { value: "nomad" }, { value: "legacy" })],
    }),
  ],
  [
    "with -refresh-only",
    {
      format_version: "1.2",
      output_changes: {},
      resource_drift: [change("consul_keys", ["update"], { value: "a" }, { value: "b" })],
      applyable: true,
    },
  ],
  [
    "what has to wait for another change",
    planWith(change("terraform_data", ["create"], null, {}), {
      complete: false,
      deferred_changes: [{ reason: "deferred_prereq", resource_change: change("nomad_job", ["create"], null, {}) }],
    }),
  ],
  [
    "a secret key that exists in the state alone, forgotten",
    planWith(change("random_bytes", ["forget"], { length: 32 }, null)),
  ],
];

test.each(CHANGES)(
  "the diff exits with 2 (changes) for a plan with an unusual kind of change: %s",
  async (_what, plan) => expect((await renderDiff(plan)).status).toBe(2),
);
test("the diff output for plans with unusual changes, such as tainted, drifted or deferred resources, matches the transcript", () =>
  expectDiffTranscript("what providers plan", CHANGES));

test("a job that was purged outside Terraform is described as created, and not as having changed attributes", () => {
  const job = { datacenters: ["dc1"] };
  const plan = planWith(change("nomad_job", ["create"], null, job), {
    resource_drift: [change("nomad_job", ["delete"], job, null)],
  });
  expect(readPlan("app", plan).changes).toMatchObject([{ action: "create", overwrites: [] }]);
});

const NO_PLANS: Plans = [
  ["a state", { format_version: "1.0", values: {} }],
  ["nothing", { format_version: "1.0" }],
  ["a later format", { format_version: "2.0", resource_changes: [] }],
  [
    "what gvfx has no words for",
    { format_version: "1.2", resource_changes: [], action_invocations: [{}], applyable: true },
  ],
];

test.each(NO_PLANS)(
  "the diff exits with 1 for input that is not a supported Terraform plan, instead of reporting no changes: %s",
  async (_what, plan) => expect((await renderDiff(plan)).status).toBe(1),
);
test("the error for input that is not a plan says what input to give instead", () =>
  expectDiffTranscript("what is no plan", NO_PLANS));

describe("secrets in the diff of a Nomad job", () => {
  interface Spec {
    readonly ID?: string;
    readonly Env?: object;
    readonly Config?: object;
    readonly Source?: string;
  }
  const job = ({ ID = "gvfx-api", Env = {}, Config = {}, Source = "a" }: Spec) => ({
    jobspec: JSON.stringify({
      ID,
      Type: "service",
      TaskGroups: [{ Name: "g", Volumes: { data: { Source } }, Tasks: [{ Name: "t", Env, Config }] }],
    }),
  });
  const update = (before: Spec, after: Spec, of: object = {}) =>
    planWith(change("nomad_job", ["update"], job(before), job(after), { of }));
  const marked = { after_sensitive: { jobspec: true } };

  const JOBS: Plans = [
    ["its text, where the plan marks it", update({ Env: { A: "hunter2" } }, { Env: { A: "hunter3" } }, marked)],
    [
      "its text, where it was marked until now",
      update({ Env: { A: "hunter2" } }, { Env: {} }, { before_sensitive: { jobspec: true } }),
    ],
    ["its text, but that it would lose its data", update({ Source: "hunter2" }, { Source: "hunter3" }, marked)],
    [
      "one in its plain environment",
      update({ Env: { API_TOKEN: "hunter2" } }, { Env: { API_TOKEN: "hunter3", PGPASSWORD: "hunter4" } }),
    ],
    ["one that is no longer in it", update({ Env: { API_TOKEN: "hunter2" } }, {})],
    [
      "one in an address",
      update(
        { Env: { UPSTREAM: "https://u:hunter2@x.example" } },
        { Env: { UPSTREAM: "https://u:hunter3@x.example" } },
      ),
    ],
    [
      "one in its arguments",
      update(
        { Config: { args: ["--port", "1", "--token", "hunter2"] } },
        { Config: { args: ["--port", "2", "--token", "hunter2", "API_TOKEN=hunter3"] } },
      ),
    ],
    ["one of its registry", update({}, { Config: { auth: [{ username: "u", password: "hunter2" }] } })],
  ];

  test.each(JOBS)("the diff reports a change and hides the secret: %s", async (_what, plan) => {
    const diff = await renderDiff(plan);
    expect(diff.text).not.toContain("hunter");
    expect(diff.status).toBe(2);
  });
  test("the diff still describes what changes in the job while it hides the secret values", () =>
    expectDiffTranscript("secrets in a job", JOBS));
});

test("the diff names the attribute that forces a resource's replacement, without the key of a sensitive set member", async () => {
  const replacedBy = (path: readonly unknown[], after_sensitive: object) =>
    renderDiff(
      planWith(
        change(
          "x",
          ["delete", "create"],
          { keys: ["a"] },
          { keys: ["b"] },
          { of: { replace_paths: [path], after_sensitive } },
        ),
      ),
    );
  expect((await replacedBy(["keys", "hunter2"], { keys: [true] })).text).toMatch(/ keys /);
  expect((await replacedBy(["keys", { id: 1 }, "size"], {})).text).toMatch(/ keys\.size /);
});

test("the diff shows where two long values with a common prefix differ, without splitting a character, and escapes invisible characters", async () => {
  const values = (before: string, after: string) =>
    renderDiff(planWith(change("x", ["update"], { value: before }, { value: after })));
  expect((await values(`${"🔴".repeat(100)}old`, `${"🔴".repeat(100)}new`)).text).toContain(
    `value …${"🔴".repeat(20)}old to …${"🔴".repeat(20)}new`,
  );
  expect((await values("a", "a\u202e\u001b[2J")).text).toContain("a\\u{202e}\\u{1b}[2J");
});
