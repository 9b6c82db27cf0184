/** The subset of Convex's argument validators that the app uses. As in Convex, objects may not have extra fields. */
import { isConvexObject, type ConvexValue } from "../values/value";

/** Returns an error message if the value is invalid, otherwise undefined. */
export type ArgumentValidator = (value: ConvexValue | undefined, path: string) => string | undefined;

const createValidator =
  (name: string, isValid: (value: ConvexValue | undefined) => boolean): ArgumentValidator =>
  (value, path) =>
    isValid(value)
      ? undefined
      : `Value does not match validator. Path: ${path || "."} Value: ${value === undefined ? "undefined" : formatValue(value)} Validator: v.${name}()`;

function formatValue(value: ConvexValue): string {
  return JSON.stringify(value, (_name, content: unknown) =>
    typeof content === "bigint" ? `${content}n` : content,
  ).slice(0, 200);
}

const string = createValidator("string", (value) => typeof value === "string");
const number = createValidator("number", (value) => typeof value === "number");
const boolean = createValidator("boolean", (value) => typeof value === "boolean");
const bytes = createValidator("bytes", (value) => value instanceof Uint8Array);
const any: ArgumentValidator = (value, path) =>
  value === undefined ? `Object is missing the required field \`${path}\`` : undefined;
const literal = (...words: string[]) =>
  createValidator(`union of ${words.join(", ")}`, (value) => typeof value === "string" && words.includes(value));
const nullable =
  (inner: ArgumentValidator): ArgumentValidator =>
  (value, path) =>
    value === null ? undefined : inner(value, path);
const optional =
  (inner: ArgumentValidator): ArgumentValidator =>
  (value, path) =>
    value === undefined ? undefined : inner(value, path);
const array =
  (inner: ArgumentValidator): ArgumentValidator =>
  (value, path) => {
    if (!Array.isArray(value)) return createValidator("array", () => false)(value, path);
    for (const [i, element] of value.entries()) {
      const error = inner(element, `${path}[${i}]`);
      if (error) return error;
    }
    return undefined;
  };
const object =
  (fields: Readonly<Record<string, ArgumentValidator>>): ArgumentValidator =>
  (value, path) => {
    if (!isConvexObject(value)) return createValidator("object", () => false)(value, path);
    for (const name of Object.keys(value)) {
      if (value[name] !== undefined && !(name in fields))
        return `Object contains extra field \`${name}\` that is not in the validator. Path: ${path || "."}`;
    }
    for (const [name, validator] of Object.entries(fields)) {
      const at = `${path}.${name}`;
      const error = validator(value[name], at);
      if (error)
        return value[name] === undefined
          ? `Object is missing the required field \`${name}\`. Path: ${path || "."}`
          : error;
    }
    return undefined;
  };

export const v = { string, number, boolean, bytes, any, literal, nullable, optional, array, object };

class ArgumentValidationError extends Error {
  override readonly name = "ArgumentValidationError";
}

/** @throws ArgumentValidationError with the path of the first invalid value */
export function validateArguments(args: ConvexValue, fields: Readonly<Record<string, ArgumentValidator>>): void {
  const error = object(fields)(args, "");
  if (error) throw new ArgumentValidationError(error);
}
