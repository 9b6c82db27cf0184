/** Descriptions of a template whose secret references change, and of a new Postgres image. */
import { describePlan } from "../../../scripts/deploy/diff/describe";
import { readPlan } from "../../../scripts/deploy/diff/plan";
import { describeTemplateChange } from "../../../scripts/deploy/diff/template-changes";

const template = (path: string, ...lines: string[]): string =>
  `{{ with secret "${path}" }}${lines.join("\n")}\n{{ end }}`;
const read = (key: string): string => `${key}={{ .Data.data.${key} | toJSON }}`;

test("template lines that are added only to read a new secret are described as reading that secret, and not also counted as added lines", () => {
  const before = template("kv/data/api", read("A"));
  expect(describeTemplateChange("env", before, `${before}\n${template("kv/data/ops", read("B"))}`)).toEqual([
    "reads secret kv/ops (B)",
  ]);
});

test("changed template lines that do more than read a secret are described by their number, without showing their content", () => {
  const before = template("kv/data/api", read("A"), "MODE=paper");
  const after = template("kv/data/api", read("A"), read("B"), "MODE=live", "PLAIN=hunter2");
  expect(describeTemplateChange("env", before, after)).toEqual([
    "reads B of secret kv/api",
    "file env: 2 lines added, 1 line removed",
  ]);
});

test("a template line whose text changed is counted as changed even if the secret that it reads also moved to another path", () => {
  const url = (host: string): string => `URL=postgres://app:{{ .Data.data.A }}@${host}/db`;
  expect(describeTemplateChange("env", template("kv/data/a", url("one")), template("kv/data/b", url("two")))).toEqual([
    "no longer reads secret kv/a (A)",
    "reads secret kv/b (A)",
    "file env: 1 line added, 1 line removed",
  ]);
});

test.each([
  ["17.5-bookworm", "17.6-bookworm", undefined],
  [undefined, "17-bookworm", undefined],
  [undefined, "18-bookworm", /18 cannot open.*assuming/],
  ["18", "postgres:17", /17 cannot open the data of Postgres 18/],
  ["17-bookworm", "17-alpine3.22", /sort text differently/],
  ["17-bookworm", "latest", /names no major version/],
])(
  "a plan that changes the Postgres image from %s to %s is flagged as dangerous only if the two may have incompatible data",
  (from, to, danger) => {
    const job = (digest: string) => ({
      jobspec: JSON.stringify({
        ID: "gvfx-postgres",
        TaskGroups: [{ Tasks: [{ Config: { image: `postgres@sha256:${digest}` } }] }],
      }),
    });
    const change = { actions: ["update"], before: job("a"), after: job("b") };
    const plan = readPlan("data-plane", {
      format_version: "1.2",
      resource_changes: [{ address: "nomad_job.gvfx-postgres", mode: "managed", type: "nomad_job", change }],
      output_changes: {
        "image-versions": { ...change, before: from && { "sha256:a": from }, after: { "sha256:b": to } },
      },
    });
    expect(describePlan(plan, new Map()).changes[0].danger).toEqual(danger && expect.stringMatching(danger));
  },
);
