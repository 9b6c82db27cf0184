/** Warns if the commit to release may be the wrong one, or lacks source files that the operator may expect in it. */
import { pluralize } from "../command/format";
import { formatTruncatedList } from "../health/acceptance/result";
import { abbreviateCommit } from "../systems/app/release-history";
import type { AppCommit } from "./operations";

/** Runs git in the app's checkout. */
type CheckoutGit = (...args: string[]) => Promise<string>;

const RELEASED_FOLDERS = ["backend", "frontend", "convex", "packages"];
/** Patterns of source files that belong in a release even if a broad .gitignore rule, such as `data/`, hides them. */
const SOURCE_PATTERNS = ["backend/src/*.ts", "frontend/src/*.ts", "frontend/src/*.tsx", "backend/rl-service/src/*.py"];

/**
 * Returns warnings about a commit's git history, and about source files that it omits.
 * @param running the commit of the deployed release, if it is known
 * @returns warnings
 */
export async function listCommitWarnings(
  git: CheckoutGit,
  wanted: AppCommit,
  running: string | null,
): Promise<string[]> {
  return [...(await reviewHistory(git, wanted, running)), ...(await findOmittedFiles(git, wanted.commit))];
}

async function reviewHistory(git: CheckoutGit, { commit, name }: AppCommit, running: string | null): Promise<string[]> {
  const resolve = (revision: string, ...flags: string[]): Promise<string | undefined> =>
    git("rev-parse", "--verify", ...flags, "--end-of-options", revision).catch(() => undefined);
  const warnings: string[] = [];
  const compare = async (other: string, what: string): Promise<void> => {
    const count = Number(await git("rev-list", "--count", `${commit}..${other}`, "--"));
    if (count > 0) warnings.push(`${abbreviateCommit(commit)} lacks ${pluralize(count, "commit")} of ${what}`);
  };
  const branch = await resolve(`refs/heads/${name}`);
  if (branch && branch !== commit)
    warnings.push(`${name} is both a tag and a branch, and this is the tag. For the branch, name heads/${name}`);
  if (running && (await resolve(`${running}^{commit}`)))
    await compare(running, `the running release (${abbreviateCommit(running)})`);
  else if (running)
    warnings.push(
      `the checkout lacks the running commit ${abbreviateCommit(running)}, which may be newer than this one`,
    );
  const upstream = await resolve(`${name.replace(/^(refs\/)?heads\//, "")}@{upstream}`, "--abbrev-ref");
  if (upstream) await compare(upstream, `${upstream}, as of the last fetch`);
  return warnings;
}

async function findOmittedFiles(git: CheckoutGit, commit: string): Promise<string[]> {
  const list = async (command: string, ...args: string[]): Promise<string[]> =>
    (await git(command, "-z", ...args)).split("\0").filter(Boolean);
  const describe = (what: string, paths: readonly string[]): string[] =>
    paths.length === 0 ? [] : [`the release leaves out ${what}: ${formatTruncatedList([...new Set(paths)])}`];
  const submodules = (await list("ls-tree", "-r", commit)).flatMap(
    (entry) => /^160000 .*?\t(.*)/s.exec(entry)?.[1] ?? [],
  );
  const warnings = describe("submodules", submodules);
  // Inspect the working tree only if the released commit is checked out.
  if ((await git("rev-parse", "--is-inside-work-tree", "HEAD")) !== `true\n${commit}`) return warnings;
  const changed = await list(
    "status",
    "--porcelain",
    "--no-renames",
    "--untracked-files=all",
    "--",
    ...RELEASED_FOLDERS,
  );
  const ignored = await list("ls-files", "--others", "--", ...SOURCE_PATTERNS);
  const paths = [...changed.map((entry) => entry.replace(/^ ?\S+ +/, "")), ...ignored];
  return [...warnings, ...describe("untracked files and uncommitted changes", paths)];
}
