/** Checks the shape of parsed JSON. The runtime programs have no dependencies, so they cannot use a schema library. */

/** A `typeof` name, a pattern for a string, a predicate, or the shapes of an object's fields. Other fields may exist. */
export type Shape =
  "string" | "number" | "boolean" | RegExp | ((value: unknown) => boolean) | { readonly [field: string]: Shape };

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

export function matchesShape(value: unknown, shape: Shape): boolean {
  if (typeof shape === "string") return typeof value === shape;
  if (typeof shape === "function") return shape(value);
  if (shape instanceof RegExp) return typeof value === "string" && shape.test(value);
  return isObject(value) && Object.entries(shape).every(([field, it]) => matchesShape(value[field], it));
}

export function optional(shape: Shape): Shape {
  return (value) => value === undefined || matchesShape(value, shape);
}

export function arrayOf(shape: Shape): Shape {
  return (value) => Array.isArray(value) && value.every((it) => matchesShape(it, shape));
}

export function tupleOf(...shapes: Shape[]): Shape {
  return (value) => Array.isArray(value) && shapes.every((shape, index) => matchesShape(value[index], shape));
}

export function recordOf(shape: Shape): Shape {
  return (value) => isObject(value) && Object.values(value).every((it) => matchesShape(it, shape));
}
