import { RESOURCE_RULES } from "../../constructs/guardrails/guardrails";
import { JOB_RULES } from "../../constructs/guardrails/rules";
import { findWaiverErrors } from "../../constructs/guardrails/waivers";
import { describeConfigurationChanges } from "../../scripts/deploy/review/configuration-changes";
import { environmentWith, jobOf, synthesizeWith, type Stacks } from "./support/extended";

const DEVICE = { task: { Config: { devices: [{ host_path: "/dev/dri" }] } } };
const waiver = (job: string, rule = "known-fields", reason = "needs ${the} GPU") => ({ rule, job, reason });
const withDevice = (job: string, reason?: string) => ({
  patches: { [job]: DEVICE },
  waivers: [waiver(job, "known-fields", reason)],
});

test("a refusal prints the waiver to write, which covers only its own job", () => {
  expect(() =>
    synthesizeWith({ ...withDevice("gvfx-api"), patches: { "gvfx-api": DEVICE, "gvfx-worker": DEVICE } }),
  ).toThrow(/\[known-fields\] gvfx-worker: .*devices.*\{ rule: "known-fields", job: "gvfx-worker", reason: "…" \}/);
});

test("a waiver is a resource of its job's stack, and a review shows it added, changed and removed", () => {
  const [none, one, other] = [{}, withDevice("gvfx-convex"), withDevice("gvfx-convex", "another")].map((it) =>
    synthesizeWith(it),
  );
  expect(jobOf(one["data-plane"], "gvfx-convex").TaskGroups[0].Tasks[0].Config).toMatchObject(DEVICE.task.Config);
  expect(one.app).toEqual(none.app);
  const review = (before: Stacks, after: Stacks) =>
    describeConfigurationChanges({ stack: "data-plane", before: before["data-plane"], after: after["data-plane"] })
      .changes;
  const what = "waiver of known-fields for job gvfx-convex";
  expect(review(none, one)[1]).toMatchObject({ what, action: "create", words: ["reason: needs ${the} GPU"] });
  expect(review(one, other)).toMatchObject([{ what, words: ["former reason: needs ${the} GPU", "reason: another"] }]);
  expect(review(other, none)[1]).toMatchObject({ what, action: "destroy", words: ["former reason: another"] });
});

test("the rules for the single worker, the witness and plaintext secrets cannot be waived", () => {
  expect([...JOB_RULES, ...RESOURCE_RULES].filter(({ waivable }) => !waivable).map(({ id }) => id)).toEqual(
    expect.arrayContaining([
      ...["valid-fields", "readable-jobs", "no-witness", "single-worker", "leased-worker", "worker-only-env"],
      ...["secrets-from-vault", "no-secret-in-state", "no-secret-in-synth", "own-secrets"],
    ]),
  );
});

const TUNING = {
  DestPath: "local/t",
  EmbeddedTmpl: '{{ with nomadVar "gvfx/tuning/worker" }}{{ end }}',
  ChangeMode: "noop",
};

test.each<[string, string, string, object]>([
  ["single-worker", "single-worker", "gvfx-worker", { group: { Count: 2 } }],
  ["leased-worker", "known-fields", "gvfx-worker", { task: { Config: { volumes: ["/tmp:/local"] } } }],
  ["valid-fields", "known-fields", "gvfx-api", { task: { Driver: "raw_exec" } }],
  ["worker-only-env", "own-variables", "gvfx-api", { task: { Templates: { add: [TUNING] } } }],
  ["secrets-from-vault", "known-fields", "gvfx-api", { task: { Config: { auth: { password: "plain" } } } }],
])("%s holds despite a waiver of %s", (holds, waived, job, patch) => {
  expect(() => synthesizeWith({ patches: { [job]: patch }, waivers: [waiver(job, waived)] })).toThrow(
    `[${holds}] ${job}`,
  );
});

test("synth refuses a waiver that waives nothing", () => {
  expect(() => synthesizeWith({ waivers: [waiver("gvfx-api")] })).toThrow(/waivers\[0\]: gvfx-api does not break/);
});

test.each([
  [[waiver("gvfx-api", "known-field")], /no rule "known-field".*known-fields/],
  [[waiver("gvfx-apl")], /no job "gvfx-apl".*gvfx-api/],
  [[waiver("gvfx-api", "no-witness")], /cannot be waived/],
  [[waiver("gvfx-worker", "protected")], /cannot be waived/],
  [[waiver("gvfx-api"), waiver("gvfx-api")], /already waived/],
])("the waivers %j are an error", (waivers, message) => {
  expect(findWaiverErrors(waivers, ["gvfx-api", "gvfx-worker"], (job) => [`[known-fields] ${job}: x`])).toEqual([
    expect.stringMatching(message),
  ]);
});

test.each([undefined, "", " ", "…", "two\nlines"])("the reason %j is refused", (reason) => {
  expect(() => environmentWith({ waivers: [{ ...waiver("gvfx-api"), reason }] })).toThrow(/waivers\[0\]\.reason/);
});
