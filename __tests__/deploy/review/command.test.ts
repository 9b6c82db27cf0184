/**
 * `gvfx review`: detecting touched stacks from their synthesized text, and the single comment, against a double of
 * GitHub.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { STACK_IDS } from "../../../contracts/stacks";
import type { EnvironmentDiff, StackPlanOutcome } from "../../../scripts/deploy/diff/report";
import { mergeDiffs } from "../../../scripts/deploy/review/merge";
import { reviewCommand } from "../../../scripts/deploy/review/command";
import { parsed } from "../../command/support/parsed";
import { expectTranscript, type Said } from "../../command/support/transcript";
import { environment } from "../../jobs/support/example-environment";
import { ALICE, APP, BOB, FakeGitHub, JOB } from "./support/fake-github";

const folder = mkdtempSync(join(tmpdir(), "review-"));
let github: FakeGitHub;
beforeAll(async () => {
  github = await FakeGitHub.start();
});
afterAll(async () => {
  await github.close();
  rmSync(folder, { recursive: true });
});
beforeEach(() => github.reset());

async function run(args: readonly string[], variables?: Readonly<Record<string, string>>): Promise<Said> {
  const [written, errorOutput]: string[][] = [[], []];
  const command = reviewCommand(() => environment, {
    variables: variables ?? {
      GITHUB_TOKEN: github.token,
      GITHUB_REPOSITORY: "example/platform",
      GITHUB_API_URL: `${github.address}/`,
    },
    write: (text) => written.push(text),
  });
  await parsed(command, args, (text) => void errorOutput.push(text));
  const status = process.exitCode;
  process.exitCode = undefined;
  return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status };
}
const review = async (...args: string[]): Promise<string> => (await run(args)).written;
const reviews = async (
  scene: string,
  [name, ...args]: readonly string[],
  variables?: Readonly<Record<string, string>>,
): Promise<void> =>
  expectTranscript(`review ${name}`, args, await run([name, ...args], variables), [[folder, "‹folder›"]], scene);

const write = (path: string, value: unknown): string => {
  const file = join(folder, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, JSON.stringify(value));
  return file;
};
const synthesized = (name: string, change: Partial<Record<(typeof STACK_IDS)[number], unknown>> = {}): string => {
  for (const stack of STACK_IDS)
    write(
      `${name}/stacks/${stack}/cdk.tf.json`,
      change[stack] ?? {
        "//": { metadata: { version: name } },
        resource: { nomad_job: { [stack]: { "//": { metadata: { path: name } }, jobspec: "{}" } } },
      },
    );
  return join(folder, name);
};

describe("gvfx review touched", () => {
  test("lists the stacks whose synthesized JSON differs between two folders, ignoring cdktf's metadata", async () => {
    const [before, after] = [
      synthesized("a"),
      synthesized("b", { app: { resource: { nomad_job: { app: { jobspec: "{ }" } } } } }),
    ];
    await reviews("", ["touched", before, after]);
    expect(await review("touched", before, before)).toBe("[]");
    expect(await review("touched", before, after, "--of", "foundation,cutover")).toBe("[]");
  });
  test("a folder without synthesized stacks is an error, not a change to every stack; so is an unknown stack name", async () => {
    await reviews("no stacks", ["touched", join(folder, "nothing"), synthesized("a")]);
    await reviews("no such stack", ["touched", synthesized("a"), synthesized("a"), "--of", "apps"]);
  });
  test("refuses a folder with missing stacks, a truncated file, or another environment's stacks", async () => {
    const [whole, part, half] = ["a", "part", "half"].map((name) => synthesized(name));
    rmSync(join(part, "stacks", "app"), { recursive: true });
    await reviews("a part of the stacks", ["touched", part, whole]);
    writeFileSync(join(half, "stacks", "app", "cdk.tf.json"), '{"terraform": {');
    await reviews("a half text", ["touched", whole, half]);
    const other = synthesized(
      "other",
      Object.fromEntries(
        STACK_IDS.map((stack) => [
          stack,
          { terraform: { backend: { local: { path: `../../../.gvfx/state/lab/${stack}.tfstate` } } } },
        ]),
      ),
    );
    await reviews("of another environment", ["touched", other, whole]);
  });
  test("finds stacks through the synth's manifest.json, and lists a stack that only one revision has as changed", async () => {
    const [before, after] = [synthesized("a"), synthesized("beside")];
    const manifest = (stacks: readonly string[]) => ({
      stacks: Object.fromEntries(
        stacks.map((stack) => [stack, { synthesizedStackPath: `../beside/stacks/${stack}/cdk.tf.json` }]),
      ),
    });
    write("pointer/manifest.json", manifest(STACK_IDS));
    expect(await review("touched", before, join(folder, "pointer"))).toBe("[]");
    write("earlier/manifest.json", manifest(STACK_IDS.slice(0, 3)));
    expect(await review("touched", join(folder, "earlier"), after)).toBe('["cutover"]');
  });
});

const MARKER = "<!-- gvfx diff production -->";
const planned = (stack: string, what = `job ${stack}`): StackPlanOutcome => ({
  outcome: "planned",
  stack,
  changes: [
    { address: "nomad_job.x", what, action: "update", danger: undefined, words: ["count 2 to 3"], effect: undefined },
  ],
  outputs: [],
});
const diff = (...stacks: StackPlanOutcome[]): EnvironmentDiff => ({
  environment: environment.name,
  stacks,
  guardrails: { held: 24 },
});

describe("gvfx review comment", () => {
  const WAITS = "waits for approval";
  const args = (stacks: string, ...files: string[]) =>
    ["comment", ...files, "--number", "7", "--revision", "abc123", "--stacks", stacks, "--absent", WAITS] as const;
  const comment = (...of: Parameters<typeof args>) => review(...args(...of));

  test("the pull request's diff comment is updated in place by later runs", async () => {
    const [open, guarded] = [
      write("open.json", diff(planned("app"))),
      write("protected.json", diff(planned("foundation"))),
    ];
    await comment('["foundation","app"]', open, join(folder, "not-there.json"));
    expect(github.comments[0].body).toMatch(
      /^<!-- gvfx diff production -->[^]*\| foundation \| \*\*[^]*\| app \| 1 [^]*waits for approval[^]*count 2 to 3[^]*\n24 .*abc123/,
    );
    await reviews("", ["comment", open, guarded, "--number", "7", "--stacks", "foundation,app"]);
    expect(github.comments).toHaveLength(1);
    expect(github.comments[0].body).toMatch(/\| foundation \| 1 .*\n\| app \| 1 /);
  });

  test("the pull request's diff comment is found behind more than 100 others, and a user's comment that quotes it is left unchanged", async () => {
    github.add("<!-- gvfx diff production -->\nas it said", ALICE);
    for (let n = 0; n < 150; n++) github.add("another", JOB);
    const own = github.add("<!-- gvfx diff production -->\nold", JOB);
    github.add("<!-- gvfx diff staging -->\nof staging", JOB);
    await comment("app", write("one.json", diff(planned("app"))));
    expect([github.comments.length, own.body.includes("count 2 to 3")]).toEqual([153, true]);
    expect(github.comments[0].body).toMatch(/as it said/);
  });

  describe("with the GitHub token of an Actions job, an app or a user", () => {
    const written = () => github.comments.map(({ body, user }) => [user.login, body.includes("count 2 to 3")]);
    const write7 = () => comment("app", write("one.json", diff(planned("app"))));

    test.each([JOB, APP, ALICE])("repeated runs as $login leave one comment", async (user) => {
      github.tokenOf = user;
      for (let n = 0; n < 3; n++) await write7();
      expect(written()).toEqual([[user.login, true]]);
    });

    test("a run with a user's token updates the comment that a GitHub Actions job posted, instead of adding one", async () => {
      github.tokenOf = ALICE;
      github.add(`${MARKER}\nold`, JOB);
      await write7();
      expect(written()).toEqual([[JOB.login, true]]);
    });

    test("another user's comment that quotes the diff comment, or one that the token may not edit, is left unchanged", async () => {
      github.add(`${MARKER}\nas it said`, BOB);
      github.protect(github.add(`${MARKER}\nold`, JOB));
      github.tokenOf = APP;
      await write7();
      await write7();
      expect(written()).toEqual([
        [BOB.login, false],
        [JOB.login, false],
        [APP.login, true],
      ]);
    });

    test("when two CI jobs post at the same time, only the older comment remains, with the latest content", async () => {
      github.meanwhile = () => void github.add(`${MARKER}\nof the other job`, JOB);
      expect(await write7()).toMatch(/issuecomment-1$/);
      expect(written()).toEqual([[JOB.login, true]]);
    });

    test("the diff comment is not posted again when editing it fails temporarily", async () => {
      github.add(`${MARKER}\nold`, JOB);
      github.limited = true;
      await reviews("asked too often", args("app", write("one.json", diff(planned("app")))));
      expect(github.requested.filter((requested) => requested.startsWith("POST"))).toEqual([]);
    });
  });

  test("no pull request comment is created when no stack changes, and an existing one is updated to say so", async () => {
    await reviews("nothing to say", args("[]"));
    expect(github.comments).toEqual([]);
    github.add("<!-- gvfx diff production -->\nold", JOB);
    await comment("[]");
    expect(github.comments[0].body).not.toMatch(/old|\|/);
  });

  test("the pull request comment does not mention the guardrail (policy check) results when no stack was planned", async () => {
    await comment("foundation");
    expect(github.comments[0].body).toContain(WAITS);
    expect(github.comments[0].body).not.toContain("guardrails");
  });

  test("a token without write access is reported, with the fix", async () => {
    github.readOnly = true;
    await reviews("may not write", args("app", write("one.json", diff(planned("app")))));
  });

  test("reports all missing inputs at once, and refuses a file that is not a diff", async () => {
    await reviews("all is missing", ["comment", "--number", "x"], {});
    await reviews("no diff", args("app", write("bad.json", { stacks: [] })));
    const other = write("other.json", { ...diff(planned("app")), environment: "staging" });
    await reviews("a diff of another environment", args("app", other));
    expect(github.comments).toEqual([]);
  });
});

test("when the diffs of several CI jobs are merged, a guardrail violation in any one overrides the others' passing result", () => {
  const merged = mergeDiffs(
    [diff(planned("app")), { environment: environment.name, stacks: [], guardrails: { broken: "rule 1" } }],
    { environment: environment.name, expected: [], absent: "" },
  );
  expect(merged.guardrails).toEqual({ broken: "rule 1" });
});
