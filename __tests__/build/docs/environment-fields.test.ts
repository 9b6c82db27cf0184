/** The environment's reference lists the fields inside records and lists. */
import { appSchema } from "../../../environments/schema/app";
import { buildEnvironmentFieldRows } from "../../../lab/docs/reference-environment";
import { readSchemaComments } from "../../../lab/docs/schema-comments";

test.each(["jobs", "secrets"] as const)(
  "every field of app.%s has a row with a description in the generated environment reference",
  (record) => {
    const described = buildEnvironmentFieldRows(readSchemaComments(process.cwd()))
      .filter(({ description }) => description !== "")
      .map(({ path }) => path);
    const fields = Object.keys(appSchema.shape[record].unwrap().valueType.shape);
    expect(described).toEqual(expect.arrayContaining(fields.map((field) => `app.${record}.NAME.${field}`)));
  },
);
