/**
 * Runs the `convex` CLI as a child process and relays its output line by line. Secrets are passed through the
 * environment and standard input.
 */
import { spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { chmod, cp, mkdir, mkdtemp, readdir, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { readText } from "../../../contracts/text-file";
import type { ProcessEnvVariables } from "../../command/io";
import { CONVEX_CONFIG_AND_PACKAGE_PATHS } from "../app/repository";
import type { ConvexAdminAccess } from "./access";
import { refuseInDryRun, currentWriteGuard, combineWithClaimRevokedSignal } from "../../command/write-guard";
import { quoteServerText } from "../../command/plain-text";
import { isPrivateUrl } from "../proxy";

/** The Convex CLI version, pinned in package.json, that this code was written for and tested with. */
const CLI_VERSION = "1.48.0";
const CONVEX_PACKAGE_FOLDER = "node_modules/convex";
/**
 * Marker file in a node_modules folder that was saved for a release. Such a folder contains only the dependencies of
 * that release's Convex functions.
 */
export const RELEASE_NODE_MODULES_MARKER_FILE = ".gvfx-kept";
/**
 * The only environment variables that the Convex CLI inherits. Excludes credentials, CONVEX_DEPLOYMENT (which crashes
 * the CLI), and variables from which the CLI would detect that it runs under automation.
 */
const INHERITED_VARIABLES = [
  "PATH",
  "TMPDIR",
  "LANG",
  "LC_ALL",
  "NODE_EXTRA_CA_CERTS",
  "HTTP_PROXY",
  "HTTPS_PROXY",
  "NO_PROXY",
  "http_proxy",
  "https_proxy",
  "no_proxy",
] as const;
/** Number of recent output lines kept to explain a failure. */
const MAX_RECENT_LINES = 20;
/** Delay between SIGTERM and SIGKILL. Short, because the CLI has nothing to clean up. */
const KILL_TIMEOUT_MS = 5_000;

interface CliDependencies {
  readonly variables: ProcessEnvVariables;
  readonly signal?: AbortSignal;
  /** Receives each line that the CLI prints, with the admin key redacted. */
  readonly onLine?: (line: string) => void;
  /** Folder of the installed package. @default node_modules/convex */
  readonly packageFolder?: string;
}

/** The Convex CLI ran and failed, or could not be run. */
export class CliFailure extends Error {
  override readonly name = "CliFailure";
  constructor(
    message: string,
    readonly lines: readonly string[] = [],
  ) {
    super(message);
  }
}

export interface CliExportOptions {
  readonly includeFiles: boolean;
  /** Aborting it terminates the Convex CLI. The export keeps running on the Convex backend. */
  readonly signal?: AbortSignal;
  /** Called when the CLI is about to request the export. */
  readonly onRequest?: () => void;
  /** Called when the backend has completed the export, before its download. */
  readonly onCreated?: () => void;
}

export interface ConvexCli {
  /** Runs `convex export`. @param path a zip file that does not exist yet */
  exportSnapshot(path: string, options: CliExportOptions): Promise<void>;
  /** Runs `convex import --replace-all -y`, which deletes tables that are not in the snapshot. */
  importSnapshot(path: string): Promise<void>;
  /**
   * Deploys functions and schema with `convex deploy`.
   * @param folder the app's checkout, which is not modified
   * @param options.changeLargeIndexes permits adding or dropping an index of a large table, which the CLI otherwise
   * refuses without a terminal
   */
  deploy(folder: string, options?: { readonly changeLargeIndexes: boolean }): Promise<void>;
  /** Bundles the Convex functions, and returns the unsent deploy request, which contains the admin key. */
  bundle(folder: string): Promise<Record<string, unknown>>;
  /** Sets the given variables with `convex env set --force`, leaving all others unchanged. */
  setEnvironment(values: Readonly<Record<string, string>>): Promise<void>;
  /** Runs `convex env remove`. A missing variable is not an error. */
  removeEnvironment(name: string): Promise<void>;
}

export function createConvexCli(access: ConvexAdminAccess, io: CliDependencies): ConvexCli {
  const run = (args: readonly string[], project: TemporaryProject, input?: string) =>
    runCli(access, args, project, io, input);
  return {
    exportSnapshot: async (path, { includeFiles, signal, onRequest, onCreated }) => {
      const args = ["export", "--path", resolve(path), ...(includeFiles ? ["--include-file-storage"] : [])];
      const onLine = (line: string): void => {
        if (line.includes("Creating snapshot export")) onRequest?.();
        if (line.includes("Created snapshot export")) onCreated?.();
        io.onLine?.(line);
      };
      const stop = AbortSignal.any([io.signal, signal].filter((each) => each !== undefined));
      await withTemporaryProject(io, (project) => runCli(access, args, project, { ...io, onLine, signal: stop }));
      await chmod(path, 0o600);
    },
    importSnapshot: (path) =>
      withTemporaryProject(io, (project) => run(["import", "--replace-all", "-y", resolve(path)], project)),
    deploy: (folder, options) =>
      withTemporaryProject(io, async (project) => {
        await copyFunctions(folder, project);
        const indexes = options?.changeLargeIndexes ? ["--skip-large-indexes-check"] : [];
        await run(["deploy", "--typecheck", "disable", "-y", ...indexes], project);
      }),
    bundle: (folder) =>
      withTemporaryProject(io, async (project) => {
        await copyFunctions(folder, project);
        await run(["deploy", "--typecheck", "disable", "-y", "--write-push-request", "push"], project);
        return JSON.parse(readText(join(project.folder, "push.json"))) as Record<string, unknown>;
      }),
    setEnvironment: (values) =>
      withTemporaryProject(io, async (project) => {
        // Pass the value on standard input, since an argument would show in the process list. Append a newline, because
        // the CLI strips one.
        for (const [name, value] of Object.entries(values))
          await run(["env", "set", "--force", name], project, `${value}\n`);
      }),
    removeEnvironment: (name) =>
      withTemporaryProject(io, async (project) => void (await run(["env", "remove", name], project))),
  };
}

interface TemporaryProject {
  readonly folder: string;
}

/**
 * Runs `work` in a temporary project folder. The CLI requires a package.json that lists convex, and must not load the
 * operator's .env files.
 */
async function withTemporaryProject<T>(
  { packageFolder = CONVEX_PACKAGE_FOLDER }: CliDependencies,
  work: (project: TemporaryProject) => Promise<T>,
): Promise<T> {
  const installed = resolve(packageFolder);
  const { version } = existsSync(join(installed, "package.json"))
    ? (JSON.parse(readFileSync(join(installed, "package.json"), "utf8")) as { version: string })
    : { version: undefined };
  if (version !== CLI_VERSION)
    throw new CliFailure(
      `the convex CLI ${CLI_VERSION} is not installed in ${installed} (${version ?? "nothing"} is), so no data can be moved; run: npm ci`,
    );
  const folder = await mkdtemp(join(tmpdir(), "gvfx-convex-"));
  try {
    await writeFile(
      join(folder, "package.json"),
      JSON.stringify({ name: "gvfx-convex-cli", private: true, dependencies: { convex: CLI_VERSION } }),
    );
    await mkdir(join(folder, "node_modules"));
    await symlink(installed, join(folder, "node_modules", "convex"));
    return await work({ folder });
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Returns the folder of the Convex functions, relative to a checkout of the app. */
export function readFunctionsFolderName(checkout: string): string {
  const settings = join(checkout, "convex.json");
  if (!existsSync(settings)) return "convex/";
  return (JSON.parse(readText(settings)) as { functions?: string }).functions ?? "convex/";
}

/**
 * Copies the app's Convex functions into the temporary project. A deploy writes generated code next to them, and the
 * pinned checkout must stay clean.
 */
async function copyFunctions(source: string, { folder }: TemporaryProject): Promise<void> {
  const settings = join(source, "convex.json");
  const functions = readFunctionsFolderName(source);
  if (functions.startsWith("/") || functions.split("/").includes(".."))
    throw new CliFailure(
      `${settings} keeps the functions in ${functions}, outside of the checkout; they cannot be deployed from there`,
    );
  if (!existsSync(join(source, functions)))
    throw new CliFailure(`${source} has no folder ${functions} with Convex functions; name the app's checkout`);
  await cp(join(source, functions), join(folder, functions), { recursive: true });
  for (const path of CONVEX_CONFIG_AND_PACKAGE_PATHS.filter((name) => existsSync(join(source, name))))
    await cp(join(source, path), join(folder, path), { recursive: true });
  const modules = join(source, "node_modules");
  if (!existsSync(modules)) return;
  // Copy a node_modules folder that was saved for a release. If symlinked, its packages could not import `convex` from
  // the temporary project.
  if (existsSync(join(modules, RELEASE_NODE_MODULES_MARKER_FILE)))
    return cp(modules, join(folder, "node_modules"), { recursive: true, verbatimSymlinks: true });
  // Resolve the functions' other imports from the app's node_modules.
  for (const name of await readdir(modules))
    if (name !== "convex" && !name.startsWith("."))
      await symlink(resolve(modules, name), join(folder, "node_modules", name));
}

/** Runs the Convex CLI, and relays its standard error. Standard output may contain a secret, and is discarded. */
async function runCli(
  access: ConvexAdminAccess,
  args: readonly string[],
  { folder }: TemporaryProject,
  { variables, signal: interrupt, onLine = () => undefined, packageFolder = CONVEX_PACKAGE_FOLDER }: CliDependencies,
  input = "",
): Promise<void> {
  refuseInDryRun(`run convex ${args[0]}`);
  const key = await access.adminKey();
  await currentWriteGuard()?.check();
  const signal = combineWithClaimRevokedSignal(interrupt);
  const isDirect = isPrivateUrl(new URL(access.address));
  const kept = Object.fromEntries(
    INHERITED_VARIABLES.filter((name) => !(isDirect && /_proxy$/i.test(name))).flatMap((name) =>
      variables[name] === undefined ? [] : [[name, variables[name]]],
    ),
  );
  const command = `convex ${args[0]}${args[0] === "env" ? ` ${args[1]}` : ""}`;
  return new Promise((done, fail) => {
    if (signal?.aborted) return fail(new CliFailure(`${command} was not started: interrupted`));
    const child = spawn(process.execPath, [join(resolve(packageFolder), "bin", "main.js"), ...args], {
      cwd: folder,
      env: {
        ...kept,
        HOME: folder,
        CI: "1",
        NO_COLOR: "1",
        CONVEX_SELF_HOSTED_URL: access.address,
        CONVEX_SELF_HOSTED_ADMIN_KEY: key,
      },
      stdio: ["pipe", "ignore", "pipe"],
    });
    let interrupted = false;
    let forced: NodeJS.Timeout | undefined;
    const stop = (): void => {
      interrupted = true;
      child.kill("SIGTERM");
      forced = setTimeout(() => child.kill("SIGKILL"), KILL_TIMEOUT_MS);
    };
    signal?.addEventListener("abort", stop, { once: true });
    const recentLines: string[] = [];
    const relay = (line: string): void => {
      const redacted = line
        .replaceAll(key, "<admin key>")
        .replace(/, see progress here: \S+/, "")
        .trim();
      if (redacted === "" || redacted === recentLines.at(-1) || SUPPRESSED_LINE_PATTERN.test(redacted)) return;
      recentLines.push(redacted);
      if (recentLines.length > MAX_RECENT_LINES) recentLines.shift();
      onLine(redacted);
    };
    eachLine(child.stderr, relay);
    child.stdin.on("error", () => undefined);
    child.stdin.end(input);
    const settle = (): void => {
      clearTimeout(forced);
      signal?.removeEventListener("abort", stop);
    };
    child.once("error", (error) => {
      settle();
      fail(new CliFailure(`${command} could not be run: ${error.message}`));
    });
    child.once("close", (status, killedBy) => {
      settle();
      if (interrupted) return fail(new CliFailure(`${command} was interrupted`, recentLines));
      if (status === 0) return done();
      fail(
        new CliFailure(
          `${command} at ${access.side} (${access.address}) ` +
            `${killedBy ? `was killed by ${killedBy}` : `exited with status ${status}`}: ` +
            describeFailure(recentLines),
          recentLines,
        ),
      );
    });
  });
}

/**
 * Returns the Convex CLI's last five lines. For a schema validation error, starts at that error's first line instead,
 * because the release history truncates long messages.
 */
function describeFailure(lines: readonly string[]): string {
  const marked = lines.findIndex((line) => line.includes("Schema validation failed"));
  return quoteServerText(lines.slice(marked < 0 ? -5 : marked).join(" | ")) || "no output";
}

/**
 * Output lines to suppress: stack frames, and links to the cloud dashboard, which shows nothing for a self-hosted
 * backend.
 */
const SUPPRESSED_LINE_PATTERN =
  /^at \S|^throw err|^[{}^]+$|^\[Symbol|^Node\.js v|dashboard\.convex\.dev|cli\.bundle\.cjs:\d+$/;
const ANSI_ESCAPE_PATTERN = /\u001b\[[0-9;?]*[A-Za-z]/g;

/** Calls `onLine` for each line of a stream, without ANSI escapes. A spinner's carriage return also ends a line. */
function eachLine(stream: NodeJS.ReadableStream, onLine: (line: string) => void): void {
  let rest = "";
  stream.setEncoding("utf8");
  stream.on("data", (text: string) => {
    const lines = (rest + text).split(/\r?\n|\r/);
    rest = lines.pop()!;
    for (const line of lines) onLine(line.replace(ANSI_ESCAPE_PATTERN, ""));
  });
  stream.on("end", () => {
    if (rest !== "") onLine(rest.replace(ANSI_ESCAPE_PATTERN, ""));
  });
}
