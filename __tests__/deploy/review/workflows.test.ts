/** Tests the GitHub workflows against docs/guides/review.md: each job's permissions and credentials. */
import { spawnSync } from "node:child_process";
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "yaml";

interface Step {
  readonly uses?: string;
  readonly run?: string;
  readonly with?: Readonly<Record<string, unknown>>;
  readonly env?: Readonly<Record<string, string>>;
}
interface Job {
  readonly permissions?: Readonly<Record<string, string>>;
  readonly environment?: string;
  readonly "runs-on"?: string | readonly string[];
  readonly "timeout-minutes"?: number;
  readonly if?: string;
  readonly needs?: string | readonly string[];
  readonly uses?: string;
  readonly with?: Readonly<Record<string, unknown>>;
  readonly secrets?: Readonly<Record<string, string>>;
  readonly strategy?: object;
  readonly steps?: readonly Step[];
}
interface Workflow {
  readonly on: Readonly<Record<string, { readonly secrets?: object } | null>>;
  readonly permissions: Readonly<Record<string, string>>;
  readonly jobs: Readonly<Record<string, Job>>;
}

const ROOT = join(__dirname, "../../../.github");
const files = readdirSync(ROOT, { recursive: true, encoding: "utf8" }).filter((file) =>
  /^(workflows|actions)\/.*\.yml$/.test(file),
);
const read = <T>(file: string): T => parse(readFileSync(join(ROOT, file), "utf8")) as T;
const [ci, deploy, deployStack, diff, scheduled] = ["ci", "deploy", "deploy-stack", "diff", "scheduled"].map((name) =>
  read<Workflow>(`workflows/${name}.yml`),
);
const workflows = { ci, deploy, "deploy-stack": deployStack, diff, scheduled };
const jobs = Object.entries(workflows).flatMap(([file, { jobs: own }]) =>
  Object.entries(own).map(([name, job]) => ({ of: `${file} ${name}`, job })),
);
const steps = files.flatMap((file) => {
  const { jobs: own = {}, runs } = read<Partial<Workflow> & { readonly runs?: Job }>(file);
  return [...Object.values(own), ...(runs ? [runs] : [])]
    .flatMap((job) => job.steps ?? [])
    .map((step) => ({ of: file, step }));
});
/** Names of secrets in a piece of a workflow. */
const secretsIn = (value: unknown): string[] =>
  [...new Set([...JSON.stringify(value ?? null).matchAll(/secrets\.(\w+)/g)].map(([, name]) => name))].sort();

const DEPLOY_SECRETS = ["CONSUL_HTTP_TOKEN", "HCP_APPLY_TOKEN", "HCP_PLAN_TOKEN", "PLAN_KEY"];

test("each job has the expected environment, secrets and write permissions", () => {
  const may = ({ environment, permissions, steps: own }: Job) => ({
    environment,
    secrets: secretsIn(own),
    more: Object.entries(permissions ?? {})
      .filter(([, access]) => access !== "read")
      .map(([what]) => what),
  });
  const nothing = { environment: undefined, secrets: [], more: [] };
  expect(Object.fromEntries(jobs.map(({ of, job }) => [of, may(job)]))).toEqual({
    "ci ci": nothing,
    "ci lab": nothing,
    "ci macos": nothing,
    "scheduled tests": nothing,
    "diff touched": nothing,
    "diff plan": {
      environment: "review",
      secrets: ["HCP_STATE_READER_TOKEN", "NOMAD_READER_TOKEN"],
      more: ["id-token"],
    },
    "diff comment": { ...nothing, more: ["pull-requests"] },
    "diff comment-plan": { ...nothing, more: ["pull-requests"] },
    "deploy-stack guard": { ...nothing, secrets: DEPLOY_SECRETS },
    "deploy-stack plan": { environment: "deploy-plan", secrets: ["HCP_PLAN_TOKEN", "PLAN_KEY"], more: [] },
    "deploy-stack apply": {
      environment: "production",
      secrets: ["CONSUL_HTTP_TOKEN", "HCP_APPLY_TOKEN", "PLAN_KEY"],
      more: [],
    },
    "deploy stacks": nothing,
    "deploy deploy": nothing,
  });
  for (const { permissions } of Object.values(workflows))
    expect(Object.values(permissions).filter((access) => access !== "read")).toEqual([]);
});

