/** docs/reference/environment.md: every field of an environment file, from the schema that validates it. */
import { z } from "zod";
import { environmentSchema } from "../../../environments/schema";
import { defaultsFor } from "../../../environments/schema/defaults";
import { valueAt } from "../../../environments/schema/paths";
import { commentsOf, schemaComments, type Comments } from "./schema-comments";

export interface FieldRow {
  /** "nomad.certificateRenewal", "nodes[].ssh.port"; of a variant "backend.folder (kind: local)". */
  readonly path: string;
  readonly takes: string;
  readonly optional: boolean;
  /** As JSON. */
  readonly default: string | undefined;
  readonly example: string | undefined;
  readonly says: string | undefined;
}

/** A schema's definition, as zod 4 exposes it. */
interface Def {
  readonly type: string;
  readonly innerType?: z.ZodType;
  readonly element?: z.ZodType;
  readonly valueType?: z.ZodType;
  readonly in?: z.ZodType;
  readonly options?: readonly z.ZodType[];
  readonly shape?: Readonly<Record<string, z.ZodType>>;
  readonly entries?: Readonly<Record<string, string>>;
  readonly values?: readonly unknown[];
  readonly discriminator?: string;
}

const defOf = (schema: z.ZodType): Def => schema._zod.def as unknown as Def;

/** Rows of every field that takes a value, in the order of the schema. */
export function environmentRows(comments: Comments): FieldRow[] {
  const rows: FieldRow[] = [];
  const defaults = defaultsFor({});
  const walk = (
    schema: z.ZodType,
    path: string,
    variant: string,
    optional: boolean,
    says: string | undefined,
  ): void => {
    const def = defOf(schema);
    switch (def.type) {
      case "optional":
      case "nullable":
      case "default":
      case "prefault":
      case "readonly":
        return walk(def.innerType!, path, variant, true, says);
      case "object": {
        const names = Object.keys(def.shape!);
        const told = commentsOf(comments, names);
        if (says !== undefined)
          rows.push({ path: path + variant, takes: "a group", optional, default: undefined, example: undefined, says });
        for (const name of names)
          walk(def.shape![name], path === "" ? name : `${path}.${name}`, variant, false, told[name]);
        return;
      }
      case "array":
        if (defOf(def.element!).type === "object") {
          rows.push({ path: path + variant, takes: "a list", optional, default: undefined, example: undefined, says });
          return walk(def.element!, `${path}[]`, variant, false, undefined);
        }
        break;
      case "union":
        if (def.options!.some((option) => defOf(option).type === "object")) {
          rows.push({
            path: path + variant,
            takes: "one of several forms",
            optional,
            default: undefined,
            example: undefined,
            says,
          });
          for (const option of def.options!) walk(option, path, variantOf(option, def.discriminator), false, undefined);
          return;
        }
        break;
      case "record":
        if (defOf(def.valueType!).type === "object") {
          rows.push({
            path: path + variant,
            takes: "a group by name",
            optional,
            default: undefined,
            example: undefined,
            says,
          });
          return walk(def.valueType!, `${path}.<name>`, variant, false, undefined);
        }
        break;
      default:
    }
    const example = exampleOf(schema);
    const value = valueAt(defaults, path.replaceAll("[]", ".0").split("."));
    // Of a variant's own literal, only the default variant has the default.
    const applies = value !== undefined && (def.type !== "literal" || def.values!.includes(value));
    rows.push({
      path: path + variant,
      takes: typeText(schema),
      optional,
      default: applies ? JSON.stringify(value) : undefined,
      example: example === undefined ? undefined : JSON.stringify(example),
      says,
    });
  };
  walk(environmentSchema, "", "", false, undefined);
  return rows;
}

function variantOf(option: z.ZodType, discriminator: string | undefined): string {
  const { shape } = defOf(option);
  if (!shape) return "";
  if (discriminator === undefined) return ` (with ${Object.keys(shape).join(", ")})`;
  return ` (${discriminator}: ${String(defOf(shape[discriminator]).values?.[0])})`;
}

function exampleOf(schema: z.ZodType): unknown {
  const meta = schema.meta() as { readonly example?: unknown } | undefined;
  if (meta?.example !== undefined) return meta.example;
  const { innerType, element } = defOf(schema);
  if (innerType) return exampleOf(innerType);
  const one = element && exampleOf(element);
  return one === undefined ? undefined : [one];
}

function typeText(schema: z.ZodType): string {
  const def = defOf(schema);
  switch (def.type) {
    case "pipe":
      return typeText(def.in!);
    case "string":
      return "text";
    case "number":
      return "a number";
    case "boolean":
      return "true or false";
    case "literal":
      return def.values!.map((value) => JSON.stringify(value)).join(" or ");
    case "enum":
      return Object.values(def.entries!)
        .map((value) => JSON.stringify(value))
        .join(", ");
    case "array":
      return `a list of ${typeText(def.element!)}`;
    case "record":
      return `${typeText(def.valueType!)} by name`;
    case "union":
      return def.options!.map(typeText).join(", or ");
    default:
      return def.type;
  }
}

export const ENVIRONMENT_PAGE = "docs/reference/environment.md";

export function environmentPage(root: string): string {
  const rows = environmentRows(schemaComments(root));
  const section = ({ path }: FieldRow): string => path.split(/[.[ ]/)[0];
  const sections = [...new Set(rows.map(section))];
  const single = sections.filter((name) => rows.filter((row) => section(row) === name).length === 1);
  const table = (of: readonly FieldRow[]): string[] => [
    "| field | takes | default | example | |",
    "|---|---|---|---|---|",
    ...of.map((row) => {
      const takes = cell(row.takes) + (row.optional ? "; may be left out" : "");
      const example = row.default === undefined ? row.example : undefined;
      return `| \`${row.path}\` | ${takes} | ${code(row.default)} | ${code(example)} | ${cell(row.says ?? "")} |`;
    }),
  ];
  return [
    "# Reference: the environment file",
    "",
    "Every field of an [environment file](../guides/environments.md), from the schema that validates it (`environments/schema/`).",
    "A field with a default may be left out, and so may a group of such fields. `<name>` stands for that field's value.",
    'For the name "production", `gvfx-<name>` is `gvfx` and `jwt-nomad-<name>` is `jwt-nomad`, except in `backend.workspacePrefix`.',
    'A field marked "may be left out" gets its default only when its whole group is left out.',
    "Durations are written as `30s`, `5m` or `365d`, sizes as `512MiB`.",
    "All errors are listed at once, each with path, reason and example.",
    "Rules between fields are checked too (`environments/schema/cross-checks.ts`).",
    "",
    ...table(rows.filter((row) => single.includes(section(row)))),
    ...sections
      .filter((name) => !single.includes(name))
      .flatMap((name) => ["", `## ${name}`, "", ...table(rows.filter((row) => section(row) === name))]),
    "",
    "This page is made by `npm run docs`.",
    "",
  ].join("\n");
}

function code(text: string | undefined): string {
  return text === undefined ? "" : `\`${cell(text)}\``;
}

function cell(text: string): string {
  return text.replaceAll("|", "\\|").replace(/\s+/g, " ");
}
