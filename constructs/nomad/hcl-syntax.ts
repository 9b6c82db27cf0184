/** Parses the text of a Nomad job file, and evaluates the parts of HCL that need no Nomad. */
import { spawnSync } from "node:child_process";
import { resolve } from "node:path";
import { readText } from "../../contracts/text-file";
import { isNonArrayObject } from "../../environments/schema/paths";

/** The body of an HCL block. A nested block is a list of bodies, below one object for each of its labels. */
export type HclBody = Readonly<Record<string, unknown>>;
/** Records a mistake in the file. */
export type Report = (message: string) => void;

/** The parser is asynchronous WebAssembly and constructs are synchronous, so it runs in a process of its own. */
const PARSER = `require(process.argv[1]).parse(process.argv[2], require("node:fs").readFileSync(0, "utf8")).then(
  (tree) => process.stdout.write(JSON.stringify(tree)),
  (error) => { console.error(error.message); process.exitCode = 1; });`;

/** Parses HCL. An expression that is not a literal becomes a string, such as "${var.count}". */
export function parseHcl(text: string, name: string, report: Report): HclBody | undefined {
  const { status, stdout, stderr, error } = spawnSync(
    process.execPath,
    ["-e", PARSER, "--", require.resolve("@cdktf/hcl2json"), name],
    { input: text, encoding: "utf8", maxBuffer: Infinity },
  );
  if (status === 0) return JSON.parse(stdout) as HclBody;
  report(`${stderr?.trim() || error?.message}\nFix: correct the syntax at that line`);
  return undefined;
}

/** Matches an escaped `${` or `%{`, an interpolation, or the start of a directive. */
const TEMPLATE_PART = /\$\$\{|%%\{|\$\{((?:[^}"]|"(?:[^"\\]|\\.)*")*)\}|%\{/g;
/** Matches a reference such as `NOMAD_PORT_http` or `meta["a.b"]`, which Nomad interpolates on the node. */
const RUNTIME_REFERENCE = /^[A-Za-z_][\w-]*(\.[\w-]+|\["[^"$]*"\])*$/;

export interface EvaluationOptions {
  /** Values of the file's variables. */
  readonly variables: Readonly<Record<string, unknown>>;
  /** The directory that `file("…")` is relative to. */
  readonly folder: string;
}

/** Returns a file's `job` blocks with `var.NAME`, `local.NAME` and `file("PATH")` replaced by their values. */
export function evaluateJobs(tree: HclBody, { variables, folder }: EvaluationOptions, report: Report): unknown {
  const { job, variable = {}, variables: defaults = [], locals = [], ...others } = tree;
  for (const name of Object.keys(others)) report(`${name} cannot be outside a job. Fix: move it into the job`);
  const entriesOf = (prefix: string, bodies: unknown): [string, unknown][] =>
    [bodies]
      .flat()
      .flatMap((body) => Object.entries(body as HclBody).map(([k, v]): [string, unknown] => [prefix + k, v]));
  const declared = new Map([
    ...entriesOf("var.", variable).map(([name, body]): [string, unknown] => [name, (body as HclBody[])?.[0]?.default]),
    ...entriesOf("var.", defaults),
    ...entriesOf("local.", locals),
  ]);
  const given = new Map(entriesOf("var.", variables));
  for (const name of given.keys())
    if (!declared.has(name)) report(`${name} is not declared. Fix: add a variable block, or remove it from variables`);

  const evaluateExpression = (expression: string, within: readonly string[]): unknown => {
    const file = /^file\("([^"$\\]+)"\)$/.exec(expression)?.[1];
    if (file) return readOrReport(resolve(folder, file), report) ?? "";
    if (given.has(expression)) return given.get(expression);
    if (/^(var|local)\.[\w-]+$/.test(expression)) {
      const value = within.includes(expression) ? undefined : declared.get(expression);
      if (value !== undefined) return evaluate(value, [...within, expression]);
      report(`${expression} has no value. Fix: declare it with one, or pass HclJob's variables`);
    } else if (!RUNTIME_REFERENCE.test(expression) || /^(var|local)\b/.test(expression))
      report(
        `${expression} needs Nomad's evaluator, so the guardrails cannot check it. ` +
          "Fix: write its value, or compute it in main.ts and pass it in HclJob's variables",
      );
    return `\${${expression}}`;
  };

  const evaluateText = (text: string, within: readonly string[]): unknown => {
    const [first] = text.matchAll(TEMPLATE_PART);
    if (first?.[0] === text && first[1]) return evaluateExpression(first[1].trim(), within);
    return text.replace(TEMPLATE_PART, (part, expression?: string) => {
      if (part === "%{") report("%{ starts a directive, which needs Nomad's evaluator. Fix: write its result, or %%{");
      if (expression === undefined) return part.slice(1);
      const value = evaluateExpression(expression.trim(), within);
      if (typeof value === "object") report(`${expression} is not text. Fix: use it as a whole value`);
      return String(value);
    });
  };

  const evaluate = (value: unknown, within: readonly string[]): unknown => {
    if (typeof value === "string") return evaluateText(value, within);
    if (Array.isArray(value)) return value.map((item) => evaluate(item, within));
    if (!isNonArrayObject(value)) return value;
    return Object.fromEntries(Object.entries(value).map(([key, child]) => [key, evaluate(child, within)]));
  };
  return evaluate(job, []);
}

/** Returns a file's text, or reports that it cannot be read. */
export function readOrReport(path: string, report: Report): string | undefined {
  try {
    return readText(path);
  } catch (error) {
    report(`${path} cannot be read (${(error as NodeJS.ErrnoException).code}). Fix: create it, or correct its path`);
    return undefined;
  }
}
