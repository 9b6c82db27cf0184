/** Converts a job from Nomad's API form to a job specification in HCL, by the table in constructs/nomad/fields.ts. */
import type { ApiJob } from "../../../../constructs/nomad/api";
import { isBlock, JOB_BLOCK, type Block, type Field } from "../../../../constructs/nomad/fields";
import { Duration } from "../../../../contracts/units";
import {
  formatBlock,
  formatComment,
  formatHeredocOrString,
  formatMap,
  formatValue,
  indent,
  quoteHclString,
  type HclBodyItem,
} from "./syntax";

/** A file from which a job file reads the text of a template. */
export interface FileReference {
  readonly path: string;
  /** The HCL expression that reads it. */
  readonly expression: string;
}

export type FileReferencesByTemplateText = ReadonlyMap<string, FileReference>;

interface Context {
  /** Path of the field being converted, for error messages. */
  readonly path: string;
  readonly files: FileReferencesByTemplateText;
}

function throwUnsupportedField(path: string): never {
  throw new Error(
    `${path} cannot be converted to HCL\nThe job file would differ from the job that Terraform submits.\nFix: add it to constructs/nomad/fields.ts`,
  );
}

function convertJob({ Name, ...job }: ApiJob, context: Context): string[] {
  // The label sets both the ID and the name.
  return convertBlock("job", JOB_BLOCK, Name === job.ID ? job : { ...job, Name }, context);
}

function convertBlock(type: string, { fields, label }: Block, object: object, context: Context): string[] {
  const values = new Map(Object.entries(object).filter(([, value]) => value !== undefined && value !== null));
  for (const key of values.keys()) if (!Object.hasOwn(fields, key)) throwUnsupportedField(`${context.path}.${key}`);
  const items = Object.keys(fields)
    .filter((key) => key !== label && values.has(key))
    .flatMap((key) => convertField(key, fields[key], values.get(key), { ...context, path: `${context.path}.${key}` }));
  return formatBlock(label ? `${type} ${quoteHclString(values.get(label) ?? "")}` : type, items);
}

function convertField(key: string, { hcl: name, shape }: Field, value: unknown, context: Context): HclBodyItem[] {
  // HCL has no attribute for SpecType: `crons` implies it.
  if (key === "SpecType") return value === "cron" ? [] : throwUnsupportedField(context.path);
  if (key === "EmbeddedTmpl") {
    const file = context.files.get(value as string);
    return [{ name, expression: file ? `try(${file.expression}, "")` : formatHeredocOrString(value as string) }];
  }
  if (shape === "duration") return [{ name, expression: quoteHclString(formatDuration(value as number)) }];
  if (typeof shape === "string") return [{ name, expression: formatValue(value) }];
  // Nomad passes a driver's settings on without a schema.
  if (key === "Config") return [formatMap(name, value as object)];
  if (isBlock(shape)) return [{ lines: convertBlock(name, shape, value as object, context) }];
  const entry = "listOf" in shape ? shape.listOf : shape.mapOf;
  if (isBlock(entry))
    return Object.values(value as object).map((object) => ({ lines: convertBlock(name, entry, object, context) }));
  // The arguments of a CNI network are the only map that HCL refuses as a block.
  return [
    "listOf" in shape || key === "Args" ? { name, expression: formatValue(value) } : formatMap(name, value as object),
  ];
}

function formatDuration(nanoseconds: number): string {
  return nanoseconds >= 0 && nanoseconds % 1e6 === 0 ? Duration.ms(nanoseconds / 1e6).toString() : `${nanoseconds}ns`;
}

/** Returns the texts of a job's templates. */
export function listTemplateTexts({ TaskGroups }: ApiJob): string[] {
  return TaskGroups.flatMap(({ Tasks }) => Tasks.flatMap(({ Templates }) => Templates ?? [])).flatMap(
    ({ EmbeddedTmpl }) => EmbeddedTmpl ?? [],
  );
}

/**
 * Returns a block that adds an invalid constraint for each missing file. The job file then parses without its programs,
 * as in a fresh clone, but Nomad refuses to register it, and quotes the constraint.
 */
function guardMissingFiles(paths: readonly string[]): string[] {
  const operator = '"${constraint.value} is missing. Fix: run gvfx render, and run Nomad in the same folder"';
  return [
    "# This file parses without its programs, but Nomad then refuses to run it.",
    ...formatBlock('dynamic "constraint"', [
      {
        name: "for_each",
        expression: `[for path in [${paths.map(quoteHclString).join(", ")}] : path if !fileexists(path)]`,
      },
      { lines: formatBlock("content", [{ name: "operator", expression: operator }]) },
    ]),
  ];
}

/** Returns a job's block, after a comment with its rationale. */
export function renderJobHcl(job: ApiJob, files: FileReferencesByTemplateText = new Map()): string {
  const paths = [...new Set(listTemplateTexts(job).flatMap((text) => files.get(text)?.path ?? []))];
  const block = convertJob(job, { path: job.ID, files });
  if (paths.length > 0) block.splice(-1, 0, "", ...guardMissingFiles(paths).map(indent));
  return [...formatComment(job.Meta?.rationale ?? ""), ...block, ""].join("\n");
}
