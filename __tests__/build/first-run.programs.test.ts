/**
 * Follows the README in a fresh clone, commits, and runs the steps of the workflows that GitHub starts by default.
 * The machines, Docker, the registry and Terraform are doubles; `test:existing` runs the same commands on real ones.
 */
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "yaml";
import { run } from "../../scripts/systems/run";
import { check, step } from "../e2e/support/sequence";
import { DECLARATIONS } from "../jobs/support/guide-example";
import { FIRST_DEPLOY_FILES } from "./docs/support/checklist-page";
import { readReadmeCommands } from "./docs/support/readme-commands";

const folder = realpathSync(mkdtempSync(join(tmpdir(), "gvfx-first-run-")));
const [laptop, summary] = ["laptop", "summary"].map((name) => join(folder, name));
afterAll(() => rmSync(folder, { recursive: true }));

const SNAPSHOT = "__tests__/__snapshots__/gvfx.production.test.ts.snap";
/** The command that init prints. */
const updateSnapshots = () => shell(laptop, "npx jest __tests__/gvfx.production.test.ts -u");

const env = {
  ...Object.fromEntries(
    Object.keys(process.env).flatMap((name) => (/^(GVFX|JEST)_/.test(name) ? [[name, undefined]] : [])),
  ),
  CI: "true",
  GITHUB_STEP_SUMMARY: summary,
  GITHUB_OUTPUT: join(folder, "output"),
  REVISION: "0".repeat(40),
};
const shell = async (cwd: string, script: string) => (await run("bash", ["-ec", script], { cwd, env })).output.trim();
const commit = () =>
  shell(laptop, "git add . && git -c user.name=test -c user.email=test@gold.test commit -q -m change");

/** Runs a job's steps in a new shallow clone, with the packages that its set-up action installs. @returns the clone */
async function runJob(workflow: string, job: string): Promise<string> {
  const runner = join(folder, job);
  await shell(folder, `git clone -q --depth 2 file://${laptop} ${runner}`);
  const { steps } = parse(readFileSync(join(runner, `.github/workflows/${workflow}.yml`), "utf8")).jobs[job];
  for (const { run: script, uses, with: inputs } of steps) {
    if (uses === "./.github/actions/set-up")
      await shell(runner, `npm ci --no-audit --no-fund --${inputs.dev === "false" ? "omit" : "include"}=dev`);
    if (script) await shell(runner, script);
  }
  return runner;
}

check("the README's first commands can be pasted into an interactive zsh", 20, async () => {
  await shell(".", `git clone -q . ${folder}/pasted`);
  const input = `${readReadmeCommands("With Node").join(" &&\n")}; exit $?\n`;
  const terminal = ["-qec", "zsh -f -i", "/dev/null"];
  const { output } = await run("script", terminal, { cwd: `${folder}/pasted`, env: { ...env, CI: undefined }, input });
  expect(output).toContain("Ran all test suites");
});

step("the README's commands write the files to commit", 10, async () => {
  await shell(".", `git clone -q . ${laptop}`);
  // In an operator's repository, start again from before their own first run.
  await shell(
    laptop,
    `git rm -q --ignore-unmatch ${FIRST_DEPLOY_FILES.slice(0, 3).join(" ")} ${SNAPSHOT} && npm ci --no-audit --no-fund`,
  );
  await shell(laptop, "npx tsx __tests__/build/support/first-run-commands.ts");
  const written = await shell(laptop, "git ls-files --modified --others --exclude-standard | LC_ALL=C sort");
  expect(written.split("\n")).toEqual(FIRST_DEPLOY_FILES);
  await updateSnapshots();
  await commit();
});

step("a release, a hand-edited setting and a declared job are committed", 3, async () => {
  const edit = (file: string, from: RegExp, to: string) =>
    writeFileSync(join(laptop, file), readFileSync(join(laptop, file), "utf8").replace(from, to));
  edit("gvfx.production.ts", /^\} satisfies/m, `${DECLARATIONS}$&`);
  edit("gvfx.production.ts", /^\} satisfies/m, "resources: {api:{memory:'1536MiB'}},  replicas: {frontend:1}\n$&");
  await updateSnapshots();
  // A release changes no snapshot.
  edit("images.lock.json", /sha256:\w{8}/, "sha256:12345678");
  await commit();
});

check("the default CI job passes, and changes no file", 30, async () => {
  const runner = await runJob("ci", "ci");
  expect(await shell(runner, "git status --porcelain")).toBe("");
});

check(
  "the CI job for the offline diff passes, and shows a committed image digest change and memory change",
  10,
  async () => {
    await runJob("diff", "touched");
    expect(readFileSync(summary, "utf8")).toContain("sha256:12345678");
    expect(readFileSync(summary, "utf8")).toContain("1536");
  },
);
