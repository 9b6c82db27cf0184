/** Checks the stored documents against a pushed schema. This is the only pushed code that the double runs. */
import { v, type ArgumentValidator } from "../functions/validate";
import type { DocumentStore } from "../store/store";
import { omitSystemFields, parseDocumentFields, type StoredDocument } from "../values/document";

/** A validator in the format that Convex's library exports. */
type ValidatorJson =
  | { type: "string" | "number" | "boolean" | "bytes" | "null" | "any" }
  | { type: "array"; value: ValidatorJson }
  | { type: "union"; value: ValidatorJson[] }
  | { type: "object"; value: Record<string, { fieldType: ValidatorJson; optional: boolean }> };

const PAGE_SIZE = 1_000;

/** Types that the app's schema does not use accept every value. */
function toValidator(json: ValidatorJson): ArgumentValidator {
  switch (json.type) {
    case "string":
    case "number":
    case "boolean":
    case "bytes":
      return v[json.type];
    case "null":
      return v.nullable(v.literal());
    case "array":
      return v.array(toValidator(json.value));
    case "union": {
      const members = json.value.map(toValidator);
      return (value, path) => members.map((member) => member(value, path)).reduce((first, next) => next && first);
    }
    case "object":
      return v.object(
        Object.fromEntries(
          Object.entries(json.value).map(([name, { fieldType, optional }]) => [
            name,
            optional ? v.optional(toValidator(fieldType)) : toValidator(fieldType),
          ]),
        ),
      );
    default:
      return v.any;
  }
}

/** Describes the first document that does not match. @param source the CLI's bundle of the schema */
export async function findSchemaMismatch(
  source: string,
  store: Pick<DocumentStore, "page">,
): Promise<string | undefined> {
  const { default: schema } = await import(URL.createObjectURL(new Blob([source], { type: "text/javascript" })));
  const { tables }: { tables: { tableName: string; documentType: ValidatorJson }[] } = JSON.parse(schema.export());
  for (const { tableName, documentType } of tables) {
    const validate = toValidator(documentType);
    let page: StoredDocument[] = [];
    do {
      page = await store.page(tableName, { order: "asc", limit: PAGE_SIZE, after: page.at(-1) });
      for (const document of page) {
        const error = validate(omitSystemFields(parseDocumentFields(document)), "");
        if (error) return `Document ${document.id} in table "${tableName}" does not match the schema: ${error}`;
      }
    } while (page.length > 0);
  }
  return undefined;
}
