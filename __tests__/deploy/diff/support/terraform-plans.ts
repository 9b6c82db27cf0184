/** Real Terraform plans of resources that need no provider: each one's fixture, and how to produce it. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface PlanCase {
  readonly deployed: object;
  readonly changed: object;
  /** Arguments of `terraform plan`. @default none */
  readonly args?: readonly string[];
  /** Exit status of both `terraform plan -detailed-exitcode` and `gvfx diff`. */
  readonly status: 0 | 1 | 2;
}

const data = (resources: object): object => ({ resource: { terraform_data: resources } });
const replaced = (by: string, lifecycle?: object) => data({ a: { triggers_replace: by, lifecycle } });
const IMPORT = { to: "terraform_data.b", id: "the-id-may-be-its-value" };
const MOVED = { from: "terraform_data.a", to: "terraform_data.b" };
const secret = (value: string, other: string) => ({
  variable: { password: { sensitive: true, default: value } },
  ...data({
    whole: { input: "${var.password}" },
    member: { input: { open: other, hidden: ["${var.password}"] } },
    text: { input: "${jsonencode({ a = var.password })}" },
    key: { triggers_replace: { a: "${var.password}" } },
  }),
  output: { password: { value: "${var.password}", sensitive: true } },
});

export const PLANS: Readonly<Record<string, PlanCase>> = {
  nothing: {
    deployed: data({ a: { input: "1" } }),
    changed: data({ a: { input: "1" } }),
    status: 0,
  },
  imported: {
    deployed: {},
    changed: { import: IMPORT, ...data({ b: {} }) },
    status: 2,
  },
  "imported-and-changed": {
    deployed: {},
    changed: { import: IMPORT, ...data({ b: { input: "1" } }) },
    status: 2,
  },
  moved: {
    deployed: data({ a: { input: "1" } }),
    changed: { moved: MOVED, ...data({ b: { input: "1" } }) },
    status: 2,
  },
  "moved-and-changed": {
    deployed: data({ a: { input: "1" } }),
    changed: { moved: MOVED, ...data({ b: { input: "2" } }) },
    status: 2,
  },
  forgotten: {
    deployed: data({ a: {} }),
    changed: { removed: { from: "terraform_data.a", lifecycle: { destroy: false } } },
    status: 2,
  },
  replaced: {
    deployed: replaced("1"),
    changed: replaced("2"),
    status: 2,
  },
  "replaced-new-first": {
    deployed: replaced("1"),
    changed: replaced("2", { create_before_destroy: true }),
    status: 2,
  },
  "replaced-as-asked": {
    deployed: data({ a: {} }),
    changed: data({ a: {} }),
    args: ["-replace=terraform_data.a"],
    status: 2,
  },
  secret: {
    deployed: secret("hunter2", "1"),
    changed: secret("hunter3", "2"),
    status: 2,
  },
  "read-for-a-check": {
    deployed: {},
    changed: {
      check: {
        it: {
          data: { terraform_remote_state: { other: { backend: "local", config: { path: "none.tfstate" } } } },
          assert: { condition: "${data.terraform_remote_state.other.outputs != null}", error_message: "no" },
        },
      },
    },
    status: 2,
  },
  "a-check-that-fails": {
    deployed: data({ a: { input: "1" } }),
    changed: {
      ...data({ a: { input: "1" }, b: {} }),
      check: { it: { assert: { condition: '${terraform_data.a.output == "2"}', error_message: "a is not 2" } } },
    },
    status: 2,
  },
  "a-part": {
    deployed: data({ a: { input: "1" }, b: { input: "1" } }),
    changed: data({ a: { input: "2" }, b: { input: "2" } }),
    args: ["-target=terraform_data.a"],
    status: 2,
  },
  unfinished: {
    deployed: data({ a: { input: "1" } }),
    changed: data({
      a: { input: "2" },
      b: {
        lifecycle: { precondition: { condition: '${terraform_data.a.input == "1"}', error_message: "a is not 1" } },
      },
    }),
    status: 1,
  },
};

export const fixtureOf = (name: string): string => join(__dirname, "../plans", `${name}.json`);

export function planOf(name: string): unknown {
  return existsSync(fixtureOf(name)) ? (JSON.parse(readFileSync(fixtureOf(name), "utf8")) as unknown) : undefined;
}
