import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { diffCommand, type DiffCommandDependencies } from "../../../scripts/deploy/diff/command";
import { savePlan } from "../../../scripts/systems/terraform/stack";
import { RunFailed } from "../../../scripts/systems/run";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { environment } from "../../jobs/support/example-environment";
import { synthesizeStacks } from "../../stacks/support/synthesized";
import { planDouble } from "./support/terraform-double";

const stacks = synthesizeStacks(environment);
const made = {
  held: 7,
  stacks: Object.fromEntries(
    (["foundation", "data-plane", "app", "cutover"] as const).map((id) => [
      id,
      { dependencies: [], terraform: stacks[id] },
    ]),
  ),
};

/** A change to a secret that the provider fails to mark sensitive everywhere. */
const change = (
  type: string,
  name: string,
  actions: readonly string[],
  before: object | null,
  after: object | null,
  more: object = {},
) => ({
  format_version: "1.2",
  resource_changes: [
    {
      address: `${type}.${name}`,
      mode: "managed",
      type,
      name,
      change: { actions, before, after, after_unknown: {}, before_sensitive: {}, after_sensitive: {}, ...more },
    },
  ],
});

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-diff-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

async function gvfxDiff(
  args: readonly string[],
  plans: Readonly<Record<string, unknown>> = {},
  io: DiffCommandDependencies = {},
): Promise<{
  readonly written: string;
  readonly errorOutput: string;
  readonly status: unknown;
  readonly requested: string[];
}> {
  const [written, errorOutput, requested]: string[][] = [[], [], []];
  process.exitCode = undefined;
  const planner = () => async (stack: string) => {
    requested.push(stack);
    if (plans[stack] instanceof Error) throw plans[stack];
    return plans[stack];
  };
  const command = diffCommand(() => environment, {
    write: (text) => written.push(text),
    synthesize: async () => made as never,
    planner,
    ...io,
  });
  await parsed(command, args, (text) => void errorOutput.push(text));
  const status = process.exitCode;
  process.exitCode = undefined;
  return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status, requested };
}

/** Runs a diff and compares its output with the transcript's scene. @returns the stacks that were planned */
async function diffs(scene: string, ...run: Parameters<typeof gvfxDiff>): Promise<readonly string[]> {
  const { requested, ...said } = await gvfxDiff(...run);
  expectTranscript("diff", run[0], said, [[folder, "‹folder›"]], scene);
  return requested;
}

test("without a change: exit status 0, and one line per stack", async () => {
  expect(await diffs("no change", [])).toEqual(["foundation", "data-plane", "app", "cutover"]);
});

test("plans only the named stacks, in dependency order, and refuses an unknown one", async () => {
  expect((await gvfxDiff(["app", "data-plane"])).requested).toEqual(["data-plane", "app"]);
  expect(await diffs("no such stack", ["apps"])).toEqual([]);
});

test("diff exits with 2 when there is a change, and --comment writes the pull request comment with the revision", async () => {
  const comment = join(folder, "comment.md");
  await diffs("a tuned pair", ["app", "--comment", comment, "--revision", "1a2b3c4"], {
    app: change(
      "nomad_variable",
      "x",
      ["update"],
      { path: "gvfx/tuning/api", items: { OPS_READ_TIMEOUT_MS: "1" } },
      { path: "gvfx/tuning/api", items: { OPS_READ_TIMEOUT_MS: "2" } },
    ),
  });
  const text = readFileSync(comment, "utf8");
  expect(text.startsWith("<!-- gvfx diff production -->\n")).toBe(true);
  expect(text).toContain("1a2b3c4");
});

test("a stack that cannot be planned: exit status 1 with Terraform's error, and the others are still shown", async () => {
  const said = "Refreshing state...\n╷\n│ Error: error from server\n│ \n│   on cdk.tf.json line 7\n╵\n";
  const third = synthesizeStacks({ ...environment, replicas: { ...environment.replicas, api: 3 } });
  await diffs("", [], {
    foundation: change("nomad_namespace", "x", ["delete"], { name: "x" }, null),
    "data-plane": new RunFailed("terraform plan", 1, said),
    app: planDouble(stacks.app, third.app),
  });
});

