/**
 * Converts a parsed HCL job to Nomad's API form, as `nomad job run -output` does.
 *
 * Synth does not run that command, because reviews and CI would then need Nomad.
 */
import { findSimilarName } from "../../contracts/similar-name";
import { isNonArrayObject } from "../../environments/schema/paths";
import { isBlock, JOB_BLOCK, toNanoseconds, type Block, type Shape } from "./fields";
import type { HclBody, Report } from "./hcl-syntax";

type Json = Record<string, unknown>;

/** Returns the jobs of a file's `job` blocks. A value of the wrong type is kept, for the guardrails to report. */
export function convertHclJobs(jobs: unknown, report: Report): Json[] {
  return convertBlocks(JOB_BLOCK, jobs ?? {}, "job", report).map((job) => ({ Name: job.ID, ...job }));
}

function convert(shape: Shape, value: unknown, path: string, report: Report): unknown {
  if (typeof shape === "string") return convertScalar(shape, value);
  if ("listOf" in shape) {
    if (isBlock(shape.listOf)) return convertBlocks(shape.listOf, value, path, report);
    const items = isNonArrayObject(value) ? [value] : value;
    return Array.isArray(items) ? items.map((item) => convert(shape.listOf, item, path, report)) : value;
  }
  if (isBlock(shape)) {
    const [only, ...more] = convertBlocks(shape, value, path, report);
    if (more.length > 0) report(`${path} is repeated. Fix: keep one`);
    return only;
  }
  if (isBlock(shape.mapOf))
    return Object.fromEntries(convertBlocks(shape.mapOf, value, path, report).map((block) => [block.Name, block]));
  const bodies = [value].flat();
  if (!bodies.every(isNonArrayObject)) return value;
  const entries = bodies.flatMap((body) => Object.entries(body)).filter(([, item]) => item !== null);
  return Object.fromEntries(entries.map(([key, item]) => [key, convert(shape.mapOf, item, path, report)]));
}

/** Applies HCL's conversions between strings, numbers and booleans. */
function convertScalar(shape: Shape, value: unknown): unknown {
  if (shape === "duration") return toNanoseconds(value);
  if (typeof value === "object") return value;
  if (shape === "text") return String(value);
  if (shape === "number" && /^-?\d+$/.test(String(value))) return Number(value);
  return shape === "boolean" && (value === "true" || value === "false") ? value === "true" : value;
}

function convertBlocks(block: Block, value: unknown, path: string, report: Report): Json[] {
  const { label } = block;
  const labelled = label && isNonArrayObject(value) ? Object.entries(value) : [[undefined, value] as const];
  return labelled.flatMap(([name, bodies]) =>
    [bodies].flat().flatMap((body: unknown) => {
      if (!isNonArrayObject(body) || (label && name === undefined)) {
        report(`${path} is not such a block. Fix: write ${path.split(" > ").at(-1)}${label ? ' "NAME"' : ""} { … }`);
        return [];
      }
      const fields = convertBody(block, body, label ? `${path} "${name}"` : path, report);
      return [{ ...(label && { [label]: name }), ...fields }];
    }),
  );
}

/** The operators that a constraint or an affinity may write as an attribute, as in `regexp = "…"`. */
const OPERATOR_ATTRIBUTES = /^(distinct_(hosts|property)|regexp|semver|version|set_contains(_all|_any)?)$/;

function expandComparison(body: HclBody): HclBody {
  const operator = Object.keys(body).find((key) => OPERATOR_ATTRIBUTES.test(key));
  if (!operator) return { operator: "=", ...body };
  const { [operator]: operand, ...rest } = body;
  return { ...rest, operator, [operator === "distinct_property" ? "attribute" : "value"]: operand };
}

function convertBody({ fields }: Block, body: HclBody, path: string, report: Report): Json {
  // Where two fields share a name in HCL, the later one is read, and `splitSharedBlocks` fills the other.
  const names = new Map(Object.entries(fields).map(([name, { hcl }]) => [hcl, name]));
  const converted: Json = {};
  for (const [key, value] of Object.entries("LTarget" in fields ? expandComparison(body) : body)) {
    const name = names.get(key);
    if (name === undefined) {
      const similar = findSimilarName(key, [...names.keys()]);
      const fix = similar ? `write ${similar}` : `use one of ${[...names.keys()].join(", ")}`;
      report(`${path}: ${key} is not supported here. Fix: ${fix}`);
    } else if (value !== null) converted[name] = convert(fields[name].shape, value, `${path} > ${key}`, report);
  }
  return { ...("SpecType" in fields && { SpecType: "cron" }), ...splitSharedBlocks(converted) };
}

/** Separates static ports from dynamic ones, and the default identity from the others. */
function splitSharedBlocks({ DynamicPorts, Identities, ...rest }: Json): Json {
  const [ports, identities] = [DynamicPorts ?? [], Identities ?? []] as Json[][];
  const identity = identities.find(({ Name }) => !Name || Name === "default");
  const lists = Object.entries({
    ReservedPorts: ports.filter(({ Value }) => Value),
    DynamicPorts: ports.filter(({ Value }) => !Value),
    Identities: identities.filter((other) => other !== identity),
  });
  return {
    ...rest,
    ...(identity && { Identity: identity }),
    ...Object.fromEntries(lists.filter(([, list]) => list.length)),
  };
}
