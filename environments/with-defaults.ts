/**
 * Completes an environment file with the defaults. A field whose absence is meaningful, such as `vault` or `memoryMax`,
 * is never added to an object that the file sets. A map, such as `tuning.worker`, is merged with its default by key.
 */
import * as z from "zod";
import { environmentSchema, type EnvironmentFile, type EnvironmentInput } from "./schema";
import { defaultsFor } from "./schema/defaults";
import { isNonArrayObject, valueAtFieldPath } from "./schema/paths";

/**
 * Returns the file's content with the defaults applied. It does not validate, so invalid values pass through unchanged.
 */
export function withDefaults(file: EnvironmentFile): EnvironmentInput {
  return (
    isNonArrayObject(file) ? mergeDefaults(environmentSchema, file, defaultsFor(file)) : file
  ) as EnvironmentInput;
}

/**
 * Recursively merges defaults into a given value, following the schema.
 * @param implicit whether the file omits the enclosing object, in which case its optional fields get their defaults too
 */
function mergeDefaults(schema: z.ZodType, given: unknown, defaults: unknown, implicit = false): unknown {
  if (defaults === undefined) return given;
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodPrefault) {
    if (given !== undefined) return mergeDefaults(schema.unwrap() as z.ZodType, given, defaults);
    // Never add an omitted optional object from the defaults, because its presence enables a feature.
    return implicit && !isNonArrayObject(defaults) ? defaults : undefined;
  }
  if (schema instanceof z.ZodDiscriminatedUnion) {
    const { discriminator } = schema.def;
    const chosen = valueAtFieldPath(given, [discriminator]) ?? valueAtFieldPath(defaults, [discriminator]);
    const option = (schema.options as unknown as z.ZodObject[]).find(
      ({ shape }) => (shape[discriminator] as z.ZodType).safeParse(chosen).success,
    );
    return option ? mergeDefaults(option, given, defaults) : given;
  }
  if (schema instanceof z.ZodArray && schema.element instanceof z.ZodObject) {
    const element: z.ZodType = schema.element;
    return Array.isArray(given)
      ? given.map((item) => mergeDefaults(element, item, valueAtFieldPath(defaults, [0])))
      : given;
  }
  if (schema instanceof z.ZodRecord && isNonArrayObject(given) && isNonArrayObject(defaults))
    return { ...defaults, ...given };
  if (!(schema instanceof z.ZodObject)) return given === undefined ? structuredClone(defaults) : given;
  if (given !== undefined && !isNonArrayObject(given)) return given;
  const filled = Object.entries(schema.shape).map(([key, field]) => [
    key,
    mergeDefaults(field as z.ZodType, given?.[key], valueAtFieldPath(defaults, [key]), given === undefined),
  ]);
  return { ...given, ...Object.fromEntries(filled.filter(([, value]) => value !== undefined)) };
}