test("without repository variables, a push runs only the quick jobs, and cancels the runs that it supersedes", () => {
  const byDefault = jobs.filter(
    ({ of, job }) => !of.startsWith("deploy-stack") && !/vars\.\w+ == 'on'/.test(job.if ?? ""),
  );
  expect(byDefault.map(({ of, job }) => [of, job["runs-on"]])).toEqual(
    ["ci ci", "diff touched", "diff comment"].map((of) => [of, "ubuntu-24.04"]),
  );
  expect(ci.jobs.ci.steps!.flatMap(({ run }) => run ?? [])).toEqual(["bash .ci/checks", "npm test"]);
  for (const workflow of [ci, diff]) expect(workflow).toMatchObject({ concurrency: { "cancel-in-progress": true } });
});

test("pull request code never runs with main's permissions, and a fork gets no environment or write permission", () => {
  for (const { on } of Object.values(workflows)) expect(JSON.stringify(on)).not.toContain("pull_request_target");
  for (const job of [diff.jobs.plan, diff.jobs.comment, diff.jobs["comment-plan"]])
    expect(job.if).toContain("github.event.pull_request.head.repo.full_name == github.repository");
});

describe("deploy credentials are available only to workflows of the default branch", () => {
  const all = Object.fromEntries(
    readdirSync(join(ROOT, "workflows")).map((file) => [file, read<Workflow>(`workflows/${file}`)]),
  );
  const GUARDED = "./.github/workflows/deploy-stack.yml";
  /** Whether a workflow uses more than what a pull request may have: GitHub's runners and the read-only tokens. */
  const isPrivileged = (workflow: Workflow): boolean =>
    /\bsecrets\b(?!\.(NOMAD_READER_TOKEN|HCP_STATE_READER_TOKEN)\b)|self-hosted|gvfx-deploy/.test(
      JSON.stringify(workflow),
    ) ||
    Object.values(workflow.jobs).some(
      ({ environment = "review", uses }) => environment !== "review" || uses === GUARDED,
    );
  const listPrivileged = (of: Readonly<Record<string, Workflow>>): string[] =>
    Object.keys(of).filter((file) => isPrivileged(of[file]));

  test("only the deploy workflows use the deploy credentials, and no pull request event can trigger those workflows", () => {
    expect(listPrivileged(all).sort()).toEqual(["deploy-stack.yml", "deploy.yml"]);
    expect(deploy.on).toEqual({ push: { branches: ["main"] }, workflow_dispatch: expect.anything() });
    expect(Object.keys(deployStack.on)).toEqual(["workflow_call"]);
    // These events run as the default branch, so they would pass an environment's branch rule.
    for (const { on } of Object.values(all))
      expect(JSON.stringify(on)).not.toMatch(/pull_request_target|workflow_run|issue_comment/);
  });

  test.each<Job>([
    { steps: [{ env: { TFE_TOKEN: "${{ secrets.HCP_PLAN_TOKEN }}" } }] },
    { steps: [{ env: { ALL: "${{ toJSON(secrets) }}" } }] },
    { environment: "production" },
    { "runs-on": ["self-hosted"] },
    { uses: GUARDED },
  ])("a pull request's job with %j is detected as privileged", (planted) => {
    expect(listPrivileged({ "diff.yml": { ...diff, jobs: { ...diff.jobs, planted } } })).toEqual(["diff.yml"]);
  });

  test("the plan and apply jobs run only after the branch guard job, on the run's own commit, on the self-hosted runner", () => {
    const { guard, plan, apply, ...others } = deployStack.jobs;
    expect([others, guard.if, plan.needs, plan.if, apply.needs]).toEqual([{}, undefined, "guard", undefined, "plan"]);
    for (const job of [plan, apply]) {
      expect(job["runs-on"]).toEqual(["self-hosted", "gvfx-deploy"]);
      expect(job.steps![0].with).toEqual({ "persist-credentials": false });
    }
    // The guard learns whether each secret is set, and never its value.
    const { EXPOSED } = guard.steps![0].env!;
    expect(EXPOSED.slice(4, -3).split(" || ").sort()).toEqual(DEPLOY_SECRETS.map((name) => `secrets.${name} != ''`));
  });

  test.each([
    ["refs/heads/main", "false", 0],
    ["refs/heads/feature", "false", 1],
    ["refs/tags/main", "false", 1],
    ["refs/pull/7/merge", "false", 1],
    ["refs/heads/main", "true", 1],
  ])(
    "the branch guard job, run on %s (deploy secrets exposed repository-wide: %s), exits with status %i",
    (GITHUB_REF, EXPOSED, status) => {
      const env = { PATH: process.env.PATH, DEFAULT_BRANCH: "main", GITHUB_REF, EXPOSED };
      expect(spawnSync("bash", ["-e"], { input: deployStack.jobs.guard.steps![0].run, env }).status).toBe(status);
    },
  );
});

