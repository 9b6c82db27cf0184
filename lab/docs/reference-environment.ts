/** Lists every field of an environment file, from the zod schema, for docs/reference/environment.md. */
import { z } from "zod";
import { Duration, Size } from "../../contracts/units";
import { environmentSchema } from "../../environments/schema";
import { defaultsFor } from "../../environments/schema/defaults";
import { valueAtFieldPath } from "../../environments/schema/paths";
import { findFieldComments, joinSortedFieldNames, type SchemaComments } from "./schema-comments";

export interface EnvironmentFieldRow {
  /** Dotted path of the field, such as "nomad.certificateRenewal", "nodes[].ssh.port" or "app.jobs.NAME.memory". */
  readonly path: string;
  /** The union variant that the field belongs to, such as "kind: hcp". Empty for the default variant. */
  readonly variant: string;
  readonly type: string;
  /** The default column: "required", "none", or a value as Markdown. */
  readonly default: string;
  /** The field's JSDoc. Empty if it has none. */
  readonly description: string;
  /** Generated sentences that follow the field's description in the reference table. */
  readonly notes: readonly string[];
}

/** A schema's definition, as zod 4 exposes it. */
interface ZodDefinition {
  readonly type: string;
  readonly innerType?: z.ZodType;
  readonly defaultValue?: unknown;
  readonly element?: z.ZodType;
  readonly valueType?: z.ZodType;
  readonly in?: z.ZodType;
  readonly options?: readonly z.ZodType[];
  readonly shape?: Readonly<Record<string, z.ZodType>>;
  readonly entries?: Readonly<Record<string, string>>;
  readonly values?: readonly unknown[];
  readonly discriminator?: string;
}

interface Field {
  readonly schema: z.ZodType;
  readonly path: string;
  readonly variant: string;
  readonly comment?: string;
  readonly fallback?: unknown;
  readonly optional?: boolean;
  /**
   * True if the field has no doc comment of its own, so that its parent's comment may serve as a template, with `<key>`
   * replaced by the field's name. The field's example value is then omitted, because it would not fit that generic
   * text.
   */
  readonly templated?: boolean;
}

/** Placeholder for a field's name. An object's doc comment that contains it also documents the uncommented fields. */
export const KEY_PLACEHOLDER = "<key>";
const MAX_EXAMPLE_LENGTH = 40;
const LEGACY_SCRIPT_LINK = "[script](../../environments/schema/legacy-commands.ts)";

const zodDefinition = (schema: z.ZodType): ZodDefinition => schema._zod.def as unknown as ZodDefinition;
export const parentPath = (path: string): string => path.replace(/\.?[^.]*$/, "");

/**
 * Returns a table row for every field of the environment schema, in order. An object that repeats an earlier one gets a
 * single row that refers to the earlier one.
 */
export function buildEnvironmentFieldRows(comments: SchemaComments): EnvironmentFieldRow[] {
  const listed = new Map<z.ZodType | string, string>();

  const members = ({ schema, path, variant, comment, fallback }: Field): Field[] => {
    const shape = zodDefinition(schema).shape!;
    const own = findFieldComments(comments, Object.keys(shape), Object.values(shape).map(findExample));
    return Object.entries(shape).map(([name, member]) => ({
      schema: member,
      path: path === "" ? name : `${path}.${name}`,
      variant,
      comment: own[name] ?? (comment?.includes(KEY_PLACEHOLDER) ? comment : undefined),
      fallback: valueAtFieldPath(fallback, [name]),
      templated: !(name in own),
    }));
  };

  const objectRows = (field: Field): EnvironmentFieldRow[] => {
    const { schema, path, comment, fallback, optional } = field;
    const complete = schema.safeParse(fallback).success;
    const row = buildFieldRow({ ...field, fallback: complete && !optional ? fallback : undefined }, "object");
    // Detect repeated objects, so that their fields are listed only once. If an object's default value is valid as a
    // whole, compare the object with its siblings by field names, because such siblings differ only in their defaults.
    // Compare any other object by schema identity.
    const key = complete
      ? `${parentPath(path)} ${joinSortedFieldNames(Object.keys(zodDefinition(schema).shape!))}`
      : schema;
    const first = listed.get(key);
    if (first !== undefined) return [{ ...row, notes: [`Same fields as \`${first}\`.`] }];
    listed.set(key, path);
    const hasRow = optional || (comment !== undefined && !comment.includes(KEY_PLACEHOLDER));
    return [...(hasRow ? [row] : []), ...members(field).flatMap(walk)];
  };

  const variantRows = (field: Field, discriminator: string, options: readonly z.ZodType[]): EnvironmentFieldRow[] => {
    const values = options.map((option) => zodDefinition(zodDefinition(option).shape![discriminator]).values![0]);
    const variants = options.map((schema, i) => {
      const isDefault = values[i] === valueAtFieldPath(field.fallback, [discriminator]);
      return members({
        ...field,
        schema,
        variant: isDefault ? field.variant : `${discriminator}: ${String(values[i])}`,
      });
    });
    const isSelector = ({ path }: Field): boolean => path === `${field.path}.${discriminator}`;
    const type = typeof values[0] === "boolean" ? "boolean" : values.map(formatInlineJson).join(", ");
    return [
      ...(field.optional ? [buildFieldRow({ ...field, fallback: undefined }, "object")] : []),
      buildFieldRow({ ...variants[0].find(isSelector)!, variant: field.variant }, type),
      ...variants.flat().flatMap((member) => (isSelector(member) ? [] : walk(member))),
    ];
  };

  /** Returns the row of a list or record, and the rows of its entries' fields. */
  const collectionRows = (field: Field, schema: z.ZodType): EnvironmentFieldRow[] => {
    const isList = zodDefinition(field.schema).type === "array";
    const entry: Field = {
      schema,
      path: isList ? `${field.path}[]` : `${field.path}.NAME`,
      variant: field.variant,
      fallback: isList ? valueAtFieldPath(field.fallback, [0]) : undefined,
    };
    return [
      buildFieldRow({ ...field, fallback: undefined, templated: true }, formatType(field.schema)),
      ...(zodDefinition(schema).shape ? members(entry).flatMap(walk) : walk(entry)),
    ];
  };

  const walk = (field: Field): EnvironmentFieldRow[] => {
    const { type, innerType, defaultValue, element, valueType, discriminator, options } = zodDefinition(field.schema);
    if (type === "optional") return walk({ ...field, schema: innerType!, optional: true });
    if (type === "prefault") return walk({ ...field, schema: innerType!, fallback: field.fallback ?? defaultValue });
    if (type === "pipe" && hasFields(field.schema)) return walk({ ...field, schema: zodDefinition(field.schema).in! });
    if (type === "object") return objectRows(field);
    if (discriminator !== undefined) return variantRows(field, discriminator, options!);
    const entry = element ?? valueType;
    if (entry && hasFields(entry)) return collectionRows(field, entry);
    return [buildFieldRow(field, formatType(field.schema))];
  };

  return members({ schema: environmentSchema, path: "", variant: "", fallback: defaultsFor({}) }).flatMap(walk);
}

