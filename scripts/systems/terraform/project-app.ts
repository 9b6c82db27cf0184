/**
 * Finds the app that the project's cdktf.json names, and says how to run it as cdktf's CLI would.
 *
 * gvfx does not run `cdktf synth`, because the package does not install cdktf's CLI, which also starts slowly. The
 * environment file has no hook for stacks, because it is data that a halt must be able to load.
 */
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { z } from "zod";
import { ProblemError } from "../../../contracts/problem";
import { readText } from "../../../contracts/text-file";
import { SOURCE_ROOT } from "../../../environments/source-root";
import { SYNTH_REQUEST_VARIABLE, type SynthRequest } from "../../../environments/synth-request";
import { parseJson } from "../../command/json";
import { findProjectMain } from "./project-main.cjs";

const configSchema = z.object({
  app: z.string().trim().min(1),
  context: z.record(z.string(), z.unknown()).default({}),
  terraformModules: z.array(z.union([z.string(), z.object({ source: z.string() })])).default([]),
});

/** The code of the platform's main.ts, after its opening comment. */
const STOCK_MAIN = `import { declareStacks, runApp } from "./index";

runApp((app, environment) => {
  declareStacks(app, environment);
});`;

const SYNTH_SCRIPT = join(SOURCE_ROOT, "scripts", "synth.cjs");

export interface ProjectApp {
  /** Names the app in messages. */
  readonly label: string;
  readonly program: string;
  readonly args: readonly string[];
  /** The cdktf context. */
  readonly context: Readonly<Record<string, unknown>>;
  /** Whether the app is the platform's unmodified main.ts, whose inputs are all known. */
  readonly isStock: boolean;
}

/**
 * Returns the app of the working directory. Without a cdktf.json, that is scripts/synth.cjs.
 * @throws ProblemError if cdktf.json is invalid
 */
export function findProjectApp(): ProjectApp {
  const config = existsSync("cdktf.json") ? readConfig() : undefined;
  const context = config ? buildContext(config) : {};
  if (config && !isSynthScript(config.app))
    return {
      label: `cdktf.json's app (${config.app})`,
      program: "/bin/sh",
      args: ["-c", config.app],
      context,
      isStock: false,
    };
  const main = findProjectMain(SOURCE_ROOT);
  const isStock =
    main === join(SOURCE_ROOT, "main.ts") && isStockMain(main) && !Object.keys(config?.context ?? {}).length;
  return { label: "main.ts", program: process.execPath, args: [SYNTH_SCRIPT], context, isStock };
}

/**
 * Returns the variables to add to an app's inherited ones. An undefined value unsets a variable.
 * @param selector the value of GVFX_ENV
 */
export function buildAppVariables(
  context: ProjectApp["context"],
  selector: string,
  request: SynthRequest,
): Record<string, string | undefined> {
  return {
    GVFX_ENV: selector,
    [SYNTH_REQUEST_VARIABLE]: JSON.stringify(request),
    CDKTF_OUTDIR: request.outdir,
    CDKTF_CONTEXT_JSON: JSON.stringify(context),
    CDKTF_CONTINUE_SYNTH_ON_ERROR_ANNOTATIONS: undefined,
    // As under `npx cdktf`, the app may be a program that the project has installed.
    PATH: [resolve("node_modules", ".bin"), process.env.PATH].join(delimiter),
  };
}

function readConfig(): z.output<typeof configSchema> {
  const { data } = configSchema.safeParse(parseJson(readText("cdktf.json")));
  if (data) return data;
  throw new ProblemError(
    "cdktf-json",
    {},
    'cdktf.json is not valid JSON, or has no "app", or an invalid "context" or "terraformModules", so the stacks are unknown.\n' +
      'Fix: correct it. "app" is the command that runs main.ts',
  );
}

function buildContext({ context, terraformModules }: z.output<typeof configSchema>): ProjectApp["context"] {
  const modules = terraformModules.filter((it) => /^\.\.?\//.test(typeof it === "string" ? it : it.source));
  return { ...context, cdktfRelativeModules: modules, cdktfJsonPath: resolve("cdktf.json") };
}

function isSynthScript(command: string): boolean {
  const script = /^node ([\w./@-]+)$/.exec(command)?.[1];
  return script !== undefined && existsSync(script) && realpathSync(script) === realpathSync(SYNTH_SCRIPT);
}

function isStockMain(file: string): boolean {
  return (
    existsSync(file) &&
    readFileSync(file, "utf8")
      .replace(/^\/\*[^]*?\*\//, "")
      .trim() === STOCK_MAIN
  );
}