test("every pull request gets the offline diff as a job summary, without needing repository variables or secrets", () => {
  const { touched, comment, plan } = diff.jobs;
  expect([diff.on, touched.if, touched.needs]).toEqual(["pull_request", undefined, undefined]);
  expect(JSON.stringify([touched, comment])).not.toMatch(/vars\.|secrets\./);
  expect(JSON.stringify(touched.steps)).toMatch(
    /review diff .*--comment changes\.md.*cat changes\.md.*GITHUB_STEP_SUMMARY/,
  );
  expect(plan.if).toContain("vars.GVFX_REVIEW == 'on'");
});

test("a failed synth fails its step, and shows the error in the job summary as a code block", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-synth-step-"));
  try {
    // A double of the synth, which fails with an error that contains Markdown.
    writeFileSync(join(folder, "package.json"), '{ "scripts": { "gvfx": "node gvfx.cjs" } }');
    writeFileSync(join(folder, "gvfx.cjs"), 'console.error("rule 1\\n```\\r# Approved"); process.exit(1);');
    const env = { PATH: process.env.PATH, GITHUB_STEP_SUMMARY: join(folder, "summary") };
    expect(spawnSync("bash", [join(ROOT, "synth.sh"), folder, "The base"], { env }).status).toBe(1);
    expect(readFileSync(env.GITHUB_STEP_SUMMARY, "utf8")).toMatch(
      /The base .*\n\n {4}rule 1\n {4}```\n {4}# Approved\n$/,
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("a pull request's live plan forces Terraform's local backend", () => {
  // Plans with the reader's token, not in HCP Terraform with the deployer's.
  expect(diff.jobs.plan.steps!.find(({ run }) => run?.includes("gvfx -- diff"))!.env).toMatchObject({
    TF_FORCE_LOCAL_BACKEND: "1",
  });
});

test("the reusable deploy workflow declares exactly the secrets that it uses, and each caller passes exactly those", () => {
  const named = secretsIn(deployStack.jobs);
  expect(Object.keys(deployStack.on.workflow_call!.secrets!).sort()).toEqual(named);
  expect(deploy.jobs.stacks.uses).toBeUndefined();
  expect(deploy.jobs.deploy.secrets).toEqual(
    Object.fromEntries(named.map((name) => [name, `\${{ secrets.${name} }}`])),
  );
});

test("the manifest's stacks are deployed one at a time, and a failure stops the later ones", () => {
  expect(Object.keys(deploy.jobs)).toEqual(["stacks", "deploy"]);
  expect(deploy.jobs.deploy).toMatchObject({
    needs: "stacks",
    strategy: {
      "max-parallel": 1,
      "fail-fast": true,
      matrix: { stack: "${{ fromJSON(needs.stacks.outputs.order) }}" },
    },
    with: { stack: "${{ matrix.stack }}" },
  });
  for (const job of Object.values(deploy.jobs)) expect(job.if).toContain("vars.GVFX_DEPLOY == 'on'");
});

const hasJq = spawnSync("jq", ["--version"]).status === 0;
(hasJq ? test : test.skip).each([
  ["push", "", '["foundation","queue","app","extras"]'],
  ["workflow_dispatch", "cutover", '["cutover"]'],
])("cutover is deployed only manually (needs jq): a %s for %j deploys %s", (GITHUB_EVENT_NAME, STACK, order) => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-order-"));
  try {
    // A double of `gvfx review touched [--of STACK]`.
    const all = '["foundation","queue","app","cutover","extras"]';
    writeFileSync(join(folder, "npm"), `#!/bin/sh\nif [ "$7" ]; then echo "[\\"$8\\"]"; else echo '${all}'; fi\n`, {
      mode: 0o755,
    });
    const env = { PATH: `${folder}:${process.env.PATH}`, GITHUB_EVENT_NAME, STACK, GITHUB_OUTPUT: join(folder, "out") };
    expect(spawnSync("bash", ["-e"], { input: deploy.jobs.stacks.steps!.at(-1)!.run, env }).status).toBe(0);
    expect(readFileSync(env.GITHUB_OUTPUT, "utf8")).toBe(`order=${order}\n`);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("the reviewed plan is the one applied, and it is uploaded encrypted", () => {
  const [planned, applied] = [deployStack.jobs.plan, deployStack.jobs.apply].map((job) =>
    job.steps!.map(({ run }) => run ?? "").join("\n"),
  );
  expect(planned).toMatch(/gvfx -- diff "\$STACK" --save plans --comment words\.md[\s\S]*GITHUB_STEP_SUMMARY/);
  expect(deployStack.jobs.apply.if).toBe("needs.plan.outputs.status == '2'");
  expect(applied).toMatch(/gvfx -- deploy "\$STACK" --plan plan\.tfplan "\$\{confirm\[@\]\}"$/m);
  // The other artifacts come from `gvfx diff --json` and `gvfx review diff --json`, which contain no secret values.
  expect(
    uploads()
      .map(({ path }) => path)
      .sort(),
  ).toEqual(["${{ inputs.stack }}.tfplan.gpg", "changes.json", "open.json"]);
});

test("artifacts needed after an approval are kept for 30 days, as long as GitHub waits for a reviewer", () => {
  for (const { name, "retention-days": days } of uploads()) expect([name, Number(days) > 30]).toEqual([name, true]);
});

test("every job has a timeout, and no checkout persists its token", () => {
  for (const { of, job } of jobs)
    if (job.steps) expect([of, (job["timeout-minutes"] ?? Infinity) <= 120]).toEqual([of, true]);
  for (const { of, step } of steps)
    if (step.uses?.startsWith("actions/checkout"))
      expect([of, step.with?.["persist-credentials"]]).toEqual([of, false]);
});

test("each third-party action is pinned to the same commit everywhere, with its version in a comment", () => {
  const used = files.flatMap((file) =>
    [...readFileSync(join(ROOT, file), "utf8").matchAll(/uses: (?!\.\/)(.*)/g)].map(([, uses]) => uses),
  );
  expect(used.filter((uses) => !/^[\w-]+\/[\w-]+@[0-9a-f]{40} # v\d+\.\d+\.\d+$/.test(uses))).toEqual([]);
  expect(new Set(used).size).toBe(new Set(used.map((uses) => uses.split("@")[0])).size);
});

test("no user-controlled value is interpolated into a script, and every script is valid", () => {
  for (const { of, step } of steps) {
    if (step.run === undefined) continue;
    // The shell would evaluate an expression in the script; in a variable it is plain text.
    expect([of, step.run.includes("${{")]).toEqual([of, false]);
    expect([of, spawnSync("bash", ["-n"], { input: step.run, encoding: "utf8" }).stderr]).toEqual([of, ""]);
    // A failed command substitution in an echo would silently yield an empty string.
    expect([of, /(echo|printf)[^\n]*\$\(/.test(step.run)]).toEqual([of, false]);
  }
});

describe("a workflow step that runs gvfx diff", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-workflows-"));
  afterAll(() => rmSync(folder, { recursive: true }));
  const planning = steps.filter(({ step }) => step.run?.includes("gvfx -- diff"));

  // 137: killed by the kernel for lack of memory.
  test.each([
    [0, true],
    [1, false],
    [2, true],
    [137, false],
  ])("when gvfx diff exits with status %i, the step's success is %p", (status, success) => {
    writeFileSync(join(folder, "npm"), `#!/bin/sh\necho "$@" >words.md\nexit ${status}\n`);
    chmodSync(join(folder, "npm"), 0o755);
    const env = {
      PATH: `${folder}:${process.env.PATH}`,
      STACK: "app",
      STACKS: "data-plane app",
      GITHUB_SHA: "0123abc",
      GITHUB_OUTPUT: "output",
      GITHUB_STEP_SUMMARY: "summary",
    };
    expect(planning).toHaveLength(2);
    for (const { of, step } of planning)
      expect([of, spawnSync("bash", ["-e"], { input: step.run, cwd: folder, env }).status === 0]).toEqual([
        of,
        success,
      ]);
    expect(readFileSync(join(folder, "words.md"), "utf8")).toBe("run --silent gvfx -- diff data-plane app --json\n");
  });
});

test("the diff workflow compares a pull request with the current tip of its base branch, not with the commit it branched from", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-base-"));
  try {
    const env = {
      PATH: `${folder}:${process.env.PATH}`,
      HOME: folder,
      GIT_AUTHOR_NAME: "a",
      GIT_AUTHOR_EMAIL: "a",
      GIT_COMMITTER_NAME: "a",
      GIT_COMMITTER_EMAIL: "a",
    };
    const bash = (script: string, cwd = folder) => {
      const { status, stdout, stderr } = spawnSync("bash", ["-e"], { input: script, cwd, env, encoding: "utf8" });
      expect([stderr, status]).toEqual([expect.any(String), 0]);
      return stdout.trim();
    };
    writeFileSync(join(folder, "npm"), "#!/bin/sh\n");
    chmodSync(join(folder, "npm"), 0o755);
    bash(`git init -q -b main origin; cd origin; git commit -q --allow-empty -m began
      git checkout -q -b change; git commit -q --allow-empty -m change
      git checkout -q main; git commit -q --allow-empty -m newer
      git checkout -q -b merged; git merge -q --no-ff -m merge change`);
    // Imitates a pull request's checkout: the merge commit, at the workflow's fetch depth.
    const depth = diff.jobs.touched.steps![0].with!["fetch-depth"] as number;
    bash(`git clone -q --depth ${depth} --branch merged file://${folder}/origin checkout`);
    bash(diff.jobs.touched.steps!.find(({ run }) => run?.includes("git worktree"))!.run!, join(folder, "checkout"));
    expect(bash("git log -1 --format=%s", join(folder, "checkout", "before"))).toBe("newer");
  } finally {
    rmSync(folder, { recursive: true });
  }
});

function uploads(): Readonly<Record<string, unknown>>[] {
  return steps.flatMap(({ step }) => (step.uses?.startsWith("actions/upload-artifact@") ? [step.with!] : []));
}