test("a plan that Terraform refuses because it would destroy the worker's job is flagged as destructive", async () => {
  const said =
    "╷\n│ Error: Instance cannot be destroyed\n│ \n" +
    "│ Resource nomad_job.gvfx-worker has lifecycle.prevent_destroy set, but the\n" +
    "│ plan calls for this resource to be destroyed.\n╵\n";
  const comment = join(folder, "comment.md");
  const app = new RunFailed("terraform plan", 1, said);
  await diffs("Terraform refuses", ["app", "--comment", comment], { app });
  expect(readFileSync(comment, "utf8").split("\n").slice(0, 5).join("\n")).toMatch(
    /CAUTION[\s\S]*🔴 app: job gvfx-worker/,
  );
});

test("a violated guardrail: exit status 1 with its message, and nothing is planned", async () => {
  const comment = join(folder, "comment.md");
  const broken = async () => {
    throw new Error("[worker-singleton] gvfx-worker: count is 2\n  set it to 1");
  };
  expect(await diffs("a broken guardrail", ["app", "--comment", comment], {}, { synthesize: broken })).toEqual([]);
  expect(readFileSync(comment, "utf8")).toMatch(/CAUTION[\s\S]*count is 2/);
});

describe("no secret is shown", () => {
  const SECRET = "hvs.not-for-anybody";
  test.each([
    [
      "an attribute that its provider calls sensitive",
      change(
        "consul_acl_token",
        "x",
        ["update"],
        { token: "old" },
        { token: SECRET },
        { after_sensitive: { token: true } },
      ),
    ],
    [
      "a sensitive member of a block",
      change(
        "vultr_instance",
        "x",
        ["update"],
        { disk: [{ key: "old" }] },
        { disk: [{ key: SECRET }] },
        { after_sensitive: { disk: [{ key: true }] } },
      ),
    ],
    [
      "a Nomad variable that is not the market's or the tuning's",
      change(
        "nomad_variable",
        "x",
        ["update"],
        { path: "gvfx/other", items: { A: "old" } },
        { path: "gvfx/other", items: { A: SECRET } },
      ),
    ],
    [
      "a key that the app's contract calls secret, wherever it is",
      change(
        "nomad_variable",
        "x",
        ["update"],
        { path: "gvfx/tuning/api", items: {} },
        { path: "gvfx/tuning/api", items: { API_TOKEN: SECRET } },
      ),
    ],
    ["what is created", change("consul_acl_token", "x", ["create"], null, { token: SECRET })],
    [
      "an output",
      {
        format_version: "1.2",
        output_changes: { "deployer-token": { actions: ["update"], before: "old", after: SECRET } },
      },
    ],
  ])("the JSON output and the comment hide %s", async (_what, plan) => {
    const comment = join(folder, "comment.md");
    const { written, status } = await gvfxDiff(["app", "--json", "--comment", comment], { app: plan });
    expect(status).toBe(2);
    expect(written + readFileSync(comment, "utf8")).not.toContain(SECRET);
  });
});

test("text from a plan is escaped in the pull request comment, so it cannot mention users or inject Markdown or HTML", async () => {
  const comment = join(folder, "comment.md");
  await gvfxDiff(["app", "--comment", comment], {
    app: change(
      "nomad_variable",
      "x",
      ["update"],
      { path: "gvfx/tuning/api", items: { CORS_ORIGIN: "a" } },
      { path: "gvfx/tuning/api", items: { CORS_ORIGIN: "@everyone\n# <img src=x> | `" } },
    ),
  });
  const text = readFileSync(comment, "utf8");
  expect(text).toContain("@&#8203;everyone \\# \\<img src=x\\> \\| \\`");
});

test("a pull request comment over GitHub's size limit is truncated, says how many items are omitted, and keeps the destructive changes", async () => {
  const comment = join(folder, "comment.md");
  const many = Array.from(
    { length: 2_000 },
    (_, n) =>
      change("nomad_namespace", `x${n}`, ["delete"], { name: `a-long-name-of-a-namespace-${n}` }, null)
        .resource_changes[0],
  );
  await gvfxDiff(["app", "--comment", comment], {
    app: {
      format_version: "1.2",
      resource_changes: [
        ...many.slice(0, 100),
        ...many.slice(100).map((one) => ({
          ...one,
          type: "null_resource",
          address: one.address.replace("nomad_namespace", "null_resource"),
        })),
      ],
    },
  });
  const text = readFileSync(comment, "utf8");
  expect(text.length).toBeLessThan(65_536);
  expect(text).toMatch(/… and \d+ /);
  expect(text.match(/> 🔴/g)).toHaveLength(100);
});

