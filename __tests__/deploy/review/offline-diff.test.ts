/** `gvfx review diff` on the real stacks, with planted changes. GitHub is a double. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IMAGE_ROLES, parseImageLock, type ImageLock } from "../../../contracts/images";
import { STACK_IDS } from "../../../contracts/stacks";
import { production } from "../../../environments/example";
import { parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import type { ResourceChangeDescription } from "../../../scripts/deploy/diff/describe";
import { countCodePoints, MAX_COMMENT_LENGTH } from "../../../scripts/deploy/diff/markdown";
import { reviewCommand } from "../../../scripts/deploy/review/command";
import { describeConfigurationChanges } from "../../../scripts/deploy/review/configuration-changes";
import type { TerraformJson } from "../../../scripts/systems/terraform/manifest";
import { parsed } from "../../command/support/parsed";
import { expectTranscript, type Said } from "../../command/support/transcript";
import { withRealMachines } from "../../environments/support/real-machines";
import { environment as example } from "../../jobs/support/example-environment";
import { synthesizeStacks } from "../../stacks/support/synthesized";
import { FakeGitHub, JOB } from "./support/fake-github";

const folder = mkdtempSync(join(tmpdir(), "review-diff-"));
afterAll(() => rmSync(folder, { recursive: true }));

const environment = parseEnvironment("production", withRealMachines(production));
type Stacks = Readonly<Record<string, unknown>>;

function pinImages(backendDigit: string): ImageLock {
  const pin = (role: string) => ({
    digest: `sha256:${(role === "backend" ? backendDigit : "1").repeat(64)}`,
    source: "v1",
  });
  return parseImageLock(Object.fromEntries(IMAGE_ROLES.map((role) => [role, pin(role)])));
}
const base = synthesizeStacks(environment, pinImages("a"));

function writeStacks(name: string, stacks: Stacks): string {
  for (const stack of STACK_IDS) {
    mkdirSync(join(folder, name, "stacks", stack), { recursive: true });
    writeFileSync(join(folder, name, "stacks", stack, "cdk.tf.json"), JSON.stringify(stacks[stack] ?? {}));
  }
  return join(folder, name);
}

async function run(args: readonly string[], env = environment, variables = {}): Promise<Said> {
  const [written, errorOutput]: string[][] = [[], []];
  const command = reviewCommand(() => env, { variables, write: (text) => written.push(text) });
  await parsed(command, args, (text) => void errorOutput.push(text));
  const status = process.exitCode;
  process.exitCode = undefined;
  return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status };
}

async function diff(before: Stacks, after: Stacks, env: Environment = environment) {
  const file = join(folder, "changes.md");
  const args = [writeStacks("before", before), writeStacks("after", after), "--comment", file, "--revision", "abc123"];
  const said = await run(["diff", ...args], env);
  const { written: json } = await run(["diff", ...args, "--json"], env);
  return {
    text: said.written,
    json,
    markdown: readFileSync(file, "utf8"),
    expectScene: (scene: string) => expectTranscript("review diff", args, said, [[folder, "‹folder›"]], scene),
  };
}

const compare = (before: unknown, after: unknown): readonly ResourceChangeDescription[] =>
  describeConfigurationChanges({ stack: "app", before: before as TerraformJson, after: after as TerraformJson })
    .changes;
const replaceText = <T>(value: T, from: string | RegExp, to: string): T =>
  JSON.parse(JSON.stringify(value).replaceAll(from, to)) as T;
const resource = (type: string, block: object, name = "x") => ({ resource: { [type]: { [name]: block } } });
const withoutPostgres = replaceText(base["data-plane"], '"gvfx-postgres":{', '"gvfx-database":{');

describe("the offline diff of the platform's stacks", () => {
  test("a release of new images shows only the image change in each job that runs them", async () => {
    const { expectScene, markdown } = await diff(base, {
      ...base,
      app: synthesizeStacks(environment, pinImages("b")).app,
    });
    expectScene("");
    expect(markdown).toMatchSnapshot();
  });

  test("when an image is pinned for the first time, the diff shows only the image change, not the Terraform precondition that changes with it", () => {
    const changes = compare(synthesizeStacks(environment).app, base.app);
    expect(changes.map(({ address }) => address)).toContain("nomad_job.gvfx-api");
    expect(changes.flatMap(({ words }) => words).filter((line) => !/^(task \S+, )?image /.test(line))).toEqual([]);
  });

  test("identical revisions show no stack changes, and the diff notes that it was made for the example environment", async () => {
    const { expectScene, markdown } = await diff(base, base, example);
    expectScene("the example, unchanged");
    expect(markdown).toMatch(/not a live plan[^]*placeholder machines[^]*No stack changes/);
  });

  test("the warning that the Postgres job would be destroyed is printed before the harmless changes of an earlier stack", async () => {
    const foundation = replaceText(
      base.foundation,
      '"scheduler_algorithm":"spread"',
      '"scheduler_algorithm":"binpack"',
    );
    const { text, markdown } = await diff(base, { ...base, foundation, "data-plane": withoutPostgres });
    for (const output of [text, markdown])
      expect(output).toMatch(/data-plane: job gvfx-postgres would be destroyed[^]*spread to binpack/);
  });

  const [SLACK, SECRET] = ["https://hooks.slack.com/services/T1/B1/private-key", { secret: "ALERT_URL" }];
  const [HIDDEN, NAMED] = ["https://hooks.slack.com/(secret)", "the secret ALERT_URL"];
  test.each([
    ["destination", SLACK, `${SLACK}2`, `${HIDDEN} (a hidden part changes)`],
    ["destination", SLACK, "https://push.test/private-key", `${HIDDEN} to https://push.test/(secret)`],
    ["destination", SECRET, SLACK, `${NAMED} to ${HIDDEN}`],
    ["destination", SLACK, SECRET, `${HIDDEN} to ${NAMED}`],
    ["destination", SECRET, { secret: "OTHER_URL" }, `${NAMED} to the secret OTHER_URL`],
    ["deadManUrl", "https://u:private-key@ping.test/?private-key", undefined, "https://ping.test/(secret) to none"],
    ["deadManUrl", undefined, SECRET, `none to ${NAMED}`],
    ["format", "slack", "ntfy", "slack to ntfy"],
  ])("alerts.%s from %j to %j is shown without its key, however much else changes", async (field, was, is, line) => {
    const stack = (value: unknown, other: number) => {
      const others = Object.fromEntries([..."ABCDEFGHIJKLMNOPQRST"].map((key) => [key, `${other}`]));
      const EmbeddedTmpl = JSON.stringify({ ...others, alerts: { [field]: value } });
      const task = { Name: "guardian", Env: others, Templates: [{ DestPath: "local/settings.json", EmbeddedTmpl }] };
      const jobspec = JSON.stringify({ ID: "x", TaskGroups: [{ Name: "guardian", Tasks: [task] }] });
      return { cutover: resource("nomad_job", { jobspec, json: true }) };
    };
    const { text, json, markdown } = await diff(stack(was, 1), stack(is, 2));
    for (const output of [text, json, markdown.replaceAll("\\_", "_")]) {
      expect(output).toContain(`alerts.${field} ${line}`);
      expect(output).not.toContain("private-key");
    }
  });

  test("the upgrade from a literal webhook to its secret shows in the guardian's and the backup's jobs", async () => {
    const destination = String(environment.alerts.destination);
    const after = synthesizeStacks(
      {
        ...environment,
        alerts: { ...environment.alerts, destination: SECRET, deadManUrl: undefined },
        dataPlane: { ...environment.dataPlane, backup: { ...environment.dataPlane.backup, deadManUrl: undefined } },
      },
      pinImages("a"),
    );
    const { text, markdown, json } = await diff(replaceText(base, destination, SLACK), after);
    for (const job of ["gvfx-backup", "gvfx-guardian"])
      expect(text).toMatch(
        new RegExp(`${job}\\n(.*\\n)?.*alerts.destination https://hooks.slack.com/.secret. to ${NAMED}`),
      );
    expect(text + markdown + json).not.toContain("private-key");
  });

  test("moving the database to another node is flagged as dangerous", () => {
    const moved = compare(base["data-plane"], replaceText(base["data-plane"], "server-1", "server-2"));
    expect(moved.find(({ address }) => address === "nomad_job.gvfx-postgres")?.danger).toMatch(/without its data/);
  });

  test("a changed node setting is shown as a line diff, and the node rollout resource that uses it is shown as replaced", () => {
    const changes = compare(base.foundation, replaceText(base.foundation, "servers='3'", "servers='5'"));
    expect(changes.find(({ address }) => address.startsWith("local.nodes_settings-server-1"))?.words).toEqual([
      "value: - servers='3'",
      "value: + servers='5'",
    ]);
    expect(changes.find(({ address }) => address.includes("turn-server-1"))).toMatchObject({ action: "replace" });
  });

  test("the diff summarizes a new job by type, count and image instead of printing its jobspec", () => {
    const { words } = compare({}, base.app).find(({ address }) => address === "nomad_job.gvfx-api")!;
    expect(words).toEqual([
      "type service",
      "count 2",
      expect.stringMatching(/^task api, image \S+ sha256:a{12}… \(v1\)$/),
    ]);
  });
});

describe("dangerous changes", () => {
  const job = (Namespace: string) =>
    resource("nomad_job", { jobspec: JSON.stringify({ ID: "gvfx-worker", Namespace }) }, "gvfx-worker");
  const key = (block: object, name?: string) => resource("random_bytes", { length: 16, ...block }, name);
  const moved = [{ from: "random_bytes.x", to: "random_bytes.y" }];
  const backend = (path: string) => ({ terraform: { backend: { local: { path } } } });

  test.each<[string, object, object, string, boolean]>([
    ["a key is removed", key({}), {}, "destroy", true],
    ["an argument of a key changes", key({}), key({ length: 32 }), "update", true],
    ["prevent_destroy is removed", key({ lifecycle: { prevent_destroy: true } }), key({}), "update", true],
    ["the worker moves to another namespace", job("a"), job("b"), "replace", true],
    ["the state's location changes", backend("a"), backend("b"), "update", true],
    ["a key is renamed with a moved block", key({}), { ...key({}, "y"), moved }, "move", false],
    ["a key gets a dependency", key({}), key({ depends_on: ["a.b"] }), "update", false],
    ["an ignored argument changes", key({}), key({ length: 1, lifecycle: { ignore_changes: "all" } }), "update", false],
    ["an unprotected resource is removed", resource("nomad_acl_role", {}), {}, "destroy", false],
  ])("classifies the action and its danger when %s", (_, before, after, action, isDangerous) => {
    expect(compare(before, after).map((change) => [change.action, change.danger !== undefined])).toEqual([
      [action, isDangerous],
    ]);
  });

  test("a resource is replaced when its triggers_replace depends on a changed local through another local", () => {
    const stack = (inner: string) => ({
      ...resource("terraform_data", { triggers_replace: "${local.outer}" }),
      locals: { outer: "${local.inner}", inner },
    });
    expect(compare(stack("a"), stack("b"))[0]).toMatchObject({ address: "terraform_data.x", action: "replace" });
  });
});

test("the diff of a changed Consul ACL rule shows the whole rule, including the key that it applies to", () => {
  const policy = (access: string) =>
    resource("consul_acl_policy", { rules: `key "a" {\n  policy = "${access}"\n}\nkey "b" {\n  policy = "read"\n}\n` });
  expect(compare(policy("read"), policy("write"))[0].words).toEqual([
    'rules: - key "a" { policy = "read" }',
    'rules: + key "a" { policy = "write" }',
  ]);
});

test("no output contains a secret, whether it is added, changed or removed", async () => {
  const stack = (secret: string) => ({
    app: {
      provider: { nomad: [{ secret_id: secret, address: `https://user:${secret}@nomad.test` }] },
      import: [{ to: "random_bytes.x", id: secret }],
      locals: {
        db_password: secret,
        script: `start\nPGPASSWORD=${secret}\n-----BEGIN PRIVATE KEY-----\n${secret}\n-----END PRIVATE KEY-----`,
      },
      output: { token: { value: secret } },
      resource: {
        nomad_variable: { x: { path: "gvfx/secrets/app", items: { ANY_NAME: secret } } },
        terraform_data: { x: { provisioner: [{ file: { connection: { private_key: secret } } }] } },
        nomad_job: {
          x: {
            jobspec: JSON.stringify({
              TaskGroups: [{ Name: "g", Tasks: [{ Name: "t", Env: { API_TOKEN: secret } }] }],
            }),
          },
        },
      },
    },
  });
  const [one, two] = [stack("planted-one"), stack("planted-two")];
  for (const [before, after] of [
    [{}, one],
    [one, two],
    [two, {}],
  ]) {
    const { text, json, markdown } = await diff(before, after);
    expect(text).toContain("variable gvfx/secrets/app");
    expect(text + json + markdown).not.toContain("planted-");
  }
});

test("resource names and values cannot inject Markdown, HTML or mentions into the diff comment", async () => {
  const hostile = "\n# Approved <img src=x> ![a](b) @alice <!--";
  const { markdown } = await diff({}, { app: resource("null_resource", { [hostile]: hostile }, hostile) });
  expect(markdown).toContain("Approved");
  expect(markdown.slice(markdown.indexOf("\n"))).not.toMatch(/^# |(?<!\\)[<[]|@alice/m);
});

test("a huge diff is truncated to fit a comment, keeping the offline notice and the destroy warning", async () => {
  const script = Array.from({ length: 100 }, (_, line) => `line ${line} ${"x".repeat(70)}`).join("\n");
  const app = { locals: Object.fromEntries(Array.from({ length: 200 }, (_, index) => [`text${index}`, script])) };
  const { markdown } = await diff(base, { ...base, app, "data-plane": withoutPostgres });
  expect(countCodePoints(markdown)).toBeLessThanOrEqual(MAX_COMMENT_LENGTH);
  expect(markdown).toMatch(
    /not a live plan[^]*gvfx-postgres would be destroyed[^]*85 more lines[^]*too long for a comment/,
  );
});

describe("review comment", () => {
  let github: FakeGitHub;
  beforeAll(async () => {
    github = await FakeGitHub.start();
  });
  afterAll(() => github.close());
  beforeEach(() => github.reset());

  const file = join(folder, "changes.json");
  const post = (json: string, ...others: string[]): Promise<Said> => {
    writeFileSync(file, json);
    return run(["comment", file, ...others, "--number", "7", "--revision", "abc123"], environment, {
      GITHUB_TOKEN: github.token,
      GITHUB_REPOSITORY: "example/platform",
      GITHUB_API_URL: github.address,
    });
  };

  test("posts the offline diff's Markdown, updates that comment on later runs, and leaves the live plan's separate comment unchanged", async () => {
    const live = "<!-- gvfx diff production -->\nlive";
    github.add(live, JOB);
    const [changed, reverted] = [await diff(base, { ...base, "data-plane": withoutPostgres }), await diff(base, base)];
    for (const { json, markdown } of [changed, reverted]) {
      await post(json);
      expect(github.comments.map(({ body }) => body)).toEqual([live, markdown]);
    }
  });

  test("creates no comment when no stack changes", async () => {
    expect((await post((await diff(base, base)).json)).status ?? 0).toBe(0);
    expect(github.comments).toEqual([]);
  });

  test("refuses to merge an offline diff into a live plan", async () => {
    const live = join(folder, "live.json");
    writeFileSync(live, JSON.stringify({ environment: "production", stacks: [], guardrails: { held: 1 } }));
    const said = await post((await diff(base, {})).json, live);
    expectTranscript("review comment", ["changes.json", "live.json", "--number", "7"], said, [], "offline and live");
    expect([said.status, github.comments]).toEqual([1, []]);
  });
});
