/** Descriptions of a template whose secret references change. */
import { describeTemplateChange } from "../../../scripts/deploy/diff/value-changes";

const template = (path: string, ...lines: string[]): string =>
  `{{ with secret "${path}" }}${lines.join("\n")}\n{{ end }}`;
const read = (key: string): string => `${key}={{ .Data.data.${key} | toJSON }}`;

test("lines that only read a new secret are not counted as other changes", () => {
  const before = template("kv/data/api", read("A"));
  expect(describeTemplateChange("env", before, `${before}\n${template("kv/data/ops", read("B"))}`)).toEqual([
    "reads secret kv/ops (B)",
  ]);
});

test("other changed lines are counted, and their content is not shown", () => {
  const before = template("kv/data/api", read("A"), "MODE=paper");
  const after = template("kv/data/api", read("A"), read("B"), "MODE=live", "PLAIN=hunter2");
  expect(describeTemplateChange("env", before, after)).toEqual([
    "reads B of secret kv/api",
    "file env: 2 lines added, 1 line removed",
  ]);
});

test("a changed line is counted even if it reads a secret that moved", () => {
  const url = (host: string): string => `URL=postgres://app:{{ .Data.data.A }}@${host}/db`;
  expect(describeTemplateChange("env", template("kv/data/a", url("one")), template("kv/data/b", url("two")))).toEqual([
    "no longer reads secret kv/a (A)",
    "reads secret kv/b (A)",
    "file env: 1 line added, 1 line removed",
  ]);
});