describe("--from reads plans that another program made", () => {
  test("a stack that has no plan file in the folder is shown as unchanged", async () => {
    writeFileSync(
      join(folder, "app.json"),
      JSON.stringify(change("nomad_namespace", "x", ["create"], null, { name: "x" })),
    );
    await diffs("a given plan", ["data-plane", "app", "--from", folder]);
  });

  // Encodings that `>` in Windows PowerShell writes, and that other programs convert those to.
  test.each([
    ["UTF-16 with its mark", "\ufeff", "utf16le"],
    ["UTF-8 with a mark", "\ufeff", "utf8"],
  ] as const)("reads a plan file encoded in %s", async (_what, mark, encoding) => {
    writeFileSync(
      join(folder, "app.json"),
      mark + JSON.stringify(change("nomad_namespace", "x", ["update"], { description: "é" }, { description: "→" })),
      encoding,
    );
    expect((await gvfxDiff(["app", "--from", folder])).written).toMatch(/description é .*→/);
  });

  test("UTF-16 without its mark is refused, not misread", async () => {
    writeFileSync(join(folder, "app.json"), "{}", "utf16le");
    expect((await gvfxDiff(["app", "--from", folder])).written).toContain("app.json is not JSON");
  });

  test("an empty folder means no changes; a missing folder, or one with other content, is refused", async () => {
    expect((await gvfxDiff(["--from", folder])).status).toBe(0);
    await diffs("from a folder that is not there", ["--from", join(folder, "plan")]);
    writeFileSync(join(folder, "plan.json"), "{}");
    await diffs("from a file", ["--from", join(folder, "plan.json")]);
    await diffs("from a folder without a plan", ["app", "--from", folder]);
  });

  test("a binary .tfplan file written by --save is refused, instead of being treated as no changes", async () => {
    writeFileSync(join(folder, "app.tfplan"), "PK");
    await diffs("from what --save keeps", ["app", "data-plane", "--from", folder]);
  });

  test.each([
    ["no JSON, of which nothing is repeated", '{"API_TOKEN": hunter2'],
    ["another JSON", '{"resource_changes": 7}'],
  ])("a file that is not a Terraform JSON plan is refused: %s", async (scene, text) => {
    writeFileSync(join(folder, "app.json"), text);
    await diffs(scene, ["app", "--from", folder]);
  });
});

describe("the saved Terraform plan file", () => {
  test("has mode 0600 before and after Terraform writes it, and terraform show is skipped if the plan has no changes", async () => {
    const file = join(folder, "plans", "app.tfplan");
    const modes: number[] = [];
    const ran: string[] = [];
    const terraform = (status: number) => async (args: readonly string[]) => {
      modes.push(statSync(file).mode & 0o777);
      ran.push(args[0]);
      return { status: args[0] === "plan" ? status : 0, output: '{"a":1}' };
    };
    expect(await savePlan(terraform(2), file)).toEqual({ a: 1 });
    expect(await savePlan(terraform(0), file)).toBeUndefined();
    expect(modes).toEqual([0o600, 0o600, 0o600]);
    expect(ran).toEqual(["plan", "show", "plan"]);
  });

  test("is kept in the folder given with --save, and is not left on disk without that option", async () => {
    const planner = () => async (_stack: string, file: string) => {
      await savePlan(async () => ({ status: 0, output: "" }), file);
      return undefined;
    };
    await gvfxDiff(["app", "--save", join(folder, "kept")], {}, { planner });
    expect(existsSync(join(folder, "kept", "app.tfplan"))).toBe(true);
    await gvfxDiff(["app"], {}, { planner });
    expect(existsSync(join(".gvfx", "plans", "production", "app.tfplan"))).toBe(false);
  });
});
