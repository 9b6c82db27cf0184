/** Validators for JSON request bodies. They produce FastAPI's 422 errors, with one entry per invalid field. */

interface FieldError {
  readonly type: string;
  readonly loc: readonly (string | number)[];
  readonly msg: string;
}

/** Validates the value at the path `loc`, and returns its errors, if any. */
export type RequestFieldValidator = (value: unknown, loc: readonly (string | number)[]) => FieldError[];

function createValidator(type: string, msg: string, isValid: (value: unknown) => boolean): RequestFieldValidator {
  return (value, loc) => (isValid(value) ? [] : [{ type, loc, msg }]);
}

export const stringField = createValidator(
  "string_type",
  "Input should be a valid string",
  (v) => typeof v === "string",
);
export const numberField = createValidator(
  "float_type",
  "Input should be a valid number",
  (v) => typeof v === "number" && Number.isFinite(v),
);
export const integerField = createValidator("int_type", "Input should be a valid integer", (v) =>
  Number.isSafeInteger(v),
);
export const booleanField = createValidator(
  "bool_type",
  "Input should be a valid boolean",
  (v) => typeof v === "boolean",
);
export const datetimeField = createValidator(
  "datetime_from_date_parsing",
  "Input should be a valid datetime",
  (v) => typeof v === "string" && !Number.isNaN(Date.parse(v)),
);
export const dictionaryField = createValidator("dict_type", "Input should be a valid dictionary", isRecord);

export function oneOf(values: readonly string[]): RequestFieldValidator {
  return createValidator("enum", `Input should be ${values.map((v) => `'${v}'`).join(", ")}`, (v) =>
    values.includes(v as string),
  );
}

/** Makes a validator also accept null or a missing value, like `X | None` in the app. */
export function optional(check: RequestFieldValidator): RequestFieldValidator {
  return (value, loc) => (value === undefined || value === null ? [] : check(value, loc));
}

export function listOf(check: RequestFieldValidator): RequestFieldValidator {
  return (value, loc) =>
    Array.isArray(value)
      ? value.flatMap((item, i) => check(item, [...loc, i]))
      : [{ type: "list_type", loc, msg: "Input should be a valid list" }];
}

/** Returns a validator for an object with the given fields. Like pydantic, it ignores unknown fields. */
export function objectWith(checks: Readonly<Record<string, RequestFieldValidator>>): RequestFieldValidator {
  return (value, loc) => {
    if (!isRecord(value))
      return [
        {
          type: "model_attributes_type",
          loc,
          msg: "Input should be a valid dictionary or object to extract fields from",
        },
      ];
    return Object.entries(checks).flatMap(([name, check]) => {
      const errors = check(value[name], [...loc, name]);
      return errors.length > 0 && !Object.hasOwn(value, name)
        ? [{ type: "missing", loc: [...loc, name], msg: "Field required" }]
        : errors;
    });
  };
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
