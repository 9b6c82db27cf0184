/** Validates the content of an environment file into a typed environment, and reports all errors at once. */
import * as z from "zod";
import { findSimilarName } from "../contracts/similar-name";
import { withPatchedSettings } from "./patched-settings";
import { environmentSchema, type Environment, type EnvironmentFile } from "./schema";
import { runCrossChecks } from "./schema/cross-checks";
import type { ValidationFinding } from "./schema/finding";
import { formatFieldPath, valueAtFieldPath, type FieldPath } from "./schema/paths";
import { recordOmittedVersions } from "./unusable-versions";
import { withDefaults } from "./with-defaults";

/** All validation errors of an environment. The message lists each with its path, the problem and an example. */
export class EnvironmentError extends Error {
  constructor(
    readonly environment: string,
    readonly findings: readonly ValidationFinding[],
  ) {
    const lines = findings.map(
      (f) =>
        `  ${f.path}: ${f.message}${f.example === undefined ? "" : `\n      for example: ${JSON.stringify(f.example)}`}`,
    );
    super(
      `environment "${environment}" has ${findings.length} error${findings.length === 1 ? "" : "s"}; nothing was synthesized\n` +
        `${lines.join("\n")}\nFix: correct these fields in the environment file, then rerun the command`,
    );
    this.name = "EnvironmentError";
  }
}

export type EnvironmentParser = typeof parseEnvironment;

/**
 * Applies the defaults to an environment, and validates it.
 * @param name the environment's name, for messages
 * @throws EnvironmentError with every error found
 */
export function parseEnvironment(name: string, file: unknown): Environment {
  const input = withDefaults(file as EnvironmentFile);
  // Disable zod's JIT: for so few parses, compiling a parser for each object costs more than it saves.
  const result = environmentSchema.safeParse(input, { jitless: true });
  const issues = result.error?.issues ?? [];
  // Omit errors in default values: a default is invalid only if it derives from an invalid field, which has its own
  // error.
  const own = issues.filter(
    ({ path }) => valueAtFieldPath(file, path) !== undefined || valueAtFieldPath(input, path) === undefined,
  );
  const structural = (own.length > 0 ? own : issues).flatMap((issue) => issueToFindings(issue, input));
  const invalidSections = new Set<string>();
  const parsed = result.success ? withPatchedSettings(result.data) : undefined;
  const sections = parsed ?? parseValidSections(input, invalidSections);
  const findings = [...structural, ...runCrossChecks(sections, invalidSections)];
  if (parsed && findings.length === 0) return recordOmittedVersions(parsed, file);
  throw new EnvironmentError(name, findings);
}

/** Parses each section separately and returns the valid ones. Adds the names of the others to `invalidSections`. */
function parseValidSections(input: unknown, invalidSections: Set<string>): Partial<Environment> {
  const sections: [string, unknown][] = [];
  for (const [section, schema] of Object.entries(environmentSchema.shape)) {
    const result = (schema as z.ZodType).safeParse(valueAtFieldPath(input, [section]));
    if (result.success) sections.push([section, result.data]);
    else invalidSections.add(section);
  }
  return Object.fromEntries(sections) as Partial<Environment>;
}

function issueToFindings(issue: z.core.$ZodIssue, input: unknown): ValidationFinding[] {
  if (issue.code === "unrecognized_keys") {
    const known = knownKeys(issue.path, input);
    const fields = known.length ? ` (fields here: ${known.join(", ")})` : "";
    return issue.keys.map((key) => {
      const similar = findSimilarName(key, known);
      return {
        path: formatFieldPath([...issue.path, key]),
        message: `is not a field of the environment; ${similar ? `did you mean "${similar}"?` : `remove it or correct the name${fields}`}`,
      };
    });
  }
  if (issue.code === "invalid_key") return [{ path: formatFieldPath(issue.path), message: issue.issues[0].message }];
  const missing = valueAtFieldPath(input, issue.path) === undefined;
  return [
    {
      path: formatFieldPath(issue.path),
      message: missing ? `is missing${issue.code === "custom" ? ` (${issue.message})` : ""}` : issue.message,
      example: exampleAt(issue.path, input),
    },
  ];
}

function knownKeys(path: FieldPath, input: unknown): string[] {
  const schema = schemaAt(path, input);
  return schema instanceof z.ZodObject ? Object.keys(schema.shape) : [];
}

function exampleAt(path: FieldPath, input: unknown): unknown {
  const schema = schemaAt(path, input);
  const own = schema && (schema.meta() as { example?: unknown } | undefined)?.example;
  return own ?? (schema ? buildExample(schema) : undefined);
}

/** Returns an example value for a schema. An object's example is assembled from those of its fields. */
function buildExample(schema: z.ZodType): unknown {
  const own = (schema.meta() as { example?: unknown } | undefined)?.example;
  if (own !== undefined) return own;
  if (schema instanceof z.ZodObject)
    return Object.fromEntries(
      Object.entries(schema.shape).flatMap(([key, field]) => {
        const example = buildExample(field as z.ZodType);
        return example === undefined ? [] : [[key, example]];
      }),
    );
  if (schema instanceof z.ZodDiscriminatedUnion) return buildExample(schema.options[0] as z.ZodType);
  if (schema instanceof z.ZodLiteral) return [...schema.values][0];
  if (schema instanceof z.ZodBoolean) return true;
  if (schema instanceof z.ZodOptional) return buildExample(schema.unwrap() as z.ZodType);
  if (schema instanceof z.ZodArray) {
    const element = buildExample(schema.element as z.ZodType);
    return element === undefined ? undefined : [element];
  }
  return undefined;
}

function schemaAt(path: FieldPath, input: unknown): z.ZodType | undefined {
  let schema: z.ZodType | undefined = environmentSchema;
  let value = input;
  for (const part of path) {
    schema = childSchema(schema, part, value);
    if (!schema) return undefined;
    value = valueAtFieldPath(value, [part]);
  }
  return unwrapSchema(schema, value);
}

function unwrapSchema(schema: z.ZodType, value: unknown): z.ZodType {
  if ((schema.meta() as { example?: unknown } | undefined)?.example !== undefined) return schema;
  if (schema instanceof z.ZodOptional) return unwrapSchema(schema.unwrap() as z.ZodType, value);
  if (schema instanceof z.ZodDiscriminatedUnion) return selectUnionOption(schema, value);
  return schema;
}

function selectUnionOption(schema: z.ZodDiscriminatedUnion, value: unknown): z.ZodType {
  const discriminator = schema.def.discriminator;
  const given = valueAtFieldPath(value, [discriminator]);
  const options = schema.options as unknown as z.ZodObject[];
  return (
    options.find((option) => (option.shape[discriminator] as z.ZodLiteral).values.has(given as never)) ?? options[0]
  );
}

function childSchema(schema: z.ZodType, part: PropertyKey, value: unknown): z.ZodType | undefined {
  if (schema instanceof z.ZodOptional) return childSchema(schema.unwrap() as z.ZodType, part, value);
  if (schema instanceof z.ZodDiscriminatedUnion) return childSchema(selectUnionOption(schema, value), part, value);
  if (schema instanceof z.ZodObject) return schema.shape[part as string] as z.ZodType | undefined;
  if (schema instanceof z.ZodArray) return schema.element as z.ZodType;
  if (schema instanceof z.ZodRecord) return schema.valueType as z.ZodType;
  return undefined;
}
