/**
 * Reads commits from the operator's checkout of the app, which is never changed. Keeps a copy of each release's Convex
 * functions, so that a rollback needs no checkout.
 */
import { existsSync, readFileSync } from "node:fs";
import { mkdtemp, rename, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { EnvDeclarations } from "../../contracts/env";
import { ProblemError } from "../../contracts/problem";
import { pluralize } from "../command/format";
import { abbreviateCommit, DEPLOYED_BY_DATA_MOVE_MARKER } from "../systems/app/release-history";
import { extractConvexFunctions, type GitRunner } from "../systems/app/repository";
import { readFunctionsFolderName } from "../systems/convex/cli";
import { replaceFile } from "../systems/replace-file";
import { listCommitWarnings } from "./commit-review";
import { findUndeclaredVariablesAndRoutes, APP_SOURCE_FOLDERS_TO_SCAN, type SourceFiles } from "./contract-review";
import { copyConvexFunctionPackages } from "./function-packages";
import type { AppCommit } from "./operations";

/** Name of the file, cached beside a commit's Convex functions, that holds the backend's Postgres DDL statements. */
const SQL_SCHEMA_FILE = "postgres-schema.sql";
/** Matches a SQL DDL statement in source code, up to a semicolon or the end of the enclosing template literal. */
const DDL_PATTERN = /(create|alter|drop) (unique |materialized )?(table|index|view|type)[^;`]*/gi;

interface AppSourceOptions {
  /** Path of the app's git checkout. Needed only for Convex functions that are not in `store` yet. */
  readonly checkout: string | undefined;
  /** Folder that caches the Convex functions, by commit. */
  readonly store: string;
  /**
   * Folder with the Convex functions that the data migration deploys (`dataMove.app` in the environment file), if set.
   */
  readonly dataMoveFolder: string | undefined;
  readonly git: GitRunner;
  /** The settings and secrets that the environment declares. @default none */
  readonly declared?: EnvDeclarations;
}

export class AppSourceCodeReader {
  constructor(private readonly options: AppSourceOptions) {}

  /**
   * Resolves a commit, branch or tag.
   * @param revision by default HEAD, which is refused if tracked files have uncommitted changes
   */
  async resolveCommit(revision: string | undefined): Promise<AppCommit> {
    const { checkout } = this.options;
    if (checkout === undefined)
      throw new ProblemError(
        "no-checkout",
        {},
        "no checkout of the app is given, so there is nothing to build\nFix: add --source CHECKOUT, or export GVFX_APP_SOURCE",
      );
    const parse = (text: string): Promise<string> =>
      this.git("rev-parse", "--verify", "--end-of-options", `${text}^{commit}`);
    const exists = (text: string): Promise<boolean> => parse(text).then(Boolean, () => false);
    const isOnlyRemote = revision !== undefined && !(await exists(revision)) && (await exists(`origin/${revision}`));
    const name = isOnlyRemote ? `origin/${revision}` : (revision ?? "HEAD");
    const commit = await parse(name).catch((error: Error) => {
      throw new ProblemError(
        "unknown-commit",
        { checkout, revision: name },
        `${checkout} has no commit ${name} (${error.message})\nNothing was changed.\nFix: name a checkout of the app with --source, and run git fetch there`,
      );
    });
    const status = revision === undefined ? await this.git("status", "--porcelain", "--untracked-files=no") : "";
    const changes = status.split("\n").filter(Boolean);
    if (changes.length > 0)
      throw new ProblemError(
        "uncommitted",
        { folder: checkout, changes },
        `${checkout} has ${pluralize(changes.length, "uncommitted change")}, starting with ${changes[0].trim()}\n` +
          `A release contains only committed files. Nothing was changed.\nFix: commit them; or name the commit, to release it without them: release ${abbreviateCommit(commit)}`,
      );
    const subject = await this.git("log", "-1", "--no-show-signature", "--format=%s", commit);
    return { commit, name, subject: subject.replace(/\p{Cc}/gu, " ").slice(0, 72) };
  }

  /** Returns warnings about a commit. @param running the commit of the serving release, if it is known */
  async review(wanted: AppCommit, running: string | null): Promise<string[]> {
    const none: SourceFiles = new Map();
    // Ignore a failure to read the deployed commit: `listCommitWarnings` already warns if the checkout lacks it.
    const before = running ? await this.readSource(running).catch(() => none) : none;
    return [
      ...(await listCommitWarnings((...args) => this.git(...args), wanted, running)),
      ...findUndeclaredVariablesAndRoutes(await this.readSource(wanted.commit), before, this.options.declared),
    ];
  }

  /** Runs `work` on a temporary checkout of the commit, which has none of the operator's untracked files. */
  async withCheckout<T>(commit: string, work: (folder: string) => Promise<T>): Promise<T> {
    const { git } = this.options;
    const folder = await mkdtemp(join(tmpdir(), "gvfx-release-"));
    try {
      await git(["init", "--quiet", folder]);
      await git([
        "-C",
        folder,
        "fetch",
        "--quiet",
        "--depth",
        "1",
        await this.git("rev-parse", "--absolute-git-dir"),
        commit,
      ]);
      // The operator's global hooks and line endings must not change what is built.
      for (const setting of [
        ["core.hooksPath", "/dev/null"],
        ["core.autocrlf", "false"],
        // Disable Git LFS: this checkout has no LFS objects. The build fails only if an image needs one.
        ...["process", "smudge", "clean", "required"].map((key) => [`filter.lfs.${key}`, ""]),
      ])
        await git(["-C", folder, "config", ...setting]);
      await git(["-C", folder, "checkout", "--quiet", "--detach", commit]);
      return await work(folder);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }

  /** Returns the folder from which a release's Convex functions are deployed. */
  functionsFolder(functions: string): string {
    const { store, dataMoveFolder } = this.options;
    return (functions === DEPLOYED_BY_DATA_MOVE_MARKER ? dataMoveFolder : undefined) ?? join(store, functions);
  }

  /** Copies a commit's Convex functions from the checkout, unless they are cached already. */
  async fetchFunctions(functions: string): Promise<void> {
    const { git, checkout } = this.options;
    const folder = this.functionsFolder(functions);
    if (existsSync(folder)) return;
    const hasCommit = (): Promise<boolean> =>
      this.git("cat-file", "-e", `${functions}^{commit}`).then(
        () => true,
        () => false,
      );
    if (checkout === undefined || !(await hasCommit()))
      throw new ProblemError(
        "functions-missing",
        { functions },
        `this machine does not have the Convex functions of commit ${functions}\nThe release needs them to deploy or roll back.\n` +
          `Fix: add --source with a checkout that has the commit (git fetch origin ${functions}). If the commit is lost, put a copy of its convex folder in ${folder}`,
      );
    // Rename a complete copy into place, so that an interrupted one is never deployed.
    const partial = `${folder}.partial`;
    await extractConvexFunctions(git, checkout, functions, partial);
    replaceFile(join(partial, SQL_SCHEMA_FILE), await this.readSqlSchema(functions));
    const lock = await this.git("show", `${functions}:bun.lock`).catch(() => undefined);
    copyConvexFunctionPackages(partial, { checkout: resolve(checkout), commit: functions, lock });
    await rename(partial, folder);
  }

  /** Describes how two cached releases' Convex and Postgres schemas differ, and the effect on stored data. */
  listSchemaChanges(from: string, to: string): string[] {
    const folders = [from, to].map((functions) => this.functionsFolder(functions));
    const read = (file: string): string | undefined => (existsSync(file) ? readFileSync(file, "utf8") : undefined);
    const convex = folders.map((folder) => read(join(folder, readFunctionsFolderName(folder), "schema.ts")));
    const sql = folders.map((folder) => read(join(folder, SQL_SCHEMA_FILE)));
    return [
      convex[0] !== convex[1] &&
        "the Convex schema differs. A rollback converts no documents, and Convex refuses a schema that they do not match. " +
          "Changed indexes are rebuilt, which takes long for a large table",
      !sql.includes(undefined) &&
        sql[0] !== sql[1] &&
        "the backend's SQL for the Postgres schema differs. A rollback leaves tables and columns as the newer release made them",
    ].filter((change) => change !== false);
  }

  /** Reads the text files in `APP_SOURCE_FOLDERS_TO_SCAN` at a commit, with a single `git grep`. */
  private async readSource(commit: string): Promise<SourceFiles> {
    const files = new Map<string, string>();
    // git grep fails if nothing matches.
    if ((await this.git("ls-tree", commit, "--", ...APP_SOURCE_FOLDERS_TO_SCAN)) === "") return files;
    const format = ["-z", "-I", "--no-color", "--no-line-number", "--no-column", "--no-recurse-submodules"];
    for (const line of (await this.git("grep", ...format, "-e", "", commit, "--", ...APP_SOURCE_FOLDERS_TO_SCAN)).split(
      "\n",
    )) {
      const [path, text] = line.slice(commit.length + 1).split("\0");
      files.set(path, `${files.get(path) ?? ""}${text}\n`);
    }
    return files;
  }

  private async readSqlSchema(commit: string): Promise<string> {
    const files = [...(await this.readSource(commit))].filter(([path]) => path.startsWith("backend/src/"));
    const statements = files.flatMap(([, text]) => text.match(DDL_PATTERN) ?? []);
    return statements
      .map((statement) => `${statement.replace(/\s+/g, " ").trim()};\n`)
      .sort()
      .join("");
  }

  private git(...args: string[]): Promise<string> {
    return this.options.git(["-C", this.options.checkout!, ...args]);
  }
}