/**
 * Builds a field's table row. In the field's comment, `@default JSON` documents a default applied by the code that
 * reads the field, and `@default required` marks a field that a cross-field check requires.
 */
function buildFieldRow(
  { schema, path, variant, comment = "", fallback, optional, templated }: Field,
  type: string,
): EnvironmentFieldRow {
  const [description, stated] = comment.split(/\s*@default /) as [string, string?];
  const row = { path, variant, type, description };
  if (stated !== undefined) return { ...row, default: stated === "required" ? stated : `\`${stated}\``, notes: [] };
  if (fallback !== undefined)
    return {
      ...row,
      default:
        path.startsWith("legacy.commands.") && formatInlineJson(fallback).length > 100
          ? LEGACY_SCRIPT_LINK
          : formatInlineJson(fallback),
      notes: optional ? [`The default applies only if \`${parentPath(path)}\` is omitted.`] : [],
    };
  const example = templated ? undefined : findExample(schema);
  const shown = example !== undefined && JSON.stringify(example).length <= MAX_EXAMPLE_LENGTH;
  return {
    ...row,
    default: optional ? "none" : "required",
    notes: shown ? [`Example: ${formatInlineJson(example)}.`] : [],
  };
}

/** Returns whether a schema is an object, or holds objects at any depth. */
function hasFields(schema: z.ZodType): boolean {
  const { shape, discriminator, element, valueType, innerType, in: input } = zodDefinition(schema);
  const inner = element ?? valueType ?? innerType ?? input;
  return shape !== undefined || discriminator !== undefined || (inner !== undefined && hasFields(inner));
}

function findExample(schema: z.ZodType): unknown {
  const meta = schema.meta() as { readonly example?: unknown } | undefined;
  if (meta?.example !== undefined) return meta.example;
  const { element } = zodDefinition(schema);
  const one = element && findExample(element);
  return one === undefined ? undefined : [one];
}

function formatType(schema: z.ZodType): string {
  const def = zodDefinition(schema);
  switch (def.type) {
    case "pipe": {
      const { data } = schema.safeParse(findExample(schema));
      if (data instanceof Duration) return "duration";
      return data instanceof Size ? "size" : formatType(def.in!);
    }
    case "literal":
      return JSON.stringify(def.values![0]);
    case "enum":
      return Object.values(def.entries!).map(formatInlineJson).join(", ");
    case "array":
      return "list";
    case "record":
      return "object";
    case "object":
      return Object.entries(def.shape!)
        .map(([name, member]) => `\`{ ${name}: ${formatType(member)} }\``)
        .join(", ");
    case "union":
      return def.options!.map(formatType).join(" or ");
    default:
      return def.type;
  }
}

/** Formats a value as inline-code JSON, with spaces at which a line can wrap. */
function formatInlineJson(value: unknown): string {
  return `\`${JSON.stringify(value).replaceAll(',"', ', "')}\``;
}
