import { existsSync } from "node:fs";
import { join } from "node:path";
import { renderGuardrailsPage } from "../../lab/docs/guardrails";

const root = join(__dirname, "..", "..");

test("every file path in the generated guardrails documentation exists", () => {
  const named = [...new Set(renderGuardrailsPage().match(/[\w@.-]+(?:\/[\w@.-]+)*\.(?:ts|json|md)\b/g))];
  expect(named).toEqual(
    expect.arrayContaining([
      "constructs/guardrails/rules.ts",
      "constructs/guardrails/protected.ts",
      "__tests__/systems/terraform/stacks.programs.test.ts",
    ]),
  );
  expect(named.filter((file) => !existsSync(join(root, file.startsWith("../") ? "docs/reference" : "", file)))).toEqual(
    [],
  );
});
