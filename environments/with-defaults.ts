/**
 * Completes an environment file with the defaults. A field whose absence has a meaning, such as `vault` or `memoryMax`, is
 * never added to a group that the file writes. A map, such as `tuning.worker`, is merged with its default by key.
 */
import * as z from "zod";
import { environmentSchema, type EnvironmentFile, type EnvironmentInput } from "./schema";
import { defaultsFor } from "./schema/defaults";
import { isGroup, valueAt } from "./schema/paths";

/** Does not validate: what is wrong in `file` is wrong in the result. */
export function withDefaults(file: EnvironmentFile): EnvironmentInput {
  return (isGroup(file) ? fill(environmentSchema, file, defaultsFor(file)) : file) as EnvironmentInput;
}

/** @param implicit whether the enclosing group is itself a default; its optional values then apply too */
function fill(schema: z.ZodType, given: unknown, defaults: unknown, implicit = false): unknown {
  if (defaults === undefined) return given;
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodPrefault) {
    if (given !== undefined) return fill(schema.unwrap() as z.ZodType, given, defaults);
    // An optional group switches a feature on, so only the file does that.
    return implicit && !isGroup(defaults) ? defaults : undefined;
  }
  if (schema instanceof z.ZodDiscriminatedUnion) {
    const { discriminator } = schema.def;
    const chosen = valueAt(given, [discriminator]) ?? valueAt(defaults, [discriminator]);
    const option = (schema.options as unknown as z.ZodObject[]).find(
      ({ shape }) => (shape[discriminator] as z.ZodType).safeParse(chosen).success,
    );
    return option ? fill(option, given, defaults) : given;
  }
  if (schema instanceof z.ZodArray && schema.element instanceof z.ZodObject) {
    const element: z.ZodType = schema.element;
    return Array.isArray(given) ? given.map((item) => fill(element, item, valueAt(defaults, [0]))) : given;
  }
  if (schema instanceof z.ZodRecord && isGroup(given) && isGroup(defaults)) return { ...defaults, ...given };
  if (!(schema instanceof z.ZodObject)) return given === undefined ? structuredClone(defaults) : given;
  if (given !== undefined && !isGroup(given)) return given;
  const filled = Object.entries(schema.shape).map(([key, field]) => [
    key,
    fill(field as z.ZodType, given?.[key], valueAt(defaults, [key]), given === undefined),
  ]);
  return { ...given, ...Object.fromEntries(filled.filter(([, value]) => value !== undefined)) };
}
